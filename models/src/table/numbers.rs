//! Numbers as people and programs write them, read by column: `1.234,50`, `1 234.5`, `€ 12`, `(7)`, `5 %`.
//!
//! What a point or a comma means shows in the column as a whole. Where nothing in it tells `1.234` the
//! thousand from `1.234` the fraction, the column is refused: see [`AmbiguousNumbers`].

use serde::{Deserialize, Serialize};
use unicode_normalization::UnicodeNormalization as _;

use super::cell_type::{is_gap, parse_truth};
use super::column::{Cell, CellStore};

/// The mark between a number's units and its fraction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Decimal {
    /// `1,234.5`
    Point,
    /// `1.234,5`
    Comma,
}

impl std::fmt::Display for Decimal {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Point => "point",
            Self::Comma => "comma",
        })
    }
}

impl std::str::FromStr for Decimal {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "point" | "." => Ok(Self::Point),
            "comma" | "," => Ok(Self::Comma),
            _ => Err("expected `point` or `comma`".to_owned()),
        }
    }
}

/// What a cell of a number column holds.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum CellValue<'a> {
    /// Nothing, or a usual word for it.
    Missing,
    /// A number.
    Number(f64),
    /// A text that is neither.
    Other(&'a str),
}

impl CellValue<'_> {
    /// The same, with `true` and `false` as 1 and 0: for a column of which others have such numbers.
    pub(crate) fn or_truth(self) -> Self {
        match self {
            Self::Other(text) => parse_truth(text).map_or(self, |truth| Self::Number(truth.into())),
            other => other,
        }
    }
}

/// How the numbers of a column are written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Style {
    decimal: Decimal,
    /// Whether a cell that shows its own mark, such as `12,50`, is read by that one.
    by_cell: bool,
}

/// Why a column's numbers can't be read: two rows that don't go together, or one that could be either.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AmbiguousNumbers {
    /// The row of a number with one mark that is a thousand or a fraction.
    Mark(usize),
    /// Rows whose marks contradict each other.
    Marks(usize, usize),
    /// Rows with different units, such as `€` and `$`, or one with and one without `%`.
    Units(usize, usize),
}

/// What the texts of a column tell of its marks, each by the first row that does.
#[derive(Clone, Copy, Debug, Default)]
pub struct NumberFormatEvidence {
    point: Option<usize>,
    comma: Option<usize>,
    /// Numbers such as `1.234`, and such as `1,234`.
    either_point: Option<usize>,
    either_comma: Option<usize>,
    /// One of those with a fraction that no round thousand has.
    uneven: Option<usize>,
    /// Whole numbers below a thousand.
    small: Option<usize>,
    percent: Option<usize>,
    unit: Option<(usize, UnitSign)>,
    units_differ: Option<(usize, usize)>,
    bare: Option<usize>,
    /// Rows with a number, and with another text.
    pub numbers: usize,
    /// Rows with a text that is no number.
    pub others: usize,
    /// The first of them.
    pub first_other: Option<usize>,
    /// Rows without a value.
    pub missing: usize,
    /// The first of them.
    pub first_missing: Option<usize>,
}

/// A sign or code beside a number, as its first letters.
type UnitSign = [u8; 4];

/// What a point or comma in a number shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum DecimalMark {
    None,
    Decimal(Decimal),
    Either(Decimal),
}

/// A number taken apart.
#[derive(Debug)]
struct NumberParts {
    negative: bool,
    unit: Option<UnitSign>,
    /// Digits, marks and perhaps an exponent.
    body: String,
    mark: DecimalMark,
}

/// Signs and codes of currencies that stand beside amounts.
const CURRENCIES: [&str; 25] = [
    "€", "$", "£", "¥", "₹", "zł", "kr", "eur", "usd", "gbp", "chf", "jpy", "sek", "nok", "dkk",
    "pln", "inr", "czk", "huf", "aud", "cad", "cny", "fr.", "us$", "rs.",
];

