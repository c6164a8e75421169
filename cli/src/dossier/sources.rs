//! The jobs behind a dossier, each checked and computed anew.

use std::sync::Arc;

use anyhow::{Context as _, bail};
use quorate_client::api::{Evaluation, Hex32, JobOutcome, JobStatus};
use quorate_client::learn::continued::continues_from;
use quorate_client::learn::model_document::ModelDocument;
use quorate_protocols::job::Manifest;
use quorate_runtime::service::Service;

use crate::job::find;
use crate::job::opened::{MOST_EARLIER, OpenedJob, find_shortfall};

/// A job whose signatures were checked, and its model, computed anew from the opened sums.
pub(super) struct CheckedJob {
    pub(super) status: JobStatus,
    pub(super) manifest: Arc<Manifest>,
    pub(super) model: ModelDocument,
    /// How good the model is on held-out rows, and whether that was computed anew.
    pub(super) held_out: Option<(Evaluation, bool)>,
    /// Rows behind the first sum, if it tells them.
    pub(super) rows: Option<u64>,
    /// Whether the sums are erased, so that only the aggregator's signature supports the model and the rows.
    pub(super) is_erased: bool,
}

/// The jobs behind a dossier.
pub(super) struct Sources {
    /// The training of the model.
    pub(super) training: CheckedJob,
    /// The trainings that it continued from, the latest first.
    pub(super) earlier: Vec<CheckedJob>,
    /// Why no more of them are known, if the first of them did not begin anew.
    pub(super) lost: Option<String>,
    /// Evaluations and audits of the model.
    pub(super) checks: Vec<CheckedJob>,
    /// Evaluations of the earlier models, each with the job that trained its model.
    pub(super) earlier_checks: Vec<(Hex32, CheckedJob)>,
}

impl CheckedJob {
    async fn read(client: &Service, name: &str) -> anyhow::Result<Self> {
        let status = find(client, name).await?;
        let opened = OpenedJob::ask(client, &status).await;
        let opened = opened.with_context(|| format!("job {name} ({:?})", status.title))?;
        eprintln!("checking job {name} and its {} opened sums …", opened.chain.len());
        let (model, _) = opened.model(opened.last()).await?;
        let held_out = opened.evaluation(&model).await?;
        let manifest = Arc::clone(&opened.manifest);
        // With noise the number of rows is hidden, and a party may count as one row.
        let tells = manifest.privacy.noise().is_none() && manifest.workload.max_rows() > 1;
        let rows = if tells { Some(opened.count_first_rows().await?) } else { None };
        let is_erased = opened.is_erased;
        drop(opened);
        Ok(Self { status, manifest, model, held_out, rows, is_erased })
    }

    fn trains(&self) -> bool {
        self.manifest.workload.trains_on_tables()
    }

    fn looks_at(&self, training: &Self) -> bool {
        let model = &training.model;
        self.manifest.workload.looks_at(&model.workload, &model.state)
    }

    fn continues(&self, earlier: &Self) -> bool {
        continues_from(&self.manifest.workload, &earlier.model)
    }
}

impl Sources {
    /// Reads the jobs that were named, and the earlier trainings that the training continued from.
    ///
    /// # Errors
    /// When a signature is wrong, or the jobs are unfinished or not of one model.
    pub(super) async fn read(client: &Service, names: &[String]) -> anyhow::Result<Self> {
        let (mut trainings, mut checks) = (Vec::new(), Vec::new());
        for name in names {
            let job = CheckedJob::read(client, name).await?;
            if job.trains() { trainings.push(job) } else { checks.push(job) }
        }
        let is_last = |at: &usize| !trainings.iter().any(|other| other.continues(&trainings[*at]));
        let last = (0..trainings.len()).find(is_last).context(
            "none of these jobs trained a model on tables; name the training job first, then its evaluations \
             and audits",
        )?;
        let training = trainings.swap_remove(last);
        // An earlier training may have ended early, because a later one continues from its last round.
        for CheckedJob { status, .. } in checks.iter().chain([&training]) {
            if status.outcome != Some(JobOutcome::Done)
                && let Some(why) = find_shortfall(client, status).await
            {
                bail!(
                    "job {:.12}: {why}, and a dossier describes only finished jobs",
                    status.job.to_string()
                );
            }
        }
        let mut sources = Self {
            training,
            earlier: Vec::new(),
            lost: None,
            checks: Vec::new(),
            earlier_checks: Vec::new(),
        };
        sources.follow(client, &mut trainings).await;
        if let Some(other) = trainings.first() {
            bail!(
                "job {} trained another model, which job {} does not continue; create a separate dossier for each",
                other.status.job,
                sources.training.status.job
            );
        }
        for check in checks {
            sources.add_check(check)?;
        }
        Ok(sources)
    }

    /// Puts an evaluation or audit to the model that it looked at.
    fn add_check(&mut self, check: CheckedJob) -> anyhow::Result<()> {
        if check.looks_at(&self.training) {
            self.checks.push(check);
            return Ok(());
        }
        let Some(earlier) = self.earlier.iter().find(|earlier| check.looks_at(earlier)) else {
            let training = self.training.status.job;
            bail!(
                "job {} examined a model that is neither the model of job {training} nor one that it continues; \
                 evaluate or audit the file from `quorate job result {training} --out`",
                check.status.job
            );
        };
        self.earlier_checks.push((earlier.status.job, check));
        Ok(())
    }

    /// Finds the earlier trainings: among those that were `named` for the page, or by the job that a creator named.
    async fn follow(&mut self, client: &Service, named: &mut Vec<CheckedJob>) {
        while self.earlier.len() < MOST_EARLIER {
            let last = self.earlier.last().unwrap_or(&self.training);
            if last.manifest.workload.continued().is_none() {
                return;
            }
            let found = match (
                named.iter().position(|job| last.continues(job)),
                last.model.provenance.origin.and_then(|origin| origin.model),
            ) {
                (Some(at), _) => Ok(named.swap_remove(at)),
                (None, Some(earlier)) => {
                    let job = earlier.job.to_string();
                    match CheckedJob::read(client, &job).await {
                        Ok(found) if last.continues(&found) => Ok(found),
                        Ok(_) => Err(format!(
                            "the last model of job {job} is not the model that this training started from"
                        )),
                        Err(error) => Err(format!("job {job} cannot be read: {error:#}")),
                    }
                }
                (None, None) => {
                    Err("its job was not named; add that job's id after the other ids".to_owned())
                }
            };
            match found {
                Ok(found) => self.earlier.push(found),
                Err(why) => {
                    self.lost = Some(why);
                    return;
                }
            }
        }
    }
}
