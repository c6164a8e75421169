//! Implements the unit of the sums of sealed trees, which the search multiplies within one word.
//!
//! The manifest's unit suits the most rows that a job allows. Its first round opens the rows that
//! it really has, with noise, and later rounds use the finer unit that suits these.

use core::ops::RangeInclusive;

use super::blur::NOISE_ROWS;
use super::{Boost, BoostSpec};
use crate::job::MAX_PARTIES;
use crate::payload::SLOPE_BITS;

/// Bits of the largest sum. The rule allows one more, which covers the noise in the number of rows.
const SUM_BITS: u32 = 30;
/// Rows of all parties up to which the unit is the same, so that it tells the authorities nothing
/// about small tables.
const USUAL_ROWS: u64 = 3 << 20;

/// Returns a sum without its lowest `bits`, rounded to the nearest.
#[must_use]
pub const fn shorten(sum: i64, bits: u32) -> i64 {
    (sum + (1 << bits >> 1)) >> bits
}

impl BoostSpec {
    /// Returns the number of low bits that parties must drop from their sums if they have so many
    /// rows together.
    fn count_excess_bits(&self, rows: u64) -> u8 {
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "a cast saturates"
        )]
        let penalty = (2.0 * (self.l2 + self.find_extra_l2())).ceil() as u64;
        let rows = if self.is_blurred() { rows.max(NOISE_ROWS) } else { rows };
        let largest = self.bound_sum(rows).saturating_add(penalty);
        let bits = u64::BITS - largest.saturating_sub(1).leading_zeros();
        u8::try_from((bits + SLOPE_BITS).saturating_sub(SUM_BITS)).unwrap_or(u8::MAX)
    }

    /// Returns the most bits that so many parties must drop.
    pub(crate) fn count_most_dropped_bits(&self, parties: u32) -> u8 {
        self.count_excess_bits(self.max_rows.saturating_mul(parties.into()))
    }

    /// Returns the fewest bits that a round drops.
    pub(crate) fn count_least_dropped_bits(&self) -> u8 {
        self.count_excess_bits(USUAL_ROWS).min(self.most_dropped_bits())
    }

    /// Returns the numbers of bits that a round may drop.
    pub(crate) fn allow_dropped_bits(&self) -> RangeInclusive<u8> {
        self.count_least_dropped_bits()..=self.most_dropped_bits()
    }

    /// Returns the most parties for which the manifest's unit leaves room.
    pub(super) fn bound_parties(&self) -> u64 {
        if self.most_dropped_bits() == 0 {
            return MAX_PARTIES.into();
        }
        let rows = 1u64 << (SUM_BITS - SLOPE_BITS + u32::from(self.most_dropped_bits()));
        (rows / self.bound_sum(self.max_rows).max(1)).clamp(1, MAX_PARTIES.into())
    }

    /// Returns a party's word for its change of the validation loss.
    ///
    /// # Security
    /// This word always has the finest unit, so that the authorities size its noise by the manifest
    /// alone. Only the sign of the total matters, so a very large table caps its word.
    #[doc(hidden)]
    #[must_use]
    pub fn shorten_loss(&self, change: i64) -> i64 {
        let bits = self.count_least_dropped_bits();
        let sharing = if bits < self.most_dropped_bits() { self.bound_parties() } else { 1 };
        let most = (1 << SUM_BITS) / sharing.cast_signed();
        shorten(change, bits.into()).clamp(-most, most)
    }
}

impl Boost {
    /// Returns the number of low bits that parties drop from the sums of the next round of sealed
    /// trees.
    #[doc(hidden)]
    #[must_use]
    pub fn count_dropped_bits(&self, spec: &BoostSpec) -> u8 {
        let bits = self.find_unit().and_then(|bits| u8::try_from(bits).ok()).unwrap_or(0);
        bits.clamp(spec.count_least_dropped_bits(), spec.most_dropped_bits())
    }

    /// Chooses the unit for so many rows of all parties.
    pub(super) fn fit_unit(&mut self, spec: &BoostSpec, rows: u64) {
        let bits = spec.count_excess_bits(rows).min(spec.most_dropped_bits());
        self.set_unit((bits > spec.count_least_dropped_bits()).then_some(bits.into()));
    }
}
