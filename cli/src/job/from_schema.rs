//! Jobs from schema files: their settings follow from the columns.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail, ensure};
use clap::Args;
use quorate_client::api::{JobSpec, PrivacyTable};
use quorate_client::internal::{Remark, divide_epsilon, is_month, use_clipped_steps};
use quorate_client::learn::audit::wanted_in_full;
use quorate_client::learn::boost::with_real_target;
use quorate_client::learn::continued::continued;
use quorate_client::learn::evaluate::versus::compared;
use quorate_client::learn::evaluate::wanted::{GroupingRule, deciding_at};
use quorate_client::learn::learner::{STATISTICS, TrainingRequest, USUAL};
use quorate_client::learn::model_document::ModelDocument;
use quorate_client::learn::model_file::ModelFile;
use quorate_client::learn::row_limit::with_max_rows;
use quorate_client::schema_file::{PartySchema, SchemaDocument};
use quorate_client::score::threshold::AlertChoice;
use quorate_protocols::job::{MAX_TITLE_BYTES, Protection};
use quorate_protocols::policy::DEFAULT_EPSILON;
use quorate_protocols::wire::Name;
use quorate_protocols::workload::{Column, ColumnKind, Fairness, Robust, Schema, Workload};
use quorate_service::commands::serve::parse_name;
use quorate_service::warning;

use super::training_flags::TrainingFlags;
use crate::remarks::{RemarkSink, print_remark};

/// Rows of all parties that an evaluation counts by default, as boosted trees do.
const ALL_ROWS: u64 = 1 << 32;

/// Rows of all parties whose clipped steps fit the sums of elgamal.
const ELGAMAL_ROWS: u64 = 1 << 20;

/// What `benches/peers/models.py` has measured.
const TREES_ARE_BETTER: &str = "the job trains boosted trees, which usually detect more cases than a logistic \
    regression (--model logistic)";

/// Settings of a job without a file.
#[derive(Debug, Default, Args)]
pub(crate) struct JobFlags {
    /// Number of parties (with --train, --stats, --evaluate or --audit).
    #[arg(long, conflicts_with_all = ["file", "vertical"])]
    pub(super) parties: Option<u32>,
    /// Number of parties that every round waits for. The default is all parties, or 2 with --vertical.
    #[arg(long, conflicts_with = "file")]
    pub(super) quorum: Option<u32>,
    /// Category whose groups of people the model must treat alike (with --train and --model logistic, svm or mlp).
    #[arg(long, value_name = "COLUMN", requires = "train", conflicts_with = "validation_fraction")]
    fair: Option<String>,
    /// Number of groups of parties that are summed separately, at least 3. The job uses their median, so some parties
    /// may lie (with --train and --model logistic, svm or mlp).
    #[arg(long, value_name = "N", requires = "train", conflicts_with_all = ["validation_fraction", "fair", "tune"])]
    groups: Option<u32>,
    /// Search for the best settings instead of training. The result contains a job with these settings (with --train).
    #[arg(long, requires = "train")]
    tune: bool,
    /// Name under which the authorities track the budget. The default is that of the
    /// earlier model with --from, or else `default`. A month at the start of --title, such as 2026-06,
    /// replaces `default` and earlier months.
    #[arg(long, value_name = "NAME", conflicts_with_all = ["file", "sealed", "exact"], value_parser = parse_name)]
    data_set: Option<Name>,
    /// Title of the job.
    #[arg(long, conflicts_with = "file")]
    pub(super) title: Option<String>,
    #[command(flatten)]
    pub(super) training: TrainingFlags,
}

impl JobFlags {
    /// Returns the settings of a job that looks at finished models.
    pub(crate) fn of_parties(parties: u32, title: Option<String>) -> Self {
        Self { parties: Some(parties), title, ..Self::default() }
    }

    /// Gives a job from flags its epsilon and data set. It may continue from an `earlier` model, and shares the epsilon with
    /// the other jobs of its `window`.
    pub(super) fn set_privacy(
        &self,
        draft: &mut JobSpec,
        earlier: Option<&ModelFile>,
        window: u8,
    ) -> anyhow::Result<()> {
        let epsilon = self.training.epsilon.unwrap_or(DEFAULT_EPSILON);
        ensure!(
            epsilon > 0.0 && epsilon.is_finite(),
            "--epsilon must be a positive number, such as 4"
        );
        // A vertical job has its own noise, on the labels.
        if draft.vertical.is_some() || !self.training.has_noise() {
            return Ok(());
        }
        let inherited = earlier.and_then(|model| Some(&model.noise.as_ref()?.data_set));
        let usual = inherited.map_or("default", Name::as_str);
        let month =
            self.title.as_ref().and_then(|title| title.get(..7)).filter(|own| is_month(own));
        let usual = month.filter(|_| usual == "default" || is_month(usual)).unwrap_or(usual);
        let data_set = self.data_set.as_ref().map_or(usual, Name::as_str);
        let (epsilon, data_set) = (divide_epsilon(epsilon, window), Name::new(data_set)?);
        draft.privacy = Some(PrivacyTable { epsilon, data_set, ..PrivacyTable::default() });
        Ok(())
    }

