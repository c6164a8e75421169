//! FedV: one linear model over columns that different parties hold.
//!
//! Source: Xu, Baracaldo, Zhou, Anwar, Joshi, Ludwig, *FedV: Privacy-Preserving Federated Learning
//! over Vertically Partitioned Data* (arXiv 2103.03918), with its leaks closed: parties keep their own
//! weights; scores open to the label holder alone; products stay masked, so that only their owner
//! reads a gradient; the order of the rows comes from all parties; noise hides the targets; and every
//! key serves one batch. As in the paper, a batch has two queries: the summed scores (the feature dimension), and the
//! products of features and residuals (the sample dimension).
//!
//! Roles: **authorities** (`m`, 1 to 4), **aggregator** (passes on, counts, orders; it can open
//! nothing), the **label holder** and at least two **passive parties**, who upload once per batch and
//! talk to the aggregator alone.
//!
//! | the paper's step | our [`messages`], in order | our function, of `Participant` in `work.rs` unless stated |
//! |---|---|---|
//! | entity resolution | `SubmitHeader`, `Ready` | `next` in `align.rs`; `transfer.rs` |
//! | the parties pick the batches | `EpochOpen`, `Commit`, `SeedShare` | `order` |
//! | a party encrypts scores and features | `BatchOpen`, `SubmitHeader` | `encrypt` |
//! | the key for the feature dimension | `BatchFreeze`, `ScoreKey` | `score_key` in `authority.rs`, then the label holder's `open` and `residuals` |
//! | the key for the sample dimension | `ProductAsk`, `ProductKey` | `product_key` in `authority.rs` |
//! | the gradient is opened | `Gradient` | `gradients` opens it, still masked; its owner's `apply` unmasks it |
//!
//! Read `messages.rs`, `work.rs` and `linear.rs` first, and then the machines: `party`, `authority.rs` and `aggregator`.
//!
//! A batch: each passive party p uploads its scores z_p = X_p w_p, its features X_p and fresh masks,
//! all under pads and a cover ([`product`]). In a training, z_p has [noise](score_noise). When all are there, every
//! authority seals its score key to the label holder L, who opens z = sum_p z_p + z_L, computes the
//! residuals u, adds label noise, and asks every authority for the products with v_p = u + rho_p, where
//! rho_p is a keystream that L shares with p. L opens <v_p, x_j> + m_pj and sends it, sealed, to p, who
//! takes both masks off and has its gradient.
//!
//! A job may have features sent once, before the first epoch, under a label of their own
//! (`static_features`); a batch then brings scores and fresh masks alone, and the label holder names its
//! rows to the authorities.
//!
//! Boosted trees use the same alignment, rosters and epochs: see [`trees`]. With `lone_scores`, one passive party suffices.
//!
//! # Security
//! The aggregator sees ciphertexts, sealed messages and who takes part. An authority sees uniform
//! vectors v_p. L sees the summed scores of every training batch with noise, and the final ones
//! without; if it sends true gradients, `ScoreExposure` stops roster changes from isolating one
//! party. Authorities cannot open ciphertexts, because only L can remove the cover. A passive party sees its own gradients.
//! Without label noise they reveal the labels, at once if batches are small (measured in `attack_tests`). All of this fails if L and all authorities collude
//! (they open every feature), or a passive party and one authority (they open u).
//!
//! # The numbered checks
//! Authority, before a score key: V1 signatures of aggregator and members; V2 manifest approved
//! here; V3 label recomputed, epoch and batch within the job; V4 roster sorted, enrolled, in the manifest,
//! with the label holder and at least k_min + c passive parties; V5 every passive party of the roster is
//! in, each once; V6 the batch is later than every one before, its epoch differs from those before in
//! no passive party or in k_min + c at least that still have columns. Before a product key: V7 the ask is
//! signed by the label holder of that batch; V8 it is the only one of the label. Party: V9 the aggregator's
//! signature, the job's epoch, order and roster, its own keys in it, all of them certified by all authorities; V10 every contribution is the one
//! committed to; V11 the batch is the next of the epoch, its permutation the one mixed; V12 one
//! plaintext per batch, one nonce per label.
//!
//! [`product`]: quorate_crypto::fe::product

