//! Implements the rules of the alignment by oblivious transfer: who uploads what, and how often a party answers.
//! `docs/spec/vertical.md` is the specification.
//!
//! Only Quorate's own crates may use this module; it can change in any release.

use quorate_crypto::keys::SharedKey;
use quorate_crypto::merkle::{Hash, hash_parts};
use quorate_crypto::psi::transfer::{
    CHOICES_BYTES, ReplyKeys, TagKey, count_query_bytes, count_reply_bytes,
};
use quorate_crypto::psi::{GroupKey, TAG_BYTES};
use quorate_crypto::secret::Secret;
use quorate_crypto::sum::Label;
use serde::{Deserialize, Serialize};

use super::align::align_label;
use super::messages::{Commit, EpochOpen, VerticalPartyView, root_of};
use super::work::{Participant, entry};
use super::{check_epoch, passive, spec};
use crate::job::{Manifest, RosterEntry};
use crate::rejection::{Code, Culprit, Rejection};
use crate::wire::submission::SubmitHeader;
use crate::wire::{Name, Signed, Verified};

/// The content of an offer: the version of the method.
pub const OFFER: [u8; 1] = [1];
/// Attempts of a job in which a party answers. Each lets the other side test another list.
const MOST_ATTEMPTS: usize = 2;

