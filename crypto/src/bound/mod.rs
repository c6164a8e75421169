//! Implements a proof that the plaintext of a `pad` ciphertext is short. `docs/spec/bound.md` has the analysis.
//!
//! The aggregator holds the ciphertext and each authority can compute one pad, so together they hold shares of the
//! plaintext. Each of them shortens its share by the same [sketch](Sketcher). The party then proves a limit on the shared
//! sketch with a fully linear proof, whose challenges come from hashes (Boneh et al., CRYPTO 2019, section 6.2.3).

mod field;
mod proof;
mod shape;
mod sketch;
mod squares;
#[cfg(test)]
mod tests;

pub use proof::{
    PadShare, ProofDigests, ProvedVector, answer, digest_proof, is_within_bound, prove, verify,
};
pub use shape::{BoundError, BoundSegment, BoundShape, EXACT_WORDS, SKETCH_BUCKETS, SKETCH_ROWS};
pub use sketch::{Sketcher, VectorSketch, sketch_pad};

crate::assert_secret!(VectorSketch, Sketcher, PadShare);
