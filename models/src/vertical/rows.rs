//! The rows of a party's table that a vertical job compares with those of others.
//!
//! As in [other jobs](crate::rows::fit) a row whose columns cannot be read is left out: it counts as one without
//! an identifier, so that no other party finds it. A row's target never decides this.
//!
//! If the label holder repeats an identifier, one of these rows stands for all, so no other party learns how often a person
//! occurs. Any other party leaves such rows out.
//!
//! Of more rows than `max_rows` those are compared whose identifiers have the lowest hashes. So all parties draw the same
//! rows, and one more row in a table replaces at most one other.

use std::collections::{BTreeMap, BTreeSet};

use quorate_crypto::merkle::hash_parts;
use quorate_crypto::psi::IdentifierHash;
use quorate_protocols::wire::{Name, encode};
use quorate_protocols::workload::{Column, VerticalSpec};

use super::block::{fill_targets, targets};
use super::identify::IdentifierRule;
use crate::learn::LearnError;
use crate::rows::fit::{key, left_out, lowest, readable_rows, too_many};
use crate::table::Table;

/// Rows to compare.
pub struct OwnRows {
    /// Of each row that is compared its place in the table, where not all are.
    chosen: Option<Vec<usize>>,
    /// The label holder's further rows of a person, by the row that stands for them.
    repeats: BTreeMap<usize, Vec<usize>>,
    /// What identifies each of them; nothing for one that is left out.
    pub identifiers: Vec<Option<IdentifierHash>>,
    /// What their owner should know, as sentences.
    pub notes: Vec<String>,
}

impl OwnRows {
    /// The rows of the party `name`.
    ///
    /// # Errors
    /// [`LearnError::Data`] when a column is absent, or when the job also reads the target as a feature or an identifier.
    pub fn new(table: &Table, spec: &VerticalSpec, name: &Name) -> Result<Self, LearnError> {
        let rule = IdentifierRule::of(spec);
        let mut identifiers = rule.identifiers(table)?;
        let mut notes = Vec::new();
        if !identifiers.is_empty() && !identifiers.iter().any(Option::is_some) {
            notes.push(format!("no row has an identifier ({})", spec.identifiers.join(", ")));
        }
        notes.extend(rule.warn_of_merged(table));
        if spec.holder != *name {
            notes.extend(warn_of_repeats(table, &spec.identifiers).map(|(_, warning)| warning));
        }
        let columns = spec.block(name).map_or(&[][..], |block| &block.columns);
        check_identifiers_apart(table, spec, columns)?;
        let all: Vec<usize> = (0..identifiers.len()).collect();
        let mut is_usable = true;
        if spec.holder == *name && spec.needs_target() {
            check_target_apart(table, spec, columns)?;
            is_usable = fill_targets(table, spec, &[]).is_ok();
            if is_usable && let Err(error) = targets(table, spec, &all) {
                notes.push(format!(
                    "{error}. Every such target counts as the first class, or as the offset of a number, because the other \
                     parties would notice a skipped row"
                ));
            }
        }
        let mut readable = vec![false; identifiers.len()];
        for row in readable_rows(table, columns)? {
            readable[row] = is_usable;
        }
        let broken = readable.iter().filter(|readable| !**readable).count();
        if let Some(first) = readable.iter().position(|readable| !readable) {
            let why = format!("line {}", table.line(first));
            notes.push(left_out(broken, readable.len(), &why));
        }
        for (identifier, readable) in identifiers.iter_mut().zip(&readable) {
            if !readable {
                *identifier = None;
            }
        }
        let mut repeats = BTreeMap::new();
        if spec.holder == *name {
            repeats = group_repeats(table, spec, &readable)?;
            repeats.values().flatten().for_each(|row| identifiers[*row] = None);
        }
        let mut chosen = None;
        let repeated = BTreeSet::from_iter(repeats.values().flatten());
        let people = Vec::from_iter(all.into_iter().filter(|row| !repeated.contains(row)));
        if people.len() as u64 > spec.max_rows {
            let seed = hash_parts("quorate/chosen-rows/seed/1", &[&encode(spec)]).0;
            let keys = rule.of_rows(table, |columns| key(&[&[&seed[..]], columns].concat()))?;
            // Rows that nobody can find come last.
            let with_keys = identifiers.iter().zip(keys);
            let key = |(identifier, key): (&Option<_>, Option<u64>)| {
                key.filter(|_| identifier.is_some()).unwrap_or(u64::MAX)
            };
            let rows = lowest(&with_keys.map(key).collect::<Vec<_>>(), spec.max_rows);
            notes.push(too_many(rows.len(), identifiers.len()));
            identifiers = rows.iter().map(|row| identifiers[*row].take()).collect();
            chosen = Some(rows);
        } else if !repeats.is_empty() {
            // The others learn the length of the list.
            identifiers = people.iter().map(|row| identifiers[*row].take()).collect();
            chosen = Some(people);
        }
        Ok(Self { chosen, repeats, identifiers, notes })
    }