/// One upload of an attempt.
#[derive(Clone, Copy, Debug)]
pub enum TransferStep<'a> {
    /// A party takes part in the attempt. Its offer vanishes when the attempt ends.
    Offer(&'a Name),
    Choices(&'a Name),
    /// The first partner's key of the tags, covered for each partner.
    TagKey,
    /// The label holder's query to this partner.
    Query(&'a Name),
    Reply(&'a Name),
    /// The label holder's list of the common tags.
    Common,
}

/// The parties of one attempt.
pub struct TransferPlan {
    manifest: Hash,
    /// The hash of the attempt's opening.
    pub epoch: Hash,
    pub holder: RosterEntry,
    /// The other parties, in the order of the roster.
    pub partners: Vec<RosterEntry>,
    /// The identifiers that each party has declared so far.
    declared: Vec<(Name, u32)>,
}

impl TransferPlan {
    pub(super) fn new<'a>(
        manifest: &Manifest,
        open: &Verified<EpochOpen>,
        commits: impl Iterator<Item = &'a Commit>,
    ) -> Result<Self, Rejection> {
        let spec = spec(manifest)?;
        let declared =
            Vec::from_iter(commits.map(|commit| (commit.party.clone(), commit.identifiers)));
        // No authority counts here, so this limits what the label holder can test.
        if let Some((party, _)) =
            declared.iter().find(|(_, count)| u64::from(*count) > spec.max_rows)
        {
            let why = format!("{party} has declared more identifiers than max_rows");
            return Err(Rejection::new(Code::TooLarge, why).blaming(Culprit::Party(party.clone())));
        }
        Ok(Self {
            manifest: open.manifest,
            epoch: open.hash(),
            holder: entry(&open.roster, &spec.holder)?.clone(),
            partners: passive(spec, &open.roster).cloned().collect(),
            declared,
        })
    }

    /// Returns the plan of a view that [`next`](super::align::next) has accepted.
    ///
    /// # Errors
    /// [`Code::TooLarge`] if a party has declared more identifiers than the job allows.
    pub fn of_view(manifest: &Manifest, view: &VerticalPartyView) -> Result<Self, Rejection> {
        let open = view
            .epoch
            .as_ref()
            .ok_or_else(|| Rejection::new(Code::OutOfOrder, "no alignment is open"))?;
        let commits = view.commits.iter().map(Signed::peek).collect::<Result<Vec<_>, _>>()?;
        Self::new(manifest, &check_epoch(manifest, open)?, commits.iter())
    }

    #[must_use]
    pub fn count_identifiers(&self, party: &Name) -> u32 {
        self.declared.iter().find(|(name, _)| name == party).map_or(0, |(_, count)| *count)
    }

    fn list_parties(&self) -> impl Iterator<Item = &RosterEntry> {
        self.partners.iter().chain([&self.holder])
    }

    fn find_first(&self) -> &RosterEntry {
        self.partners.first().unwrap_or(&self.holder)
    }

    /// Returns the label and the sender of an upload.
    #[must_use]
    pub fn locate<'a>(&'a self, step: TransferStep<'a>) -> (Label, &'a Name) {
        let name = |kind: &str, to: &str| {
            Label(
                hash_parts(
                    "quorate/transfer-label/1",
                    &[&self.epoch.0, kind.as_bytes(), to.as_bytes()],
                )
                .0,
            )
        };
        match step {
            TransferStep::Offer(party) => (name("offer", ""), party),
            TransferStep::Choices(partner) => (name("choices", ""), partner),
            TransferStep::TagKey => (name("tag key", ""), &self.find_first().party),
            TransferStep::Query(partner) => (name("query", partner.as_str()), &self.holder.party),
            TransferStep::Reply(partner) => (name("reply", ""), partner),
            TransferStep::Common => (align_label(&self.epoch), &self.holder.party),
        }
    }

    /// Returns the length of a step's upload, or for the common tags the greatest.
    #[must_use]
    pub fn count_bytes(&self, step: TransferStep<'_>) -> u64 {
        match step {
            TransferStep::Offer(_) => OFFER.len() as u64,
            TransferStep::Choices(_) => CHOICES_BYTES as u64,
            TransferStep::TagKey => 32 * self.partners.len() as u64,
            TransferStep::Query(_) => count_query_bytes(self.count_identifiers(&self.holder.party)),
            TransferStep::Reply(partner) => count_reply_bytes(self.count_identifiers(partner)),
            TransferStep::Common => {
                let shortest = self.declared.iter().map(|(_, count)| *count).min();
                u64::from(shortest.unwrap_or(0)) * TAG_BYTES as u64
            }
        }
    }

    /// Returns the uploads that a party owes now, because all earlier stages are among the `uploads`.
    #[must_use]
    pub fn list_due(
        &self,
        party: &Name,
        uploads: &[Signed<SubmitHeader>],
    ) -> Vec<TransferStep<'_>> {
        let is_missing =
            |step: &TransferStep<'_>| !matches!(self.find(*step, uploads), Ok(Some(_)));
        let stage = self.list_stages().into_iter().find(|steps| steps.iter().any(is_missing));
        let missing = stage.into_iter().flatten().filter(is_missing);
        missing.filter(|step| self.locate(*step).1 == party).collect()
    }

    fn has_length(&self, step: TransferStep<'_>, len: u64) -> bool {
        match step {
            TransferStep::Common => {
                len.is_multiple_of(TAG_BYTES as u64) && len <= self.count_bytes(step)
            }
            _ => len == self.count_bytes(step),
        }
    }

    /// Returns all uploads in stages, each of which needs the one before. The offers come first.
    pub(super) fn list_stages(&self) -> [Vec<TransferStep<'_>>; 5] {
        let partners = || self.partners.iter().map(|partner| &partner.party);
        [
            self.list_parties().map(|entry| TransferStep::Offer(&entry.party)).collect(),
            partners().map(TransferStep::Choices).chain([TransferStep::TagKey]).collect(),
            partners().map(TransferStep::Query).collect(),
            partners().map(TransferStep::Reply).collect(),
            vec![TransferStep::Common],
        ]
    }

    /// Returns the step that a header claims to be.
    pub(super) fn find_step(&self, header: &SubmitHeader) -> Option<TransferStep<'_>> {
        let mut steps = self.list_stages().into_iter().flatten();
        steps.find(|step| self.locate(*step) == (header.label, &header.party))
    }

    /// Checks the signature and the length of a step's header.
    pub(super) fn check(
        &self,
        step: TransferStep<'_>,
        header: &Signed<SubmitHeader>,
    ) -> Result<Verified<SubmitHeader>, Rejection> {
        let name = self.locate(step).1;
        let sender = self.list_parties().find(|entry| entry.party == *name);
        let sender = sender
            .ok_or_else(|| Rejection::new(Code::UnknownParty, "not a party of this alignment"))?;
        let header = header.verify(&sender.verify)?;
        if header.manifest != self.manifest || !self.has_length(step, header.ciphertext.len) {
            let why = format!(
                "an upload of {name} has the wrong job or length for its step of the alignment"
            );
            return Err(
                Rejection::new(Code::WrongLength, why).blaming(Culprit::Party(name.clone()))
            );
        }
        Ok(header)
    }

    /// Returns the header of a step, if it is among the `uploads`.
    ///
    /// # Errors
    /// [`Code::BadSignature`] and [`Code::WrongLength`].
    pub fn find(
        &self,
        step: TransferStep<'_>,
        uploads: &[Signed<SubmitHeader>],
    ) -> Result<Option<Verified<SubmitHeader>>, Rejection> {
        let place = self.locate(step);
        let is_step = |header: &&Signed<SubmitHeader>| {
            header.peek().is_ok_and(|header| (header.label, &header.party) == place)
        };
        uploads.iter().find(is_step).map(|header| self.check(step, header)).transpose()
    }

    /// Returns whether every party has made its offer.
    ///
    /// # Errors
    /// As [`Self::find`].
    pub fn is_agreed(&self, uploads: &[Signed<SubmitHeader>]) -> Result<bool, Rejection> {
        let offers =
            self.list_parties().map(|entry| self.find(TransferStep::Offer(&entry.party), uploads));
        Ok(offers.collect::<Result<Option<Vec<_>>, _>>()?.is_some())
    }

    /// Returns what the label holder stores before it reads the replies, given the headers of all of them.
    #[must_use]
    pub fn prepare_common(&self, replies: &[Signed<SubmitHeader>]) -> Answer {
        Answer { epoch: self.epoch, uploads: root_of(replies), covered: [0; 32], common: None }
    }
}

