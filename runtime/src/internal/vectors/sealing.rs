//! What one contributor makes for a round: a ciphertext, a functional key, a partial decryption.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::try_join_all;
use quorate_crypto::keys::{Identity, SharedKey};
use quorate_crypto::merkle::{CHUNK_BYTES, chunk_count, hash_parts};
use quorate_crypto::secret::Secret;
use quorate_crypto::sum::{EncodedLen, KeyedNonce, Nonce, StepInput, SumContext, SumScheme};
use quorate_crypto::tag::{Polynomial, Tag};
use quorate_crypto::threshold::{HolderInput, KeySecret, PartyInput, ReplyBinding};
use quorate_protocols::round::authority::KeyMember;
use quorate_protocols::round::messages::reply_binding;
use quorate_protocols::round::{STEP_KEY, STEP_PARTIAL, STEP_SUBMIT};
use rand_chacha::ChaCha20Rng;
use rand_core::{CryptoRng, Rng as _, SeedableRng as _};
use zeroize::{Zeroize as _, Zeroizing, zeroize_bytes};

use super::{EngineError, blocking, count_lanes, encoded_len, is_brief, ranges, working};
use crate::blob::{BRIEF_BYTES, Blob, BlobError, BlobReader, BlobWriter, WipedBytes};
use crate::store::Blobs;

/// Bytes of a plaintext that [voids the sum](make_void): no plaintext of whole words is as long.
const VOID_BYTES: usize = 33;

/// The plaintext of a party whose numbers the job has no place for. Encrypted, it is uniformly random or looks so: the sum
/// opens to nothing and hides the other parties' numbers, whoever helps to open it.
pub fn make_void(rng: &mut impl CryptoRng) -> Zeroizing<Vec<u8>> {
    let mut seed = Zeroizing::new(vec![0; VOID_BYTES]);
    rng.fill_bytes(&mut seed);
    seed
}

/// What hides a party's plaintext.
pub enum Cover<'a> {
    /// Keys shared with the authorities, in manifest order.
    Pads(Vec<SharedKey>, Nonce),
    /// The masks behind a share.
    Masks(KeySecret),
    /// The job's public key, and the randomness that follows from these keys.
    PublicKey(&'a Identity, ReplyBinding),
}

/// Encrypts a stored plaintext, and puts `trailer` behind the ciphertext.
///
/// # Errors
/// As [`encrypt_to_bulk`].
///
/// # Security
/// As [`encrypt_to_bulk`] and [`reply_to_bulk`].
pub async fn submission_to_bulk(
    scheme: &'static dyn SumScheme,
    context: SumContext,
    cover: Cover<'_>,
    plaintext: &BlobReader,
    trailer: Secret<Vec<u8>>,
    output: (&Blobs, &str),
) -> Result<Blob, EngineError> {
    let is_void = plaintext.bulk().info().len == VOID_BYTES as u64;
    let mut plain = PlainWords::Stored(plaintext);
    let mut keys = Vec::new();
    let mut state = Secret::new(Vec::new());
    match cover {
        Cover::Pads(shared, nonce) if is_void => {
            // Not the keys that the authorities take off: what is left of them covers the sum.
            let mut random = void_stream(plaintext).await?;
            let other = shared.iter().map(|_| {
                let mut key = [0; 32];
                random.fill_bytes(&mut key);
                (SharedKey::from_bytes(key), nonce)
            });
            keys = other.collect();
            plain = PlainWords::Zeros;
        }
        Cover::Pads(shared, nonce) => keys = shared.into_iter().map(|key| (key, nonce)).collect(),
        Cover::Masks(share) => {
            state = share;
            if is_void {
                plain = PlainWords::Random(Box::new(void_stream(plaintext).await?));
            }
        }
        Cover::PublicKey(identity, binding) => {
            let message = [binding.0, plaintext.bulk().info().root.0].concat();
            let seed = identity.derive_seed("quorate/reply-seed/1", &message);
            state = PartyInput { seed, binding }.to_state();
            if is_void {
                plain = PlainWords::Nothing;
            }
        }
    }
    contribute(
        scheme,
        context,
        STEP_SUBMIT,
        ContributorInput { keys, state, plain, trailer },
        &[],
        output,
    )
    .await
}

