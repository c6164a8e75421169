//! What the drivers need from their surroundings: tasks, computations, requests and durable writes.
//!
//! In the shipped program, these functions call tokio and reqwest, and nothing else. With the feature `simulation`, a
//! `world` on a single thread replaces the surroundings, so that tests can replay the shipped drivers from a seed.

use std::future::Future;

use reqwest::{RequestBuilder, Response};

use crate::services::wire_version::{WIRE_HEADER, WIRE_VERSION, check_answer};
use tokio::runtime::Handle;
use tokio::task::JoinHandle;

#[cfg(feature = "simulation")]
pub mod world;

/// Spawns a task.
pub fn spawn<T: Send + 'static>(future: impl Future<Output = T> + Send + 'static) -> JoinHandle<T> {
    #[cfg(feature = "simulation")]
    if world::is_running() {
        return world::spawn(future);
    }
    tokio::spawn(future)
}

/// Returns a future for a `JoinSet`, which spawns it itself.
pub fn in_process<T: 'static>(
    future: impl Future<Output = T> + Send + 'static,
) -> impl Future<Output = T> + Send + 'static {
    #[cfg(feature = "simulation")]
    let future = world::here(future);
    future
}

/// Computes something that would hold up other tasks.
pub fn compute<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> JoinHandle<T> {
    #[cfg(feature = "simulation")]
    if world::is_running() {
        return world::compute(work);
    }
    tokio::task::spawn_blocking(work)
}

/// Waits for the store within a [computation](compute).
pub(crate) fn block_on<T>(runtime: &Handle, answer: impl Future<Output = T>) -> T {
    #[cfg(feature = "simulation")]
    if world::is_running() {
        return world::block_on(answer);
    }
    runtime.block_on(answer)
}

/// Sends a request to a service, and compares their wire versions.
///
/// # Errors
/// As [`RequestBuilder::send`].
pub async fn send(request: RequestBuilder) -> reqwest::Result<Response> {
    let request = request.header(WIRE_HEADER, WIRE_VERSION);
    #[cfg(feature = "simulation")]
    if world::is_running() {
        return world::send(request).await.map(check_answer);
    }
    request.send().await.map(check_answer)
}

/// Waits for an answer of the database, which has a thread of its own.
pub(crate) async fn database<T>(answer: impl Future<Output = T>) -> T {
    #[cfg(feature = "simulation")]
    if world::is_running() {
        return world::block_on(answer);
    }
    answer.await
}

/// A transaction is about to be written: a simulated process can crash here, and then nothing of it is stored.
#[inline]
pub(crate) async fn before_write() {
    #[cfg(feature = "simulation")]
    world::before_write().await;
}

/// A transaction is durable, and nobody knows it yet: a simulated process can crash here, too.
#[inline]
pub(crate) async fn after_write() {
    #[cfg(feature = "simulation")]
    world::after_write().await;
}
