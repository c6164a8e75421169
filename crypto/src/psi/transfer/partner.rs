//! Implements a partner of the label holder, which chooses its secret (step 1), checks the query and replies (step 3).

use core::ops::Range;

use subtle::ConstantTimeEq as _;
use zeroize::Zeroizing;

use super::super::{GroupKey, PartyRows, PartyTags, PsiError, Tag};
use super::matrix::{
    CheckSums, Matrix, PIECE_ROWS, Stream, WORD_BYTES, Word, and, encode, read_sums,
};
use super::table::{self, Window};
use super::{
    CHOICES_BYTES, Key, OwnList, ReplyValue, TAIL_BYTES, TransferError, base, count_query_bytes,
    derive, find_mask, read_words, write_words, xor,
};
use crate::keys::SharedKey;
use crate::secret::Secret;

/// The key of the tags, which all partners have and the holder lacks. So the holder can name only rows that all of them hold.
pub struct TagKey(Key);

impl TagKey {
    /// Returns the key that the first partner draws from its `secret` for an attempt.
    #[must_use]
    pub fn draw(secret: &Secret<[u8; 32]>, group: &GroupKey) -> Self {
        Self(derive(secret, "tag key", group.derive(b"transfer").expose()))
    }

    fn add_pad(key: &[u8; 32], pair: &SharedKey, group: &GroupKey) -> [u8; 32] {
        let pad = derive(&pair.0, "tag key's pad", group.derive(b"transfer").expose());
        core::array::from_fn(|at| key[at] ^ pad.expose()[at])
    }

    /// Returns this key under a pad that the first partner shares with one partner.
    #[must_use]
    pub fn cover(&self, pair: &SharedKey, group: &GroupKey) -> [u8; 32] {
        Self::add_pad(self.0.expose(), pair, group)
    }

    #[must_use]
    pub fn uncover(covered: &[u8; 32], pair: &SharedKey, group: &GroupKey) -> Self {
        Self(Secret::new(Self::add_pad(covered, pair, group)))
    }

    fn find_tag(&self, identifier: &[u8; 32]) -> Tag {
        let hash = blake3::keyed_hash(self.0.expose(), identifier);
        Tag(hash.as_bytes().first_chunk().copied().unwrap_or_default())
    }

    /// Returns the tags of a partner's rows.
    ///
    /// # Errors
    /// As [`PartyTags::new`].
    pub fn list_tags(&self, rows: &PartyRows) -> Result<PartyTags, PsiError> {
        PartyTags::new(
            rows,
            &Vec::from_iter(rows.inputs.expose().iter().map(|input| self.find_tag(input))),
        )
    }
}

/// What a partner's reply depends on, besides its list and the query.
pub struct ReplyKeys {
    /// The key that it shares with each other partner. The holder must have none of them.
    pub pairs: Vec<SharedKey>,
    /// The hash of the queries to all partners. Two replies with the same shares would show the holder what this partner holds.
    pub queries: [u8; 32],
    /// The first partner adds the tags.
    pub tags: Option<TagKey>,
}

/// A partner before the query.
pub struct PartnerSide {
    list: OwnList,
    link: Key,
    secret: Zeroizing<Word>,
    blinds: Key,
    choices: Vec<u8>,
}

impl PartnerSide {
    /// Chooses the secret of the partner with this `name`.
    #[must_use]
    pub fn new(list: OwnList, name: &str) -> Self {
        let (link, blinds) = (list.name_link(name), derive(&list.seed, "blinds", &[]));
        let secret = Zeroizing::new(Stream::new(&derive(&list.seed, "secret", &[])).draw(1)[0]);
        Self { choices: base::choose(&link, &secret, &blinds), list, link, secret, blinds }
    }

    #[must_use]
    pub fn choices(&self) -> &[u8] {
        &self.choices
    }

    /// Returns where the answers and the sums lie in the query of a holder that has declared so many `identifiers`.
    #[must_use]
    pub const fn locate_ends(identifiers: u32) -> [Range<u64>; 2] {
        let len = count_query_bytes(identifiers);
        [0..CHOICES_BYTES as u64, len - TAIL_BYTES as u64..len]
    }