/// Returns whether a ciphertext under pads has the same length as this plaintext.
pub fn can_encrypt_in_place(
    scheme: &dyn SumScheme,
    context: &SumContext,
    plaintext: &[u8],
) -> bool {
    let word = context.shape.ring.word_bytes();
    let len = scheme.encoded_len(&context.shape, STEP_SUBMIT);
    matches!(len, Some(EncodedLen::PerCoordinate(each)) if each == word)
        && context.shape.dim.checked_mul(word as u64) == Some(plaintext.len() as u64)
}

/// Overwrites a plaintext with the ciphertext that [`submission_to_bulk`] makes under pads, and stores nothing.
///
/// # Errors
/// As [`encrypt_to_bulk`].
///
/// # Security
/// As [`encrypt_to_bulk`].
pub async fn encrypt_in_place(
    scheme: &'static dyn SumScheme,
    context: SumContext,
    (keys, nonce): (Vec<SharedKey>, Nonce),
    mut plaintext: WipedBytes,
    trailer: Secret<Vec<u8>>,
    (blobs, namespace): (&Blobs, &str),
) -> Result<BlobReader, EngineError> {
    let encrypt = move || {
        let keyed: Vec<_> = keys.iter().map(|key| KeyedNonce { key, nonce }).collect();
        let input = StepInput { keys: &keyed, ..StepInput::default() };
        let mut contributor = scheme.contributor(STEP_SUBMIT, &context, &input)?;
        let ranges = ranges(context.shape.dim, context.shape.ring.word_bytes());
        let mut out = Vec::new();
        for (range, words) in ranges.zip(plaintext.0.chunks_mut(CHUNK_BYTES)) {
            out.resize(words.len(), 0);
            contributor.write(range, words, &mut out)?;
            words.copy_from_slice(&out);
        }
        let mut ciphertext = std::mem::take(&mut plaintext.0);
        ciphertext.reserve_exact(trailer.expose().len());
        ciphertext.extend_from_slice(trailer.expose());
        Ok::<_, EngineError>(Bytes::from(ciphertext))
    };
    let ciphertext = blocking(encrypt).await??;
    Ok(BlobReader::in_memory(blobs, namespace, ciphertext).await?)
}

/// The randomness of a void plaintext.
async fn void_stream(plaintext: &BlobReader) -> Result<ChaCha20Rng, EngineError> {
    let bytes = Zeroizing::new(plaintext.chunk(0).await?.to_vec());
    Ok(ChaCha20Rng::from_seed(hash_parts("quorate/void/1", &[&bytes]).0))
}

/// Encrypts a stored plaintext under one label.
///
/// `keys` are shared with the authorities, in manifest order.
///
/// # Errors
/// [`EngineError::Scheme`] when the plaintext has another length than the shape,
/// [`EngineError::Bulk`].
///
/// # Security
/// (keys, label, nonce) must encrypt one plaintext only.
pub async fn encrypt_to_bulk(
    scheme: &'static dyn SumScheme,
    context: SumContext,
    keys: Vec<SharedKey>,
    nonce: Nonce,
    plaintext: &BlobReader,
    output: (&Blobs, &str),
) -> Result<Blob, EngineError> {
    let cover = Cover::Pads(keys, nonce);
    submission_to_bulk(scheme, context, cover, plaintext, Secret::new(Vec::new()), output).await
}

/// Encrypts a stored plaintext under a threshold key, with its proof.
///
/// The randomness follows from the party's keys, the binding and the plaintext's own root: a restart
/// makes the same reply, and no other plaintext shares it.
///
/// # Errors
/// As [`encrypt_to_bulk`].
pub async fn reply_to_bulk(
    scheme: &'static dyn SumScheme,
    context: SumContext,
    identity: &Identity,
    binding: ReplyBinding,
    plaintext: &BlobReader,
    output: (&Blobs, &str),
) -> Result<Blob, EngineError> {
    let cover = Cover::PublicKey(identity, binding);
    submission_to_bulk(scheme, context, cover, plaintext, Secret::new(Vec::new()), output).await
}

