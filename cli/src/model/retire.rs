//! `quorate model retire`: ends the life of a payments forest.

use std::time::Duration;

use anyhow::bail;
use clap::Args;
use quorate_authority::recovery::is_of_authority;
use quorate_client::internal::announce_retirement;
use quorate_protocols::wire::Name;
use quorate_runtime::internal::StoredForest;
use quorate_runtime::store::Store;
use quorate_runtime::transport::Transport;
use quorate_service::commands::client::say_waits;
use quorate_service::commands::operator_args::Operator;
use quorate_service::commands::store_args::StoreArgs;
use quorate_service::say;
use quorate_service::warning;
use serde_json::json;

use crate::job_ids::{beginning_of_id, short};
use crate::key::open;

/// How long a bank waits for the authority. The command can be repeated.
const PATIENCE: Duration = Duration::from_secs(3);

/// Retire a payments forest, so that it scores no further payment.
///
/// A stopped party passes its own --store, and erases its counts; the network also erases the model. A bank then tells the
/// authority, which releases no further score; if that fails, repeat the command. The operator of the training's first authority
/// passes its --store or a --token. In a running job with a key holder, the other banks answer until it ends.
#[derive(Debug, Args)]
pub(crate) struct RetireArgs {
    /// Id of the forest's training, or the prefix that `quorate job list` shows.
    #[arg(value_parser = beginning_of_id)]
    job: String,
    #[command(flatten)]
    operator: Operator,
    #[command(flatten)]
    store_args: StoreArgs,
    /// Output as JSON.
    #[arg(long)]
    json: bool,
}

pub(super) async fn run(args: &RetireArgs) -> anyhow::Result<()> {
    let job = &args.job;
    let has_ended = match args.operator.folder() {
        Some(folder) if !is_of_authority(folder).await? => {
            let (store, name) = open(folder.to_owned(), &args.store_args).await?;
            let has_ended = retire_at_party(&store, &name, job).await;
            store.close().await;
            has_ended?
        }
        _ => {
            args.operator.authority()?.delete_only(&format!("/v1/forests/{job}")).await?;
            true
        }
    };
    if args.json {
        say!("{}", json!({ "retired": job, "scoring_ended": has_ended }));
    } else if has_ended {
        say!("the forest {job} is retired, and scores no further payment");
    } else {
        say!("the forest {job} is erased here, and this bank answers no further query");
    }
    Ok(())
}

/// Erases a party's part of a forest, and returns whether nobody can score with it any more.
async fn retire_at_party(store: &Store, name: &Name, job: &str) -> anyhow::Result<bool> {
    let Ok([forest]) = <[_; 1]>::try_from(StoredForest::list(store, job).await?) else {
        let all = StoredForest::list(store, "").await?;
        let all = Vec::from_iter(all.iter().map(|one| short(&one.ledger.training().into())));
        bail!("{job} does not name one forest of {name}, which has trained [{}]", all.join(", "));
    };
    let ledger = forest.ledger.clone();
    store.commit(forest.retire(name.as_str())).await?;
    store.compact().await?;
    if !ledger.has_bank(name) {
        return Ok(true);
    }
    let http = Transport::new(PATIENCE)?.telling(say_waits());
    let announced = announce_retirement(store, &http, name, &ledger).await;
    if let Err(error) = &announced {
        warning!(
            "the authority has not confirmed the retirement, so payments between other banks can still get a \
             score; repeat this command later: {error}"
        );
    }
    Ok(announced.is_ok())
}
