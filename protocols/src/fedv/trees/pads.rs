//! The 32-bit words of a tree's batch: pads, covers, and the order in which the last authority sees the rows.

use quorate_crypto::fe::keystream::{add, sub};
use quorate_crypto::fe::product::ProductContext;
use quorate_crypto::keys::SharedKey;
use quorate_crypto::sum::{KeyedNonce, Nonce, Ring};
use rand_chacha::ChaCha20Rng;
use rand_core::{Rng as _, SeedableRng as _};
use zeroize::Zeroizing;

use super::grow::shuffle;
use crate::checks::{Check, is_disabled};
use crate::rejection::{Code, Rejection};

/// Bytes of a word.
pub(crate) const WORD: usize = 4;
/// The last word of every upload.
pub(crate) const CHECK_WORD: u32 = 0x7472_6565;

/// Returns the bytes of a batch of `rows` rows, with its check word.
pub(crate) const fn batch_bytes(rows: u32) -> usize {
    WORD * (rows as usize + 1)
}

pub(crate) fn words(bytes: &[u8]) -> impl Iterator<Item = u32> + '_ {
    bytes.as_chunks::<WORD>().0.iter().map(|word| u32::from_le_bytes(*word))
}

/// Returns the word at `place`, or 0 past the end.
pub(crate) fn word_at(bytes: &[u8], place: usize) -> u32 {
    bytes.as_chunks::<WORD>().0.get(place).map_or(0, |word| u32::from_le_bytes(*word))
}

/// Returns `count` words as bytes, in a buffer that never moves.
pub(crate) fn to_bytes(count: usize, words: impl Iterator<Item = u32>) -> Zeroizing<Vec<u8>> {
    let mut bytes = Zeroizing::new(vec![0; WORD * count]);
    bytes
        .as_chunks_mut::<WORD>()
        .0
        .iter_mut()
        .zip(words)
        .for_each(|(to, word)| *to = word.to_le_bytes());
    bytes
}

/// Returns a number modulo 2^32.
#[expect(clippy::cast_possible_truncation, reason = "words wrap")]
pub(crate) const fn to_word(number: i64) -> u32 {
    number.cast_unsigned() as u32
}

/// What a keystream does to the words of a batch.
#[derive(Clone, Copy)]
pub(crate) enum PadUse {
    /// Adds the pad that an uploader shares with an authority.
    Pad,
    /// Adds the cover that an uploader shares with the receiver.
    Cover,
    /// Subtracts that cover.
    Uncover,
}

/// Applies the keystream of one key and nonce to `bytes`.
pub(crate) fn apply(
    context: &ProductContext,
    how: PadUse,
    (key, nonce): (&SharedKey, Nonce),
    bytes: &mut [u8],
) -> Result<(), Rejection> {
    if is_disabled(Check::FreshMasks) {
        return Ok(());
    }
    // One pad over zeros is the keystream itself, whatever the size of a word.
    let mut stream = Zeroizing::new(vec![0; bytes.len().next_multiple_of(8)]);
    let keyed = KeyedNonce { key, nonce };
    match how {
        PadUse::Pad => context.seal(&[keyed], &mut stream),
        PadUse::Cover | PadUse::Uncover => context.cover(&keyed, &mut stream),
    }
    .map_err(|error| Rejection::new(Code::Malformed, error.to_string()))?;
    let used = stream.get(..bytes.len()).unwrap_or_default();
    match how {
        PadUse::Pad | PadUse::Cover => add(Ring::Z32, bytes, used),
        PadUse::Uncover => sub(Ring::Z32, bytes, used),
    }
    wipe(stream);
    Ok(())
}

/// Zeroizes long bytes with one fill, which is faster than dropping them. The spare capacity must hold no secret.
pub(crate) fn wipe(mut bytes: Zeroizing<Vec<u8>>) {
    let mut taken = core::mem::take(&mut *bytes);
    zeroize::zeroize_bytes(&mut taken);
}

/// What the owner of a tree shares with the first of two authorities.
pub(crate) struct RelayOrder {
    /// For each position of the relay, the position in the uploads (tau). The check word stays last.
    pub(crate) places: Zeroizing<Vec<u32>>,
    /// One word for each position of the relay (b).
    pub(crate) mask: Zeroizing<Vec<u8>>,
}

impl RelayOrder {
    /// Derives order and mask from a seed. Without a seed there is one authority, so nothing is reordered or masked.
    pub(crate) fn new(seed: Option<&[u8; 32]>, rows: u32) -> Self {
        let mut places = Zeroizing::new((0..=rows).collect::<Vec<u32>>());
        let mut mask = Zeroizing::new(vec![0; batch_bytes(rows)]);
        if let Some(seed) = seed {
            let mut rng = ChaCha20Rng::from_seed(*seed);
            shuffle(places.get_mut(..rows as usize).unwrap_or_default(), &mut rng);
            rng.fill_bytes(&mut mask);
        }
        Self { places, mask }
    }

    /// Returns the words of `bytes` in this order, each with its mask added.
    pub(crate) fn reorder(&self, bytes: &[u8]) -> Zeroizing<Vec<u8>> {
        let moved = self.places.iter().map(|place| word_at(bytes, *place as usize));
        let mut moved = to_bytes(self.places.len(), moved);
        add(Ring::Z32, &mut moved, &self.mask);
        moved
    }
}

/// Returns the sums of the words of each of `count` leaves, followed by the check word.
pub(crate) fn sum_leaves(bytes: &[u8], leaves: &[u8], count: usize) -> Zeroizing<Vec<u32>> {
    let mut sums = Zeroizing::new(vec![0u32; count + 1]);
    for (word, leaf) in words(bytes).zip(leaves) {
        if let Some(sum) = sums.get_mut(usize::from(*leaf)) {
            *sum = sum.wrapping_add(word);
        }
    }
    if let Some(check) = sums.last_mut() {
        *check = word_at(bytes, leaves.len());
    }
    sums
}