pub mod aggregator;
pub mod align;
#[cfg(test)]
mod attack_tests;
pub mod authority;
mod batch_size;
pub mod executor;
pub mod linear;
pub(crate) mod manifest;
pub mod messages;
pub mod party;
pub mod score_noise;
mod selection;
#[doc(hidden)]
pub mod transfer;
pub mod trees;
pub mod work;

use std::collections::BTreeSet;

use quorate_crypto::dp::account::{rho_of_sigma, sigma_for_zcdp};
use quorate_crypto::fe::product::ProductShape;
use quorate_crypto::keys::{ExchangeKey, Identity, KeyBinding, SharedKey, ZeroSharedSecret};
use quorate_crypto::merkle::{Hash, hash_long, hash_parts};
use quorate_crypto::secret::Secret;
use quorate_crypto::sum::Label;
use rand_chacha::ChaCha20Rng;
use rand_core::SeedableRng;
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use crate::checks::{Check, holds};
use crate::enrol::{Enrolled, certified};
use crate::job::{Manifest, RosterEntry, roster_root};
use crate::policy::{Charge, Mechanism, NoiseSpec, Unit};
use crate::rejection::{Code, Culprit, Rejection};
use crate::round::authority::{Directory, organisations};
use crate::security_properties::{Guarantee, SecurityProperties};
use crate::wire::submission::SubmitHeader;
use crate::wire::{Name, Signed, Verified};
use crate::workload::{LabelPrivacy, VerticalSpec, VerticalTrees, Workload};
use messages::{BatchFields, BatchFreeze, BatchOpen, BatchPurpose, EpochOpen};

/// Number of this protocol in manifests.
pub const PROTOCOL_ID: u16 = 3;

/// Bytes of a word.
const WORD: usize = 8;

/// Accounts round rho up to a multiple of 2^-40. A job's charge is lower by two such steps, so that it fits a budget of exactly
/// the job's epsilon.
const CHARGE_ROUNDING: f64 = 2.0 / (1u64 << 40) as f64;

/// What FedV promises.
pub const CARD: SecurityProperties = SecurityProperties {
    protocol: "FedV (Xu et al., arXiv 2103.03918). Each party keeps its own weights, products are masked, each key \
               is bound to one batch, and labels get noise.",
    phase: "training and scoring of a linear model or of boosted trees over columns that different parties hold",
    guarantees: &[
        Guarantee {
            role: "aggregator",
            learns: "which parties take part, the number of common rows, the batch sizes, and how many columns each \
                     party still sends. It sees no identifier, feature, label, score, weight or gradient. It does \
                     not learn which rows are in a batch.",
        },
        Guarantee {
            role: "authority",
            learns: "which parties take part, and the sizes of messages. The vectors that it sees look random to it. \
                     With static features, it learns which rows are in each batch, and so which rows are used for \
                     training.",
        },
        Guarantee {
            role: "label holder",
            learns: "the summed score of every row: with each passive party's noise in every epoch, and exactly at \
                     the end. Many epochs average the noise out. It receives no single party's score, weight, \
                     feature or gradient. But a final score can reveal a column that it depends on, especially a \
                     discrete column.",
        },
        Guarantee {
            role: "passive party",
            learns: "its own gradients, and which aligned rows have a label. The label noise limits what the \
                     gradients reveal about the labels.",
        },
        Guarantee {
            role: "tree owner",
            learns: "(boosted trees only) one sum with label noise for each leaf of its own trees, and which rows \
                     have a label. The label holder also learns the other parties' summed score of every row, in \
                     steps of 1/256. This sum always covers the same parties. In a job of two parties, it is the \
                     other party's own score. A score can reveal a column that it depends on, especially a discrete \
                     column.",
        },
        Guarantee {
            role: "leaf summer",
            learns: "(boosted trees only) the sizes of unnamed leaves, if it is the last authority. It cannot link \
                     the rows to their identifiers. The sizes show how often the values of a party's discrete column \
                     occur. The first of two authorities learns only the sizes of messages.",
        },
    ],
    utility: "The result is identical to fixed-point training on the joined rows with the same noise. Each party \
              uploads once per batch, and parties do not contact each other.",
    leakage: "See what the label holder learns. If it sends false gradients, the next scores reveal a passive \
              party's features. A job that allows lone changes also reveals a party's approximate scores to the \
              label holder. This happens if an epoch lacks that party, or if feature selection leaves only that \
              party. Without label noise, a passive party learns labels from its gradients; with small batches, the \
              first gradient is enough. With label noise, the leakage of jobs over the same labels adds up. The \
              label holder and every authority charge it to a privacy budget.",
    assumptions: &[
        "At least one authority does not collude with the label holder.",
        "At least one authority certifies only the parties' true keys.",
        "No passive party colludes with an authority. Together they could read the residuals.",
        "With boosted trees, no party colludes with any authority. Together they could read the other parties' \
         summed part of every row's residual, at each of that party's trees. This reveals the labels. A party, the \
         aggregator and the first authority together could read each party's own part. A dither hides single trees \
         in that part. It reduces the leakage about columns, but does not bound it.",
        "With boosted trees, no party colludes with all authorities. Together they could read every row's leaf, and \
         so the other parties' columns.",
        "Every decrypted score includes at least k_min honest passive parties.",
        "Parties follow the protocol. Quorate does not detect a false feature, score or gradient.",
        "Every store is durable, and nobody rolls it back without its program noticing.",
    ],
};

