//! Implements the mark of a small change in the version number of a party's table.

/// The lowest version number that can mark a small change. Parties before 0.5.0 count up from 0,
/// and never get this far.
const FIRST_MARKED: u32 = 1 << 16;

/// Returns whether a version of a table differs in few rows from an earlier one. Such a change
/// needs companions, and is none.
#[doc(hidden)]
#[must_use]
pub const fn is_small_change(version: u32) -> bool {
    version >= FIRST_MARKED && version % 2 == 1
}

/// Returns the lowest version number from `next` on that says whether the change `is_small`.
#[must_use]
pub fn number_version(next: u32, is_small: bool) -> u32 {
    let next = if is_small { next.max(FIRST_MARKED) } else { next };
    next.saturating_add(u32::from(is_small_change(next) != is_small))
}
