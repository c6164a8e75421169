//! The network in the jobs of a kept forest: it trains and stores the model, or loads it, and gives every new payment a line.

use std::sync::Arc;

use quorate_crypto::merkle::Hash;
use quorate_models::internal::{
    CellRule, GainFigures, ListedRows, PaymentFile, PaymentScore, PaymentsModel, PaymentsTraining,
    count_unscored, find_count_sigma, pair_scores,
};
use quorate_protocols::internal::ForestLedger;
use quorate_protocols::job::{Manifest, Outcome};
use quorate_protocols::pv4fad::{PaymentsJob, QueryAnswer};
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::wire::encode;
use quorate_protocols::workload::PaymentsJobSpec;
use quorate_runtime::internal::FOREST_DATA;
use serde::{Deserialize, Serialize};

use super::limits::{find_excess, warn_of_excess};
use super::network::NetworkRun;
use super::plan::{PlannedQuery, QueryRows, TrainingRows, draw_seeds, group_queries, tabulate};
use super::presence::report_while;
use super::{NetworkFinished, PreparedJobKey, locate_run};
use crate::error::PartyError;
use crate::event::PartyEvent;
use crate::horizontal::job::JoinedJob;
use crate::policy::key_rules::{load_rules, name_accounts};
use crate::store::{Batch, Store, StoreError};
use crate::work::off_thread;

/// What a job of a kept forest has left at the network.
#[allow(missing_debug_implementations, reason = "rows are a party's own")]
pub struct ForestEnd {
    /// How the job ended.
    pub outcome: Outcome,
    /// The model, unless the job ended before its training.
    pub model: Option<Arc<PaymentsModel>>,
    /// One for each payment that does not train.
    pub lines: Vec<PaymentScore>,
    /// What the job's queries have returned.
    pub answer: QueryAnswer,
    /// The answers by position in `lines`.
    pub(super) network: NetworkFinished,
}

/// Follows the stored plan of a training with [`CellRule::Sampled`], so that 0.8.0 does not resume it with other cells.
const SAMPLED: [u8; 1] = [1];

/// Which payments a job queries. It is fixed at the start, because the job's own queries change the ledger.
#[derive(Serialize, Deserialize)]
pub(super) struct RunPlan {
    file: Hash,
    /// For each new payment that can be read, why it is not queried.
    left_out: Vec<(usize, String)>,
    #[serde(skip)]
    cell_rule: CellRule,
}

impl RunPlan {
    /// Plans a job, and returns the warnings about its limits.
    async fn make(
        store: &Store,
        job: &Manifest,
        spec: &PaymentsJobSpec,
        file: &PaymentFile,
    ) -> Result<(Self, Vec<String>), PartyError> {
        let model = if spec.only_scores() { load_model(store, job).await? } else { None };
        Self::for_model(store, job, spec, model.as_ref(), file).await
    }

    /// As [`RunPlan::make`], with the `model` of a job that only scores.
    pub(super) async fn for_model(
        store: &Store,
        job: &Manifest,
        spec: &PaymentsJobSpec,
        model: Option<&PaymentsModel>,
        file: &PaymentFile,
    ) -> Result<(Self, Vec<String>), PartyError> {
        // A file that also has the training's days would spend the limits on those.
        let (old, asked): (Vec<_>, Vec<_>) = file.list_asked().partition(|(place, payment)| {
            file.new[*place].label.is_some() && model.is_some_and(|m| m.covers(payment))
        });
        let payments = Vec::from_iter(asked.iter().map(|(_, payment)| *payment));
        let excess = find_excess(store, job, spec.queries, &payments).await?;
        let mut warnings = warn_of_excess(spec, file, &excess);
        warnings.extend(model.iter().flat_map(|model| model.check_input(file).warnings));
        let why = "the payment has a label and is not newer than the training";
        let old = old.into_iter().map(|(place, _)| (place, why.to_owned()));
        let excess = asked.iter().zip(excess).filter_map(|((place, _), why)| Some((*place, why?)));
        let left_out = old.chain(excess).collect();
        Ok((Self { file: file.digest(), left_out, cell_rule: CellRule::Sampled }, warnings))
    }

    fn decode(stored: &[u8]) -> Result<Self, StoreError> {
        let (plan, mark) = postcard::take_from_bytes(stored).map_err(|_| StoreError::BadNumber)?;
        let cell_rule = match mark {
            [] => CellRule::AnyPayment,
            mark if mark == SAMPLED => CellRule::Sampled,
            _ => return Err(StoreError::BadNumber),
        };
        Ok(Self { cell_rule, ..plan })
    }