    /// Begins to read a query, given the bytes at its [ends](Self::locate_ends).
    ///
    /// # Security
    /// The verdict on a query can tell the holder a bit of the secret. So the caller must read only one query in an attempt.
    ///
    /// # Errors
    /// [`TransferError::Length`] and [`TransferError::Point`] are the holder's fault.
    pub fn read_query(
        self,
        identifiers: u32,
        [answers, tail]: [&[u8]; 2],
    ) -> Result<QueryReader, TransferError> {
        let (hash, sums) = tail
            .split_first_chunk()
            .filter(|_| tail.len() == TAIL_BYTES)
            .ok_or(TransferError::Length)?;
        let seeds =
            base::receive(&self.link, (&self.secret, &self.blinds), [&self.choices, answers])?;
        let mut hasher =
            blake3::Hasher::new_keyed(derive(&self.link, "choices", &self.choices).expose());
        hasher.update(answers);
        let [first, last] = Self::locate_ends(identifiers);
        Ok(QueryReader {
            unread: first.end..last.start,
            slots: table::count_slots(identifiers),
            claimed: (*hash, read_sums(sums).collect()),
            hasher,
            matrix: Matrix::new(&seeds),
            sums: CheckSums::new(*hash),
            window: Window::new(PIECE_ROWS),
            masks: Zeroizing::new(Vec::with_capacity(self.list.items.len())),
            side: self,
        })
    }
}

/// A partner that reads the query in pieces.
pub struct QueryReader {
    side: PartnerSide,
    unread: Range<u64>,
    /// The slots of the holder's table.
    slots: usize,
    /// The hash and the sums at the end of the query.
    claimed: ([u8; 32], Vec<(Word, [u64; 2])>),
    hasher: blake3::Hasher,
    matrix: Matrix,
    sums: CheckSums<{ WORD_BYTES / 8 }>,
    window: Window<{ WORD_BYTES / 8 }>,
    /// The value of the oblivious function at each item that has been read.
    masks: Zeroizing<Vec<ReplyValue>>,
}

impl QueryReader {
    /// Returns where the next piece lies in the query, or `None` after the last.
    #[must_use]
    pub fn locate_next(&self) -> Option<Range<u64>> {
        let Range { start, end } = self.unread;
        (start < end).then(|| start..end.min(start + (PIECE_ROWS * WORD_BYTES) as u64))
    }

    /// Takes the [next piece](Self::locate_next).
    ///
    /// # Errors
    /// [`TransferError::Length`].
    pub fn take(&mut self, piece: &[u8]) -> Result<(), TransferError> {
        let range =
            self.locate_next().filter(|range| range.end - range.start == piece.len() as u64);
        self.unread.start = range.ok_or(TransferError::Length)?.end;
        self.hasher.update(piece);
        let PartnerSide { list, link, secret, .. } = &self.side;
        let mut rows = self.matrix.draw(piece.len() / WORD_BYTES);
        for (row, sent) in rows.iter_mut().zip(piece.as_chunks::<WORD_BYTES>().0) {
            *row = xor(*row, &and(read_words(sent), secret));
        }
        self.sums.add(&rows);
        self.window.push(&rows, (&list.items, self.slots), |at, word| {
            let item = &list.items[at];
            self.masks.push(find_mask(
                link,
                list.identify(item),
                &xor(word, &and(encode(item.value), secret)),
            ));
        });
        Ok(())
    }

    /// Returns whether the holder has sent code words. With other rows, it could learn the secret bit by bit, and then test every
    /// identifier.
    fn has_passed(&self) -> bool {
        let (hash, claimed) = &self.claimed;
        let expected =
            claimed.iter().map(|(word, value)| xor(*word, &and(encode(*value), &self.side.secret)));
        let expected = Zeroizing::new(Vec::from_iter(expected));
        let has_sums = bool::from(expected.as_flattened().ct_eq(self.sums.finish().as_flattened()));
        has_sums & self.unread.is_empty() & (self.hasher.finalize() == *hash)
    }

    /// Checks the complete query, and returns the reply.
    ///
    /// # Errors
    /// [`TransferError::Check`] is the holder's fault.
    pub fn reply(self, keys: &ReplyKeys) -> Result<Vec<u8>, TransferError> {
        if !self.has_passed() {
            return Err(TransferError::Check);
        }
        let list = &self.side.list;
        let context = Zeroizing::new([*list.session.expose(), keys.queries]);
        let pairs = Vec::from_iter(
            keys.pairs.iter().map(|pair| derive(&pair.0, "shares of zero", context.as_flattened())),
        );
        let value = |(item, mask): (_, &ReplyValue)| {
            let identifier = list.identify(item);
            let shares = pairs
                .iter()
                .map(|key| read_words(blake3::keyed_hash(key.expose(), identifier).as_bytes()));
            let [low, high] =
                keys.tags.as_ref().map_or([0; 2], |key| read_words(&key.find_tag(identifier).0));
            shares.fold(xor(*mask, &[0, 0, low, high]), |sum, share| xor(sum, &share))
        };
        let seed = derive(&list.seed, "free slots", [self.claimed.0, keys.queries].as_flattened());
        let table = table::solve(
            (&list.items, list.slots),
            list.items.iter().zip(self.masks.iter()).map(value),
            &seed,
        )?;
        let mut reply = Vec::new();
        write_words(&table, &mut reply);
        Ok(reply)
    }
}
