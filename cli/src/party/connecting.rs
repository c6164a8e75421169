//! Opens a party's store, and meets its services.

use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;
use quorate_client::internal::{PartySettings, Remark};
use quorate_client::party::{Party, PartyConfig};
use quorate_protocols::wire::Name;
use quorate_runtime::store::StoreOptions;
use quorate_service::commands::messages::{is_json, tell_parent};
use quorate_service::commands::operator_args::AGGREGATOR;

use super::flags::Participation;
use super::{health, lines};

/// Where a party's services are, as far as flags say so.
pub(super) struct ServiceFlags<'a> {
    pub(super) name: Option<&'a str>,
    pub(super) aggregator: Option<String>,
    pub(super) authorities: &'a [String],
    pub(super) store: &'a Path,
}

/// Who the party is and whom it deals with: as the arguments say, and else as it joined.
pub(super) async fn services(
    place: ServiceFlags<'_>,
    how: &StoreOptions,
) -> anyhow::Result<PartyConfig> {
    let ServiceFlags { name, aggregator, authorities, store } = place;
    let set = std::env::var("QUORATE_AGGREGATOR").ok().filter(|url| !url.is_empty());
    let aggregator = aggregator.or(set);
    let known = name.filter(|_| !authorities.is_empty());
    let mut config = match (known, &aggregator) {
        (Some(name), Some(url)) => PartyConfig::new(name, url, store)?,
        _ => match (PartyConfig::joined(store, how).await, known) {
            (Ok(joined), _) => joined,
            (Err(_), Some(name)) => PartyConfig::new(name, AGGREGATOR, store)?,
            (Err(error), None) => return Err(error).context("without --name and --authority"),
        },
    };
    if let Some(name) = name {
        config.name = Name::new(name)?;
    }
    if let Some(aggregator) = aggregator {
        config.aggregator = aggregator;
    }
    if !authorities.is_empty() {
        config.authorities = authorities.to_vec();
    }
    Ok(config)
}

/// Opens the party's store, meets the services, and applies the owner's rules.
pub(super) async fn connect(args: &Participation) -> anyhow::Result<Party> {
    let how = args.store_args.options()?;
    let place = ServiceFlags {
        name: args.name.as_deref(),
        aggregator: args.aggregator.clone(),
        authorities: &args.authorities,
        store: &args.store,
    };
    let config = services(place, &how).await?;
    if let Some(port) = args.health_port {
        health::serve(port).await?;
    }
    let print = if args.json { lines::print_json } else { lines::print_line };
    let has_health = args.health_port.is_some();
    let mut config = config.on_event(move |event| {
        if has_health {
            health::record(event);
        }
        lines::record_wait(event);
        print(event);
    });
    config.tenant = args.tenant.as_deref().map(Name::new).transpose()?;
    config.noise_seed = args.insecure_noise_seed.map(|seed| seed.0);
    config.replayable = args.insecure_replay.is_some();
    config.patience = Duration::from_secs(args.retry_timeout);
    // `quorate train` groups the warnings of its parties by their kinds.
    let remarks = is_json().then_some::<fn(&Remark)>(tell_parent);
    let settings =
        PartySettings { services: config, store: how, rules: args.rules.clone(), remarks };
    settings.connect().await.context("cannot connect")
}
