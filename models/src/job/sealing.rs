//! Implements the choice between private, sealed and exact trees, by the keys `sealed` and `privacy`.
//!
//! Beyond the job's keys, sealing needs two authorities, and `max_parties` × `max_rows` × the largest weight ≤ 2^32.
//! `sealed = false` acts like `--exact`. With `[privacy]`, a job that names `splits` or an `edition` of exact trees does not get
//! private trees.

use quorate_crypto::schemes;
use quorate_protocols::rejection::Rejection;
use quorate_protocols::sealed::SealingTerms;
use quorate_protocols::workload::{BoostSpec, JobTerms, Splits, Workload};

use super::defaults;
use super::resolved::{Job, reject};
use super::spec::JobSpec;
use super::trees_draft::TreesDraft;

/// What a job's author asks for, and what the services allow.
pub(super) struct SealingChoice {
    pub(super) sealed: Option<bool>,
    /// Whether there are two authorities.
    pub(super) can_seal: bool,
}

impl SealingChoice {
    /// Gives the job its kind of trees, and their defaults for the keys that the `draft` omits.
    pub(super) fn apply(&self, job: &mut Job, draft: Option<TreesDraft>) -> Result<(), Rejection> {
        let general = &job.general;
        draft.iter().try_for_each(TreesDraft::check_edition)?;
        if let Some(Workload::Boost(trees)) = job.workload.continued().map(|next| &next.workload) {
            job.way_to_seal = self.check_continued(general, trees)?;
        } else {
            job.way_to_seal = match (&mut job.workload, draft) {
                (Workload::Boost(trees), draft) => {
                    let way_to_seal;
                    (*trees, way_to_seal) =
                        self.choose_new(general, &draft.unwrap_or_else(|| trees.clone().into()))?;
                    way_to_seal
                }
                _ if self.sealed == Some(true) => {
                    return Err(reject("sealed = true requires [boost]; remove it"));
                }
                (Workload::Tune(tune), Some(draft)) => {
                    tune.boost = Some(self.choose_tuned(general, &draft));
                    None
                }
                _ => None,
            };
        }
        Ok(())
    }

    /// Returns the trees of a new model. If they are exact, it also returns the way to sealed trees,
    /// or with noise to private ones.
    fn choose_new(
        &self,
        job: &JobSpec,
        draft: &TreesDraft,
    ) -> Result<(BoostSpec, Option<String>), Rejection> {
        let written = draft.to_spec();
        let may_be_private = job.privacy.is_some() && !written.is_sealed();
        if !(may_be_private || written.is_private()) {
            let (trees, way) = self.choose_sealed(job, draft)?;
            return Ok((trees, way.filter(|_| job.privacy.is_none())));
        }
        let private = draft.to_private();
        let mut steps = self.list_obstacles(job, &private);
        let refusals = [
            (self.sealed == Some(false), "remove --exact or sealed = false"),
            (may_be_private && draft.edition.is_some(), "remove edition"),
            (may_be_private && draft.splits == Some(Splits::Best), "remove splits"),
            (![0, job.max_parties].contains(&job.quorum), "set quorum = max_parties"),
        ];
        steps.extend(refusals.into_iter().filter(|own| own.0).map(|own| own.1.to_owned()));
        if steps.is_empty() {
            let has_limit = draft.max_rows.is_some();
            return Ok((if has_limit { private } else { count_all_rows(job, private) }, None));
        }
        let (way, holds_out) = (
            steps.join(", and "),
            job.validation_fraction.is_some() || private.held_out_permille > 0,
        );
        if written.is_private() || self.sealed == Some(true) || holds_out {
            return Err(reject(format!("cannot train private trees; {way}")));
        }
        Ok((self.choose_sealed(job, draft)?.0, Some(way)))
    }

