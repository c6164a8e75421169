//! `--max-unusable-share` of the commands that apply a model to a table on this machine.

use anyhow::{anyhow, bail, ensure};
use clap::Args;
use quorate_client::internal::InputCheck;
use quorate_client::learn::data::UnusableValues;
use quorate_client::scoring::OTHERWISE;
use quorate_protocols::workload::Schema;
use quorate_service::warning;

/// Rows from which an empty column is no accident.
const LEAST_ROWS: usize = 100;

#[derive(Debug, Args)]
pub(super) struct UnusableLimits {
    /// Maximum fraction of a column's values that may be outside the model's range or categories. Cells that cannot be read
    /// count too, and so do gaps in a column that had none. An empty column counts as 1, and `model evaluate` also counts missing
    /// labels. The flag also limits the rows that get no score. Beyond it, the command fails.
    /// Repeat the flag to give a column its own limit, such as `merchant=0.9`.
    #[arg(long, alias = "lose", value_name = "[COLUMN=]SHARE", value_parser = parse_limit)]
    max_unusable_share: Vec<(Option<String>, f64)>,
}

fn parse_limit(text: &str) -> Result<(Option<String>, f64), String> {
    let (column, share) = text.rsplit_once('=').map_or((None, text), |(a, b)| (Some(a), b));
    let share = share.parse().map_err(|_| "expected a fraction such as 0.1, or merchant=0.9")?;
    Ok((column.map(str::to_lowercase), share))
}

impl UnusableLimits {
    /// Returns whether a column has a limit of its own.
    pub(super) fn names(&self, column: &str) -> bool {
        self.max_unusable_share.iter().any(|(name, _)| *name == Some(column.to_lowercase()))
    }

    /// Returns the limit of a column.
    pub(super) fn find(&self, column: &str) -> Option<f64> {
        let find = |key| self.max_unusable_share.iter().rfind(|(own, _)| *own == key);
        find(Some(column.to_lowercase())).or_else(|| find(None)).map(|(_, most)| *most)
    }

    /// Fails if a limit names none of the model's columns.
    pub(super) fn check_names<'a, I: Iterator<Item = &'a String>>(
        &self,
        list: impl Fn() -> I,
    ) -> anyhow::Result<()> {
        for column in self.max_unusable_share.iter().filter_map(|(column, _)| column.as_deref()) {
            ensure!(
                list().any(|name| name.to_lowercase() == column),
                "--max-unusable-share names {column:?}, but the model has no such column; `quorate card` lists its columns"
            );
        }
        Ok(())
    }

    /// Prints the warnings of a scorer, and fails if its table is beyond a limit or has no usable row. `owner` begins each warning.
    pub(super) fn enforce(&self, owner: &str, check: &InputCheck) -> anyhow::Result<()> {
        check.warnings.iter().for_each(|warning| warning!("{owner}{warning}"));
        self.check_losses(&check.losses, |loss| {
            check.broken_cells.get(&loss.column).copied().unwrap_or(0)
        })?;
        if let Some((1.0.., what)) = &check.unusable_rows {
            bail!("{owner}{what}. Correct the export");
        }
        check
            .limit_unusable_rows(self.find("").unwrap_or(1.0))
            .map_err(|error| anyhow!("{owner}{error}"))
    }

    /// Fails if a column has more unusable values than its limit allows. Missing values count in the `complete` columns.
    pub(super) fn check(
        &self,
        (schema, complete): (&Schema, &[&str]),
        losses: &[UnusableValues],
    ) -> anyhow::Result<()> {
        self.check_names(|| schema.column_names())?;
        self.check_losses(losses, |loss| {
            if complete.contains(&loss.column.as_str()) { loss.missing } else { 0 }
        })
    }

    fn check_losses(
        &self,
        losses: &[UnusableValues],
        count_broken: impl Fn(&UnusableValues) -> usize,
    ) -> anyhow::Result<()> {
        for loss in losses {
            let is_empty = loss.missing == loss.rows && loss.rows >= LEAST_ROWS;
            let broken = if is_empty { loss.missing } else { count_broken(loss) };
            let gaps = broken as f64 / loss.rows.max(1) as f64;
            let share = loss.share() + gaps;
            let remedy = if gaps > loss.share() { "Correct the export" } else { OTHERWISE };
            if self.find(&loss.column).is_some_and(|most| share > most) {
                let allowed = format!("{}={:.2}", loss.column, (share * 100.0).ceil() / 100.0);
                bail!("{loss}. {remedy}, or continue anyway (--max-unusable-share {allowed:?})");
            }
        }
        Ok(())
    }
}
