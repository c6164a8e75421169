//! What a service finds wrong with itself, and the figures that nothing counts on its way.

use std::sync::{Arc, PoisonError};
use std::time::Duration;

use axum::extract::State;
use axum::http::HeaderMap;
use axum::http::header::AUTHORIZATION;
use axum::response::{IntoResponse as _, Response};
use axum::routing::MethodFilter;
use axum::{Json, Router};
use quorate_runtime::api::{Checkup, Finding};
use quorate_runtime::clock::now_ms;
use quorate_runtime::invitations::{InvitationLine, Token};
use quorate_runtime::store::{Store, StoreError};

use super::AccessGuard;
use super::rights::{Right, Routes};
use super::tokens::CallerRole;
use crate::http::observe;
use crate::http::peer_filter::StoreTokenGuard;
use crate::http::problem::Answer;
use crate::retention;
use crate::tls_dates::judge_certificates;

/// Less room than this on the disk is little, in bytes.
const ROOM: u64 = 1 << 30;
/// With less room, no chunk of a vector fits.
const NO_ROOM: u64 = 1 << 20;

/// The age from which a hidden audit event is no matter of ordinary commits.
const HELD_MS: u64 = 10_000;

/// How long the health routes wait for a database to confirm a token. Prometheus gives up after 10 s by default.
pub(super) const DATABASE_TIMEOUT: Duration = Duration::from_secs(5);

/// The answer of a health route while the database, which holds the tokens, does not respond.
#[derive(Clone, Copy)]
pub(super) enum OutageReport {
    Metrics,
    Doctor,
}

impl OutageReport {
    /// Returns the report that a caller may get at `path`, judged by the tokens that this process read last.
    ///
    /// # Security
    /// Another process may have revoked the token since. So no other route relies on these tokens.
    pub(super) fn for_caller(
        guard: &AccessGuard,
        path: &str,
        rights: &[Right],
        headers: &HeaderMap,
    ) -> Option<Self> {
        let report = match path {
            "/metrics" => Self::Metrics,
            "/v1/doctor" => Self::Doctor,
            _ => return None,
        };
        let has_right = || guard.cached_right(headers).is_some_and(|right| rights.contains(&right));
        (guard.store.is_shared() && (guard.is_open() || has_right())).then_some(report)
    }

    pub(super) async fn answer(self, guard: &AccessGuard) -> Response {
        match self {
            Self::Metrics => {
                guard.measure_machine();
                observe::gauge("quorate_store_up", 0.0);
                observe::metrics().await
            }
            Self::Doctor => {
                let cause = guard.store.find_database_outage().await;
                let cause = cause.as_deref().unwrap_or("it is slow, or all connections are in use");
                let findings = vec![describe_database_outage(cause)];
                let address =
                    InvitationLine::Address(guard.service().clone()).to_text().to_string();
                Json(Checkup { address, findings }).into_response()
            }
        }
    }
}

/// The routes of a service's health.
pub fn routes(guard: &Arc<AccessGuard>) -> Router {
    let figures = &[Right::Operator, Right::Observer, Right::Metrics];
    Routes::new(guard)
        .on(MethodFilter::GET, "/v1/doctor", &[Right::Operator], doctor)
        .on(MethodFilter::GET, "/metrics", figures, metrics)
        .done()
        .with_state(Arc::clone(guard))
}

async fn metrics(State(guard): State<Arc<AccessGuard>>) -> Answer {
    guard.measure_machine();
    let writes = guard.store.probe().await.is_ok();
    observe::gauge("quorate_store_up", f64::from(u8::from(writes)));
    let measured = [guard.measure_tokens().await, guard.people()?.measure().await];
    for problem in measured.into_iter().filter_map(Result::err) {
        tracing::warn!(
            why = problem.detail(),
            "cannot refresh some metrics, so they keep their previous values"
        );
    }
    Ok::<Response, _>(observe::metrics().await)
}

/// `GET /v1/doctor`.
async fn doctor(State(guard): State<Arc<AccessGuard>>) -> Answer<Json<Checkup>> {
    let mut findings = guard.findings();
    if let Err(error) = guard.store.probe().await {
        // The other checks need the store, and their failure would hide this finding.
        findings.push(guard.describe_outage(&error).await);
    } else {
        findings.extend(guard.token_findings().await?);
        findings.extend(find_held_events(&guard.store).await?);
        findings.extend(retention::find_pause(&guard.store).await?);
        findings.extend(guard.people()?.findings().await?);
    }
    findings.extend(guard.check_logins().await);
    let address = InvitationLine::Address(guard.describe_service().await).to_text().to_string();
    Ok(Json(Checkup { address, findings }))
}

fn describe_database_outage(cause: &str) -> Finding {
    Finding::problem(
        "STORE_UNAVAILABLE",
        &format!("the PostgreSQL database cannot be used: {cause}"),
        "check that it runs, and that this machine may reach and write it (--database); jobs then resume by themselves",
    )
}

/// Returns a finding if the audit log lacks events that have happened.
async fn find_held_events(store: &Store) -> Result<Option<Finding>, StoreError> {
    let count = store.count_held_events(now_ms().saturating_sub(HELD_MS)).await?;
    Ok((count > 0).then(|| {
        Finding::advice(
            "EVENTS_HELD_BACK",
            &format!(
                "an open write transaction on the PostgreSQL server holds back {count} audit events, so `quorate log` is incomplete"
            ),
            "end that transaction, which can be in any database: it has the oldest `backend_xid` in `pg_stat_activity`",
        )
    }))
}

impl StoreTokenGuard for AccessGuard {
    fn has_store_token(&self, headers: &HeaderMap) -> bool {
        let operator = self.operator.read().unwrap_or_else(PoisonError::into_inner);
        self.read_token(headers).is_some_and(|token| token.digest() == *operator)
    }
}