    /// Returns sealed trees, or exact trees and the way to sealed ones.
    fn choose_sealed(
        &self,
        job: &JobSpec,
        draft: &TreesDraft,
    ) -> Result<(BoostSpec, Option<String>), Rejection> {
        let written = draft.to_spec();
        if let (Some(sealed), Some(edition)) = (self.sealed, draft.edition)
            && sealed != written.is_sealed()
        {
            return Err(reject(format!(
                "sealed = {sealed} contradicts edition = {edition}; remove edition"
            )));
        }
        let sealed = draft.to_sealed();
        let mut steps = self.list_obstacles(job, &sealed);
        if self.sealed == Some(true) || written.is_sealed() {
            require_none(&steps, "train exact trees (sealed = false, and no edition)")?;
        } else {
            if self.sealed == Some(false) {
                steps.push("remove --exact or sealed = false".to_owned());
            }
            if draft.edition.is_some() {
                steps.push("remove edition".to_owned());
            }
        }
        let lift_row_limit = |trees| match draft.max_rows {
            None => count_all_rows(job, trees),
            Some(_) => trees,
        };
        if steps.is_empty() {
            return Ok((lift_row_limit(sealed), None));
        }
        Ok((lift_row_limit(draft.to_exact(&job.scheme)), Some(steps.join(", and "))))
    }

    /// A continued training keeps the kind of its model's trees. Returns the way to sealed trees if
    /// they are exact.
    fn check_continued(
        &self,
        job: &JobSpec,
        trees: &BoostSpec,
    ) -> Result<Option<String>, Rejection> {
        let kind = if trees.is_sealed() { "sealed" } else { "exact" };
        if self.sealed == Some(!trees.is_sealed()) {
            return Err(reject(format!(
                "the model has {kind} trees, and a continued training keeps their kind; \
                 train a new model instead"
            )));
        }
        if !trees.is_sealed() {
            return Ok(job.privacy.is_none().then(|| "train a new model".to_owned()));
        }
        let trees = &trees.clone().share_rows(job.max_parties);
        require_none(&self.list_obstacles(job, trees), "train a new model with exact trees")?;
        Ok(None)
    }

    /// Lets a tuning start from the settings of the sealed training that will follow it.
    fn choose_tuned(&self, job: &JobSpec, draft: &TreesDraft) -> BoostSpec {
        let will_seal = self.sealed.is_none()
            && draft.edition.is_none()
            && self.list_obstacles(job, &draft.to_sealed()).is_empty();
        if will_seal { draft.to_tuned() } else { draft.to_exact(&job.scheme) }
    }

    /// Returns a remedy for everything that keeps the job from training the `sealed` trees.
    fn list_obstacles(&self, job: &JobSpec, sealed: &BoostSpec) -> Vec<String> {
        let terms = SealingTerms {
            can_services_seal: self.can_seal,
            scheme: schemes::by_name(&job.scheme).map(|scheme| scheme.info().id),
            modulus_bits: job.modulus_bits,
            has_noise: job.privacy.is_some(),
            parties: job.max_parties,
        };
        let mut remedies = terms.list_remedies(sealed);
        // The share of validation rows does not matter here.
        let held_out_permille = job.validation_fraction.map(|_| 100);
        let terms = JobTerms { parties: job.max_parties, held_out_permille, ..JobTerms::default() };
        if remedies.is_empty()
            && let Err(error) = Workload::Boost(sealed.clone()).settled(&terms).check()
        {
            remedies.push(format!("change this setting: {error}"));
        }
        remedies
    }
}

/// Returns trees with a `max_rows` that no real table reaches, unless the job has no room for their
/// sums.
fn count_all_rows(job: &JobSpec, trees: BoostSpec) -> BoostSpec {
    let most = trees.count_most_rows(job.max_parties);
    let raised = BoostSpec { max_rows: most.max(trees.max_rows), ..trees.clone() };
    let terms = JobTerms { parties: job.max_parties, ..JobTerms::default() };
    let [before, after] =
        [&trees, &raised].map(|spec| Workload::Boost(spec.clone()).settled(&terms));
    let is_usual = (job.privacy.is_none() || trees.is_private())
        && job.scheme == defaults::scheme()
        && job.modulus_bits == defaults::modulus_bits();
    if is_usual && after.check().is_ok() && after.rounds() == before.rounds() {
        raised
    } else {
        trees
    }
}

