//! Reads a table from Arrow record batches, whether they come from files or from another program.

use std::sync::{Arc, OnceLock};

use arrow_array::RecordBatch;
use arrow_schema::{DataType, Field, Fields};

use super::arrow_cells::{find_doubles, is_supported, visit_cells};
use super::builder::check_width;
use super::column::{CellStore, MAX_CELL};
use super::fault::PartLabel;
use super::folder::match_names;
use super::lazy::{LARGE_TABLE_CELLS, LazyStore};
use super::packed::Allowance;
use super::seconds::add_seconds;
use super::{
    Cell, DeclaredType, FileFault, ReadOptions, Reading, RowLines, Table, TableOrigin, name_key,
    one_line,
};
use crate::error::LearnError;

/// How many bytes of text, or cells, one byte of a file may stand for. Sorted columns shrink far more than text does.
const RATIO: u64 = 2000;

pub(super) type BatchVisitor<'a> = dyn FnMut(&RecordBatch) -> Result<(), FileFault> + 'a;

/// Record batches that can be read more than once.
pub(super) trait BatchSource: Send + Sync {
    fn fields(&self) -> &Fields;

    /// Returns the size of the file, if there is one.
    fn size(&self) -> Option<u64>;

    /// Returns the rows that the source claims to have, if reading one column does not read the others.
    fn count_columnar_rows(&self) -> Option<usize>;

    /// Visits all rows of some columns, whose positions ascend.
    fn read(&self, columns: &[usize], visit: &mut BatchVisitor<'_>) -> Result<(), FileFault>;
}

struct Frame(Fields, Vec<RecordBatch>);

impl BatchSource for Frame {
    fn fields(&self) -> &Fields {
        &self.0
    }

    fn size(&self) -> Option<u64> {
        None
    }

    fn count_columnar_rows(&self) -> Option<usize> {
        Some(self.1.iter().map(RecordBatch::num_rows).sum())
    }

