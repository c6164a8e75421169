//! One column of a table: numbers in eight bytes each, or texts one after the other.

use std::borrow::Cow;
use std::ops::Range;

use serde::{Deserialize, Serialize};

use super::numbers::Decimal;

/// Rows of one piece: a column grows by pieces, so that it is never copied and nothing stands empty.
const PIECE: usize = 1 << 16;

/// Texts among numbers from which on a column is kept as texts, with more than one in eight.
const FEW: usize = 64;

/// Most bytes of one cell, as in a spreadsheet: a piece then stays within 32 bits.
pub(super) const MAX_CELL: usize = 32_767;

/// The digits that a 64-bit float holds without loss.
const EXACT_DIGITS: usize = 15;

/// A number written by a program, unless it is a whole one with more digits than a float holds: a code.
pub fn exact_number(text: &str) -> Option<f64> {
    let digits = text.bytes().filter(u8::is_ascii_digit).count();
    let is_code = digits > EXACT_DIGITS && !text.contains('.');
    if is_code { None } else { text.parse().ok() }
}

/// What stands in a cell.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Cell<'a> {
    /// Nothing.
    Empty,
    /// A number that was written plainly, such as `-12.5`.
    Number(f64),
    /// Anything else.
    Text(&'a str),
}

/// The cells of a column.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct CellStore {
    cells: StoredCells,
    /// The first row whose point is surely one of decimals: beside it `1.234` is no thousand.
    decimals: Option<usize>,
    /// The declared decimal mark, if each cell is read [by itself](super::fixed).
    by_cell: Option<Decimal>,
    /// Then the first row such as `1.234`, and the first that no round thousand has: what its owner should declare.
    open: Option<usize>,
    uneven: Option<usize>,
}

#[derive(Clone, Serialize, Deserialize)]
enum StoredCells {
    Numbers(PlainNumbers),
    Texts(TextCells),
}

/// Plain numbers, and few cells of another kind.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct PlainNumbers {
    /// NaN for cells that are empty or stand in `others`.
    pieces: Vec<Vec<f64>>,
    rows: usize,
    others: Vec<(usize, Box<str>)>,
    /// The zeros that end each row's fraction, up to the last row that has any. They tell the code `1.10` from `1.1`.
    #[serde(skip)]
    final_zeros: Vec<u8>,
}

/// Texts, the empty one for an empty cell.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct TextCells {
    pieces: Vec<(String, Vec<u32>)>,
    rows: usize,
}

impl TextCells {
    pub(super) fn push(&mut self, text: &str) {
        if self.rows.is_multiple_of(PIECE) {
            if let Some((all, _)) = self.pieces.last_mut() {
                all.shrink_to_fit();
            }
            self.pieces.push((String::new(), Vec::new()));
        }
        if let Some((all, ends)) = self.pieces.last_mut() {
            all.push_str(text);
            ends.push(u32::try_from(all.len()).unwrap_or(u32::MAX));
        }
        self.rows += 1;
    }

    pub(super) fn get(&self, row: usize) -> &str {
        let Some((all, ends)) = self.pieces.get(row / PIECE) else { return "" };
        let at = row % PIECE;
        let end = ends.get(at).copied().unwrap_or(0);
        let start = at.checked_sub(1).and_then(|at| ends.get(at)).copied().unwrap_or(0);
        all.get(start as usize..end as usize).unwrap_or_default()
    }

    fn pop(&mut self) {
        let Some((all, ends)) = self.pieces.last_mut() else { return };
        ends.pop();
        all.truncate(ends.last().copied().unwrap_or(0) as usize);
        if ends.is_empty() {
            self.pieces.pop();
        }
        self.rows -= 1;
    }
}

