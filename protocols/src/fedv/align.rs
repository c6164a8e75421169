//! A party's side of the alignment of rows: what it does next is a function of what the aggregator
//! shows, so nothing has to be stored but the nonce of its submission.
//!
//! The cryptography and what each role learns: [`quorate_crypto::psi`]. Here the parties mix the group
//! key as they later mix the order of every epoch, and upload the steps of the transfer as they later submit batches.

use quorate_crypto::merkle::{Hash, hash_parts};
use quorate_crypto::psi::GroupKey;
use quorate_crypto::sum::{Label, Nonce};
use serde::{Deserialize, Serialize};

use super::messages::{Commit, EpochOpen, SeedShare, VerticalMessage, VerticalPartyView};
use super::transfer::{TransferPlan, TransferStep};
use super::work::Participant;
use super::{check_certificates, check_epoch, spec};
use crate::job::RosterEntry;
use crate::rejection::{Code, Culprit, Rejection};
use crate::wire::Signed;
use crate::wire::message::Message;
use crate::wire::submission::{BlobRef, SubmitHeader};

/// The label under which tags are submitted in the alignment of this opening.
#[must_use]
pub fn align_label(epoch: &Hash) -> Label {
    Label(hash_parts("quorate/align-label/1", &[&epoch.0]).0)
}

/// What a party does next.
pub enum Next {
    /// Look again later.
    Wait,
    /// Send these to the aggregator.
    Send(Vec<Message>),
    /// Run the [transfer](super::transfer), which gives the party its tags.
    Tags(Tags),
    /// Fetch the common tags and find the own rows by them.
    Align(Tags, BlobRef),
}

/// What tags are made with.
pub struct Tags {
    /// Hash of the alignment's opening: names its blinds.
    pub epoch: Hash,
    /// The label.
    pub label: Label,
    /// The parties' key.
    pub group: GroupKey,
    /// The label holder, with the keys it aligned its rows under.
    pub holder: RosterEntry,
}

/// What a party knows of its rows after the alignment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AlignedRows {
    /// How many rows all parties have.
    pub count: u32,
    /// Salted root of their order.
    pub order: Hash,
    /// The label holder of the alignment: stored features are covered for its keys.
    pub holder: RosterEntry,
}

/// What a party with `identifiers` identifiers, padding included, does after a look at the aggregator.
///
/// # Errors
/// Rejections of what the aggregator shows; [`Code::Malformed`] blames a party whose contribution is not
/// the one it committed to.
pub fn next(
    own: &Participant<'_>,
    entry: &RosterEntry,
    identifiers: u32,
    view: &VerticalPartyView,
) -> Result<Next, Rejection> {
    let Some(open) = &view.epoch else {
        return Ok(Next::Wait);
    };
    let open = check_epoch(own.manifest, open)?;
    let blame = |code, why: &str| Rejection::new(code, why).blaming(Culprit::Aggregator);
    if !open.align {
        return Err(blame(Code::OutOfOrder, "an epoch before this party's rows are aligned"));
    }
    if !open.roster.contains(entry) {
        return Err(blame(Code::BadRoster, "this party's keys are not in the alignment's roster"));
    }
    check_certificates(own.manifest, &open, &view.certificates)?;
    let epoch = open.hash();
    let commitment = Signed::sign(own.commitment(&epoch, identifiers), own.identity);
    let wrap = |message| Message::Vertical(message);
    if view.commits.is_empty() {
        let commit = VerticalMessage::Commit(commitment.signed().clone());
        return Ok(Next::Send(vec![wrap(commit)]));
    }
    check_commits(&open, &view.commits)?;
    if !view.commits.contains(commitment.signed()) {
        return Err(blame(Code::WrongLabel, "this party's commitment was left out"));
    }
    if view.shares.is_empty() {
        let shares = own.seed_shares((&epoch, &open), &view.commits, &[])?;
        let sign = |share: SeedShare| Signed::sign(share, own.identity).signed().clone();
        let messages = shares.into_iter().map(sign).map(VerticalMessage::SeedShare).map(wrap);
        return Ok(Next::Send(messages.collect()));
    }
    let group = own.group_key((&epoch, &open), &view.commits, &view.shares)?;
    let holder = &spec(own.manifest)?.holder;
    let holder = open.roster.iter().find(|entry| entry.party == *holder).cloned();
    let holder = holder.ok_or_else(|| blame(Code::BadRoster, "no label holder"))?;
    let tags = Tags { epoch, label: align_label(&epoch), group, holder };
    Ok(match view.common {
        Some(common) => Next::Align(tags, common),
        None => Next::Tags(tags),
    })
}

/// The header of a party's tags.
#[must_use]
pub fn tags_header(
    own: &Participant<'_>,
    entry: &RosterEntry,
    label: Label,
    nonce: Nonce,
    tags: BlobRef,
) -> Signed<SubmitHeader> {
    let header = SubmitHeader {
        scheme: own.manifest.scheme,
        manifest: own.manifest.hash(),
        label,
        party: own.me.clone(),
        epoch: entry.epoch,
        nonce,
        ciphertext: tags,
    };
    Signed::sign(header, own.identity).signed().clone()
}

/// Every party of the roster committed, each once and in order.
pub(super) fn check_commits(open: &EpochOpen, commits: &[Signed<Commit>]) -> Result<(), Rejection> {
    if commits.len() != open.roster.len() {
        return Err(Rejection::new(
            Code::WrongLength,
            "another number of commitments than parties",
        ));
    }
    for (entry, commit) in open.roster.iter().zip(commits) {
        let commit = commit.verify(&entry.verify)?;
        if commit.party != entry.party {
            return Err(Rejection::new(Code::BadRoster, "commitments are not in roster order")
                .blaming(Culprit::Aggregator));
        }
    }
    Ok(())
}

/// Returns the headers with which a party advances an alignment whose uploads nobody reads, for simulations and benches. The label
/// holder announces the `common` list.
///
/// # Errors
/// As [`TransferPlan::of_view`].
pub fn announce_due_uploads(
    (own, entry): (&Participant<'_>, &RosterEntry),
    (view, uploads): (&VerticalPartyView, &[Signed<SubmitHeader>]),
    common: BlobRef,
) -> Result<Vec<Message>, Rejection> {
    let plan = TransferPlan::of_view(own.manifest, view)?;
    let announce = |step| {
        let upload = match step {
            TransferStep::Common => common,
            _ => BlobRef { len: plan.count_bytes(step), root: Hash([0; 32]) },
        };
        Message::Submit(tags_header(own, entry, plan.locate(step).0, Nonce([0; 16]), upload))
    };
    Ok(plan.list_due(own.me, uploads).into_iter().map(announce).collect())
}
