//! Implements what a run does with numbers that its party has given before.

use quorate_protocols::job::Manifest;
use quorate_protocols::machine::AuditEvent;
use quorate_protocols::model::ModelState;
use quorate_protocols::rejection::Code;
use quorate_protocols::round::messages::{Message, ResultRecord};
use quorate_protocols::round::party::RoundPartyEvent;
use quorate_protocols::wire::{MAX_MESSAGE_BYTES, Signed};
use quorate_protocols::workload::Purpose;

use super::job::JoinedJob;
use super::training::plaintext;
use crate::api::Hex32;
use crate::clock::os_rng;
use crate::error::PartyError;
use crate::input::trainer::LocalTraining;
use crate::machine::log_line;
use crate::peers::AGGREGATOR;
use crate::policy::Policy;
use crate::policy::reuse_guard::PLAINTEXT;
use crate::records::RESULT;
use crate::store::{Batch, StoreError};
use crate::transport::{Ask, CallError};

impl JoinedJob<'_> {
    /// Says that an earlier job has summed this round's values, and erases them.
    pub(super) async fn name_earlier(
        &mut self,
        round: u32,
        record: Signed<ResultRecord>,
    ) -> Result<(), PartyError> {
        if let Some(rejection) =
            self.apply(RoundPartyEvent::Summed { round, record }, Batch::new()).await?
        {
            return Err(rejection.into());
        }
        self.erase_plaintext(round, Batch::new()).await
    }

    /// Sends what [`RoundPartyEvent::Summed`] left, for as long as the others are waited for.
    pub(super) async fn send_summed(&mut self, summed: &Message) -> Result<bool, PartyError> {
        let tag = self.vouch().await?.map(|tag| format!("?tag={}", hex::encode(tag.to_bytes())));
        let url = format!("{}/parties{}", self.peers.job_url(&self.hash), tag.unwrap_or_default());
        let ask = Ask::post(url, summed.to_wire());
        match self.peers.http.insist(AGGREGATOR, &ask, MAX_MESSAGE_BYTES).await {
            // The attempt is over: a result or the next one will tell.
            Err(error) if error.is(Code::Late) || error.is(Code::WrongState) => Ok(false),
            Err(CallError::Refused { .. }) => {
                let job = self.machine.earlier().map(|earlier| earlier.manifest.to_string());
                Err(self.repeated(self.machine.next_round(), job.unwrap_or_default()).await?)
            }
            done => Ok(done.map(|_| false)?),
        }
    }

    /// Why the plaintext is not contributed, given what was found of it; erases it.
    pub(super) async fn repeated(
        &self,
        round: u32,
        before: String,
    ) -> Result<PartyError, PartyError> {
        let note = format!("round {round}: the plaintext was given to job {before}");
        let audit_event = AuditEvent::job("plaintext.repeated", note);
        let audit_event = log_line(&self.id, self.peers.name.as_str(), &audit_event);
        self.erase_plaintext(round, Batch::new().fact(audit_event)).await?;
        Ok(PartyError::Repeated { round, before })
    }
}

/// Returns the job whose sums already hold the vector that `trainer` would contribute in `round`.
pub(crate) async fn find_earlier_sum(
    policy: &Policy,
    manifest: &Manifest,
    round: u32,
    trainer: &mut dyn LocalTraining,
) -> Result<Option<Hex32>, PartyError> {
    let sums = manifest.workload.purpose(round) == Some(Purpose::Sum);
    // Weaker noise hides no vector that is given twice.
    if !sums || manifest.hides_records() || policy.rules().allow_reuse {
        return Ok(None);
    }
    let model = ModelState::of_job(manifest);
    let made = plaintext(trainer, (manifest, round), &model, &mut os_rng());
    let (root, numbers) = made.map_err(PartyError::Training)?.identify();
    let store = &policy.store;
    let mut before = None;
    // An earlier version knew a vector by its bytes.
    for name in numbers.iter().map(ToString::to_string).chain([root.to_string()]) {
        if before.is_none() {
            before = store.get_record(PLAINTEXT, &name).await?;
        }
    }
    let Some(before) = before else { return Ok(None) };
    let before = String::from_utf8(before).map_err(|_| StoreError::BadNumber)?;
    // The record may name the round after the job.
    let before = before.split('/').next().unwrap_or_default();
    // What was never opened may be given again, as the run finds out.
    let opened = !store.list_keys(RESULT, &format!("{before}/")).await?.is_empty();
    let other = before != manifest.hash().to_string();
    Ok(before.parse().ok().filter(|_| opened && other))
}
