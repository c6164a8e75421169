//! Implements the defaults of payments jobs: the table `[payments]`, and what a query returns.

use quorate_protocols::job::Manifest;
use quorate_protocols::pv4fad::DEFAULT_ALERT_AT;
use quorate_protocols::rejection::Rejection;
use quorate_protocols::wire::Name;
use quorate_protocols::workload::{
    MAX_PAYMENTS, MAX_QUERIED, PART_ROWS, PaymentsJobSpec, QueryLimits, Workload,
};

use super::resolved::reject;
use super::{JobSpec, ThresholdTable};
use crate::payments::model::{DEPTH, TREES};
use crate::payments::random_forest::Growth;
use crate::payments::reference::plaintext::MOST_ROWS;

/// The default limits on queries, besides the total.
const PER_HOUR: u32 = 100_000;
const PER_ACCOUNT: u32 = 1000;

/// What the creator of a payments training has chosen.
#[derive(Clone, Copy, Debug, Default)]
pub struct PaymentsRequest {
    /// Whether it is the paper's forest, instead of the method by accounts.
    pub is_forest: bool,
    pub trees: Option<u32>,
    pub max_rows: Option<u64>,
    pub max_queries: Option<u64>,
    pub max_account_queries: Option<u32>,
    pub has_noise: bool,
}

/// Returns a training that keeps its forest. The manifest checks the limits of each value.
#[must_use]
pub fn plan_payments(
    network: Name,
    mut banks: Vec<Name>,
    request: PaymentsRequest,
) -> PaymentsJobSpec {
    banks.sort_unstable();
    let narrow = |value: u32| u16::try_from(value).unwrap_or(u16::MAX);
    let own = Growth::standard(0, 0);
    let (trees, depth) = if request.is_forest { (TREES, DEPTH) } else { (own.trees, own.depth) };
    let spec = PaymentsJobSpec {
        network,
        banks,
        class_bits: 2,
        trees: narrow(request.trees.unwrap_or(trees).max(1)),
        depth: narrow(depth),
        part_rows: PART_ROWS,
        rows_per_account: if request.has_noise { MOST_ROWS.get() } else { u32::MAX },
        max_rows: request.max_rows.unwrap_or(MAX_PAYMENTS),
        versions: 1,
        queries: QueryLimits {
            total: request.max_queries.unwrap_or(MAX_QUERIED),
            per_window: PER_HOUR,
            window_ms: 3_600_000,
            per_account: request.max_account_queries.unwrap_or(PER_ACCOUNT),
        },
        strict: false,
        alert_at: None,
    };
    if request.is_forest { spec.keep_forest() } else { spec.count_by_accounts() }
}

/// Returns the scoring job `spec` on the terms of its forest's `training`.
#[must_use]
pub fn plan_scoring(title: &str, training: &Manifest, spec: PaymentsJobSpec) -> JobSpec {
    let parties = u32::try_from(spec.banks.len() + 1).unwrap_or(u32::MAX);
    let threshold = training.threshold.map(|holding| holding.threshold);
    JobSpec {
        quorum: training.quorum,
        k_min: training.k_min,
        colluders: training.colluders,
        threshold: Some(ThresholdTable { holders: None, threshold }),
        ..JobSpec::of_workload(title, parties, Workload::Payments(spec))
    }
}

impl JobSpec {
    /// Gives a payments job its threshold, unless its author has asked for scores.
    pub(super) fn choose_payment_answer(&mut self) -> Result<(), Rejection> {
        let Some(spec) = &mut self.payments else { return Ok(()) };
        let is_exact = self.exact == Some(true);
        let has_key_holder = spec.find_key_holder().is_some();
        if is_exact && spec.alert_at.is_some() {
            return Err(reject(
                "an exact payments job returns scores, so it has no threshold; remove exact (--exact) to get alerts",
            ));
        }
        if is_exact && has_key_holder {
            return Err(reject("a key holder opens only labels; remove exact (--exact)"));
        }
        if spec.strict && !is_exact {
            return Err(reject(
                "a strict job returns scores, which show the network the severities of each queried account; remove \
                 strict to get alerts, or accept that with exact = true",
            ));
        }
        if !is_exact && !has_key_holder {
            spec.alert_at.get_or_insert(DEFAULT_ALERT_AT);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use quorate_crypto::keys::{ExchangeKey, VerifyKey};
    use quorate_crypto::merkle::Hash;
    use quorate_protocols::job::AuthorityKey;

    use super::*;

    fn name(text: &str) -> Name {
        Name::new(text).unwrap()
    }

    fn plan_training() -> PaymentsJobSpec {
        let banks = ["a", "b", "c"].map(name).into();
        let request = PaymentsRequest { is_forest: true, has_noise: true, ..Default::default() };
        plan_payments(name("network"), banks, request)
    }

    /// Returns the job's threshold and whether it reveals scores, or why it is rejected.
    fn create(spec: PaymentsJobSpec, exact: Option<bool>) -> Result<(Option<f64>, bool), String> {
        let parties = u32::try_from(spec.banks.len()).unwrap() + 1;
        let job = JobSpec::of_workload("payments", parties, Workload::Payments(spec));
        let job = JobSpec { exact, quorum: 3, ..job };
        let verify = VerifyKey([1; 32]);
        let key =
            AuthorityKey { name: name("a"), epoch: 0, verify, exchange: ExchangeKey([1; 32]) };
        let manifest = job.into_manifest(name("t"), verify, vec![key], [7; 16]);
        let manifest = manifest.map_err(|rejection| rejection.detail)?;
        let Workload::Payments(spec) = &manifest.workload else { panic!("another workload") };
        Ok((spec.alert_at, manifest.reveals_payment_scores()))
    }

    #[test]
    fn every_payments_job_returns_alerts_unless_it_is_exact() {
        let training = plan_training();
        let once = PaymentsJobSpec { versions: 1, ..training.clone() };
        let named = PaymentsJobSpec { alert_at: Some(0.7), ..training.clone() };
        let scoring = named.to_scoring(Hash([1; 32]).into());
        for spec in [training.clone().count_by_accounts(), training, once, scoring] {
            assert_eq!(create(spec.clone(), None), Ok((Some(0.2), false)));
            assert_eq!(create(spec.clone(), Some(true)), Ok((None, true)));
            let with_threshold = |at| PaymentsJobSpec { alert_at: Some(at), ..spec.clone() };
            assert_eq!(create(with_threshold(0.5), None), Ok((Some(0.5), false)));
            assert!(create(with_threshold(0.5), Some(true)).unwrap_err().contains("no threshold"));
            for unfit in [0.0, 1.0, f64::NAN] {
                assert!(create(with_threshold(unfit), None).unwrap_err().contains("alert_at"));
            }
        }
    }

    #[test]
    fn a_strict_job_must_be_exact_and_a_key_holder_reveals_no_score() {
        let strict = PaymentsJobSpec { strict: true, versions: 1, ..plan_training() };
        assert!(create(strict.clone(), None).unwrap_err().contains("exact = true"));
        assert_eq!(create(strict, Some(true)), Ok((None, true)));

        let scoring = plan_training().to_scoring(Hash([1; 32]).into());
        let labels = scoring.add_key_holder(name("holder"), 10);
        assert_eq!(create(labels.clone(), None), Ok((None, false)));
        assert!(create(labels.clone(), Some(true)).unwrap_err().contains("only labels"));
        let with_threshold = PaymentsJobSpec { alert_at: Some(0.2), ..labels };
        assert!(create(with_threshold, None).unwrap_err().contains("remove alert_at"));
    }
}
