//! How a demo ended: its files, the comparison with training in the clear, and whether all held.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use quorate_client::api::FrozenRound;
use quorate_client::internal::rank_columns;
use quorate_client::learn::boost::to_xgboost;
use quorate_client::learn::metrics::Metrics;
use quorate_client::learn::model_file::{ModelFile, OpenedRound};
use quorate_client::learn::pooled::export_model_json;
use quorate_launcher::job::Followed;
use quorate_protocols::job::Protection;
use quorate_protocols::model::ModelState;
use quorate_protocols::workload::Workload;
use serde_json::json;

use super::plain::{self, PlainConfig, PlainParty, RoundMembers};
use super::record::RoundsProgress;
use super::{DemoModel, RoundsOptions, TOLERANCE};
use crate::data::{LearningSource, PreparedData};
use crate::folder::{write_json, write_reports};
use crate::report::{DemoReport, PartyRow, TreeFigures, render_html, render_trees_html};

/// The outcome of a finished job.
#[derive(Debug)]
pub(super) struct Verdict<'a> {
    prepared: &'a PreparedData,
    followed: &'a Followed,
    course: RoundsProgress<'a>,
    metric_name: &'static str,
    metric: f64,
    pooled_metric: f64,
    /// The name of each bank, and the AUC of its own trees.
    own_aucs: Vec<(String, f64)>,
    model_hash: String,
    plain_model_hash: Option<String>,
}

impl<'a> Verdict<'a> {
    pub(super) fn new(
        prepared: &'a PreparedData,
        followed: &'a Followed,
        course: RoundsProgress<'a>,
        (pooled, own_aucs): (Metrics, Vec<f64>),
    ) -> anyhow::Result<Self> {
        let last = course.last.context("the job produced no model")?;
        // Without both classes among the held-out rows there is no AUC.
        let (metric_name, metric, pooled_metric) = if pooled.auc.is_nan() {
            ("accuracy", last.accuracy, pooled.accuracy)
        } else {
            ("AUC", last.auc, pooled.auc)
        };
        let manifest = followed.manifest();
        let hash = plain::hash_compared(&manifest.workload, manifest.code, followed.state());
        let model_hash = hex::encode(hash.0);
        let plain_model_hash = None;
        let names = prepared.banks.iter().map(|bank| bank.name.clone());
        let own_aucs = names.zip(own_aucs).filter(|(_, auc)| !auc.is_nan()).collect();
        Ok(Self {
            prepared,
            followed,
            course,
            metric_name,
            metric,
            pooled_metric,
            own_aucs,
            model_hash,
            plain_model_hash,
        })
    }

    /// Writes `model.json`, `frozen.json`, and `plain.json` for `quorate plain`, which cannot repeat private rules.
    pub(super) fn write_model(&self, out: &Path, frozen: &[FrozenRound]) -> anyhow::Result<()> {
        let manifest = self.followed.manifest();
        let (state, workload) = (self.followed.state(), &manifest.workload);
        if let Workload::Boost(spec) = workload {
            write_json(&out.join("model.json"), &self.model_file(frozen).document(None)?)?;
            write_json(&out.join("xgboost.json"), &to_xgboost(spec, state)?)?;
        } else {
            let spec = workload.train().context("the job does not train a model")?;
            let model = export_model_json(state, spec, &manifest.code)?;
            write_json(&out.join("model.json"), &model)?;
        }
        let sets: Vec<RoundMembers> = frozen
            .iter()
            .map(|set| RoundMembers {
                round: set.round,
                attempt: u32::from(set.attempt),
                members: set.members.iter().map(ToString::to_string).collect(),
            })
            .collect();
        write_json(&out.join("frozen.json"), &sets)?;
        if workload.has_private_trees() {
            return Ok(());
        }
        let parties = self.prepared.banks.iter().map(|bank| PlainParty {
            name: bank.name.clone(),
            data: Path::new(&bank.name).join("data.csv"),
            replay: None,
        });
        let config = PlainConfig {
            job: manifest.hash(),
            workload: manifest.workload.clone(),
            code: manifest.code,
            frozen: Some(PathBuf::from("frozen.json")),
            parties: parties.collect(),
        };
        write_json(&out.join("plain.json"), &config)
    }

