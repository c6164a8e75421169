//! Implements the layout of a sealed round's vectors, keys and result.
//!
//! | vector | words |
//! |---|---|
//! | upload | check slots, rows, the sums of each node, open words |
//! | searcher's key | check slots, rows, open words |
//! | result | check slots, rows, one word for each node, open words |
//!
//! # Security
//! The positions follow from the manifest, the round and the length in the parties' signed headers. The aggregator chooses none.

use core::ops::Range;

use quorate_crypto::keys::Identity;
use quorate_crypto::search::{NodeNoise, NoiseLots, SearchRule, SearchShape};
use quorate_crypto::sum::Label;

use super::PrivateNoise;
use crate::checks::{Check, LaterCheck, holds};
use crate::job::Manifest;
use crate::model::ModelState;
use crate::payload::{CHECK_SLOTS, OpenedSum};
use crate::rejection::{Code, Rejection};
use crate::wire::Name;

/// Words before the sums.
#[expect(clippy::cast_possible_truncation, reason = "four slots")]
pub(super) const HEAD: usize = CHECK_SLOTS as usize + 1;

/// The layout of one round of sealed trees.
#[derive(Clone, Debug)]
pub struct SealedRound {
    /// The search, in the coarsest unit that the job allows. It has no nodes if the round opens only counts.
    pub shape: SearchShape,
    /// The words of an upload whose pads the searcher keeps.
    pub(super) sealed: Range<usize>,
    pub(super) open: usize,
    /// Words of a result for its nodes.
    pub(super) decisions: usize,
    /// Variance of one authority's noise in an open word.
    pub(super) variance: u64,
    /// The same for the first sealed word, if that is a change of the validation loss.
    pub(super) loss_variance: Option<f64>,
    /// Whether the rows are opened. Fresh noise in every round would average out.
    pub(super) opens_rows: bool,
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
        let (words, open) =
            (size(manifest.trimmed_shape(round, submitted)?.dim), size(spec.count_open(whole)));
        let (sealed, candidates) = (HEAD..words - open, spec.count_candidates());
        let (rule, variance) = if spec.is_private() {
            let noise = PrivateNoise::of(spec, manifest.privacy.noise(), whole)?;
            (SearchRule::Private(noise.choice), noise.variance)
        } else {
            let rule = spec.split_rule(spec.most_dropped_bits());
            (SearchRule::Gain(rule), spec.noise_variance(whole, round == 0))
        };
        let nodes = sealed.len() / rule.count_node_words(candidates);
        Ok(Self {
            shape: SearchShape { rule, nodes, candidates },
            sealed,
            open,
            decisions: size(spec.count_searched_nodes(whole)),
            variance,
            loss_variance: spec.find_loss_variance(whole - round, whole),
            opens_rows: round == 0 && !spec.is_private(),
        })
    }

    /// Returns an evaluator's lots for the noise in the values (R8), or in the scores of private trees. A change of the validation loss has its own noise.
    ///
    /// # Security
    /// The lots follow from the evaluator's secret key and the label, so every run of a round has the same noise.
    pub(super) fn derive_lots(&self, evaluator: &Identity, label: Label) -> NoiseLots {
        let SearchShape { rule, nodes, candidates } = self.shape;
        let nodes = match rule {
            SearchRule::Gain(rule) => nodes * usize::from(rule.noise_bits > 0),
            SearchRule::Private(rule) => {
                let seed = evaluator.derive_seed("quorate/score-noise/1", &label.0);
                return NoiseLots::derive_gumbels(&seed, rule, (nodes, candidates));
            }
        };
        let spared = match LaterCheck::ValueNoise.is_disabled() {
            true => nodes,
            false => usize::from(self.loss_variance.is_some()),
        };
        NoiseLots::derive(&evaluator.derive_seed("quorate/value-noise/1", &label.0), nodes, spared)
    }

    /// Returns the deviation of both authorities' noise in an open word.
    pub(super) const fn find_deviation(&self) -> i64 {
        self.variance.saturating_mul(2).isqrt().cast_signed()
    }

    /// Returns the length of the round's result, in bytes.
    #[must_use]
    pub const fn result_bytes(&self) -> u64 {
        8 * (HEAD + self.decisions + self.open) as u64
    }
}

/// Returns the noise in the values of a round that begins with `state`, given the secret keys of the aggregator and the searcher.
///
/// # Errors
/// As [`SealedRound::of`].
pub fn derive_noise(
    manifest: &Manifest,
    (round, label): (u32, Label),
    state: &ModelState,
    evaluators: [&Identity; 2],
) -> Result<Vec<NodeNoise>, Rejection> {
    let layout = SealedRound::of(manifest, round, u64::MAX)?;
    let [own, peer] = evaluators.map(|identity| layout.derive_lots(identity, label));
    let trees = manifest.workload.find_sealed(round).zip(state.boost());
    let rule = trees.map(|((spec, _), boost)| spec.split_rule(boost.count_dropped_bits(spec)));
    Ok(own.combine(&peer, rule.map_or(0, |rule| rule.noise_bits)))
}

impl Manifest {
    /// Returns the length of one authority's key for submissions of `len` bytes.
    ///
    /// # Errors
    /// As [`Manifest::key_bytes`].
    #[doc(hidden)]
    pub fn key_bytes_of(&self, authority: &Name, round: u32, len: u64) -> Result<u64, Rejection> {
        match self.keeps_pads(authority) {
            true => Ok(8 * (HEAD + SealedRound::of(self, round, len)?.open) as u64),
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
    let deviation = manifest.workload.has_private_trees().then(|| layout.find_deviation());
    let mut words = read_words(bytes).skip(HEAD - 1).map(u64::cast_signed).chain(deviation);
    Ok(OpenedSum { rows: words.next().unwrap_or(0).max(0).unsigned_abs(), body: words.collect() })
}
