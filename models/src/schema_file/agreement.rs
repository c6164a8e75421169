//! Joins the schema files of several parties, and suggests the line that settles each conflict or
//! doubt.
//!
//! Different classes, declared units or types are conflicts, and so is a column that a party seems to have under another name.
//! Typical values that differ by a factor of 5, zones at only some parties, and levels that may be spelled differently are
//! doubts. If one party has no times at all, the derived hour and weekday are dropped.

use std::collections::{BTreeMap, BTreeSet};

use quorate_protocols::internal::{Clock, ColumnTraits, Sign, round_range};
use quorate_protocols::text::quote;
use quorate_protocols::workload::{
    Column, ColumnKind, ColumnRole, MAX_LEVELS, Missing, Quantity, Schema,
};

use super::inference::identifiers::IdentifierKind;
use super::ranges::lacks_range;
use super::{AgreedSchema, Conflict, PartySchema, SchemaDocument, lacks_levels};
use crate::remark::{Remark, RemarkKind, into_texts};
use crate::rows::units::FEW_LEVELS;
use crate::table::{TimePart, folded, identify_level, meaning, name_key, natural_order};
use crate::words::key;

/// Levels up to which a category of a party may be one of the others in other words, such as `M`
/// and `F`.
const MOST_TRANSLATED: usize = 4;

/// Texts of a list that a message shows.
const MOST_SHOWN: usize = 6;

/// Stands in a suggested line where only its reader knows the text.
pub(super) const OPEN: &str = "...";

/// The outcome of joining the schema files of several parties.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct SchemaCheck {
    /// The joint schema, with all levels and the widest ranges, or everything that is surely wrong.
    pub agreed: Result<SchemaDocument, Vec<Conflict>>,
    /// What may be wrong, and what the joint schema leaves out.
    pub warnings: Vec<String>,
    /// What was decided.
    pub notes: Vec<String>,
}

/// A column of one party, with the job's levels and unit.
#[derive(Clone, Copy)]
pub(super) struct PartyColumn<'a> {
    pub(super) party: usize,
    pub(super) kind: &'a ColumnKind,
    pub(super) traits: ColumnTraits,
}

/// One column at the parties that have it.
#[derive(Clone)]
pub(super) struct CommonColumn<'a> {
    pub(super) name: &'a str,
    pub(super) own: Vec<PartyColumn<'a>>,
}

impl CommonColumn<'_> {
    fn is_held_by(&self, party: usize) -> bool {
        self.own.iter().any(|own| own.party == party)
    }

    /// Returns the column at the parties that know its range or its levels, unless none does.
    fn without_open_numbers(&self) -> Self {
        let mut stated = self.clone();
        if self.own.iter().any(|own| !lacks_range(own.kind) && !lacks_levels(own.kind)) {
            stated.own.retain(|own| !lacks_range(own.kind));
        }
        stated
    }

    fn join_traits(&self) -> ColumnTraits {
        let all_traits = || self.own.iter().map(|party| party.traits);
        let first_clock = all_traits().next().and_then(|traits| traits.clock);
        let first_sign = all_traits().next().and_then(|traits| traits.find_sign());
        ColumnTraits {
            usual_sign: first_sign
                .filter(|_| all_traits().all(|own| own.find_sign() == first_sign)),
            gaps: self.find_most_gaps(),
            starts_at_0: all_traits().all(|traits| traits.starts_at_0),
            ends_at_0: all_traits().all(|traits| traits.ends_at_0),
            typical: self.find_typical_size(),
            clock: first_clock.filter(|_| all_traits().all(|traits| traits.clock == first_clock)),
        }
    }

    /// Returns the median of the parties' typical sizes, if at least half of the parties state one.
    fn find_typical_size(&self) -> Option<f64> {
        let mut sizes = Vec::from_iter(self.own.iter().filter_map(|party| party.traits.typical));
        sizes.sort_by(f64::total_cmp);
        sizes.get(sizes.len() / 2).copied().filter(|_| 2 * sizes.len() >= self.own.len())
    }

    /// Returns the largest share of gaps at any party, if all of them state theirs.
    fn find_most_gaps(&self) -> Option<f64> {
        let is_complete = |own: &PartyColumn<'_>| matches!(own.kind, ColumnKind::Numeric { .. });
        if self.own.iter().all(is_complete) {
            return None;
        }
        let shares = self.own.iter().map(|own| own.traits.gaps.or(is_complete(own).then_some(0.0)));
        shares.collect::<Option<Vec<f64>>>()?.into_iter().reduce(f64::max)
    }

    /// Returns whether inference derived this column from timestamps.
    fn is_derived(&self) -> bool {
        TimePart::split(self.name)
            .is_some_and(|(_, part)| self.own.iter().any(|own| part.is_inferred_kind(own.kind)))
    }
}

