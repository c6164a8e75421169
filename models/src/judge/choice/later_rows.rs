//! Chooses the rows on which a bank compares models.
//!
//! A stolen card brings many similar frauds. If they lie on both sides of a split, a model that
//! memorises the card wins, and fails on later rows.
//!
//! | the table has | validation rows |
//! |---|---|
//! | dates | the newest |
//! | dates and customers | the newest rows of new customers; if most customers return, of those without an earlier case |
//! | only customers | all rows of some customers |
//! | neither | random ones |

use std::collections::HashSet;

use chrono::{Datelike as _, NaiveDate};
use quorate_protocols::workload::Schema;

use crate::learn::held_out::choose_by_values;
use crate::rows::customers::Customers;
use crate::rows::data::Dataset;
use crate::rows::roles::find_newest;
use crate::table::Table;
use crate::table::window::{EventDays, Month};

/// Parts of a cross-validation.
pub(crate) const FOLDS: usize = 3;

/// The day and the customer of each row of a table, as far as it has them.
#[derive(Default)]
pub(crate) struct RowKeys {
    /// Days of the common era, and NaN for a row without a date.
    days: Option<Vec<f64>>,
    customers: Option<Vec<u64>>,
    /// The rows of each of these.
    pub(crate) groups: Option<Customers>,
}

/// Rows that count, by their purpose. A row can have none.
pub(crate) struct OwnSplit {
    pub(crate) training: Vec<usize>,
    pub(crate) validation: Vec<usize>,
    /// How the validation rows were chosen, in words that follow "rows".
    pub(crate) choice: String,
}

impl OwnSplit {
    /// Splits the rows that count by a mark on each row.
    pub(crate) fn new(rows: &Dataset, is_validation: impl Fn(usize) -> bool, choice: &str) -> Self {
        let counted = (0..rows.rows).filter(|row| rows.is_counted(*row));
        let (validation, training) = counted.partition(|row| is_validation(*row));
        Self { training, validation, choice: choice.to_owned() }
    }

    /// Draws the validation rows. Equal rows stay together.
    pub(crate) fn draw(rows: &Dataset, schema: &Schema, permille: u16) -> Self {
        let is_drawn = choose_by_values(&rows.keep_inputs(schema), 0, permille);
        Self::new(rows, |row| is_drawn[row], "drawn at random")
    }
}

impl RowKeys {
    /// Reads the dates that end nearest to `month`, and the customers that the table's options name.
    pub(crate) fn read(table: &Table, month: Option<Month>) -> Self {
        let number =
            |day: Option<NaiveDate>| day.map_or(f64::NAN, |day| day.num_days_from_ce().into());
        let days =
            EventDays::find(table, month).map(|own| own.days.into_iter().map(number).collect());
        let customer = table.options().customer().and_then(|name| table.position(name).ok());
        let groups = customer.map(|at| Customers::read(table, at));
        let customers = groups.as_ref().map(|groups| groups.number_rows(table.rows()));
        Self { days, customers, groups }
    }

    /// Holds out about so many of the newest rows, or else of the customers. Returns `None` if the table has neither.
    pub(crate) fn split(&self, rows: &Dataset, schema: &Schema, permille: u16) -> Option<OwnSplit> {
        let by_date = self.days.as_ref().and_then(|days| {
            let counted = (0..rows.rows).filter(|row| rows.is_counted(*row));
            self.split_at(
                rows,
                schema,
                find_newest(counted.map(|row| days[row]).collect(), permille),
            )
        });
        by_date.or_else(|| {
            let customers = self.customers.as_ref()?;
            let is_drawn = |row: usize| customers[row] % 1000 < u64::from(permille);
            Some(OwnSplit::new(rows, is_drawn, "of customers drawn at random"))
        })
    }

