//! `POST /v1/jobs/{job}/payments`: a letter of a payment network, and the letters that answer it.
//!
//! The machine's new state, what it keeps, and its charges are one commit, before anything is answered.
//! A letter that comes again is handled again, to the same answers. At the end of the job, what is kept
//! of it and the share of its key are erased.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, PoisonError};

use axum::body::Bytes;
use axum::extract::{Path, State};
use quorate_crypto::keys::Identity;
use quorate_crypto::merkle::Hash;
use quorate_crypto::threshold::elgamal::ElGamal;
use quorate_crypto::threshold::elgamal::choice::ChoiceKey;
use quorate_crypto::threshold::{KeySecret, ThresholdKey, ThresholdScheme};
use quorate_protocols::job::{Manifest, RosterEntry};
use quorate_protocols::machine::{AuditEvent, Output};
use quorate_protocols::policy::Charge;
use quorate_protocols::pv4fad::authority::{
    AuthorityTools, PaymentsAuthorityJob, PaymentsAuthorityOutput,
};
use quorate_protocols::pv4fad::messages::RelayedMessage;
use quorate_protocols::pv4fad::relay::{Close, PaymentsMessage};
use quorate_protocols::pv4fad::{Envelope, JobTools, PaymentsJob};
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::authority::AuthorityJob as RoundJob;
use quorate_protocols::round::keying::JobKey;
use quorate_protocols::round::messages::Message;
use quorate_protocols::wire::Signed;
use quorate_runtime::accountant::BudgetError;
use quorate_runtime::kept::JobBlobs;
use quorate_runtime::machine::in_context;
use quorate_runtime::store::Batch;
use quorate_service::driver::Failure;
use quorate_service::http::Problem;
use quorate_service::http::problem::Answer;
use quorate_service::routes;

use super::computation_lock::ComputationLock;
use super::{Authority, SharedAuthority, forests, key_posts};

/// Jobs whose key is kept prepared.
const PREPARED: usize = 8;

pub(super) async fn letter(
    State(authority): State<SharedAuthority>,
    Path(job): Path<String>,
    body: Bytes,
) -> Answer {
    let job = routes::job_id(&job)?;
    let authority = authority.of(&job).await;
    let Message::Payments(message) = routes::message(&body)? else {
        return Err(routes::wrong_message("relay or close").into());
    };
    // A task of its own: adding up outlives the request that began it, and the next request waits.
    let task = quorate_runtime::ports::spawn(async move {
        match message {
            PaymentsMessage::Letter(letter) => handled(&authority, job, letter).await,
            PaymentsMessage::Close(close) => ended(&authority, job, close).await,
            _ => Err(routes::wrong_message("relay or close").into()),
        }
    });
    let answers = task.await.map_err(|_| Failure::Interrupted)??;
    routes::reply(&Message::Payments(PaymentsMessage::Answers(answers)))
}

/// The last few of something that is costly to make, by job.
#[derive(Debug)]
pub(super) struct Recent<T>(Mutex<VecDeque<(Hash, Arc<T>)>>);

