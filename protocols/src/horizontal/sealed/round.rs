//! Implements the layout of a sealed round's vectors, keys and result.
//!
//! | vector | words |
//! |---|---|
//! | upload | check slots, rows, the sums of each node, open words, tags |
//! | searcher's key | check slots |
//! | result | check slots, rows, one word for each node, open words, certificate |
//!
//! The stored results of edition 5 have no certificate.
//!
//! # Security
//! The positions follow from the manifest, the round and the length in the parties' signed headers. The aggregator chooses none.

use core::ops::Range;

use quorate_crypto::search::checked::INPUT_TAGS;
use quorate_crypto::search::{NodeHints, SearchRule, SearchShape};

use super::PrivateNoise;
use super::messages::malformed;
use crate::checks::{Check, holds};
use crate::job::Manifest;
use crate::model::ModelState;
use crate::payload::{CHECK_SLOTS, OpenedSum};
use crate::rejection::{Code, Rejection};
use crate::wire::Name;
use crate::workload::BoostStep;

/// Words before the sums.
#[expect(clippy::cast_possible_truncation, reason = "four slots")]
pub(super) const HEAD: usize = CHECK_SLOTS as usize + 1;

/// Bytes that end a result of checked trees.
pub(super) const CERTIFICATE_BYTES: usize = 4 * 32 + 2 * 64 + 5;
/// Words that end an upload of checked trees.
pub(super) const TAG_WORDS: usize = 3 * INPUT_TAGS;

/// The layout of one round of sealed trees.
#[derive(Clone, Debug)]
pub struct SealedRound {
    pub(super) round: u32,
    is_checked: bool,
    /// The search, in the coarsest unit that the job allows. It has no nodes if the round opens only counts.
    pub shape: SearchShape,
    /// The words of an upload whose pads the searcher keeps.
    pub(super) sealed: Range<usize>,
    pub(super) open: usize,
    /// Words of a result for its nodes.
    pub(super) decisions: usize,
    /// Variance of one draw of noise in an open word.
    pub(super) variance: u64,
    /// The same for the first sealed word, if that is a change of the validation loss.
    pub(super) loss_variance: Option<f64>,
    /// Whether the rows are opened. Fresh noise in every round would average out.
    pub(super) opens_rows: bool,
}

/// What the search of a round takes from the model before it.
pub(super) struct SearchPlan {
    /// The search, in the round's unit.
    pub(super) shape: SearchShape,
    /// One for each node that can hold rows.
    pub(super) hints: Vec<NodeHints>,
    pub(super) dropped_bits: u8,
    /// Whether the parties have filled the open words.
    pub(super) has_counts: bool,
}

pub(super) fn read_words(bytes: &[u8]) -> impl Iterator<Item = u64> {
    bytes.as_chunks().0.iter().map(|word| u64::from_le_bytes(*word))
}

pub(super) fn write_words(words: &[u64]) -> Vec<u8> {
    words.iter().flat_map(|word| word.to_le_bytes()).collect()
}

impl SealedRound {
    /// Returns the layout of a round whose uploads have `submitted` bytes.
    ///
    /// # Errors
    /// [`Code::WrongState`] unless the job trains sealed trees, and [`Code::OutOfOrder`] past its last round.
    pub fn of(manifest: &Manifest, round: u32, submitted: u64) -> Result<Self, Rejection> {
        let sealed = manifest.workload.find_sealed(round);
        let (spec, whole) = sealed.ok_or_else(|| {
            Rejection::new(Code::WrongState, "this job does not train sealed trees")
        })?;
        let size = |words: u64| usize::try_from(words).unwrap_or(0);
        let words =
            size(manifest.trimmed_shape(round, submitted)?.dim - manifest.count_tag_words());
        let open = size(spec.count_open(whole));
        let (sealed, candidates) = (HEAD..words - open, spec.count_candidates());
        let (rule, variance) = if spec.is_private() {
            let noise = PrivateNoise::of(spec, manifest.privacy.noise(), whole - round, whole)?;
            (SearchRule::Private(noise.choice), noise.variance)
        } else {
            let rule = spec.split_rule(spec.most_dropped_bits());
            (SearchRule::Gain(rule), spec.noise_variance(whole, round == 0))
        };
        let nodes = sealed.len() / rule.count_node_words(candidates);
        Ok(Self {
            round,
            is_checked: manifest.is_checked(),
            shape: SearchShape { rule, nodes, candidates },
            sealed,
            open,
            decisions: size(spec.count_searched_nodes(whole)),
            variance,
            loss_variance: spec.find_loss_variance(whole - round, whole),
            opens_rows: round == 0 && !spec.is_private(),
        })
    }

