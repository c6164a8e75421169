//! Hands the authority its letters, one after the other, and takes what it answers; tells it when the
//! job is over.

use quorate_crypto::merkle::Hash;
use quorate_protocols::pv4fad::Envelope;
use quorate_protocols::pv4fad::relay::{Close, PaymentsMessage};
use quorate_protocols::rejection::Rejection;
use quorate_protocols::round::aggregator::AggregatorJob;
use quorate_protocols::round::messages::Message;
use quorate_protocols::wire::{Name, Signed, Verified, decode, encode};
use quorate_runtime::store::Batch;
use quorate_service::driver::Failure;

use super::relay_queue::Logged;
use crate::Aggregator;
use crate::authorities::{AuthorityAnswer, FIRST_DELAY, MAX_DELAY};
use crate::records::CLOSE_ACCOUNTS;

/// Where a job stands, for this task.
enum RelayStanding {
    /// It is none of payments.
    NoLetters,
    /// It carries letters no more; with its authority.
    Over(Option<Name>),
    /// Its key is not made yet.
    Early,
    /// It has letters for this authority.
    Carrying(Name),
}

/// Forwards letters until the job ends; returns at once where there are none.
pub(crate) async fn forward(aggregator: &Aggregator, job: &Hash) -> Result<(), Failure> {
    let store = aggregator.driver.store();
    let mut changed = aggregator.driver.watch(job).await?;
    let logged = aggregator.driver.read(job, |machine| Logged::of(machine.manifest())).await?;
    let mut delay = FIRST_DELAY;
    loop {
        changed.borrow_and_update();
        let authority = match aggregator.driver.read(job, standing).await? {
            RelayStanding::NoLetters => return Ok(()),
            RelayStanding::Over(authority) => {
                aggregator.mail.forget(store, job).await?;
                return match authority {
                    Some(authority) => tell(aggregator, job, &authority).await,
                    None => Ok(()),
                };
            }
            RelayStanding::Early => {
                let _ = changed.changed().await;
                continue;
            }
            RelayStanding::Carrying(authority) => authority,
        };
        let (first, mut news) = aggregator.mail.first(store, job, &authority).await?;
        let Some((number, letter)) = first else {
            tokio::select! {
                _ = news.changed() => {}
                () = aggregator.others() => {}
                _ = changed.changed() => {}
            }
            continue;
        };
        let request = Message::Payments(PaymentsMessage::Letter(letter));
        let why = match aggregator.authorities.ask(&authority, job, &request).await {
            AuthorityAnswer::Message(Message::Payments(PaymentsMessage::Answers(answers))) => {
                match routed(aggregator, job, &authority, &answers).await? {
                    Ok(answers) => {
                        let place = (&authority, number);
                        match aggregator.mail.answered(store, job, place, &answers, logged).await {
                            Ok(()) => {
                                delay = FIRST_DELAY;
                                continue;
                            }
                            Err(Failure::Refused(rejection)) => rejection.to_string(),
                            Err(error) => return Err(error),
                        }
                    }
                    Err(rejection) => rejection.to_string(),
                }
            }
            AuthorityAnswer::Message(_) => "no answer to a relayed message".to_owned(),
            AuthorityAnswer::Refused(rejection) => {
                // For good: nothing that is sent again would be taken.
                aggregator.driver.log_refusal(job, &rejection).await?;
                aggregator.mail.answered(store, job, (&authority, number), &[], logged).await?;
                continue;
            }
            AuthorityAnswer::Later(why) => why,
        };
        tracing::warn!(%job, %authority, why, "retrying a relayed message");
        tokio::time::sleep(delay).await;
        delay = (delay * 2).min(MAX_DELAY);
    }
}

fn standing(machine: &AggregatorJob) -> RelayStanding {
    let manifest = machine.manifest();
    if !manifest.is_payments() {
        return RelayStanding::NoLetters;
    }
    if machine.outcome().is_some() {
        return RelayStanding::Over(manifest.authorities.first().map(|known| known.name.clone()));
    }
    match machine.carrier() {
        Some(carrier) => RelayStanding::Carrying(carrier.job().authority.name.clone()),
        None => RelayStanding::Early,
    }
}

/// The write that keeps the network's last word, for the commit that ends the job.
pub(super) fn keep(job: &Hash, close: &Signed<Close>) -> Batch {
    Batch::new().put_record(CLOSE_ACCOUNTS, &job.to_string(), encode(close))
}

/// Tells the authority that the network ended the job, until it knows.
async fn tell(aggregator: &Aggregator, job: &Hash, authority: &Name) -> Result<(), Failure> {
    let (store, key) = (aggregator.driver.store(), job.to_string());
    let Some(record) = store.get_record(CLOSE_ACCOUNTS, &key).await? else { return Ok(()) };
    let request = Message::Payments(PaymentsMessage::Close(decode(&record)?));
    let mut delay = FIRST_DELAY;
    loop {
        match aggregator.authorities.ask(authority, job, &request).await {
            AuthorityAnswer::Later(why) => {
                tracing::warn!(%job, %authority, why, "cannot notify the authority that the job has ended, retrying");
                tokio::time::sleep(delay).await;
                delay = (delay * 2).min(MAX_DELAY);
            }
            AuthorityAnswer::Refused(rejection) => {
                // It may still hold what the job left there: its operator has to look.
                tracing::error!(%job, %authority, refusal = %rejection, "the authority rejected the request to close the job");
                break;
            }
            AuthorityAnswer::Message(_) => break,
        }
    }
    Ok(store.commit(Batch::new().del_record(CLOSE_ACCOUNTS, &key)).await?)
}

/// Answers that are signed by the authority and go to the network.
async fn routed(
    aggregator: &Aggregator,
    job: &Hash,
    authority: &Name,
    answers: &[Signed<Envelope>],
) -> Result<Result<Vec<Verified<Envelope>>, Rejection>, Failure> {
    let look = |machine: &AggregatorJob| {
        let Some(carrier) = machine.carrier() else { return Ok(Vec::new()) };
        let own = answers.iter().map(|answer| {
            let (_, letter) = carrier.route(answer)?;
            match letter.from == *authority {
                true => Ok(letter),
                false => Err(Rejection::new(
                    quorate_protocols::rejection::Code::UnknownParty,
                    "a relayed message names a sender other than the authority",
                )),
            }
        });
        own.collect()
    };
    aggregator.driver.read(job, look).await
}
