//! `quorate invite`: lines by which parties and the aggregator join.

use anyhow::bail;
use clap::Args;
use quorate_client::api::{NewInvitation, NewLine};
use quorate_protocols::wire::Name;
use quorate_runtime::invitations::{Invited, ServiceKind};
use quorate_service::commands::operator_args::Operator;
use quorate_service::commands::serve::parse_name;
use quorate_service::say;

use super::switched::{is_open, say_switched};

/// Arguments of `quorate invite`.
#[derive(Debug, Args)]
pub(super) struct InviteArgs {
    /// Name of the party to invite to this authority. Omit it at an aggregator, which prints one invitation for
    /// everybody.
    #[arg(value_parser = parse_name)]
    name: Option<Name>,
    #[command(flatten)]
    operator: Operator,
    /// Organisation that runs the party. An organisation counts once, however many parties it runs. The default is the
    /// party's name.
    #[arg(long, value_name = "NAME", value_parser = parse_name)]
    organisation: Option<Name>,
    /// Lifetime of the invitation, in days.
    #[arg(long, default_value_t = 7)]
    days: u32,
    /// Permission to replace the party's keys, for a party that has lost its store.
    #[arg(long)]
    replace: bool,
    /// One invitation for each enrolled party, for example after a service has moved to another address.
    #[arg(long, conflicts_with_all = ["name", "organisation"])]
    all: bool,
    /// Invitation for the aggregator. Once it is used, the authority accepts no other aggregator.
    #[arg(long, conflicts_with_all = ["name", "organisation", "all", "replace"])]
    aggregator: bool,
    /// Output as JSON.
    #[arg(long)]
    json: bool,
}

pub(super) async fn run(args: InviteArgs) -> anyhow::Result<()> {
    let (service, known) = args.operator.service()?;
    let named = args.name.is_some() || args.all || args.aggregator;
    match known.kind {
        ServiceKind::Authority if !named => bail!(
            "specify whom to invite: `quorate invite NAME` for a party, --aggregator, or --all for all enrolled \
             parties"
        ),
        ServiceKind::Aggregator if named => {
            bail!("this service is the aggregator; only authorities invite parties and aggregators")
        }
        _ => {}
    }
    let role = if args.aggregator { Invited::Aggregator } else { Invited::Party };
    let asked = NewInvitation {
        role,
        name: args.name,
        organisation: args.organisation,
        days: args.days,
        replace: args.replace,
    };
    let was_open = is_open(&known).await;
    let lines: Vec<NewLine> = service.post("/v1/invitations", serde_json::to_vec(&asked)?).await?;
    if was_open {
        say_switched(&service, &known, (args.operator.folder(), false)).await;
    }
    if args.json {
        say!("{}", serde_json::to_string(&lines)?);
        return Ok(());
    }
    if lines.is_empty() {
        bail!("no party is enrolled at {}", known.name);
    }
    for NewLine { name, line } in lines {
        match name.filter(|_| args.all) {
            Some(name) => say!("{name}  {line}"),
            None => say!("{line}"),
        }
    }
    Ok(())
}
