//! Implements `quorate backup --check`. It works on a private copy and uses no network, so it changes neither the backup nor
//! what any peer knows of the original.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use anyhow::{Context as _, bail, ensure};
use quorate_authority::encrypted;
use quorate_authority::recovery::{describe_backup, describe_store, is_of_authority};
use quorate_client::internal::Decision;
use quorate_client::internal::create_file;
use quorate_client::keys::party_of;
use quorate_runtime::accountant::Accountant;
use quorate_runtime::identity::StoredIdentity;
use quorate_runtime::internal::{BackupContents, check_integrity, format_time};
use quorate_runtime::store::{DATABASE, Store, StoreError, StoreOptions, folder};
use quorate_service::commands::store_args::StoreArgs;
use quorate_service::say;
use serde_json::json;

use quorate_aggregator::{count_jobs, find_lost_file_in};

/// The delta at which budgets are shown.
const DELTA: f64 = 1e-6;

/// Checks a file of `quorate backup`, which the key in `identity` decrypts, or the copy of a store's folder.
pub(super) async fn run(
    backup: &Path,
    identity: Option<&Path>,
    store_args: &StoreArgs,
    json: bool,
) -> anyhow::Result<()> {
    let contents = read(backup, identity, store_args).await;
    let contents = contents.with_context(|| format!("cannot restore {}", backup.display()))?;
    let effect = match contents.role {
        "authority" => {
            "it takes new keys, its unfinished jobs fail, its vertical models end, and its kept forests end if it is their first authority; tokens and invitations must be created again, and `quorate \
             authority review` and `accounts` import what happened since"
        }
        "aggregator" => {
            "its tokens and unfinished jobs stay suspended until you review them, and later jobs are lost"
        }
        _ => {
            "it takes new keys, its tables count as changed, and its budgets stay closed until you set their limits"
        }
    };
    if json {
        let mut report = json!(contents);
        report["restore"] = effect.into();
        say!("{report}");
        return Ok(());
    }
    let BackupContents { role, name, key, last_event, counts, parties, services, spent } = contents;
    say!("role        {role} {name}\nkey         {key}");
    last_event.iter().for_each(|time| say!("last event  {time}"));
    for (what, names) in [("parties", parties), ("services", services)] {
        if !names.is_empty() {
            say!("{what:12}{}", names.join(" "));
        }
    }
    counts.iter().for_each(|(what, count)| say!("holds       {count} {what}"));
    spent
        .iter()
        .for_each(|(data_set, epsilon)| say!("spent       epsilon {epsilon:.4} of {data_set}"));
    say!("the backup is whole; after a restore, {effect}");
    Ok(())
}

async fn read(
    backup: &Path,
    identity: Option<&Path>,
    store_args: &StoreArgs,
) -> anyhow::Result<BackupContents> {
    let scratch = tempfile::Builder::new()
        .permissions(fs::Permissions::from_mode(0o700))
        .tempdir()
        .context("cannot create a folder in TMPDIR")?;
    let copy = scratch.path().join("store");
    fs::create_dir(&copy)?;
    let vectors = if backup.is_dir() {
        ensure!(
            folder::is_embedded(backup),
            "it holds no {DATABASE}; a store in PostgreSQL is checked with the tools of that database"
        );
        // The newest commits may be in the write-ahead log.
        for name in [DATABASE.to_owned(), format!("{DATABASE}-wal")] {
            if backup.join(&name).exists() {
                let mut from = fs::File::open(backup.join(&name))?;
                std::io::copy(&mut from, &mut create_file(&copy.join(&name))?)?;
            }
        }
        backup
    } else {
        ensure!(backup.exists(), "there is no such file or folder");
        let identity = identity.context("add --identity with the secret key that decrypts it")?;
        let plain = encrypted::open(backup, identity)?;
        if let Some(contents) = describe_backup(&plain, DELTA)? {
            return Ok(contents);
        }
        let unpacked = tar::Archive::new(plain.as_slice()).unpack(&copy);
        ensure!(unpacked.is_ok() && folder::is_embedded(&copy), "it is no backup of Quorate");
        &copy
    };
    // The original's guard must not hear of the copy.
    let witness = Some(scratch.path().join("guard"));
    let how = StoreOptions { witness, older: true, ..store_args.options_to_read()? };
    let store = match Store::open_with(&copy, &how).await {
        Err(StoreError::Sealed(_)) => {
            bail!(
                "its store key is missing or wrong; give the key of the backup's time with --store-key or --key-command"
            )
        }
        opened => opened?,
    };
    if let Some(damage) = check_integrity(&copy).await? {
        bail!("its database is damaged ({damage}); use another backup");
    }
    let contents = describe(&store, vectors).await;
    store.close().await;
    contents
}

/// Describes an open store, whose files are in the folder `vectors`.
async fn describe(store: &Store, vectors: &Path) -> anyhow::Result<BackupContents> {
    let mut contents = if is_of_authority(store.dir()).await? {
        describe_store(store, DELTA).await?
    } else {
        let party = party_of(store).await?;
        let (role, name) =
            party.as_ref().map_or(("aggregator", "aggregator"), |name| ("party", name.as_str()));
        let keys = StoredIdentity::load(store, name).await?.context("its store has no keys")?;
        let mut contents = BackupContents::new(role, name, keys.identity.verify_key());
        let spent = Accountant::spent(store, DELTA).await?.into_iter();
        contents.spent = spent.map(|own| (own.data_set.to_string(), own.zcdp)).collect();
        contents.counts = match party {
            Some(_) => BTreeMap::from([
                ("jobs".to_owned(), quorate_client::internal::list_job_ids(store).await?.len()),
                ("decisions".to_owned(), Decision::peek(store.dir()).await?.into_iter().count()),
            ]),
            None => {
                if let Some(lost) = find_lost_file_in(store.dir(), vectors).await? {
                    bail!(lost);
                }
                count_jobs(store.dir()).await?
            }
        };
        contents
    };
    let services = quorate_client::joining::services(store).await?;
    contents.services = services.iter().map(|service| service.name.to_string()).collect();
    let newest = store.facts_before(u64::MAX, 1).await?.pop();
    contents.last_event = newest.map(|entry| format_time(entry.fact.at_ms / 1000));
    Ok(contents)
}
