//! What the services answer, apart from the status of a job.

mod access;
mod final_model;
mod reports;
mod services;
mod vertical;
mod view;

pub use access::*;
pub use final_model::*;
use quorate_protocols::json::Hex32;
pub use reports::*;
pub use services::*;
pub use vertical::*;
pub use view::*;

/// Most results in one [`PartyView`], so that it stays below the limit of a control message.
pub const MAX_VIEW_RESULTS: usize = 32;
/// Most jobs that a party offers itself to at once.
pub const MAX_OFFERS: usize = 256;
/// Longest wait of a long poll, in milliseconds.
pub const MAX_WAIT_MS: u64 = 20_000;
