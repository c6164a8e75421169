//! Implements `quorate party decide`.

use std::path::PathBuf;

use anyhow::{Context as _, bail, ensure};
use clap::Args;
use quorate_client::internal::{DEFAULT_TRAININGS, Decision, Level, MonthlyBudgets, name_month};
use quorate_client::keys::party_of;
use quorate_client::schema_file::{SchemaDocument, read_text};
use quorate_client::table::DateOrder;
use quorate_crypto::dp::account::{epsilon_zcdp, rho_of_sigma, sigma_for_zcdp};
use quorate_crypto::merkle::hash_parts;
use quorate_protocols::policy::{MOST_EPSILON, OWNER_DELTA};
use quorate_runtime::clock::now_ms;
use quorate_runtime::internal::StoreOwner;
use quorate_runtime::store::{StoreError, folder};
use quorate_service::commands::messages::{MessageLevel, tell};
use quorate_service::commands::store_args::StoreArgs;
use quorate_service::say;
use serde_json::json;

/// Columns that the description names.
const MOST_NAMED: usize = 8;

#[derive(Debug, Args)]
pub(super) struct DecideArgs {
    /// Store folder of the party.
    #[arg(long, value_name = "DIR")]
    store: PathBuf,
    /// Schema file of this party. Every job must keep to its target, classes and columns.
    #[arg(long, value_name = "FILE.toml")]
    schema: Option<PathBuf>,
    /// Level sealed: only sealed trees, and jobs with noise up to epsilon 10, may read the rows.
    #[arg(long, conflicts_with = "private")]
    sealed: bool,
    /// Level private: only jobs with noise may read the rows, up to this total epsilon for each
    /// row. It holds against all other parties together.
    #[arg(long, value_name = "EPSILON")]
    private: Option<f64>,
    /// Maximum number of sealed trainings that a row is in. The default is 10.
    #[arg(long, value_name = "N", conflicts_with = "private")]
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
    #[arg(long, value_name = "MONTHS", value_parser = clap::value_parser!(u8).range(1..=60))]
    window: Option<u8>,
    /// Withdrawal of the policy. Only the flags of each run then protect the rows.
    #[arg(long)]
    #[arg(conflicts_with_all = ["schema", "sealed", "private", "trainings", "date", "dates", "window"])]
    withdraw: bool,
    /// Output as JSON.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    store_args: StoreArgs,
}

impl DecideArgs {
    const fn changes_months(&self) -> bool {
        self.date.is_some() || self.dates.is_some() || self.window.is_some()
    }

    const fn changes_decision(&self) -> bool {
        let has_level = self.sealed || self.private.is_some() || self.trainings.is_some();
        has_level || self.schema.is_some() || self.changes_months()
    }

    fn choose_level(&self, before: Option<Level>) -> anyhow::Result<Level> {
        Ok(match (self.private, before) {
            (Some(epsilon), _) => {
                ensure!(
                    epsilon > 0.0 && epsilon <= MOST_EPSILON,
                    "--private is {epsilon}; it must be above 0 and at most {MOST_EPSILON}, beyond \
                     which noise hides almost nothing"
                );
                Level::Private { epsilon }
            }
            (None, Some(Level::Sealed { trainings })) => {
                Level::Sealed { trainings: self.trainings.unwrap_or(trainings) }
            }
            _ if self.sealed => {
                Level::Sealed { trainings: self.trainings.unwrap_or(DEFAULT_TRAININGS) }
            }
            (None, Some(private)) if self.trainings.is_none() => private,
            _ => bail!("the level is missing; add --sealed, or --private with an epsilon"),
        })
    }

    fn choose_months(
        &self,
        before: Option<&MonthlyBudgets>,
        declared: Option<DateOrder>,
    ) -> anyhow::Result<Option<MonthlyBudgets>> {
        if !self.changes_months() {
            return Ok(before.cloned());
        }
        let column = self.date.as_ref().or(before.map(|own| &own.column));
        Ok(Some(MonthlyBudgets {
            column: column.context("--window and --dates need a column; add --date")?.clone(),
            order: self.dates.or(before.map_or(declared, |own| own.order)),
            window: self.window.or(before.map(|own| own.window)).unwrap_or(1),
            since: before.map_or_else(|| name_month(now_ms()), |own| own.since.clone()),
        }))
    }

    /// Returns the decision that these flags make of the one `before`.
    fn amend(&self, before: Option<&Decision>) -> anyhow::Result<Decision> {
        let schema = match (&self.schema, before) {
            (Some(file), _) => {
                SchemaDocument::read(file)?.file.to_schema()?;
                read_text(file)?
            }
            (None, Some(before)) => before.schema.clone(),
            (None, None) => bail!("the schema is missing; add --schema with this party's file"),
        };
        let level = self.choose_level(before.map(|own| own.level))?;
        let declared = SchemaDocument::parse(&schema, "the schema")?.formats.dates;
        let months = self.choose_months(before.and_then(|own| own.months.as_ref()), declared)?;
        if let (Level::Sealed { trainings }, Some(MonthlyBudgets { window, .. })) = (level, &months)
        {
            ensure!(
                u32::from(*window) <= trainings,
                "a window of {window} months puts each row in {window} monthly trainings, but the \
                 limit is {trainings}; shorten --window, or raise --trainings"
            );
        }
        Ok(Decision { level, schema, months })
    }
}