impl PlainNumbers {
    #[inline]
    fn number(&mut self, value: f64) {
        match self.pieces.last_mut() {
            Some(piece) if piece.len() < PIECE => piece.push(value),
            _ => {
                // Small tables are many: they get no piece of full size.
                let mut piece = Vec::with_capacity(if self.rows == 0 { 16 } else { PIECE });
                piece.push(value);
                self.pieces.push(piece);
            }
        }
        self.rows += 1;
    }

    /// Adds a number that was written as `text`.
    #[inline]
    fn written(&mut self, PlainNumber { value, point, .. }: PlainNumber, text: &str) {
        if point && text.ends_with('0') {
            let digits = text.trim_end_matches('0');
            if !digits.ends_with('.') {
                self.set_final_zeros(u8::try_from(text.len() - digits.len()).unwrap_or(u8::MAX));
            }
        }
        self.number(value);
    }

    /// Sets the final zeros of the next row.
    fn set_final_zeros(&mut self, zeros: u8) {
        self.final_zeros.resize(self.rows, 0);
        self.final_zeros.push(zeros);
    }

    fn get(&self, row: usize) -> Cell<'_> {
        let value = self.pieces.get(row / PIECE).and_then(|piece| piece.get(row % PIECE));
        match value {
            Some(value) if !value.is_nan() => Cell::Number(*value),
            _ => match self.others.binary_search_by_key(&row, |(row, _)| *row) {
                Ok(at) => self.others.get(at).map_or(Cell::Empty, |(_, text)| Cell::Text(text)),
                Err(_) => Cell::Empty,
            },
        }
    }
}

impl CellStore {
    pub(super) fn new(texts: bool) -> Self {
        let cells = if texts {
            StoredCells::Texts(TextCells::default())
        } else {
            StoredCells::Numbers(PlainNumbers::default())
        };
        Self { cells, decimals: None, by_cell: None, open: None, uneven: None }
    }

    /// An empty column in which no cell depends on another one. `decimal` is the mark before a fraction.
    pub(super) fn by_cell(decimal: Decimal) -> Self {
        Self { by_cell: Some(decimal), ..Self::new(false) }
    }

    /// Returns an empty column whose cells are read as those of this one.
    pub(super) fn emptied(&self) -> Self {
        Self { by_cell: self.by_cell, ..Self::new(false) }
    }

    /// Returns only these ascending rows, each of which reads as before.
    pub(super) fn select(&self, rows: &[usize]) -> Self {
        let cells = match &self.cells {
            StoredCells::Texts(all) => {
                let mut texts = TextCells::default();
                rows.iter().for_each(|row| texts.push(all.get(*row)));
                StoredCells::Texts(texts)
            }
            StoredCells::Numbers(all) => {
                let mut numbers = PlainNumbers::default();
                for row in rows {
                    let cell = all.get(*row);
                    if let Some(zeros @ 1..) = all.final_zeros.get(*row) {
                        numbers.set_final_zeros(*zeros);
                    }
                    if let Cell::Text(text) = cell {
                        numbers.others.push((numbers.rows, text.into()));
                    }
                    numbers.number(if let Cell::Number(value) = cell { value } else { f64::NAN });
                }
                StoredCells::Numbers(numbers)
            }
        };
        let last = rows.len().checked_sub(1);
        let [decimals, open, uneven] = [self.decimals, self.open, self.uneven]
            .map(|row| Some(rows.binary_search(&row?).unwrap_or_else(|next| next).min(last?)));
        Self { cells, decimals, by_cell: self.by_cell, open, uneven }
    }

    /// Whether all cells are empty or plain numbers.
    pub(super) fn is_plain(&self) -> bool {
        self.open.is_none()
            && matches!(&self.cells, StoredCells::Numbers(numbers) if numbers.others.is_empty())
    }

    /// Returns the numbers of some rows, NaN for an empty cell, if the column [is plain](Self::is_plain) and one piece holds them.
    pub(super) fn find_plain(&self, rows: Range<usize>) -> Option<&[f64]> {
        let StoredCells::Numbers(numbers) = &self.cells else { return None };
        let piece = numbers.pieces.get(rows.start / PIECE).filter(|_| self.is_plain())?;
        piece.get(rows.start % PIECE..)?.get(..rows.len())
    }