    /// Returns the rule of this round's search, if parties drop so many bits from their sums.
    pub(super) fn find_rule(
        &self,
        manifest: &Manifest,
        dropped_bits: u8,
    ) -> Result<SearchRule, Rejection> {
        if let SearchRule::Private(_) = self.shape.rule {
            return Ok(self.shape.rule);
        }
        let trees = manifest.workload.find_sealed(self.round).map(|(trees, _)| trees);
        let trees = trees.filter(|trees| trees.allow_dropped_bits().contains(&dropped_bits));
        Ok(SearchRule::Gain(trees.ok_or_else(|| malformed("the unit"))?.split_rule(dropped_bits)))
    }

    /// Returns the search of this round, given the model before it.
    pub(super) fn plan(
        &self,
        manifest: &Manifest,
        state: &ModelState,
    ) -> Result<SearchPlan, Rejection> {
        let trees = manifest.workload.find_sealed(self.round).zip(state.boost());
        let ((spec, whole), boost) = trees.ok_or_else(|| malformed("the model"))?;
        let (mut shape, dropped_bits) = (self.shape, boost.count_dropped_bits(spec));
        let hints = match &mut shape.rule {
            SearchRule::Private(_) => vec![NodeHints::default(); self.shape.nodes],
            SearchRule::Gain(rule) => {
                *rule = spec.split_rule(dropped_bits);
                boost.list_hints(spec)
            }
        };
        let has_counts = matches!(spec.step(whole).0, BoostStep::Sketch | BoostStep::Cells)
            || boost.counts_table(spec)
            || spec.is_private();
        Ok(SearchPlan { shape, hints, dropped_bits, has_counts })
    }

    /// Returns the deviation of all three shares' noise in an open word of private trees.
    pub(super) const fn find_private_deviation(&self) -> i64 {
        self.variance.saturating_mul(3).isqrt().cast_signed()
    }

    /// Returns the number of counts that open: the rows if they do, and the open words if they are filled.
    pub(super) const fn count_opened(&self, has_counts: bool) -> usize {
        self.opens_rows as usize + if has_counts { self.open } else { 0 }
    }

    /// Returns the words of a result, given the word of each node and the counts that open.
    pub(super) fn write_result(&self, decisions: &[u64], counts: &[u64]) -> Vec<u8> {
        let (mut words, mut counts) = (vec![0; HEAD - 1], counts.iter().copied());
        words.push(self.opens_rows.then(|| counts.next()).flatten().unwrap_or(0));
        words.extend(decisions);
        words.resize(HEAD + self.decisions, 0);
        words.extend(counts);
        words.resize(HEAD + self.decisions + self.open, 0);
        write_words(&words)
    }

    /// Returns the length of the round's result, in bytes.
    #[must_use]
    pub const fn result_bytes(&self) -> u64 {
        let certificate = if self.is_checked { CERTIFICATE_BYTES } else { 0 };
        (8 * (HEAD + self.decisions + self.open) + certificate) as u64
    }
}

impl Manifest {
    /// Returns the number of words that follow the payload in a party's plaintext.
    pub(crate) const fn count_tag_words(&self) -> u64 {
        if self.is_checked() { TAG_WORDS as u64 } else { 0 }
    }

    /// Returns the length of one authority's key for submissions of `len` bytes.
    ///
    /// # Errors
    /// As [`Manifest::key_bytes`].
    #[doc(hidden)]
    pub fn key_bytes_of(&self, authority: &Name, round: u32, len: u64) -> Result<u64, Rejection> {
        if self.has_key_without(authority) {
            return Ok(0);
        }
        match self.keeps_pads(authority) {
            true => Ok(8 * CHECK_SLOTS),
            false => self.key_bytes(round, len),
        }
    }

    /// Returns whether an authority leaves the sums of the nodes out of its keys (R1).
    pub(super) fn keeps_pads(&self, authority: &Name) -> bool {
        let is_searcher =
            self.search_authorities().is_some_and(|[first, _]| first.name == *authority);
        !holds(Check::SealedKey, !is_searcher)
    }
}

/// Reads the result of a round of sealed trees. Any words of the right length are a result.
///
/// For private trees, the sum ends with the deviation of its open words, which follows from the manifest.
///
/// # Errors
/// [`Code::CheckSlot`] for another length.
pub fn read_result(manifest: &Manifest, round: u32, bytes: &[u8]) -> Result<OpenedSum, Rejection> {
    let layout = SealedRound::of(manifest, round, 0)?;
    if bytes.len() as u64 != layout.result_bytes() {
        return Err(Rejection::new(
            Code::CheckSlot,
            "the result of sealed trees has a wrong length",
        ));
    }
    let deviation = manifest.workload.has_private_trees().then(|| layout.find_private_deviation());
    let words = read_words(bytes).take(HEAD + layout.decisions + layout.open);
    let mut words = words.skip(HEAD - 1).map(u64::cast_signed).chain(deviation);
    Ok(OpenedSum { rows: words.next().unwrap_or(0).max(0).unsigned_abs(), body: words.collect() })
}
