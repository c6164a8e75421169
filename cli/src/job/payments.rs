//! Makes payments jobs from flags: a training that keeps its forest, and a job that scores with it.

use anyhow::{Context as _, bail, ensure};
use clap::Args;
use quorate_client::api::JobSpec;
use quorate_client::internal::{
    PaymentsRequest, Remark, choose_quorum, plan_payments, plan_scoring,
};
use quorate_client::score::threshold::AlertChoice;
use quorate_protocols::internal::ForestLedger;
use quorate_protocols::job::Manifest;
use quorate_protocols::wire::Name;
use quorate_protocols::workload::{PaymentsJobSpec, Workload};
use quorate_service::commands::serve::parse_name;

use super::from_schema::JobFlags;
use crate::remarks::RemarkSink;

/// The flags of payments jobs.
#[derive(Debug, Default, Args)]
pub(super) struct PaymentsFlags {
    /// Names of a payment network and its banks, which train a fraud model and keep it for --predict.
    ///
    /// The default epsilon is 4, and a query returns only an alert. --exact removes the noise and returns scores, which
    /// show the network the severities of each payment's accounts.
    #[arg(long, value_name = "PARTY", num_args = 3.., value_parser = parse_name)]
    #[arg(conflicts_with_all = ["train", "vertical", "stats", "from", "evaluate", "audit", "predict", "parties"])]
    pub(super) payments: Vec<Name>,
    /// Maximum number of payments that the model scores in its whole life. The default is 1048576, and for more each
    /// bank must agree with `quorate party --max-queries`.
    #[arg(long, value_name = "N", requires = "payments", conflicts_with_all = ["file", "predict"])]
    max_queries: Option<u64>,
    /// Maximum number of scored payments of one account in the model's whole life. The default is 1000.
    #[arg(long, value_name = "N", requires = "payments", conflicts_with_all = ["file", "predict"])]
    max_account_queries: Option<u32>,
    /// Further party that decrypts only the labels of payments (with --predict). All parties then run
    /// `quorate-tfhe`. The job takes --max-rows payments from the forest's limit, whether it uses them or not.
    #[arg(long, value_name = "PARTY", requires_all = ["predict", "max_rows"], conflicts_with = "payments", value_parser = parse_name)]
    pub(super) key_holder: Option<Name>,
}

/// Applies --alert-at to a job that is no evaluation.
///
/// # Errors
/// If the job has no payments, or the choice is no probability.
pub(super) fn set_threshold(draft: &mut JobSpec, choice: AlertChoice) -> anyhow::Result<()> {
    let spec = draft.payments.as_mut().context("this job has no payments; remove --alert-at")?;
    let AlertChoice::Score(threshold) = choice else {
        bail!("--alert-at of a payments job must be a probability below 1, such as 0.2");
    };
    spec.alert_at = Some(threshold);
    Ok(())
}

impl PaymentsFlags {
    /// Returns the training of these parties.
    ///
    /// # Errors
    /// If a flag has no meaning in it.
    pub(super) fn training(
        &self,
        settings: &JobFlags,
        tell: &mut RemarkSink<'_>,
    ) -> anyhow::Result<JobSpec> {
        let (network, banks) = self.payments.split_first().context("name the network")?;
        let flags = &settings.training;
        for (flag, is_given) in [
            ("--scheme", flags.scheme.as_deref().is_some_and(|scheme| scheme != "elgamal")),
            ("--validation-fraction", flags.validation_fraction.is_some()),
            ("--exact", flags.exact && flags.epsilon.is_some()),
        ] {
            ensure!(!is_given, "{flag} has no meaning in this payments job; remove the flag");
        }
        let is_forest = flags.model.as_deref() == Some("forest");
        ensure!(
            is_forest || flags.model.as_deref().is_none_or(|model| model == "accounts"),
            "a payments job has the models accounts and forest; choose one, or remove --model"
        );
        let request = PaymentsRequest {
            is_forest,
            trees: flags.rounds,
            max_rows: flags.max_rows,
            max_queries: self.max_queries,
            max_account_queries: self.max_account_queries,
            has_noise: !flags.exact,
        };
        let spec = plan_payments(network.clone(), banks.to_vec(), request);
        let revealed = match flags.exact {
            true => format!("a score shows {network} the severities of the payment's two accounts"),
            false => {
                format!("an alert near the threshold can show {network} that an account is flagged")
            }
        };
        tell(Remark::note(format!(
            "in its whole life, the model scores at most {} payments, and {} of each account; {revealed}",
            spec.queries.total, spec.queries.per_account
        )));
        let parties = u32::try_from(self.payments.len())?;
        let quorum = settings.quorum.unwrap_or(choose_quorum("payments", parties));
        let job = JobSpec::of_workload(
            &settings.title("anomalous payments"),
            parties,
            Workload::Payments(spec),
        );
        Ok(JobSpec { quorum, ..job })
    }

    /// Returns a job that scores payments with the forest of the job `before`, on that job's terms.
    ///
    /// # Errors
    /// If that job has kept no forest, or the flags do not fit its limits.
    pub(super) fn scoring(
        &self,
        before: &Manifest,
        spec: &PaymentsJobSpec,
        settings: &JobFlags,
    ) -> anyhow::Result<JobSpec> {
        let forest = ForestLedger::identify(before).context(
            "that job has kept no forest; train one with `quorate job create --payments`",
        )?;
        ensure!(spec.find_key_holder().is_none(), "name the forest's training: --predict {forest}");
        let mut spec = spec.to_scoring(forest);
        match (&self.key_holder, settings.training.max_rows) {
            (Some(holder), Some(labels)) => {
                ensure!(
                    !spec.names(holder),
                    "{holder} has trained the forest; name another --key-holder"
                );
                let most = spec.queries.total.min(spec.queries.per_window.into());
                ensure!(
                    labels <= most,
                    "--max-rows is {labels}, but the forest allows at most {most} at once"
                );
                spec = spec.add_key_holder(holder.clone(), labels);
            }
            (None, Some(_)) => bail!("the forest's limits bound this job; remove --max-rows"),
            (_, None) => {}
        }
        let title = settings.title(&format!("payments with the forest {:.12}", forest.to_string()));
        Ok(plan_scoring(&title, before, spec))
    }
}