/// Masks a stored plaintext with the keys behind `share`.
///
/// # Errors
/// As [`encrypt_to_bulk`].
///
/// # Security
/// As there: a key masks one plaintext.
pub async fn mask_to_bulk(
    scheme: &'static dyn SumScheme,
    context: SumContext,
    share: KeySecret,
    plaintext: &BlobReader,
    output: (&Blobs, &str),
) -> Result<Blob, EngineError> {
    submission_to_bulk(
        scheme,
        context,
        Cover::Masks(share),
        plaintext,
        Secret::new(Vec::new()),
        output,
    )
    .await
}

/// A party's shares of the masks that are left in a frozen set's sum; `context` is that of
/// [`opening_context`](super::opening_context).
///
/// # Errors
/// [`EngineError::Scheme`], [`EngineError::Bulk`].
///
/// # Security
/// The caller answers for one set: see the machines.
pub async fn answer_to_bulk(
    scheme: &'static dyn SumScheme,
    context: SumContext,
    share: KeySecret,
    output: (&Blobs, &str),
) -> Result<Blob, EngineError> {
    let input = ContributorInput::of_state(share);
    contribute(scheme, context, STEP_PARTIAL, input, &[], output).await
}

/// Computes a functional key over `members`: shared key and nonce of each, in roster order.
///
/// # Errors
/// [`EngineError::Scheme`], [`EngineError::Bulk`].
pub async fn key_to_bulk(
    scheme: &'static dyn SumScheme,
    context: SumContext,
    members: Vec<(SharedKey, Nonce)>,
    output: (&Blobs, &str),
) -> Result<Blob, EngineError> {
    let mut writer = BlobWriter::for_record(output.0, output.1);
    write_key(scheme, context, members, &mut writer).await?;
    Ok(writer.finish().await?)
}

/// As [`key_to_bulk`], for a key that need not survive a crash: see [`BlobWriter::transient`].
///
/// # Errors
/// As [`key_to_bulk`].
pub async fn key_to_reader(
    scheme: &'static dyn SumScheme,
    context: SumContext,
    members: Vec<(SharedKey, Nonce)>,
    (blobs, namespace): (&Blobs, &str),
) -> Result<BlobReader, EngineError> {
    let mut writer = BlobWriter::transient(blobs, namespace);
    write_key(scheme, context, members, &mut writer).await?;
    Ok(writer.into_reader().await?)
}

/// As [`key_to_bulk`], into a writer that the caller finishes.
///
/// # Errors
/// As [`key_to_bulk`].
pub async fn write_key(
    scheme: &'static dyn SumScheme,
    context: SumContext,
    members: Vec<(SharedKey, Nonce)>,
    writer: &mut BlobWriter,
) -> Result<(), EngineError> {
    let input =
        ContributorInput { keys: members, ..ContributorInput::of_state(Secret::new(Vec::new())) };
    write_step(scheme, context, STEP_KEY, input, &[], writer).await
}

/// Returns the value of a polynomial on a stored plaintext.
///
/// # Errors
/// Failures of the store.
pub async fn tag_plaintext(
    mut polynomial: Polynomial,
    plaintext: &BlobReader,
) -> Result<Tag, EngineError> {
    for index in 0..chunk_count(plaintext.bulk().info().len) {
        let chunk = plaintext.chunk(index).await?;
        polynomial = working(chunk.len() <= BRIEF_BYTES, move || {
            polynomial.absorb(&chunk);
            wipe(chunk);
            polynomial
        })
        .await?;
    }
    Ok(polynomial.finish())
}

/// Checks every reply of a frozen set, adds them up and stores this participant's partial decryption
/// of the sum: in [`STEP_KEY`] the authority's, in `STEP_PARTIAL` a holder's.
///
/// `members` and `replies` are in roster order; `share` is the participant's share of the key.
///
/// # Errors
/// [`EngineError::Message`] with the position of a reply whose form or proof is wrong;
/// [`EngineError::Scheme`], [`EngineError::Bulk`].
///
/// # Security
/// The caller answers once per label: see the machines.
pub async fn partial_to_bulk(
    scheme: &'static dyn SumScheme,
    context: SumContext,
    step: usize,
    (identity, share): (&Identity, &KeySecret),
    members: &[KeyMember],
    replies: &[BlobReader],
    output: (&Blobs, &str),
) -> Result<Blob, EngineError> {
    let label = context.label;
    let seed = identity.derive_seed("quorate/share-seed/1", &label.0);
    let bindings = members.iter().map(|m| reply_binding(&label, &m.party, &m.nonce)).collect();
    let state =
        HolderInput { share: Secret::new(share.expose().clone()), seed, bindings }.to_state();
    contribute(scheme, context, step, ContributorInput::of_state(state), replies, output).await
}

