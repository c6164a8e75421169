//! Values that this party gave to another job before. Sums over them with other members would show them
//! by subtraction, so they enter no second sum. Two cases need none:
//!
//! - nothing was opened over them, and never will be: every authority says so by an abort certificate;
//! - an earlier training opened their sum in the same round. If the other parties come to the same
//!   result, that sum is taken over, unless this job proves its bound.

use quorate_crypto::merkle::Hash;
use quorate_protocols::round::messages::ResultRecord;
use quorate_protocols::round::party::PartyJob;
use quorate_protocols::stored::Stored as _;
use quorate_protocols::wire::{Signed, decode};
use quorate_protocols::workload::Purpose;

use super::Policy;
use crate::error::PartyError;
use crate::numbers::VectorDigest;
use crate::peers::Peers;
use crate::peers::discovery::was_never_opened;
use crate::records::{MACHINE, RESULT};
use crate::store::{Batch, StoreError};

/// Where a plaintext was first given, by its root, and a vector also by its numbers; kept for good.
pub(crate) const PLAINTEXT: &str = "plaintext";
/// The name of the numbers behind a vector's plaintext, by its root; kept for good.
pub(crate) const NUMBERS: &str = "numbers";
/// The root of a training's plaintext, by job and round; kept for good.
const ROUND_PLAINTEXT: &str = "round-plaintext";

/// Job and round in which a plaintext was first given.
struct FirstUse {
    job: String,
    /// Not known of jobs that the first version ran.
    round: Option<u32>,
}

impl FirstUse {
    fn to_record(&self) -> Vec<u8> {
        match self.round {
            Some(round) => format!("{}/{round}", self.job).into_bytes(),
            None => self.job.clone().into_bytes(),
        }
    }

    fn from_record(record: Vec<u8>) -> Result<Self, StoreError> {
        let text = String::from_utf8(record).map_err(|_| StoreError::BadNumber)?;
        let Some((job, round)) = text.split_once('/') else {
            return Ok(Self { job: text, round: None });
        };
        let round = round.parse().map_err(|_| StoreError::BadNumber)?;
        Ok(Self { job: job.to_owned(), round: Some(round) })
    }
}

/// What became of a plaintext that was given to another job.
enum EarlierUse {
    /// Nothing was opened over it. The write ends what that job may be about to do with it: the machine's next
    /// commit there finds another version.
    Unopened(Batch),
    /// This result of the same round holds its sum.
    Summed(Signed<ResultRecord>),
    /// Its sum may be known, or may become so.
    Unknown,
}

/// What a round may do with its plaintext.
pub(crate) enum Use {
    /// Encrypt it, with these writes beside it.
    Submit(Batch),
    /// Name the earlier result.
    Name(Signed<ResultRecord>),
    /// Nothing: it was given to this job.
    Refuse(String),
}

/// The guard of one job.
pub(crate) struct ReuseGuard<'a> {
    pub(crate) peers: &'a Peers,
    pub(crate) policy: &'a Policy,
    pub(crate) machine: &'a PartyJob,
    pub(crate) id: &'a str,
    /// Whether the authorities compare the tables behind the sums, so that no plaintext need be known again.
    ///
    /// # Security
    /// Whether a table yields the same plaintext as before depends on what a job asks, so a refusal would name a row's holder.
    pub(crate) has_compared_tables: bool,
}

