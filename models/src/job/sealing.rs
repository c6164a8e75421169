//! Implements the keys `format` and `sealed`, which choose between sealed and exact trees.
//!
//! The choice depends on the services, so a job file stays undecided until [`JobFile::settle_sealing`].

use core::fmt;

use quorate_crypto::schemes;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::sealed::SealingTerms;
use quorate_protocols::workload::{BoostSpec, JobTerms, Workload};
use serde::de::value::MapAccessDeserializer;
use serde::de::{DeserializeSeed, IntoDeserializer as _, MapAccess, Visitor};
use serde::{Deserialize, Deserializer};

use super::keys::{released_key, standard_key};
use super::settings::take_workload;
use super::{JobFile, JobSpec, defaults};

/// The `format` with today's defaults.
const CURRENT_FORMAT: u32 = 2;
/// The `edition` of a table that has none.
const NO_EDITION: u8 = 1;
/// The ratio of weights beyond which `l2` and `gamma` grow no further, because small tables would get no splits.
const MOST_SAMPLING: f64 = 20.0;

/// The keys of `[boost]` whose default depends on the format and the kind of trees.
const SEALED_KEYS: [&str; 10] = [
    "trees",
    "depth",
    "learning_rate",
    "l2",
    "gamma",
    "min_rows",
    "column_share",
    "bins",
    "edition",
    "max_rows",
];

const EXACT_TREES_REVEAL: &str = "this job trains exact trees, whose sums let the aggregator, the job's creator and every \
    party rebuild the rows of a rare class, such as frauds";

