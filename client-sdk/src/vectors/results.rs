//! What follows from an opened sum: its values, and the next model.

use std::ops::Range;
use std::sync::Arc;

use quorate_crypto::fixed::{CodecError, find_largest, from_ring, mean};
use quorate_crypto::merkle::Hash;
use quorate_protocols::job::Manifest;
use quorate_protocols::model::ModelState;
use quorate_protocols::payload::{
    self, OpenedSum, PayloadError, PayloadKind, PayloadSpec, check_part,
};
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::totals::SumCheck;
use quorate_protocols::sealed::read_result;
use quorate_protocols::workload::Purpose;

use super::{EngineError, blocking, ranges, read_coordinates, working};
use crate::blob::{BRIEF_BYTES, Blob, BlobError, BlobReader, BlobWriter};
use crate::learn::held_out::Evaluation;
use crate::store::Blobs;
use crate::values::VectorValues;

/// Stores a model state; of the same state always the same object.
///
/// # Errors
/// Failures of the store.
pub async fn state_to_bulk(
    state: &ModelState,
    (blobs, namespace): (&Blobs, &str),
) -> Result<Blob, EngineError> {
    let mut writer = BlobWriter::for_record(blobs, namespace);
    writer.write(&quorate_protocols::wire::encode(state)).await?;
    Ok(writer.finish().await?)
}

/// Reads a model state that this process's own store holds.
///
/// # Errors
/// Failures of the store; [`BlobError::BadAnswer`] when the object is no model state.
pub async fn state_from_bulk(reader: &BlobReader) -> Result<ModelState, EngineError> {
    let bytes = reader.read_range(0..reader.bulk().info().len).await?;
    let brief = bytes.len() <= BRIEF_BYTES;
    let state = working(brief, move || postcard::from_bytes(&bytes)).await?;
    Ok(state.map_err(|_| BlobError::BadAnswer)?)
}

/// Reads an opened sum of `members` parties whole and checks it.
///
/// # Errors
/// [`EngineError::Refused`] with [`Code::CheckSlot`] when it is not legal; [`EngineError::Bulk`].
pub async fn read_sum(
    manifest: &Arc<Manifest>,
    round: u32,
    members: usize,
    sum: &BlobReader,
) -> Result<OpenedSum, EngineError> {
    verify_and_read(manifest, round, members, (sum, None)).await
}

async fn verify_and_read(
    manifest: &Arc<Manifest>,
    round: u32,
    members: usize,
    (sum, tag): (&BlobReader, Option<SumCheck>),
) -> Result<OpenedSum, EngineError> {
    let bytes = sum.read(0..sum.bulk().info().len).await?;
    let manifest = Arc::clone(manifest);
    working(bytes.len() <= BRIEF_BYTES, move || {
        if let Some(mut tag) = tag {
            tag.absorb(&bytes);
            tag.finish()?;
        }
        if manifest.is_sealed() {
            return Ok(read_result(&manifest, round, &bytes)?);
        }
        let spec = manifest.payload(round)?;
        let mut sum = checked(&manifest, &spec, members, &bytes)?;
        let extra = usize::try_from(manifest.workload.layout_words()).unwrap_or(0);
        check_layouts(&sum.body.split_off(sum.body.len().saturating_sub(extra)), sum.rows)?;
        Ok(sum)
    })
    .await?
}

/// Rejects a sum of vectors with different names or shapes, given the sums of the bits of their hashes.
fn check_layouts(bits: &[i64], rows: u64) -> Result<(), Rejection> {
    if bits.iter().all(|sum| *sum == 0 || u64::try_from(*sum) == Ok(rows)) {
        return Ok(());
    }
    let why =
        "the parties sent arrays with different names, shapes or types, so the result is worthless";
    Err(Rejection::new(Code::WrongLength, why))
}

fn checked(
    manifest: &Manifest,
    spec: &PayloadSpec,
    members: usize,
    bytes: &[u8],
) -> Result<OpenedSum, EngineError> {
    let max_rows = manifest.workload.max_rows();
    let (ring, code, members) = (manifest.ring, &manifest.code, members as u64);
    payload::read_sum(spec, ring, code, max_rows, members, bytes)
        .map_err(|error| Rejection::new(Code::CheckSlot, error.to_string()).into())
}

/// A model state and the sum it followed from.
#[derive(Clone, Debug)]
pub struct Advanced {
    /// The state after the round.
    pub state: Arc<ModelState>,
    /// Its hash.
    pub hash: Hash,
    /// Rows behind the sum.
    pub rows: u64,
    /// Mean loss of the state before the round on the members' rows, in rounds of training.
    pub loss: Option<f64>,
    /// How good the state before the round is, where held-out rows tell.
    pub evaluation: Option<Evaluation>,
}

