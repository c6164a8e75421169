//! Joins the schema files of several parties, and suggests the line that settles each conflict.

use std::collections::{BTreeMap, BTreeSet};

use quorate_protocols::workload::{Column, ColumnKind, Missing, Quantity, Schema};

use super::{AgreedSchema, Conflict, PartySchema};
use crate::learn::identifiers::IdentifierKind;
use crate::learn::infer::{power_above, round_range};
use crate::learn::positive::{PositiveClass, choose_positive};
use crate::learn::words::{key, swap_line};
use crate::table::{TimePart, folded, meaning, name_key};

/// Ranges further apart than this power of two are of different units: cents and euros are 6 or 7 apart.
const OTHER_UNIT: i16 = 5;

/// Levels up to which a category of a party may be one of the others in other words, such as `M` and `F`.
const MOST_TRANSLATED: usize = 4;

/// Texts of a list that a message shows.
const MOST_SHOWN: usize = 6;

/// Stands in a suggested line where only its reader knows the text.
pub(super) const OPEN: &str = "...";

/// One column at the parties that have it.
struct CommonColumn<'a> {
    name: &'a str,
    /// Positions of parties, and their kinds.
    own: Vec<(usize, &'a ColumnKind)>,
}

impl CommonColumn<'_> {
    fn is_held_by(&self, party: usize) -> bool {
        self.own.iter().any(|(own, _)| *own == party)
    }

    /// Returns whether inference derived this column from timestamps.
    fn is_derived(&self) -> bool {
        TimePart::split(self.name)
            .is_some_and(|(_, part)| self.own.iter().any(|(_, kind)| part.is_inferred_kind(kind)))
    }
}

/// Columns that only one party has, by party and by whether they are categories. Each can be a missing one under another name.
type LoneColumns<'a, 'c> = BTreeMap<(usize, bool), Vec<&'a CommonColumn<'c>>>;

/// Joins the files of several parties: all levels, the widest ranges.
///
/// # Errors
/// What contradicts, with the lines that settle it.
pub fn agree_on(files: &[(String, PartySchema)]) -> Result<AgreedSchema, Vec<Conflict>> {
    let adapted: Vec<PartySchema> = files.iter().map(|(_, file)| file.adapted()).collect();
    let names: Vec<&str> = files.iter().map(|(name, _)| name.as_str()).collect();
    let mut join = SchemaJoin { names: &names, files, conflicts: Vec::new(), notes: Vec::new() };
    join.named_people(&adapted);
    let (target, classes) = join.target(&adapted);
    let (mut columns, mut places) = (Vec::<CommonColumn<'_>>::new(), BTreeMap::new());
    for (party, file) in adapted.iter().enumerate() {
        for Column { name, kind } in &file.columns {
            let place = *places.entry(name_key(name)).or_insert(columns.len());
            match columns.get_mut(place) {
                Some(column) => column.own.push((party, kind)),
                None => columns.push(CommonColumn { name, own: vec![(party, kind)] }),
            }
        }
    }
    let (partial, columns): (Vec<_>, Vec<_>) = columns.into_iter().partition(|column| {
        column.is_derived() && !(0..names.len()).all(|party| column.is_held_by(party))
    });
    join.note_partial_times(&partial);
    let mut joined = Vec::new();
    let mut renamed: BTreeSet<&str> = BTreeSet::new();
    // Columns that most parties have set the names; of two halves that with the first party.
    let is_usual = |column: &CommonColumn<'_>| match (column.own.len() * 2).cmp(&names.len()) {
        core::cmp::Ordering::Equal => column.own.first().is_some_and(|(party, _)| *party == 0),
        more => more.is_gt(),
    };
    let mut lone = LoneColumns::new();
    for column in &columns {
        if let [(party, kind)] = column.own.as_slice() {
            lone.entry((*party, is_category(kind))).or_default().push(column);
        }
    }
    for column in &columns {
        if !is_usual(column) {
            continue;
        }
        join.lacking(column, &mut lone, &mut renamed);
        if let Some(kind) = join.kind(column) {
            joined.push(Column { name: column.name.to_owned(), kind });
        }
    }
    for column in &columns {
        if !is_usual(column) && !renamed.contains(column.name) {
            join.lonely(column);
        }
    }
    if join.conflicts.is_empty() {
        let schema = Schema { columns: joined, target, classes };
        return Ok(AgreedSchema { schema, notes: join.notes });
    }
    Err(join.conflicts)
}

