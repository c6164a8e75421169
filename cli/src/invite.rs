//! `quorate invite`: lines by which parties and the aggregator join.

use std::collections::BTreeSet;
use std::fs::{self, DirBuilder, File};
use std::io::{self, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail, ensure};
use clap::Args;
use quorate_client::api::{NewInvitation, NewLine};
use quorate_protocols::wire::Name;
use quorate_runtime::invitations::{Invited, ServiceKind};
use quorate_service::commands::operator_args::Operator;
use quorate_service::commands::serve::parse_name;
use serde_json::json;

use super::output_file::close_standard_output;

/// The aggregator as a recipient, in the name of a file.
const AGGREGATOR: &str = "aggregator";

/// Arguments of `quorate invite`.
#[derive(Debug, Args)]
pub(super) struct InviteArgs {
    /// Parties to invite to this authority. Omit them at an aggregator, which prints one invitation for everybody.
    #[arg(value_name = "NAME", value_parser = parse_name)]
    names: Vec<Name>,
    /// Output folder, which gets one file for each recipient. Send each file directly to its recipient, and never
    /// through the aggregator's operator.
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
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
    #[arg(long, conflicts_with_all = ["names", "organisation"])]
    all: bool,
    /// Invitation for the aggregator. Once it is used, the authority accepts no other aggregator.
    #[arg(long, conflicts_with_all = ["organisation", "all", "replace"])]
    aggregator: bool,
    /// Output as JSON.
    #[arg(long)]
    json: bool,
}

pub(super) async fn run(args: InviteArgs) -> anyhow::Result<()> {
    let (service, known) = args.operator.service()?;
    let named = !args.names.is_empty() || args.all || args.aggregator;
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
    let recipients = list_recipients(&args)?;
    if let Some(folder) = &args.out {
        let made = DirBuilder::new().recursive(true).mode(0o700).create(folder);
        made.with_context(|| format!("cannot create {}", folder.display()))?;
    }
    if args.out.is_none() && known.kind == ServiceKind::Authority {
        close_standard_output()?;
    }
    let mut results = Vec::new();
    for (role, name) in recipients {
        let (organisation, days, replace) = (args.organisation.clone(), args.days, args.replace);
        let asked = NewInvitation { role, name, organisation, days, replace };
        let lines: Vec<NewLine> =
            service.post("/v1/invitations", serde_json::to_vec(&asked)?).await?;
        for new in lines {
            let Some(folder) = &args.out else {
                let name = new.name.as_ref().filter(|_| args.all).map(|name| format!("{name}  "));
                results.push((name.unwrap_or_default() + &new.line, json!(new)));
                continue;
            };
            let recipient = match (role, &new.name) {
                _ if known.kind == ServiceKind::Aggregator => "everybody",
                (Invited::Party, Some(name)) => name.as_str(),
                _ => AGGREGATOR,
            };
            let file = folder.join(format!("{}-to-{recipient}.invite", known.name));
            write_secret(&file, &new.line)
                .with_context(|| format!("cannot write {}", file.display()))?;
            let file = file.display().to_string();
            results.push((file.clone(), json!({ "name": new.name, "file": file })));
        }
    }
    let (texts, objects): (Vec<_>, Vec<_>) = results.into_iter().unzip();
    if args.json {
        writeln!(io::stdout(), "{}", json!(objects))?;
        return Ok(());
    }
    ensure!(!texts.is_empty(), "no party is enrolled at {}", known.name);
    // This may be the only copy, so a closed pipe is an error.
    writeln!(io::stdout(), "{}", texts.join("\n"))?;
    Ok(())
}

/// Returns the role and name of each request to the service.
fn list_recipients(args: &InviteArgs) -> anyhow::Result<Vec<(Invited, Option<Name>)>> {
    let names: BTreeSet<&Name> = args.names.iter().collect();
    ensure!(
        !args.aggregator || names.iter().all(|name| name.as_str() != AGGREGATOR),
        "the party {AGGREGATOR} and the aggregator would get the same file; invite them separately"
    );
    let mut recipients: Vec<_> =
        names.into_iter().map(|name| (Invited::Party, Some(name.clone()))).collect();
    if args.aggregator {
        recipients.insert(0, (Invited::Aggregator, None));
    } else if recipients.is_empty() {
        recipients.push((Invited::Party, None));
    }
    // One text with all invitations would be forwarded as a whole.
    ensure!(
        recipients.len() == 1 || args.out.is_some(),
        "each recipient may see only its own invitation; add --out DIR to get one file for each"
    );
    Ok(recipients)
}

/// Replaces a file by one that only its owner can read.
fn write_secret(file: &Path, line: &str) -> io::Result<()> {
    // If the old file stays, the next call reports it.
    let _ = fs::remove_file(file);
    writeln!(File::options().write(true).create_new(true).mode(0o600).open(file)?, "{line}")
}
