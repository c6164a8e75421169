//! The state machines in memory: simulations, attacks, and the bytes on the wire.

mod attacks;
mod payments;
mod sim;
mod vertical;
mod wire;
