//! The crates of the program `quorate`, with its features, for its tests, the benches and the Python package.

#![doc(hidden)]

pub use {
    quorate_aggregator as aggregator, quorate_authority as authority, quorate_commands as commands,
    quorate_demo as demo, quorate_service as service,
};