/// One party in one attempt, with its keys.
#[derive(Clone, Copy)]
pub struct TransferKeys<'a> {
    pub own: Participant<'a>,
    pub plan: &'a TransferPlan,
    pub group: &'a GroupKey,
}

impl TransferKeys<'_> {
    /// Returns the party's secret for this attempt.
    #[must_use]
    pub fn derive_secret(&self) -> Secret<[u8; 32]> {
        self.own.seed("quorate/vertical-transfer/1", &[&self.plan.epoch.0])
    }

    /// Returns the key that this partner shares with one partner, which may be itself.
    fn pair_with(&self, other: &RosterEntry) -> Result<SharedKey, Rejection> {
        let own = entry(&self.plan.partners, self.own.me)?;
        if own.party < other.party { self.own.pair(own, other) } else { self.own.pair(other, own) }
    }

    /// Returns the content of [`TransferStep::TagKey`], if this party sends it.
    ///
    /// # Errors
    /// [`Code::BadRoster`].
    pub fn cover_tag_key(&self) -> Result<Option<Vec<u8>>, Rejection> {
        if self.plan.find_first().party != *self.own.me {
            return Ok(None);
        }
        let key = TagKey::draw(&self.derive_secret(), self.group);
        let covered = self
            .plan
            .partners
            .iter()
            .map(|partner| Ok(key.cover(&self.pair_with(partner)?, self.group)));
        Ok(Some(covered.collect::<Result<Vec<_>, Rejection>>()?.into_flattened()))
    }

    /// Returns what this partner stores before it reads its query, given the content of [`TransferStep::TagKey`] and the headers of
    /// all queries.
    ///
    /// # Errors
    /// [`Code::WrongLength`].
    pub fn prepare_answer(
        &self,
        covered: &[u8],
        queries: &[Signed<SubmitHeader>],
    ) -> Result<Answer, Rejection> {
        let own = self
            .plan
            .partners
            .iter()
            .zip(covered.as_chunks().0)
            .find(|(partner, _)| partner.party == *self.own.me);
        let (_, covered) = own
            .ok_or_else(|| Rejection::new(Code::WrongLength, "the key of the tags is cut short"))?;
        Ok(Answer {
            epoch: self.plan.epoch,
            uploads: root_of(queries),
            covered: *covered,
            common: None,
        })
    }

    /// # Errors
    /// [`Code::BadRoster`].
    pub fn uncover_tag_key(&self, answer: &Answer) -> Result<TagKey, Rejection> {
        Ok(TagKey::uncover(&answer.covered, &self.pair_with(self.plan.find_first())?, self.group))
    }

    /// # Errors
    /// [`Code::BadRoster`].
    pub fn derive_reply_keys(&self, answer: &Answer) -> Result<ReplyKeys, Rejection> {
        let others = self.plan.partners.iter().filter(|partner| partner.party != *self.own.me);
        let is_first = self.plan.find_first().party == *self.own.me;
        Ok(ReplyKeys {
            pairs: others.map(|other| self.pair_with(other)).collect::<Result<_, _>>()?,
            queries: answer.uploads.0,
            tags: is_first.then(|| self.uncover_tag_key(answer)).transpose()?,
        })
    }
}

/// What a party has taken from the other side in one attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Answer {
    epoch: Hash,
    /// The root over the signed headers of all queries, or at the label holder of all replies.
    uploads: Hash,
    /// The key of the tags under its pad, which the label holder lacks.
    covered: [u8; 32],
    /// The root of the list of common tags.
    common: Option<Hash>,
}