impl<T> Default for Recent<T> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<T> Recent<T> {
    fn change<R>(&self, change: impl FnOnce(&mut VecDeque<(Hash, Arc<T>)>) -> R) -> R {
        change(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }

    fn get(&self, job: &Hash) -> Option<Arc<T>> {
        self.change(|known| {
            let found = known.iter().position(|(of, _)| of == job)?;
            let found = known.remove(found)?;
            let own = Arc::clone(&found.1);
            known.push_back(found);
            Some(own)
        })
    }

    fn put(&self, job: Hash, made: T) -> Arc<T> {
        let made = Arc::new(made);
        self.change(|known| {
            known.retain(|(of, _)| *of != job);
            known.push_back((job, Arc::clone(&made)));
            while known.len() > PREPARED {
                known.pop_front();
            }
        });
        made
    }

    fn forget(&self, job: &Hash) {
        self.change(|known| known.retain(|(of, _)| of != job));
    }
}

/// A job with its key, parsed.
pub(super) struct PreparedPaymentsJob {
    manifest: Arc<Manifest>,
    key: JobKey,
    job: PaymentsJob,
    choice: ChoiceKey,
    values: Arc<dyn ThresholdKey>,
}

impl PreparedPaymentsJob {
    fn of(manifest: Arc<Manifest>, key: JobKey) -> Result<Self, Rejection> {
        let job = PaymentsJob::of(&manifest, &key)?;
        let bad = |error: &dyn std::fmt::Display| Rejection::new(Code::BadKey, error.to_string());
        let choice = ChoiceKey::parse(job.public()).map_err(|error| bad(&error))?;
        let values = ElGamal.load(job.public()).map_err(|error| bad(&error))?;
        Ok(Self { manifest, key, job, choice, values })
    }
}

/// What the machine works with.
struct AuthorityResources {
    prepared: Arc<PreparedPaymentsJob>,
    share: KeySecret,
    kept: JobBlobs,
    identity: Arc<Identity>,
}

fn no_letters() -> Rejection {
    Rejection::new(Code::WrongState, "the job accepts no relayed messages, or has no key yet")
}

/// A job's network: what it takes to tell its letters from those of strangers, and no more.
async fn network_of(authority: &Authority, id: &Hash) -> Result<RosterEntry, Failure> {
    let look = |machine: &RoundJob| {
        let key = machine.job_key().filter(|_| machine.manifest().is_payments())?;
        key.keying().call().network.clone()
    };
    Ok(authority.driver.read(id, look).await?.ok_or_else(no_letters)?)
}

/// The job with its key, parsed once while it is worked on. Called in the job's turn.
async fn prepared(authority: &Authority, id: &Hash) -> Result<Arc<PreparedPaymentsJob>, Problem> {
    if let Some(known) = authority.prepared.get(id) {
        return Ok(known);
    }
    let look =
        |machine: &RoundJob| (Arc::new(machine.manifest().clone()), machine.job_key().cloned());
    let (manifest, key) = authority.driver.read(id, look).await?;
    let key = key.ok_or_else(no_letters)?;
    let made =
        quorate_runtime::ports::compute(move || PreparedPaymentsJob::of(manifest, key)).await;
    Ok(authority.prepared.put(*id, made.map_err(|_| Failure::Interrupted)??))
}

/// The job's machine, as it is stored.
async fn stored(
    authority: &Authority,
    id: &Hash,
    job: &PaymentsJob,
) -> Result<PaymentsAuthorityJob, Failure> {
    match authority.payments.read(id, Clone::clone).await {
        Err(Failure::Refused(_)) => Ok(PaymentsAuthorityJob::new(job.clone())),
        known => known,
    }
}

/// A rejection that is logged and answered.
async fn refused<T>(authority: &Authority, id: &Hash, rejection: Rejection) -> Result<T, Problem> {
    authority.driver.log_refusal(id, &rejection).await?;
    Err(rejection.into())
}

async fn handled(
    authority: &Authority,
    id: Hash,
    letter: Signed<Envelope>,
) -> Result<Vec<Signed<Envelope>>, Problem> {
    // Before anything that costs: a stranger's letter neither waits for a turn nor has a key parsed.
    let network = network_of(authority, &id).await?;
    let identity = authority.driver.shared_identity();
    let message = match read(authority, (&id, &network), &letter, &identity) {
        Ok(message) => message,
        Err(rejection) => return refused(authority, &id, rejection).await,
    };
    let turn = ComputationLock::of(authority, id);
    let _only_one = turn.lock.lock().await;
    let prepared = prepared(authority, &id).await?;
    let machine = stored(authority, &id, &prepared.job).await?;
    if machine.is_over() {
        return refused(authority, &id, Rejection::new(Code::WrongState, "the job is over")).await;
    }
    let job = &prepared.job;
    let seal = |answers: Vec<RelayedMessage>| {
        let (me, to) = ((&*identity, &job.authority.name), (&network.exchange, &network.party));
        let seal = |answer: &RelayedMessage| Envelope::seal(id, me, to, answer);
        answers.iter().map(|answer| Ok(seal(answer)?.signed().clone())).collect()
    };
    // The operator may have raised them since the job was signed off.
    if let Err(rejection) = authority.config.minima.check_running(&prepared.manifest) {
        authority.driver.log_refusal(&id, &rejection).await?;
        return seal(refusing(&identity, &machine, &message, rejection)?);
    }
    let share = key_posts::share(authority, &id, &prepared.manifest, &prepared.key).await?;
    let kept = JobBlobs::new(authority.payments.store(), &id.to_string());
    let tools = AuthorityResources {
        prepared: Arc::clone(&prepared),
        share,
        kept,
        identity: Arc::clone(&identity),
    };
    let before = machine.clone();
    // Heavy, and for as long as nobody else steps this job's machine.
    let work = move || {
        let (machine, outputs) = step(&tools, machine, &message)?;
        Ok::<_, Failure>((tools, message, machine, outputs))
    };
    let stepped = quorate_runtime::ports::compute(work).await;
    let (tools, message, machine, outputs) = stepped.map_err(|_| Failure::Interrupted)??;
    let store = authority.payments.store();
    let booked = match forests::book(store, &prepared.manifest, &before, &machine).await {
        Ok(booked) => booked,
        Err(BudgetError::Store(error)) => return Err(error.into()),
        Err(BudgetError::Refused(rejection)) => {
            authority.driver.log_refusal(&id, &rejection).await?;
            return seal(refusing(&identity, &before, &message, rejection)?);
        }
    };
    seal(commit(authority, id, &tools, &message, (machine, outputs), booked).await?)
}

/// The answer by which the network hears of a rejection.
fn refusing(
    identity: &Identity,
    machine: &PaymentsAuthorityJob,
    message: &RelayedMessage,
    rejection: Rejection,
) -> Result<Vec<RelayedMessage>, Problem> {
    match in_context(identity, |cx| machine.refuse(cx, message, &rejection)) {
        Output::Send { message, .. } => Ok(vec![message]),
        _ => Err(rejection.into()),
    }
}

/// Ends the job at the network's request.
async fn ended(
    authority: &Authority,
    id: Hash,
    close: Signed<Close>,
) -> Result<Vec<Signed<Envelope>>, Problem> {
    let network = network_of(authority, &id).await?;
    if let Err(rejection) = close.verify(&network.verify) {
        return refused(authority, &id, rejection).await;
    }
    end(authority, id, Some(&close)).await?;
    Ok(Vec::new())
}

/// Erases what is kept of a job and the share of its key; its machine then says only that it is over. Without the network's
/// `close`, the caller has verified the aggregator's notice.
pub(super) async fn end(
    authority: &Authority,
    id: Hash,
    close: Option<&Signed<Close>>,
) -> Result<(), Problem> {
    let turn = ComputationLock::of(authority, id);
    let _only_one = turn.lock.lock().await;
    let prepared = prepared(authority, &id).await?;
    let machine = stored(authority, &id, &prepared.job).await?;
    let known = machine.is_over();
    let (machine, why) = match close.map(|close| machine.end(close)) {
        Some(Ok(machine)) => (machine, "the network ended it"),
        Some(Err(rejection)) => return refused(authority, &id, rejection).await,
        None => (PaymentsAuthorityJob::ended(prepared.job.clone()), "the aggregator ended it"),
    };
    if !known {
        let kept = JobBlobs::new(authority.payments.store(), &id.to_string());
        let batch = kept.erase(key_posts::erase(authority, &id, Batch::new()).await?);
        let over = vec![Output::Log(AuditEvent::job("job.over", why))];
        authority.payments.create::<()>(id, move |_, _| Ok((machine, over, batch))).await?;
    }
    authority.prepared.forget(&id);
    // After a crash, what was erased before may still lie in the log.
    Ok(authority.payments.store().scrub().await?)
}

/// The message in a letter of the network to this authority.
fn read(
    authority: &Authority,
    (id, network): (&Hash, &RosterEntry),
    letter: &Signed<Envelope>,
    identity: &Identity,
) -> Result<RelayedMessage, Rejection> {
    let letter = letter.verify(&network.verify)?;
    let ours =
        letter.job == *id && letter.from == network.party && letter.to == authority.config.name;
    if !ours {
        return Err(Rejection::new(
            Code::UnknownParty,
            "the relayed message has another job, sender or receiver",
        ));
    }
    letter.open(identity)
}

fn step(
    tools: &AuthorityResources,
    machine: PaymentsAuthorityJob,
    message: &RelayedMessage,
) -> Result<(PaymentsAuthorityJob, Vec<PaymentsAuthorityOutput>), Failure> {
    let (key, values) = (&tools.prepared.choice, tools.prepared.values.as_ref());
    let world = JobTools { key, values, blobs: &tools.kept };
    let world = AuthorityTools { world, share: &tools.share };
    Ok(in_context(&tools.identity, |cx| machine.handle(cx, &world, message))?)
}

/// Stores a step and returns what it says; a refused one changes nothing.
async fn commit(
    authority: &Authority,
    id: Hash,
    tools: &AuthorityResources,
    message: &RelayedMessage,
    (machine, outputs): (PaymentsAuthorityJob, Vec<PaymentsAuthorityOutput>),
    mut batch: Batch,
) -> Result<Vec<RelayedMessage>, Problem> {
    let (mut answers, mut rest) = (Vec::new(), Vec::new());
    let mut rejection = None;
    for output in outputs {
        match output {
            Output::Send { message, .. } => answers.push(message),
            Output::Work(keep) => batch = tools.kept.put(batch, &keep),
            // All authorities book a job under its manifest, so that a comparison of their accounts counts it once.
            Output::Charge(charge) => rest.push(Output::Charge(Charge { job: id, ..charge })),
            Output::Refund(charge) => rest.push(Output::Refund(Charge { job: id, ..charge })),
            Output::Log(audit_event) => rest.push(Output::Log(audit_event)),
            Output::Reject(why) => rejection = Some(why),
        }
    }
    if let Some(rejection) = rejection {
        authority.driver.log_refusal(&id, &rejection).await?;
        return Ok(answers);
    }
    let before = machine.clone();
    let stored = authority.payments.create::<()>(id, move |_, _| Ok((machine, rest, batch))).await;
    match stored {
        Ok(_) => Ok(answers),
        // A ledger refuses: nothing of the step is stored, and the network hears of it.
        Err(Failure::Refused(rejection)) => refusing(&tools.identity, &before, message, rejection),
        Err(error) => Err(error.into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_kept_prepared_for_the_jobs_worked_on_last() {
        let recent = Recent::default();
        let job = |number: usize| Hash([u8::try_from(number).unwrap(); 32]);
        for number in 0..PREPARED {
            assert!(recent.get(&job(number)).is_none());
            recent.put(job(number), number);
        }
        assert_eq!(recent.get(&job(0)).as_deref(), Some(&0));
        recent.put(job(PREPARED), PREPARED);
        // The one that was not worked on for longest is gone.
        assert!(recent.get(&job(1)).is_none());
        for number in [0, 2, PREPARED] {
            assert_eq!(recent.get(&job(number)).as_deref(), Some(&number));
        }
        recent.forget(&job(0));
        assert!(recent.get(&job(0)).is_none());
        assert_eq!(recent.change(|known| known.len()), PREPARED - 1);
    }
}