/// What one contributor brings to a step.
struct ContributorInput<'a> {
    keys: Vec<(SharedKey, Nonce)>,
    state: Secret<Vec<u8>>,
    plain: PlainWords<'a>,
    trailer: Secret<Vec<u8>>,
}

impl ContributorInput<'_> {
    const fn of_state(state: Secret<Vec<u8>>) -> Self {
        Self {
            keys: Vec::new(),
            state,
            plain: PlainWords::Nothing,
            trailer: Secret::new(Vec::new()),
        }
    }
}

/// The words that a contributor encrypts.
enum PlainWords<'a> {
    Nothing,
    Stored(&'a BlobReader),
    Zeros,
    Random(Box<ChaCha20Rng>),
}

impl PlainWords<'_> {
    /// The bytes of these coordinates, `word` for each; they are asked for in their order.
    async fn read(&mut self, range: &Range<u64>, word: usize) -> Result<Bytes, BlobError> {
        let len = || {
            let count = usize::try_from(range.end - range.start).ok();
            count.and_then(|count| count.checked_mul(word)).ok_or(BlobError::OutOfRange)
        };
        match self {
            Self::Nothing => Ok(Bytes::new()),
            Self::Stored(reader) => read_secret(reader, range, word).await,
            Self::Zeros => Ok(vec![0; len()?].into()),
            Self::Random(rng) => {
                let mut words = vec![0; len()?];
                rng.fill_bytes(&mut words);
                Ok(words.into())
            }
        }
    }
}

/// One contributor's bytes of one step, range by range; where a step's length is fixed, all at once.
/// `inbox` are big messages of an earlier step, which it takes in first.
async fn contribute(
    scheme: &'static dyn SumScheme,
    context: SumContext,
    step: usize,
    input: ContributorInput<'_>,
    inbox: &[BlobReader],
    (blobs, namespace): (&Blobs, &str),
) -> Result<Blob, EngineError> {
    let mut writer = BlobWriter::for_record(blobs, namespace);
    write_step(scheme, context, step, input, inbox, &mut writer).await?;
    Ok(writer.finish().await?)
}

/// As [`contribute`], into a writer that the caller finishes.
async fn write_step(
    scheme: &'static dyn SumScheme,
    context: SumContext,
    step: usize,
    input: ContributorInput<'_>,
    inbox: &[BlobReader],
    writer: &mut BlobWriter,
) -> Result<(), EngineError> {
    let ContributorInput { keys, state, mut plain, trailer } = input;
    let len = encoded_len(scheme, &context, step)?;
    let brief = is_brief(&context, len);
    let lanes = count_lanes(&context, len);
    let shared = context.clone();
    let prepared = working(brief, move || {
        let keyed: Vec<_> =
            keys.iter().map(|(key, nonce)| KeyedNonce { key, nonce: *nonce }).collect();
        let input = StepInput { keys: &keyed, state: state.expose() };
        (0..lanes).map(|_| scheme.contributor(step, &shared, &input)).collect::<Result<Vec<_>, _>>()
    })
    .await??;
    let dim = context.shape.dim;
    let mut contributors = Vec::new();
    for mut contributor in prepared {
        for (index, reader) in inbox.iter().enumerate() {
            let bytes = reader.read_range(0..reader.bulk().info().len).await?;
            contributor =
                blocking(move || contributor.absorb(0..dim, &bytes).map(|()| contributor))
                    .await?
                    .map_err(|error| EngineError::Message { index, error })?;
        }
        contributors.push(contributor);
    }
    let word = context.shape.ring.word_bytes();
    let mut parts: Box<dyn Iterator<Item = Range<u64>> + Send> = match len {
        EncodedLen::PerCoordinate(each) => Box::new(ranges(dim, each.max(word))),
        EncodedLen::Fixed(_) => Box::new(std::iter::once(0..dim)),
    };
    // A contributor that finds no range is dropped.
    while !contributors.is_empty() {
        let mut writing = Vec::new();
        for (mut contributor, range) in
            std::mem::take(&mut contributors).into_iter().zip(&mut parts)
        {
            let words = plain.read(&range, word).await?;
            let size = match len {
                EncodedLen::PerCoordinate(each) => usize::try_from(range.end - range.start)
                    .ok()
                    .and_then(|count| count.checked_mul(each))
                    .ok_or(BlobError::OutOfRange)?,
                EncodedLen::Fixed(all) => all,
            };
            writing.push(working(brief, move || {
                let mut out = vec![0; size];
                let written = contributor.write(range, &words, &mut out);
                wipe(words);
                written.map(|()| (contributor, out))
            }));
        }
        for written in try_join_all(writing).await? {
            let (contributor, out) = written?;
            contributors.push(contributor);
            writer.push(out).await?;
        }
    }
    if !trailer.expose().is_empty() {
        writer.push(trailer.expose().clone()).await?;
    }
    Ok(())
}

