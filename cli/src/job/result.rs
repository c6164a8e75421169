//! `quorate job result`: what a job opened, checked against its manifest and the result chain.

use std::path::Path;

use anyhow::{Context as _, bail};
use quorate_client::api::{JobSpec, JobStatus};
use quorate_client::internal::write_beside;
use quorate_client::learn::row_limit::RowLimit;
use quorate_client::result_file::{replace_file, write_result};
use quorate_client::vectors::read_means;
use quorate_protocols::job::Manifest;
use quorate_protocols::policy::Mechanism;
use quorate_protocols::policy::noise::round_scale;
use quorate_protocols::workload::Purpose;
use quorate_runtime::service::Service;
use quorate_service::commands::messages::{MessageLevel, tell};
use quorate_service::commands::process::NeedsReview;
use quorate_service::say;
use serde_json::{Value, json};

use super::opened::{OpenedJob, find_shortfall};

/// Values printed for people; `--json` has all.
const SHOWN: usize = 16;
const SIGNED_MODEL_NOTE: &str = "note: this model is signed by the aggregator and was not recomputed from the sums; to check it, \
                                 compare its hash with the one that `quorate card` prints for a party's model file";

/// Prints and writes a result, and returns it.
pub(super) async fn result(
    client: &Service,
    job: &JobStatus,
    round: Option<u32>,
    (out, next): (Option<&Path>, Option<&Path>),
    json: bool,
) -> anyhow::Result<Value> {
    let opened = OpenedJob::ask(client, job).await?;
    let (manifest, last) = (&opened.manifest, opened.last());
    let workload = &manifest.workload;
    // Each round of a running job of vectors is a whole result.
    let is_whole = round.is_some() || (workload.vector_len().is_some() && job.outcome.is_none());
    let shortfall = if is_whole { None } else { find_shortfall(client, job).await };
    let mut lines = Vec::new();
    let mut printed = match workload.vector_len() {
        Some(_) if !workload.has_reals() => {
            let round = round.unwrap_or(last);
            let (record, sum) = (opened.record(round)?, opened.fetch(round).await?);
            json!({
                "job": job.job, "round": round, "attempt": record.attempt,
                "members": record.members, "rows": sum.rows, "sum": sum.body,
            })
        }
        Some(dim) => {
            let round = round.unwrap_or(last);
            let (record, sum) = (opened.record(round)?, opened.sum(round).await?);
            let mut mean = vec![0f64; usize::try_from(dim)?];
            let rows = read_means(manifest, round, record.members.len(), &sum, &mut mean).await?;
            json!({
                "job": job.job, "round": round, "attempt": record.attempt,
                "members": record.members, "rows": rows, "mean": mean,
            })
        }
        None => {
            let round = round.unwrap_or(last);
            let (model, sum, first_rows) = match opened.signed_model(round).await {
                Some((model, signed)) => (model, None, signed.first_rows),
                None => {
                    let (model, sum) = opened.model(round).await?;
                    let rows =
                        if round == 0 { sum.rows } else { opened.count_first_rows().await? };
                    (model, Some(sum), rows)
                }
            };
            lines = model.lines()?;
            if sum.is_none() {
                lines.push(SIGNED_MODEL_NOTE.to_owned());
            }
            let mut document = model.document(sum.as_ref())?;
            if let Some(limit) = RowLimit::of_result(&model, first_rows) {
                lines.extend(limit.notice());
                document.insert("row_limit".to_owned(), serde_json::to_value(limit)?);
            }
            Value::Object(document)
        }
    };
    let round = round.unwrap_or(last);
    let sigma = sigma_total(manifest, round, opened.record(round)?.members.len());
    if let (Some(sigma), Some(fields)) = (sigma, printed.as_object_mut()) {
        fields.insert("sigma_total".to_owned(), sigma.into());
    }
    if let Some(out) = out {
        let write = if shortfall.is_none() { write_result } else { write_beside };
        let place = write(out, job.job, printed.to_string().as_bytes())
            .with_context(|| format!("cannot write {}", out.display()))?;
        if place != out {
            let text = format!(
                "{} keeps its model; the result of this job is in {}",
                out.display(),
                place.display()
            );
            tell(MessageLevel::Note, text);
        }
    }
    if let Some(next) = next {
        let job = printed.get("next_job").context("--next requires a tuning job")?;
        let job: JobSpec = serde_json::from_value(job.clone())?;
        replace_file(next, job.to_toml()?.as_bytes())
            .with_context(|| format!("cannot write {}", next.display()))?;
    }
    if json {
        say!("{printed}");
    } else {
        // Only a training results in a model. The JSON key keeps its released name.
        if !workload.trains_on_tables()
            && let Some(fields) = printed.as_object_mut()
            && let Some(hash) = fields.remove("model_hash")
        {
            fields.insert("result_hash".to_owned(), hash);
        }
        print_short(&printed);
        lines.iter().for_each(|line| say!("{line}"));
    }
    if let Some(why) = shortfall {
        bail!("{why}. To accept the result of round {last} anyway, add --round {last}");
    }
    Ok(printed)
}

/// Standard deviation of the noise in each value of a sum of `members` parties, in units of the
/// values: h parts are what its privacy rests on, and every member added one.
pub(crate) fn sigma_total(manifest: &Manifest, round: u32, members: usize) -> Option<f64> {
    let noise = manifest.noise_of_parties()?;
    let parts = manifest.count_noise_shares();
    let workload = &manifest.workload;
    let words = round_scale(workload, noise, round, parts);
    let scale = match workload.purpose(round) {
        // Steps are scaled to whole numbers before they are summed.
        Some(Purpose::Steps) => noise.multiplier * noise.clip,
        _ if workload.has_reals() => words * manifest.code.decode(1) / members.max(1) as f64,
        _ => words,
    };
    let sigma = match noise.mechanism {
        Mechanism::Gaussian => scale,
        // Of a Laplace variable of this scale.
        Mechanism::Laplace => scale * std::f64::consts::SQRT_2,
    };
    Some(sigma * (members as f64 / f64::from(parts)).sqrt())
}

/// What people see of a model; the file has all.
const FOR_PEOPLE: [&str; 19] = [
    "job",
    "round",
    "members",
    "rows",
    "loss_before_round",
    "model_hash",
    "result_hash",
    "scoring_hash",
    "old_scoring_hash",
    "new_scoring_hash",
    "moments",
    "params",
    "tree",
    "counts",
    "attempt",
    "sum",
    "mean",
    "sigma_total",
    "columns",
];

fn print_short(value: &Value) {
    let Some(fields) = value.as_object() else {
        return;
    };
    for (name, field) in fields.iter().filter(|(name, _)| FOR_PEOPLE.contains(&name.as_str())) {
        match field.as_array() {
            Some(list) if list.len() > SHOWN => {
                let head: Vec<String> = list.iter().take(SHOWN).map(Value::to_string).collect();
                say!("{name}: [{}, ...] ({} values; all with --json)", head.join(", "), list.len());
            }
            _ => say!("{name}: {field}"),
        }
    }
}

/// Fails with [`NeedsReview`] unless the new model has won the comparison whose `result` this is.
pub(crate) fn check_new_is_better(result: &Value) -> anyhow::Result<()> {
    let Some(comparison) = result.get("comparison") else {
        bail!(
            "--check requires a comparison of two models; create one with `quorate model compare`"
        )
    };
    match comparison["better"] == "new" {
        true => Ok(()),
        false => bail!(NeedsReview("the new model is not clearly better; keep the old one")),
    }
}