    fn read(&self, columns: &[usize], visit: &mut BatchVisitor<'_>) -> Result<(), FileFault> {
        self.1.iter().try_for_each(|batch| {
            visit(&batch.project(columns).map_err(|error| FileFault::new(error.to_string()))?)
        })
    }
}

/// Returns the origin of a table that a program has in memory, as batches with these fields.
///
/// # Errors
/// [`LearnError::Data`] if no column has a supported type.
pub fn wrap_batches(fields: Fields, batches: Vec<RecordBatch>) -> Result<TableOrigin, LearnError> {
    const NAME: &str = "the table";
    if let Some(first) = fields.first().filter(|_| !fields.iter().any(|own| is_supported(own))) {
        return Err(FileFault::new(describe_unsupported(first) + CONVERT).within(NAME));
    }
    let frame: Arc<dyn BatchSource> = Arc::new(Frame(fields, batches));
    Ok(TableOrigin::Program(Arc::new(move |options| {
        let parts = vec![(Arc::clone(&frame), PartLabel::default())];
        read(parts, NAME, options).map_err(|fault| fault.within(NAME))
    })))
}

const CONVERT: &str = "; convert it to numbers or text";

fn describe_unsupported(field: &Field) -> String {
    let [name, kind] =
        [field.name(), &field.data_type().to_string()].map(|text| super::shorten(text));
    format!("column {name} holds {kind}, which is not supported")
}

/// The parts of a table, whose columns are matched by name.
struct Parts {
    /// The columns of the first part, followed by those of its partition.
    header: Vec<String>,
    /// Each part with the position in the header of each of its fields.
    parts: Vec<(Arc<dyn BatchSource>, PartLabel, Vec<usize>)>,
    options: ReadOptions,
}

/// Some columns of a table.
struct Decoded {
    stores: Vec<CellStore>,
    rows: usize,
    lines: RowLines,
    /// The first cell that is too long. Such cells are empty.
    overlong: Option<FileFault>,
}

/// Reads a table, and decodes the columns that are [in use](ReadOptions::using).
pub(super) fn read(
    sources: Vec<(Arc<dyn BatchSource>, PartLabel)>,
    name: &str,
    options: &ReadOptions,
) -> Result<Table, FileFault> {
    let sources = sources.into_iter().map(|(source, label)| (add_seconds(source, options), label));
    let parts = Arc::new(Parts::new(sources.collect(), options)?);
    let all = &parts.header;
    if options.is_names_only {
        let stores = all.iter().map(|_| CellStore::new(false)).collect();
        return Ok(Table::new(name.to_owned(), all.clone(), stores, options.clone()));
    }
    let is_named = |at: usize| options.used.as_ref().map(|used| used.contains(&name_key(&all[at])));
    let (mut kept, mut used, mut numeric, mut notes) =
        (Vec::new(), Vec::new(), Vec::new(), Vec::new());
    let mut is_category = Vec::new();
    let mut is_numeric = Vec::new();
    for (at, fields) in parts.list_fields().into_iter().enumerate() {
        let column = &all[at];
        is_numeric
            .push(!fields.is_empty() && fields.iter().all(|own| own.data_type().is_numeric()));
        if let Some(field) = fields.iter().find(|field| !is_supported(field)) {
            let what = describe_unsupported(field);
            match is_named(at) {
                Some(true) => return Err(FileFault::new(what + CONVERT)),
                Some(false) => {}
                None => notes.push(what + ", and is left out"),
            }
            continue;
        }
        kept.push(at);
        is_category
            .push(fields.iter().any(|own| matches!(own.data_type(), DataType::Dictionary(..))));
        if is_named(at) != Some(false) {
            used.push(at);
            if is_numeric[at] {
                numeric.push(at);
            }
            let named = fields.first().filter(|_| is_named(at).is_some());
            notes.extend(named.and_then(|field| note_duration(column, field)));
        }
    }
    let mut counts = parts.parts.iter().map(|(source, ..)| source.count_columnar_rows());
    let claimed = counts.try_fold(0usize, |all, own| all.checked_add(own?)).unwrap_or(0);
    if options.defers && claimed.saturating_mul(used.len()) > LARGE_TABLE_CELLS {
        // One column, mostly the target, gives the true number of rows.
        let last = used.last().copied();
        used.retain(|at| Some(*at) == last || numeric.binary_search(at).is_err());
    }
    let decoding_fault = Arc::new(OnceLock::new());
    let Decoded { stores, rows, lines, overlong } = parts.decode(&used)?;
    match overlong {
        Some(fault) if options.reading == Reading::Whole => return Err(fault),
        Some(fault) => notes.push(format!("{}. Such cells count as missing", fault.describe())),
        None => {}
    }
    let mut stores = stores.into_iter();
    let store = |at: &usize| match used.binary_search(at).ok().and_then(|_| stores.next()) {
        Some(store) => store.into(),
        None => {
            let fault = numeric.binary_search(at).ok().map(|_| Arc::clone(&decoding_fault));
            defer(Arc::clone(&parts), (*at, rows), is_numeric[*at], fault)
        }
    };
    let stores: Vec<LazyStore> = kept.iter().map(store).collect();
    let header = kept.iter().map(|at| all[*at].clone()).collect();
    let mut table = Table::with_rows(name.to_owned(), header, stores, rows, options.clone());
    for (column, is_category) in table.columns.iter_mut().zip(is_category) {
        column.declared = is_category.then_some(DeclaredType::Category);
    }
    Table { lines, notes, decoding_fault, ..table }.finish()
}

/// Returns a column that is decoded on demand. It is empty if that fails, and a column in use then sets its `fault`.
fn defer(
    parts: Arc<Parts>,
    (position, rows): (usize, usize),
    is_numeric: bool,
    fault: Option<Arc<OnceLock<String>>>,
) -> LazyStore {
    LazyStore::new(is_numeric, move || {
        let decoded = parts.decode(&[position]).and_then(|mut decoded| {
            let store = decoded.stores.pop().filter(|_| decoded.rows == rows);
            store.ok_or_else(|| FileFault::new("its columns differ in length; write it again"))
        });
        decoded.unwrap_or_else(|why| {
            if let Some(fault) = &fault {
                fault.get_or_init(|| why.describe());
            }
            let mut empty = CellStore::new(false);
            (0..rows).for_each(|_| empty.push(""));
            empty
        })
    })
}

/// The unit of durations depends on the program that wrote them, so two parties may differ by a factor of 1,000.
fn note_duration(column: &str, field: &Field) -> Option<String> {
    let DataType::Duration(unit) = field.data_type() else { return None };
    let unit = format!("{unit:?}s").to_lowercase();
    Some(format!(
        "the durations in column {column} are read as {unit}; if the job uses another unit, convert them with `units` in \
         your schema file. New schemas use {column}.seconds, which has one unit everywhere"
    ))
}

impl Parts {
    fn new(
        sources: Vec<(Arc<dyn BatchSource>, PartLabel)>,
        options: &ReadOptions,
    ) -> Result<Self, FileFault> {
        let names_of = |source: &dyn BatchSource| -> Vec<String> {
            source.fields().iter().map(|field| one_line(field.name().trim()).into_owned()).collect()
        };
        let own = sources.first().map(|(source, _)| names_of(&**source)).unwrap_or_default();
        let mut header = own.clone();
        let keys = sources.first().into_iter().flat_map(|(_, label)| &label.partition);
        header.extend(keys.map(|(key, _)| key.clone()).filter(|key| !own.contains(key)));
        check_width(&header)?;
        let place = |(source, label): (Arc<dyn BatchSource>, PartLabel)| {
            let places =
                match_names(&own, &names_of(&*source)).map_err(|own| own.in_part(&label))?;
            Ok((source, label, places))
        };
        let parts = sources.into_iter().map(place).collect::<Result<_, FileFault>>()?;
        Ok(Self { header, parts, options: options.clone() })
    }

