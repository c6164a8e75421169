//! Reads what a party brings to a payments job.

use std::collections::HashMap;

use quorate_models::internal::{PaymentRules, PaymentsSource, Remark};
use quorate_models::payments::bank::AccountBook;
use quorate_models::payments::civil::DAY_SECONDS;
use quorate_models::payments::model::TRAINING_DAYS;
use quorate_models::payments::record::Payment;
use quorate_protocols::wire::Name;
use quorate_protocols::workload::{PaymentsJobSpec, QueryLimits};

use super::data::{CheckedInput, JobInput, PartyData};
use super::source::DataSource;
use crate::policy::key_rules::name_accounts;

/// What a party brings to a payments job.
pub enum PaymentsPart {
    /// A bank's accounts.
    Bank(AccountBook),
    /// The network's payments.
    Network(NetworkTask),
}

/// What the network does in one run: it trains a model version, scores payments and ends the job.
///
/// In a job that keeps its forest, the last `score` payments are scored, and the others train. A scoring job scores all.
pub struct NetworkTask {
    /// Its payments, in order of time.
    pub payments: Vec<Payment>,
    /// Payments of the days after training that are scored, at most: a sample, if there are more.
    pub score: usize,
}

/// Reads the network's payments or a bank's accounts, whichever the party `name` has in the job.
pub(super) fn read_payments(
    source: &DataSource,
    spec: &PaymentsJobSpec,
    name: &Name,
) -> anyhow::Result<CheckedInput> {
    let reader =
        PaymentsSource { origin: &source.origin, options: &source.options, mapping: &source.own };
    let (input, notes) = if spec.network != *name {
        let (accounts, notes) = reader.read_fit_accounts()?;
        (
            JobInput::Data(PartyData::Payments(PaymentsPart::Bank(AccountBook::new(&accounts)))),
            notes,
        )
    } else if spec.has_kept_forest() {
        let banks = spec.banks.iter().filter(|bank| Some(*bank) != spec.find_key_holder());
        let banks = Vec::from_iter(banks.cloned());
        let (mut file, notes) = reader.read_file(&banks, !spec.only_scores())?;
        file.check_rows().limit_unusable_rows(source.most_lost)?;
        file.limit_scores(source.score);
        (JobInput::Payments(file), notes)
    } else {
        let (payments, mut notes) = reader.read_fit_payments(&spec.banks)?;
        let task = NetworkTask { payments, score: source.score };
        notes.extend(warn_of_sample(spec, &task));
        (JobInput::Data(PartyData::Payments(PaymentsPart::Network(task))), notes)
    };
    Ok(CheckedInput { input, remarks: notes.into_iter().map(Remark::warning).collect() })
}

/// Returns warnings about the payments that a job without a kept forest will leave out.
fn warn_of_sample(spec: &PaymentsJobSpec, task: &NetworkTask) -> Vec<String> {
    const REMEDY: &str = "A job from `quorate job create --payments` trains on all labelled payments, \
        and gives every other one a score or a reason";
    let days = || task.payments.iter().map(|payment| payment.timestamp / DAY_SECONDS);
    let end = days().min().unwrap_or(0) + u64::from(TRAINING_DAYS);
    let later = days().zip(&task.payments).filter(|(day, _)| *day >= end);
    let (mut counts, mut all) = (HashMap::<String, u32>::new(), 0);
    for (_, payment) in later {
        all += 1;
        for account in name_accounts(payment, PaymentRules::Current) {
            *counts.entry(account.to_lowercase()).or_default() += 1;
        }
    }
    let (QueryLimits { total, per_account, .. }, mut warnings) = (spec.queries, Vec::new());
    let wanted = all.min(task.score as u64);
    if wanted > total {
        warnings.push(format!(
            "{} of the {all} payments after the first {TRAINING_DAYS} days will get no score, because the job \
             spends its {total} queries on a random sample. {REMEDY}",
            all - total
        ));
    }
    let most = counts.into_values().max().unwrap_or(0);
    if u64::from(most) * wanted.min(total) > u64::from(per_account) * all {
        warnings.push(format!(
            "an account is in {most} of the later payments, but the job allows {per_account} queries about it, \
             so other payments will lose their score too. {REMEDY}"
        ));
    }
    warnings
}