fn require_none(remedies: &[String], alternative: &str) -> Result<(), Rejection> {
    if remedies.is_empty() {
        return Ok(());
    }
    Err(reject(format!("cannot seal the trees; {}, or {alternative}", remedies.join(", and "))))
}

#[cfg(test)]
mod tests {
    use super::*;

    const EXACT_TREES_REVEAL: &str = "this job trains exact trees, whose sums let the aggregator, \
        the job's creator and every party rebuild the rows of a rare class, such as frauds";
    const ALL_ROWS: u64 = 1 << 32;
    const SERVICES_REMEDY: &str = "use an aggregator with at least two authorities";
    const NOISE: &str = "privacy = { data_set = \"d\", epsilon = 1.0 }";

    fn read(general: &str, boost: &str) -> JobSpec {
        let text = format!(
            "title = \"t\"\nmax_parties = 3\n{general}\n[boost]\n{boost}\n[boost.schema]\ntarget = \"t\"\n\
             classes = [\"0\", \"1\"]\ncolumns = [{{ name = \"x\", kind = {{ numeric = {{ offset = 0.0, scale_log2 = 4 }} }} }}]"
        );
        JobSpec::read(&text).unwrap()
    }

    fn settle(spec: JobSpec, authorities: usize) -> (BoostSpec, Option<String>) {
        let job = spec.resolve(authorities).unwrap();
        let note = job.warn_of_exact_trees();
        let Workload::Boost(trees) = job.workload else { unreachable!() };
        (trees, note)
    }

    fn plain() -> BoostSpec {
        read("", "").boost.unwrap().to_spec()
    }

    #[test]
    fn sealed_trees_take_their_defaults_only_for_omitted_keys() {
        let unlimited = BoostSpec { max_rows: ALL_ROWS / 3, ..plain() };
        let sealed = unlimited.clone().with_sealed_defaults();
        for (general, boost) in
            [("", ""), ("format = 2", ""), ("sealed = true", ""), ("", "edition = 8")]
        {
            assert_eq!(settle(read(general, boost), 2), (sealed.clone(), None));
        }
        let keys = "trees = 100\ndepth = 6\nlearning_rate = 0.1\nl2 = 5.0\ngamma = 0.0\nmin_rows = 20\ncolsample = 1.0\nbins = 64";
        assert_eq!(settle(read("", keys), 2), (unlimited.into_sealed(), None));
    }

    #[test]
    fn trees_that_cannot_be_sealed_get_the_exact_defaults_unless_sealing_is_demanded() {
        for (general, boost, authorities, (edition, max_rows), remedy) in [
            ("", "", 1, (3, ALL_ROWS / 3), SERVICES_REMEDY),
            ("", "max_rows = 1048576", 1, (3, 1 << 20), SERVICES_REMEDY),
            ("scheme = \"rlwe\"", "", 2, (2, 1 << 20), "use the scheme pad"),
            ("modulus_bits = 32", "", 2, (3, 1 << 20), "set modulus_bits = 64"),
            ("", "splits = \"random\"", 2, (3, ALL_ROWS / 3), "set splits = \"best\""),
            ("", "max_rows = 1431655766", 2, (3, 1_431_655_766), "lower max_rows to 1431655765"),
        ] {
            let note = format!("{EXACT_TREES_REVEAL}; to get sealed trees, {remedy}");
            let written = read(general, boost).boost.unwrap().to_spec();
            let exact = BoostSpec { l2: 10.0, gamma: 1.0, max_rows, edition, ..written };
            assert_eq!(settle(read(general, boost), authorities), (exact, Some(note)));
            for job in [
                read(&format!("sealed = true\n{general}"), boost),
                read(general, &format!("edition = 8\n{boost}")),
            ] {
                let why = job.resolve(authorities).unwrap_err().detail;
                assert!(why.starts_with(&format!("cannot seal the trees; {remedy}, or")), "{why}");
            }
        }
        let private = BoostSpec { max_rows: ALL_ROWS / 3, ..plain().with_rule_defaults() };
        assert_eq!(settle(read(NOISE, ""), 2), (private, None));
        let (trees, note) = settle(read(NOISE, ""), 1);
        assert_eq!(trees, plain().with_exact_defaults());
        assert!(note.unwrap().ends_with(&format!("to get private trees, {SERVICES_REMEDY}")));
    }

