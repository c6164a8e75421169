//! The evaluation that somebody asks for in a few words.

use quorate_protocols::workload::{
    Column, ColumnKind, ColumnPart, EvaluateSpec, Schema, ScoredModel, Workload,
};

use super::super::LearnError;
use super::super::held_out::Evaluation;
use super::super::model_document::ModelDocument;
use super::super::model_file::ModelFile;
use crate::table::{name_key, number, range};

/// By what rows are counted apart, as people write it: `region`; `channel=web,app` for a column that the model does not
/// have; `date=2026-04..2026-06` or `date=2026-06` for the months of a date; `age=18,30,60` for ranges of a number of the
/// model, and `age=18..30,30..60` for those of any other.
#[derive(Clone, Debug, Default)]
pub struct GroupingRule {
    /// Columns by whose values rows are counted apart.
    pub by: Vec<String>,
    /// Columns whose values are groups of people.
    pub groups: Vec<String>,
}

impl GroupingRule {
    /// An evaluation of a finished model.
    ///
    /// # Errors
    /// [`LearnError::Data`] when the model scores no tables, or a column has no known values.
    pub fn of_model(&self, model: &ModelFile) -> Result<Workload, LearnError> {
        self.of_known(model, model.evaluation())
    }

    /// As [`GroupingRule::of_model`], also for a model that continued from another.
    ///
    /// # Errors
    /// As [`GroupingRule::of_model`].
    pub fn of_document(&self, model: &ModelDocument) -> Result<Workload, LearnError> {
        self.of_known(model, model.evaluation())
    }

    fn of_known(
        &self,
        model: &ModelFile,
        known: Option<&Evaluation>,
    ) -> Result<Workload, LearnError> {
        let scored = ScoredModel::new(&model.workload, model.code, &model.state);
        let mut spec = EvaluateSpec::of_model(scored)?;
        let known = known.filter(|_| !model.workload.has_margins());
        spec.alert_at = known.and_then(usual_alert).unwrap_or(spec.alert_at);
        self.on(spec)
    }

    /// An evaluation of the scores that stand in a column of numbers.
    ///
    /// # Errors
    /// As [`GroupingRule::of_model`].
    pub fn of_scores(&self, schema: Schema, score: &str) -> Result<Workload, LearnError> {
        let workload = self.on(EvaluateSpec::of_scores(schema, Some(score.to_owned())))?;
        let mut columns = workload.schema().into_iter().flat_map(|schema| &schema.columns);
        let column = columns.find(|column| column.name == score);
        let reach = column.and_then(|column| match column.kind.parts().next() {
            Some(ColumnPart::Number { offset, scale_log2 }) => {
                Some(offset + 2f64.powi(scale_log2.into()))
            }
            _ => None,
        });
        if let Some(reach) = reach.filter(|reach| *reach > MOST_REACH) {
            return Err(LearnError::Data(format!(
                "column {score} reaches {reach}, but a probability is at most 1. If it is in percent, add \
                 units.{score:?} = 0.01 to each party's schema file, and check the files again"
            )));
        }
        Ok(workload)
    }

    fn on(&self, mut spec: EvaluateSpec) -> Result<Workload, LearnError> {
        let mut named = |all: &[String]| {
            all.iter().map(|text| column(&mut spec.schema, text)).collect::<Result<Vec<_>, _>>()
        };
        let (by, groups) = (named(&self.by)?, named(&self.groups)?);
        let workload = Workload::Evaluate(EvaluateSpec { by, groups, ..spec });
        workload.check()?;
        Ok(workload)
    }
}

/// How far the declared range of probabilities may reach: ranges are powers of two, and some of them begin at 0.
const MOST_REACH: f64 = 2.0;

/// Lets groups be compared by alerts from this probability on.
///
/// # Errors
/// [`LearnError::Workload`] when it is none.
pub fn deciding_at(mut workload: Workload, probability: f64) -> Result<Workload, LearnError> {
    if let Workload::Evaluate(spec) = &mut workload {
        spec.alert_at = probability;
    }
    workload.check()?;
    Ok(workload)
}

/// The probability from which there were as many alerts as cases among the rows that parties held out of the training.
fn usual_alert(Evaluation { alerts, .. }: &Evaluation) -> Option<f64> {
    let enough = alerts.iter().find(|bin| bin.precision <= bin.recall).or_else(|| alerts.last());
    enough.map(|bin| bin.probability.clamp(1e-6, 1.0 - 1e-6))
}

/// The levels that hold all numbers, with a new one from each of these texts on; `None` unless they are rising numbers. Numbers
/// that follow each other are codes.
fn ranges(values: &[&str]) -> Option<Vec<String>> {
    let numbers: Vec<f64> = values.iter().map(|text| number(text)).collect::<Option<_>>()?;
    let is_rising = numbers.windows(2).all(|pair| pair[0] < pair[1]);
    let is_code = numbers.len() > 1 && numbers.windows(2).all(|pair| pair[1] - pair[0] == 1.0);
    let ends = values.iter().skip(1).copied().chain([""]);
    let between = values.iter().zip(ends).map(|(from, to)| format!("{from}..{to}"));
    let below = format!("..{}", values.first()?);
    (is_rising && !is_code).then(|| [below].into_iter().chain(between).collect())
}

