//! Runs work on all cores. `RAYON_NUM_THREADS` limits their number.

use std::sync::{Arc, Mutex, PoisonError};

use rayon::{ThreadPool, ThreadPoolBuilder};

/// Returns the threads of this process. Rayon's global pool would hang in a forked child, such as one of Python's
/// `multiprocessing`.
fn find_pool() -> Option<Arc<ThreadPool>> {
    static POOL: Mutex<Option<(u32, Arc<ThreadPool>)>> = Mutex::new(None);
    let (mut known, process) =
        (POOL.lock().unwrap_or_else(PoisonError::into_inner), std::process::id());
    if known.as_ref().is_none_or(|(owner, _)| *owner != process) {
        let pool = Arc::new(ThreadPoolBuilder::new().build().ok()?);
        core::mem::forget(known.replace((process, pool)));
    }
    known.as_ref().map(|(_, pool)| Arc::clone(pool))
}

fn run(workers: usize, work: &(dyn Fn() + Sync)) {
    let Some(pool) = (workers > 1).then(find_pool).flatten() else { return work() };
    pool.in_place_scope(|scope| {
        (1..workers.min(pool.current_num_threads())).for_each(|_| scope.spawn(|_| work()));
        work();
    });
}

/// Deals the items to at most `workers` threads, which add them to a sum of their own. Returns at least one sum.
pub(crate) fn fold_on_cores<I: Send, S: Send>(
    items: impl ExactSizeIterator<Item = I> + Send,
    workers: usize,
    start: impl Fn() -> S + Sync,
    add: impl Fn(&mut S, I) + Sync,
) -> Vec<S> {
    let (workers, items, sums) =
        (workers.min(items.len()), Mutex::new(items), Mutex::new(Vec::new()));
    let take = || items.lock().unwrap_or_else(PoisonError::into_inner).next();
    run(workers, &|| {
        let mut sum = start();
        core::iter::from_fn(take).for_each(|item| add(&mut sum, item));
        sums.lock().unwrap_or_else(PoisonError::into_inner).push(sum);
    });
    sums.into_inner().unwrap_or_else(PoisonError::into_inner)
}

/// Returns the result of each item, in their order, from at most `workers` threads.
pub(crate) fn map_on_cores<I: Send, T: Send>(
    items: impl ExactSizeIterator<Item = I> + Send,
    workers: usize,
    work: impl Fn(I) -> T + Sync,
) -> Vec<T> {
    let add = |done: &mut Vec<_>, (index, item)| done.push((index, work(item)));
    let mut done: Vec<(usize, T)> =
        fold_on_cores(items.enumerate(), workers, Vec::new, add).into_iter().flatten().collect();
    done.sort_unstable_by_key(|(index, _)| *index);
    done.into_iter().map(|(_, result)| result).collect()
}

/// As [`map_on_cores`], without a limit.
pub(crate) fn on_all_cores<I: Send, T: Send>(
    items: impl IntoIterator<IntoIter: ExactSizeIterator<Item = I> + Send>,
    work: impl Fn(I) -> T + Sync,
) -> Vec<T> {
    map_on_cores(items.into_iter(), usize::MAX, work)
}

/// Returns the sum of what the items add to `len` words.
pub(crate) fn sum_on_cores<I: Send>(
    items: impl ExactSizeIterator<Item = I> + Send,
    len: usize,
    add: impl Fn(&mut [i64], I) + Sync,
) -> Vec<i64> {
    let parts =
        fold_on_cores(items, count_workers(len), || vec![0; len], |sum, item| add(sum, item));
    let merge = |mut all: Vec<i64>, own: Vec<i64>| {
        all.iter_mut().zip(own).for_each(|(all, own)| *all += own);
        all
    };
    parts.into_iter().reduce(merge).unwrap_or_default()
}

/// Returns how many threads may keep sums of so many words: together they take at most 512 MiB.
pub(crate) fn count_workers(words: usize) -> usize {
    ((1 << 26) / words.max(1)).max(1)
}
