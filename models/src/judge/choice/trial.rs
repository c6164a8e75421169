//! Measures what each bank of `quorate train` gains: trains again without its newest rows, in this process.
//!
//! The trial adds the noise that the servers or the parties would add. Its model is discarded, so its keys need not be secret, and
//! its split spends no budget.
//!
//! The trial leaves out 20 % of the rows. It is skipped if the job's own validation is as good.

use quorate_crypto::keys::Identity;
use quorate_crypto::merkle::{Hash, hash_parts};
use quorate_crypto::sum::Label;
use quorate_protocols::job::{Manifest, Privacy};
use quorate_protocols::model::ModelState;
use quorate_protocols::payload::OpenedSum;
use quorate_protocols::policy::noise::{add_share, round_scale, word_room};
use quorate_protocols::sealed::checked::PROTOCOL_ID;
use quorate_protocols::sealed::open_in_clear;
use quorate_protocols::workload::{BoostSpec, JobTerms, ModelSpec, Workload};
use rand_chacha::ChaCha20Rng;
use rand_core::SeedableRng as _;

use super::super::compare::{LEAST_ROWS, ModelQuality, measure_rmse, pair_scores};
use super::gain::BankScores;
use super::giveaway::find_giveaways;
use super::later_rows::{OwnSplit, RowKeys};
use crate::error::LearnError;
use crate::judge::adapt::bank_rows::BankRows;
use crate::judge::adapt::last_step::{JointFacts, LastStep};
use crate::learn::boost::{Ensemble, list_held_out, trees};
use crate::learn::held_out::{Bins, Evaluation};
use crate::learn::learner::{HeldOutParts, Model, RoundInput, contribute_blocks, learner};
use crate::learn::local_trees::make_own_training;
use crate::learn::model_file::leanings;
use crate::learn::reasons::{RANKED_ROWS, sample_ranked_rows};
use crate::remark::{Remark, RemarkKind};
use crate::rows::blocks::RowBlocks;
use crate::rows::data::Dataset;
use crate::rows::fit::FittedBlocks;
use crate::rows::table_read::read_all_rows;
use crate::table::Table;

/// One bank's rows in a trial.
pub struct TrialBank {
    name: String,
    training: RowBlocks,
    validation: Dataset,
    /// How the validation rows were chosen, in words that follow "rows".
    pub choice: String,
    /// Whether dates or customers chose them.
    pub is_ordered: bool,
    /// The bank's labelled rows, and those of them that have the second of two classes.
    pub counts: (usize, Option<usize>),
    /// A few of all its rows.
    sample: Dataset,
    /// Its rows as the job has them, if that holds some out.
    whole: Option<Dataset>,
    /// The rows of its last step, if the job trains trees for two classes.
    last_step: Option<LastStepRows>,
}

/// A bank's rows, and which of them the two kinds of measurement may train on.
struct LastStepRows {
    /// Those that the job does not hold out.
    seen: BankRows,
    /// For each row of the table, whether the trial trains on it.
    is_training: Vec<bool>,
}

impl TrialBank {
    /// Holds out about so many rows of a table that has the job's names.
    ///
    /// # Errors
    /// [`LearnError::Data`] when the table lacks a column of the job.
    pub fn new(
        name: &str,
        mut table: Table,
        job: &Manifest,
        permille: u16,
    ) -> Result<Self, LearnError> {
        let schema = job.workload.schema().ok_or(LearnError::State)?;
        let (rows, is_binary) = (read_all_rows(&table, &job.workload)?, schema.classes.len() == 2);
        let keys = RowKeys::read(&table, None);
        let ordered = keys.split(&rows, schema, permille);
        let is_ordered = ordered.is_some();
        let OwnSplit { training, validation, choice } =
            ordered.unwrap_or_else(|| OwnSplit::draw(&rows, schema, permille));
        let cases = is_binary.then(|| rows.labels.iter().filter(|label| **label == 1).count());
        let (counts, validation) = ((rows.count(), cases), rows.select(&validation));
        let sample = sample_ranked_rows(&rows, is_binary, RANKED_ROWS);
        let last_step = match &job.workload {
            Workload::Boost(spec) if is_binary => {
                let is_out = list_held_out(spec, &rows, keys.groups.as_ref())?;
                let mut is_training = vec![false; rows.rows];
                training.iter().for_each(|row| is_training[*row] = true);
                let seen = BankRows::new(&rows, &keys).keep(|row| !is_out[row]);
                Some(LastStepRows { seen, is_training })
            }
            _ => None,
        };
        drop(rows);
        let read_whole = || {
            FittedBlocks::of_job(&table, job, name)?
                .rows
                .sample()
                .map(|rows| rows.counted().into_owned())
        };
        let whole = job.workload.holds_out().then(read_whole).transpose()?;
        table.keep_rows(training);
        let lots = hash_parts("quorate/trial-lots/1", &[name.as_bytes()]);
        let training = FittedBlocks::of_job(&table, job, name)?.rows.with_lots(&lots.0);
        Ok(Self {
            name: name.to_owned(),
            training,
            validation,
            choice,
            is_ordered,
            counts,
            sample,
            whole,
            last_step,
        })
    }
}

