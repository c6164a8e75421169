//! `POST /v1/invitations`: lines for parties and for the aggregator.

use axum::body::Bytes;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use axum::{Extension, Json};
use quorate_protocols::json::from_json;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::authority::Directory as _;
use quorate_protocols::wire::Name;
use quorate_runtime::api::{NewInvitation, NewLine};
use quorate_runtime::clock::now_ms;
use quorate_runtime::invitations::Invited;
use quorate_runtime::store::Batch;
use quorate_service::access::{Invitations, Principal, act};
use quorate_service::http::problem::Answer;
use serde_json::json;

use super::SharedAuthority;

/// The longest time for which a line can be used, in days.
const MAX_DAYS: u32 = 90;

pub(super) async fn invite(
    State(authority): State<SharedAuthority>,
    Extension(principal): Extension<Principal>,
    headers: HeaderMap,
    body: Bytes,
) -> Answer<(StatusCode, Json<Vec<NewLine>>)> {
    let principal = match principal {
        Principal::Anyone => authority.guard.require_operator(&headers).await?,
        known => known,
    };
    let asked: NewInvitation = from_json(&body)?;
    if !(1..=MAX_DAYS).contains(&asked.days) {
        let why = format!("the lifetime of an invitation must be 1 to {MAX_DAYS} days");
        return Err(Rejection::new(Code::Malformed, why).into());
    }
    authority.guard.detect_passthrough().await;
    let _one_at_a_time = authority.enrolling.lock().await;
    let (members, guard) = (authority.parties(), &authority.guard);
    let names: Vec<Name> = match (&asked.name, asked.role) {
        (Some(name), _) => vec![name.clone()],
        (None, Invited::Aggregator) => vec![Name::new("aggregator")?],
        (None, Invited::Party) => members.names().cloned().collect(),
    };
    let expires_s = now_ms() / 1000 + u64::from(asked.days) * 86_400;
    let (mut batch, mut lines) = (Batch::new(), Vec::with_capacity(names.len()));
    for name in names {
        let known = members.keys_of(&name).filter(|_| asked.role == Invited::Party);
        let before = known.map(|_| members.organisation(&name));
        let organisation = asked.organisation.clone().or_else(|| before.clone());
        let organisation = organisation.unwrap_or_else(|| members.organisation(&name));
        // A party that changes sides would count for both in a running job.
        if before.is_some_and(|before| before != organisation) {
            let why = format!(
                "{name} already belongs to another organisation; choose a different name for the new party"
            );
            return Err(Rejection::new(Code::LabelReuse, why).into());
        }
        let epoch =
            known.filter(|_| asked.replace).map_or(0, |entry| entry.epoch.saturating_add(1));
        let whom = (asked.role, name.clone(), organisation.clone());
        batch = batch.and(Invitations::end(guard.store(), (asked.role, &name), None).await?);
        let (line, row) =
            Invitations::make((guard, &principal), whom, (expires_s, epoch, asked.replace));
        let about = json!({
            "name": name, "organisation": organisation, "role": asked.role, "expires_s": expires_s,
            "replace": asked.replace,
        });
        batch = batch.and(row).fact(act(guard, &principal, "party.invited", about));
        lines.push(NewLine { name: Some(name), line: line.to_text().to_string() });
    }
    guard.store().commit(batch).await?;
    Ok((StatusCode::CREATED, Json(lines)))
}
