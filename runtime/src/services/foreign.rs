//! Recognises a successful answer that a proxy gave in place of a service, such as a maintenance page.

use reqwest::header::{CONTENT_TYPE, HeaderMap};
use reqwest::{Response, StatusCode};

/// What a caller is told about such an answer.
pub(crate) const FOREIGN_ANSWER: &str = "the answer has a success status, but does not come from a Quorate service; \
     check the address and any proxy in front of the service";

/// The media types of all successful answers under `/v1/`, in every version.
const API_TYPES: [&str; 3] = ["application/json", "application/octet-stream", "text/event-stream"];
/// The routes that answer with plain text. A proxy's own prefix may put them under `/v1/`.
const TEXT_ROUTES: [&str; 4] = ["/healthz", "/readyz", "/metrics", "/log/checkpoint"];

/// Returns whether a successful answer has a media type that no service sends on its route.
pub(crate) fn is_foreign(response: &Response) -> bool {
    let status = response.status();
    status.is_success()
        && status != StatusCode::NO_CONTENT
        && has_foreign_type(response.url().path(), response.headers())
}

fn has_foreign_type(path: &str, headers: &HeaderMap) -> bool {
    let is_api = path.contains("/v1/") && !TEXT_ROUTES.iter().any(|route| path.ends_with(*route));
    // A proxy may send its default type and the type of its page.
    headers.get_all(CONTENT_TYPE).iter().any(|value| {
        let value = value.to_str().unwrap_or_default().to_ascii_lowercase();
        let kind = value.split(';').next().unwrap_or_default().trim();
        if is_api {
            !API_TYPES.contains(&kind)
        } else {
            kind == "text/html" && !path.contains("/console")
        }
    })
}

/// Returns whether a body is a web page, whatever its declared type.
///
/// # Security
/// Never apply this to a downloaded chunk: another party chooses those bytes, and could fake an outage.
pub(crate) fn is_page(body: &[u8]) -> bool {
    let body = body.trim_ascii();
    let begins =
        |start: &[u8]| body.get(..start.len()).is_some_and(|own| own.eq_ignore_ascii_case(start));
    let ends = body.last_chunk::<7>().is_some_and(|end| end.eq_ignore_ascii_case(b"</html>"));
    ends && (begins(b"<html") || begins(b"<!doctype html"))
}

#[cfg(test)]
mod tests {
    use reqwest::header::HeaderValue;

    use super::*;

    fn judge(path: &str, kinds: &[&'static str]) -> bool {
        let mut headers = HeaderMap::new();
        for kind in kinds.iter().copied() {
            headers.append(CONTENT_TYPE, HeaderValue::from_static(kind));
        }
        has_foreign_type(path, &headers)
    }

    #[test]
    fn only_types_that_no_service_sends_are_foreign() {
        assert!(!judge("/v1/jobs", &[]));
        assert!(!judge("/v1/jobs", &["Application/JSON; charset=utf-8"]));
        assert!(!judge("/v1/jobs", &["application/octet-stream"]));
        assert!(!judge("/v1/prefix/readyz", &["text/plain; charset=utf-8"]));
        assert!(!judge("/console", &["text/html"]));
        assert!(judge("/readyz", &["text/html"]));
        assert!(judge("/v1/jobs", &["text/plain"]));
        assert!(judge("/v1/jobs", &["application/octet-stream", "text/html"]));
    }

    #[test]
    fn a_page_is_known_by_both_ends() {
        assert!(is_page(b"<html>maintenance</html>"));
        assert!(is_page(b"\n<!DOCTYPE html><HTML></HTML>\n"));
        assert!(!is_page(b"<html and other bytes") && !is_page(b"{}") && !is_page(b""));
    }
}
