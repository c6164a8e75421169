//! Moving bulk objects over HTTP.
//!
//! An upload is one request, `PUT BASE` with a [streamed message](super::BlobStream), whose answer is the receiver's receipt.
//! If that request breaks, or if a proxy rejects its length, the upload continues in chunks: `POST BASE`
//! with an [`UploadStart`], answered by [`MissingChunks`]; `PUT BASE/chunks/I` for each missing chunk, raw; `GET BASE/missing`
//! to see that none is left; `POST BASE/complete` for the receipt.
//!
//! A download is one request, too: `GET BASE/leaves?chunks=true`, or `GET BASE/chunks/0` for a single chunk. Chunks that the
//! answer lacks are fetched with `GET BASE/chunks/I`. Every step may be repeated.

use std::time::Duration;

use bytes::{Bytes, BytesMut};
use futures_util::{StreamExt, TryStreamExt, stream};
use quorate_crypto::merkle::chunk_count;
use reqwest::header::CONTENT_LENGTH;
use reqwest::{Body, Method, RequestBuilder, Response};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{
    BRIEF_BYTES, Blob, BlobError, BlobInfo, BlobReader, BlobStream, PartialUpload, StreamedBody,
    WHOLE_BYTES,
};
use crate::connections::Requests;
use crate::services::foreign::{FOREIGN_ANSWER, is_foreign, is_page};
use crate::store::Blobs;
use crate::transport::{asked_wait, explain_failure, is_later, is_unrouted};

/// Most bytes kept of an answer that is not a chunk or a leaf list.
pub const MAX_ANSWER_BYTES: usize = 64 << 10;

/// Most attempts to download an object that arrives damaged.
pub const DAMAGED_ATTEMPTS: u32 = 3;

/// How hard to try.
#[derive(Clone, Debug)]
pub struct Transfer {
    /// Chunks in flight, each of 1 MiB.
    pub concurrency: usize,
    /// Attempts per request.
    pub attempts: u32,
    /// Wait after the first failure; doubles with each further one.
    pub first_delay: Duration,
    /// Longest wait.
    pub max_delay: Duration,
    /// Longest time for one request.
    pub timeout: Duration,
}

impl Default for Transfer {
    /// 4 chunks in flight; 12 attempts, which bridge half a minute without the peer.
    fn default() -> Self {
        Self {
            concurrency: 4,
            attempts: 12,
            first_delay: Duration::from_millis(50),
            max_delay: Duration::from_secs(5),
            timeout: Duration::from_secs(60),
        }
    }
}

/// First message of an upload: the sender's header and the leaf list, or in the only message of a short one its
/// bytes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UploadStart {
    /// The protocol's header, which names and signs the object.
    pub header: Vec<u8>,
    /// 32 bytes per chunk, or the object itself.
    pub leaves: Vec<u8>,
}

impl UploadStart {
    /// Length of the header in 4 bytes, header, leaves.
    ///
    /// # Errors
    ///
    /// [`BlobError::BadOpening`] for a header of 4 GiB or more.
    pub fn encode(&self) -> Result<Vec<u8>, BlobError> {
        let len = u32::try_from(self.header.len()).map_err(|_| BlobError::BadOpening)?;
        Ok([&len.to_le_bytes()[..], &self.header, &self.leaves].concat())
    }

    /// Reads [`UploadStart::encode`]; bounds on both lengths come with the protocol's own checks.
    ///
    /// # Errors
    ///
    /// [`BlobError::BadOpening`].
    pub fn decode(bytes: &[u8]) -> Result<Self, BlobError> {
        let (len, rest) = bytes.split_first_chunk::<4>().ok_or(BlobError::BadOpening)?;
        let len = usize::try_from(u32::from_le_bytes(*len)).map_err(|_| BlobError::BadOpening)?;
        let (header, leaves) = rest.split_at_checked(len).ok_or(BlobError::BadOpening)?;
        Ok(Self { header: header.to_vec(), leaves: leaves.to_vec() })
    }
}

/// What the receiver of an upload still needs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct MissingChunks {
    /// Half-open ranges of chunk numbers; perhaps only the first of them. Empty: all have arrived.
    pub missing: Vec<(u64, u64)>,
}

