//! The simulators, which run the real state machines in memory with faults and dishonest roles.
//!
//! They need no service, so an edit of a state machine reaches its tests without compiling one.

pub mod fixtures;
pub mod payments;
pub mod sim;
pub mod vertical;
