//! Gives a job the protection that its creator has named, which is private by default. Nothing falls back to a weaker one.
//!
//! Private and sealed trees need two authorities, the scheme `pad`, and `max_parties` × `max_rows` × the largest weight ≤ 2^32.

use quorate_crypto::schemes;
use quorate_crypto::sum::Family;
use quorate_protocols::job::Protection;
use quorate_protocols::rejection::Rejection;
use quorate_protocols::sealed::SealingTerms;
use quorate_protocols::workload::{BoostSpec, JobTerms, LabelPrivacy, TrainSpec, Workload};

use super::defaults;
use super::resolved::{Job, reject};
use super::spec::JobSpec;
use super::tables::PrivacyTable;
use super::trees_draft::TreesDraft;
use crate::learn::presets::use_clipped_steps;

impl JobSpec {
    /// Returns the weaker protection that the keys name.
    fn find_named_protection(&self) -> Result<Option<Protection>, Rejection> {
        let keys = [
            (self.shared_noise, Protection::SharedNoise),
            (self.sealed, Protection::Sealed),
            (self.exact, Protection::Exact),
        ];
        let named = Vec::from_iter(keys.iter().filter(|(key, _)| *key == Some(true)));
        match named.as_slice() {
            [] => Ok(None),
            [(_, protection)] => Ok(Some(*protection)),
            [(_, first), (_, second), ..] => Err(reject(format!(
                "a job has one protection, but this one is both {first} and {second}; remove one"
            ))),
        }
    }

    /// Returns whether the job names a protection that has no epsilon.
    #[doc(hidden)]
    #[must_use]
    pub fn waives_epsilon(&self) -> bool {
        self.sealed == Some(true) || self.exact == Some(true)
    }

    /// Returns whether the parties cannot verify totals under the job's scheme.
    fn lacks_tags(&self) -> bool {
        let family = schemes::by_name(&self.scheme).map(|scheme| scheme.info().family);
        matches!(family, Some(Family::Threshold | Family::PairwiseMasking))
    }
}

impl Job {
    /// Applies the job's protection. Trees get the defaults of their kind for the keys that the `draft` omits.
    pub(super) fn protect(
        &mut self,
        draft: Option<TreesDraft>,
        authorities: usize,
    ) -> Result<(), Rejection> {
        draft.iter().try_for_each(TreesDraft::check_edition)?;
        let named = self.general.find_named_protection()?;
        if named == Some(Protection::Sealed) && !self.workload.has_boosted_trees() {
            return Err(reject("only a training of boosted trees can be sealed; remove sealed"));
        }
        match &self.workload {
            Workload::Vertical(spec) => {
                let has_noise = spec.needs_target() && spec.labels != LabelPrivacy::Visible;
                if named == Some(Protection::Exact) && has_noise {
                    return Err(reject(
                        "the key `labels` sets the noise of a vertical job; remove exact",
                    ));
                }
                Ok(())
            }
            Workload::Payments(spec) => {
                if !spec.only_scores() && named != Some(Protection::Exact) {
                    self.general.privacy.get_or_insert_default();
                }
                Ok(())
            }
            _ if self.general.waives_epsilon() && self.general.privacy.is_some() => {
                let protection = named.unwrap_or(Protection::Exact);
                Err(reject(format!(
                    "a job that is {protection} has no epsilon; remove {protection} to get a private job"
                )))
            }
            workload if workload.vector_len().is_some() => Ok(()),
            _ => {
                let has_trees = self.workload.has_boosted_trees();
                if has_trees && named == Some(Protection::SharedNoise) {
                    return Err(reject(
                        "boosted trees take no noise from the parties; remove shared_noise (--shared-noise) to get private rules",
                    ));
                }
                let usual = match self.general.lacks_tags() && !has_trees {
                    true => Protection::SharedNoise,
                    false => Protection::Private,
                };
                self.protect_table(named.unwrap_or(usual), draft, authorities)
            }
        }
    }

