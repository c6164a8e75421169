//! `quorate join`: services by the lines that their operators printed.

use std::io::{IsTerminal as _, Read as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use clap::Args;
use quorate_client::internal::{list_kept_models, retire_authority};
use quorate_client::joining::{self, JoinedDeployment};
use quorate_client::schema_file::read_text;
use quorate_protocols::wire::Name;
use quorate_runtime::internal::joining::peek_services;
use quorate_runtime::internal::{KeptKind, KeptModel, StoreOwner};
use quorate_runtime::invitations::{InvitationLine, Invited, KnownService, ServiceKind, lines_in};
use quorate_runtime::store::{Store, StoreError, folder};
use quorate_runtime::transport::Transport;
use quorate_service::access::OPERATOR_TOKEN;
use quorate_service::commands::client::{say_waits, service};
use quorate_service::commands::operator_args::{SecretArgument, operator_of};
use quorate_service::commands::serve::parse_name;
use quorate_service::commands::store_args::StoreArgs;
use quorate_service::say;
use quorate_service::warning;
use serde_json::{Value, json};
use zeroize::Zeroizing;

use super::shared::SharedArgs;
use super::store::is_there;

/// Longest text with lines, in bytes.
const MAX_BYTES: u64 = 1 << 20;
/// Time that a starting authority gets to write its operator's token.
const START: Duration = Duration::from_secs(2);

/// Arguments of `quorate join`.
#[derive(Debug, Args)]
pub(super) struct JoinArgs {
    /// Files with invitations from `quorate invite`, or the invitations themselves, which then show in the process list.
    /// The default is standard input.
    #[arg(value_name = "INVITATION")]
    lines: Vec<SecretArgument>,
    /// Store folder of the party, aggregator or authority that joins. It is created if it does not exist.
    #[arg(long, value_name = "DIR")]
    store: PathBuf,
    /// Authority to take off the store's list for good, after the invitations are joined. A party then accepts no job that
    /// names it, and at an aggregator such jobs fail. The command first names the kept models that stop scoring. Can be repeated.
    #[arg(long, value_name = "NAME", value_parser = parse_name)]
    retire: Vec<Name>,
    /// List of the services that the store has joined. Its process can keep running.
    #[arg(long, conflicts_with_all = ["lines", "retire"])]
    list: bool,
    #[command(flatten)]
    store_args: StoreArgs,
    #[command(flatten)]
    shared: SharedArgs,
    /// Maximum time to retry an unreachable service, in seconds.
    #[arg(long, value_name = "SECONDS", default_value_t = 60)]
    retry_timeout: u64,
    /// Output as JSON.
    #[arg(long)]
    json: bool,
}

pub(super) async fn run(args: JoinArgs) -> anyhow::Result<()> {
    if args.list {
        return list(&args).await;
    }
    let is_retiring = !args.retire.is_empty();
    let text = match args.lines.as_slice() {
        [] if is_retiring && std::io::stdin().is_terminal() => Zeroizing::default(),
        [] => from_input()?,
        given => from_arguments(given)?,
    };
    let lines = if is_retiring && text.trim().is_empty() { Vec::new() } else { lines_in(&text)? };
    if let Some(line) = lines.iter().find(|line| args.retire.contains(&line.service().name)) {
        bail!(
            "{} has an invitation here, so it cannot be retired; correct --retire",
            line.service().name
        );
    }
    if lines.is_empty() && !args.shared.is_given() {
        is_there(&args.store)?;
    }
    let mut how = args.store_args.options()?;
    let owner = lines.iter().find_map(|line| match line {
        InvitationLine::Invitation(_, invitation) => Some(match invitation.role {
            Invited::Party => StoreOwner::Party,
            Invited::Aggregator => StoreOwner::Aggregator,
        }),
        _ => None,
    });
    // Only aggregators share a store, whatever the environment says.
    if owner != Some(StoreOwner::Party) {
        how = args.shared.with(how)?;
    } else {
        // A store that gets new keys may be a backup, or have lost its guard.
        how.older = lines.iter().any(
            |line| matches!(line, InvitationLine::Invitation(_, invitation) if invitation.epoch > 0),
        );
    }
    // A backup from before a replacement gets its new keys only once it has retired the lost authority.
    how.older |= is_retiring
        && folder::is_embedded(&args.store)
        && !folder::is_of_aggregator(&args.store).await?;
    let opened = match owner {
        Some(owner) => owner.open(&args.store, &how).await,
        None => Store::open_with(&args.store, &how).await,
    };
    let store = match opened {
        Err(StoreError::Locked(_)) if is_retiring => {
            bail!("{} is in use; stop the party or aggregator first", args.store.display())
        }
        Err(StoreError::Locked(_)) => return tell(&args.store, &lines).await,
        opened => opened?,
    };
    let http = Transport::new(Duration::from_secs(args.retry_timeout))?.telling(say_waits());
    let mut ended_models = Vec::new();
    let joined = async {
        ended_models = warn_of_kept_models(&store, &lines, &args.retire).await?;
        let (joined, mut remaining) = (joining::join(&store, &http, &lines).await?, Vec::new());
        for name in &args.retire {
            remaining = retire_authority(&store, name).await?;
        }
        anyhow::Ok((joined, remaining))
    };
    let joined = joined.await;
    store.close().await;
    let (JoinedDeployment { name, services }, remaining) = joined?;
    if let [only] = remaining.as_slice() {
        warning!(
            "only {only} is left, and private and sealed trees need two authorities; join a successor"
        );
    }
    if args.json {
        let services = to_json(&services);
        say!(
            "{}",
            json!({ "name": name, "services": services, "retired": args.retire, "ended_models": ended_models })
        );
        return Ok(());
    }
    for of in services {
        let who = name.as_ref().map(|name| format!("{name} ")).unwrap_or_default();
        say!("{who}joined {} {} at {}", of.kind.as_str(), of.name, of.url);
    }
    args.retire.iter().for_each(|name| say!("retired authority {name}"));
    Ok(())
}

/// Names and returns the models that stop scoring with the authorities of these `lines`, and without the `retired` ones.
async fn warn_of_kept_models(
    store: &Store,
    lines: &[InvitationLine],
    retired: &[Name],
) -> anyhow::Result<Vec<KeptModel>> {
    let known = joining::services(store).await?;
    let invited = lines
        .iter()
        .map(InvitationLine::service)
        .filter(|service| service.kind == ServiceKind::Authority);
    let added =
        Vec::from_iter(invited.filter(|service| known.iter().all(|one| one.name != service.name)));
    if retired.is_empty() && added.is_empty() {
        return Ok(Vec::new());
    }
    // The store is a party's or an aggregator's, so one list is empty.
    let mut models = list_kept_models(store).await?;
    models.extend(quorate_aggregator::list_kept_models(store).await?);
    models.retain(|model| {
        let lost = model.authorities.iter().find(|authority| retired.contains(authority));
        let foreign = added.iter().find(|service| !model.authorities.contains(&service.name));
        let change = match (lost, foreign.filter(|_| model.kind == KeptKind::Vertical)) {
            (Some(lost), _) => format!("{lost} is retired"),
            (None, Some(foreign)) => format!("{} joins", foreign.name),
            (None, None) => return false,
        };
        warning!("{}", model.warn_of(&change));
        true
    });
    Ok(models)
}

fn to_json(services: &[KnownService]) -> Value {
    services.iter().map(|of| json!({ "kind": of.kind, "name": of.name, "url": of.url })).collect()
}

async fn list(args: &JoinArgs) -> anyhow::Result<()> {
    let services = if args.shared.is_given() {
        let store =
            Store::open_with(&args.store, &args.shared.with(args.store_args.options()?)?).await?;
        joining::services(&store).await?
    } else {
        is_there(&args.store)?;
        peek_services(&args.store).await?
    };
    match args.json {
        true => say!("{}", json!({ "services": to_json(&services) })),
        false => {
            services.iter().for_each(|of| say!("{} {} at {}", of.kind.as_str(), of.name, of.url))
        }
    }
    Ok(())
}

/// Joins the arguments, with the content of each that names a file.
fn from_arguments(arguments: &[SecretArgument]) -> anyhow::Result<Zeroizing<String>> {
    let mut text = Zeroizing::new(String::new());
    for argument in arguments {
        let file = Path::new(&**argument);
        // Any other argument may be a secret, so no message may quote it.
        if file.exists() || argument.ends_with(".invite") {
            let reading = || format!("cannot read an invitation from {}", file.display());
            let content = Zeroizing::new(read_text(file).with_context(reading)?);
            lines_in(&content).with_context(reading)?;
            text.push_str(&content);
        } else {
            text.push_str(argument);
        }
        text.push('\n');
    }
    Ok(text)
}

pub(super) fn from_input() -> anyhow::Result<Zeroizing<String>> {
    let input = std::io::stdin();
    if input.is_terminal() {
        eprintln!("Paste the invitations, then press Enter and Ctrl-D.");
    }
    let mut text = Zeroizing::new(String::new());
    let read = input.lock().take(MAX_BYTES).read_to_string(&mut text);
    read.context("cannot read text from standard input")?;
    Ok(text)
}

/// Tells a running authority where the aggregator is.
async fn tell(store: &Path, lines: &[InvitationLine]) -> anyhow::Result<()> {
    let busy = || {
        format!(
            "{} is in use; stop the party or aggregator, run this command again, and then restart it",
            store.display()
        )
    };
    // A party never has this file.
    let token = store.join(OPERATOR_TOKEN);
    if !token.exists() {
        tokio::time::sleep(START).await;
        ensure!(token.exists(), busy());
    }
    let Ok(operator) = operator_of(store) else { bail!(busy()) };
    let authority = operator.service();
    if authority.kind != ServiceKind::Authority {
        bail!(busy());
    }
    let running = service(&authority.url)?;
    running.connections().follow(&operator)?;
    for line in lines {
        let InvitationLine::Address(of) = line else {
            bail!(
                "an authority can join only the aggregator; use the invitation that `quorate invite` prints there"
            )
        };
        let text = line.to_text();
        running.post_only("/v1/services", text.as_bytes().to_vec()).await?;
        say!("{} joined {} {} at {}", authority.name, of.kind.as_str(), of.name, of.url);
    }
    Ok(())
}