impl MissingChunks {
    /// Ranges listed in one answer.
    pub const MAX_RANGES: usize = 1000;

    /// What a partial upload still needs.
    #[must_use]
    pub fn of(spool: &PartialUpload) -> Self {
        Self { missing: spool.missing(Self::MAX_RANGES) }
    }
}

/// Uploads an object and returns the answer to its completion.
///
/// # Errors
///
/// [`BlobError::Refused`] with the peer's problem, [`BlobError::Transport`], failures of the store.
pub async fn upload(
    client: &impl Requests,
    base_url: &str,
    header: &[u8],
    reader: &BlobReader,
    how: &Transfer,
) -> Result<Bytes, BlobError> {
    let blob = reader.bulk();
    let info = blob.info();
    if info.len > 0 && client.takes_whole(base_url, info.len) {
        match upload_whole(client, base_url, header, reader, how).await {
            // A proxy limits bodies.
            Err(BlobError::Refused { status: 405 | 411 | 413, .. }) => {
                client.note_too_long(base_url, info.len);
            }
            // The body was cut, or another request is storing the same chunks.
            Err(BlobError::Refused { status: 400 | 409, .. }) if !info.is_short() => {}
            // A rejection of the length may be lost with the connection.
            Err(BlobError::Transport(_)) if info.len > BRIEF_BYTES as u64 => {}
            done => return done,
        }
    }
    if !info.is_short() {
        client.note_begun(base_url);
    }
    let opening = UploadStart { header: header.to_vec(), leaves: blob.leaf_bytes() };
    let opening = Bytes::from(opening.encode()?);
    let mut attempt = 0;
    loop {
        match upload_once(client, base_url, &opening, reader, how).await {
            // The receiver forgot the upload, for instance with its disk: begin again.
            Err(BlobError::Refused { status: 404 | 409, .. }) if attempt + 1 < how.attempts => {
                attempt += 1;
                tokio::time::sleep(delay(how, attempt)).await;
            }
            done => return done,
        }
    }
}

/// Sends an object in one request. A long object gets one attempt, because the next attempt sends only the missing chunks.
async fn upload_whole(
    client: &impl Requests,
    base_url: &str,
    header: &[u8],
    reader: &BlobReader,
    how: &Transfer,
) -> Result<Bytes, BlobError> {
    let start = UploadStart { header: header.to_vec(), leaves: Vec::new() }.encode()?;
    if reader.bulk().info().is_short() {
        let chunk = reader.chunk(0).await?;
        let whole = Bytes::from([&start[..], &chunk[..]].concat());
        let put = || client.request(Method::PUT, base_url).body(whole.clone());
        return send_step(how, put).await;
    }
    let put = || {
        let StreamedBody { len, parts } = StreamedBody::after(start.clone(), reader);
        let request = client.request(Method::PUT, base_url).header(CONTENT_LENGTH, len);
        request.body(Body::wrap_stream(parts))
    };
    let once = Transfer { attempts: 1, ..how.clone() };
    send_step(&once, put).await
}

async fn upload_once(
    client: &impl Requests,
    base_url: &str,
    opening: &Bytes,
    reader: &BlobReader,
    how: &Transfer,
) -> Result<Bytes, BlobError> {
    let open = || client.request(Method::POST, base_url).body(opening.clone());
    let mut needed = read_missing(send_step(how, open).await?)?;
    // Each pass closes the ranges listed, so an object of any size ends; a receiver that asks for
    // the same chunks again and again does not.
    let passes = reader.bulk().leaves().len() / MissingChunks::MAX_RANGES + 4;
    for _ in 0..passes {
        if needed.missing.is_empty() {
            let complete = || client.request(Method::POST, &format!("{base_url}/complete"));
            return send_step(how, complete).await;
        }
        let count = reader.bulk().leaves().len() as u64;
        let indices = needed.missing.into_iter().flat_map(move |(from, to)| from..to.min(count));
        let indices = indices.take(reader.bulk().leaves().len());
        // Each transfer owns what it uses: borrowed, the whole could not move between threads.
        let put = (client.clone(), base_url.to_owned(), reader.clone(), how.clone());
        stream::iter(indices)
            .map(move |index| {
                let (client, base, reader, how) = put.clone();
                async move {
                    let chunk = reader.chunk(index).await?;
                    let url = format!("{base}/chunks/{index}");
                    let put = || client.request(Method::PUT, &url).body(chunk.clone());
                    send_step(&how, put).await.map(drop)
                }
            })
            .buffer_unordered(how.concurrency.max(1))
            .try_collect::<()>()
            .await?;
        let ask = || client.request(Method::GET, &format!("{base_url}/missing"));
        needed = read_missing(send_step(how, ask).await?)?;
    }
    Err(BlobError::BadAnswer)
}

