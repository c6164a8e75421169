//! Knows and calls the services. This is the lowest floor: nothing here judges a job or reads a table.
//!
//! [`meeting`] makes the [`Peers`] from the pins and keys in the store, and [`running_jobs`] accompanies each job.

pub(crate) mod authorities;
pub(crate) mod cosigning;
pub(crate) mod discovery;
pub(crate) mod finished_jobs;
pub(crate) mod forest_notice;
mod forgetting;
pub mod joining;
pub mod keys;
mod known_jobs;
pub(crate) mod leaving;
pub(crate) mod log_records;
pub(crate) mod meeting;
pub(crate) mod package;
pub(crate) mod positions;
pub(crate) mod retiring;
pub(crate) mod running_jobs;
pub(crate) mod tag_keys;
pub(crate) mod trusted;
mod waiting;

use std::sync::{Arc, PoisonError};

use bytes::Bytes;
use quorate_crypto::keys::VerifyKey;
use quorate_protocols::enrol::Enrolled;
use quorate_protocols::job::{Manifest, RosterEntry};
use quorate_protocols::round::messages::{Message, Receipt, SubmitHeader};
use quorate_protocols::wire::{MAX_MESSAGE_BYTES, Name, Signed};

use self::finished_jobs::FinishedJobs;
use self::running_jobs::RunningJobs;
use self::tag_keys::TagKeys;
use self::trusted::{Trusted, TrustedAuthorities};
use crate::api::{Hex32, JobCompanions, JobStatus, MAX_JSON_BYTES, from_json};
use crate::blob::{BlobReader, Transfer, upload};
use crate::error::PartyError;
use crate::event::PartyEvent;
use crate::identity::StoredIdentity;
use crate::log_throttle::LogThrottle;
use crate::store::Store;
use crate::transport::{Ask, CallError, Transport};

pub(crate) const AGGREGATOR: &str = "the aggregator";

/// Few attempts per request: between them the run looks whether the attempt is still open.
pub(crate) fn quick() -> Transfer {
    Transfer { attempts: 3, ..Transfer::default() }
}

/// What became of a call; whoever made it decides whether to make it again.
pub(crate) enum CallReply<T> {
    /// It was answered.
    Taken(T),
    /// It is refused, and will be: the next view tells more.
    Refused,
    /// Nobody answered.
    Later,
}

/// A party among its services: who it is, who they are, and how it calls them.
pub(crate) struct Peers {
    pub(crate) store: Store,
    pub(crate) http: Transport,
    pub(crate) name: Name,
    pub(crate) keys: StoredIdentity,
    pub(crate) entry: RosterEntry,
    pub(crate) tenant: Name,
    pub(crate) aggregator_url: String,
    pub(crate) aggregator: VerifyKey,
    pub(crate) events: Arc<LogThrottle>,
    pub(crate) finished: FinishedJobs,
    pub(crate) running: RunningJobs,
    authorities: TrustedAuthorities,
    tag_keys: TagKeys,
    /// Held during an exchange, so that two jobs cannot cosign different successors of one checkpoint.
    cosigning: tokio::sync::Mutex<()>,
    /// The job whose package was fetched last, and that package. Joining reads it three times, and it never changes.
    last_package: tokio::sync::Mutex<Option<(Hex32, Bytes)>>,
}

impl Peers {
    pub(crate) fn report(&self, event: &PartyEvent) {
        self.events.say(event);
    }

    pub(crate) fn job_url(&self, job: &Hex32) -> String {
        format!("{}/v1/jobs/{job}", self.aggregator_url)
    }

    /// Where a job stands, in one attempt.
    pub(crate) async fn status(&self, job: &Hex32) -> Result<JobStatus, PartyError> {
        let peer = "the aggregator";
        let answer = self.http.once(peer, &Ask::get(self.job_url(job)), MAX_JSON_BYTES).await?;
        Ok(from_json(&answer).map_err(|e| CallError::bad_answer(peer, &e))?)
    }

