//! The protocol in the clear, and the models that it is compared with: for demonstrations and tests.

pub mod boosted;
pub mod plaintext;
pub mod replay;
