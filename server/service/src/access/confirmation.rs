//! Holds back tokens and logins until a peer has confirmed that the store lacks no revocation.

use std::time::Duration;

use axum::http::HeaderMap;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_runtime::caller::Subject;

use super::tokens::CallerRole;
use super::{AccessGuard, AuthenticatedCaller, OPERATOR, Principal};
use crate::http::problem::Answer;

/// How long a request waits for the confirmation.
const PATIENCE: Duration = Duration::from_secs(10);

impl AccessGuard {
    /// Records whether the store is known to contain the positions that its peers hold.
    pub fn set_confirmed(&self, is_confirmed: bool) {
        self.is_confirmed.send_replace(is_confirmed);
    }

    /// Waits until the store is confirmed. An open service does not wait, because it revokes nothing.
    pub async fn wait_for_confirmation(&self) {
        if !self.is_open() {
            drop(self.is_confirmed.subscribe().wait_for(|is_confirmed| *is_confirmed).await);
        }
    }

    /// Returns whether a caller may act as the aggregator.
    pub(crate) async fn is_aggregator(&self, headers: &HeaderMap) -> bool {
        self.is_open()
            || matches!(
                self.authenticate(headers).await,
                Ok(Some((Principal::Peer(Subject::Aggregator), _)))
            )
    }

    /// Authenticates a caller, but fails for a token that may have been revoked. The operator at the
    /// store and the metrics pass, because they are needed to find the fault.
    pub(super) async fn authenticate_confirmed(
        &self,
        headers: &HeaderMap,
    ) -> Answer<Option<AuthenticatedCaller>> {
        if !*self.is_confirmed.borrow() {
            let early = self.authenticate(headers).await;
            match &early {
                Ok(Some((Principal::Holder { name, role }, _)))
                    if name != OPERATOR && *role != CallerRole::Metrics => {}
                // After a move, the confirmation ends the suspension.
                Err(problem) if problem.code() == "TOKEN_SUSPENDED" => {}
                _ => return early,
            }
            if tokio::time::timeout(PATIENCE, self.wait_for_confirmation()).await.is_err() {
                let why = "no authority has confirmed the aggregator's store since it started, so this \
                           token may have been revoked; ask the operator to run `quorate doctor --store DIR`";
                return early.and(Err(Rejection::new(Code::Unavailable, why).into()));
            }
        }
        self.authenticate(headers).await
    }
}