struct SchemaJoin<'a> {
    names: &'a [&'a str],
    files: &'a [(String, PartySchema)],
    conflicts: Vec<Conflict>,
    notes: Vec<String>,
}

impl SchemaJoin<'_> {
    fn conflict(&mut self, column: &str, parties: &[usize], what: String, line: String) {
        let parties = parties.iter().map(|party| self.names[*party].to_owned()).collect();
        self.conflicts.push(Conflict { column: column.to_owned(), parties, what, line });
    }

    /// Columns whose texts name people or accounts, which no job may have.
    fn named_people(&mut self, files: &[PartySchema]) {
        for (party, file) in files.iter().enumerate() {
            let classes = file.target.iter().map(|target| (target, file.classes.as_slice()));
            let columns = file.columns.iter().map(|column| (&column.name, column.kind.levels()));
            for (name, texts) in classes.chain(columns) {
                if let Some(found) = texts.iter().find_map(|text| IdentifierKind::sure(text)) {
                    let what = format!(
                        "one of its values is {found}, but a job must not name people or accounts"
                    );
                    let line = match file.target.as_ref() == Some(name) {
                        true => "quorate schema infer FILE --target COLUMN".to_owned(),
                        false => ignore_line(name),
                    };
                    self.conflict(name, &[party], what, line);
                }
            }
        }
    }

    /// The target and its classes, as the first party has them.
    fn target(&mut self, files: &[PartySchema]) -> (String, Vec<String>) {
        let first =
            files.iter().find_map(|file| Some((file.target.clone()?, file.classes.clone())));
        let Some((target, classes)) = first else {
            let all: Vec<usize> = (0..files.len()).collect();
            let line = "quorate schema infer FILE --target COLUMN".to_owned();
            self.conflict("the target", &all, "no file names a column to predict".to_owned(), line);
            return (String::new(), Vec::new());
        };
        let mut classes = classes;
        for (party, file) in files.iter().enumerate() {
            match &file.target {
                Some(own) if name_key(own) == name_key(&target) => {
                    let known = keys(&classes);
                    let more = file.classes.iter().filter(|class| !known.contains(&meaning(class)));
                    let more: Vec<String> = more.cloned().collect();
                    // A party may lack a class, and of several classes have one that others lack; but where all
                    // know two, a third is another word for one of them.
                    let two = files.iter().all(|file| file.classes.len() <= 2);
                    if !more.is_empty() && (two && known.len() + more.len() > 2) {
                        let what = format!(
                            "the target has the values {} in this file, but {} in the other files",
                            file.classes.join(", "),
                            classes.join(", ")
                        );
                        let line = classes_line(&target, file, files, &classes)
                            .unwrap_or_else(|| values_line(&target, &more, &classes));
                        self.conflict(&target, &[party], what, line);
                    } else {
                        classes.extend(more);
                    }
                }
                Some(own) => {
                    let what = format!("the target is called {own:?} in this file");
                    self.conflict(&target, &[party], what, rename_line(own, &target));
                }
                None => {
                    let what = "the file has no target".to_owned();
                    let line = format!("quorate schema infer FILE --target {target}");
                    self.conflict(&target, &[party], what, line);
                }
            }
        }
        classes.sort_by(|a, b| crate::table::natural_order(a, b));
        if classes.len() > 2 {
            self.only_there(&target, &values_of(files.iter().map(|file| file.classes.as_slice())));
        }
        self.positive(&target, &mut classes, files);
        if classes.len() < 2 && self.conflicts.is_empty() {
            let all: Vec<usize> = (0..files.len()).collect();
            let what =
                format!("the files contain only one value of the target: {}", classes.join(", "));
            let line = "# one party must have 10 rows of another class".to_owned();
            self.conflict(&target, &all, what, line);
        }
        (target, classes)
    }

    /// Puts the class to find last: the one that most files name.
    fn positive(&mut self, target: &str, classes: &mut [String], files: &[PartySchema]) {
        if classes.len() != 2 {
            return;
        }
        let is_named = |party: &usize| self.files[*party].1.positive.is_some();
        let mut voters: Vec<usize> = (0..files.len()).filter(is_named).collect();
        if voters.is_empty() {
            voters = (0..files.len()).collect();
        }
        let vote = |party: &usize| files[*party].positive.as_deref().map(folded);
        let votes: Vec<(usize, String)> =
            voters.iter().filter_map(|party| Some((*party, vote(party)?))).collect();
        let count = |class: &str| votes.iter().filter(|(_, vote)| vote == class).count();
        // Of equally many votes the first file's.
        let most = votes.iter().rev().max_by_key(|(_, vote)| count(vote));
        let Some((party, class)) = most else { return };
        match choose_positive(classes, Some(class.as_str()), &[]) {
            Ok(Some(found)) => {
                let others = votes.iter().filter(|(_, vote)| vote != class);
                let others: Vec<&str> = others.map(|(party, _)| self.names[*party]).collect();
                let mut note = found.to_string();
                if !others.is_empty() {
                    let (others, PositiveClass { class, other, .. }) = (others.join(", "), found);
                    note += &format!(
                        ", but the positive class of {others} is {other:?}. If such a party's table has the \
                         classes swapped, add this line to its schema file: {}",
                        swap_line(target, &class, &other)
                    );
                }
                self.notes.push(note);
            }
            Err(error) => {
                let line = format!("positive = {:?}", classes.last().map_or("", String::as_str));
                self.conflict(target, &[*party], error.to_string(), line);
            }
            Ok(None) => {}
        }
    }

    /// Notes the texts of a column that a single party has: they may be other words for those of the others.
    fn only_there(&mut self, column: &str, own: &[(usize, Vec<String>)]) {
        for (party, texts) in own {
            let others = own.iter().filter(|(other, _)| other != party);
            let others: BTreeSet<String> = others.flat_map(|(_, texts)| keys(texts)).collect();
            let lone: Vec<String> =
                texts.iter().filter(|text| !others.contains(&meaning(text))).cloned().collect();
            if !lone.is_empty() && !others.is_empty() {
                let (name, texts) = (self.names[*party], shown(&lone));
                self.notes.push(format!(
                    "column {column}: only {name} has {texts}. If the other parties use a different name for the \
                     same value, add a line values.{} = {{ ... }} to {name}.toml",
                    key(column)
                ));
            }
        }
    }

    /// Notes the derived columns that some parties lack, and suggests the `rename` lines that would keep them.
    fn note_partial_times(&mut self, partial: &[CommonColumn<'_>]) {
        let sources = |party: usize| -> BTreeSet<&str> {
            let own = partial.iter().filter(|column| column.is_held_by(party));
            own.filter_map(|column| Some(TimePart::split(column.name)?.0)).collect()
        };
        let sources: Vec<BTreeSet<&str>> = (0..self.names.len()).map(sources).collect();
        // The name that most parties use stays, so that no two suggestions contradict each other.
        let leading = partial.iter().rev().max_by_key(|column| column.own.len());
        for column in partial {
            let lacking = || (0..self.names.len()).filter(|party| !column.is_held_by(*party));
            let names: Vec<&str> = lacking().map(|party| self.names[party]).collect();
            let mut note = format!(
                "column {} is left out, because it is missing from the schema of {}",
                column.name,
                names.join(", ")
            );
            let is_leading = leading.is_some_and(|leading| leading.name == column.name);
            if let Some((source, _)) = TimePart::split(column.name).filter(|_| is_leading) {
                for party in lacking() {
                    let own = match sources[party].first() {
                        Some(own) if sources[party].len() == 1 && *own != source => own,
                        _ => "NAME",
                    };
                    note += &format!(
                        ". If the column {own} of {} holds the same times, add this line to that party's schema file: {}",
                        self.names[party],
                        rename_line(own, source)
                    );
                }
            }
            self.notes.push(note);
        }
    }

    /// A column that most parties have, and some lack.
    fn lacking<'c>(
        &mut self,
        column: &CommonColumn<'c>,
        lone: &mut LoneColumns<'_, 'c>,
        renamed: &mut BTreeSet<&'c str>,
    ) {
        for party in 0..self.names.len() {
            if column.is_held_by(party) {
                continue;
            }
            let what = "there is no such column".to_owned();
            let wanted = column.own.first().is_some_and(|(_, kind)| is_category(kind));
            let lone = lone.entry((party, wanted)).or_default();
            match *lone.as_slice() {
                [own] => {
                    lone.clear();
                    renamed.insert(own.name);
                    self.conflict(column.name, &[party], what, rename_line(own.name, column.name));
                    if let Some((_, kind)) = own.own.first() {
                        self.under_another_name(column, party, kind);
                    }
                }
                [_, ..] => {
                    let names: Vec<String> =
                        lone.iter().take(MOST_SHOWN + 1).map(|own| own.name.to_owned()).collect();
                    let line = format!(
                        "{}  # if the column has another name, replace {OPEN} with one of {}",
                        rename_line(OPEN, column.name),
                        shown(&names)
                    );
                    self.conflict(column.name, &[party], what, line);
                }
                [] => {
                    let line = ignore_line(column.name);
                    let having: Vec<usize> = column.own.iter().map(|(own, _)| *own).collect();
                    let what = format!("{} has no such column", self.names[party]);
                    self.conflict(column.name, &having, what, line);
                }
            }
        }
    }

    /// What else differs in a column that one party has under another name.
    fn under_another_name(&mut self, column: &CommonColumn<'_>, party: usize, kind: &ColumnKind) {
        let kinds = || column.own.iter().map(|(_, kind)| *kind);
        if let Some(scale) = scale_of(kind) {
            let usual = usual_of(kinds().filter_map(scale_of));
            if (scale - usual).abs() >= OTHER_UNIT
                && self.files[party].1.unit(column.name).is_none()
            {
                self.other_unit(column.name, party, scale, usual);
            }
        }
        let (own, others) = (levels_of([kind].into_iter()), levels_of(kinds()));
        if !own.is_empty() && keys(&own).is_disjoint(&keys(&others)) {
            self.other_values(column.name, party, &own, &others);
        }
    }

    fn other_unit(&mut self, column: &str, party: usize, scale: i16, usual: i16) {
        // The power of ten that is nearest.
        let tens = (-f64::from(scale - usual) * std::f64::consts::LOG10_2).round();
        let unit = format!("1e{tens}").parse::<f64>().unwrap_or(1.0);
        let what = format!(
            "its numbers reach 2^{scale} in this file, but 2^{usual} in the other files; check whether the units differ"
        );
        let line = format!("units.{} = {unit}  # or 1, if it is the same unit", key(column));
        self.conflict(column, &[party], what, line);
    }

    fn other_values(&mut self, column: &str, party: usize, own: &[String], others: &[String]) {
        let what = format!(
            "its values are {} in this file, but {} in the other files. Check whether these are different names \
             for the same values. A value that the other files lack stays unchanged",
            shown(own),
            shown(others)
        );
        self.conflict(column, &[party], what, values_line(column, own, others));
    }

    /// A column that few parties have.
    fn lonely(&mut self, column: &CommonColumn<'_>) {
        let having: Vec<usize> = column.own.iter().map(|(own, _)| *own).collect();
        let mut what = "the others have no such column".to_owned();
        let open_rename = format!("rename.{} =", key(OPEN));
        let offers_rename = |conflict: &Conflict| {
            conflict.line.starts_with(&open_rename)
                && matches!(having.as_slice(), [party] if conflict.parties == [self.names[*party]])
        };
        if self.conflicts.iter().any(offers_rename) {
            what += ". Either rename it with the line above or ignore it, but not both";
        }
        self.conflict(column.name, &having, what, ignore_line(column.name));
    }

    /// The kind that holds what all parties have.
    fn kind(&mut self, column: &CommonColumn<'_>) -> Option<ColumnKind> {
        let kinds = || column.own.iter().map(|(_, kind)| *kind);
        if kinds().all(|kind| *kind == ColumnKind::Weekday) {
            return Some(ColumnKind::Weekday);
        }
        let categories: Vec<usize> = column
            .own
            .iter()
            .filter(|(_, kind)| matches!(kind, ColumnKind::Category { .. }))
            .map(|(party, _)| *party)
            .collect();
        if categories.len() == column.own.len() {
            return Some(self.levels(column));
        }
        // Beside numbers, `true` and `false` are 1 and 0.
        let are_truths = |party: &usize| {
            let own = column.own.iter().find(|(other, _)| other == party);
            let levels = own.map_or_else(Vec::new, |(_, kind)| levels_of([*kind].into_iter()));
            levels.iter().all(|level| ["0", "1"].contains(&meaning(level).as_str()))
        };
        let categories: Vec<usize> =
            categories.into_iter().filter(|party| !are_truths(party)).collect();
        if !categories.is_empty() {
            let what = "it contains text in this file, but numbers in the other files".to_owned();
            let line =
                format!("# or infer the others' files again with --categorical {}", column.name);
            self.conflict(column.name, &categories, what, line);
            return None;
        }
        self.range(column)
    }

    fn levels(&mut self, column: &CommonColumn<'_>) -> ColumnKind {
        // Parties whose levels hang together with the first one's, over others if need be.
        let own: Vec<(usize, Vec<String>)> = column
            .own
            .iter()
            .map(|(party, kind)| (*party, levels_of([*kind].into_iter())))
            .collect();
        self.only_there(column.name, &own);
        let mut all: Vec<String> = Vec::new();
        let mut apart: Vec<&(usize, Vec<String>)> = own.iter().collect();
        while !apart.is_empty() {
            let known = keys(&all);
            let near = apart.iter().position(|(_, levels)| !keys(levels).is_disjoint(&known));
            let (party, levels) = apart.remove(near.unwrap_or(0));
            let is_settled = near.is_some() || self.files[*party].1.has_values(column.name);
            if !is_settled && may_be_other_words(levels, &all) {
                self.other_values(column.name, *party, levels, &all);
                continue;
            }
            all.extend(levels.iter().filter(|level| !known.contains(&meaning(level))).cloned());
        }
        all.sort_by(|a, b| crate::table::natural_order(a, b));
        ColumnKind::Category { levels: all }
    }

    fn range(&mut self, column: &CommonColumn<'_>) -> Option<ColumnKind> {
        let of = |kind: &ColumnKind| match kind {
            ColumnKind::Numeric { offset, scale_log2 } => {
                Some((Quantity::Number, *offset, *scale_log2, Missing::Refused))
            }
            ColumnKind::Measure { of, offset, scale_log2, missing } => {
                Some((*of, *offset, *scale_log2, *missing))
            }
            _ => None,
        };
        let all: Vec<_> =
            column.own.iter().filter_map(|(party, kind)| Some((*party, of(kind)?))).collect();
        let (first, (quantity, ..)) = all.first().copied()?;
        if let Some((party, _)) = all.iter().find(|(_, (of, ..))| *of != quantity) {
            let what = format!(
                "it holds dates in one file and numbers in another; compare this file with the file of {}",
                self.names[first]
            );
            self.conflict(column.name, &[*party], what, ignore_line(column.name));
            return None;
        }
        let scales: Vec<(usize, i16)> =
            column.own.iter().filter_map(|(party, kind)| Some((*party, scale_of(kind)?))).collect();
        let usual = usual_of(scales.iter().map(|(_, scale)| *scale));
        let mut alike = true;
        for (party, scale) in scales {
            let settled = self.files[party].1.unit(column.name).is_some();
            if (scale - usual).abs() >= OTHER_UNIT && !settled {
                self.other_unit(column.name, party, scale, usual);
                alike = false;
            }
        }
        if !alike {
            return None;
        }
        let ends = |(_, (_, offset, scale, _)): &(usize, (Quantity, f64, i16, Missing))| {
            let half = 2f64.powi((*scale).into());
            (offset - half, offset + half)
        };
        let (low, high) = all
            .iter()
            .map(ends)
            .fold((f64::MAX, f64::MIN), |all, own| (all.0.min(own.0), all.1.max(own.1)));
        let first = all.first().map(|(_, (_, offset, scale, _))| (*offset, *scale));
        let is_one = all.iter().all(|(_, (_, offset, scale, _))| Some((*offset, *scale)) == first);
        let (offset, scale_log2) =
            first.filter(|_| is_one).unwrap_or_else(|| round_range(low, high));
        let missing = all.iter().map(|(_, (.., missing))| *missing);
        let missing = missing.max_by_key(|missing| match missing {
            Missing::Refused => 0,
            Missing::Centre => 1,
            Missing::Marked => 2,
        })?;
        Some(match (quantity, missing) {
            (Quantity::Number, Missing::Refused) => ColumnKind::Numeric { offset, scale_log2 },
            (of, missing) => ColumnKind::Measure { of, offset, scale_log2, missing },
        })
    }
}

