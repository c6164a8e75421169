//! Heavy work on stored vectors: encrypting, adding and opening.
//!
//! Vectors are worked on by ranges of coordinates: a range is what one chunk of the
//! widest vector involved holds, so memory does not grow with d, and the bytes written per range
//! end at chunk boundaries. Cryptography runs on the blocking pool.

mod keying;
mod opening;
mod sealing;

use std::num::NonZero;
use std::ops::Range;
use std::sync::Arc;
use std::thread::available_parallelism;

use bytes::Bytes;
use quorate_crypto::masking::with_members;
use quorate_crypto::merkle::CHUNK_BYTES;
use quorate_crypto::sum::{EncodedLen, Label, SchemeError, SumContext, SumScheme};
use quorate_protocols::job::Manifest;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::keying::JobKey;
use quorate_protocols::wire::Name;
use quorate_protocols::wire::submission::BlobRef;

use crate::blob::{BRIEF_BYTES, Blob, BlobError, BlobInfo, BlobReader};
use crate::store::StoreError;
pub use keying::{key_post, key_share, reply_fault, verify_reply};
pub use opening::open_to_bulk;
pub use sealing::{
    Cover, answer_to_bulk, can_encrypt_in_place, encrypt_in_place, encrypt_to_bulk, key_to_bulk,
    key_to_reader, make_void, mask_to_bulk, partial_to_bulk, reply_to_bulk, secret_to_bulk,
    store_plaintext, submission_to_bulk, tag_plaintext, write_key,
};

/// Why work on vectors failed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum EngineError {
    /// The scheme refused: a malformed element or an illegal sum.
    #[error(transparent)]
    Scheme(#[from] SchemeError),
    /// One contributor's bytes are no elements of the scheme.
    #[error("message {index}: {error}")]
    Message {
        /// Its position: ciphertexts first, then functional keys.
        index: usize,
        /// What is wrong.
        error: SchemeError,
    },
    /// A vector could not be read or written.
    #[error(transparent)]
    Bulk(#[from] BlobError),
    /// An opened sum is not legal.
    #[error(transparent)]
    Refused(#[from] Rejection),
    /// A background task ended early (the runtime is shutting down).
    #[error("interrupted")]
    Interrupted,
}

impl From<StoreError> for EngineError {
    fn from(error: StoreError) -> Self {
        Self::Bulk(error.into())
    }
}

impl EngineError {
    /// The rejection, when peers' bytes are at fault and trying again cannot help.
    ///
    /// # Errors
    /// The error itself, when it is this side's.
    pub fn into_refusal(self) -> Result<Rejection, Self> {
        match self {
            Self::Scheme(error @ (SchemeError::Malformed(_) | SchemeError::OutOfRange(_))) => {
                Ok(Rejection::new(Code::CheckSlot, error.to_string()))
            }
            Self::Message { error: error @ SchemeError::Malformed(_), .. } => {
                Ok(Rejection::new(Code::CheckSlot, error.to_string()))
            }
            Self::Message {
                error: error @ (SchemeError::BadProof | SchemeError::Length { .. }),
                ..
            } => Ok(Rejection::new(Code::BadCiphertext, error.to_string())),
            Self::Refused(rejection) => Ok(rejection),
            other => Err(other),
        }
    }
}

/// A machine's reference to a bulk object.
#[must_use]
pub const fn bulk_ref(blob: &Blob) -> BlobRef {
    let BlobInfo { len, root } = blob.info();
    BlobRef { len, root }
}

/// The name of the object a machine refers to.
#[must_use]
pub const fn bulk_info(reference: &BlobRef) -> BlobInfo {
    BlobInfo { len: reference.len, root: reference.root }
}

/// What all contributors of a round's sum agree on.
///
/// # Errors
/// As [`Manifest::shape`].
pub fn sum_context(
    manifest: &Manifest,
    key: Option<&JobKey>,
    round: u32,
    label: Label,
) -> Result<SumContext, Rejection> {
    let public = key.map(|key| Arc::from(key.public())).unwrap_or_default();
    Ok(SumContext { label, shape: manifest.shape(round)?, suite: manifest.suite, public })
}

/// As [`sum_context`], for those who open the sum of a frozen set.
///
/// # Errors
/// As there.
pub fn opening_context<'a>(
    manifest: &Manifest,
    key: Option<&JobKey>,
    round: u32,
    label: Label,
    members: impl Iterator<Item = &'a Name>,
) -> Result<SumContext, Rejection> {
    let mut context = sum_context(manifest, key, round, label)?;
    if let Some(key) = key.filter(|_| manifest.is_masked()) {
        let numbers: Option<Vec<u32>> = members.map(|name| key.holder(name)).collect();
        let numbers = numbers.ok_or_else(|| {
            Rejection::new(Code::BadRoster, "a member has no masks with the others")
        })?;
        context.public = with_members(key.public(), &numbers);
    }
    Ok(context)
}

/// Runs `work` on the blocking pool.
pub async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, EngineError> {
    crate::ports::compute(work).await.map_err(|_| EngineError::Interrupted)
}

/// As [`blocking`], but here when the work is `brief`: less than the way to another thread.
pub async fn working<T: Send + 'static>(
    brief: bool,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, EngineError> {
    if brief { Ok(work()) } else { blocking(work).await }
}

/// Whether a message of this length costs no more than a few thousand additions.
const fn is_brief(context: &SumContext, len: EncodedLen) -> bool {
    let word = context.shape.ring.word_bytes();
    match len {
        EncodedLen::PerCoordinate(each) => {
            each <= word && context.shape.dim.saturating_mul(word as u64) <= BRIEF_BYTES as u64
        }
        EncodedLen::Fixed(_) => false,
    }
}

/// The ranges of coordinates whose widest vector fills one chunk.
pub fn ranges(dim: u64, widest: usize) -> impl Iterator<Item = Range<u64>> {
    let step = (CHUNK_BYTES / widest.max(1)).max(1) as u64;
    (0..dim.div_ceil(step)).map(move |index| {
        let start = index * step;
        start..dim.min(start + step)
    })
}

/// Returns how many ranges of a message are computed at once. Only points of a curve, as in `ddh-mcfe`, cost enough for that.
fn count_lanes(context: &SumContext, len: EncodedLen) -> usize {
    const POINT_BYTES: usize = 32;
    if width(len) < POINT_BYTES {
        return 1;
    }
    let cores = available_parallelism().map_or(1, NonZero::get);
    ranges(context.shape.dim, width(len)).take(cores).count().max(1)
}

/// Bytes per coordinate; 0 for a message of fixed length.
const fn width(len: EncodedLen) -> usize {
    match len {
        EncodedLen::PerCoordinate(each) => each,
        EncodedLen::Fixed(_) => 0,
    }
}

fn encoded_len(
    scheme: &dyn SumScheme,
    context: &SumContext,
    step: usize,
) -> Result<EncodedLen, EngineError> {
    Ok(scheme.encoded_len(&context.shape, step).ok_or(SchemeError::WrongStep)?)
}

/// Bytes of coordinates `range` where each takes `width`.
pub async fn read_coordinates(
    reader: &BlobReader,
    range: &Range<u64>,
    width: usize,
) -> Result<Bytes, BlobError> {
    let width = width as u64;
    let at = |coordinate: u64| coordinate.checked_mul(width).ok_or(BlobError::OutOfRange);
    reader.read(at(range.start)?..at(range.end)?).await
}
