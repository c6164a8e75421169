//! What a party computes for the steps of a job of trees, outside its machine. Repeated work gives the same bytes.

use quorate_crypto::fe::keystream::sub;
use quorate_crypto::merkle::{Hash, hash_parts};
use quorate_crypto::secret::Secret;
use quorate_crypto::sum::{Label, Nonce, Ring};
use rand_chacha::ChaCha20Rng;
use rand_core::{Rng as _, SeedableRng as _};
use zeroize::Zeroizing;

use super::grow::{ColumnSearch, DrawnTree, LEAF_BITS, TreeDraft, TreeGrower, shuffle};
use super::pads::{
    self, CHECK_WORD, PadUse, RelayOrder, batch_bytes, to_bytes, to_word, word_at, words,
};
use super::{DITHER_FACTOR, OPENED_BITS, first_scored, leaf_sigma, receiver, residual_bits, step};
use crate::checks::{Check, holds, is_disabled};
use crate::fedv::linear::Targets;
use crate::fedv::messages::{
    BatchFields, BatchFreeze, BatchPurpose, EpochOpen, ProductAsk, ScoreKey,
};
use crate::fedv::party::Mixed;
use crate::fedv::work::{Order, Participant, entry};
use crate::fedv::{allows_lone, authority_pair, seal_info, seal_long, spec, tree_spec};
use crate::job::RosterEntry;
use crate::rejection::{Code, Culprit, Rejection};
use crate::wire::Signed;

/// One step of a job, as a party's machine has checked it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TreeStep {
    pub epoch: Mixed,
    pub fields: BatchFields,
}

/// What the receiver of a batch has opened.
pub enum OpenedStep {
    /// A tree with its leaves, which the worker has added to its own.
    Tree(DrawnTree),
    /// The check words were wrong, so the tree is discarded (T6).
    Discarded,
    /// The other parties' summed scores of the batch's rows, with [`OPENED_BITS`] fractional bits.
    Scores(Zeroizing<Vec<i32>>),
}

struct EpochRows {
    hash: Hash,
    open: EpochOpen,
    seed: Secret<[u8; 32]>,
    order: Order,
}

/// What an owner computes for its tree before it knows any upload.
struct AskedTree {
    at: TreeStep,
    /// Number of the owner's earlier trees, on which all of this depends.
    earlier: usize,
    draft: TreeDraft,
    /// The name of each row's leaf, in the order of the uploads.
    leaves: Zeroizing<Vec<u8>>,
    /// For each leaf and for the check word: the sum of the masks and of the owner's parts.
    own_sums: Zeroizing<Vec<u32>>,
    asks: Vec<Signed<ProductAsk>>,
}

/// The part of an upload that depends on neither the party's scores nor its nonce.
struct StartedUpload {
    at: TreeStep,
    roster: Vec<RosterEntry>,
    /// The step's rows, in the order of the uploads.
    rows: Zeroizing<Vec<u32>>,
    /// Fractional bits of a word.
    bits: u32,
    /// Each row's dither, or 0 if the rows are scored. The check word follows.
    bytes: Zeroizing<Vec<u8>>,
}

/// A party's rows and trees in one job.
pub struct TreeWorker {
    grower: TreeGrower,
    /// At the label holder of a training: each row's label at scale 2^30.
    labels: Option<Zeroizing<Vec<i64>>>,
    /// At the label holder: one bit for each row, which is 1 if the row has a label.
    trained: Option<Vec<u8>>,
    epoch: Option<EpochRows>,
    asked: Option<AskedTree>,
    upload: Option<StartedUpload>,
}

/// Returns a party's dither for each of the `rows` aligned rows in tree `number`, at scale 2^30.
///
/// # Security
/// The owner of a tree and any one authority can read the other parties' summed parts of each row. The dither hides the
/// small steps by which single trees change these parts. It is a measured mitigation, and no guarantee. It depends on neither
/// the attempt nor the order of the rows, so a repeated tree cannot average it out.
#[must_use]
pub fn draw_dither(own: &Participant<'_>, number: u32, rows: usize) -> Zeroizing<Vec<i32>> {
    if is_disabled(Check::FreshMasks) {
        return Zeroizing::new(vec![0; rows]);
    }
    let seed = own.seed("quorate/tree-dither/1", &[&number.to_le_bytes()]);
    let mut rng = ChaCha20Rng::from_seed(*seed.expose());
    let draw = |_: usize| {
        let bytes = rng.next_u64().to_le_bytes();
        let parts =
            bytes.as_chunks::<2>().0.iter().map(|part| i32::from(u16::from_le_bytes(*part)));
        (parts.sum::<i32>() - 2 * i32::from(u16::MAX)) * DITHER_FACTOR
    };
    Zeroizing::new((0..rows).map(draw).collect())
}

