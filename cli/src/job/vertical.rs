//! Makes vertical jobs from flags: a training from schema files, and a job that scores rows.

use std::path::PathBuf;

use anyhow::{Context as _, ensure};
use quorate_client::api::JobSpec;
use quorate_client::internal::{
    Remark, VerticalMember, VerticalRequest, choose_quorum, plan_vertical,
};
use quorate_client::schema_file::PartySchema;
use quorate_protocols::job::Manifest;
use quorate_protocols::wire::Name;
use quorate_protocols::workload::{LabelPrivacy, TargetKind, VerticalSpec, Workload};

use super::from_schema::JobFlags;
use crate::remarks::RemarkSink;

pub(crate) const NEEDS_CONSENT: &str = "a useful score often reveals a party's \
    strongest column, so most parties without labels will have to consent with `quorate party \
    --seen-alone`";

/// Returns a training of the parties that the `files` are named after.
///
/// # Errors
/// If not exactly one file has a target, a name is none, or two parties lack trees or
/// `allows_lone_scores`.
pub(super) fn training(
    files: &[PathBuf],
    label_holder: Option<&Name>,
    allows_lone_scores: bool,
    settings: &JobFlags,
    tell: &mut RemarkSink<'_>,
) -> anyhow::Result<JobSpec> {
    let mut members = Vec::new();
    for path in files {
        let (stem, label) = (path.file_stem().unwrap_or_default(), path.display().to_string());
        let name = Name::new(&stem.to_string_lossy()).with_context(|| {
            format!("{label} must have the name of its party, such as bank-1.toml")
        })?;
        members.push(VerticalMember { name, label, schema: PartySchema::read(path)? });
    }
    let flags = &settings.training;
    ensure!(
        flags.scheme.as_deref().is_none_or(|scheme| scheme == "pad"),
        "a vertical job has its own encryption; remove --scheme"
    );
    let (model, rounds, epsilon) = (flags.model.as_deref(), flags.rounds, flags.epsilon);
    let spec = plan_vertical(members, &VerticalRequest { label_holder, model, rounds, epsilon })?;
    if let TargetKind::Classes(classes) = &spec.target_kind
        && let [_, class] = classes.as_slice()
    {
        tell(Remark::note(format!("{class:?} is the positive class")));
    }
    let (holder, passive) = (&spec.holder, Vec::from_iter(spec.passive().map(|own| &own.party)));
    if let [other] = passive.as_slice() {
        ensure!(
            spec.trees().is_some(),
            "two parties can train only boosted trees; add --model boost and --lone-scores, or a third party's schema file"
        );
        ensure!(
            allows_lone_scores,
            "with two parties, {holder} sees the score that {other} gives to each row, and may infer columns from it; allow \
             this with --lone-scores, or add a third party's schema file"
        );
        tell(Remark::note(format!(
            "{holder} will see the score that {other} gives to each row, so {other} must agree with `quorate party --seen-alone`"
        )));
    } else {
        tell(Remark::note(NEEDS_CONSENT));
    }
    if let LabelPrivacy::Noise { epsilon, .. } = spec.labels {
        tell(Remark::note(format!(
            "noise hides each label within epsilon {epsilon} over the whole job, so with only a few thousand rows the model \
             may be poor; --epsilon changes this"
        )));
    }
    let (title, parties) = (settings.title(&spec.target), u32::try_from(spec.blocks.len())?);
    let quorum = settings.quorum.unwrap_or(choose_quorum("vertical", parties));
    let workload = settings.limit_rows(Workload::Vertical(spec), parties, tell)?;
    Ok(JobSpec { quorum, ..JobSpec::of_workload(&title, parties, workload) })
}

/// Returns a job that scores rows with the model of the finished job `before`, on that job's terms.
///
/// # Errors
/// If `--max-rows` does not fit.
pub(super) fn scoring(
    before: &Manifest,
    spec: &VerticalSpec,
    settings: &JobFlags,
    tell: &mut RemarkSink<'_>,
) -> anyhow::Result<JobSpec> {
    let training = spec.find_training().unwrap_or_else(|| before.hash().into());
    let workload = Workload::Vertical(spec.to_scoring(training));
    let workload = settings.limit_rows(workload, before.max_parties, tell)?;
    let title = settings.title(&format!("with {}", before.title));
    Ok(JobSpec {
        quorum: before.quorum,
        k_min: before.k_min,
        colluders: before.colluders,
        ..JobSpec::of_workload(&title, before.max_parties, workload)
    })
}