    /// Warns of the flags that only a new training uses. A continued training also uses `--rounds`.
    pub(super) fn warn_of_training_flags(&self, is_continued: bool) {
        let why = match is_continued {
            true => "--from keeps the settings of the earlier model; to change them, use --train",
            false => "this job trains no model",
        };
        for (flag, is_given) in [
            ("--model", self.training.model.is_some()),
            ("--validation-fraction", self.training.validation_fraction.is_some()),
            ("--rounds", self.training.rounds.is_some() && !is_continued),
        ] {
            if is_given {
                warning!("{flag} has no effect, because {why}");
            }
        }
    }

    pub(super) fn title(&self, target: &str) -> String {
        self.title.clone().unwrap_or_else(|| fit_title(&format!("predict {target}")))
    }

    /// The model of a training. If none is named, a note says which one it is and why.
    fn trained(&self, tell: &mut RemarkSink<'_>) -> &str {
        if let Some(model) = &self.training.model {
            return model;
        }
        let (model, why) = match (&self.fair, self.groups) {
            (None, None) if self.training.has_small_words() => (
                "logistic",
                "the job trains a logistic regression, because elgamal cannot open the sums of boosted trees",
            ),
            (None, None) => ("boost", TREES_ARE_BETTER),
            (Some(_), _) => (
                "logistic",
                "the job trains a logistic regression, because boosted trees do not support --fair",
            ),
            _ => (
                "logistic",
                "the job trains a logistic regression, because boosted trees do not support --groups",
            ),
        };
        tell(Remark::note(why));
        model
    }

    /// The parties of the job, and whether every round waits for all of them.
    fn wish(&self) -> anyhow::Result<TrainingRequest> {
        let parties = self.parties.context("the number of parties is missing; add --parties N")?;
        // A fair or robust model is averaged, whoever is behind it.
        let is_plain = self.fair.is_none() && self.groups.is_none();
        let of_all = is_plain && self.quorum.is_none_or(|quorum| quorum == parties);
        Ok(TrainingRequest { parties, of_all, rounds: self.training.rounds, by: Vec::new() })
    }

    /// Returns a training that can carry the noise of `--epsilon`, and whose sums fit the scheme.
    fn suit_noise_and_scheme(
        &self,
        mut workload: Workload,
        request: &TrainingRequest,
    ) -> anyhow::Result<Workload> {
        let (has_noise, is_narrow) = (self.training.has_noise(), self.training.has_small_words());
        ensure!(
            !(is_narrow && workload.has_boosted_trees()),
            "the scheme elgamal cannot open the many large sums of boosted trees; use --model id3"
        );
        if (has_noise || is_narrow) && use_clipped_steps(&mut workload, request.rounds) {
            let given = [
                ("--validation-fraction", self.training.validation_fraction.is_some()),
                ("--groups", self.groups.is_some()),
                ("--tune", self.tune),
            ];
            if let Some((flag, _)) = given.iter().find(|(_, is_given)| *is_given) {
                ensure!(
                    has_noise,
                    "with elgamal, this model trains by clipped steps; remove {flag}"
                );
                bail!(
                    "with noise, this model trains by clipped steps; remove {flag}, or use {}",
                    Protection::Exact.advise()
                );
            }
        }
        if is_narrow && self.training.max_rows.is_none() {
            let rows = ELGAMAL_ROWS / u64::from(request.parties.next_power_of_two());
            workload = with_max_rows(&workload, request.parties, rows)?;
        }
        Ok(workload)
    }

    /// Applies `--max-rows`. Without the flag, prints a limit that a table can reach.
    pub(super) fn limit_rows(
        &self,
        workload: Workload,
        parties: u32,
        tell: &mut RemarkSink<'_>,
    ) -> anyhow::Result<Workload> {
        let Some(rows) = self.training.max_rows else {
            // New trees get their limit later, when their kind is known.
            let is_new = workload.has_boosted_trees() && workload.continued().is_none();
            if self.tune || !is_new {
                note_row_limit(workload.max_table_rows(), parties, tell);
            }
            return Ok(workload);
        };
        with_max_rows(&workload, parties, rows).context("cannot use --max-rows")
    }

