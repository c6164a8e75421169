//! Implements a party's exchange of [positions](quorate_protocols::internal::StorePosition) with one
//! authority.
//!
//! # Security
//! The requests go to the authority directly, so that the aggregator cannot withhold the evidence.

use bytes::Bytes;
use quorate_protocols::machine::AuditEvent;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::wire::{MAX_MESSAGE_BYTES, Name, decode};
use quorate_runtime::internal::{PositionCounter, StoredForest, close_limits, is_behind};

use crate::backoff::Backoff;
use crate::error::PartyError;
use crate::machine::log_line;
use crate::records::{DATED_ANEW, list_job_ids};
use crate::store::{Batch, Store, StoreError};
use crate::transport::{Ask, CallError, Transport};

/// Retries of a request that does not wait. If the last position of a job is lost, an older copy goes unnoticed.
const RETRIES: u32 = 3;

/// Fails if an authority has proved that the store is an older copy.
pub(crate) async fn reject_behind(store: &Store) -> Result<(), PartyError> {
    if !is_behind(store).await? {
        return Ok(());
    }
    let dir = store.dir().display();
    let why = format!(
        "{dir} is an older copy of this party's store. It has forgotten later jobs, so it could give \
         the same numbers to a second sum. Use the newest copy. If that is lost, run `quorate key \
         rotate --store {dir}`, and do not repeat the numbers of those jobs"
    );
    Err(Rejection::new(Code::StoreRolledBack, why).into())
}

/// Closes the budgets and counts of a store that cannot prove itself current, retires its forests,
/// and makes its tables count as changed. Returns the audit event, which the caller commits with its own reaction.
pub(crate) async fn close_store(
    store: &Store,
    party: &Name,
    why: &str,
) -> Result<Batch, StoreError> {
    close_limits(store).await?;
    let forests = StoredForest::list(store, "").await?.into_iter();
    let retired =
        forests.fold(Batch::new(), |batch, forest| batch.and(forest.retire(party.as_str())));
    Ok(retired.and(doubt_new_column(store).await?).fact(log_line(
        "",
        party.as_str(),
        &AuditEvent::job("store.restored", why),
    )))
}

pub(crate) struct PositionExchange<'a> {
    pub(crate) party: &'a Name,
    pub(crate) counter: PositionCounter<'a>,
    pub(crate) http: &'a Transport,
    /// The authority's address.
    pub(crate) url: &'a str,
    /// Whether a request waits for an authority that is away.
    pub(crate) waits: bool,
}

impl PositionExchange<'_> {
    fn name_peer(&self) -> String {
        format!("authority {}", self.counter.holder)
    }

    async fn retry_briefly(&self, peer: &str, ask: &Ask) -> Result<Bytes, CallError> {
        let (mut backoff, mut retries) = (Backoff::new(), 0..RETRIES);
        loop {
            match self.http.once(peer, ask, MAX_MESSAGE_BYTES).await {
                Err(error) if error.is_transient() && retries.next().is_some() => {}
                answer => return answer,
            }
            backoff.wait().await;
        }
    }

    async fn post(&self, body: Vec<u8>) -> Result<Option<Bytes>, CallError> {
        let (peer, ask) = (self.name_peer(), Ask::post(format!("{}/v1/positions", self.url), body));
        let answer = match self.waits {
            true => self.http.insist(&peer, &ask, MAX_MESSAGE_BYTES).await,
            false => self.retry_briefly(&peer, &ask).await,
        };
        match answer {
            // An authority that rejects this party releases none of its sums.
            Err(CallError::Refused { status: 401 | 403, .. }) => Ok(None),
            answer => answer.map(Some),
        }
    }

    /// Presents the authority's `checkpoints`, and records it if the party's own store is behind.
    /// Returns whether the authority admits this party.
    pub(crate) async fn compare(&self, checkpoints: Vec<String>) -> Result<bool, PartyError> {
        let Some(answer) = self.post(self.counter.ask(checkpoints)).await? else {
            return Ok(false);
        };
        let answer = decode(&answer).map_err(|e| CallError::bad_answer(&self.name_peer(), &e))?;
        let store = self.counter.store;
        if let Some(behind) = self.counter.compare(&answer).await?
            && !is_behind(store).await?
        {
            let why = format!("{} holds a later position", self.name_peer());
            store.commit(behind.and(close_store(store, self.party, &why).await?)).await?;
        }
        Ok(true)
    }

    /// Compares both stores, and then leaves a new position with the authority.
    pub(crate) async fn advance(&self, checkpoints: Vec<String>) -> Result<(), PartyError> {
        let is_admitted = self.compare(checkpoints).await?;
        reject_behind(self.counter.store).await?;
        if is_admitted {
            self.post(self.counter.advance().await?).await?;
        }
        Ok(())
    }
}

/// Returns the write that closes all months of a restored store, if it has had no job since its column of dates changed. The
/// owner may then have changed the column in the copy, which did not know of the jobs that had paid.
async fn doubt_new_column(store: &Store) -> Result<Batch, StoreError> {
    let jobs = list_job_ids(store).await?.len().to_string();
    Ok(match store.get_record(DATED_ANEW, "").await? {
        Some(before) if before == jobs.as_bytes() => {
            Batch::new().put_record(DATED_ANEW, "", Vec::new())
        }
        _ => Batch::new(),
    })
}
