//! Implements the key `scaling`.

use std::collections::BTreeMap;

use quorate_protocols::rejection::Rejection;
use quorate_protocols::workload::{ColumnScaling, RobustSpec, ScaledSpec, Workload};

use super::resolved::{Job, reject};

impl Job {
    /// Moves `[train]` and `robust` into a workload that also holds the scaling.
    pub(super) fn declare_scaling(
        &mut self,
        scaling: BTreeMap<String, ColumnScaling>,
    ) -> Result<(), Rejection> {
        let keys = &mut self.general;
        let (Workload::Train(train), Some(robust), None, None) =
            (&self.workload, keys.robust.take(), keys.validation_fraction, &keys.fair)
        else {
            return Err(reject(
                "scaling requires [train] and robust, without validation_fraction and fair; change \
                 these keys, or remove scaling",
            ));
        };
        let workload = RobustSpec { train: train.clone(), robust };
        self.workload = ScaledSpec { workload, scaling }.into();
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use quorate_crypto::keys::Identity;
    use quorate_protocols::job::{AuthorityKey, Manifest};
    use quorate_protocols::payload::OpenedSum;
    use quorate_protocols::wire::Name;
    use quorate_protocols::workload::{ModelError, ModelState, Moment, MomentTable, Purpose};

    use super::super::JobSpec;
    use super::*;
    use crate::learn::train::contribution;
    use crate::rows::data::Dataset;

    const ROBUST: &str = "robust = { clip = 1.0 }";
    const AGE: &str = "age = { mean = 50, deviation = 32 }";

    /// Returns a job file in which the column `age` has the range from -14 to 114.
    fn write_job(keys: &str) -> String {
        format!(
            "title = 't'\nmax_parties = 3\nquorum = 3\nexact = true\n{keys}\n[train]\nrounds = 2\nmodel = {{ logistic = {{ l2 = 0.0 }} }}\n\
             [train.schema]\ntarget = 't'\nclasses = ['0', '1']\n\
             [[train.schema.columns]]\nname = 'region'\nkind.category.levels = ['north']\n\
             [[train.schema.columns]]\nname = 'age'\nkind.numeric = {{ offset = 50.0, scale_log2 = 6 }}"
        )
    }

    fn create(keys: &str) -> Result<Manifest, Rejection> {
        let (name, identity) = (Name::new("a").unwrap(), Identity::from_bytes(&[1; 64]));
        let authorities = vec![AuthorityKey::of(&name, 0, &identity)];
        let job = JobSpec::read(&write_job(keys)).unwrap();
        job.into_manifest(name, identity.verify_key(), authorities, [0; 16])
    }

    fn declare(columns: &str) -> Result<Manifest, Rejection> {
        create(&format!("{ROBUST}\nscaling = {{ {columns} }}"))
    }

    /// Trains with three equal tables, whose ages have the moments in [`AGE`]. A liar adds `lie` to
    /// any sum of numbers.
    fn train(job: &Manifest, lie: i64) -> ModelState {
        let data =
            Dataset { rows: 2, numeric: vec![-0.5, 0.5], levels: vec![0, 1], labels: vec![0, 1] };
        let mut state = ModelState::of_job(job);
        for round in 0..job.workload.rounds() {
            let (rows, body) =
                contribution(&job.workload, &job.code, &state, &data, "p", round).unwrap();
            let mut body: Vec<i64> = body.iter().map(|value| 3 * value).collect();
            if job.workload.purpose(round) == Some(Purpose::Moments) {
                body[0] += lie;
            }
            let sum = OpenedSum { rows: 3 * rows, body };
            state = state.advance(&job.workload, round, &sum).unwrap();
        }
        state
    }

    #[test]
    fn false_moments_change_the_model_unless_the_job_declares_its_scaling() {
        let (summed, declared) = (create(ROBUST).unwrap(), declare(AGE).unwrap());
        // The liar claims that both of its rows have the age 82. No proof can refute that.
        let (honest, lie) = (train(&summed, 0), 1 << 19);
        assert_ne!(train(&summed, lie).params, honest.params);
        let purposes = [0, 1, 2].map(|round| declared.workload.purpose(round));
        assert_eq!(purposes, [Some(Purpose::Train), Some(Purpose::Train), None]);
        let model = train(&declared, lie);
        assert_eq!(model.params, honest.params);
        assert_eq!(model.moments.unwrap().columns, honest.moments.unwrap().columns);
        let moments = OpenedSum { rows: 6, body: vec![lie, 6 << 36] };
        let refused = ModelState::of_job(&declared).advance(&declared.workload, 0, &moments);
        assert_eq!(refused, Err(ModelError::Length { expected: 5, got: 2 }));
    }

    #[test]
    fn the_manifest_covers_the_scaling_and_bounds_the_first_round() {
        let (summed, declared) = (create(ROBUST).unwrap(), declare(AGE).unwrap());
        let other = declare("age = { mean = 18, deviation = 16 }").unwrap();
        assert_ne!(other.hash(), declared.hash());
        let columns = ModelState::of_job(&other).moments.unwrap().columns;
        assert_eq!(columns, [Moment { mean: -(1 << 37), std: 1 << 36 }]);
        assert_eq!(declared.workload.without_scaling(), summed.workload);
        let state = ModelState::of_job(&declared);
        assert!(declared.proves_bound());
        assert_eq!(declared.bound_shape(0), summed.bound_shape(1));
        assert_eq!(declared.bound_centre(0, &state), summed.bound_centre(1, &state));
        assert!(summed.warn_of_undeclared_scaling().unwrap().contains("`scaling`"));
        assert_eq!(declared.warn_of_undeclared_scaling(), None);
    }

    #[test]
    fn a_wrong_scaling_is_rejected_with_its_column() {
        for (columns, words) in [
            ("", "\"age\" is missing"),
            ("aeg = { mean = 50, deviation = 1 }", "\"aeg\" is not a numeric column"),
            ("region = { mean = 0, deviation = 1 }", "\"region\" is not a numeric column"),
            ("age = { mean = nan, deviation = 1 }", "\"age\" has the mean NaN"),
            ("age = { mean = 115, deviation = 1 }", "set a value from -14.0 to 114.0"),
            ("age = { mean = 50, deviation = 0 }", "\"age\" has the deviation 0.0"),
            ("age = { mean = 50, deviation = -1 }", "\"age\" has the deviation -1.0"),
            ("age = { mean = 50, deviation = 1e-30 }", "\"age\" has the deviation 1e-30"),
            ("age = { mean = 50, deviation = inf }", "\"age\" has the deviation inf"),
        ] {
            let detail = declare(columns).unwrap_err().detail;
            assert!(detail.contains(words), "{detail}");
        }
        for (keys, words) in [
            ("", "scaling requires [train] and robust"),
            ("robust = {}\nvalidation_fraction = 0.2", "without validation_fraction"),
        ] {
            let detail = create(&format!("{keys}\nscaling = {{ {AGE} }}")).unwrap_err().detail;
            assert!(detail.contains(words), "{detail}");
        }
        let Workload::Scaled(mut spec) = declare(AGE).unwrap().workload else { panic!("scaled") };
        spec.workload.robust.groups = 3;
        let detail = Workload::Scaled(spec).check().unwrap_err().to_string();
        assert!(detail.contains("remove scaling or robust.groups"), "{detail}");
    }

    #[test]
    fn a_drafted_scaling_is_coarse_and_survives_a_job_file() {
        let mut job = JobSpec::read(&write_job(ROBUST)).unwrap();
        let schema = job.train.clone().unwrap().schema;
        // One year is 2^32. The mean is 61 years, and the deviation is 13 years or 0.
        for (std, mean, deviation) in [(13 << 32, 62.0, 14.0), (0, 66.0, 64.0)] {
            let moments = MomentTable { rows: 9, columns: vec![Moment { mean: 11 << 32, std }] };
            let scaling = moments.draft_scaling(&schema);
            assert_eq!(
                scaling,
                BTreeMap::from([("age".to_owned(), ColumnScaling { mean, deviation })])
            );
            job.scaling = Some(scaling);
            assert_eq!(JobSpec::read(&job.to_toml().unwrap()).unwrap(), job);
        }
    }
}
