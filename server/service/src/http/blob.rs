//! The server's half of [bulk transfer](quorate_runtime::blob): what routes call.
//!
//! A route checks the protocol's header and who calls; these functions move the bytes.

use std::time::Duration;

use axum::Json;
use axum::body::{Body, HttpBody as _};
use axum::http::StatusCode;
use axum::http::header::{CONTENT_LENGTH, CONTENT_TYPE, HeaderValue};
use axum::response::{IntoResponse, Response};
use quorate_crypto::merkle::chunk_count;
use quorate_runtime::blob::{
    Blob, BlobError, BlobReader, BlobStream, MESSAGE_BYTES_HEADER, MissingChunks, PartialUpload,
    StreamedBody, UploadStart, WHOLE_BYTES, WithChunks,
};

use super::limits::collect;
use super::problem::{Answer, Problem};

/// Longest silence in the body of an upload.
const STALL: Duration = Duration::from_secs(15);

/// Reads the opening of an upload whose header has at most `max_header` bytes and whose object has
/// `expected_len` bytes.
///
/// The route then verifies the header, takes the object's name from it, and calls [`Blob::parse`]
/// with the leaves.
///
/// # Errors
///
/// `BODY_TOO_LARGE`, `TIMED_OUT`, `BODY_CUT`, `BULK_BAD_OPENING`.
pub async fn receive_opening(
    body: Body,
    max_header: usize,
    expected_len: u64,
) -> Answer<UploadStart> {
    let leaves = chunk_count(expected_len).saturating_mul(32);
    let leaves = usize::try_from(leaves).unwrap_or(usize::MAX);
    let max = leaves.saturating_add(max_header).saturating_add(4);
    Ok(UploadStart::decode(&collect(body, max, STALL).await?)?)
}

/// Reads a short object with its header, of at most `max_header` bytes.
///
/// # Errors
///
/// As [`receive_opening`].
pub async fn receive_whole(body: Body, max_header: usize) -> Answer<UploadStart> {
    Ok(UploadStart::decode(&collect(body, WHOLE_BYTES + max_header + 4, STALL).await?)?)
}

/// Returns the body of a streamed message. A short body is read at once, so that a rejection leaves the connection open.
pub async fn receive_stream(body: Body, max_header: usize) -> Answer<BlobStream> {
    let short = WHOLE_BYTES + max_header + 4;
    if body.size_hint().exact().is_some_and(|len| len <= short as u64) {
        return Ok(BlobStream::of_bytes(collect(body, short, STALL).await?));
    }
    Ok(BlobStream::new(body.into_data_stream()))
}

/// Returns the problem for a failure while a streamed message is read.
pub fn stream_problem(error: BlobError) -> Problem {
    match error {
        BlobError::Transport(why) => Problem::new(StatusCode::BAD_REQUEST, "BODY_CUT", why),
        other => other.into(),
    }
}

/// Returns `start`, followed by a streamed blob.
pub fn stream_response(start: Vec<u8>, reader: &BlobReader) -> Response {
    let StreamedBody { len, parts } = StreamedBody::after(start, reader);
    let mut response = binary(Body::from_stream(parts));
    response.headers_mut().insert(CONTENT_LENGTH, len.into());
    response
}

/// Returns a message, followed by the streamed blob that it names. A response header gives the length of the message.
pub fn message_with_blob(message: Vec<u8>, reader: &BlobReader) -> Response {
    let len = message.len();
    let mut response = stream_response(message, reader);
    response.headers_mut().insert(MESSAGE_BYTES_HEADER, len.into());
    response
}

/// Returns the leaf list of an object, followed by its chunks if it is long and the caller asks for them.
pub fn download_response(reader: &BlobReader, with: WithChunks) -> Response {
    if with.chunks && reader.bulk().leaves().len() > 1 {
        stream_response(Vec::new(), reader)
    } else {
        leaves_response(reader.bulk())
    }
}

/// Reads chunk `index` of an upload and stores it. With the last one the object is on the disk when this
/// returns.
///
/// # Errors
///
/// `BULK_OUT_OF_RANGE`, `BULK_CHUNK_LENGTH`, `BULK_WRONG_CHUNK`, `BODY_TOO_LARGE`, `TIMED_OUT`,
/// `BODY_CUT`.
pub async fn receive_chunk(spool: &PartialUpload, index: u64, body: Body) -> Answer<StatusCode> {
    let len = spool.bulk().chunk_len(index)?;
    spool.put(index, collect(body, len, STALL).await?).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Tells an uploader what has not arrived.
#[must_use]
pub fn missing_response(spool: &PartialUpload) -> Response {
    Json(MissingChunks::of(spool)).into_response()
}

/// The leaf list of an object.
#[must_use]
pub fn leaves_response(blob: &Blob) -> Response {
    binary(blob.leaf_bytes())
}

/// Chunk `index` of an object.
///
/// # Errors
///
/// `BULK_OUT_OF_RANGE`, `BULK_NO_CHUNK`.
pub async fn chunk_response(reader: &BlobReader, index: u64) -> Answer {
    Ok(binary(reader.chunk(index).await?))
}

fn binary(body: impl Into<Body>) -> Response {
    let kind = HeaderValue::from_static("application/octet-stream");
    ([(CONTENT_TYPE, kind)], body.into()).into_response()
}
