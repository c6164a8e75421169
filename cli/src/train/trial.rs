//! The second training of `quorate train`, which measures what each bank gains.

use anyhow::Context as _;
use quorate_client::internal::{Remark, Trial, TrialBank, expect_header};
use quorate_client::learn::model_document::ModelDocument;
use quorate_client::party::DataSource;
use quorate_client::ports::compute;
use quorate_client::schema_file::SchemaDocument;
use quorate_client::table::Reading;
use quorate_protocols::job::{Manifest, Protection};
use quorate_service::commands::messages::{MessageLevel, tell, tell_plain};

use super::banks::{Bank, name_table, tell_remarks};
use super::remarks::fold_similar;
use super::{TRIAL_FRACTION, TrainArgs, TrainingSummary};
use crate::gains::Gains;
use crate::remarks::print_remark;

/// Rows of the rarer class below which even a model without noise is mostly chance.
const FEW_CASES: usize = 50;

/// Reads the banks' tables, and says what will run. A table that cannot be read gives `None`, and its party names the fault.
pub(super) async fn prepare(
    args: &TrainArgs,
    job: &Manifest,
    banks: &[Bank],
) -> anyhow::Result<Option<Trial>> {
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "the job has checked it"
    )]
    let permille =
        (1000.0 * args.training.validation_fraction.unwrap_or(TRIAL_FRACTION)).round() as u16;
    let (own_job, own_banks) = (job.clone(), banks.to_vec());
    let read = compute(move || {
        let read = |bank| {
            read_bank(bank, &own_job, permille)
                .map_err(|error| name_table(bank, &format!("{error:#}")))
        };
        let (banks, doubts): (Vec<_>, Vec<_>) =
            own_banks.iter().map(read).collect::<anyhow::Result<_>>()?;
        anyhow::Ok((Trial { job: own_job, banks }, doubts))
    });
    let (trial, doubts) = match read.await? {
        Ok(found) => found,
        Err(error) => return Ok(skip(&error)),
    };
    tell_remarks(banks, doubts);
    fold_similar(trial.warn_of_giveaways()).into_iter().for_each(print_remark);
    let rows: usize = trial.banks.iter().map(|bank| bank.counts.0).sum();
    let cases: Option<usize> = trial.banks.iter().map(|bank| bank.counts.1).sum();
    let model = trial.describe_model();
    let with = cases.map_or(String::new(), |cases| format!(" with {cases} cases"));
    let then =
        if trial.is_needed() { ", and then again without some rows, to compare" } else { "" };
    tell_plain(format_args!(
        "plan: {} banks train {model} on {rows} rows{with}{then}",
        banks.len()
    ));
    if let Some(warning) = warn_of_few_cases(&trial) {
        tell(MessageLevel::Warning, warning);
    }
    Ok(Some(trial))
}

/// Returns the rows of the rarer of two classes at all banks together.
fn count_rarer(trial: &Trial) -> Option<usize> {
    let rows: usize = trial.banks.iter().map(|bank| bank.counts.0).sum();
    let cases: usize = trial.banks.iter().map(|bank| bank.counts.1).sum::<Option<_>>()?;
    Some(cases.min(rows - cases))
}

/// Returns a warning if the banks have too few cases for the job's noise, or for any model.
pub(super) fn warn_of_few_cases(trial: &Trial) -> Option<String> {
    let rarer = count_rarer(trial)?;
    let Some(why) = trial.job.doubt_cases(rarer as f64) else {
        let why = "so the model and its figures are mostly chance; use more months or banks";
        return (rarer < FEW_CASES)
            .then(|| format!("all banks together have {rarer} rows of the rarer class, {why}"));
    };
    let sealed = match can_seal(trial) {
        true => format!(". The table below also shows {}", Protection::Sealed.advise()),
        false => String::new(),
    };
    Some(format!("{why}; use more months or banks{sealed}"))
}

/// Sealed trees need three banks.
const fn can_seal(trial: &Trial) -> bool {
    trial.banks.len() > 2
}

/// Reads a table as its party does.
fn read_bank(
    bank: &Bank,
    job: &Manifest,
    permille: u16,
) -> anyhow::Result<(TrialBank, Vec<Remark>)> {
    let own = bank.schema.as_deref().map(SchemaDocument::read).transpose()?.unwrap_or_default();
    let mut source = DataSource::from(bank.data.clone());
    source.options = bank.read_options()?;
    let mut source = source.with_whole_schema(&own);
    if job.privacy.noise().is_some() {
        source.options = expect_header(&source.origin, &source.options, Reading::ByCell)?;
    }
    let schema = job.workload.schema().context("the job takes no table")?;
    let table = source.read_table(schema.column_names().map(String::as_str))?;
    let doubts = own.doubt_signs(&table).into_iter().map(Remark::warning).collect();
    Ok((TrialBank::new(&bank.name, table, job, permille)?, doubts))
}

/// The model does not depend on the trial, so its failure is a warning.
fn skip<T>(error: &anyhow::Error) -> Option<T> {
    tell(
        MessageLevel::Warning,
        format_args!("the model is not compared with each bank's own: {error:#}"),
    );
    None
}

/// Returns the figures of a second training, or of the `model` itself if its own validation rows serve as well.
pub(super) async fn run(
    args: &TrainArgs,
    trial: Option<Trial>,
    model: &ModelDocument,
) -> anyhow::Result<TrainingSummary> {
    let (validation, state) = (model.evaluation().cloned(), model.state.clone());
    let of_job = TrainingSummary { validation: validation.clone(), ..TrainingSummary::default() };
    let Some(trial) = trial else { return Ok(of_job) };
    let (trees, depth) = (args.training.rounds, args.training.depth);
    let measure = move || {
        if !trial.is_needed() {
            let gains = Gains::judge_adapted(trial.compare_trained(&state)?);
            let choices =
                vec![Trial::describe_held_out(&trial.job.workload).to_owned(); trial.banks.len()];
            return Ok(TrainingSummary {
                gains,
                validation,
                choices,
                ..TrainingSummary::default()
            });
        }
        tell_plain("training again without the validation rows, and each bank alone");
        let (scores, validation) = trial.compare()?;
        let gains = Gains::judge_adapted(scores);
        if trial.is_sampled() {
            tell(
                MessageLevel::Note,
                "a large bank's own model uses a sample of its rows, which favours the joint model",
            );
        }
        let choices = trial.banks.iter().map(|bank| bank.choice.clone()).collect();
        let mut summary = TrainingSummary {
            gains,
            validation: Some(validation),
            choices,
            is_trial: true,
            ..TrainingSummary::default()
        };
        let rarer = count_rarer(&trial).filter(|_| trial.job.workload.has_private_trees());
        if let Some(rarer) = rarer {
            if can_seal(&trial) && trial.job.doubt_cases(rarer as f64).is_some() {
                tell_plain("training with less noise, to show what the epsilon costs");
                summary.noiseless = trial.try_sealed(trees, depth)?;
            }
            summary.by_row = trial.try_single_rows()?;
        }
        anyhow::Ok(summary)
    };
    Ok(compute(measure).await?.unwrap_or_else(|error| skip(&error).unwrap_or(of_job)))
}
