//! `quorate key`: a party's long-term keys.
//!
//! The party must be stopped meanwhile: a running one holds its store's lock.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, bail};
use clap::{Args, Subcommand};
use quorate_client::{joining, keys};
use quorate_protocols::wire::Name;
use quorate_runtime::identity::StoredIdentity;
use quorate_runtime::internal::joining::follow_moves;
use quorate_runtime::internal::{StoreOwner, inspect_store};
use quorate_runtime::store::{Store, StoreError, StoreOptions, folder};
use quorate_runtime::transport::Transport;
use quorate_service::access::OPERATOR_TOKEN;
use quorate_service::commands::client::{address, say_waits};
use quorate_service::commands::store_args::StoreArgs;
use quorate_service::say;

/// Arguments of `quorate key`.
#[derive(Debug, Args)]
pub(super) struct KeyArgs {
    #[command(subcommand)]
    action: KeyAction,
}

#[derive(Debug, Subcommand)]
enum KeyAction {
    /// Replace a party's keys by those of a new epoch, at every authority it is enrolled at.
    ///
    /// Stop the party first. The new keys are signed by the old ones, which are erased once every
    /// authority has confirmed; interrupted, the same command goes on with the same keys. When the
    /// party next starts, it burns its open labels and joins its jobs again with the new keys.
    ///
    /// The command also takes up a backup, and a store whose rollback guard is lost. Their budgets
    /// are then closed, and their tables count as changed.
    Rotate {
        /// Folder of the party's store.
        #[arg(long, value_name = "DIR")]
        store: PathBuf,
        /// Address of an authority; those the party has used before need not be named.
        #[arg(long = "authority", value_name = "URL", value_parser = address)]
        authorities: Vec<String>,
        /// How long an unreachable authority is tried again, in seconds.
        #[arg(long = "retry-timeout", value_name = "SECONDS", default_value_t = 60)]
        patience: u64,
        #[command(flatten)]
        store_args: StoreArgs,
    },
    /// Print a party's public keys.
    Show {
        /// Folder of the party's store.
        #[arg(long, value_name = "DIR")]
        store: PathBuf,
        /// As JSON.
        #[arg(long)]
        json: bool,
        #[command(flatten)]
        store_args: StoreArgs,
    },
}

/// Runs `quorate key`.
///
/// # Errors
/// What could not be done, and what to do about it.
pub(super) async fn run(args: KeyArgs) -> anyhow::Result<()> {
    match args.action {
        KeyAction::Rotate { store, authorities, patience, store_args } => {
            let how = StoreOptions { older: true, ..store_args.options()? };
            let (store, name) = stopped(&store, StoreOwner::Party.open(&store, &how)).await?;
            let Some(name) = name else {
                say!(
                    "this store has no keys enrolled at any authority, so there are none to replace"
                );
                return Ok(());
            };
            rotate(&store, &name, authorities, Duration::from_secs(patience)).await
        }
        KeyAction::Show { store, json, store_args } => {
            let (store, name) = inspect(store, &store_args).await?;
            show(&store, &name, json).await
        }
    }
}

/// The store of a stopped party, and its name.
pub(super) async fn open(dir: PathBuf, store_args: &StoreArgs) -> anyhow::Result<(Store, Name)> {
    named(
        &dir,
        stopped(&dir, StoreOwner::Party.open(&dir, &store_args.options_as_stored(&dir).await?))
            .await?,
    )
}

/// As [`open`], for reading.
pub(super) async fn inspect(dir: PathBuf, store_args: &StoreArgs) -> anyhow::Result<(Store, Name)> {
    named(&dir, stopped(&dir, inspect_store(&dir, &store_args.options_to_read()?)).await?)
}

fn named(dir: &Path, (store, name): (Store, Option<Name>)) -> anyhow::Result<(Store, Name)> {
    let name = name.with_context(|| {
        format!(
            "{} has no party, because the name that it was started with belongs to another party",
            dir.display()
        )
    })?;
    Ok((store, name))
}

/// The store of a stopped party; it has no name after every authority refused the first one.
async fn stopped(
    dir: &Path,
    opened: impl Future<Output = Result<Store, StoreError>>,
) -> anyhow::Result<(Store, Option<Name>)> {
    let foreign = || {
        anyhow::anyhow!(
            "{} is not a party's store; to replace the keys of a service, run `quorate aggregator rotate` or `quorate authority \
             rotate`",
            dir.display()
        )
    };
    if !folder::is_embedded(dir) {
        return Err(foreign());
    }
    let store = match opened.await {
        Err(StoreError::OtherRole(..)) => return Err(foreign()),
        // Only a service writes this file.
        Err(_) if dir.join(OPERATOR_TOKEN).exists() => return Err(foreign()),
        Err(StoreError::Locked(_)) => {
            bail!("{} is in use; stop the party first", dir.display())
        }
        done => done?,
    };
    let name = keys::party_of(&store).await?;
    // An authority has met no other authority, and an aggregator has its keys under a fixed name.
    if name.is_none()
        && (keys::known_urls(&store).await?.is_empty()
            || StoredIdentity::load(&store, "aggregator").await?.is_some())
    {
        return Err(foreign());
    }
    Ok((store, name))
}

async fn rotate(
    store: &Store,
    name: &Name,
    named: Vec<String>,
    patience: Duration,
) -> anyhow::Result<()> {
    let http = Transport::new(patience)?.telling(say_waits());
    joining::trust(store, &http).await?;
    let mut urls = keys::known_urls(store).await?;
    urls.extend(follow_moves(store, &named).await?);
    let mut authorities: Vec<keys::PinnedAuthority> = Vec::new();
    for url in urls {
        let known = authorities.iter().any(|authority| authority.url == url);
        if known {
            continue;
        }
        // An authority that moved is found at the address that is given now.
        match keys::meet_authority(store, &http, &url).await {
            Ok((authority, _)) => {
                authorities.retain(|known| known.key.name != authority.key.name);
                authorities.push(authority);
            }
            Err(error) if !named.is_empty() && !named.contains(&url) => {
                tracing::warn!(%error, url, "skipping an authority");
            }
            Err(error) => return Err(error.into()),
        }
    }
    let (keys, _) = keys::rotate(store, &http, name, &authorities).await?;
    say!("{name}: key epoch {}, confirmed by {} authorities", keys.epoch, authorities.len());
    Ok(())
}

async fn show(store: &Store, name: &Name, json: bool) -> anyhow::Result<()> {
    let keys = StoredIdentity::load(store, name.as_str()).await?;
    let keys =
        keys.context("the party has no keys yet; it generates them when it first connects")?;
    let entry = keys::entry(name, &keys);
    let (verify, exchange) = (hex::encode(entry.verify.0), hex::encode(entry.exchange.0));
    if json {
        let shown = serde_json::json!({
            "party": name, "epoch": entry.epoch, "verify": verify, "exchange": exchange,
        });
        say!("{shown}");
    } else {
        say!(
            "party     {name}\nepoch     {}\nverify    {verify}\nexchange  {exchange}",
            entry.epoch
        );
    }
    Ok(())
}