    pub(super) const fn decimals(&self) -> Option<usize> {
        self.decimals
    }

    /// Of a column whose cells are read by themselves: the first number that may be a thousand, and the first of those
    /// that is no round one.
    pub(super) const fn open(&self) -> Option<(Option<usize>, Option<usize>)> {
        if self.by_cell.is_some() { Some((self.open, self.uneven)) } else { None }
    }

    pub(super) fn push(&mut self, text: &str) {
        let numbers = match &mut self.cells {
            StoredCells::Texts(texts) => return texts.push(text),
            StoredCells::Numbers(numbers) => numbers,
        };
        if text.is_empty() {
            return numbers.number(f64::NAN);
        }
        if let Some(decimal) = self.by_cell {
            let Some(plain @ PlainNumber { point, group, .. }) = lone_number(text, decimal) else {
                return self.other(text);
            };
            let shown = if group { &mut self.open } else { &mut self.decimals };
            if point && shown.is_none() {
                *shown = Some(numbers.rows);
            }
            if group && self.uneven.is_none() && !text.ends_with("00") {
                self.uneven = Some(numbers.rows);
            }
            return numbers.written(plain, text);
        }
        match plain_number(text) {
            Some(plain @ PlainNumber { point, group, .. }) if !group || self.decimals.is_some() => {
                if point && !group && self.decimals.is_none() {
                    self.decimals = Some(numbers.rows);
                }
                numbers.written(plain, text);
            }
            _ => self.other(text),
        }
    }

    /// Adds a text that is no plain number to a column of numbers.
    fn other(&mut self, text: &str) {
        let StoredCells::Numbers(numbers) = &mut self.cells else { return };
        numbers.others.push((numbers.rows, text.into()));
        numbers.number(f64::NAN);
        if numbers.others.len() > FEW && numbers.others.len() > numbers.rows / 8 {
            self.turn_to_texts();
        }
    }

    /// Adds a number that a file holds as one.
    pub(super) fn push_number(&mut self, value: f64) {
        if self.decimals.is_none() && value.is_finite() && value.fract() != 0.0 {
            self.decimals = Some(self.rows());
        }
        // A text shows no negative zero.
        let value = if self.by_cell.is_some() { value + 0.0 } else { value };
        match &mut self.cells {
            StoredCells::Numbers(numbers) if value.is_finite() => numbers.number(value),
            _ if value.is_nan() => self.push(""),
            _ => self.push(&self.printed(value)),
        }
    }

    /// As [`Self::push_number`] for each value.
    #[cfg(feature = "arrow")]
    pub(super) fn push_numbers(&mut self, mut values: &[f64]) {
        let has_infinity = values.iter().fold(false, |found, value| found | value.is_infinite());
        let (StoredCells::Numbers(numbers), false) = (&mut self.cells, has_infinity) else {
            return values.iter().for_each(|value| self.push_number(*value));
        };
        let find_fraction = || values.iter().position(|value| value.fract().abs() > 0.0);
        self.decimals = self.decimals.or_else(|| Some(numbers.rows + find_fraction()?));
        // Adding the negative zero changes no number.
        let zero = if self.by_cell.is_some() { 0.0 } else { -0.0 };
        while let Some((first, rest)) = values.split_first() {
            numbers.number(first + zero);
            let Some(piece) = numbers.pieces.last_mut() else { return };
            let fitting;
            (fitting, values) = rest.split_at(rest.len().min(PIECE - piece.len()));
            piece.extend(fitting.iter().map(|value| value + zero));
            numbers.rows += fitting.len();
        }
    }

