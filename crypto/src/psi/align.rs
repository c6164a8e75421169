//! From tags to a shared order of the common rows.

use super::{GroupKey, PartyRows, PsiError, TAG_BYTES, Tag};
use crate::merkle::Hash;

/// Where tags do not ascend strictly.
fn check_order(tags: &[Tag]) -> Result<(), PsiError> {
    let fault = tags.windows(2).position(|pair| matches!(pair, [a, b] if a >= b));
    fault.map_or(Ok(()), |at| Err(PsiError::Order(at + 1)))
}

fn decode_tags(bytes: &[u8]) -> Result<Vec<Tag>, PsiError> {
    let (tags, rest) = bytes.as_chunks::<TAG_BYTES>();
    if !rest.is_empty() {
        return Err(PsiError::Length { expected: tags.len() * TAG_BYTES, got: bytes.len() });
    }
    let tags: Vec<_> = tags.iter().map(|bytes| Tag(*bytes)).collect();
    check_order(&tags)?;
    Ok(tags)
}

/// Tags as they travel: 16 bytes each.
#[must_use]
pub fn encode_tags(tags: &[Tag]) -> Vec<u8> {
    tags.iter().flat_map(|tag| tag.0).collect()
}

/// Checks that some bytes are tags in strictly ascending order.
///
/// # Errors
/// [`PsiError::Length`] and [`PsiError::Order`].
pub fn check_tags(bytes: &[u8]) -> Result<(), PsiError> {
    decode_tags(bytes).map(drop)
}

/// A party's own tags, and the row of each.
pub struct PartyTags {
    /// Ascending by tag; padding has no row.
    entries: Vec<(Tag, Option<u32>)>,
}

impl PartyTags {
    /// Of the tags of all inputs, in their order.
    ///
    /// # Errors
    /// [`PsiError::Length`] when there is not one tag for each input; [`PsiError::Order`] when two inputs
    /// have one tag, which does not happen by chance.
    pub fn new(rows: &PartyRows, tags: &[Tag]) -> Result<Self, PsiError> {
        let expected = rows.inputs.expose().len();
        if tags.len() != expected {
            let bytes = |tags: usize| tags.saturating_mul(TAG_BYTES);
            return Err(PsiError::Length { expected: bytes(expected), got: bytes(tags.len()) });
        }
        let rows = rows.rows.iter().copied().map(Some).chain(std::iter::repeat(None));
        Self::sort(tags.iter().copied().zip(rows).collect())
    }

    pub(super) fn sort(mut entries: Vec<(Tag, Option<u32>)>) -> Result<Self, PsiError> {
        entries.sort_unstable();
        let sorted: Vec<_> = entries.iter().map(|(tag, _)| *tag).collect();
        check_order(&sorted)?;
        Ok(Self { entries })
    }

    /// What goes to the aggregator: the tags alone, ascending, so that nothing of the party's own order
    /// or of its padding is in them.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        self.entries.iter().flat_map(|(tag, _)| tag.0).collect()
    }

    /// The alignment by the aggregator's `common` tags; `least` rows must be common, or nothing is
    /// aligned.
    ///
    /// # Errors
    /// [`PsiError::NotHeld`], [`PsiError::Order`] and [`PsiError::Length`] are the aggregator's fault;
    /// [`PsiError::TooFew`] is nobody's.
    pub fn align(&self, common: &[u8], least: u32) -> Result<Alignment, PsiError> {
        let tags = decode_tags(common)?;
        if tags.len() < least as usize {
            return Err(PsiError::TooFew { least, got: tags.len() });
        }
        let mut entries = self.entries.iter().peekable();
        let mut rows = Vec::with_capacity(tags.len());
        for (at, tag) in tags.iter().enumerate() {
            while entries.next_if(|(own, _)| own < tag).is_some() {}
            let row = entries.next_if(|(own, _)| own == tag).and_then(|(_, row)| *row);
            rows.push(row.ok_or(PsiError::NotHeld(at))?);
        }
        Ok(Alignment { handles: tags, rows })
    }
}

/// The common rows in the order that all parties share, as one party sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Alignment {
    handles: Vec<Tag>,
    rows: Vec<u32>,
}

impl Alignment {
    /// This party's row for each position of the shared order, counted from 0 in its own data.
    #[must_use]
    pub fn rows(&self) -> &[u32] {
        &self.rows
    }

    /// Returns a hash of the shared order, for labels. Its key is a secret of the parties, so the authorities learn nothing.
    #[must_use]
    pub fn hash_order(&self, group: &GroupKey) -> Hash {
        Hash(
            blake3::keyed_hash(
                group.derive(b"hash of the order").expose(),
                &encode_tags(&self.handles),
            )
            .into(),
        )
    }
}