/// The spec of a vertical job.
///
/// # Errors
/// [`Code::BadManifest`] when the job is another.
pub fn spec(manifest: &Manifest) -> Result<&VerticalSpec, Rejection> {
    match &manifest.workload {
        Workload::Vertical(spec) => Ok(spec),
        _ => Err(Rejection::new(Code::BadManifest, "not a vertical job")),
    }
}

/// Returns the settings of a job of trees.
///
/// # Errors
/// [`Code::BadManifest`] for any other job.
pub fn tree_spec(manifest: &Manifest) -> Result<&VerticalTrees, Rejection> {
    spec(manifest)?
        .trees()
        .ok_or_else(|| Rejection::new(Code::BadManifest, "the job's model is not boost"))
}

/// Returns the minimum number of passive parties in an epoch.
pub(crate) fn passive_floor(manifest: &Manifest) -> u32 {
    if spec(manifest).is_ok_and(VerticalSpec::has_lone_scores) { 1 } else { manifest.floor() }
}

/// Returns whether opened scores may reveal those of fewer than k_min + c parties.
fn allows_lone(spec: &VerticalSpec) -> bool {
    spec.lone_changes || spec.has_lone_scores()
}

/// The data set under which authorities keep account of the labels of a party. It is a function of the
/// holder alone: whoever creates a job chooses the name of the target.
#[must_use]
pub fn label_account(holder: &Name) -> Name {
    // A name too long for the prefix stands for itself.
    Name::new(&format!("labels.{holder}")).unwrap_or_else(|_| holder.clone())
}

/// What a job's label noise costs: one charge for all its epochs, since the noise is sized for all of them.
/// `None` where the job is no vertical one or its labels are visible.
///
/// It promises nothing for later jobs: its epsilon is that of this job alone.
#[must_use]
pub fn label_charge(manifest: &Manifest) -> Option<Charge> {
    let Workload::Vertical(spec) = &manifest.workload else { return None };
    let LabelPrivacy::Noise { epsilon, delta } = spec.labels else { return None };
    if !spec.needs_target() {
        return None;
    }
    // As much as all epochs together, each of which has every label in one batch.
    let rho = rho_of_sigma(sigma_for_zcdp(epsilon, 1, delta));
    let noise = NoiseSpec {
        unit: Unit::Record,
        mechanism: Mechanism::Gaussian,
        multiplier: (0.5 / (rho - CHARGE_ROUNDING)).sqrt(),
        clip: 1.0,
        epsilon: f64::INFINITY,
        delta,
        data_set: label_account(&spec.holder),
    };
    Some(Charge { job: manifest.hash(), round: 0, noise })
}

/// The charge that goes with the opening of a batch: with the first of every epoch that of the whole job.
/// Only the first time it costs anything. It is said again so that a job that ran before there were
/// accounts of labels pays with its next epoch.
pub(crate) fn epoch_charge(manifest: &Manifest, fields: &BatchFields) -> Option<Charge> {
    let first = fields.purpose == BatchPurpose::Train && fields.counter == 0;
    if first { label_charge(manifest) } else { None }
}

/// The roster without the label holder, in order.
pub(crate) fn passive<'a>(
    spec: &'a VerticalSpec,
    roster: &'a [RosterEntry],
) -> impl Iterator<Item = &'a RosterEntry> {
    roster.iter().filter(|entry| entry.party != spec.holder)
}