    /// Adds a cell of another column.
    pub(super) fn push_cell(&mut self, cell: Cell<'_>) {
        match cell {
            Cell::Empty => self.push(""),
            Cell::Number(value) => self.push_number(value),
            Cell::Text(text) => self.push(text),
        }
    }

    /// A number as a text that this column reads as the same number.
    fn printed(&self, value: f64) -> String {
        let mut text = printed(value);
        let is_thousand = || plain_number(&text).is_some_and(|plain| plain.group);
        if self.by_cell == Some(Decimal::Comma) && is_thousand() {
            text.push('0');
        }
        text
    }

    fn turn_to_texts(&mut self) {
        let mut texts = TextCells::default();
        (0..self.rows()).for_each(|row| match self.get(row) {
            Cell::Number(value) if !self.has_final_zeros(row) => texts.push(&self.printed(value)),
            _ => texts.push(&self.spell(row)),
        });
        self.cells = StoredCells::Texts(texts);
    }

    pub(super) const fn rows(&self) -> usize {
        match &self.cells {
            StoredCells::Numbers(numbers) => numbers.rows,
            StoredCells::Texts(texts) => texts.rows,
        }
    }

    pub(super) fn get(&self, row: usize) -> Cell<'_> {
        match &self.cells {
            StoredCells::Numbers(numbers) => numbers.get(row),
            StoredCells::Texts(texts) => match texts.get(row) {
                "" => Cell::Empty,
                // A column turns to texts because of its other cells, which may not show in this one.
                text => match self.by_cell.and_then(|decimal| lone_number(text, decimal)) {
                    Some(plain) => Cell::Number(plain.value),
                    None => Cell::Text(text),
                },
            },
        }
    }

    /// The cell's text; that of a number in its shortest form.
    pub(super) fn text(&self, row: usize) -> Cow<'_, str> {
        match self.get(row) {
            Cell::Empty => Cow::Borrowed(""),
            Cell::Text(text) => Cow::Borrowed(text),
            Cell::Number(value) => Cow::Owned(printed(value)),
        }
    }

    /// As [`Self::text`], but a fraction keeps its final zeros.
    pub(super) fn spell(&self, row: usize) -> Cow<'_, str> {
        match &self.cells {
            StoredCells::Texts(texts) => texts.get(row).into(),
            StoredCells::Numbers(numbers) => match numbers.final_zeros.get(row) {
                Some(zeros @ 1..) => {
                    format!("{}{}", self.text(row), "0".repeat((*zeros).into())).into()
                }
                _ => self.text(row),
            },
        }
    }

    /// Returns whether a plain number of a row has a fraction that ends in 0.
    pub(super) fn has_final_zeros(&self, row: usize) -> bool {
        matches!(&self.cells, StoredCells::Numbers(own) if matches!(own.final_zeros.get(row), Some(1..)))
    }

    /// The texts of all cells.
    pub(super) fn texts(&self) -> TextCells {
        let mut texts = TextCells::default();
        (0..self.rows()).for_each(|row| texts.push(&self.text(row)));
        texts
    }

    /// Whether any cell has something in it.
    pub(super) fn any(&self) -> bool {
        (0..self.rows()).any(|row| self.get(row) != Cell::Empty)
    }

    /// Takes the last row away.
    pub(super) fn pop(&mut self) {
        if self.by_cell.is_some() {
            let last = self.rows().saturating_sub(1);
            for shown in [&mut self.decimals, &mut self.open, &mut self.uneven] {
                *shown = shown.filter(|row| *row < last);
            }
        }
        match &mut self.cells {
            StoredCells::Texts(texts) => texts.pop(),
            StoredCells::Numbers(numbers) => {
                if let Some(piece) = numbers.pieces.last_mut() {
                    piece.pop();
                    numbers.rows -= 1;
                    if piece.is_empty() {
                        numbers.pieces.pop();
                    }
                }
                numbers.final_zeros.truncate(numbers.rows);
                while numbers.others.last().is_some_and(|(row, _)| *row >= numbers.rows) {
                    numbers.others.pop();
                }
            }
        }
    }
}