/// The [`SEALED_KEYS`] that a job's author has left out.
#[derive(Clone, Debug, Default)]
pub(super) struct OmittedKeys(Vec<&'static str>);

/// Jobs are compared by their values.
impl PartialEq for OmittedKeys {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl OmittedKeys {
    pub(super) fn contains(&self, key: &str) -> bool {
        self.0.contains(&key)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    fn all() -> Self {
        Self(SEALED_KEYS.to_vec())
    }

    fn remove(&mut self, key: &str) {
        self.0.retain(|omitted| *omitted != released_key(key));
    }

    /// Returns the keys, without `max_rows` if a program has changed it in these `trees`.
    pub(super) fn within(&self, trees: &BoostSpec) -> Self {
        let mut keys = self.clone();
        if trees.max_rows != BoostSpec::default_for(trees.schema.clone()).max_rows {
            keys.remove("max_rows");
        }
        keys
    }

    /// Returns sealed trees with the written settings, and the sealed defaults for the others.
    fn seal(&self, written: &BoostSpec) -> BoostSpec {
        self.fill(written, written.clone().with_sealed_defaults())
    }

    /// Returns the `defaults` with the written settings.
    fn fill(&self, written: &BoostSpec, mut defaults: BoostSpec) -> BoostSpec {
        macro_rules! keep {
            ($($key:ident),*) => {$(
                if !self.contains(stringify!($key)) {
                    defaults.$key = written.$key;
                }
            )*};
        }
        // A kept row that stands for many makes chance look like a gain, and scores too high. `benches/peers/weights.py` measures this.
        let [other, positive] = [0, 1].map(|label| written.schema.most_weight_of(label));
        let sampling = (other / positive).clamp(1.0, MOST_SAMPLING);
        defaults.l2 += sampling - 1.0;
        defaults.gamma *= sampling;
        keep!(trees, depth, learning_rate, l2, gamma, min_rows, column_share, bins);
        defaults
    }

    /// Lists the sealed defaults that differ from the job's values, as `key = value`.
    fn list_differences(&self, exact: &BoostSpec) -> Vec<String> {
        let to_json = |trees: &BoostSpec| serde_json::to_value(trees).unwrap_or_default();
        let (old, new) = (to_json(exact), to_json(&self.seal(exact)));
        let differing = self.0.iter().filter(|key| **key != "edition" && old[key] != new[key]);
        differing.map(|key| format!("{} = {}", standard_key(key), new[key])).collect()
    }
}

impl JobFile {
    /// Treats all keys of `[boost]` as left out, because their values are a client's defaults for exact trees.
    #[doc(hidden)]
    pub fn omit_tree_keys(&mut self) {
        self.newer.omitted = OmittedKeys::all();
    }

    /// Treats a key of `[boost]` as written, so that sealed trees keep its value.
    #[doc(hidden)]
    pub fn keep_tree_key(&mut self, key: &str) {
        self.newer.omitted.remove(key);
    }

    /// Lists the written keys of `[boost]` whose default differs in sealed trees.
    #[doc(hidden)]
    #[must_use]
    pub fn list_kept_tree_keys(&self) -> Vec<&'static str> {
        SEALED_KEYS.into_iter().filter(|key| !self.newer.omitted.contains(key)).collect()
    }

    /// Returns the job with trees that keep their settings and are sealed if they can be.
    pub(crate) fn preferring_sealed(mut self) -> Self {
        if let Some(trees) = &mut self.spec.boost {
            trees.edition = NO_EDITION;
            self.newer.format = Some(CURRENT_FORMAT);
            self.newer.omitted = OmittedKeys(vec!["edition"]);
        }
        self
    }

    /// Returns whether [`JobFile::settle_sealing`] has yet to choose the values of the omitted keys.
    pub(super) fn is_undecided(&self) -> bool {
        self.newer.format == Some(CURRENT_FORMAT)
            || self.newer.sealed == Some(true)
            || self.spec.boost.as_ref().is_some_and(BoostSpec::is_sealed)
    }

    /// Returns whether the result of [`JobFile::settle_sealing`] can depend on the services.
    #[doc(hidden)]
    #[must_use]
    pub fn has_trees(&self) -> bool {
        self.spec.boost.is_some()
            || self.spec.tune.as_ref().is_some_and(|tune| tune.boost.is_some())
            || self.continued_trees().is_some()
    }

    /// Chooses between sealed and exact trees, applies the other rules of `format = 2`, and removes `format` and `sealed`, which earlier aggregators reject.
    ///
    /// Returns a sentence for the creator if the job trains exact trees without noise.
    ///
    /// # Errors
    /// [`Code::BadManifest`] if `format` is unknown, or the job demands trees that it cannot have.
    #[doc(hidden)]
    pub fn settle_sealing(&mut self, can_services_seal: bool) -> Result<Option<String>, Rejection> {
        let is_current = match self.newer.format.take() {
            None | Some(1) => false,
            Some(CURRENT_FORMAT) => true,
            Some(other) => {
                return Err(reject(format!(
                    "format is {other}; this version reads the formats 1 and 2, so set format = 2, or upgrade Quorate"
                )));
            }
        };
        self.assign_roles(is_current)?;
        let wish = SealingWish {
            is_current,
            sealed: self.newer.sealed.take(),
            omitted: core::mem::take(&mut self.newer.omitted),
            can_services_seal,
        };
        let remedy = match (self.spec.boost.clone(), self.continued_trees()) {
            (Some(trees), _) => wish.settle_new(&mut self.spec, trees)?,
            (None, Some(trees)) => wish.settle_continued(&self.spec, &trees)?,
            (None, None) if wish.sealed == Some(true) => {
                return Err(reject("sealed = true requires [boost]; remove it".to_owned()));
            }
            (None, None) => {
                wish.settle_tuned(&mut self.spec);
                None
            }
        };
        if is_current {
            self.apply_current_format()?;
        }
        let remedy = remedy.filter(|_| self.spec.privacy.is_none());
        Ok(remedy.map(|remedy| format!("{EXACT_TREES_REVEAL}; to get sealed trees, {remedy}")))
    }

    fn continued_trees(&self) -> Option<BoostSpec> {
        self.spec.next.as_ref()?;
        let workload = take_workload(&mut self.spec.clone(), None).ok()?;
        match &workload.continued()?.workload {
            Workload::Boost(trees) => Some(trees.clone()),
            _ => None,
        }
    }
}

/// What a job's author asks for, and what the services allow. The methods return the way to sealed trees if they choose exact ones.
struct SealingWish {
    is_current: bool,
    sealed: Option<bool>,
    omitted: OmittedKeys,
    can_services_seal: bool,
}

impl SealingWish {
    fn settle_new(
        &self,
        job: &mut JobSpec,
        mut trees: BoostSpec,
    ) -> Result<Option<String>, Rejection> {
        let has_edition = trees.edition != NO_EDITION && !self.omitted.contains("edition");
        if let Some(sealed) =
            self.sealed.filter(|sealed| has_edition && *sealed != trees.is_sealed())
        {
            let edition = trees.edition;
            return Err(reject(format!(
                "sealed = {sealed} contradicts edition = {edition}; remove edition"
            )));
        }
        let sealed = self.omitted.seal(&trees);
        let mut steps = self.list_obstacles(job, &sealed);
        if self.sealed == Some(true) || trees.is_sealed() {
            require_none(&steps, "train exact trees (sealed = false, and no edition)")?;
        } else {
            if self.sealed == Some(false) {
                steps.push("remove --exact or sealed = false".to_owned());
            }
            if !self.omitted.contains("edition") {
                steps.push("remove edition".to_owned());
            }
            if !self.is_current {
                steps.push(match self.omitted.list_differences(&trees).as_slice() {
                    [] => "add format = 2".to_owned(),
                    keys => format!("add format = 2, whose defaults are {}", keys.join(", ")),
                });
            }
        }
        let has_no_limit = self.omitted.within(&trees).contains("max_rows");
        if steps.is_empty() {
            job.boost = count_all_rows(job, &sealed).filter(|_| has_no_limit).or(Some(sealed));
            return Ok(None);
        }
        if self.is_current {
            trees = self.omitted.fill(&trees, trees.clone().with_exact_defaults());
        }
        // Without the newer keys, the request may come from an earlier client, whose parties need the earlier edition.
        let has_newer_keys = self.is_current || self.sealed.is_some();
        if has_newer_keys && trees.edition == NO_EDITION && self.omitted.contains("edition") {
            trees.edition =
                JobFile::choose_edition(Some(&job.scheme), &trees).unwrap_or(NO_EDITION);
        }
        if self.is_current && has_no_limit {
            trees = count_all_rows(job, &trees).unwrap_or(trees);
        }
        job.boost = Some(trees);
        Ok(Some(steps.join(", and ")))
    }

    /// A continued training keeps the kind of its model's trees.
    fn settle_continued(
        &self,
        job: &JobSpec,
        trees: &BoostSpec,
    ) -> Result<Option<String>, Rejection> {
        let kind = if trees.is_sealed() { "sealed" } else { "exact" };
        if self.sealed == Some(!trees.is_sealed()) {
            return Err(reject(format!(
                "the model has {kind} trees, and a continued training keeps their kind; train a new model instead"
            )));
        }
        if !trees.is_sealed() {
            return Ok(Some("train a new model".to_owned()));
        }
        let trees = &trees.clone().share_rows(job.max_parties);
        require_none(&self.list_obstacles(job, trees), "train a new model with exact trees")?;
        Ok(None)
    }

    /// Lets a tuning start from the settings of the sealed training that will follow it.
    fn settle_tuned(&self, job: &mut JobSpec) {
        let Some(trees) = job.tune.as_ref().and_then(|tune| tune.boost.as_ref()) else { return };
        let sealed = self.omitted.seal(trees);
        if self.is_current
            && self.sealed.is_none()
            && self.omitted.contains("edition")
            && self.list_obstacles(job, &sealed).is_empty()
            && let Some(tune) = &mut job.tune
        {
            tune.boost = Some(sealed.into_exact());
        }
    }

    /// Returns a remedy for everything that keeps the job from training the `sealed` trees.
    fn list_obstacles(&self, job: &JobSpec, sealed: &BoostSpec) -> Vec<String> {
        let terms = SealingTerms {
            can_services_seal: self.can_services_seal,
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

/// Returns trees with a `max_rows` that no real table reaches, unless the job has no room for their sums.
fn count_all_rows(job: &JobSpec, trees: &BoostSpec) -> Option<BoostSpec> {
    let most = trees.count_most_rows(job.max_parties);
    let raised = BoostSpec { max_rows: most.max(trees.max_rows), ..trees.clone() };
    let terms = JobTerms { parties: job.max_parties, ..JobTerms::default() };
    let [before, after] = [trees, &raised].map(|own| Workload::Boost(own.clone()).settled(&terms));
    let is_usual =
        job.privacy.is_none() && job.scheme == defaults::scheme() && job.ring == defaults::ring();
    (is_usual && after.check().is_ok() && after.rounds() == before.rounds()).then_some(raised)
}

fn require_none(remedies: &[String], alternative: &str) -> Result<(), Rejection> {
    if remedies.is_empty() {
        return Ok(());
    }
    Err(reject(format!("cannot seal the trees; {}, or {alternative}", remedies.join(", and "))))
}

fn reject(why: String) -> Rejection {
    Rejection::new(Code::BadManifest, why)
}

/// The table `[boost]`, and the keys that it leaves out.
pub(super) struct WrittenTrees(pub(super) BoostSpec, pub(super) OmittedKeys);

impl<'de> Deserialize<'de> for WrittenTrees {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(TreesVisitor)
    }
}

struct TreesVisitor;

impl<'de> Visitor<'de> for TreesVisitor {
    type Value = WrittenTrees;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the keys of boosted trees")
    }

    fn visit_map<M: MapAccess<'de>>(self, map: M) -> Result<WrittenTrees, M::Error> {
        let mut omitted = OmittedKeys::all();
        let keys = MapAccessDeserializer::new(KeyRecorder(map, &mut omitted));
        Ok(WrittenTrees(<BoostSpec as Deserialize>::deserialize(keys)?, omitted))
    }
}

/// Wraps a table or the reader of its next key, and records each key. Buffering the table would lose the lines of errors.
struct KeyRecorder<'a, T>(T, &'a mut OmittedKeys);

impl<'de, M: MapAccess<'de>> MapAccess<'de> for KeyRecorder<'_, M> {
    type Error = M::Error;

    fn next_key_seed<K: DeserializeSeed<'de>>(
        &mut self,
        seed: K,
    ) -> Result<Option<K::Value>, M::Error> {
        self.0.next_key_seed(KeyRecorder(seed, self.1))
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, M::Error> {
        self.0.next_value_seed(seed)
    }
}

impl<'de, K: DeserializeSeed<'de>> DeserializeSeed<'de> for KeyRecorder<'_, K> {
    type Value = K::Value;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<K::Value, D::Error> {
        let key = String::deserialize(deserializer)?;
        self.1.remove(&key);
        self.0.deserialize(key.into_deserializer())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
        for (general, boost) in [("format = 2", ""), ("sealed = true", ""), ("", "edition = 5")] {
            assert_eq!(settle(read(general, boost), true), (sealed.clone(), None));
        }
        // These are the defaults of exact trees.
        let keys = "trees = 100\ndepth = 6\nlearning_rate = 0.1\nl2 = 5.0\ngamma = 0.0\nmin_rows = 20\ncolsample = 1.0\nbins = 64";
        assert_eq!(settle(read("format = 2", keys), true), (unlimited.into_sealed(), None));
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
        assert_eq!(settle(noisy, true), (exact().with_exact_defaults(), None));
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
