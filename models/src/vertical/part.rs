//! A party's part of a vertical model as a file: its own columns and their weights.

use quorate_protocols::fedv::linear::{PartyWeights, WEIGHT_BITS};
use quorate_protocols::job::Manifest;
use quorate_protocols::json::Hex32;
use quorate_protocols::wire::Name;
use quorate_protocols::workload::{ColumnPart, TargetKind, VerticalSpec};
use serde_json::{Value, json};

use super::block::{bin_ends, standards};
use crate::learn::LearnError;
use crate::learn::features::names_of;
use crate::table::Table;

/// What the values of a score are called: classes, the positive one alone of two; the target, if it is a number.
#[must_use]
pub fn outputs(spec: &VerticalSpec) -> Vec<String> {
    match &spec.target_kind {
        TargetKind::Classes(classes) if spec.outputs() > 1 => classes.clone(),
        TargetKind::Classes(classes) => classes.last().cloned().into_iter().collect(),
        TargetKind::Real { .. } => vec![spec.target.clone()],
    }
}

/// What `party` knows of the model of the vertical job of `manifest`: for each of its features the weights
/// per output, and by which mean and deviation a number is standardised; which columns the job dropped; at the
/// label holder the biases. `rows` are its aligned rows of `table`.
///
/// # Errors
/// [`LearnError`] when the table is not the one that the job was run with.
pub fn document(
    manifest: &Manifest,
    spec: &VerticalSpec,
    party: &Name,
    (table, rows): (&Table, &[u32]),
    weights: &PartyWeights,
) -> Result<Value, LearnError> {
    let block = spec.block(party).ok_or(LearnError::State)?;
    let rows: Vec<usize> = rows.iter().map(|row| *row as usize).collect();
    let unit = 2f64.powi(-WEIGHT_BITS.cast_signed());
    let number = |fixed: &i64| *fixed as f64 * unit;
    let kept = weights.kept(spec);
    let (mut features, mut dropped) = (Vec::new(), Vec::new());
    let mut own = weights.fixed().chunks(spec.outputs().max(1));
    let mut index = 0;
    for column in &block.columns {
        let names = names_of(column);
        let standard = standards(table, column, &rows)?;
        let mut used = false;
        for (name, (part, _)) in names.iter().zip(column.kind.parts().flat_map(|part| {
            let count = usize::try_from(part.features()).unwrap_or(0);
            std::iter::repeat_n(part, count).zip(0..)
        })) {
            if let (ColumnPart::Number { .. }, Some(bins)) = (&part, spec.bins()) {
                let ends = bin_ends(table, column, &rows, bins)?;
                for bin in 0..bins as usize {
                    let weights: Vec<f64> =
                        own.next().unwrap_or_default().iter().map(number).collect();
                    let above = bin.checked_sub(1).and_then(|before| ends.get(before));
                    features.push(json!({
                        "name": format!("{name} bin {bin}"), "weights": weights,
                        "above": above, "up_to": ends.get(bin),
                    }));
                    used |= kept.contains(&index);
                    index += 1;
                }
                continue;
            }
            let weights: Vec<f64> = own.next().unwrap_or_default().iter().map(number).collect();
            let mut feature = json!({ "name": name, "weights": weights });
            if let (ColumnPart::Number { .. }, Some((mean, deviation))) = (part, standard) {
                feature["mean"] = mean.into();
                feature["std"] = deviation.into();
            }
            used |= kept.contains(&index);
            index += 1;
            features.push(feature);
        }
        if !used {
            dropped.push(&column.name);
        }
    }
    Ok(json!({
        "format": 1, "job": Hex32::from(manifest.hash()), "title": manifest.title, "party": party,
        "identifiers": spec.identifiers, "outputs": outputs(spec), "features": features, "dropped": dropped,
        "bias": weights.bias().iter().map(number).collect::<Vec<f64>>(),
    }))
}