/// The banks of a trial, and their job.
pub struct Trial {
    pub job: Manifest,
    pub banks: Vec<TrialBank>,
}

impl Trial {
    /// Returns whether a job holds out each party's newest rows.
    #[must_use]
    pub fn validates_by_date(job: &Manifest) -> bool {
        matches!(&job.workload, Workload::Boost(spec) if spec.validates_by_date())
    }

    /// Returns how a job chooses the rows that it holds out, in words that follow "rows".
    #[must_use]
    pub fn describe_held_out(workload: &Workload) -> &'static str {
        match workload {
            Workload::Boost(spec) if spec.validates_by_date() => "with the newest dates",
            _ => "drawn at random",
        }
    }

    /// Returns the job's model in words.
    #[must_use]
    pub fn describe_model(&self) -> String {
        let Workload::Boost(spec) = &self.job.workload else {
            return self.job.workload.name().to_owned();
        };
        if spec.has_rules() {
            return format!("{} private rules of {} conditions", spec.count_rules(), spec.depth);
        }
        let kind = if spec.is_sealed() { "sealed" } else { "exact" };
        format!("{} {kind} trees of depth {}", spec.trees, spec.depth)
    }

    /// Returns a few rows of each bank.
    #[must_use]
    pub fn gather_sample(&self) -> Dataset {
        let mut all = Dataset::empty();
        self.banks.iter().for_each(|bank| all.append(bank.sample.clone()));
        all
    }

    /// Returns a warning for each column that alone gives the answer away.
    #[must_use]
    pub fn warn_of_giveaways(&self) -> Vec<Remark> {
        let Some(schema) = self.job.workload.schema() else { return Vec::new() };
        let what = format!(
            "it alone gives {} away, so the figures say nothing of the other columns. If new rows will not have it yet, leave \
             it out (--ignore)",
            schema.target
        );
        let columns = find_giveaways(schema, &self.gather_sample());
        let warn = |column| Remark::of_column(RemarkKind::Giveaway, column, &what);
        columns.into_iter().map(warn).collect()
    }

    fn train(&self, workload: &Workload, privacy: &Privacy) -> Result<ModelState, LearnError> {
        let keys = [1, 2, 3].map(|byte| Identity::from_bytes(&[byte; 64]));
        let plain = Manifest::plain(
            self.job.tenant.clone(),
            keys[0].verify_key(),
            Vec::new(),
            PROTOCOL_ID,
            workload.clone(),
        );
        let job = Manifest { privacy: privacy.clone(), code: self.job.code, ..plain };
        let job = if job.noise_of_parties().is_some() { &self.job } else { &job };
        let banks =
            Vec::from_iter(self.banks.iter().map(|bank| (bank.name.as_str(), &bank.training)));
        train_in_clear(job, &banks, &keys)
    }

    /// Returns whether a second training gives better figures than the rows that the job holds out.
    #[must_use]
    pub fn is_needed(&self) -> bool {
        let is_better =
            !Self::validates_by_date(&self.job) && self.banks.iter().any(|bank| bank.is_ordered);
        !self.job.workload.holds_out() || is_better || self.job.workload.has_private_trees()
    }

    /// Returns the scores of the job's own `model` and of each bank's, on the rows that the job has held out.
    ///
    /// # Errors
    /// When a training fails, or the job holds no rows out.
    pub fn compare_trained(&self, model: &ModelState) -> Result<Vec<BankScores>, LearnError> {
        let workload = &self.job.workload;
        let compare = |bank: &TrialBank| {
            let (learner, rows) =
                learner(workload).zip(bank.whole.as_ref()).ok_or(LearnError::State)?;
            let parts = learner.apart(model, rows, &bank.name)?.ok_or(LearnError::State)?;
            self.score_bank(model, &parts, bank, false)
        };
        self.banks.iter().map(compare).collect()
    }

    /// Scores a bank's held-out rows with the joint `model`, its own one, and the result of its last step.
    fn score_bank(
        &self,
        model: &ModelState,
        parts: &HeldOutParts,
        bank: &TrialBank,
        is_trial: bool,
    ) -> Result<BankScores, LearnError> {
        let Manifest { workload, code, .. } = &self.job;
        let joint = pair_scores(workload, code, model, parts)?;
        let (Workload::Boost(spec), Some(LastStepRows { seen, is_training })) =
            (workload, &bank.last_step)
        else {
            return Ok(BankScores { joint, adapted: None });
        };
        let all_rows = self.banks.iter().filter_map(|bank| bank.last_step.as_ref());
        let all_rows = all_rows.map(|rows| rows.seen.count_all());
        let class_rows = all_rows.reduce(|[a, b], [c, d]| [a + c, b + d]);
        let spent = self.job.privacy.noise().map(|noise| (noise, workload.charges()));
        let rows = &seen.keep(|row| is_training[row] || !is_trial).thin();
        let facts = JointFacts { class_rows, spent };
        let step = LastStep::new(spec, Ensemble::new(spec, trees(model)?), facts, seen);
        let mut adapted = joint.clone();
        if let Some(count) = step.choose_count(rows)? {
            adapted.replace_joint(step.score(&step.train(rows, count)?, &parts.held_out)?);
        }
        Ok(BankScores { joint, adapted: Some(adapted) })
    }

    /// Trains again. Returns each bank's scores, and the joint model's quality on the validation rows of all banks.
    ///
    /// # Errors
    /// When a training fails.
    pub fn compare(&self) -> Result<(Vec<BankScores>, Evaluation), LearnError> {
        let Manifest { workload, code, privacy, .. } = &self.job;
        let (state, mut all) = (self.train(workload, privacy)?, Dataset::empty());
        let compare = |bank: &TrialBank| {
            let rows = bank.training.sample()?.counted();
            // The joint model has not trained on the job's own validation rows either.
            let seen =
                learner(workload).ok_or(LearnError::State)?.apart(&state, &rows, &bank.name)?;
            let seen = seen.map_or_else(|| rows.into_owned(), |parts| parts.seen);
            let (held_out, own) = (bank.validation.clone(), make_own_training(workload, &state)?);
            all.append(held_out.clone());
            self.score_bank(&state, &HeldOutParts { seen, held_out, own }, bank, true)
        };
        let scores = self.banks.iter().map(compare).collect::<Result<_, LearnError>>()?;
        Ok((scores, evaluate(workload, &leanings(workload, code, &state, &all)?, &all)?))
    }

    /// Returns whether a bank's own model trains on only a sample of its rows.
    #[must_use]
    pub fn is_sampled(&self) -> bool {
        self.banks
            .iter()
            .any(|bank| bank.training.sample().is_ok_and(|own| own.rows < bank.training.rows()))
    }

    /// Returns the average precision of each bank, and then of all, with sealed trees in place of private ones.
    ///
    /// # Errors
    /// When the training fails.
    pub fn try_sealed(
        &self,
        trees: Option<u32>,
        depth: Option<u32>,
    ) -> Result<Vec<Option<f64>>, LearnError> {
        let schema = self.job.workload.schema().ok_or(LearnError::State)?;
        let usual = BoostSpec::default_for(schema.clone()).with_sealed_defaults();
        let (trees, depth) = (trees.unwrap_or(usual.trees), depth.unwrap_or(usual.depth));
        let max_rows = self
            .banks
            .iter()
            .map(|bank| bank.training.rows() as u64)
            .fold(usual.max_rows, u64::max);
        let sealed = Workload::Boost(BoostSpec { trees, depth, max_rows, ..usual }.into_sealed());
        let terms = JobTerms { parties: self.job.max_parties, ..JobTerms::default() };
        self.measure_precisions(&sealed.settled(&terms), &Privacy::None)
    }

    /// Returns the same if the epsilon covers single rows. The list is empty unless it covered customers.
    ///
    /// # Errors
    /// When the training fails.
    pub fn try_single_rows(mut self) -> Result<Vec<Option<f64>>, LearnError> {
        match self.banks.iter_mut().filter_map(|bank| bank.training.customers.take()).count() {
            0 => Ok(Vec::new()),
            _ => self.measure_precisions(&self.job.workload, &self.job.privacy),
        }
    }

    fn measure_precisions(
        &self,
        workload: &Workload,
        privacy: &Privacy,
    ) -> Result<Vec<Option<f64>>, LearnError> {
        let (state, schema) =
            (self.train(workload, privacy)?, workload.schema().ok_or(LearnError::State)?);
        let mut all = Dataset::empty();
        self.banks.iter().for_each(|bank| all.append(bank.validation.clone()));
        let measure = |validation: &Dataset| {
            let scores = leanings(workload, &self.job.code, &state, validation)?;
            let cases = validation.labels.iter().filter(|label| **label == 1).count();
            let quality = ModelQuality::measure(&scores, (validation, schema));
            Ok(quality.average_precision.filter(|_| cases >= LEAST_ROWS))
        };
        self.banks.iter().map(|bank| &bank.validation).chain([&all]).map(measure).collect()
    }
}