    /// Returns a row of the table, and the further rows that it stands for.
    #[doc(hidden)]
    pub fn list_represented(&self, row: usize) -> impl Iterator<Item = usize> {
        [row].into_iter().chain(self.repeats.get(&row).into_iter().flatten().copied())
    }

    /// The place in the table of a row that was compared.
    pub fn place(&self, row: u32) -> u32 {
        let chosen = self.chosen.as_ref().and_then(|chosen| chosen.get(row as usize));
        chosen.map_or(row, |place| u32::try_from(*place).unwrap_or(u32::MAX))
    }
}

/// Returns how many rows of a party without labels share their identifier, and a warning, if any do.
#[doc(hidden)]
#[must_use]
pub fn warn_of_repeats(table: &Table, identifiers: &[String]) -> Option<(usize, String)> {
    let keys = IdentifierRule::of_columns(identifiers).list_keys(table).ok()?;
    let mut keys = Vec::from_iter(keys.into_iter().flatten());
    keys.sort_unstable();
    let count: usize = keys.chunk_by(|a, b| a == b).map(<[_]>::len).filter(|rows| *rows > 1).sum();
    let warning = format!(
        "{count} of {} rows repeat an identifier and are left out, because only the label holder may have several rows of a \
         person; keep one row for each, or add a second --identifier, such as the month",
        table.rows()
    );
    (count > 0).then_some((count, warning))
}

/// Returns for each row of the label holder's table whether the job trains on it.
///
/// # Errors
/// [`LearnError::Data`] if a training lacks its target.
#[doc(hidden)]
pub fn list_labelled(table: &Table, spec: &VerticalSpec) -> Result<Vec<bool>, LearnError> {
    let target = spec.needs_target().then(|| table.position(&spec.target)).transpose()?;
    let has_label = |row| target.is_some_and(|target| !table.cell(row, target).is_missing());
    Ok((0..table.rows()).map(has_label).collect())
}

/// Groups the readable rows that share an identifier, under the row that stands for them.
///
/// Trees open the others' score of every common row, so the first row with a label stands for a
/// person. A linear job scores only rows without a label, so it prefers those.
///
/// # Security
/// The choice does not depend on the value of a label, and the others' sums hold one label of a person.
fn group_repeats(
    table: &Table,
    spec: &VerticalSpec,
    readable: &[bool],
) -> Result<BTreeMap<usize, Vec<usize>>, LearnError> {
    let labelled = list_labelled(table, spec).unwrap_or_else(|_| vec![false; table.rows()]);
    let keys = IdentifierRule::of(spec).list_keys(table)?.into_iter().enumerate();
    let rank = |(row, key): (usize, Option<_>)| {
        Some((key.filter(|_| readable[row])?, labelled[row] != spec.trees().is_some(), row))
    };
    let mut rows = Vec::from_iter(keys.filter_map(rank));
    rows.sort_unstable();
    let groups = rows.chunk_by(|a, b| a.0 == b.0).filter(|group| group.len() > 1);
    Ok(groups.map(|group| (group[0].2, group[1..].iter().map(|row| row.2).collect())).collect())
}

