//! `quorate party list-copies | erase-copies`: the copies of earlier tables in a party's store.

use std::collections::BTreeSet;
use std::path::PathBuf;

use clap::Args;
use quorate_client::payments::civil::format_time;
use quorate_client::table_memory::{
    CopyErasureReceipt, CopySelection, StoredTableCopy, erase_copies, list_copies,
};
use quorate_protocols::wire::Name;
use serde_json::json;

use crate::commands::key::open;
use crate::commands::serve::parse_name;
use crate::commands::store_args::StoreArgs;

/// Arguments of `quorate party list-copies`.
#[derive(Debug, Args)]
pub(super) struct ListCopiesArgs {
    /// Store folder of the party.
    #[arg(long, value_name = "DIR")]
    store: PathBuf,
    /// Output as JSON.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    store_args: StoreArgs,
}

/// Arguments of `quorate party erase-copies`.
#[derive(Debug, Args)]
pub(super) struct EraseCopiesArgs {
    /// Store folder of the party.
    #[arg(long, value_name = "DIR")]
    store: PathBuf,
    /// Data set whose copies are erased, as `quorate party list-copies` names it.
    #[arg(long, value_name = "NAME", value_parser = parse_name)]
    #[arg(required_unless_present = "all", conflicts_with = "all")]
    data_set: Option<Name>,
    /// Erasure of the copies of all data sets.
    #[arg(long)]
    all: bool,
    /// Retention of the latest copy of each data set, so that the differencing guard can still measure changes.
    #[arg(long)]
    keep_latest: bool,
    /// Erasure even of copies that unfinished jobs use. The party cannot continue those jobs.
    #[arg(long)]
    abandon_jobs: bool,
    /// Receipt as JSON.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    store_args: StoreArgs,
}

/// Prints the copies in the store.
pub(super) async fn list(args: ListCopiesArgs) -> anyhow::Result<()> {
    let (store, party) = open(args.store, &args.store_args).await?;
    let copies = list_copies(&store, &party).await?;
    if args.json {
        say!("{}", json!({ "party": party, "copies": copies }));
    } else if copies.is_empty() {
        say!("{party}: the store has no table copies");
    } else {
        copies.iter().for_each(|copy| say!("{}", describe(copy)));
    }
    Ok(())
}

/// Erases the selected copies, and prints the receipt.
pub(super) async fn erase(args: EraseCopiesArgs) -> anyhow::Result<()> {
    let (store, party) = open(args.store, &args.store_args).await?;
    let mut selection = CopySelection::default();
    selection.data_set = args.data_set.filter(|_| !args.all);
    selection.keeps_latest = args.keep_latest;
    selection.abandons_jobs = args.abandon_jobs;
    let receipt = erase_copies(&store, &party, &selection).await?;
    store.close().await;
    let notes = list_consequences(&receipt);
    if args.json {
        let mut printed = serde_json::to_value(&receipt)?;
        printed["notes"] = json!(notes);
        say!("{printed}");
        return Ok(());
    }
    let CopyErasureReceipt { at_ms, erased, remaining, .. } = &receipt;
    say!("{party}, {}: table copies erased: {}", format_time(at_ms / 1000), erased.len());
    erased.iter().for_each(|copy| say!("erased: {}", describe(copy)));
    remaining.iter().for_each(|copy| say!("still stored: {}", describe(copy)));
    notes.iter().for_each(|note| say!("note: {note}"));
    Ok(())
}

fn describe(copy: &StoredTableCopy) -> String {
    let StoredTableCopy { data_set, version, columns, .. } = copy;
    let rows = copy.rows.map_or_else(String::new, |rows| format!("{rows} rows, "));
    let supplied = format_time(copy.supplied_ms / 1000);
    let jobs = copy.unfinished_jobs.iter();
    let jobs: Vec<&str> = jobs.map(|job| job.get(..12).unwrap_or(job)).collect();
    let jobs = match jobs.as_slice() {
        [] => String::new(),
        jobs => format!(", unfinished jobs: {}", jobs.join(", ")),
    };
    format!(
        "data set {data_set}, version {version}: {rows}{columns} columns, supplied {supplied}{jobs}"
    )
}

/// Returns what the owner must know after an erasure, as sentences.
fn list_consequences(receipt: &CopyErasureReceipt) -> Vec<String> {
    let CopyErasureReceipt { erased, remaining, .. } = receipt;
    if erased.is_empty() {
        return Vec::new();
    }
    let names = erased.iter().map(|copy| copy.data_set.as_str());
    let is_emptied = |name: &&str| remaining.iter().all(|copy| copy.data_set != *name);
    let emptied: BTreeSet<&str> = names.filter(is_emptied).collect();
    let mut notes = Vec::new();
    for name in emptied {
        notes.push(format!(
            "the next table of data set {name} counts as changed, and gets a new version number. A job uses it only if two \
             other parties also supply changed tables, or if you agree with --seen-alone"
        ));
    }
    notes.push(
        "the party can no longer compare tables with the erased copies. If you supply nearly the same rows again, subtracting \
         two results can reveal the rows that differ"
            .to_owned(),
    );
    if erased.iter().any(|copy| !copy.unfinished_jobs.is_empty()) {
        notes.push(
            "the party cannot continue the unfinished jobs that used these copies".to_owned(),
        );
    }
    notes.push("your data files, backups of the store and trained models are unchanged".to_owned());
    notes
}
