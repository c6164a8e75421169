//! Implements the label holder, which queries each partner (step 2), and finds the common rows in their replies (step 4).

use std::sync::Arc;

use zeroize::Zeroizing;

use super::super::{PartyTags, PsiError, Tag};
use super::matrix::{CheckSums, Matrix, PIECE_ROWS, Stream, encode};
use super::table::{self, Window};
use super::{
    Key, MASK_SLOTS, OwnList, ReplyValue, TransferError, base, derive, find_mask, read_words,
    write_words, xor,
};

/// The table that gives each of the holder's identifiers its value.
pub struct HolderTable {
    list: OwnList,
    slots: Zeroizing<Vec<[u64; 2]>>,
}

/// The holder's base transfers with one partner.
pub struct HolderLink {
    key: Key,
    /// The hash of the choices under the link's key.
    choices: Key,
    answers: Vec<u8>,
    seeds: [Vec<Key>; 2],
    masks: Zeroizing<Vec<[u64; 2]>>,
}

impl HolderTable {
    /// # Errors
    /// [`TransferError::Unsolvable`].
    pub fn new(list: OwnList) -> Result<Self, TransferError> {
        let values = list.items.iter().map(|item| item.value);
        let slots = table::solve(
            (&list.items, list.slots),
            values,
            &derive(&list.seed, "free slots", &[]),
        )?;
        Ok(Self { list, slots })
    }

    /// Answers the choices of a `partner`.
    ///
    /// # Security
    /// Other choices get other keys and masks. With the same keys, they would give the partner both seeds of a bit.
    ///
    /// # Errors
    /// [`TransferError::Length`] and [`TransferError::Point`] are the partner's fault.
    pub fn link(&self, partner: &str, choices: &[u8]) -> Result<HolderLink, TransferError> {
        let key = self.list.name_link(partner);
        let hash = derive(&key, "choices", choices);
        let (answers, seeds) =
            base::answer(&key, &derive(&self.list.seed, "keys", hash.expose()), choices)?;
        let masks = Stream::new(&derive(&self.list.seed, "masks", hash.expose())).draw(MASK_SLOTS);
        Ok(HolderLink { key, choices: hash, answers, seeds, masks })
    }

    /// Returns the table and a link's masks, in pieces.
    fn list_pieces<'a>(&'a self, link: &'a HolderLink) -> impl Iterator<Item = &'a [[u64; 2]]> {
        self.slots.chunks(PIECE_ROWS).chain([link.masks.as_slice()])
    }

    /// Returns the end of a query: the `hash` of all before it, and the sums that this hash selects.
    pub(super) fn write_tail(&self, link: &HolderLink, hash: [u8; 32]) -> Vec<u8> {
        let mut matrix = Matrix::new(&link.seeds[0]);
        let (mut words, mut values) = (CheckSums::new(hash), CheckSums::new(hash));
        for slots in self.list_pieces(link) {
            words.add(&matrix.draw(slots.len()));
            values.add(slots);
        }
        let mut tail = Vec::from(hash);
        write_words(&words.finish(), &mut tail);
        write_words(&values.finish(), &mut tail);
        tail
    }
}

/// The bytes of a query, in pieces.
pub struct QueryWriter {
    table: Arc<HolderTable>,
    link: Arc<HolderLink>,
    matrices: [Matrix; 2],
    hasher: blake3::Hasher,
    /// The pieces that have been written.
    written: usize,
}

impl QueryWriter {
    #[must_use]
    pub fn new(table: Arc<HolderTable>, link: Arc<HolderLink>) -> Self {
        let (matrices, hasher) = (
            link.seeds.each_ref().map(|seeds| Matrix::new(seeds)),
            blake3::Hasher::new_keyed(link.choices.expose()),
        );
        Self { table, link, matrices, hasher, written: 0 }
    }
}

impl Iterator for QueryWriter {
    type Item = Vec<u8>;

    fn next(&mut self) -> Option<Vec<u8>> {
        let mut bytes = if self.written == 0 { self.link.answers.clone() } else { Vec::new() };
        self.written += 1;
        let Some(slots) = self.table.list_pieces(&self.link).nth(self.written - 1) else {
            return (self.written - 1 == self.table.list_pieces(&self.link).count())
                .then(|| self.table.write_tail(&self.link, self.hasher.finalize().into()));
        };
        let [mut rows, others] = self.matrices.each_mut().map(|matrix| matrix.draw(slots.len()));
        for ((row, other), slot) in rows.iter_mut().zip(others.iter()).zip(slots) {
            *row = xor(xor(*row, other), &encode(*slot));
        }
        write_words(&rows, &mut bytes);
        self.hasher.update(&bytes);
        Some(bytes)
    }
}

/// For each of the holder's identifiers, the sum of the partners' replies without their masks.
pub struct ReplySums {
    table: Arc<HolderTable>,
    pub(super) sums: Zeroizing<Vec<ReplyValue>>,
}

impl ReplySums {
    #[must_use]
    pub fn new(table: Arc<HolderTable>) -> Self {
        Self { sums: Zeroizing::new(vec![ReplyValue::default(); table.list.items.len()]), table }
    }

    /// Adds the reply of a partner that has declared so many `identifiers`.
    ///
    /// # Errors
    /// [`TransferError::Length`] is the partner's fault.
    pub fn add(
        &mut self,
        link: &HolderLink,
        reply: &[u8],
        identifiers: u32,
    ) -> Result<(), TransferError> {
        if reply.len() as u64 != super::count_reply_bytes(identifiers) {
            return Err(TransferError::Length);
        }
        let (values, _) = reply.as_chunks::<{ size_of::<ReplyValue>() }>();
        let reply: Vec<ReplyValue> = values.iter().map(|value| read_words(value)).collect();
        let list = &self.table.list;
        let (mut matrix, mut window) = (Matrix::new(&link.seeds[0]), Window::new(PIECE_ROWS));
        for piece in self.table.slots.chunks(PIECE_ROWS) {
            window.push(&matrix.draw(piece.len()), (&list.items, list.slots), |at, word| {
                let item = &list.items[at];
                let value = xor(
                    table::read(&reply, item),
                    &find_mask(&link.key, list.identify(item), &word),
                );
                self.sums[at] = xor(self.sums[at], &value);
            });
        }
        Ok(())
    }

    /// Returns the tags of the rows that all partners hold, once each has replied.
    ///
    /// # Errors
    /// [`PsiError::Order`] if a partner has given two rows one tag.
    pub fn finish(self) -> Result<PartyTags, PsiError> {
        let list = &self.table.list;
        let common = self.sums.iter().zip(list.items.iter()).filter(|([a, b, ..], _)| a | b == 0);
        let entries = common.map(|(&[.., low, high], item)| {
            let tag = Tag((u128::from(high) << 64 | u128::from(low)).to_le_bytes());
            (tag, list.rows.rows.get(item.number as usize).copied())
        });
        PartyTags::sort(entries.filter(|(_, row)| row.is_some()).collect())
    }
}