/// How large numbers get, as a power of two; nothing where all are 0, which tells of no unit.
fn scale_of(kind: &ColumnKind) -> Option<i16> {
    match kind {
        ColumnKind::Numeric { offset, scale_log2 }
        | ColumnKind::Measure { offset, scale_log2, .. } => {
            let scale = power_above(offset.abs() + 2f64.powi((*scale_log2).into()));
            Some(scale).filter(|scale| *scale > power_above(0.0))
        }
        _ => None,
    }
}

/// The lower middle of some scales.
fn usual_of(scales: impl Iterator<Item = i16>) -> i16 {
    let mut scales: Vec<i16> = scales.collect();
    scales.sort_unstable();
    scales.get(scales.len().saturating_sub(1) / 2).copied().unwrap_or(0)
}

fn levels_of<'a>(kinds: impl Iterator<Item = &'a ColumnKind>) -> Vec<String> {
    let levels = |kind: &'a ColumnKind| match kind {
        ColumnKind::Category { levels } => levels.as_slice(),
        _ => &[],
    };
    let mut seen = BTreeSet::new();
    kinds.flat_map(levels).filter(|level| seen.insert(*level)).cloned().collect()
}

/// The texts of a column at each party.
fn values_of<'a>(own: impl Iterator<Item = &'a [String]>) -> Vec<(usize, Vec<String>)> {
    own.map(<[String]>::to_vec).enumerate().collect()
}

