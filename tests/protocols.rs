//! The state machines in memory: simulations, attacks, the bytes on the wire, and the released names.

mod attacks;
mod payments;
mod released;
mod sim;
mod vertical;
mod wire;
