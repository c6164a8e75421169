//! Implements the two ways in which a party hands work over: as a boxed future, or to another thread.

use futures_util::future::BoxFuture;

use crate::error::PartyError;
use crate::vectors::EngineError;

/// A future that is compiled in this crate. An `async fn` is compiled again in each crate that
/// awaits it, so the public functions await private ones that return this type.
pub(crate) type Compiled<'a, T> = BoxFuture<'a, Result<T, PartyError>>;

/// Runs a computation on the blocking pool.
pub(crate) async fn off_thread<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, PartyError> {
    let done = crate::ports::compute(work).await;
    done.map_err(|_| EngineError::Interrupted.into())
}