pub(super) async fn run(args: DecideArgs) -> anyhow::Result<()> {
    let dir = &args.store;
    let mut decision = Decision::peek(dir).await?;
    if !args.changes_decision() {
        super::super::store::is_there(dir)?;
    }
    if args.withdraw || args.changes_decision() {
        let before = decision;
        decision = (!args.withdraw).then(|| args.amend(before.as_ref())).transpose()?;
        if decision != before {
            replace(&args, before.as_ref(), decision.as_mut()).await?;
        }
    }
    let text = match &decision {
        Some(decision) => describe(decision)?,
        None => "The store has no decision, so only the flags of each run protect its rows.".into(),
    };
    match args.json {
        true => say!("{}", json!({ "decision": decision, "text": text })),
        false => say!("{text}"),
    }
    Ok(())
}

async fn replace(
    args: &DecideArgs,
    before: Option<&Decision>,
    after: Option<&mut Decision>,
) -> anyhow::Result<()> {
    let (dir, shown) = (&args.store, args.store.display());
    let how = match folder::is_embedded(dir) {
        true => args.store_args.options_as_stored(dir).await?,
        false => args.store_args.options()?,
    };
    let store = match StoreOwner::Party.open(dir, &how).await {
        Err(StoreError::Locked(_)) => bail!("{shown} is in use; stop the party first"),
        opened => opened?,
    };
    ensure!(Decision::peek(dir).await?.as_ref() == before, "the decision has changed; run again");
    let summary = |after: Option<&_>| format!("from {} to {}", summarise(before), summarise(after));
    Decision::replace(&store, after, summary).await?;
    if party_of(&store).await?.is_none() {
        let text =
            format!("no party has used {shown} yet; check that --store names the right folder");
        tell(MessageLevel::Warning, text);
    }
    store.close().await;
    Ok(())
}

/// Returns a decision in one line, for the audit log.
fn summarise(decision: Option<&Decision>) -> String {
    let Some(Decision { level, schema, months }) = decision else { return "none".to_owned() };
    let hash = hash_parts("quorate/decided-schema/1", &[schema.as_bytes()]).to_string();
    json!({ "level": level, "schema": hash.get(..12), "months": months }).to_string()
}

/// Returns the epsilon of so many times the rho of `epsilon`.
fn scale_epsilon(epsilon: f64, factor: f64) -> f64 {
    epsilon_zcdp(factor * rho_of_sigma(sigma_for_zcdp(epsilon, 1, OWNER_DELTA)), OWNER_DELTA)
}

/// Returns a decision in plain words.
fn describe(decision: &Decision) -> anyhow::Result<String> {
    let (document, epsilon) = (decision.parse_schema()?, decision.level.epsilon());
    let (schema, _) = document.file.to_schema()?;
    let mut names = Vec::from_iter(schema.columns.iter().map(|column| column.name.clone()));
    if let more @ 1.. = names.len().saturating_sub(MOST_NAMED) {
        names.splice(MOST_NAMED.., [format!("and {more} more")]);
    }
    let unit = if document.find_customer().is_some() { "customer" } else { "row" };
    let mut lines = vec![match decision.level {
        Level::Sealed { trainings } => format!(
            "Level: sealed. A row is in at most {trainings} sealed trainings, and jobs with noise \
             spend at most epsilon {epsilon} on a {unit}. Sealed trees hide the sums from each \
             server, but another member can test a known row and rebuild repeated ones. Only \
             --private protects against other members."
        ),
        Level::Private { .. } => format!(
            "Level: private. Only jobs with noise read the rows. Together they spend at most \
             epsilon {epsilon} on a {unit}, even against all other parties."
        ),
    }];
    lines.push(format!("Schema: jobs may predict {} from {}.", schema.target, names.join(", ")));
    lines.push(match &decision.months {
        None => "Budgets: all rows share one, also those of later months. To give each month its \
                 own, add --date."
            .to_owned(),
        Some(MonthlyBudgets { column, window, .. }) => {
            let each = scale_epsilon(epsilon, 1.0 / f64::from(*window));
            format!(
                "Budgets: each month of the column {column} has its own. A job counts {window} of \
                 them, up to the month that names its data set, so one job a month may spend \
                 epsilon {}.",
                (each * 100.0 + 1e-6).floor() / 100.0
            )
        }
    });
    lines.push(match (document.find_customer(), &decision.months) {
        (None, _) => {
            "Customers: epsilon covers one row, so a customer with k rows gets at least k \
                      times as much. To cover all of them, name `customer` in the schema."
                .to_owned()
        }
        (Some(column), None) => {
            format!("Customers: epsilon covers all rows with the same {column} at this party.")
        }
        (Some(column), Some(_)) => format!(
            "Customers: all rows with the same {column} at this party pay the budget of each month \
             in which they have one. For twelve months, that is at most epsilon {:.1}.",
            (scale_epsilon(epsilon, 12.0) * 10.0).ceil() / 10.0
        ),
    });
    Ok(lines.join("\n"))
}