/// Columns that only one party has, by party and by whether they are categories. Each can be a
/// missing one under another name.
type LoneColumns<'a, 'c> = BTreeMap<(usize, bool), Vec<&'a CommonColumn<'c>>>;

/// Joins the files of several parties: all levels, the widest ranges. The notes include the
/// [warnings](SchemaCheck::warnings).
///
/// # Errors
/// What contradicts, with the lines that settle it.
pub fn agree_on(files: &[(String, PartySchema)]) -> Result<AgreedSchema, Vec<Conflict>> {
    let files: Vec<_> =
        files.iter().map(|(name, file)| (name.clone(), file.clone().into())).collect();
    let SchemaCheck { agreed, warnings, notes } = SchemaDocument::join(&files);
    let PartySchema { columns, target, classes, .. } = agreed?.file;
    let schema = Schema { columns, target: target.unwrap_or_default(), classes };
    Ok(AgreedSchema { schema, notes: [notes, warnings].concat() })
}

impl SchemaDocument {
    /// Joins the files of several parties, each with its party's name.
    #[must_use]
    pub fn join(files: &[(String, Self)]) -> SchemaCheck {
        let JoinedSchemas { agreed, warnings, notes } = join_schema_files(files);
        SchemaCheck { agreed, warnings: into_texts(warnings), notes: into_texts(notes) }
    }

    /// Returns the typical size of each input that states one, by the job's name and in its unit.
    pub(crate) fn list_typical_sizes(&self) -> BTreeMap<String, f64> {
        let inputs = self.adapt_inputs().into_iter();
        inputs.filter_map(|(column, traits)| Some((column.name, traits.typical?))).collect()
    }

    /// Returns whether the times behind each derived input have a zone, as far as the file says.
    #[doc(hidden)]
    #[must_use]
    pub fn list_zoned_times(&self) -> BTreeMap<String, bool> {
        let inputs = self.adapt_inputs().into_iter();
        inputs
            .filter_map(|(column, traits)| Some((column.name, traits.clock? == Clock::Zoned)))
            .collect()
    }

    /// Returns the inputs with the job's names, levels and units.
    pub(crate) fn adapt_inputs(&self) -> Vec<(Column, ColumnTraits)> {
        let inputs = self.file.adapt_columns().filter(|(_, column)| column.role().is_none());
        let with_traits = |(own, column): (&str, Column)| {
            let mut traits = self.traits.get(own).copied().unwrap_or_default();
            let unit = self.file.unit(&column.name).unwrap_or(1.0);
            traits.typical = traits.typical.map(|size| size * unit.abs());
            let source = TimePart::split(&column.name).map(|(source, _)| name_key(source));
            if self.zones.keys().any(|zoned| Some(name_key(zoned)) == source) {
                traits.clock = Some(Clock::Zoned);
            }
            if unit < 0.0 {
                std::mem::swap(&mut traits.starts_at_0, &mut traits.ends_at_0);
                traits.usual_sign = traits.usual_sign.map(Sign::reverse);
            }
            (column, traits)
        };
        inputs.map(with_traits).collect()
    }
}

/// A [`SchemaCheck`] with typed remarks.
#[derive(Debug)]
pub struct JoinedSchemas {
    pub agreed: Result<SchemaDocument, Vec<Conflict>>,
    pub warnings: Vec<Remark>,
    pub notes: Vec<Remark>,
}

/// Implements [`SchemaDocument::join`].
#[must_use]
pub fn join_schema_files(files: &[(String, SchemaDocument)]) -> JoinedSchemas {
    let adapted: Vec<PartySchema> =
        files.iter().map(|(_, document)| document.file.adapted()).collect();
    let names: Vec<&str> = files.iter().map(|(name, _)| name.as_str()).collect();
    let (conflicts, warnings, notes) = Default::default();
    let states_typical =
        files.iter().map(|(_, own)| own.traits.values().any(|own| own.typical.is_some())).collect();
    let mut join = SchemaJoin { names: &names, files, states_typical, conflicts, warnings, notes };
    join.named_people(&adapted);
    let target = join.join_target_names(&adapted);
    let target_range = join.join_target_ranges(&target, &adapted);
    let classes = match target_range {
        Some(_) => Vec::new(),
        None => join.join_classes(&target, &adapted),
    };
    let (columns, traits) = join.join_columns();
    let mut schema = Schema { columns, target, classes };
    let named = schema.column_names();
    let unit_names =
        named.filter_map(|name| Some((name.clone(), join.join_unit_names(name)?))).collect();
    join_roles(&adapted, &mut schema);
    let agreed =
        SchemaDocument { target_range, unit_names, traits, ..PartySchema::from(schema).into() };
    let SchemaJoin { conflicts, warnings, notes, .. } = join;
    let agreed = if conflicts.is_empty() { Ok(agreed) } else { Err(conflicts) };
    JoinedSchemas { agreed, warnings, notes }
}

