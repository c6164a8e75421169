//! `POST /v1/enrollments`: a party's keys, invited or rotated; answered with a certificate.

use axum::body::Bytes;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use quorate_crypto::merkle::Hash;
use quorate_protocols::enrol::{EnrollRequest, Enrolled};
use quorate_protocols::job::RosterEntry;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::wire::{Signed, decode};
use quorate_runtime::invitations::Invited;
use quorate_runtime::store::Batch;
use quorate_service::access::{Granted, Invitations};
use quorate_service::driver::Failure;
use quorate_service::http::Problem;
use quorate_service::http::problem::Answer;
use quorate_service::routes;

use super::{Authority, SharedAuthority};

pub(crate) async fn enroll(
    State(authority): State<SharedAuthority>,
    headers: HeaderMap,
    body: Bytes,
) -> Answer {
    let request: EnrollRequest = decode(&body)?;
    // A task of its own, so that the store and the directory change together.
    let task = quorate_runtime::ports::spawn(async move {
        enrolled(&authority, &request, &headers, &body).await
    });
    routes::packed(&task.await.map_err(|_| Failure::Interrupted)??)
}

async fn enrolled(
    authority: &Authority,
    request: &EnrollRequest,
    headers: &HeaderMap,
    body: &[u8],
) -> Result<Signed<Enrolled>, Problem> {
    let _one_at_a_time = authority.enrolling.lock().await;
    let claimed = request.enroll.peek()?.entry;
    let store = authority.driver.store();
    let granted = Invitations::granted(store, headers, body, &claimed).await?;
    if let Some(spent) = granted.as_ref().filter(|granted| granted.spent)
        && !authority.is_current(spent.role, &claimed)
    {
        let why = "this invitation was already used, and the keys that it enrolled are no longer valid; ask the operator for a \
            new one";
        return Err(Problem::new(StatusCode::FORBIDDEN, "INVITATION_USED", why));
    }
    let entry = match known_after(authority, request, granted.as_ref()) {
        Ok(entry) => entry,
        Err(rejection) => {
            authority.driver.log_refusal(&Hash([0; 32]), &rejection).await?;
            return Err(rejection.into());
        }
    };
    match granted {
        Some(granted) if granted.spent => {}
        Some(granted) => {
            let others =
                Invitations::end(store, (granted.role, &entry.party), Some(&granted)).await?;
            let (role, organisation) = (granted.role, granted.organisation.clone());
            let batch = granted.spend(others, &entry);
            match role {
                Invited::Aggregator => authority.admit_aggregator(batch, &entry).await?,
                Invited::Party => authority.admit(batch, &entry, Some(organisation)).await?,
            }
        }
        None if authority.parties().is_removed(&entry.party) => {
            return Err(not_invited(&entry, &format!("was removed by {}", authority.config.name)));
        }
        None if authority.parties().keys_of(&entry.party) == Some(&entry) => {}
        // A thief could otherwise replace the keys that the operator is about to review.
        None if authority.parties().is_unconfirmed(&entry.party) => {
            return Err(authority.reject_unconfirmed().into());
        }
        // Keys that the old ones signed need no invitation.
        None if authority.guard.is_open()
            || authority.parties().keys_of(&entry.party).is_some() =>
        {
            authority.admit(Batch::new(), &entry, None).await?;
        }
        None => return Err(not_invited(&entry, "is not enrolled here")),
    }
    let identity = authority.driver.identity();
    let certificate = Enrolled {
        authority: authority.config.name.clone(),
        verify: identity.verify_key(),
        exchange: identity.exchange_key(),
        authority_epoch: authority.driver.epoch(),
        tenant: authority.config.tenant.clone(),
        entry,
    };
    // Signatures are deterministic: the same request gets the same bytes.
    Ok(Signed::sign(certificate, identity).signed().clone())
}

fn not_invited(entry: &RosterEntry, why: &str) -> Problem {
    let party = &entry.party;
    let why = format!(
        "{party} {why}; ask the operator of this authority for an invitation (`quorate invite {party}`) and pass it to `quorate \
         join`"
    );
    Problem::new(StatusCode::FORBIDDEN, "NOT_INVITED", why)
}

/// The keys after the request, if it is right.
fn known_after(
    authority: &Authority,
    request: &EnrollRequest,
    granted: Option<&Granted>,
) -> Result<RosterEntry, Rejection> {
    let members = authority.parties();
    let claimed = request.enroll.peek()?.entry.party;
    let aggregator = granted.is_some_and(|granted| granted.role == Invited::Aggregator);
    let known = members.keys_of(&claimed).filter(|_| !aggregator);
    let replaces = granted.filter(|granted| granted.replace);
    let enroll = request.check(&authority.config.tenant, known.filter(|_| replaces.is_none()))?;
    if let (Some(granted), Some(known)) = (replaces, known)
        && enroll.entry != *known
        && (enroll.entry.epoch < granted.epoch || known.epoch >= granted.epoch)
    {
        let why = "this invitation can replace only keys that are older than the party's current keys; ask the operator for a \
            new one";
        return Err(Rejection::new(Code::LabelReuse, why));
    }
    Ok(enroll.entry.clone())
}