/// Returns labels at scale 2^30: 0 or 1 for classes, and -1/2 to 1/2 for numbers.
#[must_use]
pub fn scale_labels(targets: &Targets) -> Zeroizing<Vec<i64>> {
    const HALF: i64 = 1 << (LEAF_BITS - 1);
    Zeroizing::new(match targets {
        // Numbers lie within 4 at scale 2^16.
        Targets::Real(values) => values.iter().map(|y| (y << 11).clamp(-HALF, HALF)).collect(),
        Targets::Classes(classes) => {
            classes.iter().map(|class| i64::from(*class == 1) << LEAF_BITS).collect()
        }
    })
}

/// Clips a value at scale 2^30 to the range from -1 to 1, and rounds it half to even to `bits` fractional bits.
#[must_use]
pub const fn round_to(value: i64, bits: u32) -> i64 {
    const ONE: i64 = 1 << LEAF_BITS;
    let value = if value > ONE {
        ONE
    } else if value < -ONE {
        -ONE
    } else {
        value
    };
    let shift = LEAF_BITS - bits;
    (value + (1 << (shift - 1)) - 1 + ((value >> shift) & 1)) >> shift
}

impl TreeWorker {
    /// Creates a worker. The label holder passes its targets and the bits of its labelled rows.
    #[must_use]
    pub fn new(grower: TreeGrower, targets: Option<&Targets>, trained: Option<Vec<u8>>) -> Self {
        let labels = targets.map(scale_labels);
        Self { grower, labels, trained, epoch: None, asked: None, upload: None }
    }

    #[must_use]
    pub const fn grower(&self) -> &TreeGrower {
        &self.grower
    }

    fn enter(&mut self, own: &Participant<'_>, mixed: &Mixed) -> Result<&EpochRows, Rejection> {
        let hash = mixed.open.hash();
        let epoch = match self.epoch.take().filter(|known| known.hash == hash) {
            Some(known) => known,
            None => {
                let open = mixed.open.peek()?;
                let trained = self.trained.as_deref();
                let order = own.order((&hash, &open), &mixed.commits, &mixed.shares, trained)?;
                let seed = own.order_seed((&hash, &open), &mixed.commits, &mixed.shares)?;
                EpochRows { hash, open, seed, order }
            }
        };
        Ok(self.epoch.insert(epoch))
    }

    /// Returns the aligned rows that have a label, and those that have none.
    ///
    /// # Errors
    /// As [`Participant::order`].
    pub fn split_rows(
        &mut self,
        own: &Participant<'_>,
        mixed: &Mixed,
    ) -> Result<[Vec<u32>; 2], Rejection> {
        let order = &self.enter(own, mixed)?.order;
        Ok([0, 1].map(|part| order.rows(part).unwrap_or_default().to_vec()))
    }

    /// Returns the roster, and the rows of a step in the order of the uploads.
    ///
    /// # Errors
    /// As [`Participant::order`].
    pub fn rows(
        &mut self,
        own: &Participant<'_>,
        at: &TreeStep,
    ) -> Result<(Vec<RosterEntry>, Zeroizing<Vec<u32>>), Rejection> {
        let (epoch, count) = (self.enter(own, &at.epoch)?, at.fields.rows as usize);
        let roster = epoch.open.roster.clone();
        if at.fields.purpose == BatchPurpose::Score {
            let first = first_scored(tree_spec(own.manifest)?, step(&at.fields));
            return Ok((roster, Zeroizing::new((first..).take(count).collect())));
        }
        // With one order for two trees, an authority could join their leaves row by row.
        let label = if is_disabled(Check::FreshMasks) {
            Label([0; 32])
        } else {
            at.fields.label(own.manifest)
        };
        let seed = hash_parts("quorate/tree-order/1", &[epoch.seed.expose(), &label.0]);
        let mut rows = Zeroizing::new(epoch.order.rows(0).unwrap_or_default().to_vec());
        shuffle(rows.as_mut_slice(), &mut ChaCha20Rng::from_seed(seed.0));
        rows.truncate(count);
        Ok((roster, rows))
    }

