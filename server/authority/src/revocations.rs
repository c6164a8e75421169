//! Reports removals of parties and replacements of their keys in every response to the aggregator about a job.

use axum::extract::Request;
use axum::http::HeaderValue;
use axum::middleware::Next;
use axum::response::Response;
use quorate_crypto::merkle::hash_parts;
use quorate_protocols::wire::encode;
use quorate_runtime::api::ListedParty;
use quorate_runtime::caller::Subject;
use quorate_service::access::{NO_REVOCATIONS, REVOCATIONS_HEADER};
use quorate_service::http::observe::Asker;

use super::SharedAuthority;

/// Adds [`REVOCATIONS_HEADER`] after the handler has run, so that the header covers every revocation before a key's release.
pub(super) async fn report(authority: &SharedAuthority, request: Request, next: Next) -> Response {
    let is_about_job = request.uri().path().starts_with("/v1/jobs");
    let mut response = next.run(request).await;
    let asker = response.extensions().get::<Asker>().and_then(|asker| asker.0.as_deref());
    let is_aggregator = asker.is_some_and(|name| name == Subject::Aggregator.to_string());
    if is_about_job
        && (is_aggregator || authority.guard.is_open())
        && let Ok(value) = HeaderValue::try_from(summarise(&authority.parties().listed()))
    {
        response.headers_mut().insert(REVOCATIONS_HEADER, value);
    }
    response
}

/// Returns a text that changes with every revocation, but not with a party's first enrolment.
fn summarise(parties: &[ListedParty]) -> String {
    let revoked = parties.iter().filter(|one| one.removed || one.epoch > 0);
    // The time of enrolment distinguishes two removals of the same keys.
    let revoked: Vec<_> =
        revoked.map(|one| (&one.party, one.epoch, one.removed, one.enrolled_ms)).collect();
    if revoked.is_empty() {
        return NO_REVOCATIONS.to_owned();
    }
    hash_parts("quorate/revocations/1", &[&encode(&revoked)]).to_string()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use quorate_protocols::json::Hex32;
    use quorate_protocols::wire::Name;

    use super::*;

    #[test]
    fn every_revocation_changes_the_summary() {
        let summary = |epoch, removed, enrolled_ms| {
            let party = Name::new("bank-1").unwrap();
            let (organisation, verify) = (party.clone(), Hex32([1; 32]));
            let enrolled_ms = Some(enrolled_ms);
            summarise(&[ListedParty { party, organisation, epoch, verify, enrolled_ms, removed }])
        };
        assert_eq!(summary(0, false, 1), summarise(&[]));
        let history = [(0, false, 1), (0, true, 1), (0, true, 2), (1, false, 3), (2, false, 3)];
        let summaries = history.map(|(epoch, removed, ms)| summary(epoch, removed, ms));
        assert_eq!(BTreeSet::from(summaries).len(), history.len());
    }
}
