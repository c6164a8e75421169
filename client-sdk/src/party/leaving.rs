//! A party that cannot take part says so, so that nobody waits for it.

use quorate_crypto::merkle::Hash;
use quorate_protocols::job::JobPackage;
use quorate_protocols::rejection::Code;
use quorate_protocols::round::messages::Leave;
use quorate_protocols::wire::{MAX_MESSAGE_BYTES, decode};

use super::data::NoColumn;
use super::state::AGGREGATOR;
use super::{PartyCore, PartyError, PartyEvent};
use crate::api::Hex32;
use crate::clock::now_ms;
use crate::transport::{Ask, CallError};

impl PartyError {
    /// The code with which the party leaves the job, if starting it again as it is would end alike.
    pub(super) fn parting(&self) -> Option<Code> {
        match self {
            // The newest copy of the store may be taking part.
            Self::Refused(why) if why.code == Code::StoreRolledBack => None,
            Self::Refused(rejection) => Some(rejection.code),
            // That a column is missing others may know, and of all else in a file nothing.
            Self::Training(error) if error.is::<NoColumn>() => Some(Code::DataUnfit),
            Self::Training(_) => Some(Code::PartyLeft),
            Self::SeenAlone { .. } => Some(Code::BelowMinima),
            Self::Repeated { .. } | Self::OtherParties { .. } => Some(Code::LabelReuse),
            // Its owner may still consent.
            Self::RevealingScores(_) | Self::NoConsent { .. } => None,
            // The aggregator has left it out already.
            Self::LeftOut { .. }
            | Self::Config(_)
            | Self::ChangedPin(_)
            | Self::OtherPartysStore(_)
            | Self::NameTaken { .. }
            | Self::Call(_)
            | Self::VoidSum { .. }
            | Self::Ended(_)
            | Self::Engine(_)
            | Self::Bulk(_)
            | Self::Store(_)
            | Self::Bug(_) => None,
        }
    }
}

impl PartyCore {
    /// Passes a run's result on; if it failed for good, the other parties hear of it first.
    pub(super) async fn or_leave<T>(
        &self,
        job: Hash,
        done: Result<T, PartyError>,
    ) -> Result<T, PartyError> {
        let job = Hex32::from(job);
        if let Some(code) = done.as_ref().err().and_then(PartyError::parting) {
            // The run's own error is what counts.
            if let Err(error) = self.leave(&job, code).await {
                tracing::debug!(%job, %error, "the aggregator was not told that this party leaves");
            }
        }
        done
    }

    /// Tells the aggregator, with the patience of one request.
    pub(super) async fn leave(&self, job: &Hex32, code: Code) -> Result<(), PartyError> {
        let package = Ask::get(format!("{}/package", self.job_url(job)));
        let package = self.http.once(AGGREGATOR, &package, MAX_MESSAGE_BYTES).await?;
        let package: JobPackage =
            decode(&package).map_err(|e| CallError::bad_answer(AGGREGATOR, &e))?;
        let certificates = self.certificates_for(&package.manifest)?;
        let (manifest, entry) = (package.manifest.hash(), self.entry.clone());
        let leave = Leave { manifest, entry, certificates, code, at_ms: now_ms() };
        let leave = leave.signed(&self.keys.identity).to_wire();
        let ask = Ask::post(format!("{}/parties", self.job_url(job)), leave);
        match self.http.once(AGGREGATOR, &ask, MAX_MESSAGE_BYTES).await {
            // The job is over.
            Err(error) if error.is(Code::WrongState) => return Ok(()),
            done => done.map(drop)?,
        }
        self.report(&PartyEvent::Left { job: *job, code: code.as_str().to_owned() });
        Ok(())
    }
}
