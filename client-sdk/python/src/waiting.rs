//! Waiting for what happens on other threads, while Python goes on with its own.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use pyo3::exceptions::{PyInterruptedError, PyRuntimeError};
use pyo3::prelude::*;
use tokio::runtime::{Handle, Runtime};

/// How long a key that interrupts may go unnoticed.
const GLANCE: Duration = Duration::from_millis(100);

/// The threads, and the process that they belong to.
static THREADS: OnceLock<(u32, Runtime)> = OnceLock::new();

/// The threads that everything runs on.
///
/// # Errors
/// In a process that was forked from the one that began them: they did not come along.
pub(crate) fn threads() -> PyResult<&'static Handle> {
    if THREADS.get().is_none() {
        let runtime = Runtime::new().map_err(|error| PyRuntimeError::new_err(error.to_string()))?;
        let _ = THREADS.set((std::process::id(), runtime));
    }
    match THREADS.get() {
        Some((process, runtime)) if *process == std::process::id() => Ok(runtime.handle()),
        _ => Err(PyRuntimeError::new_err(
            "this process was forked from one that uses quorate_client, and a fork does not copy its threads; call it in the \
             parent, or start workers with multiprocessing.get_context(\"spawn\")",
        )),
    }
}

/// Ends the waits of one party, from another thread.
#[derive(Clone, Default)]
pub(crate) struct WaitCanceller(Arc<AtomicU64>);

impl WaitCanceller {
    /// Ends those that are under way; later ones are not concerned.
    pub(crate) fn end(&self) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }

    /// Waits for a future without holding up other Python threads. A signal, such as that of Ctrl-C, ends the wait in
    /// the main thread, and [`WaitCanceller::end`] in any.
    ///
    /// # Errors
    /// What the signal raises, and that of [`threads`].
    pub(crate) fn wait<T: Send>(
        &self,
        py: Python<'_>,
        future: impl Future<Output = T> + Send,
    ) -> PyResult<T> {
        let threads = threads()?;
        let mut future = Box::pin(future);
        let begun = self.0.load(Ordering::Relaxed);
        loop {
            let look = async { tokio::time::timeout(GLANCE, future.as_mut()).await };
            if let Ok(done) = py.detach(|| threads.block_on(look)) {
                return Ok(done);
            }
            py.check_signals()?;
            if self.0.load(Ordering::Relaxed) != begun {
                return Err(PyInterruptedError::new_err("another thread interrupted the wait"));
            }
        }
    }
}
