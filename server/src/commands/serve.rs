//! `quorate authority` and `quorate aggregator`.

use std::io::{ErrorKind, Write as _};
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

use anyhow::Context as _;
use clap::Args;
use quorate_client::invitations::{InvitationLine, KnownService, ServiceKind};
use quorate_protocols::job::AcceptanceMinimums;
use quorate_protocols::wire::Name;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tokio::net::TcpListener;

use super::access_args::AccessArgs;
use super::client::address;
use super::recovery::{self, Recovery};
use super::rotation::{self, AggregatorAction};
use super::shared::SharedArgs;
use super::store_args::StoreArgs;
use crate::http::serve::{hangups, signals};
use crate::http::{Access, Limits};
use crate::{aggregator, authority, traces};

/// The flags that both services share.
#[derive(Debug, Args)]
struct Common {
    /// Settings file in TOML, whose keys are the names of these flags. The command line and the environment take
    /// precedence. `quorate init` prints a template.
    // Replaced by its content before this is read.
    #[arg(long, value_name = "FILE.toml")]
    config: Option<PathBuf>,
    /// Tenant of the deployment.
    #[arg(long, default_value = "default", value_parser = parse_name)]
    tenant: Name,
    /// Store folder. It is created if it does not exist.
    // By its group clap sees whether the aggregator has these flags or a subcommand.
    #[arg(long, value_name = "DIR", group = "Common")]
    store: PathBuf,
    #[command(flatten)]
    store_args: StoreArgs,
    /// Plain HTTP from other machines, with open enrolment. Use it only if the network itself authenticates callers.
    #[arg(long)]
    plain_http_from_anyone: bool,
    /// Shutdown when standard input closes, for a parent program that starts the service and may crash.
    #[arg(long)]
    until_stdin_closes: bool,
    #[command(flatten)]
    access_args: AccessArgs,
    /// OpenTelemetry collector, such as http://127.0.0.1:4318. Each round becomes one trace with the steps of every
    /// service.
    #[arg(long, value_name = "URL", env = "OTEL_EXPORTER_OTLP_ENDPOINT")]
    otlp: Option<String>,
}

impl Common {
    /// Resolves when the service is to stop.
    fn stop(&self) -> std::io::Result<impl Future<Output = ()> + use<>> {
        let (signals, hangups, input) = (signals()?, hangups()?, self.until_stdin_closes);
        Ok(async move {
            tokio::select! {
                () = signals => {}
                () = hangups => {}
                () = closed(), if input => {}
            }
        })
    }

    const fn access(&self) -> Access {
        if self.plain_http_from_anyone { Access::Anyone } else { Access::Loopback }
    }
}

/// Resolves when nobody holds the other end of the standard input any more.
async fn closed() {
    let (told, end) = tokio::sync::oneshot::channel();
    // No task of the runtime, which would wait for this read when it ends.
    std::thread::spawn(move || {
        let _ = std::io::copy(&mut std::io::stdin().lock(), &mut std::io::sink());
        let _ = told.send(());
    });
    let _ = end.await;
}

/// Arguments of `quorate authority`.
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
pub(super) struct AuthorityArgs {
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
    /// Rejection of jobs without noise, and of jobs with an epsilon above 10 unless --max-epsilon allows more.
    #[arg(long)]
    require_privacy: bool,
    /// Maximum epsilon that each data set may spend at this authority, whatever its jobs allow. With this flag the
    /// authority rejects jobs without noise.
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
}

/// Who can read an authority's backups.
// A group of its own: a variable that is set for `AuthorityService` would count as an argument beside a
// subcommand.
#[derive(Debug, Args)]
struct BackupReaderArgs {
    /// Public `age` key that can decrypt the backups that remote operators request. Can be repeated. `quorate backup
    /// --make-key` creates a key. Without this flag, only `quorate backup --store` on this machine can make backups.
    #[arg(long, value_name = "AGE1...", env = "QUORATE_BACKUP_TO", value_delimiter = ',')]
    backup_to: Vec<String>,
}

