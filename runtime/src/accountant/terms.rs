//! Implements what the rules of a party's owner make a job pay.

use quorate_crypto::dp::account::{epsilon_zcdp, is_within_zcdp};
use quorate_protocols::internal::BudgetLimit;
use quorate_protocols::policy::{Charge, OWNER_DELTA};
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::wire::Name;

/// How a party charges one job. The default charges it as the job asks.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ChargeTerms {
    /// The factor on rho, if the job pays for the noise that holds against all other parties.
    pub factor: Option<f64>,
    /// The limit of a data set that has none, whatever total the job sets itself.
    pub default_limit: Option<f64>,
    /// The budgets that pay instead of the data set, if there are any.
    pub budgets: Vec<RowBudget>,
}

/// The budget of some rows, whatever a job or a run calls them.
#[derive(Clone, Debug, PartialEq)]
pub struct RowBudget {
    /// Name of its account.
    pub name: Name,
    /// The most epsilon.
    pub limit: f64,
    /// The rho that other accounts may have spent on the same rows.
    pub carried: f64,
    /// What to do about a job beyond the limit.
    pub remedy: String,
}

impl ChargeTerms {
    /// Returns what a job is charged. The total that it sets for itself holds only at its own price.
    pub(super) fn price(&self, charge: &Charge) -> Charge {
        let mut charge = charge.clone();
        if let Some(factor) = self.factor {
            charge.noise.multiplier /= factor.sqrt();
            charge.noise.epsilon = BudgetLimit::SetByOwner.encode();
        }
        charge
    }

    /// Adds to a rejection why the job costs more than its epsilon says.
    pub(super) fn explain(&self, mut rejection: Rejection) -> Rejection {
        if let Some(factor) = self.factor.filter(|factor| *factor > 1.0) {
            rejection.detail += &format!(
                ". Noise with the unit party costs {factor} times its rho, because one row can turn a party's vector around"
            );
        }
        rejection
    }
}

impl RowBudget {
    /// Rejects a charge that takes the account from the rho `before` beyond the limit.
    pub(super) fn check(&self, before: f64, after: f64) -> Result<(), Rejection> {
        let Self { name, limit, carried, remedy } = self;
        if after <= before || is_within_zcdp(after + carried, OWNER_DELTA, *limit) {
            return Ok(());
        }
        let total = |rho: f64| epsilon_zcdp(rho + carried, OWNER_DELTA);
        let why = format!(
            "the job would take the budget {name} from epsilon {:.2} to {:.2}, but its limit is \
             {limit}; {remedy}",
            total(before),
            total(after)
        );
        Err(Rejection::new(Code::BudgetSpent, why))
    }
}