    /// Returns this party's part of each aligned row's residual. The narrow type keeps the parts in the processor's cache.
    fn round_parts(&self, bits: u32) -> Zeroizing<Vec<i16>> {
        #[expect(clippy::cast_possible_truncation, reason = "at most 2^12")]
        let round = |value: &i64| round_to(*value, bits) as i16;
        let scores = self.grower.scores().iter();
        let mut parts = Zeroizing::new(scores.map(|score| -round(score)).collect::<Vec<i16>>());
        if let Some(labels) = &self.labels {
            // The label is rounded by itself, so that it moves a sum by at most 2^bits.
            parts.iter_mut().zip(labels.iter()).for_each(|(part, label)| *part += round(label));
        }
        parts
    }

    fn start_upload(
        &mut self,
        own: &Participant<'_>,
        at: &TreeStep,
    ) -> Result<StartedUpload, Rejection> {
        if let Some(known) = self.upload.take().filter(|known| known.at == *at) {
            return Ok(known);
        }
        let (roster, rows) = self.rows(own, at)?;
        let (bits, dither) = if at.fields.purpose == BatchPurpose::Train {
            let bits = residual_bits(spec(own.manifest)?, at.fields.rows)?;
            (bits, draw_dither(own, step(&at.fields), self.grower.scores().len()))
        } else {
            (OPENED_BITS, Zeroizing::new(Vec::new()))
        };
        let values = rows.iter().map(|row| {
            let dither = dither.get(*row as usize).copied().unwrap_or(0);
            to_word(round_to(i64::from(dither), bits))
        });
        let bytes = to_bytes(rows.len() + 1, values.chain([CHECK_WORD]));
        Ok(StartedUpload { at: at.clone(), roster, rows, bits, bytes })
    }

    /// Returns this party's ciphertext for a step whose receiver is another party.
    ///
    /// # Errors
    /// [`Code::BadRoster`] for a key of small order, and [`Code::BelowFloor`] for the scores of a party without a tree (T10).
    pub fn encrypt(
        &mut self,
        own: &Participant<'_>,
        at: &TreeStep,
        nonce: Nonce,
    ) -> Result<Vec<u8>, Rejection> {
        let (manifest, spec) = (own.manifest, spec(own.manifest)?);
        let StartedUpload { roster, rows, bits, mut bytes, .. } = self.start_upload(own, at)?;
        let is_tree = at.fields.purpose == BatchPurpose::Train;
        // T10. Authorities count a party when they answer for its tree, even if that tree never reaches the party.
        if !holds(Check::Floor, is_tree || allows_lone(spec) || !self.grower.trees().is_empty()) {
            let why = "this party has no tree, so its scores would not hide those of the other parties; train again, and keep \
                       the party running from the first tree";
            return Err(Rejection::new(Code::BelowFloor, why));
        }
        // A party without labels has the part -score, and the label holder never uploads scores.
        let (parts, sign) = (self.round_parts(bits), if is_tree { 1 } else { -1 });
        for (word, row) in bytes.as_chunks_mut::<4>().0.iter_mut().zip(rows.iter()) {
            let part = i64::from(parts.get(*row as usize).copied().unwrap_or(0));
            *word = u32::from_le_bytes(*word).wrapping_add(to_word(sign * part)).to_le_bytes();
        }
        let (context, me) = (own.context(at.fields.label(manifest)), entry(&roster, own.me)?);
        for authority in manifest.authorities.iter().take(if is_tree { 1 } else { usize::MAX }) {
            let by = (&authority.name, authority.exchange);
            let key = authority_pair(own.identity, &authority.exchange, manifest, by, me)
                .map_err(|error| Rejection::new(Code::BadRoster, error.to_string()))?;
            pads::apply(&context, PadUse::Pad, (&key, nonce), &mut bytes)?;
        }
        let cover = own.pair(entry(&roster, receiver(spec, &roster, &at.fields))?, me)?;
        pads::apply(&context, PadUse::Cover, (&cover, nonce), &mut bytes)?;
        Ok(core::mem::take(&mut *bytes))
    }

