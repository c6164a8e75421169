//! Runs one training job of `quorate train`, with a process for each role.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{anyhow, bail};
use indicatif::{ProgressBar, ProgressStyle};
use quorate_client::api::{Hex32, JobOutcome, JobStatus};
use quorate_client::internal::{AccountMatches, Remark};
use quorate_launcher::faults::FaultSchedule;
use quorate_launcher::fleet::Fleet;
use quorate_launcher::job::{AggregatorClient, Followed, is_passing};
use quorate_protocols::rejection::Code;
use quorate_runtime::clock::now_ms;
use quorate_runtime::pace::Pace;
use quorate_runtime::service::Service;
use quorate_runtime::transport::CallError;
use quorate_service::commands::messages::{JSON_MESSAGES, Message, MessageLevel, tell_plain};
use quorate_service::say;
use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::banks::{Bank, name_table};
use super::flags::join_flag;
use super::workspace::Workspace;
use crate::job::create::{TrainingSchemas, create_training};
use crate::job::outcome_text;
use crate::job::training_flags::TrainingFlags;
use crate::party::lines::describe_phase;
use crate::remarks::RemarkSink;

/// Time between looks at the job and its processes.
const LOOK_EVERY: Duration = Duration::from_millis(100);

/// A job with its own services, which end when this value is dropped.
pub(super) struct LocalJob {
    pub(super) fleet: Fleet,
    pub(super) followed: Followed,
    folder: PathBuf,
    /// What a demo lets happen to the processes.
    pub(super) faults: FaultSchedule,
    /// The faults that have happened, in sentences.
    pub(super) happened: Vec<String>,
}

/// What a bank has after a job.
pub(super) struct BankResult {
    pub(super) model: PathBuf,
    pub(super) warnings: Vec<Remark>,
    /// In a vertical job, the bank's people whom all others have, and the rest.
    pub(super) people: Option<[u32; 2]>,
    /// In a payments job, how well the bank's table matches the payments.
    pub(super) matches: Option<AccountMatches>,
    /// At a payment network, the banks that the job has left out.
    pub(super) lost: Vec<String>,
}

/// The lines of `quorate party --json` that a [`BankResult`] needs.
#[derive(Deserialize)]
#[serde(tag = "event", rename_all = "kebab-case")]
enum BankEvent {
    DataNote { detail: String },
    RowsCompared { common: u32, unmatched: u32 },
    AccountsMatched(AccountMatches),
    Phase { lost: Vec<String> },
}

/// The lines of a payment network's log that show its progress.
#[derive(Deserialize)]
#[serde(tag = "event", rename_all = "kebab-case")]
enum NetworkEvent {
    Phase { phase: String },
    Progress { detail: String },
}

impl LocalJob {
    /// Starts the services in a new `folder`, and creates a training.
    pub(super) async fn create(
        workspace: &Workspace,
        folder: &str,
        schemas: TrainingSchemas,
        flags: TrainingFlags,
        tell: &mut RemarkSink<'_>,
    ) -> anyhow::Result<Self> {
        let folder = workspace.locate(folder);
        let has_threshold_key = flags.has_threshold_key();
        let create = async |service: &Service| {
            create_training(service, schemas, flags, tell).await.map_err(shorten_rejection)
        };
        Self::start(&workspace.program, folder, has_threshold_key, create).await
    }

    /// Starts the services of `program` in `folder`, and lets `create` make the job at the aggregator.
    pub(super) async fn start(
        program: &Path,
        folder: PathBuf,
        has_threshold_key: bool,
        create: impl AsyncFnOnce(&Service) -> anyhow::Result<Hex32>,
    ) -> anyhow::Result<Self> {
        let fleet = match has_threshold_key {
            true => Fleet::threshold(program, &folder).await?,
            false => Fleet::start_usual(program, &folder).await?,
        };
        let service = fleet.reach_aggregator()?;
        let aggregator = AggregatorClient::from(service.clone());
        aggregator.wait_until_ready().await?;
        let followed = aggregator.follow(create(&service).await?).await?;
        Ok(Self { fleet, followed, folder, faults: FaultSchedule::default(), happened: Vec::new() })
    }