/// A party's answers in one job. It stores each change before it reads what the change admits.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AnswerRecord {
    answers: Vec<Answer>,
    /// Whether a query has failed its check.
    pub has_failed: bool,
}

impl AnswerRecord {
    #[must_use]
    pub fn find(&self, epoch: &Hash) -> Option<&Answer> {
        self.answers.iter().find(|answer| answer.epoch == *epoch)
    }

    /// Admits the queries or the replies of an attempt.
    ///
    /// # Errors
    /// [`Code::CheckFailed`] after a failed check, and [`Code::LabelUsed`] for other uploads in the same attempt or a third attempt.
    pub fn admit_uploads(&mut self, answer: Answer) -> Result<(), Rejection> {
        let refuse =
            |code, why: &str| Err(Rejection::new(code, format!("{why}; create a new job")));
        match self.find(&answer.epoch) {
            _ if self.has_failed => refuse(
                Code::CheckFailed,
                "a query of the label holder has failed its check in this job",
            ),
            Some(known) if (known.uploads, known.covered) == (answer.uploads, answer.covered) => {
                Ok(())
            }
            Some(_) => {
                refuse(Code::LabelUsed, "this party has answered other messages in this alignment")
            }
            None if self.answers.len() >= MOST_ATTEMPTS => {
                refuse(Code::LabelUsed, "this party has answered in two alignments of this job")
            }
            None => {
                self.answers.push(answer);
                Ok(())
            }
        }
    }

    /// Admits one list of common tags for an attempt. Whether the partner holds all tags of a list is one bit about its rows.
    ///
    /// # Errors
    /// [`Code::LabelUsed`] for a second list.
    pub fn admit_common(&mut self, epoch: &Hash, root: Hash) -> Result<(), Rejection> {
        let answer = self.answers.iter_mut().find(|answer| answer.epoch == *epoch);
        if answer.is_none_or(|answer| *answer.common.get_or_insert(root) == root) {
            return Ok(());
        }
        Err(Rejection::new(
            Code::LabelUsed,
            "a second list of common rows in one alignment; create a new job",
        )
        .blaming(Culprit::Aggregator))
    }
}

#[cfg(test)]
mod tests {
    use quorate_crypto::keys::Identity;
    use quorate_crypto::psi::GroupKeyPart;
    use quorate_crypto::sum::Nonce;

    use super::super::PROTOCOL_ID;
    use super::super::align::tags_header;
    use super::super::attack_tests::{name, spec};
    use super::*;
    use crate::wire::submission::BlobRef;
    use crate::workload::{LabelPrivacy, Workload};

    /// A job of three parties, whose first holds the labels.
    struct Job {
        manifest: Manifest,
        identities: [Identity; 3],
        open: Verified<EpochOpen>,
    }

    impl Job {
        fn new() -> Self {
            let (spec, identities) = (
                spec(&[1, 1, 1], LabelPrivacy::Visible, 1, 8),
                [1, 2, 3].map(|byte| Identity::from_bytes(&[byte; 64])),
            );
            let roster = spec.blocks.iter().zip(&identities).map(|(block, identity)| RosterEntry {
                party: block.party.clone(),
                epoch: 0,
                verify: identity.verify_key(),
                exchange: identity.exchange_key(),
            });
            let (roster, none) = (Vec::from_iter(roster), Hash([0; 32]));
            assert_eq!(roster[0].party, spec.holder);
            let manifest = Manifest::plain(
                name("t"),
                identities[0].verify_key(),
                Vec::new(),
                PROTOCOL_ID,
                Workload::Vertical(spec),
            );
            let open = EpochOpen {
                manifest: manifest.hash(),
                epoch: 0,
                mix: 0,
                align: true,
                roster,
                rows: 0,
                order: none,
                split: (0, 0),
                trained: none,
            };
            Self { open: Signed::sign(open, &identities[0]), manifest, identities }
        }

        fn act_as(&self, party: usize) -> Participant<'_> {
            Participant {
                me: &self.open.roster[party].party,
                identity: &self.identities[party],
                manifest: &self.manifest,
            }
        }

