//! Describes a store's policy in plain words.

use quorate_crypto::dp::account::{epsilon_zcdp, rho_of_sigma, sigma_for_zcdp};
use quorate_protocols::job::Protection;
use quorate_protocols::policy::OWNER_DELTA;

use super::{Decision, MonthlyBudgets};
use crate::error::PartyError;
use crate::schema_file::SchemaDocument;

/// Columns that the description names.
const MOST_NAMED: usize = 8;

/// Returns the epsilon of so many times the rho of `epsilon`.
fn scale_epsilon(epsilon: f64, factor: f64) -> f64 {
    epsilon_zcdp(factor * rho_of_sigma(sigma_for_zcdp(epsilon, 1, OWNER_DELTA)), OWNER_DELTA)
}

/// Returns the epsilon of each of so many `jobs` that together spend a `budget`.
#[must_use]
pub fn divide_epsilon(budget: f64, jobs: u8) -> f64 {
    if jobs <= 1 {
        return budget;
    }
    // Rounding down leaves room for the rounding of each charge.
    (scale_epsilon(budget, 1.0 / f64::from(jobs)) * 100.0 - 1e-6).floor() / 100.0
}

/// Describes a `stored` policy, or else the default one with its `budget`.
///
/// # Errors
/// [`PartyError::Config`] if the stored schema cannot be read.
pub fn describe_policy(stored: Option<&Decision>, budget: f64) -> Result<String, PartyError> {
    let usual = Decision::private(budget);
    let decision = stored.unwrap_or(&usual);
    let Some(epsilon) = decision.epsilon else {
        return Ok(
            "This store allows every job, without a budget. That protects nothing.".to_owned()
        );
    };
    let document = decision.parse_schema()?;
    let customer = document.as_ref().and_then(SchemaDocument::find_customer);
    let unit = if customer.is_some() { "customer" } else { "row" };
    let mut lines =
        Vec::from_iter(stored.is_none().then(|| "This store has the default policy.".to_owned()));
    lines.push(format!(
        "Private jobs together spend at most epsilon {epsilon} on a {unit}, even against all other parties."
    ));
    for consent in &decision.consents {
        lines.push(format!("Consent to {consent}: {}.", consent.describe_risk()));
        if *consent == Protection::Sealed {
            lines.push(format!("A row is in at most {} sealed trainings.", decision.trainings));
        }
    }
    lines.push(match stored {
        None => {
            "Vectors go only to a job that you name. Any other job needs your consent.".to_owned()
        }
        Some(_) => "Any other job needs your approval.".to_owned(),
    });
    lines.extend(document.as_ref().map(describe_schema));
    lines.push(match &decision.months {
        None => "Budgets: all rows share one, also those of later months. To give each month its own, add --date.".to_owned(),
        Some(MonthlyBudgets { column, window, .. }) => format!(
            "Budgets: each month of the column {column} has its own. A job counts {window} of them, up to the month that \
             names its data set, so one job a month may spend epsilon {}.",
            divide_epsilon(epsilon, *window)
        ),
    });
    lines.push(match (customer, &decision.months) {
        (None, _) => "Customers: epsilon covers one row, so a customer with k rows gets at least k times as much. To cover \
                      all of them, name `customer` in the schema."
            .to_owned(),
        (Some(column), None) => {
            format!("Customers: epsilon covers all rows with the same {column} at this party.")
        }
        (Some(column), Some(_)) => format!(
            "Customers: all rows with the same {column} at this party pay the budget of each month in which they have one. \
             For twelve months, that is at most epsilon {:.1}.",
            (scale_epsilon(epsilon, 12.0) * 10.0).ceil() / 10.0
        ),
    });
    Ok(lines.join("\n"))
}

fn describe_schema(document: &SchemaDocument) -> String {
    let file = document.file.adapted();
    let mut names = Vec::from_iter(file.columns.iter().map(|column| column.name.clone()));
    if let more @ 1.. = names.len().saturating_sub(MOST_NAMED) {
        names.splice(MOST_NAMED.., [format!("and {more} more")]);
    }
    match file.target {
        Some(target) => format!("Schema: jobs may predict {target} from {}.", names.join(", ")),
        None => format!("Schema: jobs may read {}.", names.join(", ")),
    }
}
