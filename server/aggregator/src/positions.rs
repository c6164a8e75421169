//! Implements the aggregator's exchange of [positions](quorate_protocols::internal::StorePosition)
//! with the authorities.
//!
//! The position advances only when a restore would revive something: a token, a login or a job.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{anyhow, bail};
use axum::extract::Request;
use axum::http::Method;
use futures_util::future::join_all;
use quorate_protocols::internal::PositionAnswer;
use quorate_protocols::rejection::Code;
use quorate_protocols::wire::decode;
use quorate_runtime::clock::os_rng;
use quorate_runtime::internal::{PendingExchange, PositionCounter, is_behind, skip_lost_positions};
use quorate_runtime::store::{Batch, Store, StoreError};
use rand_core::Rng as _;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use super::Aggregator;
use super::authorities::{FIRST_DELAY, MAX_DELAY, PinnedEndpoint};
use super::cosigning::{TIMEOUT, post};
use super::records::{AUTHORITY, HELD_CHECKPOINT};

/// The time between two exchanges while nothing is withdrawn. An authority cannot call its peers,
/// so its own revocations wait that long for one.
const INTERVAL: Duration = Duration::from_secs(30);
/// The longest checkpoint whose header proxies accept.
const MAX_CHECKPOINT_BYTES: usize = 3000;

/// What the routes tell the task that exchanges positions.
pub(super) struct PositionSignals {
    /// An authority has missed a new position.
    missed: Notify,
    must_stop: AtomicBool,
    /// Whether an earlier process left a move pending. Its operator may have granted something since.
    has_old_move: bool,
}

impl PositionSignals {
    /// This must precede the access checks, which record a move.
    pub(super) async fn load(store: &Store) -> Result<Self, StoreError> {
        let has_old_move = PendingExchange::Move.read(store).await?.is_some();
        Ok(Self { missed: Notify::new(), must_stop: AtomicBool::new(false), has_old_move })
    }
}

/// Compares both stores, and with `advances` leaves a new position with the authority.
async fn exchange(
    aggregator: &Aggregator,
    authority: &PinnedEndpoint,
    advances: bool,
) -> anyhow::Result<()> {
    let (store, holder) = (aggregator.store(), &authority.info.name);
    let counter = PositionCounter { store, keys: aggregator.log.keys(), holder };
    let route = (authority, "positions");
    let held = store.get_record(HELD_CHECKPOINT, holder.as_str()).await?;
    let held = held.and_then(|note| String::from_utf8(note).ok());
    held.iter().for_each(|note| aggregator.authorities.hold_position(&authority.url, note));
    // Requests carry no token before this, and a recovered authority has new keys.
    let met = async { timeout(TIMEOUT, aggregator.authorities.meet_one(&authority.url)).await? };
    met.await.inspect_err(|_| aggregator.authorities.note_absent(authority))?;
    let query = counter.ask(Vec::from_iter(held.clone()));
    let answer = post(aggregator, route, query).await?;
    let answer: PositionAnswer =
        decode(&answer.map_err(|status| anyhow!("it answered {status}"))?)?;
    // This precedes the comparison, because another exchange may settle the move meanwhile.
    let is_moving = PendingExchange::Move.read(store).await?.is_some();
    let mut behind = counter.compare(&answer).await?;
    let is_unknown = answer.find_own(&counter.keys.verify_key(), holder).is_none();
    let has_reacted = !aggregator.positions.has_old_move && !aggregator.guard.is_open();
    if is_moving && (is_unknown || behind.take_if(|_| has_reacted).is_some()) {
        // This is no proved move, so the suspensions wait for the operator.
        store.commit(skip_lost_positions()).await?;
    }
    // Another replica may have noticed it first.
    if behind.is_some() || is_behind(store).await? {
        aggregator.positions.must_stop.store(true, Ordering::SeqCst);
        aggregator.guard.set_confirmed(false);
        if let Some(behind) = behind {
            store.commit(behind.mark_restored()).await?;
        }
        bail!("it holds a later position");
    }
    let is_new = |note: &String| note.len() <= MAX_CHECKPOINT_BYTES && Some(note) != held.as_ref();
    if let Some(note) = answer.checkpoint.filter(is_new) {
        aggregator.authorities.hold_position(&authority.url, &note);
        store
            .commit(Batch::new().put_record(HELD_CHECKPOINT, holder.as_str(), note.into_bytes()))
            .await?;
    }
    if advances {
        let kept = post(aggregator, route, counter.advance().await?).await?;
        kept.map_err(|status| anyhow!("it answered {status}"))?;
    }
    Ok(())
}