        fn plan(&self, identifiers: u32) -> Result<TransferPlan, Rejection> {
            let commits = [0, 1, 2]
                .map(|party| self.act_as(party).commitment(&self.open.hash(), identifiers));
            TransferPlan::new(&self.manifest, &self.open, commits.iter())
        }
    }

    #[test]
    fn a_step_needs_its_senders_signature_and_its_declared_length() {
        let job = Job::new();
        let (plan, partner) = (job.plan(100).unwrap(), job.act_as(1).me);
        for (step, sender, len) in [
            (TransferStep::Offer(partner), 1, 1),
            (TransferStep::Choices(partner), 1, CHOICES_BYTES as u64),
            (TransferStep::TagKey, 1, 64),
            (TransferStep::Query(partner), 0, count_query_bytes(100)),
            (TransferStep::Reply(partner), 1, count_reply_bytes(100)),
            (TransferStep::Common, 0, 1600),
        ] {
            let judge = |signer: usize, len| {
                let own = Participant { identity: &job.identities[signer], ..job.act_as(sender) };
                let blob = BlobRef { len, root: Hash([0; 32]) };
                let header = tags_header(
                    &own,
                    &job.open.roster[sender],
                    plan.locate(step).0,
                    Nonce([0; 16]),
                    blob,
                );
                plan.find(step, &[header]).map(|found| found.is_some()).map_err(|why| why.code)
            };
            let verdicts = [judge(sender, len), judge(2, len), judge(sender, len + 16)];
            assert_eq!(
                verdicts,
                [Ok(true), Err(Code::BadSignature), Err(Code::WrongLength)],
                "{step:?}"
            );
        }
        assert_eq!(job.plan(u32::MAX).err().map(|why| why.code), Some(Code::TooLarge));
    }

    #[test]
    fn the_label_holder_has_no_key_of_the_partners() {
        let (job, part) = (Job::new(), GroupKeyPart::from_bytes(Secret::new([0; 32])));
        let group = GroupKey::combine(
            &[0; 32],
            &["a", "b"].map(|name| (name, part.commitment(&[0; 32], name), &part)),
        )
        .unwrap();
        let plan = job.plan(100).unwrap();
        let keys = [0, 1, 2].map(|party| TransferKeys {
            own: job.act_as(party),
            plan: &plan,
            group: &group,
        });
        let covered = keys[1].cover_tag_key().unwrap().unwrap();
        // Keys cannot be compared, so each one is shown under the same pad.
        let pair = keys[0].own.pair(&job.open.roster[0], &job.open.roster[1]).unwrap();
        let show = |keys: TransferKeys<'_>| {
            let answer = keys.prepare_answer(&covered, &[]).unwrap();
            keys.uncover_tag_key(&answer).unwrap().cover(&pair, &group)
        };
        assert_eq!(show(keys[1]), show(keys[2]));
        // The holder has all public keys and the group key, but not the partner's secret one.
        let disguised = Participant { identity: &job.identities[0], ..job.act_as(2) };
        assert_ne!(show(TransferKeys { own: disguised, ..keys[2] }), show(keys[2]));
        // Each attempt has other secrets, even under the same group key.
        let later = TransferPlan { epoch: Hash([1; 32]), ..job.plan(100).unwrap() };
        let later = TransferKeys { plan: &later, ..keys[0] };
        assert_ne!(later.derive_secret().expose(), keys[0].derive_secret().expose());
    }

    fn answer(epoch: u8, queries: u8) -> Answer {
        Answer {
            epoch: Hash([epoch; 32]),
            uploads: Hash([queries; 32]),
            covered: [0; 32],
            common: None,
        }
    }

    #[test]
    fn a_partner_answers_one_query_in_each_of_two_attempts_and_none_after_a_failed_check() {
        let mut record = AnswerRecord::default();
        let used = Some(Code::LabelUsed);
        for (epoch, queries, refusal) in
            [(1, 1, None), (1, 1, None), (1, 2, used), (2, 2, None), (3, 3, used), (1, 1, None)]
        {
            let found = record.admit_uploads(answer(epoch, queries)).err();
            assert_eq!(found.map(|why| why.code), refusal, "{epoch}, {queries}");
        }
        record.has_failed = true;
        assert_eq!(record.admit_uploads(answer(1, 1)).unwrap_err().code, Code::CheckFailed);
    }

    #[test]
    fn a_partner_reads_one_list_of_common_tags_in_an_attempt() {
        let mut record =
            AnswerRecord { answers: vec![answer(1, 1), answer(2, 2)], has_failed: false };
        let mut admit =
            |epoch, root| record.admit_common(&Hash([epoch; 32]), Hash([root; 32])).is_ok();
        assert_eq!([admit(1, 7), admit(1, 7), admit(1, 8), admit(2, 8)], [true, true, false, true]);
    }
}
