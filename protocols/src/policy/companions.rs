//! Implements the differencing guard: no combination of opened sums may single out a party.
//!
//! Two sums over nearly the same tables show by subtraction what only one of them holds. So a party's table, and later each
//! change of the table, needs companions: at least two other organisations whose tables or changes are in exactly the same
//! sums. Companions have the same factor in every combination of sums. Adding and subtracting results therefore shows three
//! organisations together, or nothing.

use std::collections::{BTreeMap, BTreeSet};

use quorate_crypto::merkle::Hash;
use serde::{Deserialize, Serialize};

#[doc(hidden)]
pub use crate::encoding::table_version::{is_small_change, number_version};
use crate::ids::Name;
use crate::job::Manifest;
use crate::postcard_body;
use crate::rejection::{Code, Rejection};
use crate::round::messages::Freeze;

/// Least number of organisations in a group.
pub const LEAST_COMPANIONS: u32 = 3;

/// Returns the least number of organisations in a group that a sum of this job creates.
pub(crate) fn least_companions(manifest: &Manifest) -> u32 {
    manifest.k_min.saturating_add(manifest.colluders).max(LEAST_COMPANIONS)
}

/// A data set of a party, as its submissions name it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct DataSet {
    /// The party.
    pub party: Name,
    /// Id of the data set; 0 for a party's only one.
    pub id: [u8; 16],
}

/// The tables behind one sum: the version of each data set.
pub type Tables = BTreeMap<DataSet, u32>;

/// Tables, and changes of tables, that are in exactly the same sums. The first version of a data set stands for the table,
/// and a later one for what changed.
type CompanionGroup = BTreeSet<(DataSet, u32)>;

/// The groups that all opened sums have left.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Companions(Vec<CompanionGroup>);

impl Companions {
    /// Returns the groups that a sum over `tables` leaves as they are, and those that it makes.
    fn split(&self, tables: &Tables) -> (Vec<&CompanionGroup>, Vec<CompanionGroup>) {
        let (mut kept, mut made) = (Vec::new(), Vec::new());
        let (mut known, mut seen) = (BTreeSet::new(), BTreeSet::new());
        for group in &self.0 {
            let is_inside = |(data, version): &(DataSet, u32)| {
                tables.get(data).is_some_and(|given| given >= version)
            };
            let inside = group.iter().filter(|table| is_inside(table)).count();
            if inside == 0 || inside == group.len() {
                kept.push(group);
            } else {
                let (inside, outside) = group.iter().cloned().partition(is_inside);
                made.extend([inside, outside]);
            }
            known.extend(group.iter().map(|(data, _)| data));
            seen.extend(group.iter().map(|(data, version)| (data, *version)));
        }
        let of = |is_known: bool| -> CompanionGroup {
            let tables = tables.iter().filter(|(data, version)| {
                known.contains(data) == is_known && !seen.contains(&(*data, **version))
            });
            tables.map(|(data, version)| (data.clone(), *version)).collect()
        };
        made.extend([of(false), of(true)].into_iter().filter(|group| !group.is_empty()));
        (kept, made)
    }

    /// Adds an opened sum over `tables`.
    pub fn open(&mut self, tables: &Tables) {
        let (kept, made) = self.split(tables);
        if !made.is_empty() {
            self.0 = kept.into_iter().cloned().chain(made).collect();
        }
    }

    /// Returns whether a sum over `tables` changes no group.
    #[must_use]
    pub fn is_settled(&self, tables: &Tables) -> bool {
        self.split(tables).1.is_empty()
    }

    /// Returns the data sets that a sum over `tables` would leave in groups of fewer than `least` organisations. Small changes,
    /// and changes whose owners have agreed to show them, hide no other change.
    #[must_use]
    pub fn alone(
        &self,
        tables: &Tables,
        least: u32,
        has_agreed: impl Fn(&DataSet) -> bool,
        organisation: impl Fn(&Name) -> Name,
    ) -> BTreeSet<DataSet> {
        let first = self.first_versions();
        let is_change =
            |data: &DataSet, version: u32| first.get(data).is_some_and(|first| version > *first);
        let is_small = |group: &CompanionGroup| {
            let hides = group.iter().filter(|(data, version)| {
                !(is_change(data, *version) && (is_small_change(*version) || has_agreed(data)))
            });
            let behind: BTreeSet<Name> = hides.map(|(data, _)| organisation(&data.party)).collect();
            (behind.len() as u64) < u64::from(least)
        };
        let small = self.split(tables).1.into_iter().filter(is_small);
        small.flatten().map(|(data, _)| data).filter(|data| !has_agreed(data)).collect()
    }