    #[test]
    fn private_trees_are_rules_unless_they_are_too_deep_or_name_their_edition() {
        for (boost, expected) in [
            ("", Some((9, 90, 4))),
            ("depth = 6", Some((9, 90, 6))),
            ("depth = 7", Some((7, 30, 7))),
            ("edition = 7", Some((7, 30, 5))),
            ("edition = 9", Some((9, 90, 4))),
            ("edition = 9\ndepth = 7", None),
        ] {
            let found = read(NOISE, boost).resolve(2).ok().map(|job| {
                let Workload::Boost(trees) = &job.workload else { unreachable!() };
                (trees.edition, trees.trees, trees.depth)
            });
            assert_eq!(found, expected, "{boost:?}");
        }
    }

    #[test]
    fn an_author_can_keep_exact_trees() {
        for (general, boost, remedy) in [
            ("sealed = false", "", "remove --exact or sealed = false"),
            ("", "edition = 3", "remove edition"),
        ] {
            let note = format!("{EXACT_TREES_REVEAL}; to get sealed trees, {remedy}");
            let expected = BoostSpec { max_rows: ALL_ROWS / 3, ..plain().with_exact_defaults() };
            assert_eq!(settle(read(general, boost), 2), (expected, Some(note)));
        }
    }

    #[test]
    fn keys_that_name_a_column_become_roles_and_get_validation_rows() {
        let keys = "validation_date = \"day\"\nmonotone = { x = -1 }";
        let trees = settle(JobSpec::read(&read(keys, "").to_toml().unwrap()).unwrap(), 2).0;
        assert_eq!((trees.list_directions(), trees.validates_by_date()), (vec![-1], true));
        assert_eq!(trees.held_out_permille, 200);
        assert_eq!(settle(read("", "patience = 5"), 1).0.held_out_permille, 200);
        let why = read("monotone = { x = 2 }", "").resolve(2).unwrap_err().detail;
        assert_eq!(why, "monotone: \"x\" is 2; write 1 or -1");
    }

    #[test]
    fn other_formats_retired_editions_and_contradictions_are_rejected() {
        let sum = "title = \"t\"\nmax_parties = 3\nsealed = true\n[sum]\ndim = 1\nmax_abs = 1";
        for (job, why) in [
            (read("format = 1", ""), "format is 1, but this version reads only format 2"),
            (read("format = 3", ""), "format is 3, but"),
            (read("", "edition = 1"), "trees of edition 1 are no longer trained"),
            (read("", "edition = 5"), "trees of edition 5 are no longer trained"),
            (read("", "edition = 6"), "trees of edition 6 are no longer trained"),
            (read("sealed = true", "edition = 4"), "sealed = true contradicts edition = 4"),
            (read("sealed = false", "edition = 8"), "sealed = false contradicts edition = 8"),
            (JobSpec::read(sum).unwrap(), "sealed = true requires [boost]"),
        ] {
            let error = job.resolve(2).unwrap_err();
            assert!(error.detail.starts_with(why), "{error}");
        }
    }

    /// JSON has no NaN, and writes `null` for it.
    #[test]
    fn null_is_no_omitted_key() {
        let request = serde_json::to_string(&read("", "l2 = nan")).unwrap();
        assert!(serde_json::from_str::<JobSpec>(&request).unwrap_err().is_data());
    }

    /// A creator of 0.9.0 takes today's aggregator for one that cannot seal, and posts exact trees with these keys.
    #[test]
    fn a_request_with_the_keys_of_a_model_file_is_rejected() {
        for key in ["row_share", "column_share"] {
            let mut request = serde_json::json!(read("", ""));
            request["boost"][key] = 1.0.into();
            let why = serde_json::from_value::<JobSpec>(request).unwrap_err().to_string();
            assert!(why.starts_with(&format!("unknown field `{key}`")), "{why}");
        }
    }
}