/// Returns the parties that upload in a batch, in order: all but its receiver.
pub(crate) fn uploaders<'a>(
    spec: &'a VerticalSpec,
    roster: &'a [RosterEntry],
    fields: &BatchFields,
) -> impl Iterator<Item = &'a RosterEntry> + use<'a> {
    let receiver = trees::receiver(spec, roster, fields);
    roster.iter().filter(move |entry| entry.party != *receiver)
}

/// The label under which parties store their features, where a job has them sent once.
pub(crate) fn features_label(manifest: &Hash, order: &Hash) -> Label {
    Label(hash_parts("quorate/vertical-features/1", &[&manifest.0, &order.0]).0)
}

/// The length of a passive party's stored features of `rows` rows.
pub(crate) fn features_bytes(spec: &VerticalSpec, party: &Name, rows: u32) -> u64 {
    let features = spec.block(party).map_or(0, |block| spec.count_features(block));
    features.saturating_mul(u64::from(rows)).saturating_mul(WORD as u64)
}

/// One passive party's header of stored features.
pub(crate) fn check_features(
    manifest: &Manifest,
    (rows, order): (u32, &Hash),
    entry: &RosterEntry,
    header: &Signed<SubmitHeader>,
) -> Result<Verified<SubmitHeader>, Rejection> {
    let header = header.verify(&entry.verify)?;
    let spec = spec(manifest)?;
    let hash = manifest.hash();
    let right = spec.static_features
        && header.label == features_label(&hash, order)
        && header.manifest == hash
        && header.party == entry.party
        && header.epoch == entry.epoch
        && header.scheme == manifest.scheme;
    if !right {
        return Err(Rejection::new(
            Code::WrongLabel,
            "the features are of another job, order or epoch",
        ));
    }
    let expected = features_bytes(spec, &entry.party, rows);
    if header.ciphertext.len != expected {
        let why = format!("{} bytes of features, {expected} expected", header.ciphertext.len);
        return Err(
            Rejection::new(Code::WrongLength, why).blaming(Culprit::Party(entry.party.clone()))
        );
    }
    Ok(header)
}

/// The headers of the features that a frozen batch uses, of all passive parties in order; none where they
/// come with the batch.
pub(crate) fn check_stored(
    manifest: &Manifest,
    epoch: &EpochOpen,
    freeze: &BatchFreeze,
) -> Result<Vec<Verified<SubmitHeader>>, Rejection> {
    let spec = spec(manifest)?;
    let wrong = || {
        Rejection::new(Code::BadY, "not the stored features of all passive parties, each once")
            .blaming(Culprit::Aggregator)
    };
    if !spec.static_features {
        return if freeze.features.is_empty() { Ok(Vec::new()) } else { Err(wrong()) };
    }
    if freeze.features.len() != passive(spec, &epoch.roster).count() {
        return Err(wrong());
    }
    passive(spec, &epoch.roster)
        .zip(&freeze.features)
        .map(|(entry, header)| {
            check_features(manifest, (epoch.rows, &epoch.order), entry, header)
                .map_err(|rejection| rejection.blaming(Culprit::Aggregator))
        })
        .collect()
}

/// The sizes of a passive party's part of a batch, from the length of its ciphertext: columns that
/// feature selection dropped are not sent.
///
/// # Errors
/// [`Code::WrongLength`].
pub fn shape_of(
    spec: &VerticalSpec,
    fields: &BatchFields,
    party: &Name,
    bytes: u64,
) -> Result<ProductShape, Rejection> {
    let wrong = || Rejection::new(Code::WrongLength, "not the length of a batch of this party");
    let features = spec.count_features(spec.block(party).ok_or_else(wrong)?);
    let mut shape =
        ProductShape { rows: fields.rows as usize, columns: 0, outputs: spec.outputs() };
    let bytes = usize::try_from(bytes).map_err(|_| wrong())?;
    let rest = bytes.checked_sub(shape.score_bytes()).ok_or_else(wrong)?;
    // Stored features are not sent again, and those of rows that are only scored not at all.
    let scored = fields.purpose == BatchPurpose::Score;
    let sent = if spec.static_features || scored { 0 } else { shape.rows };
    let column = sent.saturating_add(shape.outputs).saturating_mul(WORD);
    let columns = rest.checked_div(column).unwrap_or(0);
    let all = !spec.static_features || columns as u64 == features;
    let whole = columns.saturating_mul(column) == rest && columns as u64 <= features && all;
    if !whole {
        return Err(wrong());
    }
    shape.columns = columns;
    Ok(shape)
}