/// Takes a unit off the start or the end.
fn without_unit(text: &str) -> (&str, Option<UnitSign>) {
    let bytes = text.as_bytes();
    if [bytes.first(), bytes.last()].iter().all(|byte| byte.is_some_and(u8::is_ascii_digit)) {
        return (text, None);
    }
    let code = |unit: &str| {
        let mut code = UnitSign::default();
        code.iter_mut().zip(unit.bytes()).for_each(|(to, byte)| *to = byte);
        Some(code)
    };
    if let Some(rest) = text.strip_suffix('%') {
        return (rest.trim_end(), code("%"));
    }
    for unit in CURRENCIES {
        let length = unit.len();
        let starts = text.get(..length).is_some_and(|own| own.eq_ignore_ascii_case(unit));
        if starts && let Some(rest) = text.get(length..) {
            return (rest.trim_start(), code(unit));
        }
        let from = text.len().saturating_sub(length);
        let ends = text.get(from..).is_some_and(|own| own.eq_ignore_ascii_case(unit));
        if ends && let Some(rest) = text.get(..from) {
            return (rest.trim_end(), code(unit));
        }
    }
    (text, None)
}

/// Takes a text apart; `None` if it is no number under any reading.
fn written(text: &str) -> Option<NumberParts> {
    let first = text.chars().next()?;
    // Most texts are no numbers and end here.
    if first.is_ascii_alphabetic() && !text.ends_with(|c: char| c.is_ascii_digit()) {
        return None;
    }
    let ascii: String;
    let text = if text.is_ascii() {
        text
    } else {
        ascii = text.nfkc().map(|c| if c == '\u{2212}' { '-' } else { c }).collect();
        ascii.trim()
    };
    // `$ (5.00)`: the sign of the currency may stand before the brackets.
    let (inside, before) = if text.ends_with(')') { without_unit(text) } else { (text, None) };
    let (text, brackets) = match inside.strip_prefix('(').and_then(|text| text.strip_suffix(')')) {
        Some(inner) => (inner.trim(), true),
        None => (inside, false),
    };
    let sign = |text: &str| -> Option<(String, bool)> {
        let text = text.trim();
        if let Some(rest) = text.strip_prefix('-') {
            return Some((rest.trim_start().to_owned(), true));
        }
        if let Some(rest) = text.strip_suffix('-') {
            return Some((rest.trim_end().to_owned(), true));
        }
        Some((text.strip_prefix('+').unwrap_or(text).trim_start().to_owned(), false))
    };
    // The sign stands before the unit or after it.
    let (text, outer) = sign(text)?;
    let (text, unit) = without_unit(&text);
    let (body, inner) = sign(text)?;
    if outer && inner || brackets && (outer || inner) {
        return None;
    }
    let mark = mark_of(&body)?;
    Some(NumberParts { negative: outer || inner || brackets, unit: unit.or(before), body, mark })
}

/// Whether a text is a number under some reading.
pub(super) fn is_number(text: &str) -> bool {
    super::number(text).is_some() || written(text).is_some()
}

