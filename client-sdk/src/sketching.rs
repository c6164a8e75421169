//! Computes the sketch of a stored ciphertext for a proved bound, one chunk at a time.

use quorate_crypto::bound::{BoundError, Sketcher, VectorSketch};
use quorate_crypto::merkle::CHUNK_BYTES;
use quorate_protocols::rejection::{Code, Rejection};

use crate::blob::BlobReader;
use crate::ports::compute;
use crate::vectors::EngineError;

/// Returns the sketch of the first `len` bytes of a submission, which are its ciphertext.
///
/// # Errors
/// [`EngineError::Bulk`], and [`EngineError::Refused`] if the sketcher expects another length.
pub async fn sketch_ciphertext(
    mut sketcher: Sketcher,
    submission: &BlobReader,
    len: u64,
) -> Result<VectorSketch, EngineError> {
    let wrong_length = |error: BoundError| Rejection::new(Code::WrongLength, error.to_string());
    for start in (0..len).step_by(CHUNK_BYTES) {
        let words = submission.read(start..len.min(start + CHUNK_BYTES as u64)).await?;
        let absorbed = compute(move || sketcher.absorb(&words).map(|()| sketcher)).await;
        sketcher = absorbed.map_err(|_| EngineError::Interrupted)?.map_err(wrong_length)?;
    }
    Ok(sketcher.finish().map_err(wrong_length)?)
}