    /// The model as `quorate predict` reads it.
    fn model_file(&self, frozen: &[FrozenRound]) -> ModelFile {
        let history = frozen.iter().map(|set| OpenedRound {
            round: set.round,
            attempt: set.attempt,
            members: set.members.clone(),
        });
        let state = self.followed.state().clone();
        ModelFile::new(self.followed.manifest(), state, history.collect())
    }

    /// What the page of boosted trees shows beside.
    fn trees(&self) -> anyhow::Result<Option<TreeFigures>> {
        let Workload::Boost(_) = &self.followed.manifest().workload else { return Ok(None) };
        let (test, two) = (&self.prepared.test, self.prepared.schema.classes.len() == 2);
        let scores = self.model_file(&[]).scores(test)?;
        let chances = scores.iter().filter_map(|scores| scores.get(1).copied().filter(|_| two));
        let rows = chances.zip(test.labels.iter().map(|label| *label == 1)).collect();
        let importance = rank_columns(&self.model_file(&[]), None, test);
        let figures = TreeFigures::new(importance, rows);
        Ok(Some(figures.with_own_aucs(self.own_aucs.clone(), self.metric)))
    }

    /// Lets a separate process train in the clear.
    pub(super) async fn compare(&mut self, program: &Path, out: &Path) -> anyhow::Result<()> {
        self.plain_model_hash = Some(plain::check_in_process(program, out).await?);
        Ok(())
    }

    /// Compares with a model that this process has trained in the clear.
    pub(super) fn compare_with(&mut self, plain: &ModelState) {
        let manifest = self.followed.manifest();
        let hash = plain::hash_compared(&manifest.workload, manifest.code, plain);
        self.plain_model_hash = Some(hex::encode(hash.0));
    }

    /// Writes `report.html` and `demo.json`.
    pub(super) fn write_report(
        &self,
        options: &RoundsOptions,
        source: &LearningSource,
        out: &Path,
        elapsed: Duration,
    ) -> anyhow::Result<()> {
        let two_classes = self.prepared.schema.classes.len() == 2;
        let parties = self.prepared.banks.iter().map(|bank| {
            let positive = || bank.rows.labels.iter().filter(|label| **label == 1).count() as u64;
            let positives = two_classes.then(positive);
            PartyRow { name: bank.name.clone(), rows: bank.rows.rows as u64, positives }
        });
        let report = DemoReport {
            title: "Quorate demo".to_owned(),
            scheme: options.scheme.clone(),
            data: format!(
                "{}, target {:?}, fold {}, protection {}",
                source.input.title(),
                source.target,
                options.fold,
                options.protection
            ),
            parties: parties.collect(),
            rounds: self.course.rows.clone(),
            metric_name: self.metric_name.to_owned(),
            metric: self.metric,
            pooled_metric: self.pooled_metric,
            model_hash: self.model_hash.clone(),
            plain_model_hash: self.plain_model_hash.clone(),
            faults: self.course.happened.clone(),
        };
        let html = match self.trees()? {
            Some(trees) => render_trees_html(&report, &trees),
            None => render_html(&report),
        };
        let rows = &self.course.rows;
        let summary = json!({
            "metric": self.metric,
            "metric_name": self.metric_name,
            "pooled_metric": self.pooled_metric,
            "own_aucs": self.own_aucs.iter().cloned().collect::<BTreeMap<_, _>>(),
            "tolerance": self.allowed(),
            "model_hash": self.model_hash,
            "plain_model_hash": self.plain_model_hash,
            "rounds": rows.len(),
            "bytes_up": rows.iter().map(|row| row.bytes_up).sum::<u64>(),
            "bytes_down": rows.iter().map(|row| row.bytes_down).sum::<u64>(),
            "data_file": source.input.file(),
            "data_seed": source.input.seed,
            "target": source.target,
            "fold": options.fold,
            "categorical": source.categorical,
            "ignored": source.ignored,
            "scheme": options.scheme,
            "model": options.model.name(),
            "protection": options.protection,
            "parties": report.parties,
            "faults": self.course.happened,
            "seed": options.seed,
            "seconds": elapsed.as_secs_f64(),
            "table": rows,
        });
        write_reports(out, &html, &summary, options.json.as_deref())
    }