/// What the scores opened so far can be told apart to: passive parties that were in and out of the same
/// epochs. A linear combination of the opened sums weighs all parties of a group alike.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScoreExposure {
    groups: Vec<BTreeSet<Name>>,
}

impl ScoreExposure {
    /// Whether the party was in an opened epoch.
    pub(crate) fn has(&self, party: &Name) -> bool {
        self.groups.iter().any(|group| group.contains(party))
    }

    /// The groups once an epoch over `roster` is opened, too.
    ///
    /// # Errors
    /// [`Code::BelowFloor`] when a group would have fewer than k_min + c parties and the job does not
    /// allow lone changes.
    pub fn with(&self, manifest: &Manifest, roster: &[RosterEntry]) -> Result<Self, Rejection> {
        let parties = passive(spec(manifest)?, roster).map(|entry| entry.party.clone());
        self.over(manifest, parties.collect())
    }

    /// As [`ScoreExposure::with`], for the passive parties of a roster.
    ///
    /// # Errors
    /// As [`ScoreExposure::with`].
    pub fn over(&self, manifest: &Manifest, mut rest: BTreeSet<Name>) -> Result<Self, Rejection> {
        let spec = spec(manifest)?;
        let mut groups = Vec::with_capacity(self.groups.len().saturating_add(1));
        for group in &self.groups {
            let (inside, outside) = group.iter().cloned().partition(|party| rest.contains(party));
            groups.extend([inside, outside]);
        }
        groups.iter().flatten().for_each(|party| {
            rest.remove(party);
        });
        groups.push(rest);
        groups.retain(|group| !group.is_empty());
        let least = manifest.k_min.saturating_add(manifest.colluders) as usize;
        let shown = Self { groups };
        if !allows_lone(spec) && shown.groups.iter().any(|group| group.len() < least) {
            return Err(Rejection::new(
                Code::BelowFloor,
                format!(
                    "the scores of this and earlier epochs would reveal a sum over fewer than {least} parties; wait for the missing \
                     parties, or allow lone_changes in a new job"
                ),
            )
            .blaming(Culprit::Aggregator));
        }
        Ok(shown)
    }

    /// Whether no combination of the opened sums tells of fewer than k_min + c parties that have columns: a
    /// party whose columns feature selection dropped adds nothing to a sum, and hides nobody.
    ///
    /// # Errors
    /// [`Code::BelowFloor`], unless the job allows lone changes.
    pub fn check_columns(
        &self,
        manifest: &Manifest,
        with_columns: &BTreeSet<Name>,
    ) -> Result<(), Rejection> {
        let least = manifest.k_min.saturating_add(manifest.colluders) as usize;
        let lone =
            |group: &BTreeSet<Name>| (1..least).contains(&group.intersection(with_columns).count());
        if allows_lone(spec(manifest)?) || !self.groups.iter().any(lone) {
            return Ok(());
        }
        Err(Rejection::new(
            Code::BelowFloor,
            format!(
                "after feature selection, fewer than {least} of the passive parties that these scores would expose still have \
                 columns; upgrade the parties, lower selection in a new job, or allow lone_changes"
            ),
        ))
    }
}

impl ScoreExposure {
    /// What an authority checks besides, which knows the organisations behind the parties: that the floor,
    /// and whatever combinations of the opened sums tell of, holds for organisations as well. That of the
    /// label holder, who reads the sums, hides nobody.
    ///
    /// # Errors
    /// [`Code::BelowFloor`].
    pub(crate) fn check_organisations(
        &self,
        manifest: &Manifest,
        directory: &dyn Directory,
        roster: &[RosterEntry],
        with_columns: &BTreeSet<Name>,
    ) -> Result<(), Rejection> {
        let spec = spec(manifest)?;
        let holder = directory.organisation(&spec.holder);
        let behind = |parties: &mut dyn Iterator<Item = &Name>| {
            let mut all = organisations(directory, parties);
            all.remove(&holder);
            all.len() as u64
        };
        let least = u64::from(manifest.k_min.saturating_add(manifest.colluders));
        let lone = |group: &BTreeSet<Name>| {
            let columns = behind(&mut group.intersection(with_columns));
            behind(&mut group.iter()) < least || (1..least).contains(&columns)
        };
        let few = behind(&mut passive(spec, roster).map(|entry| &entry.party))
            < u64::from(passive_floor(manifest));
        if !holds(Check::Floor, !few && (allows_lone(spec) || !self.groups.iter().any(lone))) {
            let why = "too few organisations besides the label holder's are behind these scores: parties of \
                       one organisation count once";
            return Err(Rejection::new(Code::BelowFloor, why));
        }
        Ok(())
    }
}