/// The name of a column, which is added to the schema if its values are given.
fn column(schema: &mut Schema, text: &str) -> Result<String, LearnError> {
    let is_number = |name: &str| {
        let key = name_key(name);
        let mut columns = schema.inputs().filter(|column| name_key(&column.name) == key);
        columns.any(|column| matches!(column.kind.parts().next(), Some(ColumnPart::Number { .. })))
    };
    let Some((name, values)) = text.split_once('=') else {
        if schema.category(text).is_some() {
            return Ok(text.to_owned());
        }
        if is_number(text) {
            return Err(LearnError::Data(format!(
                "column {text} is numeric; specify the values at which its groups begin, as in \"{text}=18,30,60\""
            )));
        }
        return Err(LearnError::Data(format!(
            "the model has no category {text:?}; list the values to count, as in \"{text}=A,B\", or the months of \
             a date, as in \"{text}=2026-04..2026-06\""
        )));
    };
    let name = name.trim().to_owned();
    let values: Vec<&str> = values.split(',').map(str::trim).collect();
    let kind = if values.iter().all(|value| month(value).is_some()) {
        ColumnKind::Month { levels: values.into_iter().map(str::to_owned).collect() }
    } else if let [value] = values.as_slice()
        && let Some((first, last)) = value.split_once("..")
        && range(value).is_none()
    {
        ColumnKind::Month { levels: months(first.trim(), last.trim())? }
    } else {
        let of_number = if is_number(&name) { ranges(&values) } else { None };
        let levels = of_number.unwrap_or_else(|| values.into_iter().map(str::to_owned).collect());
        ColumnKind::Category { levels }
    };
    schema.columns.push(Column { name: name.clone(), kind });
    Ok(name)
}

/// The number of a month that is written as 2026-05.
fn month(text: &str) -> Option<u32> {
    let (year, month) =
        text.split_once('-').filter(|(year, month)| (year.len(), month.len()) == (4, 2))?;
    let (year, month) = (year.parse::<u32>().ok()?, month.parse::<u32>().ok()?);
    (1..=12).contains(&month).then_some(year * 12 + month - 1)
}

/// All months from one to another, both written as 2026-05.
fn months(first: &str, last: &str) -> Result<Vec<String>, LearnError> {
    let range = month(first).zip(month(last)).filter(|(first, last)| first <= last);
    let (first, last) = range.ok_or_else(|| {
        let why = format!("{first}..{last} is not a range of months; write it as 2026-04..2026-06");
        LearnError::Data(why)
    })?;
    Ok((first..=last).map(|month| format!("{:04}-{:02}", month / 12, month % 12 + 1)).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_months_ranges_or_texts() {
        let numeric = ColumnKind::Numeric { offset: 0.0, scale_log2: 7 };
        let levels = |text: &str| {
            let columns = vec![Column { name: "age".into(), kind: numeric.clone() }];
            let classes = vec!["0".into(), "1".into()];
            let mut schema = Schema { columns, target: "fraud".into(), classes };
            column(&mut schema, text).map(|_| schema.columns.pop().unwrap().kind)
        };
        let texts = |texts: &[&str]| texts.iter().map(|&text| text.to_owned()).collect();
        for (text, months) in
            [("d=2026-06", &["2026-06"][..]), ("d=2026-05, 2026-07", &["2026-05", "2026-07"])]
        {
            assert_eq!(levels(text).unwrap(), ColumnKind::Month { levels: texts(months) });
        }
        for (text, found) in [
            ("age=18,30,60", &["..18", "18..30", "30..60", "60.."][..]),
            ("age=1,2,3", &["1", "2", "3"]),
            ("branch=18,30,60", &["18", "30", "60"]),
            ("branch=18..30,30..", &["18..30", "30.."]),
            ("branch=18..30", &["18..30"]),
            ("channel=web,app", &["web", "app"]),
        ] {
            assert_eq!(
                levels(text).unwrap(),
                ColumnKind::Category { levels: texts(found) },
                "{text}"
            );
        }
        assert!(levels("age").unwrap_err().to_string().contains("age=18,30,60"));
        assert!(levels("d=june..july").unwrap_err().to_string().contains("not a range of months"));
    }

    #[test]
    fn scores_in_percent_are_no_probabilities() {
        let schema = |scale_log2| {
            let kind = ColumnKind::Numeric { offset: 0.0, scale_log2 };
            let columns = vec![Column { name: "score".into(), kind }];
            Schema { columns, target: "fraud".into(), classes: vec!["0".into(), "1".into()] }
        };
        assert!(GroupingRule::default().of_scores(schema(0), "score").is_ok());
        let refused =
            GroupingRule::default().of_scores(schema(7), "score").unwrap_err().to_string();
        assert!(refused.contains("reaches 128") && refused.contains("= 0.01"), "{refused}");
    }

    #[test]
    fn months_are_counted_over_the_turn_of_a_year() {
        assert_eq!(
            months("2025-11", "2026-02").unwrap(),
            ["2025-11", "2025-12", "2026-01", "2026-02"]
        );
        for (first, last) in
            [("2026-02", "2025-11"), ("2026", "2027"), ("2026-13", "2026-14"), ("", "")]
        {
            assert!(months(first, last).is_err(), "{first} {last}");
        }
    }
}
