//! The command line of `quorate-authority`, which is also that of `quorate authority`.

mod recovery;

use anyhow::{Context as _, ensure};
use clap::Args;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use quorate_protocols::job::AcceptanceMinimums;
use quorate_protocols::wire::Name;
use quorate_runtime::invitations::{InvitationLine, KnownService, ServiceKind};
use quorate_runtime::store::StoreOptions;
use quorate_service::commands::client::address;
use quorate_service::commands::operator_args::SecretArgument;
use quorate_service::commands::serve::{
    Common, announced, listen, named, parse_name, started, with_files,
};
use quorate_service::http::Limits;

use crate::AuthorityConfig;
use recovery::Recovery;

/// Arguments of `quorate authority`.
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
pub struct AuthorityArgs {
    #[command(subcommand)]
    action: Option<Recovery>,
    #[command(flatten)]
    service: Option<AuthorityService>,
}

/// The flags of a running authority.
#[derive(Debug, Args)]
struct AuthorityService {
    /// Name of the authority, as it appears in manifests.
    // By its group clap sees whether there is a service at all.
    #[arg(long, value_parser = parse_name, group = "AuthorityService")]
    name: Name,
    #[command(flatten)]
    common: Common,
    /// Address to listen on. Port 0 selects a free port. The service prints `listening on ADDRESS` when it accepts
    /// requests.
    #[arg(long, default_value = "127.0.0.1:7101")]
    listen: String,
    /// Smallest `k_min` (minimum number of honest contributors to a sum) that the authority approves in a job.
    #[arg(long, default_value_t = 2)]
    min_k: u32,
    /// Smallest `colluders` (number of colluding parties that a job tolerates) that the authority approves in a job.
    #[arg(long, default_value_t = 0)]
    min_colluders: u32,
    /// Address or invitation of the aggregator, from which the authority fetches the ciphertexts of threshold jobs. You
    /// can also pass the invitation to `quorate join` later. Without an aggregator, the authority rejects threshold
    /// jobs. The default is QUORATE_AGGREGATOR.
    // Not clap's own variable: its value would count as an argument beside a subcommand.
    #[arg(long, value_name = "URL", value_parser = aggregator_at)]
    aggregator: Option<AggregatorLocation>,
    /// Rejection of jobs without noise, and of jobs with an epsilon above 10 at delta 1e-6 unless --max-epsilon allows more.
    #[arg(long)]
    require_privacy: bool,
    /// Maximum total epsilon of each data set at this authority. The store remembers it. Until it is set, jobs stop at 10.
    /// While the flag is given, the authority also rejects jobs without noise. With `inf`, it has no budget, and accepts them.
    #[arg(long, value_name = "EPSILON", value_parser = parse_epsilon, requires = "accounts")]
    max_epsilon: Option<f64>,
    /// Data set that jobs with noise may name. Can be repeated. Use one name for all data of the same parties, because
    /// each name has its own privacy budget.
    #[arg(long = "data-set", value_name = "NAME", value_parser = parse_name, group = "accounts")]
    data_sets: Vec<Name>,
    /// Permission for jobs to name any data set. A job's creator then gets a fresh privacy budget with each new name.
    #[arg(long, group = "accounts", conflicts_with = "data_sets")]
    any_data_set: bool,
    #[command(flatten)]
    readers: BackupReaderArgs,
    #[command(flatten)]
    database: DatabaseArgs,
}

/// The database of an authority with standbys.
#[derive(Debug, Args)]
struct DatabaseArgs {
    /// PostgreSQL database for the authority's state, as postgres://USER@HOST/DATABASE. Of the processes that use it, each
    /// with its own --store folder, one is active and the others stand by. Put the password in PGPASSWORD.
    // QUORATE_DATABASE names the aggregators' database.
    #[arg(long, value_name = "URL")]
    database: Option<SecretArgument>,
}

impl DatabaseArgs {
    /// Returns the address of the database, if there is one.
    fn url(&self, options: &StoreOptions) -> anyhow::Result<Option<&str>> {
        ensure!(
            self.database.is_none() || options.witness.is_none(),
            "with --database, the folder of --store is the rollback guard; omit --rollback-guard"
        );
        Ok(self.database.as_deref())
    }
}

/// Who can read a service's backups.
// A group of its own: a variable that is set for `AuthorityService` would count as an argument beside a
// subcommand.
#[derive(Debug, Args)]
pub struct BackupReaderArgs {
    /// Public `age` key that can decrypt the backups that remote operators request. Can be repeated. `quorate backup
    /// --make-key` creates a key. Without this flag, only `quorate backup --store` on this machine can make backups.
    #[arg(long, value_name = "AGE1...", env = "QUORATE_BACKUP_TO", value_delimiter = ',')]
    backup_to: Vec<String>,
}

