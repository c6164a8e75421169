//! Implements what a run does if its party's change lacks companions, or if the job continues without the party.

use quorate_protocols::job::Outcome;
use quorate_protocols::machine::Output;
use quorate_protocols::rejection::Code;
use quorate_protocols::round::party::{PartyWork, RoundPartyEvent};
use quorate_protocols::wire::submission::SubmitExtension;

use super::job::JoinedJob;
use crate::error::PartyError;
use crate::event::PartyEvent;
use crate::policy::table_memory::{ABANDONED, CHOICES, GivenTable, TableMemory, refuse};
use crate::store::Batch;

impl JoinedJob<'_> {
    /// What this party says beside the headers of its submissions.
    pub(super) async fn extension(&mut self) -> Result<SubmitExtension, PartyError> {
        let seen_alone = self.policy.is_seen_alone();
        let is_read = self.given.is_none_or(GivenTable::is_read);
        if !is_read && self.manifest.workload.schema().is_some() {
            self.given = GivenTable::load(&self.peers.store, &self.id).await?;
        }
        if !self.machine.has_opened_sum()
            && self.peers.store.get_record(ABANDONED, &self.id).await?.is_some()
        {
            let why = "this party cannot continue the job, because it has given up the job's table; create a new job";
            return Err(PartyError::Config(why.to_owned()));
        }
        Ok(self.given.unwrap_or_default().extension(seen_alone))
    }

    /// Ends the run of a party whose table has changed, if too few others have changed theirs.
    pub(super) async fn check_change(&mut self, memory: &TableMemory) -> Result<(), PartyError> {
        let is_new = self.given.is_some_and(GivenTable::is_new) && !self.machine.has_opened_sum();
        if !is_new || self.policy.is_seen_alone() {
            return Ok(());
        }
        if !self.peers.companions(&self.id).await?.waiting_changes.contains(&self.peers.name) {
            return Ok(());
        }
        // Every authority has given up the earlier attempts, and this one has no ciphertext. Noise must not be drawn again.
        let seals = |output: &_| matches!(output, Output::Work(PartyWork::Seal { .. }));
        if self.machine.requests().iter().any(seals) && self.manifest.privacy.noise().is_none() {
            let round = self.machine.next_round();
            let retrain = RoundPartyEvent::Retrain { round };
            if let Some(rejection) = self.apply(retrain, Batch::new()).await? {
                return Err(rejection.into());
            }
            self.erase_plaintext(round, Batch::new()).await?;
            memory.withdraw().await?;
        }
        Err(refuse(format!(
            "this party has stopped, because its table has changed and too few other parties have large changes: the others \
             could work out the change from two results. Nothing was opened. {CHOICES}"
        )))
    }

    /// Tells the owner if the job has failed for want of changes, and this party has brought none. Its export may be stale.
    pub(super) fn warn_of_same_table(&self, outcome: &Outcome) {
        let is_same = self.given.is_some_and(|given| given.is_read() && !given.is_new());
        if is_same && matches!(outcome, Outcome::Failed(why) if why.code == Code::NoCompanions) {
            let detail = "this party's table counts as unchanged; if it should have new rows, check its export";
            self.peers.report(&PartyEvent::DataNote { detail: detail.to_owned() });
        }
    }

    /// Ends the run of a party that the job continues without, because the results would show its figures.
    pub(super) async fn check_left_out(&self) -> Result<(), PartyError> {
        let has_entered = self.machine.undecided().is_some() || self.machine.next_round() > 0;
        let may_be = self.given.is_some() && !self.machine.has_opened_sum() && has_entered;
        if !may_be || self.policy.is_seen_alone() {
            return Ok(());
        }
        let status = self.peers.status(&self.hash).await?;
        let code = Code::NoCompanions.as_str();
        if status.left.iter().any(|left| left.party == self.peers.name && left.code == code) {
            return Err(PartyError::LeftOut { title: status.title });
        }
        Ok(())
    }
}