/// Exchanges positions with all pinned authorities, and returns for each whether that succeeded.
async fn exchange_all(aggregator: &Aggregator, advances: bool) -> Vec<bool> {
    let mut exchanges = Vec::new();
    for authority in aggregator.authorities.list_pinned() {
        exchanges.push(async move {
            let done = exchange(aggregator, &authority, advances).await;
            let tell =
                |error| tracing::debug!(url = authority.url, "no positions exchanged: {error:#}");
            done.map_err(tell).is_ok()
        });
    }
    join_all(exchanges).await
}

/// Returns whether a request revokes, cancels or deletes something. A new token can replace another,
/// or close the service.
pub(super) fn is_withdrawal(request: &Request) -> bool {
    let (method, path) = (request.method(), request.uri().path());
    let is_named = ["/v1/tokens", "/v1/invitations"].contains(&path) || path.ends_with("/cancel");
    method == Method::DELETE || (method == Method::POST && is_named)
}

/// As [`exchange_all`], with a new position while an announcement is pending.
async fn exchange_pending(aggregator: &Aggregator) -> Result<Vec<bool>, StoreError> {
    let (store, announcement) = (aggregator.store(), PendingExchange::Announcement);
    let (pending, has_pins) =
        (announcement.read(store).await?, aggregator.authorities.all().is_ok());
    let answered = exchange_all(aggregator, pending.is_some()).await;
    let has_arrived = pending.is_some() && has_pins && !answered.contains(&false);
    if has_arrived && announcement.read(store).await? == pending {
        store.commit(announcement.end()).await?;
    }
    Ok(answered)
}

/// Leaves a new position with every authority. One that is away gets it later.
pub(super) async fn announce(aggregator: &Aggregator) {
    if aggregator.guard.is_open() {
        return;
    }
    let pending = PendingExchange::Announcement.begin(os_rng().next_u64().to_le_bytes().into());
    let has_arrived = aggregator.store().commit(pending).await.is_ok()
        && exchange_pending(aggregator).await.is_ok_and(|answered| !answered.contains(&false));
    if !has_arrived {
        tracing::warn!(
            "an authority has not heard of this change yet, so a snapshot could undo it"
        );
        aggregator.positions.missed.notify_one();
    }
}

/// Exchanges positions until the store proves to be behind, and returns the error to stop with.
pub(super) async fn keep(aggregator: &Aggregator) -> anyhow::Error {
    let PositionSignals { missed, must_stop, .. } = &aggregator.positions;
    // A store that has met no authority has left no position. One at a new address is pinned anew.
    let is_new = aggregator.store().list_keys(AUTHORITY, "").await.is_ok_and(|met| met.is_empty());
    let mut delay = FIRST_DELAY;
    loop {
        let has_pins = aggregator.authorities.all().is_ok();
        let answered = exchange_pending(aggregator).await.unwrap_or_else(|_| vec![false]);
        if must_stop.load(Ordering::SeqCst) {
            return anyhow!(
                "{}: an authority holds a later position than this store, so the store is an older \
                 copy; stop any other copy, start the aggregator again, and review the suspended \
                 tokens and jobs with `quorate doctor --store DIR`",
                Code::StoreRolledBack
            );
        }
        let is_settled = match has_pins {
            true => !answered.contains(&false) && aggregator.guard.confirm_move().await.is_ok(),
            false => is_new,
        };
        if is_new || answered.contains(&true) {
            aggregator.guard.set_confirmed(true);
        }
        let wait = match is_settled {
            false => delay,
            true => {
                delay = FIRST_DELAY;
                INTERVAL
            }
        };
        delay = (delay * 2).min(MAX_DELAY);
        tokio::select! {
            () = sleep(wait) => {}
            () = missed.notified() => {}
        }
    }
}