    fn draw(&mut self, own: &Participant<'_>, at: &TreeStep) -> Result<AskedTree, Rejection> {
        let earlier = self.grower.trees().len();
        if let Some(known) =
            self.asked.take().filter(|known| known.at == *at && known.earlier == earlier)
        {
            return Ok(known);
        }
        let (_, rows) = self.rows(own, at)?;
        let mut is_used = Zeroizing::new(vec![false; self.grower.scores().len()]);
        for row in rows.iter() {
            if let Some(is_used) = is_used.get_mut(*row as usize) {
                *is_used = true;
            }
        }
        let ascending =
            (0u32..).zip(is_used.iter()).filter(|(_, is_used)| **is_used).map(|(row, _)| row);
        let number = step(&at.fields);
        let mut rng = ChaCha20Rng::from_seed(*own.tree_seed(number).expose());
        // No tree has this number.
        let survey_seed = own.tree_seed(u32::MAX);
        let search = choose_search(own, survey_seed.expose())?;
        let draft = self.grower.draw_by(search, number, ascending.collect(), &mut rng);
        let leaf = |row: &u32| draft.leaves.get(*row as usize).copied().unwrap_or(0);
        let leaves = Zeroizing::new(rows.iter().map(leaf).collect::<Vec<u8>>());

        let label = at.fields.label(own.manifest);
        let seed = relay_seed(own, &label);
        let relay = RelayOrder::new(seed.as_ref().map(Secret::expose), at.fields.rows);
        let mut relayed = Zeroizing::new(Vec::<u8>::with_capacity(rows.len()));
        relayed.extend(relay.places.iter().filter_map(|place| leaves.get(*place as usize)));
        let contents = seed.iter().map(|seed| seed.expose().as_slice()).chain([relayed.as_slice()]);
        let mut asks = Vec::new();
        for (authority, plain) in own.manifest.authorities.iter().zip(contents) {
            let info = seal_info("leaf-ask", &label.0, own.me, &authority.name);
            let sealed = seal_long(own.identity, &authority.exchange, &info, plain)?;
            let ask = ProductAsk { authority: authority.name.clone(), label, sealed };
            asks.push(Signed::sign(ask, own.identity).signed().clone());
        }

        // A leaf's sum does not depend on the order of its terms, so each kind of term is summed in its own order.
        let count = 1usize << tree_spec(own.manifest)?.depth;
        let mut own_sums = pads::sum_leaves(&relay.mask, &relayed, count);
        let parts = self.round_parts(residual_bits(spec(own.manifest)?, at.fields.rows)?);
        for ((part, leaf), is_used) in parts.iter().zip(draft.leaves.iter()).zip(is_used.iter()) {
            if let Some(sum) = own_sums.get_mut(usize::from(*leaf)) {
                *sum = sum.wrapping_add(to_word(i64::from(*part) * i64::from(*is_used)));
            }
        }
        Ok(AskedTree { at: at.clone(), earlier, draft, leaves, own_sums, asks })
    }

    /// Does in advance what it can for a step that has not begun. No later result depends on whether this was called.
    ///
    /// # Errors
    /// As [`TreeWorker::rows`] and [`TreeWorker::ask`].
    ///
    /// # Security
    /// Nothing leaves the worker, and no pad is used. The work serves only a step that equals `at` in every field.
    pub fn prepare(&mut self, own: &Participant<'_>, at: &TreeStep) -> Result<(), Rejection> {
        let roster = &self.enter(own, &at.epoch)?.open.roster;
        if receiver(spec(own.manifest)?, roster, &at.fields) != own.me {
            self.upload = Some(self.start_upload(own, at)?);
        } else if self.asked.is_none() {
            // An owner of two trees in a row must open the first one before it draws the second.
            self.asked = Some(self.draw(own, at)?);
        }
        Ok(())
    }

    /// Draws this party's tree, and returns one request for each authority.
    ///
    /// # Errors
    /// [`Code::BadRoster`] for a key of small order.
    pub fn ask(
        &mut self,
        own: &Participant<'_>,
        at: &TreeStep,
    ) -> Result<Vec<Signed<ProductAsk>>, Rejection> {
        let asked = self.draw(own, at)?;
        let asks = asked.asks.clone();
        self.asked = Some(asked);
        Ok(asks)
    }