/// Trains as a job of these banks would. Sealed trees get the noise of servers with these keys.
pub(crate) fn train_in_clear(
    job: &Manifest,
    banks: &[(&str, &RowBlocks)],
    keys: &[Identity; 3],
) -> Result<ModelState, LearnError> {
    let (Manifest { workload, code, .. }, data) = (job, &Dataset::empty());
    let mut state = ModelState::initial(workload, code, &Hash([0; 32]));
    let mut learners = Vec::from_iter(banks.iter().map(|_| None));
    for round in 0..workload.rounds() {
        let mut sum = OpenedSum { rows: 0, body: Vec::new() };
        for ((party, rows), kept) in banks.iter().zip(&mut learners) {
            let turn = RoundInput { model: Model { code, state: &state }, data, party, round };
            let (count, words) = contribute_blocks(kept, workload, &turn, rows)?;
            sum.rows += count;
            sum.body.resize(words.len(), 0);
            sum.body.iter_mut().zip(words).for_each(|(sum, word)| *sum = sum.wrapping_add(word));
        }
        let label = Label(hash_parts("quorate/trial/1", &[&round.to_le_bytes()]).0);
        if let Some(noise) = job.noise_of_parties() {
            let (parts, room, mut rng) =
                (job.count_noise_shares(), word_room(job, round), ChaCha20Rng::from_seed(label.0));
            let scale = round_scale(workload, noise, round, parts);
            for _ in banks {
                add_share(noise.mechanism, scale, parts, room, &mut rng, &mut sum.body)
                    .map_err(|why| LearnError::Data(why.to_string()))?;
            }
            // A sum with noise has no count of rows.
            sum.rows = 0;
        }
        if workload.is_sealed() {
            let opened = open_in_clear(job, (round, label), (&state, &sum), keys.each_ref());
            sum = opened.map_err(|why| LearnError::Data(why.detail))?;
        }
        let next = state.advance(workload, round, &sum)?;
        // A model that comes back ends a job.
        if next == state {
            break;
        }
        state = next;
    }
    Ok(state)
}

