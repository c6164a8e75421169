//! Who of those that are there is invited to a round, and how long slow ones have.

use std::collections::BTreeMap;

use quorate_crypto::merkle::{Hash, hash_parts};

use super::AggregatorJob;
use crate::wire::Name;
use crate::workload::Purpose;

/// How many times as long as others a slow party takes.
const SLOW: u64 = 3;
/// The longest pause of slow parties, in rounds, and the longest wait for who missed one, as so many usual ones.
const LONGEST: u64 = 20;

/// How long a party took for its last values.
#[derive(Clone, Copy, Debug)]
struct PartyDelay {
    ms: u64,
    /// Rounds in a row that were frozen without it.
    misses: u32,
}

/// How long parties take: measured anew after a restart.
///
/// Parties that take ten times as long as others are invited to every tenth round, and that round waits for them. They pause
/// and return together, and only if there are as many as stand behind a sum: of one alone the difference of two rounds would
/// show the values.
#[derive(Clone, Debug, Default)]
pub(super) struct Paces {
    known: BTreeMap<Name, PartyDelay>,
    /// Who pauses now, and the round in which they return.
    pause: Option<(Vec<Name>, u32)>,
}

impl Paces {
    /// Notes that a party's values came after so long.
    pub(super) fn took(&mut self, party: &Name, ms: u64) {
        self.known.insert(party.clone(), PartyDelay { ms, misses: 0 });
    }

    /// Notes that they had not come after so long: the next round waits longer, once.
    pub(super) fn missed(&mut self, party: &Name, ms: u64) {
        let known = self.known.get(party);
        let misses = known.map_or(0, |known| known.misses).saturating_add(1);
        let ms = known.map_or(ms, |known| known.ms.max(ms)).saturating_mul(2);
        self.known.insert(party.clone(), PartyDelay { ms, misses });
    }

    /// The time that parties in the middle take.
    fn usual(&self) -> u64 {
        let mut all: Vec<u64> = self.known.values().map(|pace| pace.ms).collect();
        all.sort_unstable();
        all.get(all.len().saturating_sub(1) / 2).copied().unwrap_or(0)
    }

    /// Those of some parties that a round would wait for beyond the grace for stragglers, with the slowest's time.
    fn slow<'a>(&self, parties: impl Iterator<Item = &'a Name>, grace_ms: u64) -> (Vec<Name>, u64) {
        let usual = self.usual();
        let least = usual.saturating_mul(SLOW).max(usual.saturating_add(grace_ms));
        let known = parties.filter_map(|party| Some((party, self.known.get(party)?)));
        let slow = known.filter(|(_, pace)| pace.misses != 1 && pace.ms > least);
        slow.fold((Vec::new(), 0), |(mut names, most), (party, pace)| {
            names.push(party.clone());
            (names, most.max(pace.ms))
        })
    }
}

impl AggregatorJob {
    /// The parties of the group whose sum a round opens; `None` where rounds are of all.
    ///
    /// Groups follow from the parties' names alone and stay as they are: no two sums share some parties only, also if the same
    /// ones train again. Neither the bound on lying parties nor what a sum hides depends on who is in which group.
    pub(super) fn group(&self, round: u32) -> Option<Vec<Name>> {
        let groups = self.charter.manifest.workload.groups();
        if groups < 2 {
            return None;
        }
        let drawn = |party: &Name| hash_parts("quorate/group/1", &[party.as_str().as_bytes()]);
        let mut all: Vec<(Hash, &Name)> =
            self.parties.keys().map(|party| (drawn(party), party)).collect();
        all.sort_unstable();
        let own = all.into_iter().skip((round % groups) as usize).step_by(groups as usize);
        let mut own: Vec<Name> = own.map(|(_, party)| party.clone()).collect();
        own.sort_unstable();
        Some(own)
    }

    /// Whether groups cannot be made yet, since parties are missing.
    pub(super) fn lacks_groups(&self) -> bool {
        let manifest = &self.charter.manifest;
        manifest.workload.is_grouped() && self.parties.len() < manifest.max_parties as usize
    }

