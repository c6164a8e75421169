//! Sums that the authorities reject because they would single out parties, and how the job continues.
//!
//! A party whose table has changed gives the table of before in the next attempt. A party that takes part for the first time
//! is left out until its owner agrees. If a party is away that earlier sums include, a training continues without its two
//! companions, and any other job waits for that party.

use serde::{Deserialize, Serialize};

use super::{AggregatorJob, AggregatorOutput, AggregatorPhase, Outcome};
use crate::machine::{AuditEvent, Context, Output};
use crate::policy::companions::LEAST_COMPANIONS;
use crate::rejection::{Code, Rejection};
use crate::wire::Name;

/// What the authorities' answers mean for the next attempts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Companionship {
    /// The answer that named parties without whom nothing is opened.
    needed: Option<Rejection>,
    /// The parties of a training, sorted by name: each three rest and return together.
    trios: Vec<Name>,
    /// Parties whose tables have changed while too few others have. They give the tables of before.
    changed: Vec<Name>,
}

impl AggregatorJob {
    /// Draws the consequences of [`Code::NoCompanions`].
    pub(super) fn lacks_companions(
        &mut self,
        cx: &Context<'_>,
        rejection: Rejection,
    ) -> Vec<AggregatorOutput> {
        let AggregatorPhase::Promising(frozen) = &self.phase else { return Vec::new() };
        let (headers, fields) = (&frozen.attempt.headers, frozen.attempt.open.fields);
        let is_last =
            fields.attempt.saturating_add(1) >= self.charter.manifest.deadlines.max_attempts;
        let (mut changed, mut joining, mut missing) = (Vec::new(), Vec::new(), Vec::new());
        for name in &rejection.concerns {
            let version = headers.get(name).map(|header| {
                header.signed().extension().ok().flatten().map_or(0, |extension| extension.version)
            });
            match version {
                None => missing.push(name.clone()),
                // A party that was told to give its earlier table has none.
                Some(version) if version > 0 && !self.companionship.changed.contains(name) => {
                    changed.push(name.clone());
                }
                Some(_) => joining.push(name.clone()),
            }
        }
        let is_full = self.parties.len() >= self.charter.manifest.max_parties as usize;
        let makes_trios = self.trains(fields.round) && self.companionship.trios.is_empty();
        // An excluded party is never asked for consent, so its companions rest until the end.
        let is_excluded = |name: &Name| makes_trios && self.departures.is_excluded(name);
        let can_come = |name: &Name| {
            !self.departures.is_gone(name) && (self.parties.contains_key(name) || !is_full)
        };
        if is_last || !missing.iter().all(|name| can_come(name) || is_excluded(name)) {
            return self.finish(cx, Outcome::Failed(rejection));
        }
        let members: Vec<Name> = headers.keys().cloned().collect();
        if !missing.is_empty() && makes_trios {
            let mut all = [members.as_slice(), &missing].concat();
            all.sort_unstable();
            let stay: Vec<Name> = all.iter().filter(|name| !is_excluded(name)).cloned().collect();
            let has_lost = stay.len() < all.len();
            self.companionship.trios = all;
            let left = self.with_companions(&stay).map_or(0, |left| left.len());
            if has_lost && left < self.charter.manifest.floor() as usize {
                return self.finish(cx, Outcome::Failed(rejection));
            }
        } else if !missing.is_empty() {
            self.companionship.needed = Some(rejection.clone());
        }
        let mut outputs = Vec::new();
        for name in &changed {
            let note = format!("{name}: its table has changed, and too few others have");
            outputs.push(Output::Log(AuditEvent::job("change.waits", note)));
        }
        self.companionship.changed.append(&mut changed);
        for name in &joining {
            // A program of an earlier version would ask again at once, without its owner's consent.
            let is_extended = self.sent_extension(name);
            if let Some(joined) = self.parties.get_mut(name) {
                (joined.active, joined.barred) = (false, !is_extended);
            }
            self.departures.leave(name, Code::NoCompanions, 0);
            outputs.push(Output::Log(AuditEvent::left(name, Code::NoCompanions)));
        }
        outputs.extend(self.give_up(cx, &rejection.to_string()));
        outputs
    }

    /// Returns those of `here` that may stand behind the next sum, or `None` if it has to wait for others.
    pub(super) fn with_companions(&self, here: &[Name]) -> Option<Vec<Name>> {
        let Companionship { needed, trios, .. } = &self.companionship;
        let needed = needed.iter().flat_map(|rejection| &rejection.concerns);
        if needed.into_iter().any(|name| !here.contains(name)) {
            return None;
        }
        let size = LEAST_COMPANIONS as usize;
        // The last group takes the rest, so that none is smaller.
        let groups = (trios.len() / size).max(1);
        let group = |name: &Name| Some((trios.binary_search(name).ok()? / size).min(groups - 1));
        let away: Vec<usize> =
            trios.iter().filter(|name| !here.contains(name)).filter_map(group).collect();
        let is_whole = |name: &&Name| group(name).is_none_or(|group| !away.contains(&group));
        let left: Vec<Name> = here.iter().filter(is_whole).cloned().collect();
        (trios.is_empty() || left.len() >= size).then_some(left)
    }

    /// Returns the parties whose tables have changed while too few others have: they give the tables of before.
    #[must_use]
    pub fn waiting_changes(&self) -> &[Name] {
        &self.companionship.changed
    }

    /// Why the job ends if the parties that it waits for do not come.
    pub(super) fn missed_companions(&self) -> Option<Rejection> {
        self.companionship.needed.clone()
    }

    fn sent_extension(&self, name: &Name) -> bool {
        let header = self.attempt().and_then(|attempt| attempt.headers.get(name));
        header.is_some_and(|header| header.signed().is_extended())
    }
}