impl BackupReaderArgs {
    /// Returns the keys. An empty variable names none.
    pub fn into_keys(self) -> Vec<String> {
        self.backup_to.into_iter().filter(|key| !key.trim().is_empty()).collect()
    }
}

/// Where an authority finds the aggregator.
#[derive(Clone, Debug)]
enum AggregatorLocation {
    At(String),
    Known(KnownService),
}

fn aggregator_at(text: &str) -> Result<AggregatorLocation, String> {
    if !text.trim_start().starts_with("quorate-") {
        return address(text).map(AggregatorLocation::At);
    }
    match text.parse::<InvitationLine>().map_err(|error| error.to_string())? {
        InvitationLine::Address(service) if service.kind == ServiceKind::Aggregator => {
            Ok(AggregatorLocation::Known(service))
        }
        _ => Err("this is not an aggregator's invitation".to_owned()),
    }
}

fn parse_epsilon(text: &str) -> Result<f64, String> {
    match text.parse::<f64>() {
        Ok(epsilon) if epsilon > 0.0 => Ok(epsilon),
        _ => Err("epsilon must be a positive number".to_owned()),
    }
}

/// Runs the authority, or one of its subcommands.
pub fn run(args: AuthorityArgs) -> BoxFuture<'static, anyhow::Result<()>> {
    Box::pin(dispatch(args))
}

async fn dispatch(args: AuthorityArgs) -> anyhow::Result<()> {
    if let Some(action) = args.action {
        return recovery::run(action).await;
    }
    let args = args.service.context("specify the authority with --name and --store")?;
    let minimums = AcceptanceMinimums {
        k_min: args.min_k,
        colluders: args.min_colluders,
        require_noise: args.require_privacy,
        data_sets: args.data_sets,
        ..AcceptanceMinimums::default()
    };
    let mut setup = args.common.access_args.setup(&args.common.store_args)?;
    let default = std::env::var("QUORATE_AGGREGATOR").ok().filter(|url| !url.is_empty());
    let default = default.map(|url| aggregator_at(&url)).transpose();
    let aggregator = match args.aggregator {
        Some(given) => Some(given),
        None => default.map_err(|why| anyhow::anyhow!("QUORATE_AGGREGATOR: {why}"))?,
    };
    let aggregator = match aggregator {
        Some(AggregatorLocation::Known(service)) => {
            setup.aggregator = Some(service);
            None
        }
        Some(AggregatorLocation::At(url)) => Some(url),
        None => None,
    };
    setup.backup_to = args.readers.into_keys();
    let database = args.database.url(&setup.store)?;
    let stop = args.common.stop()?;
    let otlp = args.common.otlp.clone();
    let config = AuthorityConfig {
        name: args.name,
        access: args.common.access(),
        tenant: args.common.tenant,
        store: args.common.store,
        minima: minimums,
        aggregator,
        max_epsilon: args.max_epsilon,
        limits: with_files(Limits::default()),
    };
    let listener = listen(&args.listen).await?;
    let address = listener.local_addr()?;
    setup.public_url = setup.public_url.or(named(&args.listen, config.access, &listener)?);
    started(("authority", config.name.as_str()), &config.tenant, address, otlp.as_deref())?;
    match database {
        Some(url) => {
            crate::standby::run((config, setup), url, listener, stop.boxed().shared()).await
        }
        None => crate::serve(config, setup, listener, announced(address, stop)).await,
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Debug, Parser)]
    struct AuthorityCommandLine {
        #[command(flatten)]
        args: AuthorityArgs,
    }

    #[test]
    fn an_authority_with_a_limit_says_of_which_data() {
        let parse = |line: &str| {
            let whole = format!("authority --name a --store s{line}");
            AuthorityCommandLine::try_parse_from(whole.split(' '))
                .map(|line| line.args.service.unwrap())
        };
        let args = parse(" --max-epsilon 1.5 --data-set books --data-set trips").unwrap();
        let names: Vec<&str> = args.data_sets.iter().map(Name::as_str).collect();
        assert_eq!((args.max_epsilon, names), (Some(1.5), vec!["books", "trips"]));
        assert!(parse(" --max-epsilon 1.5 --any-data-set").unwrap().any_data_set);
        assert!(parse(" --require-privacy").unwrap().require_privacy);
        let args = parse("").unwrap();
        assert!(!args.require_privacy && args.max_epsilon.is_none() && args.data_sets.is_empty());
        for line in [
            " --max-epsilon 1.5",
            " --max-epsilon 0 --any-data-set",
            " --any-data-set --data-set books",
            " --data-set not/a/name",
        ] {
            assert!(parse(line).is_err(), "{line}");
        }
    }
}
