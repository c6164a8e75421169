//! Turns the sums that a linear vertical job has opened into the label holder's scores.
//!
//! # Security
//! This follows the job and sends nothing, so the labels need no noise here.

use quorate_models::internal::{LinearEnding, LinearPart, RowScores};
use quorate_protocols::fedv::spec;
use quorate_protocols::job::{Manifest, Outcome};
use quorate_protocols::wire::{decode_own, encode};

use super::parts::{load_linear_part, name_ending};
use super::{VerticalFinished, learn, load_scores};
use crate::api::Hex32;
use crate::error::PartyError;
use crate::peers::Peers;
use crate::records::WEIGHTS;
use crate::store::Batch;
use crate::table::Table;
use crate::work::off_thread;

/// Returns the party's model file, and at the label holder the results of the table's rows without a label.
pub(crate) async fn score_rows(
    peers: &Peers,
    manifest: &Manifest,
    table: &Table,
    finished: &VerticalFinished,
) -> Result<(String, RowScores), PartyError> {
    let (job, spec) = (Hex32::from(manifest.hash()), spec(manifest)?.clone());
    let VerticalFinished { rows, weights, outcome, .. } = finished;
    let part = match load_linear_part(peers, manifest).await? {
        Some(part) => part,
        None => LinearPart::new(manifest, &peers.name, table, rows, weights).map_err(learn)?,
    };
    if spec.holder != peers.name || *outcome != Outcome::Done {
        return Ok((part.document, RowScores::default()));
    }
    let sums = load_scores(peers, &job).await?.into_iter();
    let sums = Vec::from_iter(
        sums.filter_map(|(place, sum)| Some((*rows.get(place as usize)? as usize, sum))),
    );
    let key = name_ending(&spec.find_training().unwrap_or(job));
    let stored = peers.store.get_record(WEIGHTS, &key).await?;
    let stored: Option<LinearEnding> = stored.map(|record| decode_own(&record)).transpose()?;
    let (trains, table) = (stored.is_none() && manifest.scores_labelled_rows(), table.clone());
    let work = move || {
        let [new, labelled] = part.split_others(&table, &spec, &sums)?;
        let ending =
            if trains { Some(LinearEnding::train(&part, &table, &labelled)?) } else { stored };
        let scores = RowScores::new(&part, ending.as_ref(), (&table, &spec), new)?;
        let document = match &ending {
            Some(ending) => ending.add_to_document(&part.document)?,
            None => part.document,
        };
        Ok((document, scores, ending.filter(|_| trains)))
    };
    let (document, scores, trained) = off_thread(work).await?.map_err(learn)?;
    if let Some(ending) = trained {
        peers.store.commit(Batch::new().put_record(WEIGHTS, &key, encode(&ending))).await?;
    }
    Ok((document, scores))
}