/// A number in its shortest form, without a negative zero.
pub(super) fn printed(value: f64) -> String {
    (value + 0.0).to_string()
}

#[derive(Clone, Copy)]
struct PlainNumber {
    value: f64,
    point: bool,
    /// Whether the point may be a mark of thousands, as in `20.000`.
    group: bool,
}

/// A number as programs write it: digits, perhaps with a point and a minus before. What may be a code
/// (`007`, `1E5`, `+49`, more digits than a float holds) stays a text.
fn plain_number(text: &str) -> Option<PlainNumber> {
    let bytes = text.as_bytes();
    let (sign, digits) = match bytes {
        [b'-', digits @ ..] => (-1, digits),
        _ => (1, bytes),
    };
    let (units, places, mantissa) = match digits.len() {
        4..=8 => eight_digits(digits)?,
        _ => taken_apart(digits)?,
    };
    let (leading_zero, point) = (digits.first() == Some(&b'0'), places > 0);
    if units == 0 || leading_zero && units > 1 {
        return None;
    }
    let group = places == 3 && units <= 3 && !leading_zero;
    if units + places > EXACT_DIGITS {
        let value = text.parse().ok().filter(|value: &f64| point && value.is_finite())?;
        return Some(PlainNumber { value, point, group });
    }
    // Both are exact, so the quotient is rounded once, as a parser would.
    let value = whole_float(mantissa) / POWERS.get(places)?;
    Some(PlainNumber { value: if sign < 0 { -value } else { value }, point, group })
}

/// A plain number that no other cell can give another meaning. Longer ones stay texts, which may be codes.
fn lone_number(text: &str, decimal: Decimal) -> Option<PlainNumber> {
    let plain = if text.len() <= EXACT_DIGITS { plain_number(text)? } else { return None };
    (!plain.group || decimal == Decimal::Point)
        .then_some(PlainNumber { value: plain.value + 0.0, ..plain })
}

/// A number from 0 to below 2^52 as a float. The processor's own conversion waits for the quotient of the cell
/// before, since both use one register.
fn whole_float(number: i64) -> f64 {
    const UNIT: f64 = (1u64 << 52) as f64;
    f64::from_bits(UNIT.to_bits() | number.cast_unsigned()) - UNIT
}

/// Digits before a point, digits after it, and all of them as one number; `None` if there is anything else.
fn taken_apart(text: &[u8]) -> Option<(usize, usize, i64)> {
    let (units, mantissa) = leading_digits(text, 0);
    match text.get(units..)? {
        [] => Some((units, 0, mantissa)),
        [b'.', rest @ ..] => {
            let (places, mantissa) = leading_digits(rest, mantissa);
            (places > 0 && places == rest.len()).then_some((units, places, mantissa))
        }
        _ => None,
    }
}

/// The same for 4 to 8 characters, as most cells have, in one word instead of one after the other: a processor
/// guesses the length of a loop wrongly at every other cell.
fn eight_digits(text: &[u8]) -> Option<(usize, usize, i64)> {
    const ONES: u64 = u64::MAX / 255;
    let (first, last) = (text.first_chunk::<4>()?, text.last_chunk::<4>()?);
    let last = u64::from(u32::from_le_bytes(*last)) << (8 * (text.len() - 4));
    let word = u64::from(u32::from_le_bytes(*first)) | last;
    // The lowest byte that is a point, by its highest bit.
    let points = word ^ (ONES * u64::from(b'.'));
    let points = points.wrapping_sub(ONES) & !points & (ONES << 7);
    let (units, places, digits) = if points == 0 {
        (text.len(), 0, word)
    } else {
        let at = points.trailing_zeros() / 8;
        let before = (1u64 << (8 * at)) - 1;
        let units = at as usize;
        (units, text.len() - units - 1, (word & before) | ((word >> 8) & !before))
    };
    if points != 0 && places == 0 {
        return None;
    }
    // To the end of the word, with zeros in front.
    let empty = 8 * (8 - units - places);
    let zeros = ONES * u64::from(b'0');
    let digits = (digits << empty) | (zeros & !(u64::MAX << empty));
    let high = ONES * 0xf0;
    if digits & high != zeros || digits.wrapping_add(ONES * 6) & high != zeros {
        return None;
    }
    // Pairs of digits, then pairs of those, then both halves.
    let pairs = (digits & (ONES * 0x0f)).wrapping_mul(10 * 256 + 1) >> 8;
    let fours = (pairs & 0x00ff_00ff_00ff_00ff).wrapping_mul((100 << 16) + 1) >> 16;
    let all = (fours & 0x0000_ffff_0000_ffff).wrapping_mul((10_000 << 32) + 1) >> 32;
    Some((units, places, i64::try_from(all).ok()?))
}

