//! Takes part in one job, and writes down what it leaves.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail};
use quorate_client::api::{Hex32, JobOutcome};
use quorate_client::internal::{
    BankModel, ForestEnd, JobEnd, JobInput, JobTable, LinearEnd, PaymentScore, RowBlocks,
    SavedModel, run_to_end, save_model, write_beside,
};
use quorate_client::learn::boost::OwnCovers;
use quorate_client::party::{
    Finished, Mean, NetworkFinished, Party, PartyData, PartyError, PartyEvent, PaymentsPart,
};
use quorate_client::ports::compute;
use quorate_client::result_file::{replace_file, write_result};
use quorate_client::table::{Table, spreadsheet_text, to_numpy};
use quorate_protocols::job::Outcome;
use quorate_protocols::rejection::Code;
use quorate_service::commands::messages::{MessageLevel, tell};
use serde_json::{Value, json};

use super::consent::UnderWay;
use super::flags::Participation;
use super::{adapted, lines, trees};

/// How a job has ended for this party.
pub(super) struct JobResult {
    pub(super) outcome: JobOutcome,
    /// The table that the job has trained on, if --model has a new model that is still to be adapted.
    pub(super) table_to_adapt: Option<Table>,
}

impl JobResult {
    /// Returns the table to adapt to, or fails unless the job is done.
    pub(super) fn require_done(self) -> anyhow::Result<Option<Table>> {
        match self.outcome {
            JobOutcome::Done => Ok(self.table_to_adapt),
            outcome => Err(PartyError::Ended(outcome).into()),
        }
    }
}

/// Takes part in a job until it ends or the owner leaves it.
pub(super) async fn work(
    party: &Party,
    job: Hex32,
    data: JobInput,
    args: &Participation,
) -> anyhow::Result<JobResult> {
    let under_way = UnderWay::new(&args.store, job)?;
    tokio::select! {
        done = until_end(party, job, data, args) => done,
        () = under_way.left() => {
            party.leave(job.into(), Code::PartyLeft).await?;
            bail!("the party left the job, as requested")
        }
    }
}

/// Takes part in a job until it ends, and writes down what it left.
async fn until_end(
    party: &Party,
    job: Hex32,
    mut data: JobInput,
    args: &Participation,
) -> anyhow::Result<JobResult> {
    if let (JobInput::Data(PartyData::Payments(part)), Some(_)) = (&data, &args.model) {
        let why = match part {
            PaymentsPart::Bank(_) => "only the network gets a model",
            PaymentsPart::Network(_) => {
                "only a job from `quorate job create --payments` keeps its model"
            }
        };
        tell(MessageLevel::Warning, format_args!("--model has no effect, because {why}"));
    }
    let table = data.table().filter(|_| args.model.is_some());
    let adapts = !args.joint_only
        && !args.keep_running
        && table.as_ref().is_some_and(|table| BankModel::follows(table.workload()));
    // In any folder but that of `train` or `month`, a model may appear during the job.
    let compares = !args.joint_only || args.model.as_ref().is_some_and(|file| file.exists());
    let mut table = table.filter(|_| compares).and_then(JobTable::take_cells);
    let end = run_to_end(party, job, data).await?;
    let outcome = end.outcome().into();
    let mut model_place = None;
    match end {
        JobEnd::Rounds { finished, rows, uncounted } => {
            // A job that ended before its first sum has no model.
            let written = match args.model.as_ref().filter(|_| finished.rounds > 0) {
                Some(file) => {
                    write_model(party, job, &finished, rows.as_deref(), file, &mut table).await
                }
                None => Ok(None),
            };
            // The others saw a party like all others. Its owner's scripts must not.
            if let Some(error) = uncounted {
                if let Err(unsaved) = written {
                    tell(MessageLevel::Warning, format_args!("{unsaved:#}"));
                }
                return Err(error.into());
            }
            model_place = written?;
        }
        JobEnd::Payments(finished, ids) => {
            if let Some(network) = &finished.network {
                if let Some(file) = &args.scores {
                    write_scores(
                        file,
                        job,
                        &finished.outcome,
                        payment_scores(network, &ids)?.as_bytes(),
                    )?;
                }
                if let (Some(file), Some(replay)) = (&args.insecure_replay, &network.replay) {
                    write(file, &serde_json::to_string(replay)?)?;
                }
                erase_rows(party, job, &finished.outcome, !network.scores.is_empty(), args).await?;
            }
        }
        JobEnd::Forest(ForestEnd { outcome, model, lines, answer, .. }) => {
            if let Some(file) = &args.scores {
                write_scores(
                    file,
                    job,
                    &outcome,
                    &PaymentScore::to_csv(&lines, answer.name_column())?,
                )?;
            }
            if let Some((file, model)) = args.model.as_ref().zip(model) {
                model_place = Some(keep_result(
                    party,
                    job,
                    &outcome,
                    file,
                    model.to_json().to_string().as_bytes(),
                )?);
            }
            let has_scores = lines.iter().any(|line| line.answer().is_some());
            erase_rows(party, job, &outcome, has_scores, args).await?;
            let only_scores = party.workload(job.into()).await?.max_rows() == 0;
            if only_scores && !has_scores && outcome == Outcome::Done {
                bail!("the job is done, but no payment has a score; read the warning above");
            }
        }
        JobEnd::Trees(finished, spec, table) => {
            model_place =
                trees::write_results(party, job, &finished, (&spec, &table), args).await?;
        }
        JobEnd::Linear(LinearEnd { finished, document, scores }, spec, table) => {
            if let Some(file) = args.scores.as_ref().filter(|_| finished.outcome == Outcome::Done) {
                write(file, trees::to_linear_csv((&spec, &table), &scores)?)?;
            }
            if let Some(file) = &args.model {
                model_place =
                    Some(keep_result(party, job, &finished.outcome, file, document.as_bytes())?);
            }
            if let (Some(file), Some(replay)) = (&args.insecure_replay, &finished.replay) {
                write(file, &serde_json::to_string(replay)?)?;
            }
            erase_rows(party, job, &finished.outcome, !scores.joint.is_empty(), args).await?;
        }
    }
    // Otherwise the file has kept its model, and the last line has said so.
    let is_new = model_place == args.model && model_place.is_some_and(|file| file.is_file());
    if let Some(file) = args.model.as_ref().filter(|_| !args.json && is_new) {
        lines::print_text(&format!("the model is in {}", file.display()));
        if args.keep_running {
            adapted::advise(file);
        }
    }
    Ok(JobResult { outcome, table_to_adapt: table.filter(|_| adapts && is_new) })
}