/// Checks an opened sum of `members` parties and computes the model state that follows from it.
///
/// Sums of vectors, whose values stay in them, are checked a chunk at a time.
///
/// # Errors
/// As [`read_sum`]; also [`Code::CheckSlot`] when no state follows from the sum.
pub async fn advance(
    manifest: &Arc<Manifest>,
    state: &Arc<ModelState>,
    round: u32,
    members: usize,
    sum: &BlobReader,
) -> Result<Advanced, EngineError> {
    verify_and_advance(manifest, state, round, members, (sum, None)).await
}

/// As [`Manifest::warn_of_few_cases`]. [`advance`] reports a sum that cannot be read.
pub(crate) async fn warn_of_few_cases(
    manifest: &Arc<Manifest>,
    sum: &BlobReader,
) -> Option<String> {
    manifest.warn_of_few_cases(&verify_and_read(manifest, 0, 0, (sum, None)).await.ok()?)
}

/// As [`advance`], and checks the sum against its tag in the same pass.
pub(crate) async fn verify_and_advance(
    manifest: &Arc<Manifest>,
    state: &Arc<ModelState>,
    round: u32,
    members: usize,
    (sum, tag): (&BlobReader, Option<SumCheck>),
) -> Result<Advanced, EngineError> {
    let spec = manifest.payload(round)?;
    if let PayloadKind::Vector { .. } | PayloadKind::Means { .. } = spec.kind {
        let rows = check_vector(manifest, &spec, members, (sum, tag)).await?;
        let state = match spec.kind {
            PayloadKind::Means { .. } => Arc::new(ModelState::after_mean(sum.bulk().info().root)),
            _ => Arc::clone(state),
        };
        return Ok(Advanced { hash: state.hash(), state, rows, loss: None, evaluation: None });
    }
    let opened = verify_and_read(manifest, round, members, (sum, tag)).await?;
    let full = spec.dim().saturating_mul(manifest.ring.word_bytes() as u64);
    if !manifest.is_sealed()
        && sum.bulk().info().len < full - manifest.count_unused_bytes(round, state)
    {
        let why = "the opened sum leaves out cells that can hold rows";
        return Err(Rejection::new(Code::CheckSlot, why).into());
    }
    let (manifest, state) = (Arc::clone(manifest), Arc::clone(state));
    blocking(move || {
        let next = state
            .advance(&manifest.workload, round, &opened)
            .map_err(|error| Rejection::new(Code::CheckSlot, error.to_string()))?;
        let trained = manifest.workload.purpose(round) == Some(Purpose::Train);
        let loss = manifest.workload.loss_before_round(&opened, &manifest.code).filter(|_| trained);
        let evaluation = Evaluation::of_sum(&manifest.workload, &manifest.code, round, &opened);
        let (hash, state) = (next.hash(), Arc::new(next));
        Ok(Advanced { hash, state, rows: opened.rows, loss, evaluation })
    })
    .await?
}

/// Checks a summed vector and returns the rows behind it: every part is read behind the sum's own
/// head, as a shorter vector.
async fn check_vector(
    manifest: &Arc<Manifest>,
    whole: &PayloadSpec,
    members: usize,
    (sum, mut tag): (&BlobReader, Option<SumCheck>),
) -> Result<u64, EngineError> {
    let word = manifest.ring.word_bytes();
    let expected = whole.dim();
    if Some(sum.bulk().info().len) != expected.checked_mul(word as u64) {
        return Err(Rejection::new(Code::CheckSlot, "the opened sum has a wrong length").into());
    }
    // The kind of a part, which is bounded as the whole is.
    let part_of = |len| PayloadSpec {
        kind: match whole.kind {
            PayloadKind::Vector { max_abs, .. } => PayloadKind::Vector { len, max_abs },
            _ => PayloadKind::Means { len },
        },
        ..*whole
    };
    let head = read_coordinates(sum, &(0..whole.head_words()), word).await?;
    let rows = checked(manifest, &part_of(0), members, &head)?.rows;
    tag.iter_mut().for_each(|tag| tag.absorb(&head));
    for part in parts(whole, word) {
        let bytes = read_coordinates(sum, &part, word).await?;
        let (manifest, one) = (Arc::clone(manifest), part_of(1));
        let spec = part_of(part.end - part.start);
        tag = working(bytes.len() <= BRIEF_BYTES, move || {
            tag.iter_mut().for_each(|tag| tag.absorb(&bytes));
            let (behind, max_rows) = ((members as u64, rows), manifest.workload.max_rows());
            // All values have the same bound, so the largest magnitude decides.
            let largest = i64::try_from(find_largest(&bytes, manifest.ring));
            let check = |spec: &PayloadSpec, words: &[i64]| {
                check_part(spec, &manifest.code, max_rows, behind, words)
            };
            if largest.is_ok_and(|largest| check(&one, &[largest]).is_ok()) {
                return Ok(tag);
            }
            let mut words = Vec::new();
            let parsed = from_ring(&bytes, manifest.ring, &mut words).map_err(PayloadError::from);
            parsed
                .and_then(|()| check(&spec, &words))
                .map(|()| tag)
                .map_err(|error| Rejection::new(Code::CheckSlot, error.to_string()))
        })
        .await??;
    }
    tag.map_or(Ok(()), SumCheck::finish)?;
    Ok(rows)
}

