//! The state machines in memory: simulations, attacks, and the bytes on the wire.

mod attacks;
mod payments;
mod sim;
#[path = "../../../switches.rs"]
mod switches;
mod vertical;
mod wire;
