//! Finds the columns that alone give the answer away, as one does that is filled in after a case is known.

use std::collections::BTreeMap;

use quorate_protocols::workload::{ColumnPart, Schema};

use crate::rows::data::{Dataset, real_value};

/// Share of each class that a column's best rule may get wrong.
const MOST_WRONG: f64 = 0.01;
/// Rows of a class below which a perfect rule may be chance.
const LEAST_ROWS: usize = 20;
/// Rows from which a level predicts its own class. Rarer levels would only memorise their rows.
const LEAST_LEVEL_ROWS: usize = 5;
/// Correlation from which a number restates a numeric target.
const LEAST_CORRELATION: f64 = 0.999;

/// Returns the names of such columns. All `rows` must count.
pub(super) fn find_giveaways<'a>(schema: &'a Schema, rows: &Dataset) -> Vec<&'a str> {
    let rows = rows.keep_inputs(schema);
    let mut sizes = vec![0; schema.classes.len()];
    for label in &rows.labels {
        sizes.get_mut(*label as usize).into_iter().for_each(|size| *size += 1);
    }
    let has_classes = sizes.iter().filter(|size| **size >= LEAST_ROWS).count() >= 2;
    if rows.rows < LEAST_ROWS || !(has_classes || sizes.is_empty()) {
        return Vec::new();
    }

    let mut numbers = list_columns(&rows.numeric, rows.rows);
    let mut levels = list_columns(&rows.levels, rows.rows);
    let mut names = Vec::new();
    for column in schema.inputs() {
        let mut gives_away = false;
        for part in column.kind.parts() {
            gives_away |= match part {
                ColumnPart::Number { .. } => numbers.next().is_some_and(|values| match sizes[..] {
                    [] => restates(&values, &rows.labels),
                    [_, _] => has_perfect_cut(&values, &rows.labels, &sizes),
                    _ => false,
                }),
                ColumnPart::Levels(_) => levels.next().is_some_and(|values| {
                    has_classes && has_perfect_levels(&values, &rows.labels, &sizes)
                }),
            };
        }
        names.extend(gives_away.then_some(column.name.as_str()));
    }
    names
}

/// Lists the columns of `cells`, which are given row by row.
fn list_columns<T: Copy>(cells: &[T], rows: usize) -> impl Iterator<Item = Vec<T>> {
    let width = cells.len() / rows;
    (0..width).map(move |at| cells.iter().skip(at).step_by(width).copied().collect())
}

/// Returns whether a rule gets so few rows `wrong` of each class. Small classes do not count.
fn is_perfect(wrong: &[usize], sizes: &[usize]) -> bool {
    let is_few = |(wrong, size): (&usize, &usize)| {
        *size < LEAST_ROWS || *wrong as f64 <= MOST_WRONG * *size as f64
    };
    wrong.iter().zip(sizes).all(is_few)
}

fn has_perfect_cut(values: &[f64], labels: &[u32], sizes: &[usize]) -> bool {
    let mut rows = Vec::from_iter(values.iter().zip(labels));
    rows.sort_by(|a, b| a.0.total_cmp(b.0));
    let mut below = [0; 2];
    rows.chunk_by(|a, b| a.0 == b.0).any(|equal| {
        equal.iter().for_each(|(_, label)| below[usize::from(**label == 1)] += 1);
        let if_cases_are_high = [sizes[0] - below[0], below[1]];
        let if_cases_are_low = [below[0], sizes[1] - below[1]];
        is_perfect(&if_cases_are_high, sizes) || is_perfect(&if_cases_are_low, sizes)
    })
}

fn has_perfect_levels(levels: &[u32], labels: &[u32], sizes: &[usize]) -> bool {
    let mut counts = BTreeMap::<u32, Vec<usize>>::new();
    for (level, label) in levels.iter().zip(labels) {
        counts.entry(*level).or_insert_with(|| vec![0; sizes.len()])[*label as usize] += 1;
    }
    let mut wrong = sizes.to_vec();
    let mut rare = vec![0; sizes.len()];
    let mut predict = |counts: &[usize]| {
        if let Some((class, right)) = counts.iter().enumerate().max_by_key(|(_, rows)| **rows) {
            wrong[class] -= right;
        }
    };
    for counts in counts.values() {
        if counts.iter().sum::<usize>() >= LEAST_LEVEL_ROWS {
            predict(counts);
        } else {
            rare.iter_mut().zip(counts).for_each(|(all, rows)| *all += rows);
        }
    }
    predict(&rare);
    is_perfect(&wrong, sizes)
}

fn restates(values: &[f64], labels: &[u32]) -> bool {
    let centre = |values: Vec<f64>| {
        let mean = values.iter().sum::<f64>() / values.len() as f64;
        Vec::from_iter(values.into_iter().map(|value| value - mean))
    };
    let multiply = |a: &[f64], b: &[f64]| a.iter().zip(b).map(|(a, b)| a * b).sum::<f64>();
    let inputs = centre(values.to_vec());
    let targets = centre(labels.iter().map(|label| real_value(*label)).collect());
    let spread = (multiply(&inputs, &inputs) * multiply(&targets, &targets)).sqrt();
    multiply(&inputs, &targets).abs() > LEAST_CORRELATION * spread
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schema_file::inference::infer::{Hints, infer_to_send};
    use crate::table::Table;

    #[test]
    fn only_a_column_that_decides_every_row_gives_the_answer_away() {
        let write_row = |row: usize| {
            let is_case = row.is_multiple_of(10);
            let kind = if is_case { "smurfing" } else { ["deposit", "fan-out"][row / 10 % 2] };
            let refund = if is_case { (row % 7).to_string() } else { String::new() };
            let low = if is_case { row % 9 } else { 9 + row % 50 };
            // Five cases in a hundred look like the other rows.
            let strong = if is_case && !row.is_multiple_of(200) { 100 } else { row % 90 };
            format!("{kind},{refund},{low},{strong},{},{}\n", row % 13, u8::from(is_case))
        };
        let rows = String::from_iter((0..1000).map(write_row));
        let text = format!("typology,refund,low,strong,noise,fraud\n{rows}");
        let table = Table::parse(text.as_bytes()).unwrap();
        let schema = infer_to_send(&table, "fraud", &Hints::default(), false).unwrap().schema;
        let rows = Dataset::new(&table, &schema, &Vec::from_iter(0..1000)).unwrap();
        assert_eq!(find_giveaways(&schema, &rows), ["typology", "refund", "low"]);
        let few = rows.select(&Vec::from_iter(0..100));
        assert!(find_giveaways(&schema, &few).is_empty());
    }
}
