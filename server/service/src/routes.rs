//! What routes of both services share: ids in paths, messages in bodies, octets in answers.

use axum::body::{Body, Bytes};
use axum::extract::Request;
use axum::http::StatusCode;
use axum::http::header::{CONTENT_LENGTH, CONTENT_TYPE, HeaderValue};
use axum::response::{IntoResponse, Response};
use percent_encoding::percent_decode_str;
use quorate_crypto::merkle::Hash;
use quorate_crypto::sum::Label;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::messages::Message;
use quorate_protocols::wire::{Name, encode};
use serde::Serialize;

use crate::driver::parse_hash;
use crate::http::Problem;
use crate::http::problem::Answer;

/// Largest control message, in bytes, with its version and protocol.
pub const MESSAGE_BYTES: usize = quorate_protocols::wire::MAX_MESSAGE_BYTES + 3;

/// Refuses a body declared longer than any that a service takes, before a byte of it is read.
pub fn check_length(request: &Request) -> Answer<()> {
    let declared = request.headers().get(CONTENT_LENGTH);
    let declared = declared.and_then(|value| value.to_str().ok()?.parse::<u64>().ok());
    // A submission is as long as its job requires, and its route checks that.
    let rest = split_job_path(request.uri().path()).map(|(_, rest)| rest);
    let is_submission = request.method() == axum::http::Method::PUT
        && rest
            .is_some_and(|rest| rest.starts_with("submissions/") && rest.split('/').count() == 3);
    if !is_submission && declared.is_some_and(|bytes| bytes > MESSAGE_BYTES as u64) {
        let detail = format!("the body exceeds the limit of {MESSAGE_BYTES} bytes");
        return Err(Problem::new(StatusCode::PAYLOAD_TOO_LARGE, "BODY_TOO_LARGE", detail));
    }
    Ok(())
}

/// The job named in a path.
pub fn job_id(text: &str) -> Result<Hash, Rejection> {
    parse_hash(text)
        .ok_or_else(|| Rejection::new(Code::UnknownJob, "a job id must be 64 hexadecimal digits"))
}

/// Returns the job of a raw path `/v1/jobs/{job}/{rest}`, and the rest, which may be empty.
///
/// # Security
/// The id is percent-decoded, as it is for handlers. Otherwise an encoded id would bypass a filter and still reach its job.
pub fn split_job_path(path: &str) -> Option<(Hash, &str)> {
    let path = path.strip_prefix("/v1/jobs/")?;
    let (job, rest) = path.split_once('/').unwrap_or((path, ""));
    Some((parse_hash(&percent_decode_str(job).decode_utf8().ok()?)?, rest))
}

/// The label named in a path.
pub fn label_id(text: &str) -> Result<Label, Rejection> {
    parse_hash(text)
        .map(|hash| Label(hash.0))
        .ok_or_else(|| Rejection::new(Code::UnknownRound, "a label must be 64 hexadecimal digits"))
}

/// The name in a path.
pub fn name(text: &str) -> Result<Name, Rejection> {
    Name::new(text)
}

/// The message in a body.
pub fn message(body: &Bytes) -> Result<Message, Rejection> {
    Message::from_wire(body)
}

/// The rejection of a message that does not belong to this route.
pub fn wrong_message(expected: &str) -> Rejection {
    Rejection::new(Code::Malformed, format!("this route expects a {expected} message"))
}

/// Octets as an answer.
pub fn octets(bytes: impl Into<Body>) -> Response {
    let kind = HeaderValue::from_static("application/octet-stream");
    ([(CONTENT_TYPE, kind)], bytes.into()).into_response()
}

/// A message as an answer.
pub fn reply(message: &Message) -> Answer {
    Ok(octets(message.to_wire()))
}

/// A postcard value as an answer.
pub fn packed<T: Serialize>(value: &T) -> Answer {
    Ok(octets(encode(value)))
}
