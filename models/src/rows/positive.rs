//! Which of two classes a job looks for.
//!
//! Models, figures and alerts take the last of two classes as the positive one. [`choose_positive`] decides which class comes
//! last, for every path from a table to a job. A finished model keeps its order.
//!
//! The key `positive` decides first. Next comes the only class whose name is a word for a case, without a negation, or `1`
//! beside `0` or `-1`. Otherwise an inferred schema takes the rarer class, and a job file the last one.

use std::fmt;

use quorate_protocols::text::quote;
use quorate_protocols::workload::Schema;

use crate::error::LearnError;
use crate::remark::{Remark, RemarkKind};
use crate::table::{Cell, LevelIndex, folded, list_names, number};
use crate::words::{figure, swap_line};

/// Words for a case that a job looks for.
const CASE_WORDS: [&str; 40] = [
    "yes",
    "y",
    "true",
    "t",
    "ja",
    "j",
    "oui",
    "si",
    "sí",
    "sì",
    "sim",
    "tak",
    "positive",
    "pos",
    "fraud",
    "frauds",
    "fraudulent",
    "fraude",
    "frode",
    "betrug",
    "scam",
    "default",
    "defaults",
    "defaulted",
    "defaulter",
    "ausfall",
    "bad",
    "chargeback",
    "delinquent",
    "insolvent",
    "bankrupt",
    "suspicious",
    "anomaly",
    "anomalous",
    "illicit",
    "attack",
    "malicious",
    "churn",
    "churned",
    "abuse",
];

/// Words that turn the meaning of the others round.
const NEGATIONS: [&str; 10] =
    ["no", "not", "non", "never", "nicht", "kein", "keine", "ohne", "without", "sans"];

/// Share of the rows from which the class to find is so frequent that a table may write its labels the other way round.
const MOST_ROWS: f64 = 2.0 / 3.0;

/// The class that a job looks for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PositiveClass {
    /// Its name.
    pub class: String,
    /// The other one.
    pub other: String,
    /// Whether nothing names it, so that the default holds.
    pub is_default: bool,
}

impl fmt::Display for PositiveClass {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { class, other, is_default } = self;
        write!(f, "{class:?} is the positive class")?;
        if *is_default {
            write!(f, " by default; to use {other:?}, set positive = {}", quote(other))?;
        }
        Ok(())
    }
}

/// Puts the class to find behind the other one, and returns it; `None` unless there are two classes.
///
/// It is the class that is `named`. Without a name it is the class whose text means fraud, default or yes, else the one with
/// fewer `rows`, which are those of each class as far as they are known, else the last.
///
/// # Errors
/// [`LearnError::Data`] when the class that is named is none of two.
pub fn choose_positive(
    classes: &mut [String],
    named: Option<&str>,
    rows: &[usize],
) -> Result<Option<PositiveClass>, LearnError> {
    let named = named.map(|name| {
        let place = classes.iter().position(|class| folded(class) == folded(name));
        let place = place.or_else(|| Some(LevelIndex::new(classes).find(Cell::Text(name))? as usize));
        place.filter(|_| classes.len() == 2).ok_or_else(|| {
            let classes = list_names(classes);
            LearnError::Data(format!(
                "positive is {name:?}, but it must name one of exactly two classes; the target has {classes}"
            ))
        })
    });
    let named = named.transpose()?;
    let [first, second] = classes else { return Ok(None) };
    let is_first = match (named, is_case(first, second), is_case(second, first)) {
        (Some(place), ..) => place == 0,
        (None, true, false) => true,
        (None, false, true) => false,
        (None, ..) => matches!(rows, [first, second] if first < second),
    };
    if is_first {
        std::mem::swap(first, second);
    }
    let (class, other) = (second.clone(), first.clone());
    Ok(Some(PositiveClass { class, other, is_default: named.is_none() }))
}

/// Whether a class means that there is a case to find, beside another one.
fn is_case(class: &str, other: &str) -> bool {
    if let Some(value) = number(class) {
        // 1 beside 0 or -1; but 1 and 2 are codes.
        return value > 0.0 && number(other).is_some_and(|other| other <= 0.0);
    }
    let text = folded(class);
    let has = |words: &[&str]| {
        text.split(|c: char| !c.is_alphanumeric()).any(|word| words.contains(&word))
    };
    has(&CASE_WORDS) && !has(&NEGATIONS)
}

/// Returns what to ask the owner of so many rows of each class, if most of them are of the class to find: in nearly all tables
/// that class is the rarer one. So too if many rows have none of it.
pub(crate) fn doubt_labels(schema: &Schema, [others, cases]: [u64; 2]) -> Option<Remark> {
    let [other, class] = schema.classes.as_slice() else { return None };
    let target = &schema.target;
    if cases == 0 && others >= 1000 {
        let what = format!(
            "none of {others} rows is of class {class:?}; check that the labels are complete"
        );
        return Some(Remark::of_column(RemarkKind::NoPositiveRows, target, &what));
    }
    let share = cases as f64 / (others + cases).max(1) as f64;
    // A small table passes the limit by chance, so three standard errors are allowed.
    let chance = 3.0 * (MOST_ROWS * (1.0 - MOST_ROWS) / (others + cases).max(1) as f64).sqrt();
    (share > MOST_ROWS + chance).then(|| {
        let what = format!(
            "{} % of the rows are of class {class:?}, which is the positive class. If your table \
             has the classes swapped, add this line to your schema file, replacing any line with \
             the same key: {}",
            figure(100.0 * share),
            swap_line(target, class, other)
        );
        Remark::of_column(RemarkKind::MostlyPositiveRows, target, &what)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_class_to_find_is_named_or_means_a_case_or_is_rarer() {
        let found = |classes: [&str; 2], named, rows: &[usize]| {
            let mut classes = classes.map(str::to_owned);
            let found = choose_positive(&mut classes, named, rows).unwrap().unwrap();
            assert_eq!(classes, [found.other, found.class.clone()]);
            found.class
        };
        for (case, other) in [
            ("fraud", "ok"),
            ("Fraud", "not fraud"),
            ("default", "paid"),
            ("yes", "no"),
            ("TRUE", "FALSE"),
            ("1", "0"),
            ("1", "-1"),
            ("bad", "good"),
        ] {
            // However many rows they have.
            for rows in [&[9, 1][..], &[1, 9], &[]] {
                assert_eq!(found([case, other], None, rows), case);
                assert_eq!(found([other, case], None, rows), case);
                assert_eq!(found([other, case], Some(other), rows), other);
            }
        }
        assert_eq!(found(["1", "2"], None, &[3, 7]), "1");
        assert_eq!(found(["1", "2"], None, &[7, 3]), "2");
        assert_eq!(found(["b", "a"], None, &[]), "a");
        let classes =
            |names: &[&str]| names.iter().map(|&name| name.to_owned()).collect::<Vec<_>>();
        assert_eq!(choose_positive(&mut classes(&["a", "b", "yes"]), None, &[]).unwrap(), None);
        for wrong in [&["a", "b"][..], &["a", "b", "yes"], &["yes"]] {
            let found = choose_positive(&mut classes(wrong), Some("yes"), &[]);
            assert!(found.unwrap_err().to_string().contains("positive is \"yes\""));
        }
    }
}
