//! `quorate party list-copies | erase-copies`: the copies of earlier tables in a party's store.

use std::path::PathBuf;

use clap::Args;
use quorate_client::table_memory::{
    CopyErasureReceipt, CopySelection, CustomerSelector, SearchedTableCopy, StoredTableCopy,
    erase_copies, list_copies, search_copies,
};
use quorate_models::payments::civil::format_time;
use quorate_protocols::wire::Name;
use quorate_service::commands::serve::parse_name;
use quorate_service::commands::store_args::StoreArgs;
use quorate_service::say;
use serde_json::json;

use crate::key::{inspect, open};

/// Arguments of `quorate party list-copies`.
#[derive(Debug, Args)]
pub(super) struct ListCopiesArgs {
    /// Store folder of the party.
    #[arg(long, value_name = "DIR")]
    store: PathBuf,
    /// Customer to search for, such as `customer_id=K7000267`. The command counts the matching rows in every copy.
    #[arg(long, value_name = "COLUMN=VALUE")]
    containing: Option<CustomerSelector>,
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
    #[arg(required_unless_present_any = ["all", "containing"], conflicts_with = "all")]
    data_set: Option<Name>,
    /// Erasure of the copies of all data sets.
    #[arg(long)]
    all: bool,
    /// Customer whose copies are erased, such as `customer_id=K7000267`. The command erases each whole copy that has a
    /// matching row, in all data sets unless you name one.
    #[arg(long, value_name = "COLUMN=VALUE", conflicts_with = "keep_latest")]
    containing: Option<CustomerSelector>,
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
    let (store, party) = inspect(args.store, &args.store_args).await?;
    if let Some(customer) = &args.containing {
        let copies = search_copies(&store, &party, customer).await?;
        if args.json {
            say!("{}", json!({ "party": party, "copies": copies }));
            return Ok(());
        }
        copies.iter().for_each(|found| say!("{}", describe_search(found)));
        let count = copies.iter().filter(|found| found.matching_rows.unwrap_or(0) > 0).count();
        say!("{party}: matching rows are in {count} of {} copies", copies.len());
        return Ok(());
    }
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
    selection.containing = args.containing;
    // The receipt must name the copies that may still hold the customer, in all data sets.
    let searched = match &selection.containing {
        Some(customer) => search_copies(&store, &party, customer).await?,
        None => Vec::new(),
    };
    let receipt = erase_copies(&store, &party, &selection).await?;
    store.close().await;
    let mut notes = list_consequences(&receipt);
    for found in &searched {
        if found.matching_rows != Some(0) && receipt.remaining.contains(&found.copy) {
            notes.push(format!("not erased: {}", describe_search(found)));
        }
    }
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

fn describe_search(found: &SearchedTableCopy) -> String {
    let copy = describe(&found.copy);
    match found.matching_rows {
        Some(rows) => format!("{copy}; matching rows: {rows}"),
        None => {
            format!("{copy}; this copy lacks the column, so it may still hold the customer's rows")
        }
    }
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
    let (erased, mut notes) = (&receipt.erased, Vec::new());
    if erased.is_empty() {
        return notes;
    }
    if erased.iter().any(|copy| !copy.unfinished_jobs.is_empty()) {
        notes.push(
            "the party cannot continue the unfinished jobs that used these copies".to_owned(),
        );
    }
    notes.push("your data files, backups of the store and trained models are unchanged".to_owned());
    notes
}
