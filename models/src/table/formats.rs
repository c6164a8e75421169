//! Implements the formats of a table, which give each cell one reading: the decimal mark, and the order of day and month.
//!
//! `quorate schema infer` finds them in the whole table, and writes them into the owner's file. From then on no row decides how
//! another is read. A cell that shows its own mark, such as `12,5`, is always read by that one.

use serde::{Deserialize, Serialize};

use super::dates::DateEvidence;
use super::numbers::{AmbiguousNumbers, Style};
use super::{DateOrder, Decimal, ReadOptions, Table, are_mostly_dates, name_key, shorten};
use crate::error::LearnError;

pub(super) const AMBIGUOUS_NUMBER: &str = "is ambiguous, because its separator may mark thousands or decimals; specify the decimal \
    mark (--decimal point, or --decimal comma), or write it into your schema file (`decimal = \"comma\"`)";

pub(super) const AMBIGUOUS_DATE: &str = "is an ambiguous date; specify the order (--dates day-first, or --dates month-first), or \
    write it into your schema file (`dates = \"day-first\"`)";

/// How a table writes the cells that could have two meanings.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Formats {
    /// The meaning of `1.234`.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "as_word")]
    pub decimal: Option<Decimal>,
    /// The meaning of `01/02/2026`.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "as_word")]
    pub dates: Option<DateOrder>,
}

impl Formats {
    /// Returns these formats, completed by the `others`.
    #[must_use]
    pub fn or(self, others: Self) -> Self {
        Self { decimal: self.decimal.or(others.decimal), dates: self.dates.or(others.dates) }
    }

    /// Returns the key and the value of each format. A flag has the name of its key.
    #[must_use]
    pub fn list(self) -> Vec<(&'static str, String)> {
        let decimal = self.decimal.map(|mark| ("decimal", mark.to_string()));
        let dates = self.dates.map(|order| ("dates", order.to_string()));
        decimal.into_iter().chain(dates).collect()
    }

    /// Returns the formats that `options` declare.
    #[must_use]
    pub const fn of(options: &ReadOptions) -> Self {
        Self { decimal: options.decimal, dates: options.dates }
    }

    /// Declares these formats, unless `options` have their own.
    pub fn complete(self, options: &mut ReadOptions) {
        Self { decimal: options.decimal, dates: options.dates } = Self::of(options).or(self);
    }
}

/// Writes a format as its flag does.
pub(crate) mod as_word {
    use std::fmt::Display;
    use std::str::FromStr;

    use serde::{Deserialize as _, Deserializer, Serialize as _, Serializer};

    #[expect(clippy::ref_option, reason = "serde passes a reference to the field")]
    pub(super) fn serialize<S: Serializer>(
        format: &Option<impl Display>,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        format.as_ref().map(ToString::to_string).serialize(serializer)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>, T: FromStr<Err = String>>(
        deserializer: D,
    ) -> Result<Option<T>, D::Error> {
        let word = Option::<String>::deserialize(deserializer)?;
        word.map(|word| word.parse().map_err(serde::de::Error::custom)).transpose()
    }
}

/// Returns the format of the columns that `need` one, or else the only one that the others `show`.
fn choose<T: Copy + PartialEq>(need: &[T], show: &[T]) -> Option<T> {
    let find_only =
        |all: &[T]| all.first().copied().filter(|first| all.iter().all(|own| own == first));
    need.first().copied().or_else(|| find_only(show))
}

impl Table {
    /// Returns the declared formats, completed by those that the cells show. The columns at the `preferred` positions decide first.
    #[doc(hidden)]
    #[must_use]
    pub fn find_formats(&self, preferred: &[usize]) -> Formats {
        let mut positions = Vec::from_iter(self.deciding_columns());
        positions.sort_by_key(|position| !preferred.contains(position));
        let (mut needed_marks, mut shown_marks) = (Vec::new(), Vec::new());
        let (mut needed_orders, mut shown_orders) = (Vec::new(), Vec::new());
        for position in positions {
            let numbers = self.evidence(position);
            if numbers.has_mostly_numbers() {
                shown_marks.extend(numbers.sure());
                if numbers.open().is_some() {
                    needed_marks.extend(self.infer_mark(position).ok());
                }
            } else if let Some(dates) = self.find_date_evidence(position) {
                shown_orders.extend(dates.order);
                needed_orders.extend(dates.open.and(dates.order));
            }
        }
        let decimal = choose(&needed_marks, &shown_marks);
        let dates = choose(&needed_orders, &shown_orders);
        Formats::of(&self.options).or(Formats { decimal, dates })
    }