    /// Opens a step from the `sum` of its uploads and the authorities' `keys`, which the machine has checked.
    ///
    /// # Errors
    /// [`Code::Malformed`] or [`Code::WrongLength`] if a key or the sum does not fit, or if scores have a wrong check word.
    pub fn open(
        &mut self,
        own: &Participant<'_>,
        at: &TreeStep,
        (freeze, keys): (&BatchFreeze, &[Signed<ScoreKey>]),
        sum: Vec<u8>,
    ) -> Result<OpenedStep, Rejection> {
        let (label, rows, mut sum) =
            (at.fields.label(own.manifest), at.fields.rows, Zeroizing::new(sum));
        if sum.len() != batch_bytes(rows) {
            let why = format!(
                "the sum of the uploads has {} bytes, {} expected",
                sum.len(),
                batch_bytes(rows)
            );
            return Err(Rejection::new(Code::WrongLength, why).blaming(Culprit::Aggregator));
        }
        let roster = self.enter(own, &at.epoch)?.open.roster.clone();
        let mut check = 0u32;
        for header in &freeze.members {
            let header = header.peek()?;
            let cover = own.pair(entry(&roster, own.me)?, entry(&roster, &header.party)?)?;
            pads::apply(&own.context(label), PadUse::Uncover, (&cover, header.nonce), &mut sum)?;
            check = check.wrapping_add(CHECK_WORD);
        }
        if at.fields.purpose == BatchPurpose::Score {
            for key in keys {
                let key = open_key(own, key, "score-key", sum.len())?;
                sub(Ring::Z32, &mut sum, key.expose());
            }
            if !holds(Check::CheckSlot, word_at(&sum, rows as usize) == check) {
                let why = "the scores have a wrong check word, so an upload or a key is damaged; score the rows in a new job";
                return Err(Rejection::new(Code::Malformed, why));
            }
            let scores = words(&sum).take(rows as usize).map(u32::cast_signed);
            return Ok(OpenedStep::Scores(Zeroizing::new(scores.collect())));
        }
        let (spec, count) = (spec(own.manifest)?, 1usize << tree_spec(own.manifest)?.depth);
        let key = keys
            .last()
            .ok_or_else(|| Rejection::new(Code::NotFrozen, "no authority has answered"))?;
        let key = open_key(own, key, "leaf-key", pads::WORD * (count + 1))?;
        let (asked, bits) = (self.draw(own, at)?, residual_bits(spec, rows)?);
        let mut sums = pads::sum_leaves(&sum, &asked.leaves, count);
        pads::wipe(sum);
        for ((sum, own), key) in sums.iter_mut().zip(asked.own_sums.iter()).zip(words(key.expose()))
        {
            *sum = sum.wrapping_add(*own).wrapping_sub(key);
        }
        if !holds(Check::CheckSlot, sums.last() == Some(&check)) {
            return Ok(OpenedStep::Discarded);
        }
        let real = |sum: &u32| f64::from(sum.cast_signed()) / f64::from(1u32 << bits);
        let sums = Zeroizing::new(sums.iter().take(count).map(real).collect::<Vec<f64>>());
        self.grower.grow(asked.draft, &sums, leaf_sigma(spec));
        Ok(self.grower.trees().last().cloned().map_or(OpenedStep::Discarded, OpenedStep::Tree))
    }
}

/// Returns how this party finds its useful columns in the job's edition.
fn choose_search<'a>(
    party: &Participant<'_>,
    seed: &'a [u8; 32],
) -> Result<ColumnSearch<'a>, Rejection> {
    if party.manifest.vertical_edition() < 3 {
        return Ok(ColumnSearch::Random);
    }
    let spec = spec(party.manifest)?;
    // The label holder's first tree is the mean.
    let earlier = usize::from(spec.holder == *party.me);
    let turns = tree_spec(party.manifest)?.trees as usize / spec.blocks.len().max(1);
    Ok(ColumnSearch::Surveys { earlier, turns, seed })
}

/// Returns the seed of a tree's relay, if the job has two authorities.
fn relay_seed(own: &Participant<'_>, label: &Label) -> Option<Secret<[u8; 32]>> {
    let label = if is_disabled(Check::FreshMasks) { &[0; 32] } else { &label.0 };
    (own.manifest.authorities.len() > 1).then(|| own.seed("quorate/tree-relay/1", &[label]))
}

fn open_key(
    own: &Participant<'_>,
    key: &Signed<ScoreKey>,
    kind: &str,
    bytes: usize,
) -> Result<Secret<Vec<u8>>, Rejection> {
    let key = key.peek()?;
    let info = seal_info(kind, &key.label.0, &key.authority, own.me);
    let from = own.manifest.authority(&key.authority);
    let plain = from.and_then(|from| own.identity.open_from(&from.exchange, &info.0, &key.sealed));
    plain.filter(|plain| plain.expose().len() == bytes).ok_or_else(|| {
        Rejection::new(
            Code::Malformed,
            "the key does not open, or has another length than the batch",
        )
        .blaming(Culprit::Authority(key.authority))
    })
}
