//! `--max-unusable-share` of the commands that apply a model to a table on this machine.

use anyhow::{anyhow, bail, ensure};
use clap::Args;
use quorate_client::internal::InputCheck;
use quorate_service::warning;

#[derive(Debug, Args)]
pub(super) struct UnusableLimits {
    /// Maximum fraction of a column's values that may be unusable: out of range, of an unknown category, of the wrong sign,
    /// unreadable, or missing beyond the training's share. Beyond it, the command fails. In 100 or more rows, the default is 0.5,
    /// and does not count unknown categories. The flag also limits the rows that get no score, and in `model evaluate` those
    /// without a label. Repeat it to give a column its own limit, such as `merchant=0.9`.
    #[arg(long, value_name = "[COLUMN=]SHARE", value_parser = parse_limit)]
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
        if let Some((1.0.., what)) = &check.unusable_rows {
            bail!("{owner}{what}. Correct the export");
        }
        let find_limit = |column: Option<&str>| self.find(column.unwrap_or_default());
        check.enforce(find_limit).map_err(|error| anyhow!("{owner}{error}"))
    }
}