/// Checks that no feature or identifier reads the target's column, where the label noise would not cover it.
///
/// The job's own check compares names exactly, but a table also finds a column under another spelling.
fn check_target_apart(
    table: &Table,
    spec: &VerticalSpec,
    columns: &[Column],
) -> Result<(), LearnError> {
    let Ok(target) = table.position(&spec.target) else { return Ok(()) };
    let mut names = columns.iter().map(|column| &column.name).chain(&spec.identifiers);
    let alias = names.find(|name| table.source_position(name).is_ok_and(|place| place == target));
    alias.map_or(Ok(()), |name| {
        Err(LearnError::Data(format!(
            "the job's column {name:?} is the target {:?}, so the job would reveal labels without noise; remove that column \
             from the job",
            spec.target
        )))
    })
}

/// Checks that no feature is an identifier under another spelling, because a model's scores can reveal its features.
fn check_identifiers_apart(
    table: &Table,
    spec: &VerticalSpec,
    columns: &[Column],
) -> Result<(), LearnError> {
    let identifiers: Vec<usize> =
        spec.identifiers.iter().filter_map(|name| table.position(name).ok()).collect();
    let is_identifier = |name| table.position(name).is_ok_and(|place| identifiers.contains(&place));
    let alias = columns.iter().map(|column| column.name.as_str()).find(|name| is_identifier(*name));
    alias.map_or(Ok(()), |name| {
        Err(LearnError::Data(format!(
            "the job's column {name:?} is an identifier, so it cannot be a feature; remove that column from the job"
        )))
    })
}

#[cfg(test)]
mod tests {
    use quorate_protocols::fedv::linear::Targets;
    use quorate_protocols::workload::{Block, ColumnKind, LabelPrivacy, TargetKind, VerticalModel};

    use super::*;
    use crate::schema_file::PartySchema;
    use crate::schema_file::inference::infer::Hints;
    use crate::table::{Decimal, ReadOptions};

    fn spec(max_rows: u64) -> VerticalSpec {
        let name = |text| Name::new(text).unwrap();
        let kind = ColumnKind::Numeric { offset: 0.0, scale_log2: 10 };
        let columns = vec![Column { name: "x".into(), kind }];
        VerticalSpec {
            blocks: vec![Block { party: name("a"), columns }],
            holder: name("other"),
            target: "t".into(),
            target_kind: TargetKind::Real { offset: 0.0, scale: 1.0 },
            identifiers: vec!["id".into()],
            model: VerticalModel::Linear,
            l2: 0.0,
            selection: 0.0,
            epochs: 1,
            batch: 8,
            learning_rate: 0.1,
            momentum: 0.0,
            labels: LabelPrivacy::Visible,
            static_features: false,
            lone_changes: false,
            max_rows,
        }
    }

    fn holder_spec() -> VerticalSpec {
        VerticalSpec { holder: Name::new("a").unwrap(), ..spec(100) }
    }

    /// Other parties see which rows are aligned and which have a label, so neither may depend on a label's value.
    #[test]
    fn a_target_outside_the_job_keeps_its_row_and_its_label() {
        let table = Table::parse(b"id,x,t\na,1,1\nb,2,high\nc,3,\n").unwrap();
        let classes = TargetKind::Classes(vec!["absent".into(), "1".into()]);
        for target_kind in [classes, TargetKind::Real { offset: 0.0, scale: 1.0 }] {
            let spec = VerticalSpec { target_kind, ..holder_spec() };
            let own = OwnRows::new(&table, &spec, &spec.holder).unwrap();
            assert_eq!(own.identifiers.iter().flatten().count(), 3);
            assert!(own.notes.iter().any(|note| note.contains("counts as the first class")));
            let (labels, has_label) = fill_targets(&table, &spec, &[0, 1, 2]).unwrap();
            assert_eq!(has_label, [true, true, false]);
            match &labels {
                Targets::Classes(classes) => assert_eq!(*classes, [1, 0, 0]),
                Targets::Real(values) => assert_eq!(*values, [1 << 16, 0, 0]),
            }
        }
    }

