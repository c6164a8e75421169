//! Implements the choice between private, sealed and exact trees, by the keys `format`, `sealed`
//! and `privacy`.
//!
//! Beyond the job's keys, sealing needs services that support it (`sealed_trees` in `GET /v1/aggregator`), and `max_parties` ×
//! `max_rows` × the largest weight ≤ 2^32. `sealed = false` acts like `--exact`. With `[privacy]`, a file that names `splits`
//! or `edition` does not get private trees by default.

use quorate_crypto::schemes;
use quorate_protocols::internal::{LAST_EDITION, NOISY_SUMS_EDITION, SEALED_EDITION};
use quorate_protocols::rejection::Rejection;
use quorate_protocols::sealed::SealingTerms;
use quorate_protocols::workload::{BoostSpec, JobTerms, Splits, Workload};

use super::defaults;
use super::general_keys::GeneralKeys;
use super::resolved::{Job, reject};
use super::trees_draft::{NO_EDITION, TreesDraft};

/// What a job's author asks for, and what the services allow.
pub(super) struct SealingChoice {
    pub(super) is_current: bool,
    pub(super) sealed: Option<bool>,
    /// The latest edition of sealed trees that the services support.
    pub(super) latest: Option<u8>,
}

impl SealingChoice {
    /// Gives the job its kind of trees, and their defaults for the keys that the `draft` omits.
    pub(super) fn apply(&self, job: &mut Job, draft: Option<TreesDraft>) -> Result<(), Rejection> {
        let general = &job.general;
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
        job: &GeneralKeys,
        draft: &TreesDraft,
    ) -> Result<(BoostSpec, Option<String>), Rejection> {
        let written = draft.to_spec();
        let may_be_private = self.is_current && job.privacy.is_some() && !written.is_sealed();
        if !(may_be_private || written.is_private()) {
            let (trees, way) = self.choose_sealed(job, draft)?;
            return Ok((trees, way.filter(|_| job.privacy.is_none())));
        }
        let private = draft.to_private(self.latest.unwrap_or(LAST_EDITION));
        let mut steps = self.list_obstacles(job, &private);
        let lacks_weights = self.latest.is_some_and(|latest| latest < NOISY_SUMS_EDITION);
        let refusals = [
            (
                lacks_weights && private.schema.find_weight().is_some(),
                "upgrade all services, for the weight column",
            ),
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
        let (way, holds_out) =
            (steps.join(", and "), job.held_out.is_some() || private.held_out_permille > 0);
        if written.is_private() || self.sealed == Some(true) || holds_out {
            return Err(reject(format!("cannot train private trees; {way}")));
        }
        Ok((self.choose_sealed(job, draft)?.0, Some(way)))
    }

    /// Returns sealed trees, or exact trees and the way to sealed ones.
    fn choose_sealed(
        &self,
        job: &GeneralKeys,
        draft: &TreesDraft,
    ) -> Result<(BoostSpec, Option<String>), Rejection> {
        let written = draft.to_spec();
        if let (Some(sealed), Some(edition)) = (self.sealed, draft.edition)
            && edition != NO_EDITION
            && sealed != written.is_sealed()
        {
            return Err(reject(format!(
                "sealed = {sealed} contradicts edition = {edition}; remove edition"
            )));
        }
        let sealed = draft.to_sealed(self.latest.unwrap_or(LAST_EDITION));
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
            if !self.is_current {
                steps.push(match draft.list_sealed_defaults().as_slice() {
                    [] => "add format = 2".to_owned(),
                    keys => format!("add format = 2, whose defaults are {}", keys.join(", ")),
                });
            }
        }
        let lift_row_limit = |trees| match draft.max_rows {
            None => count_all_rows(job, trees),
            Some(_) => trees,
        };
        if steps.is_empty() {
            return Ok((lift_row_limit(sealed), None));
        }
        let mut exact = if self.is_current { draft.to_exact() } else { written };
        // Without the newer keys, the request may come from an earlier client, whose parties need
        // the earlier edition.
        let has_newer_keys = self.is_current || self.sealed.is_some();
        if has_newer_keys && exact.edition == NO_EDITION && draft.edition.is_none() {
            exact.edition = defaults::edition(&job.scheme, &exact).unwrap_or(NO_EDITION);
        }
        let exact = if self.is_current { lift_row_limit(exact) } else { exact };
        Ok((exact, Some(steps.join(", and "))))
    }

