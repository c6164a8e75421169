//! Scores payments with a model on a machine that has the banks' tables too.

use std::collections::HashMap;
use std::io::Write;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use quorate_client::internal::{
    PaymentRules, PaymentScore, PaymentsModel, PaymentsSource, RequestedAccounts, count_alerts,
    count_unscored,
};
use quorate_client::schema_file::SchemaDocument;
use quorate_client::score::threshold::AlertChoice;
use quorate_client::table::{ReadOptions, TableOrigin};
use quorate_models::payments::PaymentsError;
use quorate_models::payments::bank::AccountBook;
use quorate_models::payments::record::NETWORK_COLUMNS;
use quorate_protocols::pv4fad::QueryAnswer;
use quorate_protocols::wire::Name;
use quorate_service::warning;

use super::predict_joined::is_named_after;
use super::unusable::UnusableLimits;

/// Reads a table of payments or accounts, through the text of its schema file if it has one.
pub(super) fn read_with<T>(
    file: &Path,
    options: &ReadOptions,
    (schema, rules): (Option<&str>, PaymentRules),
    read: impl FnOnce(PaymentsSource<'_>) -> Result<T, PaymentsError>,
) -> anyhow::Result<T> {
    let label = format!("the schema of {}", file.display());
    let schema = schema.map(|text| SchemaDocument::parse(text, &label)).transpose()?;
    let schema = schema.unwrap_or_default();
    let schema = if rules == PaymentRules::Current { schema.to_payments()? } else { schema };
    let (origin, options) =
        (&TableOrigin::File(file.to_owned()), &schema.declare_formats(options.clone()));
    Ok(read(PaymentsSource { origin, options, mapping: &schema.file.own() })?)
}

/// Returns the bank after which a file is named. Of `bank-1` and `bank-1-east`, the longer name wins.
pub(super) fn find_bank<'a>(
    file: &Path,
    banks: impl IntoIterator<Item = &'a String>,
) -> Option<&'a String> {
    banks.into_iter().filter(|bank| is_named_after(file, bank)).max_by_key(|bank| bank.len())
}

/// Parses --alert-at.
pub(super) fn parse_threshold(text: &str) -> Result<f64, String> {
    match text.parse() {
        Ok(AlertChoice::Score(threshold)) => Ok(threshold),
        _ => Err("pass a probability between 0 and 1, such as 0.2".to_owned()),
    }
}

/// Writes a line for every payment of the first file, or for its `alerts`. The other files hold the banks' accounts.
pub(super) fn run(
    model: &PaymentsModel,
    files: &[&PathBuf],
    options: &ReadOptions,
    schema: Option<&str>,
    (alerts, limits): (Option<AlertChoice>, &UnusableLimits),
    answer: QueryAnswer,
    open: impl FnOnce() -> anyhow::Result<Box<dyn Write>>,
) -> anyhow::Result<()> {
    let schema = |party: usize| match schema {
        Some(_) => (schema, PaymentRules::Current),
        None => (model.schemas.get(party).map(String::as_str), model.rules),
    };
    let (payments, accounts) = files.split_first().context("name the table of payments")?;
    let expected = || {
        format!(
            "give the payments first, and then one table named after each of {}",
            model.banks.join(", ")
        )
    };
    let (mut books, mut warnings) =
        (HashMap::new(), Vec::from_iter(model.warn_of_age().map(str::to_owned)));
    for file in accounts {
        let bank = find_bank(file, &model.banks).filter(|bank| !books.contains_key(*bank));
        let bank = bank
            .with_context(|| format!("{} is no further bank's; {}", file.display(), expected()))?;
        let party = model.banks.iter().position(|other| other == bank).unwrap_or(0) + 1;
        let (rows, notes) =
            read_with(file, options, schema(party), |table| table.read_fit_accounts())?;
        books.insert(bank.clone(), AccountBook::new(&rows).under(model.rules));
        warnings.extend(notes.into_iter().map(|note| format!("{bank}: {note}")));
    }
    ensure!(books.len() == model.banks.len(), "a bank's table is missing; {}", expected());
    let banks = model.banks.iter().map(|bank| Name::new(bank)).collect::<Result<Vec<_>, _>>()?;
    let (file, notes) =
        read_with(payments, options, schema(0), |table| table.read_file(&banks, false))?;
    let mut lines = model.score_in_clear(&file, &books)?;
    for (bank, book) in model.banks.iter().filter_map(|bank| books.get_key_value(bank)) {
        let asked =
            RequestedAccounts::of_payments(file.list_asked().map(|(_, own)| own), bank, book);
        warnings
            .extend(asked.count().list_warnings().iter().map(|doubt| format!("{bank}: {doubt}")));
    }
    let (mut check, columns) = (model.check_input(&file), NETWORK_COLUMNS.map(str::to_owned));
    check.warnings = [warnings, notes, check.warnings].concat();
    limits.check_names(|| columns.iter())?;
    limits.enforce("", &check)?;
    count_unscored(&lines).iter().for_each(|warning| warning!("{warning}"));
    for line in &mut lines {
        line.reduce_to(answer);
    }
    if let Some(choice) = alerts {
        lines.retain(|line| line.rank().is_some());
        lines.sort_by(|a, b| b.rank().unwrap_or(0.0).total_cmp(&a.rank().unwrap_or(0.0)));
        lines.truncate(count_alerts(choice, lines.len()));
        lines.retain(|line| line.alert != Some(false));
    }
    let mut output = open()?;
    let written = output.write_all(&PaymentScore::to_csv(&lines, answer.name_column())?);
    written.and_then(|()| output.flush()).context("cannot write the scores")
}