    /// Divides the groups so that two tables stay together only if they are together in `other` as well.
    fn refine(&mut self, other: &Self) {
        let mut places: BTreeMap<&(DataSet, u32), [Option<usize>; 2]> = BTreeMap::new();
        for (index, group) in self.0.iter().enumerate() {
            places.extend(group.iter().map(|table| (table, [Some(index), None])));
        }
        for (index, group) in other.0.iter().enumerate() {
            for table in group {
                let [_, theirs] = places.entry(table).or_default();
                *theirs = Some(index);
            }
        }
        let mut groups: BTreeMap<_, CompanionGroup> = BTreeMap::new();
        for (table, place) in places {
            groups.entry(place).or_default().insert(table.clone());
        }
        self.0 = groups.into_values().collect();
    }

    fn first_versions(&self) -> BTreeMap<&DataSet, u32> {
        let mut first = BTreeMap::new();
        for (data, version) in self.0.iter().flatten() {
            let known = first.entry(data).or_insert(*version);
            *known = (*known).min(*version);
        }
        first
    }

    /// Returns the data sets in `tables` whose version is unknown although a later one is known.
    ///
    /// # Security
    /// The groups take each version for a change since the version before. A version in between would divide such a change
    /// unseen. So nobody can agree to it.
    #[must_use]
    pub fn out_of_order(&self, tables: &Tables) -> BTreeSet<DataSet> {
        let (mut seen, mut latest) = (BTreeSet::new(), BTreeMap::new());
        for (data, version) in self.0.iter().flatten() {
            seen.insert((data, *version));
            let known = latest.entry(data).or_insert(*version);
            *known = (*known).max(*version);
        }
        let is_between = |(data, version): &(&DataSet, &u32)| {
            !seen.contains(&(*data, **version))
                && latest.get(*data).is_some_and(|latest| *version < latest)
        };
        tables.iter().filter(is_between).map(|(data, _)| data.clone()).collect()
    }

    /// Returns the latest version of each data set of `party`.
    #[must_use]
    pub fn latest(&self, party: &Name) -> BTreeMap<[u8; 16], u32> {
        let mut latest = BTreeMap::new();
        for (data, version) in self.0.iter().flatten().filter(|(data, _)| data.party == *party) {
            let known = latest.entry(data.id).or_insert(*version);
            *known = (*known).max(*version);
        }
        latest
    }
}

/// What an authority remembers about the sums of all jobs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CompanionHistory {
    opened: Companions,
    /// Promised sums that would change the groups, by job and round. They count until they are aborted.
    promised: BTreeMap<(Hash, u32), Tables>,
    /// The owners' latest decisions whether others may learn their figures, each with its time.
    decisions: BTreeMap<DataSet, (u64, bool)>,
    /// Data sets whose latest submission said that others may.
    willing: BTreeSet<DataSet>,
}

/// The decision of a data set's owner whether others may learn its figures from several sums.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Consent {
    /// Tenant of the deployment.
    pub tenant: Name,
    /// The data set.
    pub data: DataSet,
    /// Whether the owner agrees.
    pub seen_alone: bool,
    /// When, by the party's clock, in milliseconds since 1970. An earlier decision changes nothing.
    pub at_ms: u64,
}
postcard_body!(Consent, "quorate/consent/1");

impl CompanionHistory {
    /// Returns whether a sum over `tables` changes nothing here, so that it needs neither a check nor a write.
    #[must_use]
    pub fn is_settled(&self, tables: &Tables, agreed: &BTreeSet<DataSet>) -> bool {
        let is_heard = |data: &DataSet| {
            self.willing.contains(data) == (agreed.contains(data) && !self.has_withdrawn(data))
        };
        tables.keys().all(is_heard) && self.opened.is_settled(tables)
    }

    /// Notes what the owners of these data sets said with their submissions.
    ///
    /// A submission has no time, so it may be older than a withdrawal. Only a later [`Consent`] ends a withdrawal.
    pub fn hear(&mut self, tables: &Tables, agreed: &BTreeSet<DataSet>) {
        self.willing.retain(|data| !tables.contains_key(data));
        let willing: Vec<_> =
            agreed.iter().filter(|data| !self.has_withdrawn(data)).cloned().collect();
        self.willing.extend(willing);
    }

