//! How far the body of a request was read: what a late or closed request is answered depends on it.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::task::{Context, Poll, ready};

use axum::body::{Bytes, HttpBody};
use hyper::body::{Frame, SizeHint};

/// Nothing of the body is left to read.
const ALL: u8 = 0;
/// Somebody reads it.
const READING: u8 = 1;
/// It was dropped before its end.
const LEFT: u8 = 2;

/// What became of the body of a connection's current request; clones share it.
#[derive(Clone, Debug, Default)]
pub(super) struct BodyProgress(Arc<AtomicU8>);

impl BodyProgress {
    /// The same body, watched.
    pub(super) fn watch<B: HttpBody>(&self, body: B) -> TrackedBody<B> {
        self.set(if body.is_end_stream() { ALL } else { READING });
        TrackedBody { body, arrival: self.clone() }
    }

    /// Whether the body is still being read.
    pub(super) fn is_reading(&self) -> bool {
        self.0.load(Ordering::Acquire) == READING
    }

    /// Whether the peer may still be sending what nobody will read.
    pub(super) fn is_left(&self) -> bool {
        self.0.load(Ordering::Acquire) == LEFT
    }

    fn set(&self, state: u8) {
        self.0.store(state, Ordering::Release);
    }
}

/// A body that notes how far it was read.
pub(super) struct TrackedBody<B> {
    body: B,
    arrival: BodyProgress,
}

impl<B: HttpBody<Data = Bytes> + Unpin> HttpBody for TrackedBody<B> {
    type Data = Bytes;
    type Error = B::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, B::Error>>> {
        let frame = ready!(Pin::new(&mut self.body).poll_frame(cx));
        if !matches!(frame, Some(Ok(_))) || self.body.is_end_stream() {
            self.arrival.set(ALL);
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

impl<B> Drop for TrackedBody<B> {
    fn drop(&mut self) {
        if self.arrival.is_reading() {
            self.arrival.set(LEFT);
        }
    }
}
