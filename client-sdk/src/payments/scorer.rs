//! Implements the network's scorer, which scores payments as they arrive.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use quorate_crypto::merkle::Hash;
use quorate_models::internal::{
    PaymentFile, PaymentRating, PaymentScore, PaymentsModel, PaymentsSource, plan_scoring,
};
use quorate_models::payments::record::Payment;
use quorate_protocols::internal::{ForestLedger, PaymentsKind};
use quorate_protocols::job::Manifest;
use quorate_protocols::pv4fad::QueryAnswer;
use quorate_protocols::rejection::Rejection;
use quorate_protocols::workload::{PaymentsJobSpec, Workload};
use tokio::sync::{oneshot, watch};
use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout_at};

use super::kept::{RunPlan, require_model, unfit};
use super::plan::{PlannedQuery, group_queries, tabulate};
use super::query_queue::{Answer, QueryQueue, QueuedQuery};
use super::scorer_jobs::ScorerJobs;
use crate::api::JobSpec;
use crate::error::PartyError;
use crate::event::PartyEvent;
use crate::input::source::DataSource;
use crate::peers::Peers;
use crate::policy::Policy;
use crate::policy::key_rules::name_accounts;
use crate::records::find_joined;
use crate::service::Service;
use crate::vectors::EngineError;
use crate::work::{Compiled, off_thread};

/// How long a new job waits for a bank that is late. An idle bank looks for jobs every five seconds.
const BANK_WAIT_SECONDS: f64 = 10.0;
/// The payments of small calls that are checked together for another unit of their amounts.
const CHECKED_PAYMENTS: usize = 100;
/// Longer timeouts count as this one, which the clock can add.
const LONGEST_TIMEOUT: Duration = Duration::from_secs(86_400);

/// Scores payments with the banks as they arrive: see [`Party::scorer`](crate::Party::scorer). Several tasks may call it at once.
#[non_exhaustive]
pub struct PaymentScorer {
    peers: Arc<Peers>,
    training: Manifest,
    spec: PaymentsJobSpec,
    answer: QueryAnswer,
    model: Arc<PaymentsModel>,
    queue: Arc<QueryQueue>,
    /// The newest payments of small calls, until they are enough to check.
    unchecked: Mutex<PaymentFile>,
    /// Dropping it ends the jobs.
    is_open: oneshot::Sender<()>,
    jobs: JoinHandle<()>,
}