    /// Checks that a sum over `tables` singles out no party whose owner has not agreed.
    ///
    /// # Errors
    /// [`Code::NoCompanions`], which concerns the parties whose owners must decide.
    pub fn check(
        &self,
        (manifest, round): (&Manifest, u32),
        (tables, agreed): (&Tables, &BTreeSet<DataSet>),
        organisation: impl Fn(&Name) -> Name,
    ) -> Result<(), Rejection> {
        let mut groups = self.opened.clone();
        let this = (manifest.hash(), round);
        let others = self.promised.iter().filter(|(job, _)| **job != this);
        others.for_each(|(_, tables)| groups.open(tables));
        let older = groups.out_of_order(tables);
        if !older.is_empty() {
            let why =
                "another job already uses a later version of a party's table; run that party again";
            let rejection = Rejection::new(Code::NoCompanions, why);
            return Err(older
                .into_iter()
                .map(|data| data.party)
                .fold(rejection, Rejection::concerning));
        }
        let least = least_companions(manifest);
        // An earlier submission speaks only for a party that is missing in this sum.
        let has_agreed = |data: &DataSet| {
            if tables.contains_key(data) {
                agreed.contains(data) || self.has_decided(data)
            } else {
                self.has_agreed(data)
            }
        };
        let alone = groups.alone(tables, least, has_agreed, organisation);
        let alone: Vec<DataSet> = alone.into_iter().collect();
        if alone.is_empty() { Ok(()) } else { Err(refusal(&groups, tables, &alone)) }
    }

    /// Notes a promised sum.
    pub fn promise(&mut self, job: Hash, round: u32, tables: Tables) {
        self.promised.insert((job, round), tables);
    }

    /// Notes that the key of a promised sum was released. Returns whether anything changed.
    pub fn release(&mut self, job: Hash, round: u32) -> bool {
        let Some(tables) = self.promised.remove(&(job, round)) else { return false };
        self.opened.open(&tables);
        true
    }

    /// Forgets a promised sum that will never be opened. Returns whether anything changed.
    pub fn abort(&mut self, job: Hash, round: u32) -> bool {
        self.promised.remove(&(job, round)).is_some()
    }

    /// Adds a sum that was opened before this ledger began.
    pub fn open(&mut self, tables: &Tables) {
        self.opened.open(tables);
    }

    /// Adds the sums and the withdrawals that another authority knows.
    ///
    /// # Security
    /// The other authority may be dishonest, so no sum is dropped and no consent is taken over. But finer groups permit more
    /// sums, so the caller must check the result with [`CompanionHistory::find_exposed`].
    pub fn merge(&mut self, other: &Self) {
        self.opened.refine(&other.opened);
        for (round, tables) in &other.promised {
            // This authority never decides about a promise of another one, so the sum counts as opened.
            if self.promised.get(round) != Some(tables) {
                self.opened.open(tables);
            }
        }
        self.willing.retain(|data| other.willing.contains(data));
        for (data, (at_ms, _)) in other.decisions.iter().filter(|(_, (_, is_agreed))| !is_agreed) {
            if self.decisions.get(data).is_none_or(|(known_ms, _)| known_ms <= at_ms) {
                self.decisions.insert(data.clone(), (*at_ms, false));
                self.willing.remove(data);
            }
        }
    }

    /// Returns the groups as they will be if all promised sums are opened.
    fn groups_with_promised(&self) -> Companions {
        let mut groups = self.opened.clone();
        self.promised.values().for_each(|tables| groups.open(tables));
        groups
    }

    /// Returns the data sets that this history protects and the `merged` history no longer protects.
    ///
    /// These are the members of new groups of fewer than [`LEAST_COMPANIONS`] organisations, unless their owners have agreed
    /// here. A version that was inserted before a known one exposes its data set too; see [`Companions::out_of_order`].
    #[must_use]
    pub fn find_exposed(
        &self,
        merged: &Self,
        organisation: impl Fn(&Name) -> Name,
    ) -> BTreeSet<DataSet> {
        let (before, after) = (self.groups_with_promised(), merged.groups_with_promised());
        let known: BTreeSet<&(DataSet, u32)> = before.0.iter().flatten().collect();
        let mut exposed = BTreeSet::new();
        for (data, version) in after.0.iter().flatten().filter(|table| !known.contains(table)) {
            exposed.extend(self.opened.out_of_order(&Tables::from([(data.clone(), *version)])));
        }
        let first = after.first_versions();
        for group in after.0.iter().filter(|group| !before.0.contains(group)) {
            // Changes do not hide a whole table, so an honest history never has both in one group.
            for is_change in [false, true] {
                let members = group
                    .iter()
                    .filter(|(data, version)| (first.get(data) != Some(version)) == is_change);
                let hiding = members.clone().filter(|(data, version)| {
                    !(is_change && (is_small_change(*version) || self.has_agreed(data)))
                });
                let behind: BTreeSet<Name> =
                    hiding.map(|(data, _)| organisation(&data.party)).collect();
                if (behind.len() as u64) < u64::from(LEAST_COMPANIONS) {
                    let alone =
                        members.map(|(data, _)| data).filter(|data| !merged.has_agreed(data));
                    exposed.extend(alone.cloned());
                }
            }
        }
        exposed
    }