    /// A continued training keeps the kind of its model's trees. Returns the way to sealed trees if
    /// they are exact.
    fn check_continued(
        &self,
        job: &GeneralKeys,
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
    fn choose_tuned(&self, job: &GeneralKeys, draft: &TreesDraft) -> BoostSpec {
        // A tuning opens whole histograms, which the finer bins of later editions would lengthen.
        let sealed = draft.to_sealed(SEALED_EDITION);
        let will_seal = self.is_current
            && self.sealed.is_none()
            && draft.edition.is_none()
            && self.list_obstacles(job, &sealed).is_empty();
        if will_seal { sealed.into_exact() } else { draft.to_spec() }
    }

    /// Returns a remedy for everything that keeps the job from training the `sealed` trees.
    fn list_obstacles(&self, job: &GeneralKeys, sealed: &BoostSpec) -> Vec<String> {
        let terms = SealingTerms {
            can_services_seal: self.latest >= Some(sealed.edition),
            scheme: schemes::by_name(&job.scheme).map(|scheme| scheme.info().id),
            modulus_bits: job.ring,
            has_noise: job.privacy.is_some(),
            parties: job.max_parties,
        };
        let mut remedies = terms.list_remedies(sealed);
        // The share of validation rows does not matter here.
        let held_out_permille = job.held_out.map(|_| 100);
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
fn count_all_rows(job: &GeneralKeys, trees: BoostSpec) -> BoostSpec {
    let most = trees.count_most_rows(job.max_parties);
    let raised = BoostSpec { max_rows: most.max(trees.max_rows), ..trees.clone() };
    let terms = JobTerms { parties: job.max_parties, ..JobTerms::default() };
    let [before, after] =
        [&trees, &raised].map(|spec| Workload::Boost(spec.clone()).settled(&terms));
    let is_usual = (job.privacy.is_none() || trees.is_private())
        && job.scheme == defaults::scheme()
        && job.ring == defaults::ring();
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
    use crate::job::JobFile;
    use crate::job::draft::JobDraft;
    use crate::job::resolve::Services;

    const EXACT_TREES_REVEAL: &str = "this job trains exact trees, whose sums let the aggregator, \
        the job's creator and every party rebuild the rows of a rare class, such as frauds";
    const ALL_ROWS: u64 = 1 << 32;
    const SERVICES_REMEDY: &str =
        "use an aggregator with at least two authorities, and upgrade all these services";

    fn read(general: &str, boost: &str) -> JobFile {
        let text = format!(
            "title = \"t\"\nmax_parties = 3\n{general}\n[boost]\n{boost}\n[boost.schema]\ntarget = \"t\"\n\
             classes = [\"0\", \"1\"]\ncolumns = [{{ name = \"x\", kind = {{ numeric = {{ offset = 0.0, scale_log2 = 4 }} }} }}]"
        );
        JobFile::read(&text).unwrap()
    }

    fn settle(mut job: JobFile, can_seal: bool) -> (BoostSpec, Option<String>) {
        let note = job.settle_sealing(can_seal).unwrap();
        assert_eq!((job.newer.format, job.newer.sealed), (None, None));
        (job.spec.boost.unwrap(), note)
    }

    fn exact() -> BoostSpec {
        read("", "").spec.boost.unwrap()
    }

    #[test]
    fn sealed_trees_take_their_defaults_only_for_omitted_keys() {
        let unlimited = BoostSpec { max_rows: ALL_ROWS / 3, ..exact() };
        let sealed = unlimited.clone().with_sealed_defaults();
        for (general, boost) in [("format = 2", ""), ("sealed = true", ""), ("", "edition = 8")] {
            assert_eq!(settle(read(general, boost), true), (sealed.clone(), None));
        }
        // These are the defaults of exact trees.
        let keys = "trees = 100\ndepth = 6\nlearning_rate = 0.1\nl2 = 5.0\ngamma = 0.0\nmin_rows = 20\ncolsample = 1.0\nbins = 64";
        assert_eq!(settle(read("format = 2", keys), true), (unlimited.into_sealed(), None));
    }

    #[test]
    fn sealed_trees_get_the_latest_edition_that_the_services_and_the_author_allow() {
        for (boost, latest, expected) in [
            ("", 8, Some((8, 1000, false))),
            ("", 7, Some((6, 1000, true))),
            ("", 6, Some((6, 1000, true))),
            ("edition = 6", 8, Some((6, 1000, true))),
            ("edition = 8", 7, None),
            ("", 5, Some((5, 64, true))),
            ("edition = 5", 6, Some((5, 64, true))),
            ("edition = 6", 5, None),
        ] {
            let services = Services { sealed_edition: Some(latest) };
            let job = JobDraft::from(read("format = 2", boost)).resolve(services).ok();
            let found = job.map(|job| {
                let Workload::Boost(trees) = &job.workload else { unreachable!() };
                (trees.edition, trees.bins, job.warn_of_exact_trees().is_some())
            });
            assert_eq!(found, expected, "{boost:?} with services of edition {latest}");
        }
    }

    #[test]
    fn trees_that_cannot_be_sealed_get_the_exact_defaults_unless_sealing_is_demanded() {
        for (general, boost, can_seal, max_rows, remedy) in [
            ("", "", false, ALL_ROWS / 3, SERVICES_REMEDY),
            ("", "max_rows = 1048576", false, 1 << 20, SERVICES_REMEDY),
            ("scheme = \"rlwe\"", "", true, 1 << 20, "use the scheme pad"),
            ("modulus_bits = 32", "", true, 1 << 20, "set modulus_bits = 64"),
            ("", "splits = \"random\"", true, ALL_ROWS / 3, "set splits = \"best\""),
            ("", "max_rows = 1431655766", true, 1_431_655_766, "lower max_rows to 1431655765"),
        ] {
            let note = format!("{EXACT_TREES_REVEAL}; to get sealed trees, {remedy}");
            let old = read(general, boost).spec.boost.unwrap();
            let old = BoostSpec { l2: 10.0, gamma: 1.0, max_rows, ..old };
            let current = read(&format!("format = 2\n{general}"), boost);
            assert_eq!(settle(current, can_seal), (old, Some(note)));
            for mut job in [
                read(&format!("sealed = true\n{general}"), boost),
                read(general, &format!("edition = 5\n{boost}")),
            ] {
                let why = job.settle_sealing(can_seal).unwrap_err().detail;
                assert!(why.starts_with(&format!("cannot seal the trees; {remedy}, or")), "{why}");
            }
        }
        let noisy = read("format = 2\nprivacy = { data_set = \"d\", epsilon = 1.0 }", "");
        let private = BoostSpec { max_rows: ALL_ROWS / 3, ..exact().with_private_defaults() };
        assert_eq!(settle(noisy.clone(), true), (private, None));
        let (trees, note) = settle(noisy, false);
        assert_eq!(trees, exact().with_exact_defaults());
        assert!(note.unwrap().ends_with(&format!("to get private trees, {SERVICES_REMEDY}")));
    }

    #[test]
    fn flags_get_rules_if_services_and_depth_allow_and_job_files_only_if_they_ask() {
        for (has_flags, boost, latest, expected) in [
            (true, "", 9, Some((9, 90, 4))),
            (true, "depth = 6", 9, Some((9, 90, 6))),
            (true, "depth = 7", 9, Some((7, 30, 7))),
            (true, "", 8, Some((7, 30, 5))),
            (true, "edition = 7", 9, Some((7, 30, 5))),
            (false, "", 9, Some((7, 30, 5))),
            (false, "edition = 9", 9, Some((9, 90, 4))),
            (false, "edition = 9", 8, None),
            (false, "edition = 9\ndepth = 7", 9, None),
        ] {
            let file = read("format = 2\nprivacy = { data_set = \"d\", epsilon = 1.0 }", boost);
            let mut draft = JobDraft::from(file);
            if has_flags {
                let chosen = Vec::from_iter(boost.split(' ').take(1));
                draft = draft.with_current_defaults(&chosen);
            }
            let job = draft.resolve(Services { sealed_edition: Some(latest) }).ok();
            let found = job.map(|job| {
                let Workload::Boost(trees) = &job.workload else { unreachable!() };
                (trees.edition, trees.trees, trees.depth)
            });
            assert_eq!(found, expected, "{boost:?} with services of edition {latest}");
        }
    }

    #[test]
    fn an_author_can_keep_exact_trees() {
        let sealed = exact().with_sealed_defaults();
        let keys = "depth = 6\nlearning_rate = 0.1\nl2 = 5.0\nmin_rows = 20\ncolsample = 1.0\nbins = 64\ntrees = 100";
        let named = format!("add format = 2, whose defaults are gamma = {:?}", sealed.gamma);
        for (general, boost, remedy) in [
            ("", keys, named.as_str()),
            ("format = 1", keys, &named),
            (
                "sealed = false\nformat = 2",
                "l2 = 5.0\ngamma = 0.0",
                "remove --exact or sealed = false",
            ),
            ("format = 2", "edition = 3\nl2 = 5.0\ngamma = 0.0", "remove edition"),
        ] {
            let note = format!("{EXACT_TREES_REVEAL}; to get sealed trees, {remedy}");
            let max_rows = if general.contains("format = 2") { ALL_ROWS / 3 } else { 1 << 20 };
            let expected = BoostSpec { max_rows, ..exact() };
            assert_eq!(settle(read(general, boost), true), (expected, Some(note)));
        }
    }

    #[test]
    fn keys_that_name_a_column_become_roles_and_get_validation_rows() {
        let keys = "format = 2\nvalidation_date = \"day\"\nmonotone = { x = -1 }";
        let job = JobFile::read(&read(keys, "").to_toml().unwrap()).unwrap();
        let trees = settle(job, true).0;
        assert_eq!((trees.list_directions(), trees.validates_by_date()), (vec![-1], true));
        assert_eq!(trees.held_out_permille, 200);
        let share = |general| settle(read(general, "patience = 5"), false).0.held_out_permille;
        assert_eq!(["format = 2", ""].map(share), [200, 0]);
        let why = read("monotone = { x = 2 }", "").into_spec().unwrap_err().detail;
        assert_eq!(why, "monotone: \"x\" is 2; write 1 or -1");
    }

    #[test]
    fn unknown_formats_and_contradictions_are_rejected() {
        let sum = "title = \"t\"\nmax_parties = 3\nsealed = true\n[sum]\ndim = 1\nmax_abs = 1";
        for (job, why) in [
            (read("format = 3", ""), "format is 3; this version reads the formats 1 and 2"),
            (read("sealed = true", "edition = 4"), "sealed = true contradicts edition = 4"),
            (read("sealed = false", "edition = 5"), "sealed = false contradicts edition = 5"),
            (JobFile::read(sum).unwrap(), "sealed = true requires [boost]"),
        ] {
            let error = job.into_spec().unwrap_err();
            assert!(error.detail.starts_with(why), "{error}");
        }
    }

    /// JSON has no NaN, and writes `null` for it.
    #[test]
    fn null_is_no_omitted_key() {
        let request = serde_json::to_string(&read("", "l2 = nan")).unwrap();
        assert!(serde_json::from_str::<JobFile>(&request).unwrap_err().is_data());
    }

    #[test]
    fn a_printed_job_is_the_same_job_before_and_after_the_choice() {
        for can_seal in [false, true] {
            for mut job in [read("format = 2", "depth = 6"), read("", "").preferring_sealed()] {
                let expected = settle(job.clone(), can_seal).0;
                assert_eq!(expected.is_sealed(), can_seal);
                for _ in 0..2 {
                    let json = serde_json::to_string(&job).unwrap();
                    let toml = JobFile::read(&job.to_toml().unwrap()).unwrap();
                    for again in [toml, serde_json::from_str(&json).unwrap()] {
                        assert_eq!(settle(again, can_seal).0, expected);
                    }
                    job.settle_sealing(can_seal).unwrap();
                }
            }
        }
    }
}