    /// Checks that the declared formats and encoding suffice to read each cell by itself, as the whole table means it.
    ///
    /// # Errors
    /// [`LearnError::Data`] with the first cell that lacks a format or contradicts one, and the remedy.
    ///
    /// # Security
    /// Others see that a party stops, so the check covers all columns, and no job decides anything in it.
    #[doc(hidden)]
    pub fn check_formats(&self) -> Result<(), LearnError> {
        self.check_encoding()?;
        for (position, column) in self.columns.iter().enumerate() {
            if column.store.has_only_numbers() {
                continue;
            }
            match self.decode_apart(position) {
                Some(apart) => apart.check_column(0)?,
                None => self.check_column(position)?,
            }
        }
        Ok(())
    }

    /// Checks that every line could be decoded.
    ///
    /// # Errors
    /// [`LearnError::Data`] with the first other line, and the flag.
    #[doc(hidden)]
    pub fn check_encoding(&self) -> Result<(), LearnError> {
        let describe = |fault| Err(LearnError::Data(format!("{}: {fault}", self.name)));
        self.encoding_fault.as_ref().map_or(Ok(()), describe)
    }

    fn check_column(&self, position: usize) -> Result<(), LearnError> {
        let name = &self.header[position];
        let options = &self.options;
        // A declaration cannot be wrong for a column that its owner does not read by it.
        let is_quantity =
            options.own_names.is_empty() || options.own_quantities.contains(&name_key(name));
        let numbers = self.evidence(position);
        if numbers.has_mostly_numbers() && !options.keeps_text(name) {
            let fault = match (options.decimal, numbers.open()) {
                (None, Some(row)) if self.infer_mark(position) != Ok(Decimal::Point) => {
                    Some((row, AMBIGUOUS_NUMBER.to_owned()))
                }
                _ => self.find_other_mark(position).filter(|_| is_quantity),
            };
            return fault.map_or(Ok(()), |(row, why)| Err(self.at(row, position, &why)));
        }
        let Some(dates) = self.find_date_evidence(position) else { return Ok(()) };
        match (options.dates, dates.open) {
            (None, Some(row)) => Err(self.at(row, position, AMBIGUOUS_DATE)),
            _ if is_quantity => self.check_declared_order(position, &dates),
            _ => Ok(()),
        }
    }

    /// Returns the decimal mark of a column, by its own cells and those of the other columns.
    fn infer_mark(&self, position: usize) -> Result<Decimal, AmbiguousNumbers> {
        let own = self.evidence(position);
        let elsewhere = own.needs_others().then(|| self.find_common_decimal()).flatten();
        own.marks(elsewhere).map(Style::decimal)
    }

    /// Returns the decimal mark that all columns with a sure one show.
    pub(super) fn find_common_decimal(&self) -> Option<Decimal> {
        *self.common_decimal.get_or_init(|| {
            let marks = self.deciding_columns().filter_map(|other| self.evidence(other).sure());
            choose(&[], &Vec::from_iter(marks))
        })
    }

    /// Returns a row whose number the declared mark would misread, because another row shows the other mark.
    pub(super) fn find_other_mark(&self, position: usize) -> Option<(usize, String)> {
        let declared = self.options.decimal?;
        let numbers = self.evidence(position);
        let open = numbers.open()?;
        let contrary = numbers.find_contrary(declared)?;
        let why = format!(
            "would be read with the declared decimal {declared}, but {:?} in line {} has the other mark; correct the table, \
             --decimal, or `decimal` in your schema file",
            shorten(&self.spell(contrary, position)),
            self.line(contrary)
        );
        Some((open, why))
    }

    fn find_date_evidence(&self, position: usize) -> Option<DateEvidence> {
        Some(self.date_evidence(position)).filter(|own| are_mostly_dates(own.dates, own.others))
    }

    /// Fails if a date of a column can only be read in another order than the declared one.
    pub(super) fn check_declared_order(
        &self,
        position: usize,
        shown: &DateEvidence,
    ) -> Result<(), LearnError> {
        let Some(declared) = self.options.dates else { return Ok(()) };
        let Some(row) = shown.first_of_order[1 - declared as usize] else { return Ok(()) };
        let why = format!(
            "is not a date in the declared order {declared}; correct the table, --dates, or `dates` in your schema file"
        );
        Err(self.at(row, position, &why))
    }
}

#[cfg(test)]
mod tests;
