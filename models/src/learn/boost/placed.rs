//! Implements a party's rows before their bins are agreed: the choice of validation rows, and the sketches.

use std::collections::HashMap;

use quorate_protocols::model::Boost;
use quorate_protocols::workload::{BoostSpec, Buckets};

use super::super::LearnError;
use super::super::blocks::BlockSource;
use super::super::data::{Dataset, real_value};
use super::super::held_out::{choose_by_values, is_marked_seed};
use super::super::roles::{find_date_column, find_newest, keep_role_columns, list_dates};
use super::slopes::draw;
use super::{list_sources, missing_place, places, rows_of};

/// A block of rows with the [`places`] of their values.
pub(super) struct PlacedBlock<'a> {
    spec: &'a BoostSpec,
    data: &'a Dataset,
    places: Vec<u32>,
    /// Of each row whether no tree sees it.
    held_out: &'a [bool],
}

impl<'a> PlacedBlock<'a> {
    pub(super) fn new(
        spec: &'a BoostSpec,
        data: &'a Dataset,
        held_out: &'a [bool],
    ) -> Result<Self, LearnError> {
        Ok(Self { spec, data, places: places(spec, data)?, held_out })
    }

    /// Visits each numeric value: its number among the numeric columns, its place, and the row's label and what the row counts.
    /// A validation row counts 0, but takes the same time.
    pub(super) fn visit_numbers(&self, mut visit: impl FnMut(usize, u32, (u32, i64))) {
        let features = self.spec.features().enumerate();
        let numbers: Vec<usize> =
            features.filter(|(_, levels)| levels.is_none()).map(|own| own.0).collect();
        let rows = rows_of(self.spec, &self.places).zip(self.data.weighted_labels());
        for ((row, (label, once)), is_held_out) in rows.zip(self.held_out) {
            let label = (label, once * i64::from(!is_held_out));
            numbers.iter().enumerate().for_each(|(number, at)| visit(number, row[*at], label));
        }
    }

    /// Returns the label and the weight of each row, which is 0 for a validation row.
    pub(super) fn weigh_labels(&self) -> impl Iterator<Item = (u32, i64)> {
        let rows = self.data.weigh_labels(&self.spec.schema).zip(self.held_out);
        rows.map(|((label, weight), is_held_out)| (label, weight * i64::from(!is_held_out)))
    }

    /// Counts rows by cell of each number and sketched class; missing numbers are in none.
    pub(super) fn add_cells(&self, boost: &Boost, cells: &mut [i64]) {
        let (width, missing) = (self.spec.cells_of_number() as usize, missing_place(self.spec));
        let classes = self.spec.sketched_classes();
        self.visit_numbers(|number, place, (label, weight)| {
            let Some(cuts) = boost.cuts.get(number) else { return };
            let part = number * classes + find_class(label, classes);
            let cell = cells.get_mut(part * width + cuts.partition_point(|cut| *cut <= place));
            if let Some(cell) = cell.filter(|_| place != missing) {
                *cell += weight;
            }
        });
    }

    /// Counts rows by bucket of each number and sketched class, and adds their weights by class, or by bucket of a numeric target.
    pub(super) fn add_sketch(&self, cells: &mut [i64], targets: &mut [i64]) {
        let (spec, classes) = (self.spec, self.spec.sketched_classes());
        let width = usize::try_from(Buckets::COUNT + 1).unwrap_or(0);
        self.visit_numbers(|number, place, (label, weight)| {
            let bucket = if spec.edition > 1 { Buckets::bucket_of(place) } else { place as usize };
            let part = number * classes + find_class(label, classes);
            if let Some(cell) = cells.get_mut(part * width + bucket) {
                *cell += weight;
            }
        });
        for (label, weight) in self.weigh_labels() {
            let target = spec.real.map_or(label as usize, |_| Buckets::of(real_value(label)));
            if let Some(cell) = targets.get_mut(target) {
                *cell += weight;
            }
        }
    }
}

/// Returns the sketched class of a label. A sketch tells all classes apart, or none.
const fn find_class(label: u32, classes: usize) -> usize {
    if (label as usize) < classes { label as usize } else { 0 }
}

/// Returns for each row of each block whether no tree sees it.
pub(super) fn choose_held_out(
    spec: &BoostSpec,
    rows: BlockSource<'_>,
) -> Result<Vec<Vec<bool>>, LearnError> {
    let (schema, permille, sizes) = (&spec.schema, spec.held_out_permille, rows.list_sizes());
    let all = if permille == 0 {
        vec![false; sizes.iter().sum()]
    } else if find_date_column(schema).is_some() {
        let mut roles = Dataset::empty();
        rows.map(|_, data| Ok(data.keep_roles(schema)))?
            .into_iter()
            .for_each(|own| roles.append(own));
        let first =
            rows.find_newest().unwrap_or_else(|| find_newest(list_dates(&roles, schema), permille));
        roles.choose_from(&keep_role_columns(schema), first).ok_or(LearnError::State)?
    } else if numbers_equal_rows(spec) {
        draw_equal_rows_apart(spec, rows)?
    } else {
        return rows
            .map(|_, data| Ok(choose_by_values(&data.keep_inputs(schema), spec.seed, permille)));
    };
    let mut all = all.into_iter();
    Ok(sizes.into_iter().map(|size| all.by_ref().take(size).collect()).collect())
}

/// Returns whether a job chooses its validation rows by [`draw_equal_rows_apart`].
pub(in super::super) fn numbers_equal_rows(spec: &BoostSpec) -> bool {
    spec.held_out_permille > 0
        && find_date_column(&spec.schema).is_none()
        && !spec.is_sealed()
        && !is_marked_seed(spec.seed)
}

/// The choice of exact trees without `format = 2`, which draw each of a party's equal rows by itself.
fn draw_equal_rows_apart(spec: &BoostSpec, rows: BlockSource<'_>) -> Result<Vec<bool>, LearnError> {
    let (share, seed) = (f64::from(spec.held_out_permille) / 1000.0, spec.seed.to_le_bytes());
    let blocks = rows.map(|_, data| Ok((places(spec, data)?, data.labels.clone())))?;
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

/// The rows that trees see, and those that are held out.
///
/// # Errors
/// [`LearnError::State`] when the rows are of another schema.
pub fn split(spec: &BoostSpec, data: &Dataset) -> Result<(Dataset, Dataset), LearnError> {
    list_sources(spec, data)?;
    let is_out = choose_held_out(spec, BlockSource::Whole(data))?.concat();
    let (out, seen): (Vec<usize>, Vec<usize>) = (0..data.rows).partition(|row| is_out[*row]);
    Ok((data.select(&seen), data.select(&out)))
}
