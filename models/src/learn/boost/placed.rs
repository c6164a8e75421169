//! Implements a party's rows before their bins are agreed: the choice of validation rows, and the sketches.

use core::hint::select_unpredictable;
use std::collections::HashMap;
use std::sync::OnceLock;

use quorate_protocols::internal::{Binning, TreeRules};
use quorate_protocols::model::Boost;
use quorate_protocols::workload::{BoostSpec, Buckets, Schema};

use super::super::LearnError;
use super::super::held_out::choose_by_values;
use super::slopes::draw;
use super::{ValueSource, find_bins, list_sources, missing_place, place, places, rows_of};
use crate::rows::blocks::{BlockSource, BlockView};
use crate::rows::customers::Customers;
use crate::rows::data::{Dataset, real_value};
use crate::rows::roles::numbers_equal_rows;
use crate::rows::roles::{
    find_date_column, find_newest, keep_role_columns, list_dates, read_roles,
};
use crate::scratch::{Piece, Scratch};

/// Most blocks whose places are kept, at about two megabytes each.
const KNOWN_BLOCKS: usize = 1024;

/// The places of a table on disk. Up to four rounds need them, and reading them again takes a fifth as long as finding them.
#[derive(Default)]
pub(super) struct KnownPlaces {
    scratch: Scratch,
    /// Of each block and column.
    pieces: Vec<Vec<OnceLock<Piece>>>,
}

impl KnownPlaces {
    /// Makes room for the places of `rows`, unless an earlier round has.
    pub(super) fn prepare(&mut self, spec: &BoostSpec, rows: BlockSource<'_>) {
        if rows.is_on_disk() && self.pieces.is_empty() {
            let blocks = rows.list_sizes().into_iter().take(KNOWN_BLOCKS);
            let pieces = blocks.map(|_| spec.features().map(|_| OnceLock::new()).collect());
            *self = Self { scratch: Scratch::on_disk(), pieces: pieces.collect() };
        }
    }
}

/// A block of rows, which gives the [`places`] of its values one column at a time.
pub(super) struct PlacedBlock<'a> {
    pub(super) spec: &'a BoostSpec,
    block: BlockView<'a>,
    sources: Vec<ValueSource>,
    known: &'a KnownPlaces,
    /// The rows with only their labels and roles, and the schema of these.
    pub(super) roles: Dataset,
    pub(super) role_schema: Schema,
}

/// The label of each row, and 1 if the row counts and is no validation row.
pub(super) type SeenLabels = [(u32, i64)];

impl<'a> PlacedBlock<'a> {
    pub(super) fn new(
        spec: &'a BoostSpec,
        block: BlockView<'a>,
        known: &'a KnownPlaces,
    ) -> Result<Self, LearnError> {
        let (sources, numbers, levels) = list_sources(spec);
        if !block.has_shape(numbers, levels) {
            return Err(LearnError::State);
        }
        let (roles, role_schema) =
            (read_roles(block, &spec.schema)?, keep_role_columns(&spec.schema));
        Ok(Self { spec, block, sources, known, roles, role_schema })
    }

    /// Returns the block's place in its table.
    pub(super) const fn number(&self) -> usize {
        self.block.number
    }

    /// Returns the places of one column that trees split.
    pub(super) fn read_places(&self, column: usize) -> Result<Vec<u32>, LearnError> {
        let (KnownPlaces { scratch, pieces }, source) = (self.known, &self.sources[column]);
        let room = pieces.get(self.number()).and_then(|pieces| pieces.get(column));
        if let Some(piece) = room.and_then(OnceLock::get) {
            let bytes = scratch.load(piece)?;
            return Ok(bytes.as_chunks().0.iter().copied().map(u32::from_le_bytes).collect());
        }
        let places = read_places(self.spec, self.block, source)?;
        if let Some(room) = room.filter(|_| !matches!(source, ValueSource::Level(_))) {
            let bytes = Vec::from_iter(places.iter().map(|place| place.to_le_bytes()));
            // A full disk must not move the places into memory.
            if let piece @ Piece::Disk { .. } = scratch.store(bytes.into_flattened()) {
                _ = room.set(piece);
            }
        }
        Ok(places)
    }