    pub(super) fn locate_store(&self, bank: &Bank) -> PathBuf {
        self.folder.join(&bank.name).join("store")
    }

    /// Lets the banks take part until the job is done. `step` heads the progress.
    pub(super) async fn run(
        &mut self,
        banks: &[Bank],
        step: &str,
    ) -> anyhow::Result<Vec<BankResult>> {
        let locate_model = |bank: &Bank| self.folder.join(&bank.name).join("model.json");
        let models: Vec<PathBuf> = banks.iter().map(locate_model).collect();
        for (bank, model) in banks.iter().zip(&models) {
            let mut flags = bank.reading.clone();
            flags.extend(bank.schema.iter().map(|file| join_flag("schema", file)));
            flags.extend([join_flag("model", model), "--joint-only".into(), JSON_MESSAGES.into()]);
            self.fleet.add_bank(&bank.name, &bank.data, self.followed.id(), &flags)?;
        }
        for process in &mut self.fleet.banks {
            process.start().await?;
        }
        tell_plain(step);
        self.follow(banks).await?;
        Ok(self
            .fleet
            .banks
            .iter()
            .zip(models)
            .map(|(process, model)| read_result(&process.log(), model))
            .collect())
    }

    /// Shows the progress until all banks have exited.
    async fn follow(&mut self, banks: &[Bank]) -> anyhow::Result<()> {
        let style = ProgressStyle::with_template("{bar:30} {pos}/{len} rounds  {elapsed}  {msg}")?;
        let bar = ProgressBar::new(0).with_style(style);
        let (mut pace, mut failures) = (Pace::default(), vec![None; banks.len()]);
        let (is_payments, mut shown) = (self.followed.manifest().is_payments(), 0);
        loop {
            for (process, failure) in self.fleet.banks.iter_mut().zip(&mut failures) {
                if let Some(status) = process.ended()?.filter(|status| !status.success()) {
                    let ended = || format!("its party ended with {status}");
                    *failure = Some(find_error(&process.log()).unwrap_or_else(ended));
                }
            }
            for service in self.fleet.authorities.iter_mut().chain([&mut self.fleet.aggregator]) {
                if let Some(status) = service.ended()? {
                    bail!("{} ended with {status}\n{}", service.name(), service.log_tail());
                }
            }
            let status = match self.followed.status().await {
                // A fault has restarted the aggregator.
                Err(error) if !self.happened.is_empty() && is_passing(&error) => {
                    tokio::time::sleep(LOOK_EVERY).await;
                    continue;
                }
                status => status?,
            };
            report_failure(banks, &failures, &status)?;
            if status.outcome.is_none() {
                for sentence in self.faults.step(&status, &mut self.fleet).await? {
                    bar.suspend(|| say!("  {sentence}"));
                    self.happened.push(sentence);
                }
            }
            let pause = match (self.faults.left(), is_payments) {
                (0, true) => 5 * LOOK_EVERY,
                (0, false) => LOOK_EVERY,
                // A fault must not miss its moment.
                _ => LOOK_EVERY / 5,
            };
            if self.fleet.banks.iter().all(|process| process.pid().is_none()) {
                return Ok(());
            }
            if is_payments {
                for event in decode_lines(&self.fleet.banks[0].log()).skip(shown) {
                    match event {
                        NetworkEvent::Phase { phase } => tell_plain(describe_phase(&phase)),
                        NetworkEvent::Progress { detail } => tell_plain(format_args!("  {detail}")),
                    }
                    shown += 1;
                }
                tokio::time::sleep(pause).await;
                continue;
            }
            bar.set_length(status.rounds.into());
            bar.set_position(status.opened.into());
            if let Some(left) = pace
                .look(now_ms(), status.opened, status.rounds)
                .filter(|_| status.outcome.is_none())
            {
                bar.set_message(left.to_string());
                if bar.is_hidden() {
                    tell_plain(format_args!(
                        "  {} of {} rounds, {left}",
                        status.opened, status.rounds
                    ));
                }
            }
            tokio::time::sleep(pause).await;
        }
    }
}