/// Whether the levels of a party may be other words for those of the others, of which it has none: they are as many, and few,
/// or most are short for one of them. Others are regions, branches and the like, of which each party has its own.
fn may_be_other_words(own: &[String], others: &[String]) -> bool {
    let is_few = (2..=MOST_TRANSLATED).contains(&own.len()) && own.len() == others.len();
    let paired = own.iter().filter(|text| counterpart(text, own, others).is_some()).count();
    is_few || own.len() > 1 && paired * 2 > own.len()
}

/// The one text of the job that is short for an own text or the other way round, if no other pair is as likely.
fn counterpart<'a>(text: &str, own: &[String], job: &'a [String]) -> Option<&'a String> {
    let alike = |a: &str, b: &str| {
        let (a, b) = (folded(a), folded(b));
        a.starts_with(&b) || b.starts_with(&a)
    };
    let mut theirs = job.iter().filter(|other| alike(text, other));
    let only = theirs.next().filter(|_| theirs.next().is_none())?;
    (own.iter().filter(|other| alike(other, only)).count() == 1).then_some(only)
}

/// Levels without what people write differently.
fn keys(levels: &[String]) -> BTreeSet<String> {
    levels.iter().map(|level| meaning(level)).collect()
}

const fn is_category(kind: &ColumnKind) -> bool {
    matches!(kind, ColumnKind::Category { .. })
}

