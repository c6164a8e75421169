//! `quorate authority recover | rotate | accounts`: new keys for an authority that is stopped.

use std::path::PathBuf;

use anyhow::bail;
use clap::{Args, Subcommand};
use quorate_client::accountant::Books;
use quorate_client::api::JobStatus;
use quorate_client::service::Service;
use quorate_client::store::{DATABASE, Store, StoreError, StoreOptions};
use quorate_client::transport::CallError;
use quorate_protocols::job::JobPackage;
use quorate_protocols::wire::Name;

use super::operator_args::at;
use super::serve::parse_name;
use super::store_args::StoreArgs;
use crate::authority::recovery::{Renewed, most_charged, open_accounts, recover, rotate};
use crate::encrypted;

/// The store of an authority that is stopped.
#[derive(Debug, Args)]
pub(super) struct Stopped {
    /// Folder of the authority's store.
    #[arg(long, value_name = "DIR")]
    store: PathBuf,
    #[command(flatten)]
    store_args: StoreArgs,
}

#[derive(Debug, Subcommand)]
pub(super) enum Recovery {
    /// Recover the authority from a backup, or from an older copy of its store.
    ///
    /// The authority gets new keys, which parties and the aggregator accept automatically. All jobs that it
    /// approved earlier end, because its votes in them are lost. Jobs with noise wait until you restore the privacy
    /// accounts with `quorate authority accounts`.
    Recover {
        #[command(flatten)]
        of: Stopped,
        /// Backup file. --store must then be a new folder.
        #[arg(long, value_name = "FILE.age", requires = "identity")]
        backup: Option<PathBuf>,
        /// File with the secret key of `age` that decrypts the backup.
        #[arg(long, value_name = "FILE", requires = "backup")]
        identity: Option<PathBuf>,
        /// Tenant, for a store of an early version that did not record it.
        #[arg(long, value_parser = parse_name)]
        tenant: Option<Name>,
    },
    /// Replace the authority's keys. Parties and the aggregator accept the new keys automatically.
    ///
    /// Running jobs finish under the old keys, which are erased after 90 days. If the keys were stolen, also give every
    /// party a new invitation: `quorate invite --all`.
    Rotate {
        #[command(flatten)]
        of: Stopped,
        /// Tenant, for a store of an early version that did not record it.
        #[arg(long, value_parser = parse_name)]
        tenant: Option<Name>,
    },
    /// Open the privacy accounts after a recovery.
    Accounts {
        #[command(flatten)]
        of: Stopped,
        /// Another authority of the same jobs, whose charges are taken over: a file with a token (role
        /// observer), or its address where it needs none. May be given several times.
        #[arg(long = "as-at", value_name = "TOKEN|URL", required_unless_present = "in_full")]
        as_at: Vec<String>,
        /// Token or address of the aggregator, if there is no other authority. All rounds are charged for every job that
        /// may have been running, and for every job of the aggregator that these accounts lack.
        #[arg(long, value_name = "TOKEN|URL", conflicts_with = "as_at")]
        in_full: Option<String>,
    },
}

impl Stopped {
    async fn open(&self, older: bool) -> anyhow::Result<Store> {
        let options = StoreOptions { older, ..self.store_args.options()? };
        match Store::open_with(&self.store, &options).await {
            Err(StoreError::Locked(dir)) => {
                bail!("{} is in use: stop the authority first", dir.display())
            }
            opened => Ok(opened?),
        }
    }

    /// The same of a store that is there.
    async fn known(&self, older: bool) -> anyhow::Result<Store> {
        if !self.store.join(DATABASE).is_file() {
            bail!("{} is no store: recover it from a backup with --backup", self.store.display());
        }
        self.open(older).await
    }
}

pub(super) async fn run(action: Recovery) -> anyhow::Result<()> {
    match action {
        Recovery::Recover { of, backup, identity, tenant } => {
            let backup = match backup.zip(identity) {
                Some((backup, identity)) => Some(encrypted::open(&backup, &identity)?),
                None => None,
            };
            let store = match backup {
                Some(_) => of.open(false).await?,
                None => of.known(true).await?,
            };
            let Renewed { name, epoch, parties, .. } =
                recover(&store, backup.as_ref().map(|bytes| bytes.as_slice()), tenant).await?;
            store.close().await;
            say!("{name}: new keys of epoch {epoch}; jobs that it signed off before are over");
            say!(
                "{parties} parties are enrolled as in the copy; check `quorate party list`, and remove those that \
                 have left since; create tokens and invitations again"
            );
            say!("make a new backup once it runs: parties do not follow from older ones");
            say!(
                "jobs with noise wait until its accounts are compared: quorate authority accounts --store {}",
                of.store.display()
            );
        }
        Recovery::Rotate { of, tenant } => {
            let store = of.known(false).await?;
            let Renewed { name, epoch, .. } = rotate(&store, tenant).await?;
            store.close().await;
            say!("{name}: new keys of epoch {epoch}; jobs under way end under the old ones");
            say!("make a new backup once it runs: parties do not follow from older ones");
        }
        Recovery::Accounts { of, as_at, in_full } => {
            let mut others: Vec<Books> = Vec::new();
            for place in &as_at {
                others.push(at(place)?.packed("/v1/accounts").await?);
            }
            let created = match in_full {
                Some(place) => created(&at(&place)?).await?,
                None => Books::default(),
            };
            let store = of.known(false).await?;
            open_accounts(&store, &others, &created).await?;
            store.close().await;
            say!("the accounts are open; `/v1/budget` of the authority says what is spent");
        }
    }
    Ok(())
}

/// What the jobs of an aggregator cost at most.
async fn created(aggregator: &Service) -> anyhow::Result<Books> {
    let mut books = Books::default();
    for JobStatus { job, .. } in aggregator.json::<Vec<JobStatus>>("/v1/jobs").await? {
        match aggregator.packed::<JobPackage>(&format!("/v1/jobs/{job}/package")).await {
            Ok(package) => {
                if let Some((data_set, charges)) = most_charged(&package.manifest) {
                    books.add(&data_set, job.into(), &charges);
                }
            }
            // It was never signed off.
            Err(CallError::Refused { .. }) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(books)
}
