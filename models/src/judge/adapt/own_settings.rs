//! Chooses the settings of a party's own trees.

use quorate_protocols::internal::SEQUENTIAL_EDITION;
use quorate_protocols::workload::{BoostSpec, ColumnRole, MIN_TABLE_ROWS, Schema, Workload};

use crate::error::LearnError;

/// The numbers of own trees that are tried, for as long as the validation loss falls.
pub(super) const TREE_COUNTS: [u32; 5] = [20, 40, 80, 160, 320];
const OWN_DEPTH: u32 = 4;

/// Returns the settings of a party's own trees over `schema`, whose scores have the meaning of the `shared` ones.
pub(super) fn choose_settings(shared: &BoostSpec, schema: Schema, rows: usize) -> BoostSpec {
    let plain = BoostSpec { real: shared.real, ..BoostSpec::default_for(schema) };
    BoostSpec {
        trees: TREE_COUNTS[TREE_COUNTS.len() - 1],
        depth: OWN_DEPTH,
        // Waiting for the previous tree costs a party on its own nothing.
        edition: SEQUENTIAL_EDITION,
        class_weights: shared.list_class_weights(),
        max_rows: (rows as u64).max(MIN_TABLE_ROWS),
        ..plain.with_exact_defaults()
    }
}

/// Returns the settings of the finished model, which has no validation rows, and room for the `shared` trees.
pub(super) fn finish_settings(own: &BoostSpec, shared: &BoostSpec) -> BoostSpec {
    let mut spec = BoostSpec { depth: own.depth.max(shared.count_split_levels()), ..own.clone() };
    spec.schema.columns.retain(|column| column.role() != Some(&ColumnRole::ValidationDate));
    spec
}

pub(super) fn find_spec(workload: &Workload) -> Result<&BoostSpec, LearnError> {
    match workload.whole() {
        Workload::Boost(spec) => Ok(spec),
        _ => Err(LearnError::State),
    }
}