/// An epoch opening whose public fields were checked: V1, V4 but enrolment.
///
/// # Errors
/// [`Code::BadSignature`], [`Code::WrongLabel`] and the other codes of these checks.
pub fn check_epoch(
    manifest: &Manifest,
    open: &Signed<EpochOpen>,
) -> Result<Verified<EpochOpen>, Rejection> {
    let open = open.verify(&manifest.aggregator)?;
    if open.manifest != manifest.hash() {
        return Err(Rejection::new(Code::UnknownJob, "the epoch belongs to another job"));
    }
    let blame = |code, why: &str| Rejection::new(code, why).blaming(Culprit::Aggregator);
    let spec = spec(manifest)?;
    if open.epoch > spec.trees().map_or(spec.epochs, VerticalTrees::count)
        || open.mix >= manifest.deadlines.max_attempts
    {
        return Err(blame(Code::UnknownRound, "the job has no such epoch"));
    }
    let known = open.roster.iter().all(|entry| spec.block(&entry.party).is_some());
    if !known || !open.roster.is_sorted_by(|a, b| a.party < b.party) {
        return Err(blame(
            Code::BadRoster,
            "the roster is not sorted or names others than the job",
        ));
    }
    if !open.roster.iter().any(|entry| entry.party == spec.holder) {
        return Err(blame(Code::BadRoster, "the label holder is not in the roster"));
    }
    let members = u32::try_from(passive(spec, &open.roster).count()).unwrap_or(u32::MAX);
    if !holds(Check::Floor, members >= passive_floor(manifest)) {
        return Err(blame(
            Code::BelowFloor,
            "fewer passive parties than the minimum of max(quorum, k_min + colluders)",
        ));
    }
    // T8. Sums over several rosters could be combined into one party's own score.
    if !holds(Check::OneSet, !spec.scores_linearly() || open.roster.len() == spec.blocks.len()) {
        return Err(blame(
            Code::BelowFloor,
            "a linear model scores rows only with all its parties",
        ));
    }
    if open.align {
        return Ok(open);
    }
    let (trained, scored) = open.split;
    if u64::from(open.rows) > spec.max_rows || trained.checked_add(scored) != Some(open.rows) {
        return Err(blame(Code::WrongLength, "more rows than the job allows, or a wrong split"));
    }
    trees::check_rows(spec, &open)?;
    if trained < spec.count_needed_labels() {
        return Err(Rejection::new(
            Code::BelowFloor,
            format!("{trained} common rows have a label, a batch takes {}", spec.batch),
        ));
    }
    Ok(open)
}

/// Every party of the roster has keys that all authorities certified (V9): whom others seal to and whose
/// cover they put on is not the aggregator's word alone.
pub(crate) fn check_certificates(
    manifest: &Manifest,
    open: &EpochOpen,
    certificates: &[Signed<Enrolled>],
) -> Result<(), Rejection> {
    let each = manifest.authorities.len().max(1);
    let right = certificates.len() == open.roster.len().saturating_mul(each)
        && open
            .roster
            .iter()
            .zip(certificates.chunks(each))
            .all(|(entry, own)| certified(manifest, entry, own));
    if holds(Check::Enrolled, right) {
        return Ok(());
    }
    Err(Rejection::new(Code::BadRoster, "keys in the roster that not all authorities certified")
        .blaming(Culprit::Aggregator))
}