    #[test]
    fn one_label_does_not_decide_the_range_of_a_feature() {
        let identifiers = ["id".to_owned()];
        let ignoring = Hints { ignored: vec!["t".into()], ..Hints::default() };
        for (target, hints) in [(Some("t"), Hints::default()), (None, ignoring)] {
            let infer = |label: &str, decimal: Option<Decimal>| {
                let line = |row: u32| {
                    let label = if row == 5 { label } else { ["0", "1"][row as usize % 2] };
                    format!("c{row};2.{};{label}\n", 101 + row * 7 % 31)
                };
                let text = format!("id;x;t\n{}", (0..60).map(line).collect::<String>());
                let options = ReadOptions { decimal, ..ReadOptions::default() };
                let options = PartySchema::prepare_reading(options, target, &identifiers, &hints);
                let table = Table::parse_with(text.as_bytes(), &options).unwrap();
                let inferred = PartySchema::infer(&table, target, &identifiers, &hints);
                inferred.ok().map(|(schema, ..)| schema.columns)
            };
            assert!(infer("1", Some(Decimal::Comma)).is_some());
            for decimal in [None, Some(Decimal::Point), Some(Decimal::Comma)] {
                for label in ["2,5", "2.5"] {
                    assert_eq!(infer(label, decimal), infer("1", decimal), "{label} {decimal:?}");
                }
            }
        }
    }

    #[test]
    fn the_target_is_no_feature_or_identifier_under_another_spelling() {
        let table = Table::parse(b"id,x,t\na,1,1\nb,2,0\n").unwrap();
        let mut as_feature = holder_spec();
        as_feature.blocks[0].columns[0].name = "T".into();
        let identifiers = vec!["id".into(), "T".into()];
        for spec in [as_feature, VerticalSpec { identifiers, ..holder_spec() }] {
            let error = OwnRows::new(&table, &spec, &spec.holder).err().unwrap();
            assert!(error.to_string().contains("is the target"), "{error}");
        }
    }

    #[test]
    fn an_identifier_is_no_feature_under_another_spelling() {
        let table = Table::parse(b"id,x\n1,1\n2,2\n").unwrap();
        let mut spec = spec(100);
        spec.blocks[0].columns[0].name = "ID".into();
        let error = OwnRows::new(&table, &spec, &spec.blocks[0].party).err().unwrap();
        assert!(error.to_string().contains("is an identifier"), "{error}");
    }

    #[test]
    fn one_row_stands_for_each_person_at_the_label_holder() {
        let table = Table::parse(b"id,x,t\na,1,\nA,2,7\nb,3,1\na,4,9\n").unwrap();
        let trees = holder_spec().with_trees(quorate_protocols::workload::VerticalTrees::default());
        for (spec, expected) in [(holder_spec(), [0, 1, 3]), (trees, [1, 3, 0])] {
            let own = OwnRows::new(&table, &spec, &spec.holder).unwrap();
            assert_eq!(Vec::from_iter(own.list_represented(expected[0])), expected);
            assert_eq!(own.identifiers.len(), 2);
        }
    }

    /// The numbers of the people whose rows are compared.
    fn drawn(people: impl Iterator<Item = u32>) -> Vec<u32> {
        let people: Vec<u32> = people.collect();
        let rows: String = people.iter().map(|own| format!("id{own},1\n")).collect();
        let table = Table::parse(format!("id,x\n{rows}").as_bytes()).unwrap();
        let own = OwnRows::new(&table, &spec(100), &Name::new("a").unwrap()).unwrap();
        assert!(own.identifiers.len() == 100 && own.identifiers.iter().all(Option::is_some));
        let mut drawn: Vec<u32> = (0..100).map(|row| people[own.place(row) as usize]).collect();
        drawn.sort_unstable();
        drawn
    }

    /// Parties draw the same people, so that they have rows in common, and one more row replaces at most one other.
    #[test]
    fn rows_are_drawn_by_their_identifiers() {
        let all = drawn(0..300);
        assert_eq!(all, drawn((0..300).rev()));
        for more in 300..330 {
            let now = drawn([more].into_iter().chain(0..300));
            assert!(all.iter().filter(|own| !now.contains(own)).count() <= 1, "{more}");
        }
    }
}