// Lines of dotted keys can be added one after the other.
fn rename_line(own: &str, job: &str) -> String {
    format!("rename.{} = {job:?}", key(own))
}

fn ignore_line(column: &str) -> String {
    format!("ignore.{} = true", key(column))
}

/// Each own text with its counterpart in the job, as far as there is one.
pub(super) fn values_line(column: &str, own: &[String], job: &[String]) -> String {
    let pair = |text: &String| {
        let job = counterpart(text, own, job).map_or(OPEN, String::as_str);
        format!("{} = {job:?}", key(text))
    };
    let pairs: Vec<String> = own.iter().map(pair).collect();
    format!("values.{} = {{ {} }}", key(column), pairs.join(", "))
}

/// Returns the line that maps the two classes of `file` to the job's `classes`, if both sides name their positive class.
fn classes_line(
    target: &str,
    file: &PartySchema,
    files: &[PartySchema],
    classes: &[String],
) -> Option<String> {
    let split = |classes: &[String], positive: &str| match classes {
        [a, b] if meaning(b) == meaning(positive) => Some([a.clone(), b.clone()]),
        [a, b] if meaning(a) == meaning(positive) => Some([b.clone(), a.clone()]),
        _ => None,
    };
    let own = split(&file.classes, file.positive.as_deref()?)?;
    let others = files.iter().filter(|other| !core::ptr::eq(*other, file));
    let mut named = others.filter_map(|other| split(classes, other.positive.as_deref()?));
    let job = named.next()?;
    // A wrong suggestion would swap the labels of a party.
    let is_crossed = meaning(&own[0]) == meaning(&job[1]) || meaning(&own[1]) == meaning(&job[0]);
    if is_crossed || named.any(|other| other != job) {
        return None;
    }
    let pairs = own.iter().zip(&job).filter(|(own, job)| meaning(own) != meaning(job));
    let pairs: Vec<String> = pairs.map(|(own, job)| format!("{} = {job:?}", key(own))).collect();
    Some(format!("values.{} = {{ {} }}", key(target), pairs.join(", ")))
}

/// Few of the texts.
fn shown(texts: &[String]) -> String {
    let few: Vec<&str> = texts.iter().take(MOST_SHOWN).map(String::as_str).collect();
    let more = if texts.len() > few.len() { ", ..." } else { "" };
    few.join(", ") + more
}