/// Sends a step of an upload, whose answer is never a web page.
async fn send_step(
    how: &Transfer,
    request: impl Fn() -> RequestBuilder,
) -> Result<Bytes, BlobError> {
    let answer = send(how, request, MAX_ANSWER_BYTES).await?;
    if is_page(&answer) { Err(BlobError::Transport(FOREIGN_ANSWER.to_owned())) } else { Ok(answer) }
}

fn read_missing(answer: Bytes) -> Result<MissingChunks, BlobError> {
    serde_json::from_slice(&answer).map_err(|_| BlobError::BadAnswer)
}

/// Downloads an object into a namespace, taking up where an earlier download stopped. What arrives damaged is fetched again,
/// in at most [`DAMAGED_ATTEMPTS`] attempts.
///
/// # Errors
///
/// As [`Blob::parse`] and [`PartialUpload::put`] for what the peer sends; [`BlobError::Refused`],
/// [`BlobError::Transport`], failures of the store.
pub async fn download(
    client: &impl Requests,
    base_url: &str,
    expected: &BlobInfo,
    blobs: &Blobs,
    namespace: &str,
    how: &Transfer,
) -> Result<BlobReader, BlobError> {
    let mut attempt = 1;
    loop {
        match download_once(client, base_url, expected, (blobs, namespace), how).await {
            Err(error) if error.is_peer_fault() && attempt < DAMAGED_ATTEMPTS => {
                tracing::debug!(%error, "fetching a damaged download again");
            }
            done => return done,
        }
        tokio::time::sleep(delay(how, attempt)).await;
        attempt += 1;
    }
}

async fn download_once(
    client: &impl Requests,
    base_url: &str,
    expected: &BlobInfo,
    (blobs, namespace): (&Blobs, &str),
    how: &Transfer,
) -> Result<BlobReader, BlobError> {
    if expected.is_short() {
        let ask = || client.request(Method::GET, &format!("{base_url}/chunks/0"));
        let most = usize::try_from(expected.len).unwrap_or(WHOLE_BYTES);
        let whole = Blob::parse_whole(*expected, &send(how, ask, most).await?)?;
        return Ok(BlobReader::new(blobs, namespace, whole));
    }
    let spool = match download_whole(client, base_url, expected, (blobs, namespace), how).await? {
        Some(spool) => spool,
        None => {
            let len = chunk_count(expected.len).saturating_mul(32);
            let len = usize::try_from(len).map_err(|_| BlobError::LeafCount)?;
            let ask = || client.request(Method::GET, &format!("{base_url}/leaves"));
            let blob = Blob::parse(*expected, expected.len, &send(how, ask, len).await?)?;
            PartialUpload::open(blobs, namespace, blob).await?
        }
    };
    let indices = spool.missing(usize::MAX).into_iter().flat_map(|(from, to)| from..to);
    // As above.
    let fetch = (client.clone(), base_url.to_owned(), spool.clone(), how.clone());
    stream::iter(indices)
        .map(move |index| {
            let (client, base, spool, how) = fetch.clone();
            async move {
                let url = format!("{base}/chunks/{index}");
                let chunk = send(
                    &how,
                    || client.request(Method::GET, &url),
                    spool.bulk().chunk_len(index)?,
                )
                .await?;
                spool.put(index, chunk).await
            }
        })
        .buffer_unordered(how.concurrency.max(1))
        .try_collect::<()>()
        .await?;
    spool.complete().ok_or(BlobError::BadAnswer)
}

