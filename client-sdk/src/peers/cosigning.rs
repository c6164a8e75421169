//! Cosigns the [logs](quorate_protocols::tlog) of all services while a party takes part in a job.
//!
//! The exchanges run beside the job, so no round waits for them. There is one after a new result, at most every [`INTERVAL`],
//! and one when the job has ended or the party leaves it.
//!
//! Positions go to the authorities at the same moments, before the job, and before the first upload.
//!
//! # Security
//! Only results, the end of the job and a departure trigger an exchange. The aggregator sees all three anyway, so the timing
//! reveals nothing further about the party's data.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use quorate_crypto::keys::VerifyKey;
use quorate_crypto::merkle::Hash;
use quorate_protocols::internal::cosign_for_job;
use quorate_protocols::job::{MAX_AUTHORITIES, RosterEntry};
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::messages::ResultRecord;
use quorate_protocols::round::party::PartyJob;
use quorate_protocols::tlog::cosigner::{CosignError, KnownLog, cosign};
use quorate_protocols::tlog::exchange::{
    AGGREGATOR_LOG, CheckpointQuery, LogUpdate, PartyCosignatures, ReleaseCheck,
};
use quorate_protocols::tlog::note::{CheckpointNote, NoteKey, has_gap, parse_origin};
use quorate_protocols::wire::{Name, Signed, decode, encode};
use quorate_runtime::internal::PositionCounter;
use tokio::time::{sleep, timeout};

use super::authorities::meet_authorities;
use super::finished_jobs::only_fetches;
use super::log_records::{CHECKPOINT, CosignerRoster, DURING, LOG_KEY, ROSTER, UNLOGGED};
use super::positions::PositionExchange;
use super::waiting::report_waits;
use super::{AGGREGATOR, Peers};
use crate::api::{MAX_JSON_BYTES, from_json};
use crate::clock::now_ms;
use crate::error::PartyError;
use crate::event::PartyEvent;
use crate::host::Host;
use crate::records::{MACHINE, RESULT, has_finished};
use crate::store::{Batch, StoreError};
use crate::transport::{Ask, CallError};

/// The shortest time between two exchanges during a job.
const INTERVAL: Duration = Duration::from_secs(5);
/// The longest time for one exchange. If the owner requires proofs, the last one may take longer by the party's time for retries.
const PATIENCE: Duration = Duration::from_secs(10);
/// The time after which the party reports that it waits for the last exchange.
const SILENCE: Duration = Duration::from_secs(2);
/// The time between two exchanges at the end of a job.
const RETRY: Duration = Duration::from_millis(500);
/// The lines of a cosigned checkpoint: origin, size, root, an empty line, and two signatures.
const NOTE_LINES: usize = 6;
/// The number of exchanges in a row that may lack a proof if the owner requires cosigned logs.
const MOST_MISSES: u32 = 3;

/// The exchanges of one job.
struct JobCosigner<'a> {
    peers: &'a Peers,
    job: Hash,
    /// The first round whose result no exchange has covered.
    next_round: u32,
    /// The invited parties, once every authority's log has confirmed them.
    roster: Option<Vec<RosterEntry>>,
    /// The size of each log that a quorum still has to cosign, by origin.
    awaited: BTreeMap<String, u64>,
    /// The checkpoints that the party had cosigned when it began, by origin.
    before: BTreeMap<String, String>,
    /// Whether an authority showed no log in the previous exchange.
    lacks_authority: bool,
    misses: u32,
    /// Whether the owner requires cosigned logs.
    is_required: bool,
    /// Reading a finished job again leaves no position, so a copy of the store can do that harmlessly.
    may_contribute: bool,
}

/// Returns the last cosigned checkpoint of each log, by origin.
async fn read_cosigned(peers: &Peers) -> Result<BTreeMap<String, String>, StoreError> {
    let records = peers.store.list_newest_records(CHECKPOINT).await?.into_iter();
    Ok(records.map(|(origin, note)| (origin, String::from_utf8_lossy(&note).into())).collect())
}