    fn protect_table(
        &mut self,
        protection: Protection,
        draft: Option<TreesDraft>,
        authorities: usize,
    ) -> Result<(), Rejection> {
        if !self.general.waives_epsilon() {
            self.general.privacy.get_or_insert_default();
        }
        let choice = TreesChoice { job: &self.general, can_seal: authorities > 1 };
        if let Some(Workload::Boost(trees)) = self.workload.continued().map(|next| &next.workload) {
            return choice.check_continued(trees, protection);
        }
        match (&mut self.workload, draft) {
            (Workload::Boost(trees), draft) => {
                let draft = draft.unwrap_or_else(|| trees.clone().into());
                *trees = choice.choose_new(&draft, protection)?;
                return Ok(());
            }
            (Workload::Tune(tune), Some(draft)) => tune.boost = Some(choice.choose_tuned(&draft)),
            _ => {}
        }
        if protection != Protection::Exact {
            self.prepare_for_noise()?;
            self.has_whole_noise = protection == Protection::Private;
        }
        Ok(())
    }

    /// Lets a training that names no method take clipped steps. Rejects a workload that can carry no noise.
    fn prepare_for_noise(&mut self) -> Result<(), Rejection> {
        let keys = &self.general;
        if let Workload::Train(spec) = &self.workload {
            let obstacles = [
                ("validation_fraction", keys.validation_fraction.is_some()),
                ("robust", keys.robust.is_some()),
                ("[train.local]", spec.steps.is_none() && !spec.is_newton()),
            ];
            if let Some((key, _)) = obstacles.iter().find(|(_, is_set)| *is_set) {
                return Err(reject_noise(&format!(
                    "with noise, this model trains by clipped steps, so remove {key}"
                )));
            }
            if spec.steps.is_none() {
                let TrainSpec { rounds, model, seed, .. } = *spec;
                use_clipped_steps(&mut self.workload, (rounds > 0).then_some(rounds));
                if let Workload::Train(spec) = &mut self.workload {
                    spec.model = model;
                    spec.seed = if seed == 0 { spec.seed } else { seed };
                }
            }
        }
        let clip = self.workload.clip().unwrap_or(1.0);
        let usual = PrivacyTable { clip: Some(clip), ..PrivacyTable::default() };
        let noise = usual.into_noise(&self.workload, keys.frac_bits)?;
        // The faults of a training depend on its keys, and the manifest's check names them.
        let is_training = matches!(self.workload, Workload::Train(_));
        match quorate_protocols::policy::noise::fault(&self.workload, &noise) {
            Some(fault) if !is_training => Err(reject_noise(fault)),
            _ => Ok(()),
        }
    }
}

fn reject_noise(why: &str) -> Rejection {
    reject(format!(
        "this job cannot be private: {why}. It can run with {}",
        Protection::Exact.advise()
    ))
}

/// Chooses boosted trees by the keys outside `[boost]`.
struct TreesChoice<'a> {
    job: &'a JobSpec,
    /// Whether there are two authorities.
    can_seal: bool,
}