    /// Returns the plan of a job that has begun, and fails if that is for another file.
    async fn find(
        store: &Store,
        job: &Manifest,
        file: &PaymentFile,
    ) -> Result<Option<Self>, PartyError> {
        let stored = store.get_record(FOREST_DATA, &locate_run(job, "plan")).await?;
        let Some(stored) = stored else { return Ok(None) };
        let plan = Self::decode(&stored)?;
        if plan.file == file.digest() {
            return Ok(Some(plan));
        }
        let why =
            "this job began with other payments; run it with that file, or create another job";
        Err(PartyError::Config(why.to_owned()))
    }

    /// Returns the job's plan, and stores it if it is new.
    pub(super) async fn begin(
        store: &Store,
        job: &Manifest,
        spec: &PaymentsJobSpec,
        file: &PaymentFile,
    ) -> Result<Self, PartyError> {
        if let Some(plan) = Self::find(store, job, file).await? {
            return Ok(plan);
        }
        let (plan, _) = Self::make(store, job, spec, file).await?;
        let mut record = encode(&plan);
        if spec.is_by_accounts() {
            record.extend(SAMPLED);
        }
        store
            .commit(Batch::new().put_record(FOREST_DATA, &locate_run(job, "plan"), record))
            .await?;
        Ok(plan)
    }

    /// Returns a line for each new payment, with a note unless the job queries it.
    pub(super) fn list_lines(&self, file: &PaymentFile) -> Vec<PaymentScore> {
        let mut lines = file.list_lines();
        for (place, why) in &self.left_out {
            lines.get_mut(*place).into_iter().for_each(|line| line.note.clone_from(why));
        }
        lines
    }
}

/// Returns what the network should know before it joins a job with a `file`.
pub(crate) async fn foretell(
    store: &Store,
    job: &Manifest,
    spec: &PaymentsJobSpec,
    file: &PaymentFile,
    limit: Option<f64>,
) -> Result<Vec<String>, PartyError> {
    if file.training.len() as u64 > job.workload.max_rows() {
        return Err(PartyError::Config(format!(
            "{} payments have a label, but the job trains on at most {}; remove the oldest, or create a job with \
             a higher --max-rows",
            file.training.len(),
            job.workload.max_rows()
        )));
    }
    if RunPlan::find(store, job, file).await?.is_some() {
        return Ok(Vec::new());
    }
    let model = if spec.only_scores() { load_model(store, job).await? } else { None };
    if let Some(model) = &model {
        let checked = model.check_input(file).enforce(|_| limit);
        checked.map_err(|error| PartyError::Training(error.into()))?;
    }
    Ok(RunPlan::for_model(store, job, spec, model.as_ref(), file).await?.1)
}

/// Each format has its own record, so that an earlier version finds none instead of a damaged one.
fn locate_model(job: &Manifest, format: u32) -> String {
    let name = if format == 1 { "model".to_owned() } else { format!("model-{format}") };
    ForestLedger::identify(job).map(|forest| format!("{forest}/{name}")).unwrap_or_default()
}

async fn load_model(store: &Store, job: &Manifest) -> Result<Option<PaymentsModel>, StoreError> {
    for format in (1..=PaymentsModel::FORMAT).rev() {
        if let Some(stored) = store.get_record(FOREST_DATA, &locate_model(job, format)).await? {
            return PaymentsModel::decode(format, &stored)
                .map(Some)
                .map_err(|_| StoreError::BadNumber);
        }
    }
    Ok(None)
}

pub(super) async fn require_model(
    store: &Store,
    job: &Manifest,
) -> Result<PaymentsModel, PartyError> {
    let why = "the training of this forest has not finished here; train again";
    let model =
        load_model(store, job).await?.ok_or_else(|| Rejection::new(Code::PartyLeft, why))?;
    model.warn_of_age().inspect(|warning| tracing::warn!("{warning}"));
    Ok(model)
}

pub(super) fn unfit(error: impl std::fmt::Display) -> PartyError {
    PartyError::Config(error.to_string())
}