/// Exchanges positions with every authority, so that a store which is behind stops. `known` are
/// the cosigned checkpoints.
async fn exchange_positions(
    peers: &Peers,
    known: &BTreeMap<String, String>,
    waits: bool,
) -> Vec<Result<(), PartyError>> {
    let (trusted, mut exchanges) = (peers.trusted(), Vec::new());
    for authority in &trusted.authorities {
        let (url, holder) = (authority.url.as_str(), &authority.key.name);
        let is_own = |origin: &str| parse_origin(origin).is_some_and(|(_, own)| own == *holder);
        let own = known.iter().filter(|(origin, _)| is_own(origin));
        let checkpoints = Vec::from_iter(own.map(|(_, note)| note.clone()));
        let counter = PositionCounter { store: &peers.store, keys: &peers.keys.identity, holder };
        let exchange =
            PositionExchange { party: &peers.name, counter, http: &peers.http, url, waits };
        exchanges.push(async move { exchange.advance(checkpoints).await });
    }
    join_all(exchanges).await
}

/// Leaves a position with the authorities that answer. Fails only if the party's store is behind.
pub(crate) async fn leave_positions(peers: &Peers) -> Result<(), PartyError> {
    let none = BTreeMap::new();
    let ended = timeout(PATIENCE, Box::pin(exchange_positions(peers, &none, false))).await;
    let mut ended = ended.into_iter().flatten();
    ended.find(|own| matches!(own, Err(PartyError::Refused(_)))).unwrap_or(Ok(()))
}

/// Runs `work` on a job as [`report_waits`] does, and cosigns the logs meanwhile.
pub(super) async fn cosign_during<T>(
    peers: &Peers,
    job: Hash,
    is_required: bool,
    work: impl Future<Output = Result<T, PartyError>>,
) -> Result<T, PartyError> {
    let only_fetches = only_fetches(peers, &job.into()).await?;
    if !only_fetches {
        meet_authorities(peers).await?;
    }
    let mut cosigner = JobCosigner {
        peers,
        job,
        next_round: 0,
        roster: None,
        awaited: BTreeMap::new(),
        before: read_cosigned(peers).await?,
        lacks_authority: false,
        misses: 0,
        is_required,
        may_contribute: !only_fetches && !has_finished(&peers.store, &job.to_string()).await?,
    };
    if cosigner.may_contribute {
        for exchanged in Box::pin(exchange_positions(peers, &cosigner.before, true)).await {
            exchanged?;
        }
    }
    let done = tokio::select! {
        biased;
        done = report_waits(peers, job, work) => done,
        error = Box::pin(cosigner.follow()) => return Err(error),
    };
    // After any other error, the party can start again and cosign then.
    let has_ended = matches!(done, Ok(_) | Err(PartyError::Ended(_)));
    let is_leaving = done.as_ref().err().and_then(PartyError::parting).is_some();
    if !(has_ended || (is_leaving && cosigner.has_result(0).await)) {
        return done;
    }
    let mut last = Box::pin(cosigner.finish());
    let exchanged = match timeout(SILENCE, &mut last).await {
        Ok(exchanged) => exchanged,
        Err(_) => {
            peers.report(&PartyEvent::Waiting { why: "cosigning the services' logs".to_owned() });
            last.await
        }
    };
    match exchanged {
        // Only a fork matters more than the error with which the party leaves anyway.
        Err(PartyError::Refused(why)) if why.code == Code::LogUnseen && done.is_err() => {
            tracing::warn!(%job, "the services' logs are not confirmed");
            done
        }
        other => other.and(done),
    }
}

