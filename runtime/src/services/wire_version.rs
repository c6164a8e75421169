//! The one number by which two roles know that they exchange the same messages.
//!
//! # Security
//! Nothing is negotiated, so no role can weaken a job by claiming to be old.

use reqwest::header::{CONTENT_TYPE, HeaderMap};
use reqwest::{Response, StatusCode};

use super::foreign::is_foreign;
use crate::api::ProblemBody;

/// The header with the number, in every request and every answer.
pub const WIRE_HEADER: &str = "quorate-wire";
/// Raise it only when messages change, so that a patch needs no joint upgrade.
pub const WIRE_VERSION: u32 = 1;
/// The code of the problem. Its status is 503, because a final refusal could fail running jobs.
pub const OTHER_WIRE_VERSION: &str = "WIRE_VERSION";

const PROBLEM_JSON: &str = "application/problem+json";

/// Says who must upgrade, unless the `headers` of a `peer` have the number of this `role`.
#[must_use]
pub fn find_mismatch(headers: &HeaderMap, peer: &str, role: &str) -> Option<String> {
    let theirs: Option<u32> =
        headers.get(WIRE_HEADER).and_then(|value| value.to_str().ok()?.parse().ok());
    let (number, older) = match theirs {
        Some(WIRE_VERSION) => return None,
        Some(number) => (number, if number > WIRE_VERSION { role } else { peer }),
        None => {
            return Some(format!(
                "{peer} sent no wire version, and {role} has version {WIRE_VERSION}; upgrade {peer}, or let the proxy between \
                 them pass the header {WIRE_HEADER}"
            ));
        }
    };
    Some(format!(
        "{peer} has wire version {number}, and {role} has version {WIRE_VERSION}; upgrade {older}"
    ))
}

/// Replaces the answer of a service with another number by the 503 that it would have sent. A proxy's own answer stays.
pub(crate) fn check_answer(answer: Response) -> Response {
    let is_problem = answer.headers().get(CONTENT_TYPE).is_some_and(|kind| kind == PROBLEM_JSON);
    let is_of_service = is_problem || answer.status().is_success() && !is_foreign(&answer);
    let mismatch = find_mismatch(answer.headers(), "the service", "this program");
    let Some(detail) = mismatch.filter(|_| is_of_service) else { return answer };
    let problem = ProblemBody { code: OTHER_WIRE_VERSION.to_owned(), detail, concerns: Vec::new() };
    let mut refusal = http::Response::new(serde_json::json!(problem).to_string());
    *refusal.status_mut() = StatusCode::SERVICE_UNAVAILABLE;
    refusal.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn check(status: u16, kind: &str, version: Option<u32>) -> (u16, String) {
        let mut answer = http::Response::builder().status(status).header(CONTENT_TYPE, kind);
        if let Some(version) = version {
            answer = answer.header(WIRE_HEADER, version);
        }
        let checked = check_answer(answer.body("{}").unwrap().into());
        let status = checked.status().as_u16();
        (status, checked.json::<ProblemBody>().await.unwrap().detail)
    }

    #[tokio::test]
    async fn an_answer_with_another_number_or_none_is_an_outage_that_names_the_older_side() {
        for (status, kind) in [(200, "application/json"), (404, PROBLEM_JSON)] {
            assert_eq!(check(status, kind, Some(WIRE_VERSION)).await, (status, String::new()));
            for (version, remedy) in [
                (None, "upgrade the service, or"),
                (Some(WIRE_VERSION - 1), "upgrade the service"),
                (Some(WIRE_VERSION + 1), "upgrade this program"),
            ] {
                let (status, why) = check(status, kind, version).await;
                assert!(status == 503 && why.contains(remedy), "{status} {why}");
            }
        }
        assert_eq!(check(413, "text/html", None).await, (413, String::new()));
    }
}