/// Adds the roles that any party declares. A weight gets the largest bounds.
fn join_roles(files: &[PartySchema], schema: &mut Schema) {
    for column in files.iter().flat_map(|file| &file.columns) {
        let Some(role) = column.role() else { continue };
        let weight = schema.columns.iter_mut().find_map(|known| match &mut known.kind {
            ColumnKind::Role(ColumnRole::Weight(bounds)) if known.name == column.name => {
                Some(bounds)
            }
            _ => None,
        });
        match (weight, role) {
            (Some(all), ColumnRole::Weight(own)) => {
                let positive =
                    all.max_positive.unwrap_or(all.max).max(own.max_positive.unwrap_or(own.max));
                all.max = all.max.max(own.max);
                all.max_positive = (positive < all.max).then_some(positive);
            }
            _ => schema.add_role(&column.name, *role),
        }
    }
}

/// Returns the item whose key is the most frequent, and of several such items the first.
pub(super) fn find_commonest<T, K: PartialEq>(items: &[T], key: impl Fn(&T) -> K) -> Option<&T> {
    let keys: Vec<K> = items.iter().map(key).collect();
    let count = |key: &K| keys.iter().filter(|other| *other == key).count();
    items.iter().zip(&keys).rev().max_by_key(|(_, key)| count(key)).map(|(item, _)| item)
}

pub(super) struct SchemaJoin<'a> {
    pub(super) names: &'a [&'a str],
    pub(super) files: &'a [(String, SchemaDocument)],
    /// Whether each file has any `typical` value.
    pub(super) states_typical: Vec<bool>,
    pub(super) conflicts: Vec<Conflict>,
    pub(super) warnings: Vec<Remark>,
    pub(super) notes: Vec<Remark>,
}