impl ReuseGuard<'_> {
    /// Looks up what may be done with this round's plaintext, which is known by its root and where possible by its numbers.
    /// One that is `empty` has nothing that two sums could show.
    pub(crate) async fn may_submit(
        &self,
        round: u32,
        (root, numbers): (&str, Option<VectorDigest>),
        empty: bool,
    ) -> Result<Use, PartyError> {
        let store = &self.peers.store;
        let this = FirstUse { job: self.id.to_owned(), round: Some(round) };
        if self.has_compared_tables {
            // One record for each draw of noise shows an auditor that no round had two.
            return Ok(Use::Submit(match self.machine.manifest().privacy.noise() {
                Some(_) => Batch::new().put_record(PLAINTEXT, root, this.to_record()),
                None => Batch::new(),
            }));
        }
        // The same numbers under another encoding are the same.
        let name = numbers.map_or_else(|| root.to_owned(), |numbers| numbers.to_string());
        let mut batch = Batch::new();
        if numbers.is_some() {
            batch = batch.put_record(NUMBERS, root, name.clone().into_bytes());
        }
        let given = |batch: Batch| {
            let batch = batch.put_record(PLAINTEXT, root, this.to_record());
            batch.put_record(PLAINTEXT, &name, this.to_record())
        };
        // The same plaintext again in one training is sent again; of a plain sum the machine refuses it.
        let trains = self.machine.manifest().workload.purpose(round) != Some(Purpose::Sum);
        if trains {
            let key = format!("{}/{round:010}", self.id);
            batch = batch.put_record(ROUND_PLAINTEXT, &key, root.as_bytes().to_vec());
        }
        // Earlier versions knew a plaintext only by its root.
        let known = store.get_records(&[(PLAINTEXT, &name), (PLAINTEXT, root)]).await?;
        let Some(before) = known.into_iter().flatten().next() else {
            if trains && empty {
                return Ok(Use::Submit(given(batch)));
            }
            // Of two jobs at a time one is first.
            if numbers.is_some() {
                batch = batch.put_record(PLAINTEXT, root, this.to_record());
            }
            return Ok(Use::Submit(batch.insert_new_record(PLAINTEXT, &name, this.to_record())));
        };
        let before = FirstUse::from_record(before)?;
        if before.job == this.job {
            return Ok(Use::Submit(batch));
        }
        if self.policy.rules().allow_reuse {
            return Ok(Use::Submit(given(batch)));
        }
        let (found, same_question) = self.before(&before, round, root).await?;
        // Whether the values are those of before must not be seen where the question is another one: of several, one
        // changes them only at parties that have such rows. So what follows from a table may be given again, but for its
        // moments: all parties take over the sum of those. A vector is the same whatever is asked, and only zeros have
        // nothing that two sums could show.
        let is_moments = self.machine.manifest().workload.purpose(round) == Some(Purpose::Moments);
        let has_table = self.machine.manifest().workload.schema().is_some();
        let is_free = trains && (empty || has_table && !is_moments);
        Ok(match found {
            EarlierUse::Unopened(claim) => Use::Submit(given(batch.and(claim))),
            // Parties without rows do as the others.
            EarlierUse::Summed(record) if is_moments && self.machine.takes_over() => {
                Use::Name(record)
            }
            _ if is_free && !same_question => Use::Submit(given(batch)),
            EarlierUse::Summed(record) if trains && self.machine.takes_over() => Use::Name(record),
            _ if empty && trains => Use::Submit(batch),
            EarlierUse::Summed(_) | EarlierUse::Unknown => Use::Refuse(before.job),
        })
    }

    /// The job that has taken over this round's plaintext since it was stored here: that one was not opened by then,
    /// and with a further attempt here there could be two sums over it.
    pub(crate) async fn given_away(&self, root: &Hash) -> Result<Option<String>, PartyError> {
        if self.has_compared_tables {
            return Ok(None);
        }
        let (store, root) = (&self.peers.store, root.to_string());
        let numbers = store.get_record(NUMBERS, &root).await?;
        let name = numbers.and_then(|numbers| String::from_utf8(numbers).ok()).unwrap_or(root);
        let owner = store.get_record(PLAINTEXT, &name).await?;
        let Some(owner) = owner.filter(|_| !self.policy.rules().allow_reuse) else {
            return Ok(None);
        };
        let owner = FirstUse::from_record(owner)?.job;
        Ok((owner != self.id).then_some(owner))
    }

    /// What became of a plaintext, and whether the job that has it asks the same as this one.
    async fn before(
        &self,
        given: &FirstUse,
        round: u32,
        root: &str,
    ) -> Result<(EarlierUse, bool), PartyError> {
        let (store, job) = (&self.peers.store, &given.job);
        let Some((version, state)) = store.load_machine(MACHINE, job).await? else {
            return Ok((EarlierUse::Unknown, false));
        };
        let machine = PartyJob::from_state(&state)?;
        let manifest = machine.manifest();
        let same_question = manifest.workload == self.machine.manifest().workload;
        let place = format!("{job}/{round:010}");
        if let Some(record) = store.get_record(RESULT, &place).await? {
            let same = match store.get_record(ROUND_PLAINTEXT, &place).await? {
                Some(known) => known == root.as_bytes(),
                // Of a job that the first version ran: means and variances have one round.
                None => manifest.workload.purpose(round) == Some(Purpose::Moments),
            };
            let record: Signed<ResultRecord> = decode(&record)?;
            if same && record.peek()?.members.contains(&self.peers.name) {
                return Ok((EarlierUse::Summed(record), same_question));
            }
        }
        // The round that has no result is the only one it was given to.
        let unopened = machine.undecided().filter(|(last, _)| given.round.unwrap_or(0) == *last);
        match unopened {
            Some(attempt) if was_never_opened(self.peers, manifest, attempt).await? => {
                let claim = Batch::new().put_machine(MACHINE, job, version, state);
                Ok((EarlierUse::Unopened(claim), same_question))
            }
            _ => Ok((EarlierUse::Unknown, same_question)),
        }
    }
}