/// Trains if the job does, and scores until it ends.
pub(super) async fn run(
    run: &JoinedJob<'_>,
    spec: &PaymentsJobSpec,
    job: PaymentsJob,
    keys: Arc<PreparedJobKey>,
    mut file: PaymentFile,
) -> Result<ForestEnd, PartyError> {
    let (peers, store, manifest) = (run.peers, &run.peers.store, &*run.manifest);
    let plan = RunPlan::begin(store, manifest, spec, &file).await?;
    let answer = spec.answer();
    let mut lines = plan.list_lines(&file);
    let asked = file.list_asked().filter(|(place, _)| lines[*place].note.is_empty());
    let queries = group_queries(job.queries, asked)?;
    let (identity, of, own) = (Arc::clone(&peers.keys.identity), job.clone(), spec.clone());
    let rules = load_rules(store, manifest).await?;
    let prepared = off_thread(move || {
        let (seeds, _) = draw_seeds(&of, &identity)?;
        let (training, listed) = match own.only_scores() {
            true => (None, ListedRows::default()),
            false => {
                let (training, listed) =
                    PaymentsTraining::new(&mut file, (&own, &of), seeds, rules, plan.cell_rule)
                        .map_err(unfit)?;
                (Some(training), listed)
            }
        };
        Ok((Arc::new(TrainingRows::new(&of, &identity, listed)?), training, Arc::new(file)))
    });
    let prepared = report_while(peers, "training the network's own model", prepared).await?;
    let (rows, training, file) = super::leave_if_unfit(run, prepared).await?;
    let mut course = NetworkRun::open(run, job, keys, Arc::clone(&rows)).await?;
    // A run that only delivers its scores again must not replace the model of an earlier version.
    let training = match training {
        Some(training) if load_model(store, manifest).await?.is_none() => Some(training),
        _ => None,
    };
    let model = match (course.train().await?, training) {
        (None, _) => None,
        (Some(_), None) => Some(Arc::new(require_model(store, manifest).await?)),
        (Some(counted), Some(training)) => {
            let machine = course.machine();
            let sigma = find_count_sigma(machine.job(), machine.noise_shares());
            let counts = machine.counts().unwrap_or_default();
            let model =
                training.to_model((&rows.listed, &counted), counts, sigma).map_err(unfit)?;
            let key = locate_model(manifest, PaymentsModel::FORMAT);
            store.commit(Batch::new().put_record(FOREST_DATA, &key, encode(&model))).await?;
            let warnings = model.check_input(&file).warnings.into_iter();
            warnings.for_each(|detail| peers.report(&PartyEvent::DataNote { detail }));
            Some(Arc::new(model))
        }
    };
    if let Some(model) = model.clone() {
        let all = Arc::clone(&file);
        let ratings = off_thread(move || model.rate(&all));
        let ratings = report_while(peers, "rating the payments", ratings).await?.map_err(unfit)?;
        let payments = |query: &PlannedQuery| {
            let rated = |row: &usize| file.new[*row].payment.as_ref().ok().zip(ratings[*row]);
            Vec::from_iter(query.rows.iter().filter_map(rated))
        };
        let rows = |query: &PlannedQuery| {
            let rated = payments(query).into_iter();
            let rows = rated.map(|(payment, rating)| tabulate(payment, rating.by_pair, answer));
            Ok(QueryRows::Open(rows.collect::<Result<_, _>>()?))
        };
        let accounts = |query: &PlannedQuery| {
            payments(query)
                .into_iter()
                .flat_map(|(payment, _)| name_accounts(payment, rules))
                .collect()
        };
        course.score(&queries, &rows, Some(&accounts)).await?;
        for (line, rating) in lines.iter_mut().zip(&ratings) {
            line.alone = rating.map(|rating| rating.alone);
        }
    }
    for (query, planned) in (0..).zip(&queries) {
        let Some(why) = course.explain(query) else { continue };
        planned.rows.iter().for_each(|row| why.clone_into(&mut lines[*row].note));
    }
    let (outcome, mut network) = course.finish(&queries, answer).await?;
    for (row, entry) in &network.scores {
        lines[*row].set_answer(answer, *entry);
        network.alone.extend(lines[*row].alone);
    }
    if !queries.is_empty() || spec.only_scores() {
        let warning = count_unscored(&lines).map(|detail| PartyEvent::DataNote { detail });
        let scores = pair_scores(&lines);
        let gain = match scores.list_figures().filter(|_| scores.has_enough()) {
            Some(GainFigures::Classes(figures)) => Some(PartyEvent::Compared(figures)),
            _ => None,
        };
        warning.iter().chain(&gain).for_each(|event| run.peers.report(event));
    }
    Ok(ForestEnd { outcome, model, lines, answer, network })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_training_keeps_the_cells_of_the_version_that_began_it() {
        let earlier = [&[7; 32][..], &[1, 3, 2], b"no"].concat();
        let current = [&earlier[..], &SAMPLED].concat();
        for (stored, rule) in [(earlier, CellRule::AnyPayment), (current, CellRule::Sampled)] {
            let plan = RunPlan::decode(&stored).unwrap();
            assert_eq!(plan.left_out, [(3, "no".to_owned())]);
            assert_eq!((plan.file, plan.cell_rule), (Hash([7; 32]), rule));
        }
    }
}
