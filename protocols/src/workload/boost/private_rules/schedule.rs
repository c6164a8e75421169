//! Implements the rounds in which each private rule grows.
//!
//! Rules are numbered over all classes, so rule k belongs to class k mod K and to track k mod the number of tracks.

use core::ops::Range;

use super::super::BoostSpec;
use super::super::noisy_bins::ROUNDS;

impl BoostSpec {
    /// Returns the number of rules that begin in a round.
    #[doc(hidden)]
    #[must_use]
    pub const fn count_tracks(&self) -> u32 {
        if self.has_paired_rules() { 2 } else { 1 }
    }

    #[expect(clippy::cast_possible_truncation, reason = "a schema has few classes")]
    pub(in super::super) const fn count_outputs(&self) -> u32 {
        self.outputs() as u32
    }

    /// Returns the rules of all classes together.
    #[doc(hidden)]
    #[must_use]
    pub const fn count_rules(&self) -> u32 {
        self.trees.saturating_mul(self.count_outputs())
    }

    /// Returns the round in which a rule begins.
    pub(in super::super) const fn find_rule_round(&self, rule: u32) -> u32 {
        (rule / self.count_tracks()).saturating_add(ROUNDS)
    }

    /// Returns the rules that grow in a round. All earlier ones are complete.
    pub(in super::super) const fn list_growing_rules(&self, round: u32) -> Range<u32> {
        let Some(time) = round.checked_sub(ROUNDS) else { return 0..0 };
        self.count_begun(time.saturating_sub(self.depth))..self.count_begun(time.saturating_add(1))
    }

    /// Returns the rules that begin in so many rounds.
    const fn count_begun(&self, rounds: u32) -> u32 {
        let begun = rounds.saturating_mul(self.count_tracks());
        if begun < self.count_rules() { begun } else { self.count_rules() }
    }

    fn list_track(&self, round: u32, track: u32) -> impl Iterator<Item = u32> {
        self.list_growing_rules(round).filter(move |rule| rule % self.count_tracks() == track)
    }

    /// Returns the rules of a track that the schedule extends in a round, from the oldest.
    pub(super) fn list_searching(&self, round: u32, track: u32) -> impl Iterator<Item = u32> {
        let is_short = move |rule: &u32| round - self.find_rule_round(*rule) < self.depth;
        self.list_track(round, track).filter(is_short)
    }

    /// Returns the rule of a track whose leaves the schedule opens in a round.
    pub(super) fn find_opening(&self, round: u32, track: u32) -> Option<u32> {
        self.list_track(round, track).find(|rule| round - self.find_rule_round(*rule) == self.depth)
    }

    /// Returns the searches of a round of rules, and its open words.
    pub(in super::super) fn count_rule_words(&self, round: u32) -> (u64, u64) {
        let tracks = || 0..self.count_tracks();
        let searches = tracks().flat_map(|track| self.list_searching(round, track)).count();
        let openings = tracks().filter_map(|track| self.find_opening(round, track)).count();
        (searches as u64, 2 * openings as u64 * (u64::from(self.depth) + 1))
    }
}