/// Arguments of `quorate aggregator`.
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
pub(super) struct AggregatorArgs {
    #[command(subcommand)]
    action: Option<AggregatorAction>,
    #[command(flatten)]
    common: Option<Common>,
    /// Address to listen on. Port 0 selects a free port. The service prints `listening on ADDRESS` when it accepts
    /// requests.
    #[arg(long, default_value = "127.0.0.1:7100")]
    listen: String,
    /// Address of an authority. An aggregator has 1 to 4 authorities. You can omit those that it joined by invitation.
    #[arg(long = "authority", value_name = "URL", value_parser = address)]
    authorities: Vec<String>,
    #[command(flatten)]
    shared: SharedArgs,
}

/// Where an authority finds the aggregator.
#[derive(Clone, Debug)]
enum AggregatorLocation {
    At(String),
    Known(KnownService),
}

pub(super) fn parse_name(text: &str) -> Result<Name, String> {
    Name::new(text).map_err(|rejection| rejection.detail)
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
        Ok(epsilon) if epsilon.is_finite() && epsilon > 0.0 => Ok(epsilon),
        _ => Err("epsilon must be a positive number".to_owned()),
    }
}

/// Files that a service has open beside its connections: its store, chunks, requests of its own.
const OTHER_FILES: u64 = 512;

/// Lets this process open as many files as the limits need, or takes fewer connections where the system
/// does not allow it: without a file to spare, neither the store nor a request to an authority works.
fn with_files(mut limits: Limits) -> Limits {
    let needed = (limits.connections as u64).saturating_add(OTHER_FILES);
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let mut allowed = current.unwrap_or(u64::MAX);
    if allowed < needed {
        let raised = needed.min(maximum.unwrap_or(u64::MAX));
        match setrlimit(Resource::Nofile, Rlimit { current: Some(raised), maximum }) {
            Ok(()) => allowed = raised,
            Err(error) => tracing::warn!(%error, "cannot raise the limit on open files"),
        }
    }
    limits.connections = connections(limits.connections, allowed);
    if allowed < needed {
        let connections = limits.connections;
        tracing::warn!(
            allowed,
            needed,
            connections,
            "the limit on open files is low, so the service accepts fewer connections; raise the hard limit \
             (`ulimit -Hn`, or LimitNOFILE in a systemd unit)"
        );
    }
    limits
}

/// How many of the connections wanted fit into the files allowed; half of few files are for the rest.
fn connections(wanted: usize, allowed: u64) -> usize {
    let room = allowed - OTHER_FILES.min(allowed / 2);
    usize::try_from(room).unwrap_or(usize::MAX).clamp(1, wanted.max(1))
}

async fn listen(address: &str) -> anyhow::Result<TcpListener> {
    let listener = TcpListener::bind(address).await.map_err(|error| {
        let what_to_do = match error.kind() {
            ErrorKind::AddrInUse => {
                "another program uses this port; stop it, or choose another --listen"
            }
            _ => "choose another --listen",
        };
        anyhow::Error::new(error).context(format!("cannot listen on {address}: {what_to_do}"))
    })?;
    Ok(listener)
}

/// Says where a service listens, once it takes requests: from then on it looks at `stop`.
async fn announced(address: SocketAddr, stop: impl Future<Output = ()>) {
    let mut out = std::io::stdout();
    let said = writeln!(out, "listening on {address}").and_then(|()| out.flush());
    if let Err(error) = said {
        tracing::warn!(%error, "cannot print the listening address");
    }
    stop.await;
}

/// The address for others, where `--listen` has a host name.
fn named(listen: &str, access: Access, listener: &TcpListener) -> anyhow::Result<Option<String>> {
    let address = listener.local_addr()?;
    let host = listen.rsplit_once(':').map(|(host, _)| host);
    let host = host.filter(|host| host.trim_matches(['[', ']']).parse::<IpAddr>().is_err());
    let scheme = if access == Access::Anyone { "http" } else { "https" };
    let host = host.filter(|_| !address.ip().is_loopback());
    Ok(host.map(|host| format!("{scheme}://{host}:{}", address.port())))
}

/// Returns the OpenTelemetry variable that turns traces off, if any. `read` returns the value of a variable.
///
/// See <https://opentelemetry.io/docs/specs/otel/configuration/sdk-environment-variables/>.
fn find_trace_opt_out(read: impl Fn(&str) -> Option<String>) -> Option<&'static str> {
    let is_off = |name: &str| {
        let value = read(name).unwrap_or_default().trim().to_ascii_lowercase();
        match name {
            "OTEL_SDK_DISABLED" => value == "true",
            "OTEL_TRACES_EXPORTER" => {
                !value.is_empty() && !value.split(',').any(|exporter| exporter.trim() == "otlp")
            }
            // Every round is a root span, so both samplers drop all traces.
            _ => matches!(value.as_str(), "always_off" | "parentbased_always_off"),
        }
    };
    ["OTEL_SDK_DISABLED", "OTEL_TRACES_EXPORTER", "OTEL_TRACES_SAMPLER"]
        .into_iter()
        .find(|&name| is_off(name))
}

