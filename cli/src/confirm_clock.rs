//! `quorate store confirm-clock`: lists what `--retain` will erase, and lets the erasure resume.

use std::time::Duration;

use clap::Args;
use quorate_models::payments::civil::format_time;
use quorate_protocols::text::Clean;
use quorate_runtime::clock::now_ms;
use quorate_service::retention::{self, ErasurePreview, ExpiredJob};
use quorate_service::say;
use serde_json::json;

use super::store::StoppedStoreArgs;

/// Arguments of `quorate store confirm-clock`.
#[derive(Debug, Args)]
pub(super) struct ConfirmClockArgs {
    #[command(flatten)]
    store: StoppedStoreArgs,
    /// List of the jobs that the next start would erase, without a confirmation.
    #[arg(long)]
    dry_run: bool,
    /// New start of the retention period for all ended jobs, if they only look old because the clock was behind.
    #[arg(long)]
    keep_jobs: bool,
    /// Output as JSON.
    #[arg(long)]
    json: bool,
}

pub(super) async fn run(args: &ConfirmClockArgs) -> anyhow::Result<()> {
    let store =
        if args.dry_run { args.store.inspect().await? } else { args.store.open(false).await? };
    let at_ms = now_ms();
    let ErasurePreview { retain, jobs } =
        retention::preview_erasure(&store, at_ms, args.keep_jobs).await?;
    if !args.dry_run {
        retention::confirm_clock(&store, at_ms, args.keep_jobs).await?;
    }
    store.close().await;
    if args.json {
        let retain_s = retain.map(|retain| retain.as_secs());
        say!(
            "{}",
            json!({ "time_ms": at_ms, "confirmed": !args.dry_run, "retain_s": retain_s, "jobs": jobs })
        );
        return Ok(());
    }
    let time = format_time(at_ms / 1000);
    say!(
        "the time {time} is {}",
        if args.dry_run { "not confirmed (--dry-run)" } else { "confirmed" }
    );
    let count = jobs.len();
    match retain.map(format_period) {
        Some(retain) => say!(
            "with this time and --retain {retain}, the next start erases the data of {count} jobs"
        ),
        None => say!(
            "the store does not record --retain; the next start erases those of these {count} jobs that are older"
        ),
    }
    for ExpiredJob { job, title, ended_ms } in &jobs {
        say!("  {job:.12}  ended {}  {}", format_time(ended_ms / 1000), Clean(title.as_str()));
    }
    if count > 0 {
        eprintln!(
            "note: if these dates are too early, run this command with --keep-jobs before you start the service"
        );
    }
    Ok(())
}

/// Formats a period in days if possible, because `humantime` would split 90 days into months, days and hours.
fn format_period(period: Duration) -> String {
    match (period.as_secs() / 86_400, period.as_secs() % 86_400) {
        (days @ 1.., 0) => format!("{days}d"),
        _ => humantime::format_duration(period).to_string(),
    }
}
