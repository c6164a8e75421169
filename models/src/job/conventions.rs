//! Writes into a job what its manifest has no field for: how validation rows are chosen, that the owners limit a data set, and
//! that an audit reveals no figures of one party.

use quorate_protocols::internal::BudgetLimit;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::workload::{FullAuditSpec, JobTerms, Workload};

use super::resolved::Job;
use crate::encoding::validation::seed_validation_by_values;

/// Keeps a computed multiplier large enough if a JSON parser rounds it down.
const MULTIPLIER_MARGIN: f64 = 1.0 + 1e-9;

impl Job {
    /// Applies these rules. The job's kind of trees must be chosen.
    pub(super) fn apply_conventions(&mut self) -> Result<(), Rejection> {
        let holds_out = self.general.validation_fraction.is_some();
        match &mut self.workload {
            Workload::Audit(audit) => {
                self.workload = FullAuditSpec { workload: audit.clone() }.into()
            }
            Workload::Train(train) if holds_out => {
                train.seed = seed_validation_by_values(train.seed)
            }
            Workload::Boost(trees)
                if !trees.is_sealed() && (holds_out || trees.held_out_permille > 0) =>
            {
                trees.seed = seed_validation_by_values(trees.seed);
            }
            _ => {}
        }
        self.separate_epsilon()
    }

    /// Turns the job's epsilon into a noise multiplier, and leaves the data set's limit to its
    /// owners.
    fn separate_epsilon(&mut self) -> Result<(), Rejection> {
        let job = &mut self.general;
        let Some(mut table) = job.privacy.clone() else { return Ok(()) };
        let terms = JobTerms {
            parties: job.max_parties,
            has_noise: true,
            fair: job.fair.clone(),
            robust: job.robust,
            ..JobTerms::default()
        };
        let workload = self.workload.clone().settled(&terms);
        // `Job::into_manifest` explains why a workload accepts no noise at all.
        if workload.charges() == 0 {
            return Ok(());
        }
        let noise = table.clone().into_noise(&workload, job.frac_bits)?;
        let (rounds, allowed) = (workload.charges(), table.epsilon);
        let epsilon = noise.epsilon_of(rounds);
        if epsilon > allowed {
            return Err(Rejection::new(
                Code::BadManifest,
                format!(
                    "[privacy]: {rounds} rounds cost epsilon {epsilon:.4}, but the job allows \
                     {allowed}; remove noise_multiplier, or raise it"
                ),
            ));
        }
        table.noise_multiplier.get_or_insert(noise.multiplier * MULTIPLIER_MARGIN);
        table.epsilon = BudgetLimit::SetByOwner.encode();
        job.privacy = Some(table);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use quorate_crypto::keys::{ExchangeKey, VerifyKey};
    use quorate_crypto::merkle::Hash;
    use quorate_protocols::job::{AuthorityKey, Manifest};
    use quorate_protocols::model::ModelState;
    use quorate_protocols::wire::Name;
    use quorate_protocols::workload::{AuditSpec, AuditedTraining, DEFAULT_CODE, Packed};

    use super::*;
    use crate::job::{JobSpec, job_examples};

    const SCHEMA: &str = "schema = { target = 't', classes = ['0', '1'], columns = [{ name = 'x', kind = { category = { levels = ['a'] } } }] }";

    fn read(keys: &str) -> JobSpec {
        JobSpec::read(&format!("title = 't'\nmax_parties = 3\nquorum = 3\n{keys}")).unwrap()
    }

    /// Passes the job to an aggregator as a client does.
    fn submit(job: JobSpec) -> Result<Manifest, Rejection> {
        let request = serde_json::to_string(&job).unwrap();
        let (name, verify) = (Name::new("a").unwrap(), VerifyKey([1; 32]));
        let key =
            AuthorityKey { name: name.clone(), epoch: 0, verify, exchange: ExchangeKey([1; 32]) };
        let job: JobSpec = serde_json::from_str(&request).unwrap();
        job.into_manifest(name, VerifyKey([9; 32]), vec![key], [7; 16])
    }

    #[test]
    fn a_job_spends_its_own_epsilon_and_sets_no_total() {
        let mut count = 0;
        for (name, text) in job_examples() {
            let mut job = JobSpec::read(text).unwrap();
            let Some(table) = &mut job.privacy else { continue };
            (table.epsilon, table.noise_multiplier) = (3.0, None);
            let manifest = submit(job).unwrap();
            let spent = manifest.epsilon().unwrap().0;
            assert!((2.9999..=3.0).contains(&spent), "{name}: {spent}");
            assert_eq!(manifest.privacy.noise().unwrap().epsilon, 999_999.5, "{name}");
            count += 1;
        }
        assert!(count > 4, "{count}");
    }

    #[test]
    fn a_written_multiplier_stays_if_the_job_fits_its_epsilon() {
        let job = |multiplier: f64| {
            submit(read(&format!(
                "format = 2\nsum = {{ dim = 1, rounds = 5, max_abs = 1 }}\n\
                 privacy = {{ data_set = 'd', epsilon = 2.0, clip = 1.0, noise_multiplier = {multiplier:?} }}"
            )))
        };
        assert_eq!(job(6.0).unwrap().privacy.noise().unwrap().multiplier, 6.0);
        assert!(job(5.0).unwrap_err().detail.contains("5 rounds cost epsilon 2.14"));
    }

    #[test]
    fn only_jobs_with_validation_rows_get_a_marked_seed() {
        for table in ["[train]\nmodel = { logistic = { l2 = 0.1 } }", "[boost]"] {
            for (general, expected) in
                [("", 7), ("validation_fraction = 0.2", seed_validation_by_values(7))]
            {
                let job = read(&format!("exact = true\n{general}\n{table}\nseed = 7\n{SCHEMA}"));
                let seed = match submit(job).unwrap().workload {
                    Workload::Boost(trees) => trees.seed,
                    other => other.train().unwrap().seed,
                };
                assert_eq!(seed, expected, "{general}");
            }
        }
    }

    #[test]
    fn a_new_audit_table_is_the_audit_of_the_flag() {
        let keys = format!(
            "exact = true\nvalidation_fraction = 0.2\n[train]\nmodel = {{ logistic = {{ l2 = 0.1 }} }}\n{SCHEMA}"
        );
        let training = submit(read(&keys)).unwrap().workload;
        let mut state = ModelState::initial(&training, &DEFAULT_CODE, &Hash([0; 32]));
        state.moments = Some(
            quorate_protocols::workload::MomentTable::from_sum(
                &quorate_protocols::payload::OpenedSum { rows: 1, body: Vec::new() },
            )
            .unwrap(),
        );
        let audit = AuditSpec {
            schema: training.schema().unwrap().clone(),
            training: Packed(Box::new(AuditedTraining::new(
                &training,
                DEFAULT_CODE,
                &[(1, &state)],
            ))),
            member: None,
            max_rows: 1000,
        };
        let mut job = read("exact = true");
        job.audit = Some(audit.clone());
        assert_eq!(submit(job).unwrap().workload, FullAuditSpec { workload: audit }.into());
    }
}