/// Erases the rows of a vertical or payments job whose files are written, unless that would lose
/// its scores.
pub(super) async fn erase_rows(
    party: &Party,
    job: Hex32,
    outcome: &Outcome,
    has_scores: bool,
    args: &Participation,
) -> anyhow::Result<()> {
    if has_scores && args.scores.is_none() && *outcome == Outcome::Done {
        let detail = format!("the store keeps the scores until you run --job {job} with --scores");
        party.report(&PartyEvent::DataNote { detail });
        return Ok(());
    }
    Ok(party.erase_rows(job.into(), outcome).await?)
}

/// Writes down the model of a job of rounds, or its last mean, and returns where it is. An old model that is clearly better on
/// the `table` stays. Sealed trees get the covers of `rows` beside them.
async fn write_model(
    party: &Party,
    job: Hex32,
    finished: &Finished,
    rows: Option<&RowBlocks>,
    file: &Path,
    table: &mut Option<Table>,
) -> anyhow::Result<Option<PathBuf>> {
    let manifest = party.manifest(job.into()).await?;
    if manifest.workload.has_reals() {
        let Some((mean, values)) = party.mean(job.into()).await? else { return Ok(None) };
        return keep_result(party, job, &finished.outcome, file, &mean_file(file, &mean, &values))
            .map(Some);
    }
    let model = party.model_document(job.into(), finished).await?;
    let content = Value::Object(model.document(None)?).to_string();
    let (place, worse) = if finished.outcome == Outcome::Done {
        let path = file.to_owned();
        let new = model.file.clone();
        let name = party.name().clone();
        let cells = table.take();
        let save = move || {
            (save_model(&path, (&new, content.as_bytes()), cells.as_ref(), name.as_str()), cells)
        };
        let (saved, cells) = compute(save).await?;
        *table = cells;
        let SavedModel { place, worse, warning, .. } = saved?;
        if let Some(detail) = warning {
            party.report(&PartyEvent::DataNote { detail });
        }
        report_kept(party, file, &place);
        (place, worse)
    } else {
        (keep_result(party, job, &finished.outcome, file, content.as_bytes())?, None)
    };
    if let Some(rows) = rows
        && let Some(covers) = OwnCovers::count_blocks(&model, rows)?
        && let Err(error) = covers.write_beside(&place)
    {
        // The model scores without them, and its folder may accept no second file.
        let file = OwnCovers::locate(&place);
        let detail = format!(
            "cannot write {} ({error}), so reasons will weigh all leaves equally",
            file.display()
        );
        party.report(&PartyEvent::DataNote { detail });
    }
    worse.map_or(Ok(Some(place)), |worse| Err(worse.into()))
}

