//! Writes the files of a vertical job.

use std::path::PathBuf;

use quorate_client::api::Hex32;
use quorate_client::internal::RowScores;
use quorate_client::party::{Party, VerticalTreesFinished};
use quorate_client::table::Table;
use quorate_models::vertical::part::outputs;
use quorate_models::vertical::trees::OTHERS;
use quorate_protocols::job::Outcome;
use quorate_protocols::workload::VerticalSpec;

use super::flags::Participation;
use super::work::{CsvLines, erase_rows, keep_result, write};

/// Writes the files that the flags name, and returns where the model is.
pub(super) async fn write_results(
    party: &Party,
    job: Hex32,
    finished: &VerticalTreesFinished,
    (spec, table): (&VerticalSpec, &Table),
    args: &Participation,
) -> anyhow::Result<Option<PathBuf>> {
    if finished.outcome != Outcome::Done {
        return Ok(None);
    }
    if let Some(file) = &args.scores {
        let scores = finished.scored.iter().zip(&finished.scores).zip(&finished.others);
        let lines =
            scores.map(|((row, score), others)| (row, vec![*score], vec![others.to_string()]));
        write(file, write_lines((spec, table), (&outputs(spec), &[OTHERS]), lines)?)?;
    }
    if let Some(file) = &args.reasons {
        let mut reasons = finished.reasons(table)?;
        reasons.features.push("(base)".to_owned());
        write(
            file,
            to_csv((spec, table), &reasons.features, finished.scored.iter().zip(reasons.rows))?,
        )?;
    }
    let mut place = None;
    if let Some(file) = &args.model {
        let model = finished.part.document(&finished.manifest)?;
        place =
            Some(keep_result(party, job, &finished.outcome, file, model.to_string().as_bytes())?);
    }
    erase_rows(party, job, &finished.outcome, !finished.scores.is_empty(), args).await?;
    Ok(place)
}

/// Returns the scores of a linear job. With a last model, each line also has a note, the plain score and the others' score.
pub(super) fn to_linear_csv(
    (spec, table): (&VerticalSpec, &Table),
    scores: &RowScores,
) -> anyhow::Result<String> {
    let Some((linear, others)) = scores.linear.as_ref().zip(scores.others.as_ref()) else {
        return to_csv(
            (spec, table),
            &outputs(spec),
            scores.joint.iter().map(|(row, values)| (row, values.clone())),
        );
    };
    let joint =
        scores.joint.iter().zip(linear).zip(others).map(|(((row, values), plain), others)| {
            (row, values.clone(), vec![String::new(), plain.to_string(), others.to_string()])
        });
    let note = || {
        vec!["alone: another party lacks this identifier".to_owned(), String::new(), String::new()]
    };
    let mut rows = Vec::from_iter(
        joint.chain(scores.alone.iter().map(|(row, score)| (row, vec![*score], note()))),
    );
    rows.sort_by_key(|(row, ..)| **row);
    write_lines((spec, table), (&outputs(spec), &["note", "linear", OTHERS]), rows.into_iter())
}

/// Returns one line for each row: its number in the party's file, from 1, its values, and its identifiers.
fn to_csv<'a>(
    (spec, table): (&VerticalSpec, &Table),
    names: &[String],
    rows: impl Iterator<Item = (&'a usize, Vec<f64>)>,
) -> anyhow::Result<String> {
    write_lines((spec, table), (names, &[]), rows.map(|(row, values)| (row, values, Vec::new())))
}

/// As [`to_csv`], with some `last` columns of texts.
fn write_lines<'a>(
    (spec, table): (&VerticalSpec, &Table),
    (names, last): (&[String], &[&str]),
    rows: impl Iterator<Item = (&'a usize, Vec<f64>, Vec<String>)>,
) -> anyhow::Result<String> {
    let places = spec.identifiers.iter().map(|name| table.position(name));
    let places = places.collect::<Result<Vec<_>, _>>()?;
    let header =
        names.iter().chain(&spec.identifiers).map(String::as_str).chain(last.iter().copied());
    let mut lines = CsvLines::new(["row"].into_iter().chain(header))?;
    for (row, values, texts) in rows {
        let ids = places.iter().map(|place| table.text(*row, *place).to_owned());
        lines.add(
            [(row + 1).to_string()]
                .into_iter()
                .chain(values.iter().map(f64::to_string))
                .chain(ids)
                .chain(texts),
        )?;
    }
    lines.text()
}