impl JobCosigner<'_> {
    async fn leave_positions(&self) -> Result<(), PartyError> {
        if self.may_contribute { leave_positions(self.peers).await } else { Ok(()) }
    }

    fn result_key(&self, round: u32) -> String {
        crate::records::result_key(&self.job, round)
    }

    async fn has_result(&self, round: u32) -> bool {
        matches!(self.peers.store.get_record(RESULT, &self.result_key(round)).await, Ok(Some(_)))
    }

    /// Cosigns after new results. Returns only if the party must leave the job.
    async fn follow(&mut self) -> PartyError {
        loop {
            sleep(INTERVAL).await;
            if !self.has_result(self.next_round).await {
                continue;
            }
            let left = self.leave_positions().await;
            if let Err(error) = self.exchange(false).await.and(left) {
                return error;
            }
        }
    }

    /// Cosigns the end of the job. If the owner requires proofs, it retries, because a short job has no other exchange.
    async fn finish(&mut self) -> Result<(), PartyError> {
        self.leave_positions().await?;
        // The first exchange cosigns the services that answer, and only a second one waits for the others.
        self.lacks_authority = false;
        // The party already knows that an authority of a job that it only fetches is away.
        let mut has_waited = self.peers.finished.contains(&self.job.into());
        loop {
            let before = self.misses;
            self.exchange(true).await?;
            if self.lacks_authority && !has_waited {
                has_waited = true;
                continue;
            }
            if !self.is_required || self.misses <= before || self.next_round == 0 {
                return Ok(());
            }
            sleep(RETRY).await;
        }
    }

    /// Runs one exchange. Fails only if a log is forked, or if the owner requires what is missing.
    async fn exchange(&mut self, is_last: bool) -> Result<(), PartyError> {
        let is_required = self.is_required;
        // The other parties may not have cosigned the end of the job yet.
        let wants_quorum = is_required && !is_last;
        let patience = if is_last && is_required {
            PATIENCE.saturating_add(self.peers.http.patience())
        } else {
            PATIENCE
        };
        let why = match timeout(patience, self.try_exchange(wants_quorum, is_last)).await {
            Ok(Ok(None)) => {
                self.misses = 0;
                return Ok(());
            }
            Ok(Err(PartyError::Refused(fork))) if fork.code == Code::LogForked => {
                return Err(fork.into());
            }
            // A job that ended early may not know this party.
            Ok(Err(PartyError::Call(CallError::Refused { status: 403 | 404, .. })))
                if !is_required =>
            {
                return Ok(());
            }
            Ok(Ok(Some(why))) => why,
            Ok(Err(error)) => error.to_string(),
            Err(_) => format!("the aggregator did not answer within {} s", patience.as_secs()),
        };
        self.misses += 1;
        if is_required && self.misses >= MOST_MISSES {
            let why = format!(
                "the logs were not confirmed {MOST_MISSES} times in a row: {why}; ask the operators, or take part \
                 without --cosigned required"
            );
            return Err(Rejection::new(Code::LogUnseen, why).into());
        }
        // A quorum is often one exchange behind.
        if self.misses == 1 + u32::from(wants_quorum) {
            tracing::warn!(job = %self.job, why, "the services' logs are not confirmed");
        }
        Ok(())
    }

    /// Returns the keys that may sign the log of each service.
    fn list_services(
        &self,
        machine: Option<&PartyJob>,
    ) -> Result<BTreeMap<Name, Vec<VerifyKey>>, Rejection> {
        let mut services =
            BTreeMap::from([(Name::new(AGGREGATOR_LOG)?, vec![self.peers.aggregator])]);
        let trusted = self.peers.trusted();
        let of_job = machine.into_iter().flat_map(|machine| &machine.manifest().authorities);
        for key in trusted.authorities.iter().map(|pinned| &pinned.key).chain(of_job) {
            // An authority outside the job has no release to prove, and must not be able to end the job.
            if machine.is_none_or(|machine| machine.manifest().authority(&key.name).is_some()) {
                services.entry(key.name.clone()).or_default().push(key.verify);
            }
        }
        Ok(services)
    }

    /// Sends a request. That of the last exchange is repeated, because no later exchange makes up for it.
    async fn post(
        &self,
        route: &str,
        body: Vec<u8>,
        is_last: bool,
    ) -> Result<bytes::Bytes, CallError> {
        let ask = Ask::post(format!("{}/{route}", self.peers.job_url(&self.job.into())), body);
        match is_last {
            true => self.peers.http.insist(AGGREGATOR, &ask, MAX_JSON_BYTES).await,
            false => self.peers.http.once(AGGREGATOR, &ask, MAX_JSON_BYTES).await,
        }
    }

    /// Keeps two signed statements that contradict each other, and returns the error with which the party leaves.
    fn keep_fork(&self, service: &Name, what: &str, evidence: [&str; 2]) -> PartyError {
        let file = self.peers.store.dir().join(format!("fork-{:.12}.txt", self.job.to_string()));
        let kept = match crate::result_file::replace_file(&file, evidence.join("\n").as_bytes()) {
            Ok(()) => format!("give {} to your auditor", file.display()),
            Err(error) => format!("cannot write {}: {error}", file.display()),
        };
        Rejection::new(Code::LogForked, format!("{service} {what}; {kept}")).into()
    }

    /// Cosigns every log that it can. Returns what is missing, if anything is.
    async fn try_exchange(
        &mut self,
        wants_quorum: bool,
        is_last: bool,
    ) -> Result<Option<String>, PartyError> {
        let (peers, id) = (self.peers, self.job.to_string());
        let host = Host::<PartyJob>::load(&peers.store, MACHINE, &id).await?;
        let machine = host.as_deref();
        self.next_round = machine.map_or(0, PartyJob::next_round);
        let record = match self.next_round.checked_sub(1) {
            Some(round) => peers.store.get_record(RESULT, &self.result_key(round)).await?,
            None => None,
        };
        let result = match &record {
            Some(record) => Some(decode::<Signed<ResultRecord>>(record)?.peek()?),
            None => None,
        };
        let mut services = self.list_services(machine)?;
        let authorities = services.len() - 1;

        let _turn = peers.cosigning.lock().await;
        let mut known = read_cosigned(peers).await?;
        let notes: Vec<CheckpointNote> =
            known.values().filter_map(|note| note.parse().ok()).collect();
        let query = CheckpointQuery {
            known: known.values().cloned().collect(),
            round: result.as_ref().map(|result| result.round),
            wants_cosignatures: wants_quorum,
        };
        let waits = is_last && std::mem::take(&mut self.lacks_authority);
        let route = if waits { "checkpoints?complete=true" } else { "checkpoints" };
        let answer =
            self.post(route, serde_json::to_vec(&query).unwrap_or_default(), is_last).await?;
        let updates: Vec<LogUpdate> = from_json(&answer)?;

        let RosterEntry { epoch, verify, .. } = peers.entry;
        let key = NoteKey::of_party(&peers.tenant, &peers.name, epoch, &verify);
        let (mut batch, mut missing) = (Batch::new(), None);
        let (mut cosigned, mut rosters) = (Vec::<(CheckpointNote, &LogUpdate)>::new(), Vec::new());
        for update in updates.iter().take(MAX_AUTHORITIES + 1) {
            let mut service = None;
            let find_log = |origin: &str| {
                let (_, name) =
                    parse_origin(origin).filter(|(tenant, _)| *tenant == peers.tenant)?;
                // Removing the service rejects a second checkpoint of it in the same answer.
                let keys = services.remove(&name)?;
                service = Some(name);
                KnownLog::recall((&update.request, origin), &notes, keys)
            };
            let signed =
                cosign(&update.request, find_log, (&key, &peers.keys.identity), now_ms() / 1000);
            let Some(service) = service else { continue };
            let (note, signer) = match signed {
                // Every later query repeats the checkpoint, so one service could otherwise block the exchanges with all.
                Ok((note, _)) if note.to_string().lines().count() != NOTE_LINES => {
                    missing = Some(format!("the checkpoint of {service} has extra lines"));
                    continue;
                }
                Ok(signed) => signed,
                Err(CosignError::Forked(note)) => {
                    let earlier = known.get(&note.checkpoint().origin).map_or("", String::as_str);
                    let what = "signed two different histories of its log";
                    return Err(self.keep_fork(&service, what, [earlier, &note.to_string()]));
                }
                Err(error) => {
                    missing =
                        Some(format!("the log of {service} was not cosigned, because {error}"));
                    continue;
                }
            };
            if let Some((machine, result)) = machine.zip(result.as_ref())
                && service.as_str() != AGGREGATOR_LOG
            {
                match update.check_release(note.checkpoint(), machine.manifest(), result) {
                    ReleaseCheck::Confirmed(roster) => rosters.push(roster),
                    ReleaseCheck::OtherSet => {
                        let proof = update.release.as_ref().map_or("", |release| &release.proof);
                        let accepted = hex::encode(record.as_deref().unwrap_or_default());
                        let what =
                            "released a key for another set than the aggregator's result names";
                        return Err(self.keep_fork(&service, what, [proof, &accepted]));
                    }
                    // A round that reuses the sum of an earlier job has no release.
                    ReleaseCheck::Unproved
                        if machine.takes_over() || !result.members.contains(&peers.name) => {}
                    ReleaseCheck::Unproved => {
                        missing = Some(format!(
                            "{service} did not prove its release in round {}",
                            result.round
                        ));
                    }
                }
            }
            batch = batch.put_record(LOG_KEY, &signer.to_string(), Vec::new());
            batch = batch.put_record(
                CHECKPOINT,
                &note.checkpoint().origin,
                note.to_string().into_bytes(),
            );
            cosigned.push((note, update));
        }
        // Aggregators that share a store keep no log. The job then rests on the authorities' logs alone.
        if services.remove(&Name::new(AGGREGATOR_LOG)?).is_some() {
            batch = batch.put_record(UNLOGGED, &id, Vec::new());
        }
        self.lacks_authority = !services.is_empty();
        if let Some(service) = services.keys().next() {
            missing =
                Some(format!("{service} showed no log; it is down, or runs an earlier version"));
        }
        if rosters.len() == authorities {
            self.roster = rosters.pop();
        }
        if let Some((machine, roster)) =
            machine.zip(self.roster.as_deref()).filter(|_| wants_quorum)
        {
            for (note, update) in &cosigned {
                let checkpoint = note.checkpoint();
                let awaited =
                    self.awaited.entry(checkpoint.origin.clone()).or_insert(checkpoint.size);
                if update.has_quorum((checkpoint, *awaited), machine.manifest(), roster) {
                    *awaited = checkpoint.size;
                } else {
                    missing = Some(format!(
                        "too few parties cosigned this history of {}",
                        checkpoint.origin
                    ));
                }
            }
        }
        if cosigned.is_empty() {
            return Ok(missing);
        }

        // What other jobs cosigned meanwhile may cover this job's steps too.
        known.retain(|origin, note| self.before.get(origin) != Some(note));
        known.extend(
            cosigned.iter().map(|(note, _)| (note.checkpoint().origin.clone(), note.to_string())),
        );
        let prefix = format!("{id}/");
        let earlier = peers.store.list_keys(DURING, &prefix).await?;
        let mut origins: Vec<&str> =
            earlier.iter().filter_map(|key| key.strip_prefix(&prefix)).collect();
        for (origin, note) in &known {
            batch =
                batch.put_record(DURING, &format!("{prefix}{origin}"), note.clone().into_bytes());
            origins.push(origin);
        }
        let for_job = cosigned.iter().map(|(note, _)| note.checkpoint());
        let for_job: Vec<String> = for_job
            .filter(|checkpoint| needs_job_cosignature(&checkpoint.origin, &origins))
            .map(|own| {
                cosign_for_job(own, &self.job, (&key, &peers.keys.identity), now_ms() / 1000)
                    .to_string()
            })
            .collect();
        if self.roster.is_some() || peers.store.get_record(ROSTER, &id).await?.is_none() {
            let roster = CosignerRoster {
                at_ms: now_ms(),
                tenant: peers.tenant.clone(),
                party: peers.name.clone(),
                colluders: machine.map_or(0, |machine| machine.manifest().colluders),
                roster: self.roster.clone().unwrap_or_else(|| vec![peers.entry.clone()]),
            };
            batch = batch.put_record(ROSTER, &id, encode(&roster));
        }
        // The cosignatures leave only after their checkpoints are durable. During a job they share the sync of its next step.
        if is_last {
            peers.store.commit(batch).await?;
        } else {
            peers.store.commit_soon(batch).await.map_err(|_| StoreError::Interrupted)??;
        }
        let notes = cosigned.iter().map(|(note, _)| note.to_string()).collect();
        // An aggregator of an earlier version keeps only the later notes.
        for notes in [for_job, notes].into_iter().filter(|notes| !notes.is_empty()) {
            let reply = PartyCosignatures {
                party: peers.name.clone(),
                epoch,
                verify: verify.into(),
                notes,
            };
            self.post("cosignatures", serde_json::to_vec(&reply).unwrap_or_default(), is_last)
                .await?;
        }
        Ok(missing)
    }
}