    /// Holds out the rows from the day `first` on. Customers on both sides leave only the validation.
    pub(crate) fn split_at(&self, rows: &Dataset, schema: &Schema, first: f64) -> Option<OwnSplit> {
        #[expect(
            clippy::cast_possible_truncation,
            reason = "an infinite day saturates, and is no date"
        )]
        let (days, date) =
            (self.days.as_ref()?, NaiveDate::from_num_days_from_ce_opt(first as i32)?);
        let mut split =
            OwnSplit::new(rows, |row| days[row] >= first, &format!("dated from {date}"));
        let Some(customers) = &self.customers else { return Some(split) };
        let list_others = |is_known: &dyn Fn(&&usize) -> bool| {
            let known: HashSet<u64> =
                split.training.iter().filter(is_known).map(|row| customers[*row]).collect();
            Vec::from_iter(
                split.validation.iter().copied().filter(|row| !known.contains(&customers[*row])),
            )
        };
        let new = list_others(&|_| true);
        // Where most customers return, too few new ones are left. A model can memorise only those that had a case.
        let (validation, which) =
            match (2 * new.len() >= split.validation.len(), schema.classes.len()) {
                (true, _) => (new, ", of new customers"),
                (false, 2) => (
                    list_others(&|row| rows.labels[**row] == 1),
                    ", of customers without an earlier case",
                ),
                (false, _) => return None,
            };
        split.validation = validation;
        split.choice += which;
        Some(split)
    }

    /// Returns a number for a row that only the rows of its customer share.
    pub(crate) fn find_customer(&self, row: usize) -> u64 {
        self.customers.as_ref().map_or(row as u64, |customers| customers[row])
    }

    /// Returns whether all these rows are dated from the day `first` on.
    pub(crate) fn begin_from(&self, rows: &[usize], first: f64) -> bool {
        self.days.as_ref().is_some_and(|days| rows.iter().all(|row| days[*row] >= first))
    }

    /// Returns the fold of each of these rows. It keeps a customer together, or else a third of the days.
    pub(crate) fn choose_folds(&self, rows: &[usize]) -> Vec<usize> {
        let mut places = Vec::from_iter(0..rows.len());
        let mut folds = vec![0; rows.len()];
        match (&self.customers, &self.days) {
            (Some(customers), _) => places.sort_by_key(|place| customers[rows[*place]]),
            (None, Some(days)) => places.sort_by(|a, b| days[rows[*a]].total_cmp(&days[rows[*b]])),
            // The folds rotate, because the classes of a table may take turns.
            (None, None) => places.sort_by_key(|place| (place + place / FOLDS) % FOLDS),
        }
        for (rank, place) in places.into_iter().enumerate() {
            folds[place] = rank * FOLDS / rows.len();
        }
        folds
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::table::ReadOptions;

    /// Splits ten rows for each of 30 days. Only card 0 has frauds.
    fn split(
        card: fn(usize) -> usize,
        has_dates: bool,
        customer: Option<&str>,
    ) -> Option<OwnSplit> {
        let date = |row: usize| {
            if has_dates { format!("2026-05-{:02}", 1 + row / 10) } else { "x".into() }
        };
        let lines =
            String::from_iter((0..300).map(|row| format!("{},c{}\n", date(row), card(row))));
        let options =
            ReadOptions { customer: customer.map(str::to_owned), ..ReadOptions::default() };
        let table = Table::parse_with(format!("day,card\n{lines}").as_bytes(), &options).unwrap();
        let labels = (0..300).map(|row| u32::from(card(row) == 0)).collect();
        let rows = Dataset { rows: 300, labels, ..Dataset::empty() };
        let schema = Schema {
            columns: Vec::new(),
            target: "y".into(),
            classes: vec!["0".into(), "1".into()],
        };
        RowKeys::read(&table, None).split(&rows, &schema, 200)
    }

    #[test]
    fn the_newest_rows_validate_and_a_customer_leaves_only_the_validation() {
        let [returning, passing]: [fn(usize) -> usize; 2] = [|row| row % 10, |row| row / 7];
        for (card, customer, validation, choice) in [
            (returning, None, Vec::from_iter(240..300), ""),
            (passing, Some("card"), Vec::from_iter(245..300), ", of new customers"),
            (
                returning,
                Some("card"),
                Vec::from_iter((240..300).filter(|row| row % 10 > 0)),
                ", of customers without an earlier case",
            ),
        ] {
            let found = split(card, true, customer).unwrap();
            assert_eq!((found.training, found.validation), (Vec::from_iter(0..240), validation));
            assert_eq!(found.choice, format!("dated from 2026-05-25{choice}"));
        }
    }

    #[test]
    fn without_dates_a_customer_stays_on_one_side() {
        let OwnSplit { training, validation, .. } =
            split(|row| row / 3, false, Some("card")).unwrap();
        assert_eq!(training.len() + validation.len(), 300);
        assert!(
            !validation.is_empty()
                && validation.chunks(3).all(|rows| rows[0] % 3 == 0 && rows[2] == rows[0] + 2)
        );
        assert!(split(|row| row / 3, false, None).is_none());
    }
}
