//! Converts the currencies that are not built in to euros, at rates that payments show.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::money::{Amount, Currency};
use super::record::Payment;

/// The code and the amount that a row states: settled, and then instructed.
#[derive(Clone)]
pub(super) struct StatedAmounts(pub [(String, f64); 2]);

/// Euros per unit, by the code of each currency that is not built in.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Rates(BTreeMap<String, f64>);

pub(super) fn is_other_currency(code: &str) -> bool {
    code.len() == 3
        && code.bytes().all(|byte| byte.is_ascii_uppercase())
        && Currency::parse(code).is_none()
}

impl StatedAmounts {
    /// Returns the rate of the currency on one side, if the other side's is built in.
    fn find_rate(&self, side: usize) -> Option<f64> {
        let ((code, amount), (other, worth)) = (&self.0[side], &self.0[1 - side]);
        let rate = Currency::parse(other)?.eur() * worth / amount;
        is_other_currency(code).then_some(rate)
    }
}

impl Rates {
    /// Returns the median of each currency's exchanges with a built-in one.
    pub(super) fn learn<'a>(rows: impl Iterator<Item = &'a StatedAmounts>) -> Self {
        let mut seen: BTreeMap<&str, Vec<f64>> = BTreeMap::new();
        for (row, side) in rows.flat_map(|row| [(row, 0), (row, 1)]) {
            row.find_rate(side).inspect(|rate| seen.entry(&row.0[side].0).or_default().push(*rate));
        }
        let median = |(code, mut rates): (&str, Vec<f64>)| {
            rates.sort_by(f64::total_cmp);
            (code.to_owned(), rates[rates.len() / 2])
        };
        Self(seen.into_iter().map(median).collect())
    }

    fn find(&self, row: &StatedAmounts, side: usize) -> Option<f64> {
        self.0.get(&row.0[side].0).copied().or_else(|| row.find_rate(side))
    }

    /// Sets the amounts of a `payment` whose row states another currency. An unknown rate is that of the row itself, or else 1.
    pub(super) fn convert(&self, payment: &mut Payment, row: &StatedAmounts) {
        for (side, amount) in
            [&mut payment.settled, &mut payment.instructed].into_iter().enumerate()
        {
            if is_other_currency(&row.0[side].0) {
                let euros = row.0[side].1 * self.find(row, side).unwrap_or(1.0);
                *amount = Amount::worth(libm::log(euros), Currency::Eur);
            }
        }
    }

    /// Returns a warning if some `rows` have a currency without a rate.
    pub(super) fn warn_of_unknown<'a>(
        &self,
        rows: impl Iterator<Item = &'a StatedAmounts>,
    ) -> Option<String> {
        let sides = rows.flat_map(|row| [(row, 0), (row, 1)]);
        let unknown = sides.filter(|(row, side)| self.find(row, *side).is_none());
        let codes = unknown
            .map(|(row, side)| row.0[side].0.as_str())
            .filter(|code| is_other_currency(code));
        let codes = Vec::from_iter(BTreeSet::from_iter(codes)).join(", ");
        (!codes.is_empty()).then(|| {
            format!(
                "the training shows no exchange rate for {codes}, so these amounts count as euros; convert them if that is far off"
            )
        })
    }
}