    /// Whether a round trains a model, in which a party may miss some.
    pub(super) const fn trains(&self, round: u32) -> bool {
        let purpose = self.charter.manifest.workload.purpose(round);
        !self.one_set && matches!(purpose, Some(Purpose::Train | Purpose::Steps))
    }

    /// Those of some parties that a round does without, so that they do not set the pace for all.
    pub(super) fn resting(&mut self, round: u32, here: &[Name]) -> Vec<Name> {
        if !self.trains(round) {
            return Vec::new();
        }
        let manifest = &self.charter.manifest;
        let pause = match self.paces.pause.take() {
            // The round of their return is for all.
            Some(pause) if pause.1 == round => {
                self.paces.pause = Some(pause);
                return Vec::new();
            }
            Some(pause) if pause.1 > round => pause,
            _ => {
                let (slow, most) = self.paces.slow(here.iter(), manifest.deadlines.grace_ms);
                let every = most.div_ceil(self.paces.usual().max(1)).clamp(1, LONGEST);
                (slow, round.saturating_add(u32::try_from(every).unwrap_or(1) - 1))
            }
        };
        let count = |names: usize| u32::try_from(names).unwrap_or(u32::MAX);
        let least = manifest.k_min.saturating_add(manifest.colluders);
        let left = here.iter().filter(|party| !pause.0.contains(party)).count();
        if pause.1 <= round || count(pause.0.len()) < least || count(left) < self.floor() {
            return Vec::new();
        }
        self.paces.pause.insert(pause).0.clone()
    }

    /// How long an attempt has been open.
    pub(super) fn open_for_ms(&self, now_ms: u64) -> u64 {
        let collect = self.charter.manifest.deadlines.collect_ms;
        self.attempt().map_or(0, |attempt| {
            now_ms.saturating_sub(attempt.open.deadline_ms.saturating_sub(collect))
        })
    }

    /// How long the open attempt waits for stragglers from now on, once the floor is reached.
    pub(super) fn grace_ms(&self, now_ms: u64) -> u64 {
        let grace = self.charter.manifest.deadlines.grace_ms;
        let Some(attempt) = self.attempt() else { return grace };
        let roster = || attempt.open.roster.iter().map(|entry| &entry.party);
        if !self.trains(attempt.open.fields.round) {
            return grace;
        }
        let (slow, most) = self.paces.slow(roster(), grace);
        let least = self.charter.manifest.k_min.saturating_add(self.charter.manifest.colluders);
        // Those who pause together are all waited for when they return: one alone would show by the difference.
        let returning = if slow.len() >= least as usize { most.saturating_mul(2) } else { 0 };
        // Who missed one round may have been killed, or may need more time: once it gets some.
        let missed = roster().filter_map(|party| self.paces.known.get(party));
        let missed = missed.filter(|pace| pace.misses == 1).map(|pace| pace.ms).max();
        let chance = missed.unwrap_or(0).min(self.paces.usual().saturating_mul(LONGEST));
        let wait = returning.max(chance);
        grace.max(wait.saturating_sub(self.open_for_ms(now_ms)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_who_keeps_others_waiting_for_long_is_slow() {
        let name = |number: u32| Name::new(&format!("bank-{number}")).unwrap();
        let names: Vec<Name> = (0..9).map(name).collect();
        let mut paces = Paces::default();
        names.iter().take(6).for_each(|party| paces.took(party, 1000));
        paces.took(&names[6], 9_800);
        paces.took(&names[7], 2_900);
        assert_eq!(paces.slow(names.iter(), 5_000), (vec![names[6].clone()], 9_800));
        // Within the grace nobody is, and who missed one round gets another chance.
        assert_eq!(paces.slow(names.iter(), 9_000), (vec![], 0));
        paces.missed(&names[8], 6_000);
        assert_eq!(paces.slow(names.iter(), 5_000).0, [names[6].clone()]);
        paces.missed(&names[8], 6_000);
        assert_eq!(
            paces.slow(names.iter(), 5_000),
            (names[6..9].iter().filter(|n| **n != names[7]).cloned().collect(), 24_000)
        );
        paces.took(&names[8], 900);
        assert_eq!(paces.slow(names.iter(), 5_000).0, [names[6].clone()]);
    }
}
