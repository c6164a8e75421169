//! Implements an owner's change of a store's policy, for the program, Python and Rust.

use std::collections::BTreeSet;
use std::path::PathBuf;

use anyhow::{Context as _, bail, ensure};
use quorate_crypto::merkle::hash_parts;
use quorate_protocols::job::Protection;
use quorate_protocols::policy::MOST_EPSILON;
use quorate_runtime::clock::now_ms;
use serde::Deserialize;
use serde_json::json;

use super::upgrade::{find_default_budget, upgrade_policy};
use super::{DEFAULT_TRAININGS, Decision, MonthlyBudgets, name_month};
use crate::schema_file::{SchemaDocument, read_text};
use crate::store::Store;
use crate::table::DateOrder;

/// A change of a store's policy, as by `quorate party decide`. Settings that it omits stay as they are.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct PolicyChange {
    /// The most epsilon that all jobs together spend on a row.
    pub private: Option<f64>,
    /// The weaker protections to which the owner consents. They replace the stored ones if there are any, or if `private` is set.
    pub consents: BTreeSet<Protection>,
    /// The schema file to which every job over the table must keep. Sealed and exact jobs over tables need one.
    pub schema: Option<PathBuf>,
    /// The most sealed trainings of a row.
    pub trainings: Option<u32>,
    /// The column that dates a row. Each month then has its own budget.
    pub date: Option<String>,
    /// The order of day and month in that column's ambiguous dates.
    pub dates: Option<DateOrder>,
    /// The months that a job counts and charges.
    pub window: Option<u8>,
    /// Whether the store returns to the default policy.
    pub withdraw: bool,
    /// Whether the store allows every job, without a budget. This protects nothing, and is for invented data.
    pub insecure_any_job: bool,
}

impl PolicyChange {
    /// Implements [`PolicyChange::apply`].
    pub(crate) async fn write(
        &self,
        store: &Store,
        has_sealed_trainings: bool,
    ) -> anyhow::Result<Option<Decision>> {
        upgrade_policy(store).await?;
        let before = Decision::load(store).await?;
        let mut after = self.amend(before.as_ref(), find_default_budget(store).await?)?;
        if after != before {
            let summary = |after: Option<&_>| {
                format!("from {} to {}", summarise(before.as_ref()), summarise(after))
            };
            Decision::replace(store, after.as_mut(), has_sealed_trainings, summary).await?;
        }
        Ok(after)
    }

    /// Returns the policy that this change makes of the one `before`.
    ///
    /// # Errors
    /// If the settings contradict each other.
    #[doc(hidden)]
    pub fn amend(
        &self,
        before: Option<&Decision>,
        budget: f64,
    ) -> anyhow::Result<Option<Decision>> {
        if *self == Self::default() {
            return Ok(before.cloned());
        }
        if self.withdraw || self.insecure_any_job {
            let alone = Self {
                withdraw: self.withdraw,
                insecure_any_job: !self.withdraw,
                ..Self::default()
            };
            ensure!(*self == alone, "--withdraw and --insecure-any-job take no other setting");
            return Ok(self.insecure_any_job.then(Decision::any_job));
        }
        let usual = Decision::private(budget);
        let before = before.filter(|own| !own.allows_any_job()).unwrap_or(&usual);
        if let Some(epsilon) = self.private {
            ensure!(
                epsilon > 0.0 && epsilon <= MOST_EPSILON,
                "--private is {epsilon}; it must be above 0 and at most {MOST_EPSILON}, beyond which noise hides almost nothing"
            );
        }
        let is_replaced = self.private.is_some() || !self.consents.is_empty();
        let mut consents = if is_replaced { &self.consents } else { &before.consents }.clone();
        consents.remove(&Protection::Private);
        let is_sealed = consents.contains(&Protection::Sealed);
        ensure!(is_sealed || self.trainings.is_none(), "--trainings requires --sealed");
        let schema = self.choose_schema(before, &consents)?;
        let document = schema.as_deref().map(|text| SchemaDocument::parse(text, "the schema"));
        let declared = document.transpose()?.and_then(|document| document.formats.dates);
        let months = self.choose_months(before.months.as_ref(), declared)?;
        let trainings =
            if is_sealed { self.trainings.unwrap_or(before.trainings) } else { DEFAULT_TRAININGS };
        if let Some(MonthlyBudgets { window, .. }) = months.as_ref().filter(|_| is_sealed) {
            ensure!(
                u32::from(*window) <= trainings,
                "a window of {window} months puts each row in {window} monthly trainings, but the limit is {trainings}; \
                 shorten --window, or raise --trainings"
            );
        }
        let epsilon = self.private.or(before.epsilon);
        Ok(Some(Decision { epsilon, consents, trainings, schema, months }))
    }

    fn choose_schema(
        &self,
        before: &Decision,
        consents: &BTreeSet<Protection>,
    ) -> anyhow::Result<Option<String>> {
        // The parties of these jobs have no target, and --exact then refers to their labels or scores.
        let has_protocol =
            consents.contains(&Protection::Vertical) || consents.contains(&Protection::Payments);
        if let Some(file) = &self.schema {
            let document = SchemaDocument::read(file)?;
            if !has_protocol {
                document.file.to_schema()?;
            }
            return Ok(Some(read_text(file)?));
        }
        let needs_schema = consents.contains(&Protection::Sealed)
            || consents.contains(&Protection::Exact) && !has_protocol;
        if needs_schema && before.schema.is_none() {
            bail!(
                "the schema is missing, and without it a sealed or exact job could aim at one row; add --schema with this \
                 party's file"
            );
        }
        Ok(before.schema.clone())
    }

    fn choose_months(
        &self,
        before: Option<&MonthlyBudgets>,
        declared: Option<DateOrder>,
    ) -> anyhow::Result<Option<MonthlyBudgets>> {
        if self.date.is_none() && self.dates.is_none() && self.window.is_none() {
            return Ok(before.cloned());
        }
        let window = self.window.or(before.map(|own| own.window)).unwrap_or(1);
        ensure!((1..=60).contains(&window), "--window is {window}; it must be 1 to 60 months");
        let column = self.date.as_ref().or(before.map(|own| &own.column));
        let column = column.filter(|name| !name.is_empty());
        Ok(Some(MonthlyBudgets {
            column: column.context("--window and --dates need a column; add --date")?.clone(),
            order: self.dates.or(before.map_or(declared, |own| own.order)),
            window,
            since: before.map_or_else(|| name_month(now_ms()), |own| own.since.clone()),
        }))
    }
}

/// Returns a policy in one line, for the audit log.
fn summarise(decision: Option<&Decision>) -> String {
    let Some(decision) = decision else { return "none".to_owned() };
    let hash = |text: &String| {
        hash_parts("quorate/decided-schema/1", &[text.as_bytes()]).to_string()[..12].to_owned()
    };
    let schema = decision.schema.as_ref().map(hash);
    json!(Decision { schema, ..decision.clone() }).to_string()
}
