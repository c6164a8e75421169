//! Implements the list of a party's own rows that a model exposes. The party computes it alone, and no sum contains it.
//!
//! Reference models train on a third of the party's validation rows. The list has the training rows that the joint model fits
//! better than they do, and comes with the number that chance alone would put on it.

use quorate_crypto::merkle::hash_parts;
use quorate_protocols::workload::{AuditSpec, AuditedTraining, Workload};
use rand_chacha::ChaCha20Rng;
use rand_core::SeedableRng as _;
use serde::Serialize;

use super::super::LearnError;
use super::super::learner::HeldOutParts;
use super::super::model_file::ModelFile;
use super::super::train::shuffle;
use super::full::{compare_fits, score_fits};
use super::{apart, is_marked, plan, train_references};
use crate::encoding::validation::ValidationRule;
use crate::rows::data::Dataset;
use crate::rows::table_read::TableRead;
use crate::table::Table;

/// The settings of [`find_exposed_rows`].
#[derive(Clone, Copy, Debug)]
pub struct ExposureRequest<'a> {
    /// Name of the party in the training, which determines the validation rows under `ValidationRule::ByPosition`.
    pub party: Option<&'a str>,
    /// Column and value that mark the training rows, as `COLUMN=VALUE`, if the training had no validation rows.
    pub member: Option<&'a str>,
    /// Share of the rows outside the training that the attack may flag.
    pub false_positive_rate: f64,
}

/// The training rows that an attack on a model recognises.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct ExposedRows {
    /// Number of training rows in the table.
    pub training_rows: usize,
    /// Number of rows outside the training with which they were compared.
    pub other_rows: usize,
    /// Share of the rows outside the training that the attack may flag.
    pub false_positive_rate: f64,
    /// Mean number of rows that the list has at most if the model reveals nothing.
    pub expected_by_chance: f64,
    /// The rows, with the most exposed one first.
    pub exposed: Vec<ExposedRow>,
}

/// A training row that a model fits better than nearly all rows outside its training.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct ExposedRow {
    /// Position in the table, from 0.
    pub row: usize,
    /// How much better the model fits the row than reference models do.
    pub score: f64,
    /// Chance that a row outside the training has at least this score.
    pub false_positive_rate: f64,
}

/// Attacks a model with reference models, and returns the training rows of `table` that the attack flags.
///
/// # Errors
/// [`LearnError::Data`] if the training rows cannot be identified, or if the table has too few other rows.
pub fn find_exposed_rows(
    model: &ModelFile,
    table: &Table,
    request: &ExposureRequest<'_>,
) -> Result<ExposedRows, LearnError> {
    let rate = request.false_positive_rate;
    if !(0.0001..=0.5).contains(&rate) {
        let why = format!("the false positive rate is {rate}; choose one from 0.0001 to 0.5");
        return Err(LearnError::Data(why));
    }
    let spec = plan(std::slice::from_ref(model), request.member)?;
    let party = check_split(model, table, request)?;
    let all = TableRead::new(table, &Workload::Audit(spec.clone()))?.rows.gather(1)?;
    let counted: Vec<usize> = (0..all.rows).filter(|row| all.is_counted(*row)).collect();
    let data = all.select(&counted);
    let HeldOutParts { seen, held_out, own } = apart(&spec, &data, party)?;
    let mut rng = ChaCha20Rng::from_seed(hash_parts("quorate/audit/2", &[party.as_bytes()]).0);
    let mut order: Vec<usize> = (0..held_out.rows).collect();
    shuffle(&mut order, &mut rng);
    let (trained, compared) = order.split_at(order.len() / 3);
    if seen.rows == 0 || (compared.len() + 1) as f64 * rate < 1.0 {
        return Err(LearnError::Data(format!(
            "the table has {} training rows and {} other rows; a false positive rate of {rate} requires one training row \
             and {:.0} other rows. Add rows that were not in the training, or choose a higher rate",
            seen.rows,
            held_out.rows,
            (1.5 / rate).ceil()
        )));
    }
    let AuditedTraining { workload, code, models, .. } = &*spec.training.0;
    let (_, state) = models.last().ok_or(LearnError::State)?;
    let references = train_references((&own, code), &held_out, trained, &mut rng);
    let score = |rows: &Dataset| -> Result<Vec<f64>, LearnError> {
        let others = references.iter().map(|reference| score_fits(&own, code, reference, rows));
        let others: Vec<Vec<f64>> = others.collect::<Result<_, _>>()?;
        let lead = |(row, fit): (usize, f64)| compare_fits(fit, &others, row).unwrap_or(fit);
        Ok(score_fits(workload, code, state, rows)?.into_iter().enumerate().map(lead).collect())
    };
    let mut others = score(&held_out.select(compared))?;
    others.sort_by(|a, b| b.total_cmp(a));
    let mut exposed = Vec::new();
    for (place, score) in locate_members(&spec, &data, &seen).into_iter().zip(score(&seen)?) {
        let higher = others.partition_point(|other| *other >= score);
        let false_positive_rate = (higher + 1) as f64 / (others.len() + 1) as f64;
        if false_positive_rate <= rate && !score.is_nan() {
            exposed.push(ExposedRow { row: counted[place], score, false_positive_rate });
        }
    }
    exposed.sort_by(|a, b| b.score.total_cmp(&a.score));
    Ok(ExposedRows {
        training_rows: seen.rows,
        other_rows: others.len(),
        false_positive_rate: rate,
        expected_by_chance: rate * seen.rows as f64,
        exposed,
    })
}

/// Checks that the training's validation rows can be drawn again, and returns the party's name.
fn check_split<'a>(
    model: &ModelFile,
    table: &Table,
    request: &ExposureRequest<'a>,
) -> Result<&'a str, LearnError> {
    let party = request.party.unwrap_or_default();
    if request.member.is_some() {
        return Ok(party);
    }
    let most = model.workload.max_table_rows();
    if table.rows() as u64 > most {
        return Err(LearnError::Data(format!(
            "the table has {} rows, so the training used a sample of at most {most} (`max_rows`); mark the training rows \
             in a column, and name it with --member",
            table.rows()
        )));
    }
    let mut members = model.history.iter().flat_map(|round| &round.members);
    let is_by_party =
        model.workload.train().map(ValidationRule::of_weights) == Some(ValidationRule::ByPosition);
    if is_by_party && !members.any(|member| member.as_str() == party) {
        return Err(LearnError::Data(format!(
            "the validation rows depend on the party's name, and no party of this training is named {party:?}; pass \
             your party's name with --name"
        )));
    }
    Ok(party)
}

/// Returns the position in `data` of each row of `seen`. Identical rows can stand for each other, because they have one score.
fn locate_members(spec: &AuditSpec, data: &Dataset, seen: &Dataset) -> Vec<usize> {
    if spec.member.is_some() {
        return (0..data.rows).filter(|row| is_marked(data, *row)).collect();
    }
    let content = |rows: &Dataset, row: usize| {
        let Dataset { numeric, levels, labels, .. } = rows.select(&[row]);
        (numeric.into_iter().map(f64::to_bits).collect::<Vec<u64>>(), levels, labels)
    };
    let mut places = 0..data.rows;
    let find = |row: usize| {
        let wanted = content(seen, row);
        places.find(|place| content(data, *place) == wanted)
    };
    (0..seen.rows).map_while(find).collect()
}