impl TreesChoice<'_> {
    /// Returns the trees of a new model.
    fn choose_new(
        &self,
        draft: &TreesDraft,
        protection: Protection,
    ) -> Result<BoostSpec, Rejection> {
        let written = draft.to_spec();
        if let Some(edition) = draft.edition
            && find_protection(&written) != protection
        {
            return Err(reject(format!(
                "trees of edition {edition} are {}, but this job's protection is {protection}; remove edition",
                find_protection(&written)
            )));
        }
        let trees = match protection {
            Protection::Private => self.choose_private(draft)?,
            Protection::Sealed => {
                let sealed = draft.to_sealed();
                let remedies = self.list_obstacles(&sealed);
                self.require_none(draft, &remedies, protection, Protection::Exact)?;
                sealed
            }
            _ => draft.to_exact(&self.job.scheme),
        };
        Ok(if draft.max_rows.is_some() { trees } else { self.count_all_rows(trees) })
    }

    fn choose_private(&self, draft: &TreesDraft) -> Result<BoostSpec, Rejection> {
        let private = draft.to_private();
        let mut remedies = self.list_obstacles(&private);
        if ![0, self.job.max_parties].contains(&self.job.quorum) {
            remedies.push("set quorum = max_parties".to_owned());
        }
        let without_noise = JobSpec { privacy: None, ..self.job.clone() };
        let choice = TreesChoice { job: &without_noise, ..*self };
        let can_be_sealed = choice.list_obstacles(&draft.to_sealed()).is_empty();
        let weaker = if can_be_sealed { Protection::Sealed } else { Protection::Exact };
        self.require_none(draft, &remedies, Protection::Private, weaker)?;
        Ok(private)
    }

    /// A continued training keeps the kind of its model's trees.
    fn check_continued(&self, trees: &BoostSpec, protection: Protection) -> Result<(), Rejection> {
        if trees.is_private() && !trees.has_rules() {
            return Err(reject("complete private trees are no longer trained; train a new model"));
        }
        let kind = find_protection(trees);
        if kind != protection {
            let remedy = match kind {
                Protection::Private => format!("remove {}", protection.flag()),
                _ => format!("train a new model, or continue with {}", kind.advise()),
            };
            return Err(reject(format!(
                "the model has {kind} trees, and a continued training keeps their kind; {remedy}"
            )));
        }
        let trees = &trees.clone().share_rows(self.job.max_parties);
        let remedies = if trees.is_sealed() { self.list_obstacles(trees) } else { Vec::new() };
        match remedies.as_slice() {
            [] => Ok(()),
            _ => Err(reject(format!("cannot continue {kind} trees; {}", remedies.join(", and ")))),
        }
    }

    /// Lets a tuning start from the settings of the sealed training that can follow it.
    fn choose_tuned(&self, draft: &TreesDraft) -> BoostSpec {
        let will_seal =
            draft.edition.is_none() && self.list_obstacles(&draft.to_sealed()).is_empty();
        if will_seal { draft.to_tuned() } else { draft.to_exact(&self.job.scheme) }
    }

    /// Returns a remedy for everything that keeps the job from training these sealed or private `trees`.
    fn list_obstacles(&self, trees: &BoostSpec) -> Vec<String> {
        let job = self.job;
        let terms = SealingTerms {
            can_services_seal: self.can_seal,
            scheme: schemes::by_name(&job.scheme).map(|scheme| scheme.info().id),
            modulus_bits: job.modulus_bits,
            has_noise: job.privacy.is_some(),
            parties: job.max_parties,
        };
        let mut remedies = terms.list_remedies(trees);
        if remedies.is_empty() {
            remedies.extend(self.find_wrong_setting(trees));
        }
        remedies
    }

    fn find_wrong_setting(&self, trees: &BoostSpec) -> Option<String> {
        // The share of validation rows does not matter here.
        let held_out_permille = self.job.validation_fraction.map(|_| 100);
        let parties = self.job.max_parties;
        let terms = JobTerms { parties, held_out_permille, ..JobTerms::default() };
        let error = Workload::Boost(trees.clone()).settled(&terms).check().err()?;
        Some(format!("change this setting: {error}"))
    }

    /// Rejects trees with the `wanted` protection if there are `remedies`, and names the `weaker` one if that would work.
    fn require_none(
        &self,
        draft: &TreesDraft,
        remedies: &[String],
        wanted: Protection,
        weaker: Protection,
    ) -> Result<(), Rejection> {
        if remedies.is_empty() {
            return Ok(());
        }
        let cause = format!("cannot train {wanted} trees; {}", remedies.join(", and "));
        let is_always_wrong = self.find_wrong_setting(&draft.to_exact(&self.job.scheme)).is_some();
        if weaker == Protection::Exact && is_always_wrong {
            return Err(reject(cause));
        }
        let other_model = match self.can_seal || wanted != Protection::Private {
            true => "",
            false => ". A logistic regression (--model logistic) is private with one authority too",
        };
        Err(reject(format!("{cause}{other_model}. These settings need {}", weaker.advise())))
    }

    /// Returns trees with a `max_rows` that no real table reaches, unless the job has no room for their sums.
    fn count_all_rows(&self, trees: BoostSpec) -> BoostSpec {
        let job = self.job;
        let most = trees.count_most_rows(job.max_parties);
        let raised = BoostSpec { max_rows: most.max(trees.max_rows), ..trees.clone() };
        let terms = JobTerms { parties: job.max_parties, ..JobTerms::default() };
        let [before, after] =
            [&trees, &raised].map(|spec| Workload::Boost(spec.clone()).settled(&terms));
        let is_usual =
            job.scheme == defaults::scheme() && job.modulus_bits == defaults::modulus_bits();
        if is_usual && after.check().is_ok() && after.rounds() == before.rounds() {
            raised
        } else {
            trees
        }
    }
}