impl SchemaJoin<'_> {
    pub(super) fn conflict(&mut self, column: &str, parties: &[usize], what: String, line: String) {
        let parties = parties.iter().map(|party| self.names[*party].to_owned()).collect();
        self.conflicts.push(Conflict { column: column.to_owned(), parties, what, line });
    }

    /// Warns of what may be wrong at a party, with the line that would settle it.
    pub(super) fn doubt(
        &mut self,
        kind: RemarkKind,
        column: &str,
        party: usize,
        what: &str,
        line: &str,
    ) {
        let name = self.names[party];
        let text = format!("{name}: column {column}: {what}\n  if so, add to {name}.toml: {line}");
        self.warnings.push(Remark::warning(text).about(kind, column));
    }

    /// Returns the inputs that all parties have, and their traits.
    fn join_columns(&mut self) -> (Vec<Column>, BTreeMap<String, ColumnTraits>) {
        let inputs: Vec<_> = self.files.iter().map(|(_, own)| own.adapt_inputs()).collect();
        let (mut columns, mut places) = (Vec::<CommonColumn<'_>>::new(), BTreeMap::new());
        let names = inputs.iter().map(|inputs| inputs.iter().map(|(column, _)| &column.name));
        let listed_apart = find_listed_apart(names, name_key);
        for (party, inputs) in inputs.iter().enumerate() {
            for (Column { name, kind }, traits) in inputs {
                let own = PartyColumn { party, kind, traits: *traits };
                let key = Some(name_key(name)).filter(|key| !listed_apart.contains(key));
                let place =
                    *places.entry(key.unwrap_or_else(|| name.clone())).or_insert(columns.len());
                match columns.get_mut(place) {
                    Some(column) => column.own.push(own),
                    None => columns.push(CommonColumn { name, own: vec![own] }),
                }
            }
        }
        let parties = self.names.len();
        let (partial, columns): (Vec<_>, Vec<_>) = columns.into_iter().partition(|column| {
            column.is_derived() && !(0..parties).all(|party| column.is_held_by(party))
        });
        self.note_partial_times(&partial);
        self.compare_clocks(&columns);
        // Columns that most parties have set the names; of two halves that with the first party.
        let (usual, others): (Vec<_>, Vec<_>) = columns
            .iter()
            .partition(|column| column.own.len() * 2 + usize::from(column.is_held_by(0)) > parties);
        let mut lone = LoneColumns::new();
        for column in &others {
            if let [own] = column.own.as_slice()
                && !lacks_levels(own.kind)
            {
                lone.entry((own.party, is_category(own.kind))).or_default().push(column);
            }
        }
        let (mut joined, mut traits, mut renamed) = (Vec::new(), BTreeMap::new(), BTreeSet::new());
        for column in usual {
            let Some(column) = self.complete(column, &mut lone, &mut renamed) else { continue };
            let stated = column.without_open_numbers();
            let Some(kind) = self.kind(&stated) else { continue };
            let gaps = column.find_most_gaps();
            // A party without a range may have the most gaps.
            let kind = match kind {
                ColumnKind::Numeric { offset, scale_log2 } if gaps.is_some_and(|own| own > 0.0) => {
                    let of = Quantity::Number;
                    ColumnKind::Measure { of, offset, scale_log2, missing: Missing::Marked }
                }
                kind => kind,
            };
            traits.insert(column.name.to_owned(), column.join_traits());
            joined.push(Column { name: column.name.to_owned(), kind });
        }
        for column in others.into_iter().filter(|column| !renamed.contains(column.name)) {
            self.leave_out(column);
        }
        if joined.is_empty() && !columns.is_empty() && self.conflicts.is_empty() {
            let what = "the files have no usable column in common".to_owned();
            let line = rename_line(OPEN, OPEN);
            self.conflict("names", &Vec::from_iter(0..parties), what, line);
        }
        (joined, traits)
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

    /// Warns of a party that lists some texts in place of those on which all others agree: these may be two names for one value.
    ///
    /// Any other difference is usual, because a file lists no rare value.
    pub(super) fn doubt_lone_texts(&mut self, column: &str, lists: &[(usize, &[String])]) {
        let all_keys = Vec::from_iter(lists.iter().map(|(_, texts)| keys(texts)));
        let list_others = |texts: &[String], known: &BTreeSet<String>| {
            Vec::from_iter(texts.iter().filter(|text| !known.contains(&meaning(text))).cloned())
        };
        for (at, (party, texts)) in lists.iter().enumerate() {
            let mut others = (0..lists.len()).filter(|other| *other != at);
            let Some(usual) = others.next() else { return };
            if others.any(|other| all_keys[other] != all_keys[usual]) {
                continue;
            }
            let lone = list_others(texts, &all_keys[usual]);
            let lacking = list_others(lists[usual].1, &all_keys[at]);
            if lone.is_empty() || lacking.is_empty() {
                continue;
            }
            let name = self.names[*party];
            let what = format!(
                "only {name} lists {}, and only {name} does not list {}. Unless these values are rare, they may be other names \
                 for each other; if so, add a line values.{} = {{ ... }} to {name}.toml",
                shown(&lone),
                shown(&lacking),
                key(column)
            );
            self.warnings.push(Remark::of_column(RemarkKind::LoneValues, column, &what));
        }
    }

    /// Notes the derived columns that some parties lack, and suggests the `rename` lines that would
    /// keep them.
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
            self.warnings.push(Remark::warning(note));
        }
    }

    /// Returns a column that most parties have, with what the others probably call differently.
    /// Returns `None` if a party lacks it.
    fn complete<'c>(
        &mut self,
        column: &CommonColumn<'c>,
        lone: &mut LoneColumns<'_, 'c>,
        renamed: &mut BTreeSet<&'c str>,
    ) -> Option<CommonColumn<'c>> {
        let (mut whole, mut is_absent) = (column.clone(), false);
        for party in (0..self.names.len()).filter(|party| !column.is_held_by(*party)) {
            let what = "there is no such column".to_owned();
            let wanted = column.own.first().is_some_and(|own| is_category(own.kind));
            let lone = lone.entry((party, wanted)).or_default();
            match *lone.as_slice() {
                [own] => {
                    lone.clear();
                    renamed.insert(own.name);
                    whole.own.extend(&own.own);
                    let what = format!(
                        "{what}, but one named {}. If that is another column, `ignore` it instead",
                        own.name
                    );
                    self.conflict(column.name, &[party], what, rename_line(own.name, column.name));
                }
                [_, ..] => {
                    let names: Vec<String> =
                        lone.iter().take(MOST_SHOWN + 1).map(|own| own.name.to_owned()).collect();
                    let line = format!(
                        "{}  # replace {OPEN} with one of {}; if all are other columns, `ignore` them instead",
                        rename_line(OPEN, column.name),
                        shown(&names)
                    );
                    self.conflict(column.name, &[party], what, line);
                }
                [] => is_absent = true,
            }
        }
        if is_absent {
            self.leave_out(&whole);
        }
        (!is_absent).then_some(whole)
    }

    fn leave_out(&mut self, column: &CommonColumn<'_>) {
        let lacking = (0..self.names.len()).filter(|party| !column.is_held_by(*party));
        let names: Vec<&str> = lacking.map(|party| self.names[party]).collect();
        self.warnings.push(Remark::warning(format!(
            "column {} is left out, because it is missing from the schema of {}. If it has another \
             name there, add a `rename` line",
            column.name,
            names.join(", ")
        )));
    }

    /// The kind that holds what all parties have.
    fn kind(&mut self, column: &CommonColumn<'_>) -> Option<ColumnKind> {
        let kinds = || column.own.iter().map(|own| own.kind);
        if kinds().all(|kind| *kind == ColumnKind::Weekday) {
            return Some(ColumnKind::Weekday);
        }
        if kinds().all(is_category) {
            return self.levels(column).map(|levels| ColumnKind::Category { levels });
        }
        if kinds().all(|kind| matches!(kind, ColumnKind::Month { .. })) {
            return self.levels(column).map(|levels| ColumnKind::Month { levels });
        }
        // Beside numbers, `true` and `false` are 1 and 0.
        let is_truth = |level: &String| ["0", "1"].contains(&meaning(level).as_str());
        let texts = column.own.iter().filter(|own| !own.kind.levels().iter().all(is_truth));
        let texts: Vec<usize> = texts.map(|own| own.party).collect();
        if !texts.is_empty() {
            let what = "it contains text in this file, but numbers in the other files".to_owned();
            let line =
                format!("# or infer the others' files again with --categorical {}", column.name);
            self.conflict(column.name, &texts, what, line);
            return None;
        }
        self.compare_sizes(column);
        self.compare_signs(column);
        self.range(column)
    }

    /// Returns the levels of all parties, as far as a job has room for them.
    fn levels(&mut self, column: &CommonColumn<'_>) -> Option<Vec<String>> {
        let own: Vec<_> = column.own.iter().map(|own| (own.party, own.kind.levels())).collect();
        // Each level with the number of parties that list it, and its place in the first one's
        // list.
        let mut all: BTreeMap<String, (&String, usize, usize)> = BTreeMap::new();
        let listed_apart =
            find_listed_apart(own.iter().map(|(_, levels)| levels.iter()), identify_level);
        for (_, levels) in &own {
            for (place, level) in levels.iter().enumerate() {
                let key = Some(identify_level(level)).filter(|key| !listed_apart.contains(key));
                all.entry(key.unwrap_or_else(|| level.clone())).or_insert((level, 0, place)).1 += 1;
            }
        }
        let (name, count) = (column.name, all.len());
        if count == 0 {
            let text = format!("column {name} is left out, because no party lists a level");
            self.warnings.push(Remark::warning(text));
            return None;
        }
        if !self.doubt_spellings(name, &own) && count <= FEW_LEVELS {
            self.doubt_lone_texts(name, &own);
        }
        let mut all: Vec<_> = all.into_values().collect();
        if count > MAX_LEVELS {
            // Taking turns leaves every party's region some levels.
            all.sort_by_key(|(_, parties, place)| (usize::MAX - parties, *place));
            all.truncate(MAX_LEVELS);
            let what = format!(
                "the files list {count} levels, but a job allows {MAX_LEVELS}, so {} that the \
                 fewest parties list are left out and count as \"other\". To choose them yourself, \
                 delete levels from the files",
                count - MAX_LEVELS
            );
            self.warnings.push(Remark::of_column(RemarkKind::ExcessLevels, name, &what));
        }
        let mut levels: Vec<String> = all.into_iter().map(|(level, ..)| level.clone()).collect();
        levels.sort_by(|a, b| natural_order(a, b));
        Some(levels)
    }

    /// Warns of each party whose levels may be those of the others in other words, and returns
    /// whether there is one.
    fn doubt_spellings(&mut self, column: &str, own: &[(usize, &[String])]) -> bool {
        let Some((_, usual)) = find_commonest(own, |(_, levels)| keys(levels)) else {
            return false;
        };
        let (known, warnings) = (keys(usual), self.warnings.len());
        // If no two of several parties agree, each has its own regions or branches.
        let is_usual =
            own.len() == 2 || own.iter().filter(|(_, levels)| keys(levels) == known).count() > 1;
        for (party, levels) in own {
            if keys(levels).is_disjoint(&known)
                && !self.files[*party].1.file.has_values(column)
                && may_be_other_words(levels, usual, is_usual)
            {
                let what = format!(
                    "its values are {} in this file, but {} in other files. All are kept, but they may be other names for the \
                     same values",
                    shown(levels),
                    shown(usual)
                );
                self.doubt(
                    RemarkKind::OtherSpellings,
                    column,
                    *party,
                    &what,
                    &values_line(column, levels, usual),
                );
            }
        }
        self.warnings.len() > warnings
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
            column.own.iter().filter_map(|own| Some((own.party, of(own.kind)?))).collect();
        let (first, (quantity, ..)) = all.first().copied()?;
        if let Some((party, _)) = all.iter().find(|(_, (of, ..))| *of != quantity) {
            let what = format!(
                "it holds dates in one file and numbers in another; compare this file with the file of {}",
                self.names[first]
            );
            self.conflict(column.name, &[*party], what, ignore_line(column.name));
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

/// Whether the levels of a party may be other words for those of the others, of which it has none:
/// they are as many, and few, and the others' set `is_usual`; or most are short for one of them. Others are regions, branches and
/// the like, of which each party has its own.
fn may_be_other_words(own: &[String], others: &[String], is_usual: bool) -> bool {
    let is_few = (2..=MOST_TRANSLATED).contains(&own.len()) && own.len() == others.len();
    let paired = || own.iter().filter(|text| counterpart(text, own, others).is_some()).count();
    is_few && is_usual || (2..=FEW_LEVELS).contains(&own.len()) && paired() * 2 > own.len()
}

/// The one text of the job that is short for an own text or the other way round, if no other pair
/// is as likely.
fn counterpart<'a>(text: &str, own: &[String], job: &'a [String]) -> Option<&'a String> {
    let alike = |a: &str, b: &str| {
        let (a, b) = (folded(a), folded(b));
        a.starts_with(&b) || b.starts_with(&a)
    };
    let mut theirs = job.iter().filter(|other| alike(text, other));
    let only = theirs.next().filter(|_| theirs.next().is_none())?;
    (own.iter().filter(|other| alike(other, only)).count() == 1).then_some(only)
}