    /// A job that looks at a finished model.
    fn check_of(&self, title: &str, workload: Workload) -> anyhow::Result<JobSpec> {
        let parties = self.wish()?.parties;
        let workload = self.limit_rows(workload, parties, &mut print_remark)?;
        let title = self.title.clone().unwrap_or_else(|| fit_title(title));
        let job = JobSpec::of_workload(&title, parties, workload);
        Ok(JobSpec { quorum: self.quorum.unwrap_or(parties), ..job })
    }

    /// A job of a training, or of its tuning.
    fn job(&self, title: &str, parties: u32, mut workload: Workload) -> JobSpec {
        // A tuning holds no rows out: the job that follows does.
        let follows = self.tune
            && self.training.validation_fraction.is_some_and(|share| workload.hold_out(share));
        let validation_fraction = self.training.validation_fraction.filter(|_| !follows);
        let tune = self.tune.then(|| workload.tuning()).flatten();
        let job = JobSpec::of_workload(title, parties, tune.unwrap_or(workload));
        let fair = self.fair.clone().map(Fairness::by_weights);
        let robust = self.groups.map(Robust::of_groups);
        let quorum = self.quorum.unwrap_or(parties);
        JobSpec { quorum, validation_fraction, fair, robust, ..job }
    }
}

/// Returns a title that the program has made up, within a manifest's limits. An ellipsis marks a cut.
pub(super) fn fit_title(title: &str) -> String {
    let title = title.replace(char::is_control, " ");
    if title.len() <= MAX_TITLE_BYTES {
        return title;
    }
    format!("{}…", &title[..title.floor_char_boundary(MAX_TITLE_BYTES - '…'.len_utf8())])
}

/// Returns whether a real table can reach this limit of each party's rows.
pub(crate) fn is_reachable(rows: u64, parties: u32) -> bool {
    rows.saturating_mul(parties.into()) < ALL_ROWS / 2
}

/// Prints the limit of each party's rows, if a real table can reach it.
pub(super) fn note_row_limit(rows: u64, parties: u32, tell: &mut RemarkSink<'_>) {
    if is_reachable(rows, parties) {
        tell(Remark::note(format!(
            "tables of up to {rows} rows count in full, and larger ones only in part (--max-rows)"
        )));
    }
}

/// A training on tables with this schema.
///
/// # Errors
/// When the file is no schema or has no target.
pub(super) fn training(
    file: &Path,
    settings: &JobFlags,
    tell: &mut RemarkSink<'_>,
) -> anyhow::Result<JobSpec> {
    let schema = with_target(file, tell)?;
    let (request, title) = (settings.wish()?, settings.title(&schema.target));
    let model = settings.trained(tell);
    let usual = USUAL.iter().find(|usual| usual.name == model);
    let usual = usual
        .with_context(|| format!("--model {model} requires --payments; choose another model"))?;
    let workload = settings.suit_noise_and_scheme((usual.workload)(schema, &request), &request)?;
    let document = SchemaDocument::read(file)?;
    let mut workload = with_real_target(workload, document.real_target())?;
    document.mark_skewed_numbers(&mut workload);
    let workload = settings.limit_rows(workload, request.parties, tell)?;
    let TrainingFlags { rounds, max_rows, .. } = settings.training;
    let mut draft = settings.job(&title, request.parties, workload);
    draft.expected = Some(document.list_expected());
    if let Some(trees) = draft.trees_mut() {
        let limit = max_rows.and(trees.max_rows);
        trees.omit_open_keys();
        trees.trees = rounds;
        trees.max_rows = limit;
    }
    Ok(draft)
}

/// The schema in a file, with a note about the class that the job looks for.
fn with_target(file: &Path, tell: &mut RemarkSink<'_>) -> anyhow::Result<Schema> {
    let found = PartySchema::read(file)?.to_schema();
    let (schema, positive) = found.with_context(|| format!("cannot use {}", file.display()))?;
    positive.iter().for_each(|positive| tell(Remark::note(positive.to_string())));
    Ok(schema)
}

/// A job that goes on from a model.
///
/// # Errors
/// When the model has nothing to go on from.
pub(super) fn next(model: &ModelFile, settings: &JobFlags) -> anyhow::Result<JobSpec> {
    let before = model.history.last().map_or(0, |round| round.members.len());
    let parties = settings.parties.map_or_else(|| u32::try_from(before), Ok)?;
    let title = settings.title.clone().unwrap_or_else(|| model.title.clone());
    let workload = settings.limit_rows(
        continued(model, settings.training.rounds)?,
        parties,
        &mut print_remark,
    )?;
    let job = JobSpec::of_workload(&title, parties, workload);
    Ok(JobSpec { quorum: settings.quorum.unwrap_or(parties), ..job })
}

