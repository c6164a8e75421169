//! `quorate party --check`: what of the party's table does not fit a job.

use anyhow::bail;
use quorate_client::api::Hex32;
use quorate_client::internal::{Remark, RemarkKind, find_export_faults};
use quorate_client::party::Party;
use quorate_client::ports::compute;
use quorate_protocols::text::quote;
use quorate_service::say;

use super::consent;
use super::flags::Participation;
use crate::card::describe_trust;
use crate::export_faults::{find_empty_columns, require_review};
use crate::job::vertical::NEEDS_CONSENT;

/// What to do with a table that repeats the rows of another data set.
const OLD_ROWS_REMEDY: &str = "Otherwise, export only the new rows. A trailing window needs a data set such as \
    2026-06, and a column of dates or files that are named by month";

/// Returns the faults of the table for --job-title. The job reports a table that cannot be read.
pub(super) async fn list_export_faults(args: &Participation) -> anyhow::Result<Vec<String>> {
    let document = args.rules.own_schema().filter(|_| args.job_title.is_some()).cloned();
    let Some(document) = document else { return Ok(Vec::new()) };
    let source = args.source();
    // A model shows whether a column was always empty.
    let has_model = args.model.as_ref().is_some_and(|file| file.exists());
    let find = move || {
        let (schema, _) = document.file.to_schema().ok()?;
        let table = source.read_table(schema.column_names().map(String::as_str)).ok()?;
        let empty = if has_model { Vec::new() } else { find_empty_columns(&table, &schema) };
        Some([find_export_faults(&table, &schema), document.doubt_signs(&table), empty].concat())
    };
    Ok(compute(find).await?.unwrap_or_default())
}

/// Shows what of the party's data does not fit a job. The other parties do not notice.
pub(super) async fn check(
    party: &Party,
    job: Hex32,
    args: &Participation,
) -> anyhow::Result<Vec<Remark>> {
    let manifest = party.manifest(job.into()).await?;
    eprintln!("protection: {}", manifest.describe_protection());
    consent::require_admission(party, &args.store, &manifest).await?;
    party.warn_of_leaks(&manifest);
    if manifest.is_sealed() {
        let authorities = manifest.authorities.iter().map(|key| &key.name);
        eprintln!(
            "note: the job opens {}. {}",
            manifest.workload.tells(),
            describe_trust(&manifest.workload, authorities)
        );
    }
    if quorate_protocols::fedv::spec(&manifest).is_ok_and(|spec| spec.holder != *party.name()) {
        eprintln!("note: {NEEDS_CONSENT}");
    }
    let checked = party.inspect_table(&manifest, args.source()).await?;
    let findings = checked.remarks.clone();
    drop(party.report_remarks(checked));
    if findings.is_empty() {
        say!("the data fit the job {}", quote(&manifest.title));
    } else {
        say!(
            "your columns fit the job {}, but the job may still fail; read the warnings above",
            quote(&manifest.title)
        );
    }
    Ok(findings)
}

/// Turns the `findings` of a dry run and the `faults` of its table into an exit status.
pub(super) fn judge_findings(findings: Vec<Remark>, mut faults: Vec<String>) -> anyhow::Result<()> {
    for remark in findings {
        reject_old_rows(&remark)?;
        if remark.kind == RemarkKind::ValuesLost {
            faults.push(remark.text);
        }
    }
    require_review(&faults)
}

pub(super) fn reject_old_rows(remark: &Remark) -> anyhow::Result<()> {
    match remark.kind {
        RemarkKind::RowsAlreadySupplied => bail!("{}. {OLD_ROWS_REMEDY}", remark.text),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use quorate_service::commands::process::NeedsReview;

    use super::*;

    #[test]
    fn the_kind_of_a_remark_decides_the_status_of_a_check() {
        let needs_review = |kind| {
            let finding = Remark::of_column(kind, "age", "any words");
            judge_findings(vec![finding], Vec::new()).map_err(|error| error.is::<NeedsReview>())
        };
        assert_eq!(needs_review(RemarkKind::ValuesLost), Err(true));
        assert_eq!(needs_review(RemarkKind::RowsAlreadySupplied), Err(false));
        assert_eq!(needs_review(RemarkKind::SmallNumbers), Ok(()));
    }
}