impl AccessGuard {
    /// Updates the metrics that do not need the store.
    fn measure_machine(&self) {
        observe::measure_process(&self.tls.list_certificates());
        if let Some(free) = self.free_bytes() {
            observe::gauge("quorate_store_free_bytes", free as f64);
        }
    }

    /// Returns the bearer token in `headers`, if this service may have issued it.
    fn read_token(&self, headers: &HeaderMap) -> Option<Token> {
        let (scheme, text) = headers.get(AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
        let Ok(InvitationLine::Token(service, token)) = text.parse::<InvitationLine>() else {
            return None;
        };
        (scheme.eq_ignore_ascii_case("bearer") && self.own.contains(&service.verify))
            .then_some(token)
    }

    /// Returns the right of the bearer token in `headers` without reading the store.
    fn cached_right(&self, headers: &HeaderMap) -> Option<Right> {
        if self.has_store_token(headers) {
            return Some(Right::Operator);
        }
        let digest = self.read_token(headers)?.digest();
        let tokens = self.tokens.read().unwrap_or_else(PoisonError::into_inner);
        let token = tokens.get(&digest).filter(|token| !token.is_over() && !token.is_suspended)?;
        Some(match token.role {
            CallerRole::Operator => Right::Operator,
            CallerRole::Creator => Right::Creator,
            CallerRole::Observer => Right::Observer,
            CallerRole::Metrics => Right::Metrics,
        })
    }

    /// What both services look at.
    fn findings(&self) -> Vec<Finding> {
        let mut all = Vec::new();
        if self.is_open() && self.reachable {
            all.push(Finding::problem(
                "ENROLMENT_OPEN",
                "anyone who can reach this service can enrol fake parties and create jobs",
                "start it without --plain-http-from-anyone and --enrolment open, and invite the parties \
                 (`quorate invite`)",
            ));
        } else if self.is_open() {
            all.push(Finding::advice(
                "ENROLMENT_OPEN",
                "every user of this machine has full access to this service",
                "invite the other roles (`quorate invite`), and start it without --enrolment open",
            ));
        }
        if !self.store.is_sealed() {
            all.push(Finding::advice(
                "STORE_NOT_SEALED",
                "anybody who copies the store can read its keys",
                "start the service with --store-key FILE or --key-command; `openssl rand -hex 32` generates a key",
            ));
        }
        if !self.store.has_witness() && !self.store.is_shared() && !self.store.is_fenced() {
            all.push(Finding::advice(
                "NO_WITNESS",
                "the service cannot detect a rollback to an older copy of its store",
                "start the service with --rollback-guard DIR, on a different volume from the store",
            ));
        }
        all.extend(judge_certificates(&self.tls.list_certificates(), &self.describe_renewal()));
        if self.free_bytes().is_some_and(|free| free < ROOM) {
            all.push(Finding::problem(
                "DISK_FULL",
                "less than 1 GiB is free on the store's disk",
                "free up space, or stop the service and move the store to a larger volume",
            ));
        }
        all
    }

    /// Returns how to renew the certificate without locking clients out.
    fn describe_renewal(&self) -> String {
        let Some(files) = self.tls.self_signed_files() else {
            return "keep the same root, or parties must join again and tokens must be replaced; renew the files of \
                    --tls-cert and --tls-key, which the service then reloads"
                .to_owned();
        };
        let (cert, key) = (files.cert.display(), files.key.display());
        format!(
            "keep the same key, or parties must join again and tokens must be replaced; run `openssl x509 -in {cert} \
             -signkey {key} -days 365 -out {cert}.new && mv {cert}.new {cert}`, and the service reloads the file"
        )
    }

    /// Returns the finding for a store whose write has failed with this `error`.
    async fn describe_outage(&self, error: &StoreError) -> Finding {
        let problem = |what: String, remedy| Finding::problem("STORE_UNAVAILABLE", &what, remedy);
        if !self.store.is_shared() {
            let remedy = "check the free space, the quotas and the permissions of the store and of its rollback guard";
            return problem(format!("the store does not accept writes: {error}"), remedy);
        }
        if let Some(cause) = self.store.find_database_outage().await {
            return describe_database_outage(&cause);
        }
        let bucket_cause = match error {
            StoreError::Blob(_) | StoreError::NoBucket(..) | StoreError::WrongBucket { .. } => {
                Some(error.to_string())
            }
            _ => self.store.blobs().find_outage().await,
        };
        match (bucket_cause, error) {
            (Some(cause), _) => problem(
                format!("the bucket does not accept writes: {cause}"),
                "check that it runs, and that this machine may reach and write it (--vectors); jobs then resume by themselves",
            ),
            (None, StoreError::Interrupted) => problem(
                "a write to the PostgreSQL database has timed out".to_owned(),
                "look in pg_stat_activity for a transaction that holds a lock; jobs resume by themselves when it ends",
            ),
            (None, error) => describe_database_outage(&error.to_string()),
        }
    }

    /// Returns whether the store seems to accept no writes, without trying one.
    #[doc(hidden)]
    pub fn is_store_failing(&self) -> bool {
        let is_full = || self.free_bytes().is_some_and(|free| free < NO_ROOM);
        self.store.has_failed_write() || !self.store.is_shared() && is_full()
    }

    /// Free room where the store lies.
    fn free_bytes(&self) -> Option<u64> {
        let disk = rustix::fs::statvfs(self.store.dir());
        let disk =
            disk.inspect_err(|error| tracing::warn!(%error, "cannot read the free disk space"));
        disk.ok().map(|disk| disk.f_bavail.saturating_mul(disk.f_frsize))
    }
}