/// What the marks in digits show; `None` if they are not where a number has them.
fn mark_of(body: &str) -> Option<DecimalMark> {
    let (digits, exponent) = match body.find(['e', 'E']) {
        Some(at) => (body.get(..at)?, body.get(at + 1..)),
        None => (body, None),
    };
    if let Some(exponent) = exponent {
        let digits = exponent.strip_prefix(['-', '+']).unwrap_or(exponent);
        if !(1..=3).contains(&digits.len()) || !digits.bytes().all(|b| b.is_ascii_digit()) {
            return None;
        }
    }
    if !digits.bytes().any(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let is_mark = |c: char| matches!(c, '.' | ',' | ' ' | '\'' | '’' | '_');
    if !digits.chars().all(|c| c.is_ascii_digit() || is_mark(c)) {
        return None;
    }
    let parts: Vec<&str> = digits.split(is_mark).collect();
    let marks: Vec<char> = digits.chars().filter(|c| is_mark(*c)).collect();
    let Some(last) = marks.last().copied() else { return Some(DecimalMark::None) };
    let before = marks.get(..marks.len() - 1).unwrap_or_default();
    // Thousands are groups of three after one of one to three; the Indian way has groups of two before.
    let grouped = |parts: &[&str]| {
        let [first, middle @ .., end] = parts else { return true };
        // `030 123 456` is a telephone.
        !first.starts_with('0')
            && (1..=3).contains(&first.len())
            && end.len() == 3
            && (middle.iter().all(|part| part.len() == 3)
                || middle.iter().all(|part| part.len() == 2))
    };
    let is_decimal = |c: char| match c {
        '.' => Some(Decimal::Point),
        ',' => Some(Decimal::Comma),
        _ => None,
    };
    let other = |decimal| match decimal {
        Decimal::Point => Decimal::Comma,
        Decimal::Comma => Decimal::Point,
    };
    let Some(decimal) = is_decimal(last) else {
        // Blanks and quotes only ever stand between thousands.
        return (marks.iter().all(|mark| *mark == last) && grouped(&parts))
            .then_some(DecimalMark::None);
    };
    if before.is_empty() {
        let (units, places) = (parts.first()?.len(), parts.last()?.len());
        let group = places == 3 && (1..=3).contains(&units) && !digits.starts_with('0');
        return Some(if group && exponent.is_none() {
            DecimalMark::Either(decimal)
        } else {
            DecimalMark::Decimal(decimal)
        });
    }
    if before.iter().all(|mark| *mark == last) {
        // The same mark twice is one of thousands: the fraction has the other one.
        return grouped(&parts).then_some(DecimalMark::Decimal(other(decimal)));
    }
    let units = parts.get(..parts.len() - 1)?;
    let alike = before.iter().all(|mark| Some(mark) == before.first());
    (alike && !before.contains(&last) && grouped(units)).then_some(DecimalMark::Decimal(decimal))
}

impl NumberParts {
    /// The number; the same digits as plain text give the same bits.
    fn value(&self, style: Style) -> Option<f64> {
        super::number(&self.plain(style))
    }

    /// The number as a program writes it.
    fn plain(&self, style: Style) -> String {
        let decimal = match self.mark {
            DecimalMark::Decimal(own) if style.by_cell => own,
            _ => style.decimal,
        };
        let point = match decimal {
            Decimal::Point => '.',
            Decimal::Comma => ',',
        };
        let mut plain = String::with_capacity(self.body.len() + 1);
        if self.negative {
            plain.push('-');
        }
        for c in self.body.chars() {
            match c {
                c if c == point => plain.push('.'),
                c if c.is_ascii_digit() || matches!(c, 'e' | 'E' | '-' | '+') => plain.push(c),
                _ => {}
            }
        }
        plain
    }
}

impl NumberFormatEvidence {
    /// What the cells of a column show.
    pub(super) fn of(store: &CellStore) -> Self {
        let mut all = Self { point: store.decimals(), ..Self::default() };
        let open = store.open();
        (all.either_point, all.uneven) = open.unwrap_or_default();
        for row in 0..store.rows() {
            match store.get(row) {
                // Which numbers have a fraction for sure, such a column knows already.
                Cell::Number(value) if open.is_some() && value.fract() != 0.0 => {
                    all.numbers += 1;
                    all.bare.get_or_insert(row);
                }
                cell => all.see(row, cell),
            }
        }
        all
    }

    fn see(&mut self, row: usize, cell: Cell<'_>) {
        let text = match cell {
            Cell::Empty => "",
            Cell::Number(value) => {
                self.numbers += 1;
                if value.fract() != 0.0 {
                    self.point.get_or_insert(row);
                } else if value.abs() < 1000.0 {
                    self.small.get_or_insert(row);
                }
                if value != 0.0 {
                    self.bare.get_or_insert(row);
                }
                return;
            }
            Cell::Text(text) => text,
        };
        if is_gap(text) {
            self.missing += 1;
            self.first_missing.get_or_insert(row);
            return;
        }
        let Some(written) = written(text) else {
            self.others += 1;
            self.first_other.get_or_insert(row);
            return;
        };
        self.numbers += 1;
        let place = match written.mark {
            DecimalMark::Decimal(Decimal::Point) => Some(&mut self.point),
            DecimalMark::Decimal(Decimal::Comma) => Some(&mut self.comma),
            DecimalMark::Either(Decimal::Point) => Some(&mut self.either_point),
            DecimalMark::Either(Decimal::Comma) => Some(&mut self.either_comma),
            DecimalMark::None if written.body.len() <= 3 => Some(&mut self.small),
            DecimalMark::None => None,
        };
        if let Some(place) = place {
            place.get_or_insert(row);
        }
        if matches!(written.mark, DecimalMark::Either(_)) && !written.body.ends_with("00") {
            self.uneven.get_or_insert(row);
        }
        // Nothing is the same in every unit.
        let is_zero = !written.body.bytes().any(|byte| matches!(byte, b'1'..=b'9'));
        match (written.unit, self.unit) {
            (None, _) if is_zero => {}
            (None, _) => {
                self.bare.get_or_insert(row);
            }
            (Some(unit), None) => self.unit = Some((row, unit)),
            (Some(unit), Some((before, known))) if unit != known => {
                self.units_differ.get_or_insert((before, row));
            }
            _ => {}
        }
        if !is_zero && written.unit.is_some_and(|unit| unit.first() == Some(&b'%')) {
            self.percent.get_or_insert(row);
        }
    }

    /// Returns whether a cell is a text with a percent sign.
    pub(crate) const fn has_percent(&self) -> bool {
        self.percent.is_some()
    }

    /// Returns whether the column holds numbers, but for a few cells at most.
    pub(super) const fn has_mostly_numbers(&self) -> bool {
        self.numbers > 0 && self.others * 20 <= self.numbers
    }

    /// Returns the first row that can only be read with the other mark.
    pub(super) const fn find_contrary(&self, mark: Decimal) -> Option<usize> {
        match mark {
            Decimal::Point => self.comma,
            Decimal::Comma => self.point,
        }
    }

    /// The first row with a number such as `1.234`, which may be a thousand or a fraction.
    pub(super) fn open(&self) -> Option<usize> {
        self.either_point.or(self.either_comma)
    }

    /// Returns whether only other columns can show what the marks in this one mean.
    pub(super) fn needs_others(&self) -> bool {
        self.open().is_some() && self.sure().is_none()
    }

    /// The decimal mark that the column alone is sure of.
    pub(super) fn sure(&self) -> Option<Decimal> {
        match (self.point, self.comma) {
            (Some(_), None) => Some(Decimal::Point),
            (None, Some(_)) => Some(Decimal::Comma),
            _ => None,
        }
    }

    /// How the column's numbers are written; `elsewhere` is what other columns of the file are sure of.
    pub(super) fn style(&self, elsewhere: Option<Decimal>) -> Result<Style, AmbiguousNumbers> {
        match self.units() {
            Some((one, other)) => Err(AmbiguousNumbers::Units(one, other)),
            None => self.marks(elsewhere),
        }
    }

    /// Two rows whose units differ.
    pub(super) fn units(&self) -> Option<(usize, usize)> {
        self.units_differ.or(self.percent.zip(self.bare))
    }

    /// The same of numbers that each have a unit of their own.
    pub(super) fn marks(&self, elsewhere: Option<Decimal>) -> Result<Style, AmbiguousNumbers> {
        if let (Some(point), Some(comma)) = (self.point, self.comma) {
            return Err(AmbiguousNumbers::Marks(point, comma));
        }
        let style = |decimal| Ok(Style::of(decimal));
        if let Some(sure) = self.sure() {
            return style(sure);
        }
        let (row, mark) = match (self.either_point, self.either_comma) {
            (None, None) => return style(Decimal::Point),
            (Some(point), Some(comma)) => return Err(AmbiguousNumbers::Marks(point, comma)),
            (Some(row), None) => (row, Decimal::Point),
            (None, Some(row)) => (row, Decimal::Comma),
        };
        match elsewhere {
            Some(sure) if sure != mark => style(sure),
            // `20.000` looks like one of the thousands, whatever other columns do, and so does `20.125` beside
            // whole numbers below a thousand.
            Some(_) if self.small.is_none() && self.uneven.is_some() => style(mark),
            _ => Err(AmbiguousNumbers::Mark(row)),
        }
    }
}

impl Style {
    pub(super) const fn of(decimal: Decimal) -> Self {
        Self { decimal, by_cell: false }
    }

    /// Reads each cell by itself; `decimal` decides where a cell such as `1.234` has two meanings.
    pub(super) const fn by_cell(decimal: Decimal) -> Self {
        Self { decimal, by_cell: true }
    }

    pub(super) const fn decimal(self) -> Decimal {
        self.decimal
    }

    /// A number as a program writes it, with a point and without marks and units; `None` if the text is none.
    pub(super) fn plain(self, text: &str) -> Option<String> {
        Some(written(text)?.plain(self))
    }

    /// What a cell holds.
    pub(super) fn read<'a>(self, cell: Cell<'a>) -> CellValue<'a> {
        match cell {
            Cell::Empty => CellValue::Missing,
            Cell::Number(value) => CellValue::Number(value),
            Cell::Text(text) if is_gap(text) => CellValue::Missing,
            Cell::Text(text) => match written(text).and_then(|written| written.value(self)) {
                Some(value) => CellValue::Number(value),
                None => CellValue::Other(text),
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(texts: &[&str], elsewhere: Option<Decimal>) -> Result<Vec<f64>, AmbiguousNumbers> {
        let mut store = CellStore::new(false);
        texts.iter().for_each(|text| store.push(text));
        let style = NumberFormatEvidence::of(&store).style(elsewhere)?;
        let value = |row| match style.read(store.get(row)) {
            CellValue::Number(value) => value,
            CellValue::Missing => f64::INFINITY,
            CellValue::Other(_) => f64::NEG_INFINITY,
        };
        Ok((0..store.rows()).map(value).collect())
    }

    #[test]
    fn a_column_tells_what_its_marks_mean() {
        let columns: [(&[&str], &[f64]); 17] = [
            (&["1,234.5", "7", "1,000"], &[1234.5, 7.0, 1000.0]),
            (&["1.234,5", "7", "1.000"], &[1234.5, 7.0, 1000.0]),
            (&["1 234,50", "1\u{a0}234\u{a0}567,5"], &[1234.5, 1_234_567.5]),
            (&["1'234.50", "12.25"], &[1234.5, 12.25]),
            (&["1,234,567", "1,234"], &[1_234_567.0, 1234.0]),
            (&["12,34,567.5", "1,234"], &[1_234_567.5, 1234.0]),
            (&["12,5", "-0,25", "3"], &[12.5, -0.25, 3.0]),
            (&["1.234", "12000", "0.5"], &[1.234, 12000.0, 0.5]),
            (&["$ (500.25)", "$ 7"], &[-500.25, 7.0]),
            (&["€ 12.50", "€1,250.00", "-€3.10"], &[12.5, 1250.0, -3.1]),
            (&["12.5 EUR", "3 EUR"], &[12.5, 3.0]),
            (&["(7.5)", "7.5-", "\u{2212}7.5"], &[-7.5, -7.5, -7.5]),
            (&["5 %", "12.5%", "0"], &[5.0, 12.5, 0.0]),
            (&["2.5E3", "1e-2", "7"], &[2500.0, 0.01, 7.0]),
            (&["１２.５", "007", "+3.5"], &[12.5, 7.0, 3.5]),
            (&["-", "n/a", "#N/A", "1.5"], &[f64::INFINITY, f64::INFINITY, f64::INFINITY, 1.5]),
            (
                &["about 5", "#DIV/0!", "1.5", "1.2.3"],
                &[f64::NEG_INFINITY, f64::NEG_INFINITY, 1.5, f64::NEG_INFINITY],
            ),
        ];
        for (texts, values) in columns {
            assert_eq!(read(texts, None).as_deref(), Ok(values), "{texts:?}");
        }
    }

    #[test]
    fn what_nothing_decides_is_refused() {
        let comma = Some(Decimal::Comma);
        let point = Some(Decimal::Point);
        assert_eq!(read(&["20.000", "500"], None), Err(AmbiguousNumbers::Mark(0)));
        assert_eq!(read(&["20.000", "500"], point), Err(AmbiguousNumbers::Mark(0)));
        assert_eq!(read(&["20.000", "500"], comma), Ok(vec![20_000.0, 500.0]));
        assert_eq!(read(&["500", "20,000"], point), Ok(vec![500.0, 20_000.0]));
        assert_eq!(read(&["20.125", "13.250"], point), Ok(vec![20.125, 13.25]));
        assert_eq!(read(&["20.125", "13.250"], None), Err(AmbiguousNumbers::Mark(0)));
        assert_eq!(read(&["20.000", "2.500"], point), Err(AmbiguousNumbers::Mark(0)));
        assert_eq!(read(&["24000", "28.000"], point), Err(AmbiguousNumbers::Mark(1)));
        assert_eq!(read(&["CHF 24'000", "EUR 28'000"], None), Err(AmbiguousNumbers::Units(0, 1)));
        assert_eq!(read(&["1.5", "1,5"], None), Err(AmbiguousNumbers::Marks(0, 1)));
        assert_eq!(read(&["€ 5", "$ 5"], None), Err(AmbiguousNumbers::Units(0, 1)));
        assert_eq!(read(&["0%", "5%", "0.05"], None), Err(AmbiguousNumbers::Units(1, 2)));
        assert_eq!(read(&["0%", "0.05"], None), Ok(vec![0.0, 0.05]));
    }
}