    /// The parties whose changes lack companions, and those that the latest sum lacks.
    pub(crate) async fn companions(&self, job: &str) -> Result<JobCompanions, PartyError> {
        let ask = Ask::get(format!("{}/v1/jobs/{job}/companions", self.aggregator_url));
        let answer = self.http.insist(AGGREGATOR, &ask, MAX_JSON_BYTES).await?;
        Ok(from_json(&answer).map_err(|e| CallError::bad_answer(AGGREGATOR, &e))?)
    }

    pub(crate) fn trusted(&self) -> Arc<Trusted> {
        Arc::clone(&self.authorities.now.read().unwrap_or_else(PoisonError::into_inner))
    }

    /// Every authority's certificate of this party's keys, in manifest order.
    pub(crate) fn certificates_for(
        &self,
        manifest: &Manifest,
    ) -> Result<Vec<Signed<Enrolled>>, PartyError> {
        let trusted = self.trusted();
        let certificates = manifest.authorities.iter().map(|authority| {
            trusted.certificate(authority).cloned().ok_or_else(|| {
                PartyError::Config(format!("not enrolled at authority {}", authority.name))
            })
        });
        certificates.collect()
    }

    /// Sends a message to a route of a job, once.
    pub(crate) async fn tell(
        &self,
        job: &Hex32,
        route: &str,
        message: Vec<u8>,
    ) -> Result<CallReply<Bytes>, PartyError> {
        let ask = Ask::post(format!("{}/{route}", self.job_url(job)), message);
        self.reply(self.http.once(AGGREGATOR, &ask, MAX_MESSAGE_BYTES).await)
    }

    /// As [`Peers::tell`], and again for as long as nobody answers and this party is patient.
    pub(crate) async fn insist(
        &self,
        job: &Hex32,
        route: &str,
        message: Vec<u8>,
    ) -> Result<CallReply<Bytes>, PartyError> {
        let ask = Ask::post(format!("{}/{route}", self.job_url(job)), message);
        self.reply(self.http.insist(AGGREGATOR, &ask, MAX_MESSAGE_BYTES).await)
    }

    /// Uploads an object under its signed header, and returns the receipt.
    pub(crate) async fn upload(
        &self,
        job: &Hex32,
        header: &Signed<SubmitHeader>,
        object: &BlobReader,
    ) -> Result<CallReply<Signed<Receipt>>, PartyError> {
        let fields = header.peek()?;
        let (label, party) = (Hex32::from(fields.label), &fields.party);
        let url = format!("{}/submissions/{label}/{party}", self.job_url(job));
        let sent = upload(self.http.connections(), &url, &header.to_wire(), object, &quick()).await;
        let sent = match sent {
            Ok(answer) => Ok(answer),
            Err(error) => Err(CallError::of_bulk(AGGREGATOR, error)?),
        };
        match self.reply(sent)? {
            CallReply::Taken(answer) => match Message::from_wire(&answer)? {
                Message::Receipt(receipt) => Ok(CallReply::Taken(receipt)),
                _ => {
                    let why = "no receipt".to_owned();
                    Err(CallError::BadAnswer { peer: AGGREGATOR.to_owned(), why }.into())
                }
            },
            CallReply::Refused => Ok(CallReply::Refused),
            CallReply::Later => Ok(CallReply::Later),
        }
    }

    /// Reports why a call was not taken.
    fn reply<T>(&self, sent: Result<T, CallError>) -> Result<CallReply<T>, PartyError> {
        match sent {
            Ok(answer) => Ok(CallReply::Taken(answer)),
            Err(CallError::Refused { problem, .. }) => {
                let (code, detail) = (problem.code, problem.detail);
                self.report(&PartyEvent::Refused { code, detail });
                Ok(CallReply::Refused)
            }
            Err(error) if error.is_transient() => {
                self.report(&PartyEvent::Waiting { why: error.to_string() });
                Ok(CallReply::Later)
            }
            Err(error) => Err(error.into()),
        }
    }
}