/// How many digits stand in front, and `mantissa` followed by them; without meaning beyond 19 digits.
fn leading_digits(text: &[u8], mut mantissa: i64) -> (usize, i64) {
    let mut count = 0;
    for byte in text {
        let digit = byte.wrapping_sub(b'0');
        if digit > 9 {
            break;
        }
        mantissa = mantissa.wrapping_mul(10).wrapping_add(i64::from(digit));
        count += 1;
    }
    (count, mantissa)
}

pub(super) const POWERS: [f64; EXACT_DIGITS + 1] =
    [1e0, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plain_numbers_are_those_that_a_parser_gives() {
        for text in [
            "0",
            "7",
            "-7",
            "12.5",
            "0.1",
            "0.123",
            "24295.29",
            "123456789012345",
            "0.30000000000000004",
        ] {
            let plain = plain_number(text).unwrap();
            assert_eq!(plain.value.to_bits(), text.parse::<f64>().unwrap().to_bits(), "{text}");
        }
        for text in [
            "",
            "-",
            ".",
            "5.",
            ".5",
            "007",
            "+5",
            "1e5",
            "1,5",
            "1.2.3",
            "1234567890123456",
            "--1",
            "NaN",
        ] {
            assert!(plain_number(text).is_none(), "{text}");
        }
        assert!(plain_number("20.000").unwrap().group);
        assert!(!plain_number("0.125").unwrap().group && !plain_number("1234.500").unwrap().group);
    }

    #[test]
    fn digits_at_once_are_digits_one_by_one() {
        let letters = b"0123456789.9,-e/:";
        for seed in 0..300_000u64 {
            let mut rest = seed.wrapping_mul(0x9e37_79b9_7f4a_7c15);
            let text: Vec<u8> = (0..4 + seed % 5)
                .map(|_| {
                    rest = rest.rotate_left(11).wrapping_mul(0x2545_f491_4f6c_dd1d);
                    // Mostly digits, so that many are numbers.
                    letters[(rest >> 33) as usize % if rest & 3 == 0 { 17 } else { 11 }]
                })
                .collect();
            assert_eq!(
                eight_digits(&text),
                taken_apart(&text),
                "{:?}",
                String::from_utf8_lossy(&text)
            );
        }
    }

    #[test]
    fn a_column_gives_back_what_was_put_in() {
        let texts = |row: usize| match row % 7 {
            0 => String::new(),
            1 if row > 70_000 => format!("x{row}"),
            _ => row.to_string(),
        };
        let mut store = CellStore::new(false);
        (0..200_000).for_each(|row| store.push(&texts(row)));
        for row in (0..200_000).step_by(13).chain([65_535, 65_536, 199_999]) {
            assert_eq!(store.text(row), texts(row), "{row}");
        }
        store.pop();
        assert_eq!((store.rows(), store.text(199_998).into_owned()), (199_999, texts(199_998)));
    }
}
