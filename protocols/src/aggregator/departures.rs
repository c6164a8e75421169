//! Parties that said that they take no part.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::rejection::{Code, Rejection};
use crate::wire::Name;

/// A party's word that it takes no part.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Departure {
    code: Code,
    /// When, by the party's clock: an earlier word of it is void.
    at_ms: u64,
    /// Whether it has joined again since.
    back: bool,
}

/// The parties that left a job, some of which are back.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Departures(BTreeMap<Name, Departure>);

impl Departures {
    /// Notes that a party left, unless it is excluded: no other reason replaces an exclusion.
    pub(crate) fn leave(&mut self, party: &Name, code: Code, at_ms: u64) {
        if self.is_excluded(party) {
            return;
        }
        self.0.insert(party.clone(), Departure { code, at_ms, back: false });
    }

    /// Notes that a party joined again.
    pub(crate) fn rejoin(&mut self, party: &Name) {
        if let Some(departure) = self.0.get_mut(party) {
            departure.back = true;
        }
    }

    /// When a party last said so, by its clock, if it ever did.
    pub(crate) fn last_ms(&self, party: &Name) -> Option<u64> {
        self.0.get(party).map(|departure| departure.at_ms)
    }

    /// Parties that ever left.
    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    /// Whether a party left and has not come back.
    pub(crate) fn is_gone(&self, party: &Name) -> bool {
        self.0.get(party).is_some_and(|departure| !departure.back)
    }

    /// Returns whether a party is gone because its vector was beyond the job's bound.
    pub(crate) fn is_excluded(&self, party: &Name) -> bool {
        self.0.get(party).is_some_and(|gone| gone.code == Code::OutOfBound && !gone.back)
    }

    /// Those that left and have not come back, with their reasons.
    pub(crate) fn gone(&self) -> impl Iterator<Item = (&Name, Code)> {
        let gone = self.0.iter().filter(|(_, departure)| !departure.back);
        gone.map(|(party, departure)| (party, departure.code))
    }

    /// The rejection of a job that cannot go on without those that are gone, by their own reason if they have
    /// one in common. `why` makes the sentence, from one that says who left and why. Reasons are [redacted](Code::redacted).
    pub(crate) fn end(&self, why: impl FnOnce(&str) -> String) -> Rejection {
        let codes: BTreeSet<Code> = self.gone().map(|(_, code)| code.redacted()).collect();
        let code = match codes.first() {
            Some(code) if codes.len() == 1 => *code,
            _ => Code::PartyLeft,
        };
        let left: Vec<String> = self
            .gone()
            .map(|(party, code)| format!("{party} left: {}", code.redacted().reason()))
            .collect();
        let mut rejection = Rejection::new(code, why(&left.join("; ")));
        rejection.concerns = self.gone().map(|(party, _)| party.clone()).collect();
        rejection
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_later_departure_replaces_an_exclusion() {
        let (mut departures, party) = (Departures::default(), Name::new("p").unwrap());
        for code in [Code::DataUnfit, Code::OutOfBound, Code::LabelReuse, Code::NoCompanions] {
            departures.leave(&party, code, u64::MAX);
        }
        assert_eq!(departures.gone().collect::<Vec<_>>(), [(&party, Code::OutOfBound)]);
    }
}