    /// Withdraws every consent, for a history that may lack later withdrawals. Owners can agree again.
    pub fn withdraw_consents(&mut self) {
        self.willing.clear();
        self.decisions.values_mut().for_each(|(_, is_agreed)| *is_agreed = false);
    }

    /// Stores an owner's decision, unless a later one is known. Returns whether anything changed.
    pub fn decide(&mut self, consent: &Consent) -> bool {
        let known = self.decisions.get(&consent.data);
        if known.is_some_and(|(at_ms, _)| *at_ms >= consent.at_ms) {
            return false;
        }
        self.decisions.insert(consent.data.clone(), (consent.at_ms, consent.seen_alone));
        if !consent.seen_alone {
            self.willing.remove(&consent.data);
        }
        true
    }

    /// Returns whether the owner of a data set has agreed that others may learn its figures.
    #[must_use]
    pub fn has_agreed(&self, data: &DataSet) -> bool {
        self.willing.contains(data) || self.has_decided(data)
    }

    /// Returns whether the owner of a data set has agreed for all jobs.
    fn has_decided(&self, data: &DataSet) -> bool {
        self.decisions.get(data).is_some_and(|(_, is_agreed)| *is_agreed)
    }

    fn has_withdrawn(&self, data: &DataSet) -> bool {
        self.decisions.get(data).is_some_and(|(_, is_agreed)| !*is_agreed)
    }

    /// Returns whether a promised sum of this job changes the groups.
    #[must_use]
    pub fn has_promised(&self, job: &Hash) -> bool {
        self.promised.keys().any(|(promised, _)| promised == job)
    }

    /// Returns the latest version of each data set of `party`.
    #[must_use]
    pub fn latest(&self, party: &Name) -> BTreeMap<[u8; 16], u32> {
        let mut latest = self.opened.latest(party);
        for (data, version) in self.promised.values().flatten() {
            if data.party == *party {
                let known = latest.entry(data.id).or_insert(*version);
                *known = (*known).max(*version);
            }
        }
        latest
    }
}

/// Returns the tables behind a frozen set, and the data sets whose owners agree in their headers. A party without an
/// [extension](crate::wire::submission::SubmitExtension) gives version 0 of its only data set.
///
/// # Errors
/// [`Code::Malformed`].
pub fn tables_of(freeze: &Freeze) -> Result<(Tables, BTreeSet<DataSet>), Rejection> {
    let (mut tables, mut agreed) = (Tables::new(), BTreeSet::new());
    for header in &freeze.members {
        let (party, extension) = (header.peek()?.party, header.extension()?.unwrap_or_default());
        let data = DataSet { party, id: extension.data_set };
        if extension.seen_alone {
            agreed.insert(data.clone());
        }
        tables.insert(data, extension.version);
    }
    Ok((tables, agreed))
}

fn refusal(groups: &Companions, tables: &Tables, alone: &[DataSet]) -> Rejection {
    let is_known = |data: &DataSet| groups.0.iter().flatten().any(|(known, _)| known == data);
    let names = |filter: &dyn Fn(&DataSet) -> bool| -> String {
        let names = alone.iter().filter(|data| filter(data)).map(|data| data.party.as_str());
        names.collect::<Vec<_>>().join(", ")
    };
    let missing = names(&|data| !tables.contains_key(data));
    let joining = names(&|data| tables.contains_key(data) && !is_known(data));
    let changed = names(&|data| tables.contains_key(data) && is_known(data));
    let why = [
        (missing, "took part in earlier sums and would be missing in this one"),
        (joining, "would take part for the first time"),
        (
            changed,
            "would give a changed table, or a table that was in other sums than those of the others",
        ),
    ];
    let why: Vec<String> = why
        .into_iter()
        .filter(|(names, _)| !names.is_empty())
        .map(|(names, what)| format!("{names} {what}"))
        .collect();
    let detail = format!(
        "{}. Fewer than three parties do so together, so the others could subtract the results and learn these parties' own \
         figures, even single rows. Their owners can agree (`quorate party agree`). Otherwise let three parties do so \
         together, let all parties give new rows as another data set (--data-set NAME), or add noise that hides a party \
         ([privacy] with unit = \"party\")",
        why.join("; ")
    );
    let rejection = Rejection::new(Code::NoCompanions, detail);
    alone.iter().map(|data| data.party.clone()).fold(rejection, Rejection::concerning)
}

#[cfg(test)]
mod tests;