/// Returns whether `origin` is an authority's log with a gap, and its only log among those that were `seen` during a job.
fn needs_job_cosignature(origin: &str, seen: &[&str]) -> bool {
    let service = parse_origin(origin);
    has_gap(origin)
        && service.as_ref().is_some_and(|(_, name)| name.as_str() != AGGREGATOR_LOG)
        && seen.iter().all(|other| *other == origin || parse_origin(other) != service)
}

#[cfg(test)]
mod tests {
    use super::needs_job_cosignature;

    #[test]
    fn a_party_vouches_for_only_one_history_of_a_job() {
        let [whole, gap, fork, other, aggregator] = [
            ("a", 0, ""),
            ("a", 1, "-gap"),
            ("a", 2, "-gap"),
            ("b", 3, ""),
            ("aggregator", 4, "-gap"),
        ]
        .map(|(service, id, suffix)| format!("quorate/t/{service}/{id:016x}{suffix}"));
        assert!(needs_job_cosignature(&gap, &[&gap, &other, &aggregator]));
        assert!(!needs_job_cosignature(&gap, &[&gap, &fork]));
        assert!(!needs_job_cosignature(&gap, &[&whole, &gap]));
        assert!(!needs_job_cosignature(&whole, &[&whole]));
        assert!(!needs_job_cosignature(&aggregator, &[&aggregator]));
    }
}