/// Rows of a batch of an epoch, or `None` when the epoch has no such batch.
pub(crate) fn batch_rows(manifest: &Manifest, epoch: &EpochOpen, counter: u32) -> Option<u32> {
    let spec = spec(manifest).ok()?;
    if let Some(trees) = spec.trees() {
        return trees::step_rows(trees, epoch, counter);
    }
    let (trained, scored) = (epoch.split.0, manifest.count_scored_rows(epoch.split));
    let size = manifest.count_batch_rows(trained);
    let start = counter.checked_mul(size)?;
    if epoch.epoch < spec.epochs {
        let end = start.checked_add(size)?;
        return (end <= trained).then_some(size);
    }
    scored.checked_sub(start).filter(|left| *left > 0).map(|left| left.min(size))
}

/// Returns what a batch of an epoch is for.
pub(crate) fn batch_purpose(spec: &VerticalSpec, epoch: &EpochOpen, counter: u32) -> BatchPurpose {
    let trains = match spec.trees() {
        Some(trees) => epoch.epoch.saturating_add(counter) < trees.count(),
        None => epoch.epoch < spec.epochs,
    };
    if trains { BatchPurpose::Train } else { BatchPurpose::Score }
}

/// A batch opening of an epoch: V1, V3.
pub(crate) fn check_batch(
    manifest: &Manifest,
    epoch: &EpochOpen,
    open: &Signed<BatchOpen>,
) -> Result<(Verified<BatchOpen>, Label), Rejection> {
    let open = open.verify(&manifest.aggregator)?;
    let spec = spec(manifest)?;
    let fields = &open.fields;
    let purpose = batch_purpose(spec, epoch, fields.counter);
    let right = !epoch.align
        && fields.manifest == epoch.manifest
        && fields.epoch == epoch.epoch
        && fields.purpose == purpose
        && batch_rows(manifest, epoch, fields.counter) == Some(fields.rows)
        && fields.roster_root == roster_root(&epoch.roster)
        && fields.order == epoch.order;
    if !holds(Check::Label, right) {
        return Err(Rejection::new(Code::WrongLabel, "the batch does not belong to its epoch")
            .blaming(Culprit::Aggregator));
    }
    let label = fields.label(manifest);
    Ok((open, label))
}

/// One passive party's submission header under the label it must have.
pub(crate) fn check_header(
    manifest: &Manifest,
    epoch: &EpochOpen,
    (fields, label): (&BatchFields, &Label),
    header: &Signed<SubmitHeader>,
) -> Result<Verified<SubmitHeader>, Rejection> {
    let claimed = header.peek()?;
    let spec = spec(manifest)?;
    let entry =
        uploaders(spec, &epoch.roster, fields)
            .find(|entry| entry.party == claimed.party)
            .ok_or_else(|| Rejection::new(Code::UnknownParty, "the sender is not in this epoch"))?;
    let header = header.verify(&entry.verify)?;
    if !holds(Check::Label, header.label == *label) {
        return Err(Rejection::new(Code::WrongLabel, "the submission is for another label"));
    }
    let blame = |rejection: Rejection| rejection.blaming(Culprit::Party(entry.party.clone()));
    if header.manifest != fields.manifest
        || header.epoch != entry.epoch
        || header.scheme != manifest.scheme
    {
        let why = "the submission is of another job, epoch or scheme";
        return Err(blame(Rejection::new(Code::WrongLabel, why)));
    }
    if spec.trees().is_none() {
        shape_of(spec, fields, &header.party, header.ciphertext.len).map_err(blame)?;
    } else if header.ciphertext.len != trees::pads::batch_bytes(fields.rows) as u64 {
        return Err(blame(Rejection::new(
            Code::WrongLength,
            "not one word for each row of the batch",
        )));
    }
    Ok(header)
}

/// The headers of a frozen batch: of all passive parties of the epoch, each once, in order (V5).
pub(crate) fn check_members(
    manifest: &Manifest,
    epoch: &EpochOpen,
    expected: (&BatchFields, &Label),
    freeze: &BatchFreeze,
) -> Result<Vec<Verified<SubmitHeader>>, Rejection> {
    let members = freeze
        .members
        .iter()
        .map(|header| check_header(manifest, epoch, expected, header))
        .collect::<Result<Vec<_>, _>>()
        .map_err(|rejection| rejection.blaming(Culprit::Aggregator))?;
    let all = uploaders(spec(manifest)?, &epoch.roster, expected.0).map(|entry| &entry.party);
    if !holds(Check::Indicator, all.eq(members.iter().map(|header| &header.party))) {
        return Err(Rejection::new(
            Code::BadY,
            "a batch opens over all passive parties, each once",
        )
        .blaming(Culprit::Aggregator));
    }
    Ok(members)
}