/// Returns the keys that several texts of one list have. Their owner means different things by those texts.
fn find_listed_apart<'a>(
    lists: impl Iterator<Item = impl Iterator<Item = &'a String>>,
    key: fn(&str) -> String,
) -> BTreeSet<String> {
    let mut shared = BTreeSet::new();
    for texts in lists {
        let mut seen = BTreeSet::new();
        shared.extend(texts.map(|text| key(text)).filter(|key| !seen.insert(key.clone())));
    }
    shared
}

/// Levels without what people write differently.
pub(super) fn keys(levels: &[String]) -> BTreeSet<String> {
    levels.iter().map(|level| identify_level(level)).collect()
}

const fn is_category(kind: &ColumnKind) -> bool {
    matches!(kind, ColumnKind::Category { .. })
}

// Lines of dotted keys can be added one after the other.
pub(super) fn rename_line(own: &str, job: &str) -> String {
    format!("rename.{} = {}", key(own), quote(job))
}

fn ignore_line(column: &str) -> String {
    format!("ignore.{} = true", key(column))
}

/// Each own text with its counterpart in the job, as far as there is one.
pub(super) fn values_line(column: &str, own: &[String], job: &[String]) -> String {
    let pair = |text: &String| {
        let job = counterpart(text, own, job).map_or(OPEN, String::as_str);
        format!("{} = {}", key(text), quote(job))
    };
    let pairs: Vec<String> = own.iter().map(pair).collect();
    format!("values.{} = {{ {} }}", key(column), pairs.join(", "))
}

/// Few of the texts.
fn shown(texts: &[String]) -> String {
    let few: Vec<&str> = texts.iter().take(MOST_SHOWN).map(String::as_str).collect();
    let more = if texts.len() > few.len() { ", ..." } else { "" };
    few.join(", ") + more
}
