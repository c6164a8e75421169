//! Replaces two functions of libc in this test binary, so that a simulated world has its own clock and its own random numbers.
//! `SystemTime`, `Instant`, keys and the order of every `HashMap` follow from them.

use std::cell::Cell;
use std::sync::atomic::{AtomicI64, Ordering};

use quorate_client::ports::world;

thread_local! {
    static RANDOM: Cell<Option<u64>> = const { Cell::new(None) };
}

/// How far the time of day is ahead outside a world.
pub(crate) static SKIPPED_SECONDS: AtomicI64 = AtomicI64::new(0);

/// Prepares this thread for a world, and lets all its random numbers follow from a seed.
pub(crate) fn seed(seed: u64) {
    // The metrics of the services measure their clock at the start, which takes for ever if it stands still.
    let _ = quanta::Clock::new();
    RANDOM.set(Some(seed.wrapping_mul(0x2545_F491_4F6C_DD1D) ^ 0x5DEE_CE66));
}

/// # Safety
/// As getrandom(2): `buffer` has room for `len` bytes.
#[unsafe(no_mangle)]
unsafe extern "C" fn getrandom(buffer: *mut u8, len: usize, flags: u32) -> isize {
    let Ok(Some(mut state)) = RANDOM.try_with(Cell::get) else {
        // SAFETY: the caller's arguments, as they are.
        let written = unsafe { libc::syscall(libc::SYS_getrandom, buffer, len, flags) };
        return isize::try_from(written).unwrap_or(-1);
    };
    for place in 0..len {
        state =
            state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        // SAFETY: `place` is below `len`.
        unsafe { buffer.add(place).write(state.to_be_bytes()[0]) };
    }
    let _ = RANDOM.try_with(|random| random.set(Some(state)));
    len.cast_signed()
}

/// # Safety
/// As `clock_gettime(2)`: `time` can be written.
#[unsafe(no_mangle)]
unsafe extern "C" fn clock_gettime(clock: libc::clockid_t, time: *mut libc::timespec) -> i32 {
    let is_simulated = [libc::CLOCK_REALTIME, libc::CLOCK_MONOTONIC].contains(&clock);
    match world::now().filter(|_| is_simulated) {
        Some(now) => {
            let seconds = now.as_secs().cast_signed();
            let now = libc::timespec { tv_sec: seconds, tv_nsec: now.subsec_nanos().into() };
            // SAFETY: the caller gives a place for the time.
            unsafe { time.write(now) };
            0
        }
        None => {
            // SAFETY: the caller's arguments, as they are.
            if unsafe { libc::syscall(libc::SYS_clock_gettime, clock, time) } != 0 {
                return -1;
            }
            if clock == libc::CLOCK_REALTIME {
                // SAFETY: the kernel has just written the time there.
                unsafe { (*time).tv_sec += SKIPPED_SECONDS.load(Ordering::SeqCst) };
            }
            0
        }
    }
}
