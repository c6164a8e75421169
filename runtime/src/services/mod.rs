//! Services and how they are reached: addresses and invitations, certificates, who calls, and patience with a peer that is
//! away.

pub mod address;
pub mod backoff;
pub mod caller;
pub(crate) mod certificates;
pub mod connections;
pub(crate) mod foreign;
pub mod invitations;
pub(crate) mod proxy;
pub mod service;
pub mod transport;
pub mod wire_version;