    /// Returns what the block adds to the row count. Beside the plain count of sealed trees, the weighted one would reveal the exact
    /// size of a class.
    pub(super) fn count_rows(&self) -> u64 {
        match self.spec.is_sealed() {
            true => self.roles.count() as u64,
            false => self.roles.count_weighted(&self.role_schema),
        }
    }

    /// Visits the places of each numeric column, with its number among these. A validation row counts 0, but takes the same time.
    pub(super) fn visit_numbers(
        &self,
        held_out: &[bool],
        mut visit: impl FnMut(usize, &[u32], &SeenLabels),
    ) -> Result<(), LearnError> {
        let rows = self.roles.weighted_labels().zip(held_out);
        let labels =
            Vec::from_iter(rows.map(|((label, once), is_out)| (label, once * i64::from(!is_out))));
        let numbers = (0..self.sources.len())
            .filter(|at| !matches!(self.sources[*at], ValueSource::Level(_)));
        for (number, column) in numbers.enumerate() {
            visit(number, &self.read_places(column)?, &labels);
        }
        Ok(())
    }

    /// Returns the label and the weight of each row, which is 0 for a validation row.
    pub(super) fn weigh_labels(&self, held_out: &[bool]) -> impl Iterator<Item = (u32, i64)> {
        let rows = self.roles.weigh_labels(&self.role_schema).zip(held_out);
        rows.map(|((label, weight), is_held_out)| (label, weight * i64::from(!is_held_out)))
    }

    /// Counts rows by cell of each number and sketched class; missing numbers are in none.
    pub(super) fn add_cells(
        &self,
        (boost, held_out): (&Boost, &[bool]),
        cells: &mut [i64],
    ) -> Result<(), LearnError> {
        let (width, missing) = (self.spec.cells_of_number() as usize, missing_place(self.spec));
        let classes = self.spec.sketched_classes();
        self.visit_numbers(held_out, |number, places, labels| {
            let Some(cuts) = boost.cuts.get(number) else { return };
            let found = find_bins(cuts, places, (missing, 0));
            for ((place, cell), (label, weight)) in places.iter().zip(found).zip(labels) {
                let part = number * classes + find_class(*label, classes);
                if let Some(cell) = cells.get_mut(part * width + cell as usize) {
                    *cell += weight * i64::from(*place != missing);
                }
            }
        })
    }

    /// Counts rows by bucket of each number and sketched class, and adds their weights by class, or by bucket of a numeric target.
    pub(super) fn add_sketch(
        &self,
        held_out: &[bool],
        cells: &mut [i64],
        targets: &mut [i64],
    ) -> Result<(), LearnError> {
        let (spec, classes) = (self.spec, self.spec.sketched_classes());
        let width = usize::try_from(Buckets::COUNT + 1).unwrap_or(0);
        for (label, weight) in self.weigh_labels(held_out) {
            let target = spec.real.map_or(label as usize, |_| Buckets::of(real_value(label)));
            if let Some(cell) = targets.get_mut(target) {
                *cell += weight;
            }
        }
        let is_coarse = TreeRules::of(spec).binning == Binning::Coarse;
        self.visit_numbers(held_out, |number, places, labels| {
            for (place, (label, weight)) in places.iter().zip(labels) {
                let bucket = if is_coarse { *place as usize } else { Buckets::bucket_of(*place) };
                let part = number * classes + find_class(*label, classes);
                if let Some(cell) = cells.get_mut(part * width + bucket) {
                    *cell += weight;
                }
            }
        })
    }
}

/// Returns the places of one column of a block.
pub(super) fn read_places(
    spec: &BoostSpec,
    block: BlockView<'_>,
    source: &ValueSource,
) -> Result<Vec<u32>, LearnError> {
    let numbers = match *source {
        ValueSource::Level(at) => return block.read_levels(at),
        ValueSource::Number(at) => block.read_numbers(at)?,
        ValueSource::Marked(at, mark) => {
            let rows = block.read_numbers(at)?.into_iter().zip(block.read_levels(mark)?);
            rows.map(|(u, mark)| select_unpredictable(mark == 0, f64::NAN, u)).collect()
        }
    };
    if TreeRules::of(spec).binning == Binning::Coarse {
        return Ok(numbers.iter().map(|u| place(spec, *u)).collect());
    }
    let (mut places, missing) = (Buckets::place_all(&numbers), missing_place(spec));
    for (place, u) in places.iter_mut().zip(numbers) {
        *place = select_unpredictable(u.is_nan(), missing, *place);
    }
    Ok(places)
}

