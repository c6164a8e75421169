//! Fits a party's columns to a vertical job.

use quorate_models::internal::{InputCheck, Remark};
use quorate_models::vertical::identify::lost_zeros;
use quorate_models::vertical::rows::OwnRows;
use quorate_protocols::wire::Name;
use quorate_protocols::workload::{Column, ColumnKind, LabelPrivacy, TargetKind, VerticalSpec};

use super::checks::{refuse_lost, report_losses};
use super::source::DataSource;
use crate::table::Table;

/// What the owner of a table should know of it in a vertical job. What is in the columns counts
/// only for the rows that all parties have.
pub(super) fn check_columns(
    source: &DataSource,
    table: &Table,
    spec: &VerticalSpec,
    name: &Name,
) -> anyhow::Result<Vec<Remark>> {
    let rows = OwnRows::new(table, spec, name)?;
    let columns = spec.block(name).map_or(&[][..], |block| &block.columns);
    let check = InputCheck::of_columns(table, columns).unwrap_or_default();
    refuse_lost(&check.losses, source.most_lost)?;
    check.limit_unusable_rows(source.most_lost)?;
    let zeros = spec.identifiers.iter().filter_map(|column| lost_zeros(table, column));
    let notes = table.notes().iter().cloned().chain(rows.notes).chain(zeros);
    let notes: Vec<String> = notes.chain(doubt_labels(table, spec, name)).collect();
    let losses = report_losses(None, &check.losses);
    Ok(notes.iter().map(Remark::warning).chain(losses).chain(check.doubts).collect())
}

/// Returns the names of the columns that a vertical job reads from the table of the party `name`.
pub(super) fn vertical_names<'a>(
    spec: &'a VerticalSpec,
    name: &Name,
) -> impl Iterator<Item = &'a String> + use<'a> {
    let columns = spec.block(name).map_or(&[][..], |block| &block.columns);
    let target = (spec.holder == *name && spec.needs_target()).then_some(&spec.target);
    columns.iter().map(|column| &column.name).chain(&spec.identifiers).chain(target)
}

/// Returns whether the party `name` holds labels that the job protects with noise.
pub(super) fn hides_labels(spec: &VerticalSpec, name: &Name) -> bool {
    spec.holder == *name && spec.labels != LabelPrivacy::Visible
}

/// Returns a warning if the label holder's numeric labels, which are read cell by cell under noise,
/// may be misread.
fn doubt_labels(table: &Table, spec: &VerticalSpec, name: &Name) -> Option<String> {
    let is_numeric = matches!(spec.target_kind, TargetKind::Real { .. });
    if !hides_labels(spec, name) || !is_numeric {
        return None;
    }
    let kind = ColumnKind::Numeric { offset: 0.0, scale_log2: 0 };
    table.doubt(&Column { name: spec.target.clone(), kind })
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use quorate_protocols::fedv::linear::Targets;
    use quorate_protocols::workload::{Block, VerticalModel};

    use super::*;
    use crate::table::{Decimal, ReadOptions, TableOrigin};
    use quorate_models::vertical::block::fill_targets;

    const ROWS: usize = 80;

    fn spec() -> VerticalSpec {
        let holder = Name::new("a").unwrap();
        let kind = ColumnKind::Numeric { offset: 0.0, scale_log2: 12 };
        let columns = vec![Column { name: "x".into(), kind }];
        VerticalSpec {
            blocks: vec![Block { party: holder.clone(), columns }],
            holder,
            target: "t".into(),
            target_kind: TargetKind::Real { offset: 0.0, scale: 16_384.0 },
            identifiers: vec!["id".into()],
            model: VerticalModel::Linear,
            l2: 0.0,
            selection: 0.0,
            epochs: 1,
            batch: 8,
            learning_rate: 0.1,
            momentum: 0.0,
            labels: LabelPrivacy::Noise { epsilon: 1.0, delta: 1e-5 },
            static_features: false,
            lone_changes: false,
            max_rows: 1000,
        }
    }

    /// Returns a file with an ambiguous feature and a row of totals. Every label is `6.000`, except
    /// in the row `changed`.
    fn source(changed: usize, label: &[u8], decimal: Option<Decimal>, adapts: bool) -> DataSource {
        let mut file = format!("{};id;x;count;town\n", if adapts { "y" } else { "t" }).into_bytes();
        for row in 0..ROWS {
            file.extend_from_slice(if row == changed { label } else { b"6.000".as_slice() });
            file.extend_from_slice(format!(";c{row};2.{};1;Köln\n", 101 + row).as_bytes());
        }
        file.extend_from_slice(format!("{};total;;{ROWS};\n", 6000 * ROWS).as_bytes());
        let parse = move |options: &ReadOptions| Table::parse_with(&file, options);
        let mut source = DataSource::from(TableOrigin::Program(Arc::new(parse)));
        source.options.decimal = decimal;
        if adapts {
            source.own.rename.insert("y".into(), "t".into());
            source.own.values.insert("t".into(), [("high".to_owned(), "7.5".to_owned())].into());
        }
        source
    }

    /// Returns the features as the job reads them, and the labels of all rows except `changed`, as
    /// numbers and as classes.
    fn read_others(source: &DataSource, changed: usize) -> (Vec<String>, Vec<String>) {
        let numeric = spec();
        let table = source.read_vertical(&numeric, &numeric.holder).unwrap().table;
        let rows = OwnRows::new(&table, &numeric, &numeric.holder).unwrap();
        let numbers = table.numbers(2).ok();
        let describe = |row: usize| {
            let number = numbers.map(|numbers| numbers.get(row));
            format!("{} {number:?} {}", rows.identifiers[row].is_some(), table.text(row, 4))
        };
        let features = (0..table.rows()).map(describe).collect();
        let others: Vec<usize> = (0..table.rows()).filter(|row| *row != changed).collect();
        let target_kind = TargetKind::Classes(vec!["0".into(), "6".into(), "6000".into()]);
        let labels = [numeric, VerticalSpec { target_kind, ..spec() }].map(|spec| {
            match &fill_targets(&table, &spec, &others).unwrap().0 {
                Targets::Classes(classes) => format!("{classes:?}"),
                Targets::Real(values) => format!("{values:?}"),
            }
        });
        (features, labels.into())
    }

    #[test]
    fn one_noised_label_changes_no_other_cell() {
        let texts = "2|2.5|2,5|2,500|1.234,5|1,234.5|5 %|€ 5|1e3|\"2;5\"|high|total|t|";
        let mut labels: Vec<&[u8]> = texts.split('|').map(str::as_bytes).collect();
        labels.push(b"gr\xfcn");
        for decimal in [None, Some(Decimal::Point), Some(Decimal::Comma)] {
            for (row, adapts) in [(0, false), (0, true), (40, true), (ROWS - 1, false)] {
                let read = |label: &[u8]| read_others(&source(row, label, decimal, adapts), row);
                let expected = read(b"6.000");
                for label in &labels {
                    let shown = String::from_utf8_lossy(label);
                    assert_eq!(
                        read(label),
                        expected,
                        "{shown:?} in row {row}, {decimal:?}, {adapts}"
                    );
                }
            }
        }
        // The declared mark still decides the features and the labels.
        let [point, comma] = [Decimal::Point, Decimal::Comma]
            .map(|decimal| read_others(&source(0, b"2.5", Some(decimal), true), 0));
        assert_eq!(
            (point.0[1].as_str(), comma.0[1].as_str()),
            ("true Some(Number(2.102)) Köln", "true Some(Number(2102.0)) Köln")
        );
        assert_ne!(point.1, comma.1);
    }
}
