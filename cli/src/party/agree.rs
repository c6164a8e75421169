//! `quorate party agree`: the owner's consent to results that show this party's own figures.

use std::path::PathBuf;

use anyhow::Context as _;
use clap::Args;
use quorate_client::party::{Party, PartyEvent};
use quorate_protocols::wire::Name;
use quorate_service::commands::store_args::StoreArgs;
use quorate_service::say;

use super::connecting::{ServiceFlags, services};

/// Arguments of `quorate party agree`.
#[derive(Debug, Args)]
pub(super) struct AgreeArgs {
    /// Store folder of the party.
    #[arg(long, value_name = "DIR")]
    store: PathBuf,
    /// Data set that the consent applies to, if the store serves several.
    #[arg(long, value_name = "NAME")]
    data_set: Option<String>,
    /// Withdrawal of the consent. Results that were already released remain available.
    #[arg(long)]
    withdraw: bool,
    /// Name of the party. The default is the name in its invitations.
    #[arg(long)]
    name: Option<String>,
    /// Address of the aggregator. The default is the aggregator that the party has joined.
    #[arg(long, value_name = "URL")]
    aggregator: Option<String>,
    /// Address of an authority. Give it 1 to 4 times. The default is the authorities that the party has joined.
    #[arg(long = "authority", value_name = "URL")]
    authorities: Vec<String>,
    #[command(flatten)]
    store_args: StoreArgs,
}

/// Sends the decision to every authority.
pub(super) async fn run(args: &AgreeArgs) -> anyhow::Result<()> {
    let how = args.store_args.options_as_stored(&args.store).await?;
    let place = ServiceFlags {
        name: args.name.as_deref(),
        aggregator: args.aggregator.clone(),
        authorities: &args.authorities,
        store: &args.store,
    };
    let mut config = services(place, &how).await?;
    config.data_set = args.data_set.as_deref().map(Name::new).transpose()?;
    let config = config.on_event(|event| {
        if let PartyEvent::Waiting { why } = event {
            eprintln!("waiting, so the earlier decision still holds: {why}");
        }
    });
    let failed =
        "the earlier decision may still hold; repeat this command once all services answer";
    let party = Party::connect_with(config, &how).await.context(failed)?;
    party.decide_seen_alone(!args.withdraw).await.context(failed)?;
    if args.withdraw {
        say!(
            "the authorities will release no further result that would reveal this party's own figures"
        );
    } else {
        say!(
            "the authorities may now release results over the same tables without this party; anybody who \
             subtracts them from earlier results learns this party's figures"
        );
    }
    Ok(())
}