/// Says which program runs; a log begins with it. Its traces go to `otlp`.
fn started(
    (what, name): (&str, &str),
    tenant: &Name,
    address: SocketAddr,
    otlp: Option<&str>,
) -> anyhow::Result<()> {
    let otlp = otlp.filter(|url| !url.is_empty());
    let opt_out = otlp.and_then(|_| find_trace_opt_out(|name| std::env::var(name).ok()));
    if let (Some(url), None) = (otlp, opt_out) {
        traces::begin(url, format!("quorate-{name}"))?;
    }
    tracing::info!(version = env!("CARGO_PKG_VERSION"), %tenant, %address, "{what} started");
    if let Some(variable) = opt_out {
        tracing::info!("the service sends no traces, because {variable} turns them off");
    }
    Ok(())
}

pub(super) async fn authority(args: AuthorityArgs) -> anyhow::Result<()> {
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
    // A variable may be set and say nothing.
    let readers = args.readers.backup_to.into_iter();
    setup.backup_to = readers.filter(|reader| !reader.trim().is_empty()).collect();
    let stop = args.common.stop()?;
    let otlp = args.common.otlp.clone();
    let config = authority::AuthorityConfig {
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
    authority::serve(config, setup, listener, announced(address, stop)).await
}

pub(super) async fn aggregator(args: AggregatorArgs) -> anyhow::Result<()> {
    if let Some(action) = args.action {
        return rotation::run(action).await;
    }
    let common = args.common.context("specify the aggregator's folder with --store")?;
    let mut setup = common.access_args.setup(&common.store_args)?;
    setup.store = args.shared.with(setup.store)?;
    let stop = common.stop()?;
    let otlp = common.otlp.clone();
    let config = aggregator::AggregatorConfig {
        access: common.access(),
        tenant: common.tenant,
        store: common.store,
        authorities: args.authorities,
        limits: with_files(aggregator::limits()),
    };
    let listener = listen(&args.listen).await?;
    let address = listener.local_addr()?;
    setup.public_url = setup.public_url.or(named(&args.listen, config.access, &listener)?);
    started(("aggregator", "aggregator"), &config.tenant, address, otlp.as_deref())?;
    aggregator::serve(config, setup, listener, announced(address, stop)).await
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
    fn opentelemetry_variables_turn_traces_off() {
        for (variable, value, is_off) in [
            ("OTEL_SDK_DISABLED", "true", true),
            ("OTEL_SDK_DISABLED", "TRUE", true),
            ("OTEL_SDK_DISABLED", "false", false),
            ("OTEL_SDK_DISABLED", "", false),
            ("OTEL_TRACES_EXPORTER", "none", true),
            ("OTEL_TRACES_EXPORTER", "console", true),
            ("OTEL_TRACES_EXPORTER", "console, otlp", false),
            ("OTEL_TRACES_EXPORTER", "", false),
            ("OTEL_TRACES_SAMPLER", "always_off", true),
            ("OTEL_TRACES_SAMPLER", "always_on", false),
        ] {
            let found = find_trace_opt_out(|name| (name == variable).then(|| value.to_owned()));
            assert_eq!(found, is_off.then_some(variable), "{variable}={value}");
        }
    }

    #[test]
    fn few_files_leave_room_for_the_store() {
        assert_eq!(connections(1024, u64::MAX), 1024);
        assert_eq!(connections(1024, 1536), 1024);
        assert_eq!(connections(1024, 1024), 512);
        assert_eq!(connections(1024, 256), 128);
        assert_eq!(connections(1024, 0), 1);
    }

    #[tokio::test]
    async fn a_port_that_is_taken_is_named() {
        let taken = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = taken.local_addr().unwrap().to_string();
        let error = format!("{:#}", listen(&address).await.unwrap_err());
        assert!(error.contains(&address) && error.contains("--listen"), "{error}");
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