/// A mean as the file's name asks for it.
fn mean_file(file: &Path, mean: &Mean, values: &[f64]) -> Vec<u8> {
    if file.extension().is_some_and(|end| end.eq_ignore_ascii_case("npy")) {
        return to_numpy(values);
    }
    let Mean { round, members, rows } = mean;
    json!({ "round": round, "members": members, "rows": rows, "mean": values }).to_string().into()
}

/// Writes the result of a job, and returns where it is. An unfinished result replaces no file, and
/// only a model replaces a model.
pub(super) fn keep_result(
    party: &Party,
    job: Hex32,
    outcome: &Outcome,
    file: &Path,
    content: &[u8],
) -> anyhow::Result<PathBuf> {
    let write = if *outcome == Outcome::Done { write_result } else { write_beside };
    let place =
        write(file, job, content).with_context(|| format!("cannot write {}", file.display()))?;
    report_kept(party, file, &place);
    Ok(place)
}

/// Writes the scores of a payments job. Those of an unfinished job may be incomplete, so they replace no file.
fn write_scores(file: &Path, job: Hex32, outcome: &Outcome, content: &[u8]) -> anyhow::Result<()> {
    if *outcome == Outcome::Done {
        return write(file, content);
    }
    let place = write_beside(file, job, content)
        .with_context(|| format!("cannot write {}", file.display()))?;
    if place != file {
        let text = format!(
            "the job is unfinished, so {} is unchanged, and its scores are in {}",
            file.display(),
            place.display()
        );
        tell(MessageLevel::Warning, text);
    }
    Ok(())
}

fn report_kept(party: &Party, file: &Path, place: &Path) {
    if place != file {
        let (model, result) = (file.display().to_string(), place.display().to_string());
        party.report(&PartyEvent::ModelKept { model, result });
    }
}

pub(super) fn write(file: &Path, text: impl AsRef<[u8]>) -> anyhow::Result<()> {
    replace_file(file, text.as_ref()).with_context(|| format!("cannot write {}", file.display()))
}

/// The answers of payments as CSV: the row of the network's file, from 1, its alert or score, its id,
/// and the network's own score.
fn payment_scores(finished: &NetworkFinished, ids: &[String]) -> anyhow::Result<String> {
    let header = ["row", finished.answer.name_column(), "message_id", "alone"];
    let mut lines = CsvLines::new(header.into_iter())?;
    for ((row, answer), alone) in finished.scores.iter().zip(&finished.alone) {
        let id = ids.get(*row).cloned().unwrap_or_default();
        lines
            .add([(row + 1).to_string(), answer.to_string(), id, alone.to_string()].into_iter())?;
    }
    lines.text()
}

/// Lines of CSV in which texts stay texts.
pub(super) struct CsvLines(csv::Writer<Vec<u8>>);

impl CsvLines {
    pub(super) fn new<'a>(header: impl Iterator<Item = &'a str>) -> anyhow::Result<Self> {
        let mut lines = Self(csv::Writer::from_writer(Vec::new()));
        lines.add(header.map(str::to_owned))?;
        Ok(lines)
    }

    pub(super) fn add(&mut self, cells: impl Iterator<Item = String>) -> anyhow::Result<()> {
        Ok(self.0.write_record(cells.map(|cell| spreadsheet_text(&cell).into_owned()))?)
    }

    pub(super) fn text(self) -> anyhow::Result<String> {
        Ok(String::from_utf8(self.0.into_inner()?)?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_scores_of_an_unfinished_job_replace_no_file() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("scores.csv");
        let job = Hex32([0xab; 32]);
        write_scores(&file, job, &Outcome::Done, b"old").unwrap();
        write_scores(&file, job, &Outcome::Done, b"whole").unwrap();
        write_scores(&file, job, &Outcome::Cancelled, b"part").unwrap();
        assert_eq!(std::fs::read(file).unwrap(), b"whole");
        assert_eq!(std::fs::read(folder.path().join("scores-abababab.csv")).unwrap(), b"part");
    }
}