/// Returns the sketched class of a label. A sketch tells all classes apart, or none.
const fn find_class(label: u32, classes: usize) -> usize {
    if (label as usize) < classes { label as usize } else { 0 }
}

/// Returns for each row of each block whether no tree sees it.
pub(crate) fn choose_held_out(
    spec: &BoostSpec,
    rows: BlockSource<'_>,
) -> Result<Vec<Vec<bool>>, LearnError> {
    let (schema, permille, sizes) = (&spec.schema, spec.held_out_permille, rows.list_sizes());
    let all = if permille == 0 {
        vec![false; sizes.iter().sum()]
    } else if find_date_column(schema).is_some() {
        let mut roles = Dataset::empty();
        rows.map(|block| read_roles(block, schema))?.into_iter().for_each(|own| roles.append(own));
        let first =
            rows.find_newest().unwrap_or_else(|| find_newest(list_dates(&roles, schema), permille));
        roles.choose_from(&keep_role_columns(schema), first).ok_or(LearnError::State)?
    } else if numbers_equal_rows(spec) {
        draw_equal_rows_apart(spec, rows)?
    } else {
        let choose = |block: BlockView<'_>| {
            Ok(choose_by_values(&block.load()?.keep_inputs(schema), spec.seed, permille))
        };
        let mut all = rows.map(choose)?.concat();
        keep_customers_whole(spec, rows.find_customers(), &mut all);
        all
    };
    let mut all = all.into_iter();
    Ok(sizes.into_iter().map(|size| all.by_ref().take(size).collect()).collect())
}

/// From edition 10 on, a customer's rows pay either for the training or for the validation.
fn keep_customers_whole(spec: &BoostSpec, customers: Option<&Customers>, is_out: &mut [bool]) {
    if let Some(customers) = customers.filter(|_| spec.has_paired_rules()) {
        customers.hold_out(spec.seed, spec.held_out_permille, is_out);
    }
}

/// The choice of exact trees with `ValidationRule::ByPosition`, which draw each of a party's equal rows by itself.
fn draw_equal_rows_apart(spec: &BoostSpec, rows: BlockSource<'_>) -> Result<Vec<bool>, LearnError> {
    let (share, seed) = (f64::from(spec.held_out_permille) / 1000.0, spec.seed.to_le_bytes());
    let blocks = rows.map(|block| {
        block.load().and_then(|data| Ok((places(spec, &data)?, data.labels.clone())))
    })?;
    let (mut alike, mut found) = (HashMap::<(&[u32], u32), u32>::new(), Vec::new());
    for (row, label) in blocks.iter().flat_map(|(places, labels)| rows_of(spec, places).zip(labels))
    {
        let before = alike.entry((row, *label)).or_default();
        *before += 1;
        let values = row.iter().chain([&*before]).flat_map(|value| value.to_le_bytes());
        let values: Vec<u8> = values.collect();
        found.push(draw("quorate/boost-held-out/1", &seed, &values, *label) < share);
    }
    Ok(found)
}

/// Returns for each row whether it is a validation row.
pub(crate) fn list_held_out(
    spec: &BoostSpec,
    data: &Dataset,
    customers: Option<&Customers>,
) -> Result<Vec<bool>, LearnError> {
    let known = KnownPlaces::default();
    BlockSource::Whole(data).map(|block| PlacedBlock::new(spec, block, &known).map(drop))?;
    let mut is_out = choose_held_out(spec, BlockSource::Whole(data))?.concat();
    keep_customers_whole(spec, customers, &mut is_out);
    Ok(is_out)
}

/// The rows that trees see, and those that are held out.
///
/// # Errors
/// [`LearnError::State`] when the rows are of another schema.
pub fn split(spec: &BoostSpec, data: &Dataset) -> Result<(Dataset, Dataset), LearnError> {
    let is_out = list_held_out(spec, data, None)?;
    let (out, seen): (Vec<usize>, Vec<usize>) = (0..data.rows).partition(|row| is_out[*row]);
    Ok((data.select(&seen), data.select(&out)))
}
