//! Implements `quorate party decide`.

use std::path::PathBuf;

use anyhow::bail;
use clap::Args;
use quorate_client::PolicyChange;
use quorate_client::internal::{
    Decision, describe_policy, find_default_budget, peek_default_budget,
};
use quorate_client::keys::party_of;
use quorate_client::table::DateOrder;
use quorate_protocols::job::Protection;
use quorate_protocols::policy::DEFAULT_EPSILON;
use quorate_runtime::internal::{StoreOwner, inspect_store};
use quorate_runtime::store::{StoreError, folder};
use quorate_service::commands::messages::{MessageLevel, tell};
use quorate_service::commands::store_args::StoreArgs;
use quorate_service::say;
use serde_json::json;

#[derive(Debug, Args)]
pub(super) struct DecideArgs {
    /// Store folder of the party.
    #[arg(long, value_name = "DIR")]
    store: PathBuf,
    /// Schema file of this party. Every job over the table must keep to its target, classes and columns.
    #[arg(long, value_name = "FILE.toml")]
    schema: Option<PathBuf>,
    /// Budget: the most epsilon that all jobs together spend on a row. The default is 4. Private jobs need no consent, and
    /// hold against all other parties together.
    #[arg(long, value_name = "EPSILON")]
    private: Option<f64>,
    /// Consent to jobs whose parties share the noise. Their epsilon holds only if few members collude.
    #[arg(long)]
    shared_noise: bool,
    /// Consent to sealed trees, from which a member can rebuild frauds. It needs the schema.
    #[arg(long)]
    sealed: bool,
    /// Consent to jobs without noise, whose results can show single rows. For jobs over the table, it needs the schema.
    #[arg(long)]
    exact: bool,
    /// Consent to sums and averages of vectors, whose total the others see.
    #[arg(long)]
    vectors: bool,
    /// Consent to vertical jobs. The label holder sees scores, which can be nearly a column.
    #[arg(long)]
    vertical: bool,
    /// Consent to payments jobs. The network can learn the flag of an account that it asks about.
    #[arg(long)]
    payments: bool,
    /// Maximum number of sealed trainings that a row is in. The default is 10.
    #[arg(long, value_name = "N")]
    trainings: Option<u32>,
    /// Column of the table with the date or month in which each row arose. Each month then has its own budget.
    /// Without it, all rows share one. Once a job has paid by this column, it cannot change.
    #[arg(long, value_name = "COLUMN", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    date: Option<String>,
    /// Order of ambiguous dates such as 01/02/2026 in that column: day-first or month-first. The default is the schema's `dates`.
    #[arg(long, value_name = "ORDER")]
    dates: Option<DateOrder>,
    /// Number of months that a job counts and charges, up to the month that names its data set. The
    /// default is 1.
    #[arg(long, value_name = "MONTHS")]
    window: Option<u8>,
    /// Return to the default policy.
    #[arg(long)]
    withdraw: bool,
    /// Consent to every job, without a budget. INSECURE: nothing protects the rows. For invented data only.
    #[arg(long)]
    insecure_any_job: bool,
    /// Output as JSON.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    store_args: StoreArgs,
}

impl DecideArgs {
    fn to_change(&self) -> PolicyChange {
        let flags = [
            (self.shared_noise, Protection::SharedNoise),
            (self.sealed, Protection::Sealed),
            (self.exact, Protection::Exact),
            (self.vectors, Protection::Vectors),
            (self.vertical, Protection::Vertical),
            (self.payments, Protection::Payments),
        ];
        let consents =
            flags.into_iter().filter_map(|(is_given, protection)| is_given.then_some(protection));
        PolicyChange {
            private: self.private,
            consents: consents.collect(),
            schema: self.schema.clone(),
            trainings: self.trainings,
            date: self.date.clone(),
            dates: self.dates,
            window: self.window,
            withdraw: self.withdraw,
            insecure_any_job: self.insecure_any_job,
        }
    }
}

pub(super) async fn run(args: DecideArgs) -> anyhow::Result<()> {
    let change = args.to_change();
    if change == PolicyChange::default() || change.withdraw {
        super::super::store::is_there(&args.store)?;
    }
    let before = Decision::peek(&args.store).await?;
    let budget = read_default_budget(&args).await?;
    // A script can repeat its command while the party runs.
    let decision = match change.amend(before.as_ref(), budget)? {
        after if after == before => before,
        _ => replace(&args, &change).await?,
    };
    let text = describe_policy(decision.as_ref(), budget)?;
    match args.json {
        true => say!("{}", json!({ "decision": decision, "text": text })),
        false => say!("{text}"),
    }
    Ok(())
}

async fn read_default_budget(args: &DecideArgs) -> anyhow::Result<f64> {
    if !folder::is_embedded(&args.store) {
        return Ok(DEFAULT_EPSILON);
    }
    if let Some(budget) = peek_default_budget(&args.store).await {
        return Ok(budget);
    }
    let store = inspect_store(&args.store, &args.store_args.options_to_read()?).await?;
    let budget = find_default_budget(&store).await;
    store.close().await;
    Ok(budget?)
}

async fn replace(args: &DecideArgs, change: &PolicyChange) -> anyhow::Result<Option<Decision>> {
    let (dir, shown) = (&args.store, args.store.display());
    let how = match folder::is_embedded(dir) {
        true => args.store_args.options_as_stored(dir).await?,
        false => args.store_args.options()?,
    };
    let store = match StoreOwner::Party.open(dir, &how).await {
        Err(StoreError::Locked(_)) => bail!("{shown} is in use; stop the party first"),
        opened => opened?,
    };
    let decision = change.apply(&store).await?;
    if party_of(&store).await?.is_none() {
        let text =
            format!("no party has used {shown} yet; check that --store names the right folder");
        tell(MessageLevel::Warning, text);
    }
    store.close().await;
    Ok(decision)
}