impl PaymentScorer {
    pub(crate) fn open<'a>(
        peers: &'a Arc<Peers>,
        policy: &'a Arc<Policy>,
        training: Hash,
        token: Option<&'a str>,
        answer: QueryAnswer,
    ) -> Compiled<'a, Self> {
        Box::pin(async move {
            let unknown = || {
                unfit(format!(
                    "{} has not trained a payments model as the network of job {training}; pass the id from \
                     `quorate job create --payments`, and use the store of that training",
                    peers.name
                ))
            };
            let manifest = find_joined(&peers.store, training).await?.ok_or_else(unknown)?;
            let Workload::Payments(spec) = manifest.workload.clone() else { return Err(unknown()) };
            if spec.kind() != PaymentsKind::Training || spec.network != peers.name {
                return Err(unknown());
            }
            let forest = ForestLedger::identify(&manifest).ok_or_else(unknown)?;
            let model = Arc::new(require_model(&peers.store, &manifest).await?);

            let mut creator = Service::at(&peers.aggregator_url)?;
            if let Some(token) = token {
                creator = creator.showing(&token.trim().parse().map_err(unfit)?)?;
            }
            let title = format!("standing scorer of the forest {:.12}", forest.to_string());
            let (alert_at, exact) = match answer {
                QueryAnswer::AlertAt(threshold) => (Some(threshold), None),
                QueryAnswer::Score => (None, Some(true)),
            };
            let table = PaymentsJobSpec { alert_at, ..spec.to_scoring(forest) };
            // JSON would turn a threshold that is no number into the default.
            Workload::Payments(table.clone()).check().map_err(unfit)?;
            let scoring = plan_scoring(&title, &manifest, table);
            let scoring = JobSpec { exact, round_timeout_seconds: BANK_WAIT_SECONDS, ..scoring };

            let queue = Arc::new(QueryQueue::default());
            let (first_job, has_begun) = oneshot::channel();
            let (is_open, closed) = oneshot::channel();
            let jobs = ScorerJobs::new(
                Arc::clone(peers),
                Arc::clone(policy),
                creator,
                scoring,
                Arc::clone(&queue),
                first_job,
            );
            let jobs = crate::ports::spawn(jobs.run(closed));
            has_begun.await.map_err(|_| EngineError::Interrupted)??;
            Ok(Self {
                peers: Arc::clone(peers),
                training: manifest,
                spec,
                answer,
                model,
                queue,
                unchecked: Mutex::default(),
                is_open,
                jobs,
            })
        })
    }

    /// Returns a line for each of the `payments`, after `timeout` at the latest.
    ///
    /// A line without an answer has a `note`. Pass the payers' `earlier` payments of the day to get the answers of a file that has
    /// them all. Those cost no query.
    ///
    /// # Errors
    /// Failures of the store. An absent bank or service is no error.
    pub async fn score(
        &self,
        payments: &[Payment],
        earlier: &[Payment],
        timeout: Duration,
    ) -> Result<Vec<PaymentScore>, PartyError> {
        let file = PaymentFile::of_request(payments, earlier, &self.spec.banks);
        let mut lines = self.score_file(file, Instant::now(), timeout).await?;
        lines.truncate(payments.len());
        Ok(lines)
    }

    /// As [`PaymentScorer::score`], for the rows of a table. Its column `history_only` marks the earlier payments.
    ///
    /// # Errors
    /// [`PartyError::Config`] if the table cannot be read or lacks a column; failures of the store.
    pub async fn score_table(
        &self,
        table: DataSource,
        timeout: Duration,
    ) -> Result<Vec<PaymentScore>, PartyError> {
        let start = Instant::now();
        let banks = self.spec.banks.clone();
        let read = off_thread(move || {
            let DataSource { origin, options, own: mapping, .. } = &table;
            PaymentsSource { origin, options, mapping }.read_request(&banks)
        });
        let (file, notes) = read.await?.map_err(unfit)?;
        self.warn(notes);
        self.score_file(file, start, timeout).await
    }

    /// Ends the scorer's jobs, and waits until their payments and key shares are erased. Dropping it does not wait.
    pub async fn close(self) {
        drop(self.is_open);
        let _ = self.jobs.await;
    }

    fn warn(&self, warnings: Vec<String>) {
        warnings.into_iter().for_each(|detail| self.peers.report(&PartyEvent::DataNote { detail }));
    }

    /// Returns the warnings about the last small calls together. One payment in cents looks like one large payment.
    fn check_small_calls(&self, file: &PaymentFile) -> Vec<String> {
        let asked = Vec::from_iter(file.list_asked().map(|(place, _)| &file.new[place]));
        if asked.len() >= CHECKED_PAYMENTS {
            return Vec::new();
        }
        let mut unchecked = self.unchecked.lock().unwrap_or_else(PoisonError::into_inner);
        unchecked.new.extend(asked.into_iter().cloned());
        if unchecked.new.len() < CHECKED_PAYMENTS {
            return Vec::new();
        }
        self.model.check_input(&std::mem::take(&mut unchecked)).warnings
    }

    fn score_file(
        &self,
        file: PaymentFile,
        start: Instant,
        timeout: Duration,
    ) -> Compiled<'_, Vec<PaymentScore>> {
        Box::pin(async move {
            let store = &self.peers.store;
            let (plan, warnings) =
                RunPlan::for_model(store, &self.training, &self.spec, Some(&self.model), &file)
                    .await?;
            self.warn(warnings);
            self.warn(self.check_small_calls(&file));
            let model = Arc::clone(&self.model);
            let (ratings, file) = off_thread(move || (model.rate(&file), file)).await?;
            let ratings = ratings.map_err(unfit)?;
            let mut lines = plan.list_lines(&file);
            for (line, rating) in lines.iter_mut().zip(&ratings) {
                line.alone = rating.map(|rating| rating.alone);
            }

            let asked = file.list_asked().filter(|(place, _)| lines[*place].note.is_empty());
            let planned = group_queries(self.spec.queries, asked)?;
            let queries = planned.iter().map(|query| self.prepare(query, &file, &ratings));
            let queries = queries.collect::<Result<Vec<_>, _>>()?;
            let answers = Vec::from_iter(queries.iter().map(|query| query.answer.subscribe()));
            self.queue.add(queries);

            let deadline = start + timeout.min(LONGEST_TIMEOUT);
            for (query, answer) in planned.iter().zip(answers) {
                match self.wait_for(answer, deadline).await {
                    Ok(entries) => {
                        for (row, entry) in query.rows.iter().zip(entries) {
                            lines[*row].set_answer(self.answer, entry);
                        }
                    }
                    Err(why) => {
                        for row in &query.rows {
                            lines[*row].note.clone_from(&why);
                        }
                    }
                }
            }
            Ok(lines)
        })
    }

    fn prepare(
        &self,
        planned: &PlannedQuery,
        file: &PaymentFile,
        ratings: &[Option<PaymentRating>],
    ) -> Result<QueuedQuery, Rejection> {
        let mut rows = Vec::new();
        let mut accounts = Vec::new();
        for row in planned.rows.iter().copied() {
            if let (Ok(payment), Some(rating)) = (&file.new[row].payment, ratings[row]) {
                rows.push(tabulate(payment, rating.by_pair, self.answer)?);
                accounts.extend(name_accounts(payment, self.model.rules));
            }
        }
        let answer = watch::Sender::new(Answer::Queued);
        Ok(QueuedQuery { banks: planned.banks.clone(), rows, accounts, answer })
    }

    /// Returns the opened entries of a query, or the note of its payments.
    async fn wait_for(
        &self,
        mut answer: watch::Receiver<Answer>,
        deadline: Instant,
    ) -> Result<Vec<f64>, String> {
        let is_final = |answer: &Answer| matches!(answer, Answer::Scored(_) | Answer::Failed(_));
        let is_late = timeout_at(deadline, answer.wait_for(is_final)).await.is_err();
        let awaited = match answer.borrow().clone() {
            Answer::Scored(scores) => return Ok(scores),
            Answer::Failed(why) => return Err(why),
            _ if !is_late => return Err("the scoring job ended first".to_owned()),
            Answer::Awaits(role) => role,
            Answer::Queued => self.queue.explain_wait(),
        };
        Err(format!("the timeout passed while the query waited for {awaited}"))
    }
}