/// Asks once for the leaves and all chunks of a long object, and returns what has arrived; `None` if not even the leaves have.
async fn download_whole(
    client: &impl Requests,
    base_url: &str,
    expected: &BlobInfo,
    (blobs, namespace): (&Blobs, &str),
    how: &Transfer,
) -> Result<Option<PartialUpload>, BlobError> {
    let ask = client.request(Method::GET, &format!("{base_url}/leaves?chunks=true"));
    let mut stream = match crate::ports::send(ask.timeout(how.timeout)).await {
        Ok(response) if response.status().is_success() && !is_foreign(&response) => {
            BlobStream::of_response(response)
        }
        // The plain request that follows reports the failure, or outlasts it.
        _ => return Ok(None),
    };
    let blob = match stream.read_leaves(*expected).await {
        Err(BlobError::Transport(_)) => return Ok(None),
        blob => blob?,
    };
    let spool = PartialUpload::open(blobs, namespace, blob).await?;
    // A download that resumes fetches only the missing chunks.
    if spool.has(0) {
        return Ok(Some(spool));
    }
    match stream.store(&spool).await {
        // The missing chunks follow one by one.
        Ok(()) | Err(BlobError::Transport(_)) => Ok(Some(spool)),
        Err(error) => Err(error),
    }
}

/// Sends a request until it is answered for good, and reads at most `max` bytes of the answer.
async fn send(
    how: &Transfer,
    request: impl Fn() -> RequestBuilder,
    max: usize,
) -> Result<Bytes, BlobError> {
    let mut attempt = 0;
    loop {
        let (failure, asked) = match crate::ports::send(request().timeout(how.timeout)).await {
            Ok(response) => {
                let asked = asked_wait(response.headers());
                match read(response, max).await {
                    Ok(answer) => return answer,
                    Err(failure) => (failure, asked),
                }
            }
            Err(error) => (explain_failure(error).0, Duration::ZERO),
        };
        attempt += 1;
        if attempt >= how.attempts {
            return Err(BlobError::Transport(failure));
        }
        tokio::time::sleep(asked + delay(how, attempt)).await;
    }
}

/// The outer error is one to try again after.
async fn read(mut response: Response, max: usize) -> Result<Result<Bytes, BlobError>, String> {
    let status = response.status();
    if is_later(status) {
        return Err(describe_failure(response).await);
    }
    if is_foreign(&response) {
        return Err(FOREIGN_ANSWER.to_owned());
    }
    let max = if status.is_success() { max } else { MAX_ANSWER_BYTES };
    let declared = response.content_length().and_then(|len| usize::try_from(len).ok());
    let mut body = BytesMut::with_capacity(declared.unwrap_or(0).min(max));
    while let Some(part) = response.chunk().await.map_err(|e| e.without_url().to_string())? {
        if body.len() + part.len() > max {
            return Ok(Err(BlobError::BadAnswer));
        }
        body.extend_from_slice(&part);
    }
    if status.is_success() {
        Ok(Ok(body.freeze()))
    } else if is_unrouted(status, &body) {
        // A transfer follows other requests to the same service, so its address is right.
        Err(format!("status {status} from a proxy in front of the service"))
    } else {
        Ok(Err(BlobError::Refused { status: status.as_u16(), body: body.to_vec() }))
    }
}

/// Returns the status of a failed request, and the service's explanation if its store is damaged.
async fn describe_failure(mut response: Response) -> String {
    let (status, mut body) = (response.status(), Vec::new());
    while status == reqwest::StatusCode::INTERNAL_SERVER_ERROR
        && body.len() < MAX_ANSWER_BYTES
        && let Ok(Some(part)) = response.chunk().await
    {
        body.extend_from_slice(&part);
    }
    let problem: serde_json::Value = serde_json::from_slice(&body).unwrap_or_default();
    match problem["detail"].as_str().filter(|_| problem["code"] == "STORE_DAMAGED") {
        Some(detail) => format!("STORE_DAMAGED: {:.512}", detail.replace(char::is_control, " ")),
        None => format!("status {status}"),
    }
}

/// The wait after a number of failures.
fn delay(how: &Transfer, attempt: u32) -> Duration {
    let delay = how.first_delay.saturating_mul(1u32.checked_shl(attempt - 1).unwrap_or(u32::MAX));
    delay.min(how.max_delay)
}