/// The key that a party and an authority share.
pub(crate) fn authority_pair(
    identity: &Identity,
    peer: &ExchangeKey,
    manifest: &Manifest,
    (authority, authority_key): (&Name, ExchangeKey),
    entry: &RosterEntry,
) -> Result<SharedKey, ZeroSharedSecret> {
    let binding = KeyBinding {
        tenant: manifest.tenant.as_str(),
        authority: authority.as_str(),
        party: entry.party.as_str(),
        authority_key,
        party_key: entry.exchange,
        epoch: entry.epoch,
    };
    identity.shared_key(peer, &binding)
}

/// What a sealed message is bound to: its kind, label or epoch, sender and receiver.
fn seal_info(kind: &str, under: &[u8; 32], from: &Name, to: &Name) -> Hash {
    let parts: [&[u8]; 4] =
        [kind.as_bytes(), under, from.as_str().as_bytes(), to.as_str().as_bytes()];
    hash_parts("quorate/vertical-seal/1", &parts)
}

/// Seals `plain` to `to`. The same plaintext gives the same bytes, so that an answer can be made again
/// after a restart; the randomness is a function of the sender's secret keys, `info` and plaintext.
///
/// # Errors
/// [`Code::BadRoster`] when the receiver's key is of small order.
pub(crate) fn seal(
    identity: &Identity,
    to: &ExchangeKey,
    info: &Hash,
    plain: &[u8],
) -> Result<Vec<u8>, Rejection> {
    let message = Zeroizing::new([&info.0, &to.0, plain].concat());
    let seed = identity.derive_seed("quorate/vertical-seal-randomness/1", &message);
    seal_with_seed((identity, &seed), to, info, plain)
}

/// As [`seal`], with a faster hash of the plaintext. Jobs of trees use it, because they have no released format.
pub(crate) fn seal_long(
    identity: &Identity,
    to: &ExchangeKey,
    info: &Hash,
    plain: &[u8],
) -> Result<Vec<u8>, Rejection> {
    let digest = Zeroizing::new(hash_long("quorate/vertical-sealed/1", plain).0);
    let message = Zeroizing::new([info.0, to.0, *digest].concat());
    let seed = identity.derive_seed("quorate/vertical-seal-randomness/2", &message);
    seal_with_seed((identity, &seed), to, info, plain)
}

fn seal_with_seed(
    (identity, seed): (&Identity, &Secret<[u8; 32]>),
    to: &ExchangeKey,
    info: &Hash,
    plain: &[u8],
) -> Result<Vec<u8>, Rejection> {
    let mut rng = ChaCha20Rng::from_seed(*seed.expose());
    identity
        .seal_to(to, &info.0, plain, &mut rng)
        .ok_or_else(|| Rejection::new(Code::BadRoster, "an exchange key of small order"))
}

/// Opens sealed little-endian words.
///
/// # Errors
/// [`Code::Malformed`] when they were sealed to somebody else or are not `expected` words.
pub(crate) fn open_words(
    (identity, from): (&Identity, &ExchangeKey),
    info: &Hash,
    sealed: &[u8],
    expected: usize,
) -> Result<Zeroizing<Vec<u64>>, Rejection> {
    let bad = |why| Rejection::new(Code::Malformed, why);
    let plain: Secret<Vec<u8>> = identity
        .open_from(from, &info.0, sealed)
        .ok_or_else(|| bad("sealed to another receiver, or for another batch"))?;
    let (words, []) = plain.expose().as_chunks::<WORD>() else {
        return Err(bad("the sealed bytes are not a whole number of words"));
    };
    if words.len() != expected {
        return Err(bad("another number of sealed words"));
    }
    Ok(Zeroizing::new(words.iter().map(|word| u64::from_le_bytes(*word)).collect()))
}

/// Words as little-endian bytes.
pub(crate) fn word_bytes(words: &[u64]) -> Zeroizing<Vec<u8>> {
    let mut bytes = Zeroizing::new(Vec::with_capacity(words.len().saturating_mul(WORD)));
    words.iter().for_each(|word| bytes.extend_from_slice(&word.to_le_bytes()));
    bytes
}