/// Statistics of tables with this schema. A file without a target gives its first category in place of one.
///
/// # Errors
/// When the file is no schema or has no category.
pub(super) fn statistics(
    file: &Path,
    by: &[String],
    settings: &JobFlags,
) -> anyhow::Result<JobSpec> {
    let document = SchemaDocument::read(file)?;
    let PartySchema { mut target, classes, mut columns, .. } = document.file.adapted();
    if let Some(real) = document.real_target() {
        let kind = ColumnKind::Numeric { offset: real.offset, scale_log2: real.scale_log2 };
        columns.extend(target.take().map(|name| Column { name, kind }));
    }
    let (target, classes) = match target {
        Some(target) => (target, classes),
        None => {
            let levels = |kind: &ColumnKind| match kind {
                ColumnKind::Category { levels } if levels.len() > 1 => Some(levels.clone()),
                _ => None,
            };
            let found = columns.iter().position(|column| levels(&column.kind).is_some());
            let found = found.map(|place| columns.remove(place)).with_context(|| {
                format!("{} has no category: infer it with --target COLUMN", file.display())
            })?;
            let classes = levels(&found.kind).unwrap_or_default();
            (found.name, classes)
        }
    };
    let by = by.iter().map(|names| names.split(',').map(|name| name.trim().to_owned()).collect());
    let request = TrainingRequest { by: by.collect(), ..settings.wish()? };
    let title = settings.title.clone().unwrap_or_else(|| "statistics".to_owned());
    // Statistics describe the rows as they are.
    columns.retain(|column| column.role().is_none());
    let workload = (STATISTICS.workload)(Schema { columns, target, classes }, &request);
    let workload = settings.limit_rows(workload, request.parties, &mut print_remark)?;
    let quorum = settings.quorum.unwrap_or(request.parties);
    Ok(JobSpec { quorum, ..JobSpec::of_workload(&title, request.parties, workload) })
}

/// An evaluation of a model, or of the scores in a column.
///
/// # Errors
/// When the file is neither a model nor a schema with a target, or a column has no known values.
pub(super) fn evaluation(
    file: &Path,
    score: Option<&str>,
    (apart, alert_at): (&GroupingRule, Option<AlertChoice>),
    settings: &JobFlags,
    has_short_words: bool,
) -> anyhow::Result<JobSpec> {
    let (workload, what, known) = match score {
        None => {
            let model = ModelDocument::read(file)?;
            model.check_shareable()?;
            let workload = apart.of_document(&model);
            let workload =
                workload.with_context(|| format!("cannot evaluate {}", file.display()))?;
            let known = model.evaluation().cloned();
            (workload, model.file.title, known)
        }
        Some(score) => {
            let schema = with_target(file, &mut print_remark)?;
            (apart.of_scores(schema, score)?, score.to_owned(), None)
        }
    };
    let workload = match alert_at {
        Some(AlertChoice::Score(probability)) => deciding_at(workload, probability)?,
        Some(choice) => {
            let threshold = choice.find_threshold(known.as_ref())?;
            eprintln!("note: groups are compared by alerts. {threshold}");
            deciding_at(workload, threshold.probability.clamp(1e-6, 1.0 - 1e-6))?
        }
        None => workload,
    };
    let parties = settings.wish()?.parties;
    let raised = with_max_rows(&workload, parties, ALL_ROWS / u64::from(parties.max(1)));
    let workload =
        raised.ok().filter(|_| !has_short_words && settings.training.exact).unwrap_or(workload);
    settings.check_of(&format!("evaluate {what}"), workload)
}

/// A comparison of two models on the same rows.
///
/// # Errors
/// When a file is no model, or the two predict different columns or classes.
pub(crate) fn comparison([old, new]: [&Path; 2], settings: &JobFlags) -> anyhow::Result<JobSpec> {
    let (old, new) = (ModelFile::read(old)?, ModelFile::read(new)?);
    old.check_shareable().and(new.check_shareable())?;
    let workload = compared(&old, &new).context("cannot compare the models")?;
    settings.check_of(&format!("compare two models of {}", new.schema()?.target), workload)
}

/// An audit of the models of a training.
///
/// # Errors
/// When the files are no models of one training, or nothing says which rows were in it.
pub(super) fn audit(
    files: &[PathBuf],
    member: Option<&str>,
    settings: &JobFlags,
) -> anyhow::Result<JobSpec> {
    let models = files.iter().map(|file| ModelFile::read(file)).collect::<Result<Vec<_>, _>>()?;
    let title = models.last().map_or("", |model| model.title.as_str());
    settings.check_of(&format!("audit {title}"), wanted_in_full(&models, member)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_title_is_whole_or_shows_its_cut() {
        let whole = "é".repeat(MAX_TITLE_BYTES / 2);
        assert_eq!(fit_title(&whole), whole);
        assert_eq!(fit_title(&format!("{whole}s")), format!("{}…", "é".repeat(98)));
    }
}
