//! How far the long computation of a round is, from the code that computes to whoever reports it.

use std::cell::RefCell;

type ProgressListener = Box<dyn FnMut(usize, usize)>;

thread_local! {
    static LISTENER: RefCell<Option<ProgressListener>> = const { RefCell::new(None) };
}

/// Removes the listener of this thread, which serves other work later, even if the work panics.
struct Unset;

impl Drop for Unset {
    fn drop(&mut self) {
        LISTENER.set(None);
    }
}

/// Does some work on this thread, and calls `listener` after each of its steps with the number of steps done and of all
/// steps.
pub fn observe<T>(listener: impl FnMut(usize, usize) + 'static, work: impl FnOnce() -> T) -> T {
    LISTENER.set(Some(Box::new(listener)));
    let _unset = Unset;
    work()
}

/// Reports that `done` of `all` steps of a round's computation are over.
pub(super) fn report_step(done: usize, all: usize) {
    LISTENER.with_borrow_mut(|listener| {
        if let Some(listener) = listener {
            listener(done, all);
        }
    });
}