/// Returns the figures of some scores. Probabilities of two classes also get their curves.
pub(crate) fn evaluate(
    workload: &Workload,
    scores: &[Vec<f64>],
    rows: &Dataset,
) -> Result<Evaluation, LearnError> {
    let schema = workload.schema().ok_or(LearnError::State)?;
    let is_svm = workload.train().is_some_and(|spec| matches!(spec.model, ModelSpec::Svm { .. }));
    let counted = Evaluation { rows: rows.rows as u64, ..Evaluation::default() };
    if let Some(target) = workload.real_target() {
        return Ok(Evaluation {
            rmse: Some(measure_rmse(scores, (rows, schema), target)),
            ..counted
        });
    } else if schema.classes.len() == 2 && !is_svm {
        #[expect(clippy::cast_possible_truncation, reason = "weights are bounded")]
        let weights = rows.list_weights(schema).map(|weight| weight.ceil() as i64);
        return Ok(Bins::HELD_OUT.evaluate(scores, rows.labels.iter().copied().zip(weights)));
    }
    let ModelQuality { average_precision, recall, auc, log_loss } =
        ModelQuality::measure(scores, (rows, schema));
    Ok(Evaluation {
        average_precision,
        recall,
        auc: Some(auc),
        log_loss: (!is_svm).then_some(log_loss),
        ..counted
    })
}