/// A real number of a caller's vector.
pub trait Real: Copy + Send {
    /// The numbers of a vector.
    fn values(all: &[Self]) -> VectorValues<'_>;
    /// The nearest one.
    fn near(value: f64) -> Self;
}

impl Real for f64 {
    fn values(all: &[Self]) -> VectorValues<'_> {
        VectorValues::Doubles(all)
    }

    fn near(value: f64) -> Self {
        value
    }
}

impl Real for f32 {
    fn values(all: &[Self]) -> VectorValues<'_> {
        VectorValues::Singles(all)
    }

    #[expect(clippy::cast_possible_truncation, reason = "the nearest one is meant")]
    fn near(value: f64) -> Self {
        value as Self
    }
}

/// Writes the means that an opened sum of `members` parties tells into `out`, and returns the rows behind them:
/// each sum is divided by the rows, to the nearest code, ties to even, and then read as a real.
///
/// # Errors
/// [`EngineError::Refused`] when the sum has no rows or another length than `out`; failures of the store.
pub async fn read_means<T: Real>(
    manifest: &Manifest,
    round: u32,
    members: usize,
    sum: &BlobReader,
    out: &mut [T],
) -> Result<u64, EngineError> {
    let (spec, word) = (manifest.payload(round)?, manifest.ring.word_bytes());
    let whole = spec.dim().checked_mul(word as u64);
    let len = spec.body_len().saturating_sub(manifest.workload.layout_words());
    if len != out.len() as u64 || whole != Some(sum.bulk().info().len) {
        let why = format!("{} values are asked for, the mean has {len}", out.len());
        return Err(Rejection::new(Code::WrongLength, why).into());
    }
    let no_words = |error: CodecError| Rejection::new(Code::WrongLength, error.to_string());
    let mut words = Vec::new();
    let rows = match manifest.privacy.noise() {
        // Every party counts once.
        Some(_) => members as u64,
        None => {
            let head = read_coordinates(sum, &(0..spec.head_words()), word).await?;
            from_ring(&head, manifest.ring, &mut words).map_err(no_words)?;
            u64::try_from(words.pop().unwrap_or(0)).unwrap_or(0)
        }
    };
    let divisor = i64::try_from(rows).ok().filter(|rows| *rows > 0);
    let divisor =
        divisor.ok_or_else(|| Rejection::new(Code::CheckSlot, "the sum includes no rows"))?;
    if len < spec.body_len() {
        let bits = read_coordinates(sum, &(spec.head_words() + len..spec.dim()), word).await?;
        words.clear();
        from_ring(&bits, manifest.ring, &mut words).map_err(no_words)?;
        check_layouts(&words, rows)?;
    }
    // A power of two: to multiply by it rounds nothing.
    let unit = manifest.code.decode(1);
    let mut rest = out;
    for part in parts(&spec, word) {
        let bytes = read_coordinates(sum, &part, word).await?;
        words.clear();
        from_ring(&bytes, manifest.ring, &mut words).map_err(no_words)?;
        let (now, later) = rest.split_at_mut(words.len().min(rest.len()));
        for (value, word) in now.iter_mut().zip(&words) {
            *value = T::near(mean(*word, divisor) as f64 * unit);
        }
        rest = later;
    }
    Ok(rows)
}

/// The coordinates of a payload's body, as runs that each lie in one chunk.
fn parts(spec: &PayloadSpec, word: usize) -> impl Iterator<Item = Range<u64>> + use<> {
    let before = spec.head_words();
    let body = move |range: Range<u64>| range.start.max(before)..range.end;
    ranges(spec.dim(), word).map(body).filter(|range| range.start < range.end)
}