    /// Returns the fields of each column in all parts.
    fn list_fields(&self) -> Vec<Vec<&Field>> {
        let mut all = vec![Vec::new(); self.header.len()];
        for (source, _, places) in &self.parts {
            source.fields().iter().zip(places).for_each(|(field, at)| all[*at].push(&**field));
        }
        all
    }

    /// Decodes the columns at these ascending positions.
    fn decode(&self, positions: &[usize]) -> Result<Decoded, FileFault> {
        let stores = positions.iter().map(|at| self.options.store(&self.header[*at])).collect();
        let mut all = Decoded { stores, rows: 0, lines: RowLines::after(0), overlong: None };
        let size: Option<u64> = self.parts.iter().map(|(source, ..)| source.size()).sum();
        let mut allowance = Allowance::new(size.unwrap_or(u64::MAX), RATIO);
        for (source, label, places) in &self.parts {
            let first_row = all.rows;
            all.lines.begin_part(first_row as u64, label);
            let wanted =
                |(field, at): (usize, &usize)| Some((field, positions.binary_search(at).ok()?));
            let (fields, stores): (Vec<usize>, Vec<usize>) =
                places.iter().enumerate().filter_map(wanted).unzip();
            let constants = label.partition.iter().filter_map(|(key, value)| {
                let at =
                    places.len() + self.header[places.len()..].iter().position(|own| own == key)?;
                Some((positions.binary_search(&at).ok()?, value))
            });
            let constants: Vec<(usize, &String)> = constants.collect();
            let mut add = |batch: &RecordBatch| {
                let rows = batch.num_rows();
                let mut bytes = 0;
                allowance.spend((rows as u64).saturating_mul(positions.len().max(1) as u64))?;
                for (array, at) in batch.columns().iter().zip(&stores) {
                    let store = &mut all.stores[*at];
                    if let Some(values) = find_doubles(array) {
                        store.push_numbers(&values);
                        continue;
                    }
                    visit_cells(array, &mut |cell| match cell {
                        Cell::Number(value) => store.push_number(value),
                        Cell::Empty => store.push(""),
                        Cell::Text(text) if text.len() <= MAX_CELL => {
                            bytes += text.len() as u64;
                            store.push(text);
                        }
                        Cell::Text(text) => {
                            let line = (store.rows() - first_row) as u64 + 1;
                            let column = &self.header[positions[*at]];
                            let describe =
                                || FileFault::overlong(line, column, text).in_part(label);
                            all.overlong.get_or_insert_with(describe);
                            store.push("");
                        }
                    });
                }
                for (at, value) in &constants {
                    (0..rows).for_each(|_| all.stores[*at].push(value.trim()));
                }
                all.rows += rows;
                Ok(allowance.spend(bytes)?)
            };
            source.read(&fields, &mut add).map_err(|fault| fault.in_part(label))?;
        }
        Ok(all)
    }
}
