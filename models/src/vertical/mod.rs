//! Learning over columns that different parties hold for the same rows.

pub mod block;
pub mod fit;
pub mod identify;
pub(crate) mod joined;
pub(crate) mod linear_ending;
pub(crate) mod linear_part;
pub mod part;
pub mod plaintext_reference;
pub(crate) mod plan;
pub mod replay;
pub mod rows;
pub mod trees;