/// Returns the protection of these trees.
const fn find_protection(trees: &BoostSpec) -> Protection {
    match (trees.is_private(), trees.is_sealed()) {
        (true, _) => Protection::Private,
        (false, true) => Protection::Sealed,
        (false, false) => Protection::Exact,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ALL_ROWS: u64 = 1 << 32;
    const SERVICES_REMEDY: &str = "use an aggregator with at least two authorities";
    const SEALED: &str = "sealed = true";
    const EXACT: &str = "exact = true";

    fn read(general: &str, boost: &str) -> JobSpec {
        let text = format!(
            "title = \"t\"\nmax_parties = 3\n{general}\n[boost]\n{boost}\n[boost.schema]\ntarget = \"t\"\n\
             classes = [\"0\", \"1\"]\ncolumns = [{{ name = \"x\", kind = {{ numeric = {{ offset = 0.0, scale_log2 = 4 }} }} }}]"
        );
        JobSpec::read(&text).unwrap()
    }

    fn settle(spec: JobSpec, authorities: usize) -> BoostSpec {
        let Workload::Boost(trees) = spec.resolve(authorities).unwrap().workload else {
            unreachable!()
        };
        trees
    }

    fn plain() -> BoostSpec {
        read("", "").boost.unwrap().to_spec()
    }

    #[test]
    fn sealed_trees_take_their_defaults_only_for_omitted_keys() {
        let unlimited = BoostSpec { max_rows: ALL_ROWS / 3, ..plain() };
        for boost in ["", "edition = 8"] {
            assert_eq!(settle(read(SEALED, boost), 2), unlimited.clone().with_sealed_defaults());
        }
        let keys = "trees = 100\ndepth = 6\nlearning_rate = 0.1\nl2 = 5.0\ngamma = 0.0\nmin_rows = 20\ncolsample = 1.0\nbins = 64";
        assert_eq!(settle(read(SEALED, keys), 2), unlimited.into_sealed());
    }

    #[test]
    fn trees_that_cannot_be_sealed_are_exact_only_by_name() {
        for (general, boost, authorities, (edition, max_rows), remedy) in [
            ("", "", 1, (3, ALL_ROWS / 3), SERVICES_REMEDY),
            ("", "max_rows = 1048576", 1, (3, 1 << 20), SERVICES_REMEDY),
            ("scheme = \"rlwe\"", "", 2, (2, 1 << 20), "use the scheme pad"),
            ("modulus_bits = 32", "", 2, (3, 1 << 20), "set modulus_bits = 64"),
            ("", "max_rows = 1431655766", 2, (3, 1_431_655_766), "lower max_rows to 1431655765"),
        ] {
            let written = read(general, boost).boost.unwrap().to_spec();
            let exact = BoostSpec { l2: 10.0, gamma: 1.0, max_rows, edition, ..written };
            assert_eq!(settle(read(&format!("{EXACT}\n{general}"), boost), authorities), exact);
            for (name, kind) in [(SEALED, "sealed"), ("", "private")] {
                let job = read(&format!("{name}\n{general}"), boost);
                let why = job.resolve(authorities).unwrap_err().detail;
                assert!(why.starts_with(&format!("cannot train {kind} trees; {remedy}")), "{why}");
                assert!(why.ends_with(&Protection::Exact.advise()), "{why}");
            }
        }
    }

    #[test]
    fn a_setting_that_private_trees_lack_names_the_protection_that_has_it() {
        for (general, boost, remedy, weaker) in [
            ("", "patience = 5", "remove early stopping", Protection::Sealed),
            ("", "subsample = 0.5", "remove subsample", Protection::Sealed),
            ("", "splits = \"random\"", "remove splits", Protection::Exact),
            ("quorum = 2", "", "set quorum = max_parties", Protection::Sealed),
        ] {
            let expected = format!(
                "cannot train private trees; {remedy}. These settings need {}",
                weaker.advise()
            );
            assert_eq!(read(general, boost).resolve(2).unwrap_err().detail, expected);
            let key = weaker.to_string().replace(' ', "_");
            read(&format!("{key} = true\n{general}"), boost).resolve(2).unwrap();
        }
    }

    #[test]
    fn a_setting_that_no_trees_have_gets_no_advice_of_a_weaker_protection() {
        for general in ["", SEALED] {
            let why = read(general, "depth = 99").resolve(2).unwrap_err().detail;
            assert!(why.contains("depth") && !why.contains("exact"), "{why}");
        }
    }

    #[test]
    fn private_trees_are_rules() {
        let mut rules = BoostSpec { max_rows: ALL_ROWS / 3, ..plain().with_rule_defaults() };
        // Rules clip at 16 times the range.
        rules.schema.columns[0].kind =
            quorate_protocols::workload::ColumnKind::Numeric { offset: 0.0, scale_log2: 8 };
        for general in ["", "sealed = false", "exact = false", "privacy = { epsilon = 1.0 }"] {
            assert_eq!(settle(read(general, ""), 2), rules, "{general}");
        }
        for (boost, expected) in [
            ("depth = 6", Some((10, 90, 6))),
            ("depth = 7", None),
            ("edition = 7", None),
            ("edition = 9", Some((9, 90, 4))),
            ("edition = 9\ndepth = 7", None),
        ] {
            let found = read("", boost).resolve(2).ok().map(|job| {
                let Workload::Boost(trees) = &job.workload else { unreachable!() };
                (trees.edition, trees.trees, trees.depth)
            });
            assert_eq!(found, expected, "{boost:?}");
        }
    }

    #[test]
    fn keys_that_name_a_column_become_roles_and_get_validation_rows() {
        let keys = "sealed = true\nvalidation_date = \"day\"\nmonotone = { x = -1 }";
        let trees = settle(JobSpec::read(&read(keys, "").to_toml().unwrap()).unwrap(), 2);
        assert_eq!((trees.list_directions(), trees.validates_by_date()), (vec![-1], true));
        assert_eq!(trees.held_out_permille, 200);
        assert_eq!(settle(read(EXACT, "patience = 5"), 1).held_out_permille, 200);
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
            (read("shared_noise = true", ""), "boosted trees take no noise from the parties"),
            (read("scheme = 'paillier'", ""), "cannot train private trees; use the scheme pad"),
            (
                read("monotone = { x = 1 }", "edition = 9"),
                "cannot train private trees; remove edition",
            ),
            (read("", "edition = 7"), "trees of edition 7 are no longer trained"),
            (read("", "edition = 6"), "trees of edition 6 are no longer trained"),
            (
                read("", "edition = 3"),
                "trees of edition 3 are exact, but this job's protection is private",
            ),
            (
                read("", "edition = 8"),
                "trees of edition 8 are sealed, but this job's protection is private",
            ),
            (read(SEALED, "edition = 4"), "trees of edition 4 are exact, but"),
            (read(EXACT, "edition = 8"), "trees of edition 8 are sealed, but"),
            (read("sealed = true\nexact = true", ""), "a job has one protection"),
            (read("exact = true\nprivacy = {}", ""), "a job that is exact has no epsilon"),
            (JobSpec::read(sum).unwrap(), "only a training of boosted trees can be sealed"),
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
