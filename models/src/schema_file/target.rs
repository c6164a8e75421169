//! Joins the targets of several schema files: their classes, or the range of a number.

use quorate_protocols::internal::centre_range;
use quorate_protocols::text::quote;

use super::PartySchema;
use super::agreement::{OPEN, SchemaJoin, find_commonest, keys, rename_line};
use crate::remark::{Remark, RemarkKind};
use crate::rows::positive::{PositiveClass, choose_positive};
use crate::table::{meaning, name_key, natural_order, number};
use crate::words::{key, swap_line};

impl SchemaJoin<'_> {
    /// Returns the target's name, as most parties have it.
    pub(super) fn join_target_names(&mut self, files: &[PartySchema]) -> String {
        let names: Vec<&String> = files.iter().filter_map(|file| file.target.as_ref()).collect();
        let Some(&target) = find_commonest(&names, |name| name_key(name)) else {
            let all: Vec<usize> = (0..files.len()).collect();
            let line = "quorate schema infer FILE --target COLUMN".to_owned();
            self.conflict("the target", &all, "no file names a column to predict".to_owned(), line);
            return String::new();
        };
        for (party, file) in files.iter().enumerate() {
            match &file.target {
                Some(own) if name_key(own) == name_key(target) => {}
                Some(own) => {
                    let what = format!("the target is called {own:?} in this file");
                    self.conflict(target, &[party], what, rename_line(own, target));
                }
                None => {
                    let what = "the file has no target".to_owned();
                    let line = format!("quorate schema infer FILE --target {target}");
                    self.conflict(target, &[party], what, line);
                }
            }
        }
        target.clone()
    }

    /// Returns the range that holds all parties' values, if any party's target is a number.
    pub(super) fn join_target_ranges(
        &mut self,
        target: &str,
        files: &[PartySchema],
    ) -> Option<[f64; 2]> {
        let widen = |[min, max]: [f64; 2], [low, high]: [f64; 2]| [min.min(low), max.max(high)];
        let ranges = self.files.iter().filter_map(|(_, document)| document.convert_target_range());
        let mut ends = ranges.reduce(widen)?;
        for (party, file) in files.iter().enumerate() {
            // A small table can have so few distinct amounts that they look like classes.
            let values: Option<Vec<f64>> = file.classes.iter().map(|class| number(class)).collect();
            match values.filter(|values| values.len() != 2) {
                Some(values) => ends = values.into_iter().map(|value| [value; 2]).fold(ends, widen),
                None => {
                    let what =
                        "the target has classes in this file, but is a number in others".to_owned();
                    let line = format!(
                        "target_range = {{ min = {OPEN}, max = {OPEN} }}  # if it is a number here too"
                    );
                    self.conflict(target, &[party], what, line);
                }
            }
        }
        for (name, document) in self.files {
            if let Some(line) = document.find_target_line(centre_range(ends)) {
                self.notes.push(Remark::note(format!(
                    "the agreed range of {target} differs from that of {name}. To take part under a stored policy, it must set \
                     this in its schema file: {line}"
                )));
            }
        }
        Some(ends)
    }

    /// Returns the classes of all parties, with the positive one last.
    pub(super) fn join_classes(&mut self, target: &str, files: &[PartySchema]) -> Vec<String> {
        let mut lists: Vec<&Vec<String>> = files.iter().map(|file| &file.classes).collect();
        if lists.iter().any(|classes| classes.len() > 1) {
            lists.retain(|classes| classes.len() > 1);
        }
        let usual = find_commonest(&lists, |classes| keys(classes));
        let mut classes = usual.map_or_else(Vec::new, |classes| (*classes).clone());
        let are_pairs = files.iter().all(|file| file.classes.len() <= 2);
        for (party, file) in files.iter().enumerate() {
            let (written, known) = (&self.files[party].1.file.classes, keys(&classes));
            let more = file.classes.iter().filter(|class| !known.contains(&meaning(class)));
            let more: Vec<String> = more.cloned().collect();
            let open = written.iter().map(|class| format!("{} = {OPEN:?}", key(class)));
            let open =
                format!("values.{} = {{ {} }}", key(target), Vec::from_iter(open).join(", "));
            // A party may lack a class, and of several classes have one that others lack; but where all
            // know two, a third is another word for one of them.
            let is_foreign =
                known.len() + more.len() > 2 && (are_pairs || more.len() == file.classes.len());
            if keys(written).len() > 1 && keys(&file.classes).len() == 1 {
                let what = format!(
                    "its `values` line turns the classes {} into the single class {}",
                    written.join(", "),
                    file.classes.join(", ")
                );
                self.conflict(target, &[party], what, open + "  # in place of the present line");
            } else if is_foreign && !more.is_empty() {
                let what = format!(
                    "the target has the values {} in this file, but {} in the other files",
                    file.classes.join(", "),
                    classes.join(", ")
                );
                // A value that both sides have can mean opposite things, as 1 does beside 0 and beside 2.
                let line = classes_line(target, file, files, &classes)
                    .filter(|_| keys(written) == keys(&file.classes));
                self.conflict(target, &[party], what, line.unwrap_or(open));
            } else {
                classes.extend(more);
            }
        }
        classes.sort_by(|a, b| natural_order(a, b));
        if classes.len() > 2 && self.conflicts.is_empty() {
            let own = files.iter().map(|file| file.classes.as_slice());
            self.doubt_lone_texts(target, &own.enumerate().collect::<Vec<_>>());
        }
        if self.conflicts.iter().all(|conflict| conflict.column != target) {
            self.positive(target, &mut classes, files);
        }
        if classes.len() < 2 && self.conflicts.is_empty() {
            let all: Vec<usize> = (0..files.len()).collect();
            let what =
                format!("the files contain only one value of the target: {}", classes.join(", "));
            let line = "# one party must have 10 rows of another class".to_owned();
            self.conflict(target, &all, what, line);
        }
        classes
    }

    /// Puts the class to find last: the one that most files name.
    fn positive(&mut self, target: &str, classes: &mut [String], files: &[PartySchema]) {
        if classes.len() != 2 {
            return;
        }
        let is_named = |party: &usize| self.files[*party].1.file.positive.is_some();
        let mut voters: Vec<usize> = (0..files.len()).filter(is_named).collect();
        if voters.is_empty() {
            voters = (0..files.len()).collect();
        }
        let vote = |party: &usize| files[*party].positive.as_deref().map(meaning);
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
                    return self.warnings.push(Remark::warning(note));
                }
                self.notes.push(Remark::note(note).about(RemarkKind::PositiveClass, target));
            }
            Err(error) => {
                let line =
                    format!("positive = {}", quote(classes.last().map_or("", String::as_str)));
                self.conflict(target, &[*party], error.to_string(), line);
            }
            Ok(None) => {}
        }
    }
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
    let pairs: Vec<String> =
        pairs.map(|(own, job)| format!("{} = {}", key(own), quote(job))).collect();
    Some(format!("values.{} = {{ {} }}", key(target), pairs.join(", ")))
}