    /// Prints how it ended.
    ///
    /// # Errors
    /// When the models differ, or a logistic model scores too far from the pooled one.
    pub(super) fn judge(&self, options: &RoundsOptions, out: &Path) -> anyhow::Result<()> {
        let (name, difference) = (self.metric_name, self.metric - self.pooled_metric);
        let is_private = options.protection == Protection::Private;
        println!(
            "\n{name} on {} held-out rows: federated {:.4}, pooled {:.4}, difference {difference:+.4}",
            self.prepared.test.rows, self.metric, self.pooled_metric
        );
        for (bank, auc) in &self.own_aucs {
            println!("  {bank} alone {auc:.4}, gain by joining {:+.4}", self.metric - auc);
        }
        if is_private {
            println!("the pooled model and each bank's own are trees without noise");
        }
        println!("model hash  {}  federated, encrypted", self.model_hash);
        if let Some(plain) = &self.plain_model_hash {
            let how = match is_private {
                true => "plaintext, with the noise that follows from the servers' keys",
                false => "separate process, plaintext",
            };
            println!("model hash  {plain}  {how}");
        }
        println!("report: {}", out.join("report.html").display());
        if self.plain_model_hash.as_ref().is_some_and(|plain| *plain != self.model_hash) {
            ensure!(
                !is_private,
                "the models differ: run the demo again with --keep, and read the servers' logs in {}",
                out.display()
            );
            bail!(
                "the models differ: run `quorate plain --config {}` again and compare the sets in \
                 frozen.json with the aggregator's log",
                out.join("plain.json").display()
            );
        }
        // Private rules are another kind of model than the pooled trees.
        if options.model != DemoModel::Mlp && !is_private {
            let allowed = self.allowed();
            // NaN is not close.
            let close = difference.abs() <= allowed;
            if !close {
                bail!(
                    "{name} differs from the pooled model's by more than {allowed:.4}: try more \
                     --rounds, or fewer --parties if some hold too few rows"
                );
            }
            let why = if allowed > TOLERANCE {
                ", half a standard error because few rows are held out"
            } else {
                ""
            };
            let what = match options.model {
                DemoModel::Boost if self.followed.manifest().is_sealed() => {
                    "the same trees trained on the pooled rows with the same bins and noise"
                }
                DemoModel::Boost => "the same trees trained on the pooled rows",
                _ => "pooled logistic regression",
            };
            println!("within {allowed:.4} of {what}{why}: yes");
        }
        if self.plain_model_hash.is_some() {
            println!("bit-for-bit equal to plaintext training: yes");
        }
        Ok(())
    }
}

impl Verdict<'_> {
    fn allowed(&self) -> f64 {
        let labels = self.prepared.test.labels.iter().map(|label| *label as usize);
        allowed(labels, self.pooled_metric)
    }
}

/// [`TOLERANCE`], or half a standard error of the metric where few rows are held out and a handful of
/// them decides about more. `labels` are the classes of the held-out rows.
pub(crate) fn allowed(labels: impl Iterator<Item = usize>, metric: f64) -> f64 {
    let mut counts = BTreeMap::new();
    labels.for_each(|label| *counts.entry(label).or_insert(0usize) += 1);
    let rarest = counts.into_values().min().unwrap_or(1);
    let metric = metric.clamp(0.5, 1.0);
    TOLERANCE.max((metric * (1.0 - metric) / rarest as f64).sqrt() / 2.0)
}