/// Bytes of coordinates `range` of a plaintext, in buffers that are wiped.
async fn read_secret(
    reader: &BlobReader,
    range: &Range<u64>,
    width: usize,
) -> Result<Bytes, BlobError> {
    let (size, width) = (CHUNK_BYTES as u64, width as u64);
    let at = |coordinate: u64| coordinate.checked_mul(width).ok_or(BlobError::OutOfRange);
    let to_usize = |n: u64| usize::try_from(n).map_err(|_| BlobError::OutOfRange);
    let (mut from, to) = (at(range.start)?, at(range.end)?);
    if from > to || to > reader.bulk().info().len {
        return Err(BlobError::OutOfRange);
    }
    // A whole chunk needs no copy; whoever has it wipes it.
    let first = from / size;
    if from < to && from.is_multiple_of(size) && to - from == reader.bulk().chunk_len(first)? as u64
    {
        return reader.chunk(first).await;
    }
    let mut out = WipedBytes(Vec::with_capacity(to_usize(to - from)?));
    while from < to {
        let chunk = reader.chunk(from / size).await?;
        let start = from - from % size;
        let end = to.min(start + chunk.len() as u64);
        let part = to_usize(from - start)?..to_usize(end - start)?;
        out.0.extend_from_slice(chunk.get(part).ok_or(BlobError::OutOfRange)?);
        wipe(chunk);
        from = end;
    }
    Ok(Bytes::from_owner(out))
}

/// Wipes a part of a plaintext, where this is the only handle to it.
fn wipe(plain: Bytes) {
    if let Ok(mut plain) = plain.try_into_mut() {
        zeroize_bytes(&mut plain);
    }
}

/// Stores secret bytes as a bulk object, through buffers that are wiped.
///
/// # Errors
/// Failures of the store.
///
/// # Security
/// The bytes lie in the clear in the owner's store: its folder is private to its owner, and
/// deployments encrypt the volume.
pub async fn secret_to_bulk(
    bytes: &Zeroizing<Vec<u8>>,
    (blobs, namespace): (&Blobs, &str),
) -> Result<Blob, EngineError> {
    Ok(store_plaintext(Zeroizing::new(bytes.to_vec()), (blobs, namespace)).await?.0)
}

/// A plaintext that a writer reads and then gives back.
struct LentPlaintext(Arc<WipedBytes>);

impl AsRef<[u8]> for LentPlaintext {
    fn as_ref(&self) -> &[u8] {
        &self.0.0
    }
}

/// As [`secret_to_bulk`], without a copy. Also returns the bytes, unless the object or the store still holds them.
pub async fn store_plaintext(
    mut bytes: Zeroizing<Vec<u8>>,
    (blobs, namespace): (&Blobs, &str),
) -> Result<(Blob, Option<WipedBytes>), EngineError> {
    // A trainer may have left values beyond the length.
    bytes.spare_capacity_mut().zeroize();
    let bytes = Arc::new(WipedBytes(std::mem::take(&mut *bytes)));
    let mut writer = BlobWriter::for_record(blobs, namespace);
    let mut rest = Bytes::from_owner(LentPlaintext(Arc::clone(&bytes)));
    while !rest.is_empty() {
        writer.push(rest.split_to(rest.len().min(CHUNK_BYTES))).await?;
    }
    drop(rest);
    let blob = writer.finish().await?;
    Ok((blob, Arc::into_inner(bytes)))
}