/// Leaves only the reason of a rejected job, because the user knows neither the aggregator's
/// address nor a job file.
fn shorten_rejection(error: anyhow::Error) -> anyhow::Error {
    match error.downcast_ref() {
        Some(call @ CallError::Refused { problem, .. }) if call.is(Code::BadManifest) => {
            anyhow!("{}", problem.detail.lines().next().unwrap_or_default())
        }
        _ => error,
    }
}

/// Fails with the cause, once a party has failed. A party that leaves makes the others fail too,
/// and may exit after them.
fn report_failure(
    banks: &[Bank],
    failures: &[Option<String>],
    status: &JobStatus,
) -> anyhow::Result<()> {
    let has_left = |bank: &Bank| status.left.iter().any(|left| left.party.as_str() == bank.name);
    let is_cause = |bank: &Bank| status.left.is_empty() || has_left(bank);
    let mut failed =
        banks.iter().zip(failures).filter_map(|(bank, failure)| Some((bank, failure.as_ref()?)));
    match (failed.find(|(bank, _)| is_cause(bank)), &status.outcome) {
        (Some(_), Some(outcome @ JobOutcome::Failed { .. })) if status.left.is_empty() => {
            bail!("the job {}", outcome_text(outcome))
        }
        (Some((bank, why)), _) => Err(name_table(bank, why)),
        (None, _) => Ok(()),
    }
}

/// Returns the lines of a party's log that are a `T` in JSON.
fn decode_lines<T: DeserializeOwned>(log: &str) -> impl Iterator<Item = T> {
    log.lines().filter_map(|line| serde_json::from_str(line).ok())
}

fn find_error(log: &str) -> Option<String> {
    let error = decode_lines::<Message>(log).find(|message| message.level == MessageLevel::Error);
    error.map(|message| message.text)
}

fn read_result(log: &str, model: PathBuf) -> BankResult {
    let warnings = decode_lines(log).collect();
    let mut result = BankResult { model, warnings, people: None, matches: None, lost: Vec::new() };
    for event in decode_lines(log) {
        match event {
            BankEvent::DataNote { detail } => result.warnings.push(Remark::warning(detail)),
            BankEvent::RowsCompared { common, unmatched } => {
                result.people = Some([common, unmatched])
            }
            BankEvent::AccountsMatched(matches) => result.matches = Some(matches),
            BankEvent::Phase { lost } => result.lost = lost,
        }
    }
    result
}

#[cfg(test)]
mod tests {
    use quorate_client::internal::RemarkKind;
    use quorate_client::party::PartyEvent;
    use quorate_client::rows::data::UnusableValues;
    use serde_json::json;

    use super::*;

    #[test]
    fn the_log_of_a_party_gives_typed_warnings_and_its_error() {
        let small = Remark::of_column(RemarkKind::SmallNumbers, "age", "any words");
        let loss = UnusableValues { column: "fee".into(), clipped: 1, ..UnusableValues::default() };
        let lines = [
            json!(small),
            json!(loss.to_remark()),
            json!(PartyEvent::from(&Remark::warning("later"))),
            json!(Message { level: MessageLevel::Error, text: "two\nlines".into() }),
        ];
        let log = lines.map(|line| line.to_string()).join("\nerror: only a sentence\n");
        let warnings = read_result(&log, PathBuf::new()).warnings;
        let kinds: Vec<RemarkKind> = warnings.iter().map(|warning| warning.kind).collect();
        assert_eq!(kinds, [RemarkKind::SmallNumbers, RemarkKind::ClippedValues, RemarkKind::Other]);
        assert_eq!(find_error(&log).as_deref(), Some("two\nlines"));
    }
}
