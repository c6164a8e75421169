//! Implements the released types for job files. They convert to and from a [`JobDraft`], which does
//! the work.

use core::ops::{Deref, DerefMut};
use std::borrow::Cow;
use std::collections::BTreeMap;

use quorate_crypto::keys::VerifyKey;
use quorate_protocols::job::{AuthorityKey, Manifest};
use quorate_protocols::json::JobRequest;
use quorate_protocols::rejection::Rejection;
use quorate_protocols::wire::Name;
use quorate_protocols::workload::{
    BoostSpec, ColumnScaling, NamedSchemas, Robust, WORKLOAD_TABLES, Workload, add_schemas,
};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use utoipa::openapi::{Deprecated, Ref, RefOr, Schema};
use utoipa::{PartialSchema, ToSchema};

use super::bound::check_scheme_proves;
use super::defaults;
use super::draft::{CURRENT_FORMAT, JobDraft};
use super::renamed_keys::{RENAMED_KEYS, released_key, standard_key};
use super::resolve::Services;
use super::spec::JobSpec;
use super::trees_draft::{NO_EDITION, OPEN_KEYS};
use crate::legacy::carried::{is_newer_table, join_scheme, pack_workload, split_scheme};
use crate::legacy::request::{resolve_client_keys, take_spec, to_request};
use crate::rows::expected::Expectations;
use crate::rows::positive::PositiveClass;

/// A job as its author writes it, in TOML or JSON: a [`JobSpec`] and newer keys.
///
/// Programs can write out all fields of a [`JobSpec`], so that it gains no more. Keys of job files
/// that are added from now on belong here.
#[derive(Clone, Debug, PartialEq)]
pub struct JobFile {
    /// The keys that were added since.
    pub newer: NewerKeys,
    /// The keys of the first job files.
    pub spec: JobSpec,
}

/// Keys of job files that a [`JobSpec`] lacks.
#[derive(Clone, Debug, Default, PartialEq, Serialize, ToSchema)]
#[non_exhaustive]
pub struct NewerKeys {
    /// Version of the defaults. With 2, `[boost]` trains sealed trees if it can, and the keys that
    /// it leaves out take the [defaults of flags and Python](training.md#settings). Also,
    /// `privacy.epsilon` is this job's own, a row's values alone decide whether it is a validation
    /// row, and `[audit]` reveals no figures of a single party. Default: 1. Limits: 1 or 2.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub format: Option<u32>,
    /// Whether boosted trees are sealed, so that only the trees are opened. With true, a job that
    /// cannot be sealed is rejected. With `[privacy]` and `format = 2`, such trees are private.
    /// Default: true with `format = 2` if the job can be sealed and `[boost]` has no `edition`,
    /// otherwise false. Limits: true requires `[boost]` with best splits, the scheme `pad`, 64
    /// bits, and at least two authorities.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sealed: Option<bool>,
    /// The positive class, such as `"fraud"`, to which alerts, precision and recall refer. You can
    /// also set it in the schema. Default: chosen by name, otherwise the last class. Limits: one of
    /// two classes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub positive: Option<String>,
    /// Whether the parties match the arrays and columns of their vectors by name. Python parties
    /// then sort them by name. Without noise, different names or shapes are an error, and a party
    /// that submits a file counts as one flat array. Parties and services from before this key
    /// reject such a job. Default: false in a job file, true in the Python classes. Limits: only
    /// with `[sum]` and `[average]`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub match_names: Option<bool>,
    /// Whether each party must prove that its vector is within the job's bound, such as
    /// `robust.clip`. A party that sends more than twice the bound is excluded and named. Parties
    /// and services from before this key reject such a job. Default: true with the scheme `pad` and
    /// `robust` without groups, otherwise false; always false in the HTTP API. Limits: only with
    /// the scheme `pad`, and with `robust`, Gaussian noise for the unit `party`, `[stats]`, or
    /// exact counts.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub prove_bound: Option<bool>,
    /// Public `mean` and `deviation` of each numeric column, in the column's unit, such as
    /// `{ age = { mean = 40, deviation = 12 } }`. Dates count as days since 1970-01-01. The
    /// training then has no round for means and variances, in which one party could ruin the model.
    /// `quorate schema scaling` prints the values for a table. Parties and services from before
    /// this key reject such a job. Limits: only with `robust` without groups; all numeric columns
    /// and no others; `mean` within the column's range; `deviation` from 2^-24 to 2^24 times half
    /// the width of that range.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub scaling: Option<BTreeMap<String, ColumnScaling>>,
    /// Numeric columns with which the score of boosted trees must not fall (1) or rise (-1), such
    /// as `{ amount = 1, age = -1 }`. Parties and services from before this key reject such a job.
    /// Limits: only with `[boost]` or `[tune.boost]`, and two classes or a numeric target.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub monotone: Option<BTreeMap<String, i8>>,
    /// Column of dates, timestamps or rising numbers. Each party validates on its newest rows
    /// instead of random ones. The column need not be in the schema. Parties and services from
    /// before this key reject such a job. Limits: only with `[boost]` or `[tune.boost]`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub validation_date: Option<String>,
    /// Edition of a vertical job. With 2, the parties align their rows only by oblivious transfer, identifiers
    /// follow the [current rule](data.md#matching-identifiers), and a linear model with one output ends in the label
    /// holder's stacked model. With 3, the batches of a linear model also grow with the rows, and trees try every column
    /// first. With 4, blanks in an identifier do not count. Default: 1 in a job file, 4 with flags and with schemas in
    /// Python. Limits: 1 to 4; only with `[vertical]`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub vertical_edition: Option<u8>,
    /// The `sign`, `gaps` and `typical` of each column, such as `{ amount = { sign = "positive" } }`. The model stores them, and
    /// [every scorer](models.md#broken-input) compares them. Default: those of the schema, or of the model that the job continues.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Object>)]
    pub expected: Option<Expectations>,
    /// The workload, if [`JobSpec`] has no field for its table.
    #[serde(skip)]
    pub workload: Option<Workload>,
    #[serde(skip)]
    omitted: OmittedKeys,
}

/// The keys of boosted trees that a job's author has left out, among [`OPEN_KEYS`].
#[derive(Clone, Debug, Default)]
struct OmittedKeys(Vec<&'static str>);

/// Jobs are compared by their values.
impl PartialEq for OmittedKeys {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl From<JobDraft> for JobFile {
    fn from(mut draft: JobDraft) -> Self {
        let omitted = draft.trees_mut().map(|trees| trees.list_chosen_keys()).map(|chosen| {
            OmittedKeys(OPEN_KEYS.into_iter().filter(|key| !chosen.contains(key)).collect())
        });
        let mut spec = take_spec(&mut draft);
        let mut workloads = draft.take_workloads();
        let workload = workloads.next();
        // A second workload must stay, so that the job is rejected.
        spec.next = workloads.next().as_ref().map(pack_workload).or(spec.next);
        let newer = NewerKeys {
            format: draft.format,
            sealed: draft.sealed,
            positive: draft.positive,
            match_names: draft.match_names,
            prove_bound: draft.prove_bound,
            scaling: draft.scaling,
            monotone: draft.monotone,
            validation_date: draft.validation_date,
            vertical_edition: draft.vertical_edition,
            expected: draft.expected,
            workload,
            omitted: omitted.unwrap_or_default(),
        };
        Self { newer, spec }
    }
}

impl From<JobFile> for JobDraft {
    fn from(file: JobFile) -> Self {
        let chosen = file.list_kept_tree_keys();
        let JobFile { newer, spec } = file;
        let mut draft = Self {
            format: newer.format,
            sealed: newer.sealed,
            positive: newer.positive,
            match_names: newer.match_names,
            prove_bound: newer.prove_bound,
            scaling: newer.scaling,
            monotone: newer.monotone,
            validation_date: newer.validation_date,
            vertical_edition: newer.vertical_edition,
            expected: newer.expected,
            workload: newer.workload,
            ..spec.into()
        };
        if let Some(trees) = draft.trees_mut() {
            trees.keep_only(&chosen);
        }
        draft
    }
}

impl JobRequest for JobSpec {}
impl JobRequest for JobFile {}

impl From<JobSpec> for JobFile {
    fn from(spec: JobSpec) -> Self {
        Self { newer: NewerKeys::default(), spec }
    }
}

impl Deref for JobFile {
    type Target = JobSpec;

    fn deref(&self) -> &JobSpec {
        &self.spec
    }
}

impl DerefMut for JobFile {
    fn deref_mut(&mut self) -> &mut JobSpec {
        &mut self.spec
    }
}

impl JobFile {
    /// A job of any workload with defaults, as [`JobSpec::of_workload`] makes it.
    #[must_use]
    pub fn of_workload(title: &str, parties: u32, workload: Workload) -> Self {
        let newer = workload.table_key().is_some_and(is_newer_table).then(|| workload.clone());
        let mut spec = JobSpec::of_workload(title, parties, workload);
        spec.next.take_if(|_| newer.is_some());
        Self { newer: NewerKeys { workload: newer, ..NewerKeys::default() }, spec }
    }

    /// Reads a job file. `positive` may stand beside the classes, too, as in schema files.
    ///
    /// # Errors
    /// What is wrong with the text, with its line.
    pub fn read(text: &str) -> Result<Self, toml::de::Error> {
        JobDraft::read(text).map(Self::from)
    }

    /// Returns the `edition` that a client requests for boosted trees under this `scheme`, or
    /// `None` to leave the key out.
    ///
    /// Only the default scheme gets staggered trees, because other schemes limit the length of a
    /// round more tightly.
    #[must_use]
    pub fn choose_edition(scheme: Option<&str>, boost: &BoostSpec) -> Option<u8> {
        defaults::edition(scheme.unwrap_or(&defaults::scheme()), boost)
    }

    /// Returns the text of a job file, with the standard names of all keys.
    ///
    /// # Errors
    /// Fails if TOML cannot represent a value, such as a seed above 2^63.
    pub fn to_toml(&self) -> Result<String, toml::ser::Error> {
        let rename = |line: &str| match line.split_once(" = ") {
            Some((key, value)) => format!("{} = {value}\n", standard_key(key)),
            None => format!("{line}\n"),
        };
        Ok(toml::to_string(self)?.lines().map(rename).collect())
    }

    /// Returns the job without newer keys, which take effect. It assumes that the services can seal
    /// trees.
    ///
    /// # Errors
    /// As [`JobFile::settle_positive`], and if the job demands sealed trees that its settings do
    /// not allow.
    pub fn into_spec(self) -> Result<JobSpec, Rejection> {
        // A program may add the workload later, or pass on one of a later version.
        let NewerKeys { format, prove_bound, .. } = self.newer;
        let is_plain = self.newer == NewerKeys { format, prove_bound, ..NewerKeys::default() }
            && format.is_none_or(|format| {
                format == 1 || format == CURRENT_FORMAT && self.privacy.is_none()
            });
        let draft = JobDraft::from(self.clone());
        match (is_plain && draft.clone().into_job().is_err(), prove_bound) {
            (true, Some(true)) => self.spec.with_proved_bound(),
            (true, _) => Ok(self.spec),
            (false, _) => draft.resolve(Services::current(true)).map(to_request),
        }
    }

    /// As [`JobSpec::into_manifest`].
    ///
    /// # Errors
    /// [`BadManifest`](quorate_protocols::rejection::Code::BadManifest) with the setting that is
    /// wrong.
    pub fn into_manifest(
        self,
        tenant: Name,
        aggregator: VerifyKey,
        authorities: Vec<AuthorityKey>,
        salt: [u8; 16],
    ) -> Result<Manifest, Rejection> {
        let job = JobDraft::from(self).resolve(Services::current(authorities.len() > 1))?;
        job.into_manifest(tenant, aggregator, authorities, salt)
    }

    /// Puts the class to find last, as [`choose_positive`](crate::rows::positive::choose_positive)
    /// decides, and returns it. `None` if the job has no two classes, or
    /// those of a finished model, which keep their order.
    ///
    /// # Errors
    /// [`BadManifest`](quorate_protocols::rejection::Code::BadManifest) when `positive` names none
    /// of two classes.
    pub fn settle_positive(&mut self) -> Result<Option<PositiveClass>, Rejection> {
        let mut draft = JobDraft::from(self.clone());
        let positive = draft.settle_positive();
        *self = draft.into();
        positive
    }

    /// The job with the last of two classes as `positive`, so that its file says which one it looks
    /// for.
    #[must_use]
    pub fn naming_positive(self) -> Self {
        let mut draft = JobDraft::from(self);
        let classes = draft.classes_mut().filter(|classes| classes.len() == 2);
        draft.positive = classes.and_then(|classes| classes.last().cloned());
        draft.into()
    }

    /// Returns the job with trees that keep their settings and are sealed if they can be.
    pub(crate) fn preferring_sealed(mut self) -> Self {
        if let Some(trees) = &mut self.spec.boost {
            trees.edition = NO_EDITION;
            self.newer.format = Some(CURRENT_FORMAT);
            // The default of `bins` depends on the kind of trees.
            let has_usual_bins = trees.bins == trees.clone().with_exact_defaults().bins;
            let omitted = ["edition"].into_iter().chain(has_usual_bins.then_some("bins"));
            self.newer.omitted = OmittedKeys(omitted.collect());
        }
        self
    }
}

/// The methods of 0.5.0 that a [`JobDraft`] replaces.
#[doc(hidden)]
impl JobFile {
    pub fn omit_tree_keys(&mut self) {
        self.newer.omitted = OmittedKeys(OPEN_KEYS.to_vec());
    }

    pub fn keep_tree_key(&mut self, key: &str) {
        self.newer.omitted.0.retain(|omitted| *omitted != released_key(key));
    }

    #[must_use]
    pub fn list_kept_tree_keys(&self) -> Vec<&'static str> {
        OPEN_KEYS.into_iter().filter(|key| !self.newer.omitted.0.contains(key)).collect()
    }

    pub fn find_new_trees(&mut self) -> Option<&mut BoostSpec> {
        let tuned = self.spec.tune.as_mut().and_then(|tune| tune.boost.as_mut());
        self.spec.boost.as_mut().or(tuned)
    }

    #[must_use]
    pub fn has_trees(&self) -> bool {
        JobDraft::from(self.clone()).has_trees()
    }

    pub fn settle_sealing(&mut self, can_services_seal: bool) -> Result<Option<String>, Rejection> {
        let services = Services::current(can_services_seal);
        let (spec, warning) = resolve_client_keys(self.clone().into(), services)?;
        let newer = &mut self.newer;
        (newer.format, newer.sealed, newer.monotone, newer.validation_date) =
            (None, None, None, None);
        newer.omitted = OmittedKeys::default();
        newer.workload.take_if(|workload| !workload.table_key().is_some_and(is_newer_table));
        self.spec = spec;
        Ok(warning)
    }
}

impl JobSpec {
    /// The manifest of a new job of these authorities, in any order; `salt` is fresh randomness.
    ///
    /// # Errors
    /// [`BadManifest`](quorate_protocols::rejection::Code::BadManifest) with the setting that is
    /// wrong.
    pub fn into_manifest(
        self,
        tenant: Name,
        aggregator: VerifyKey,
        authorities: Vec<AuthorityKey>,
        salt: [u8; 16],
    ) -> Result<Manifest, Rejection> {
        JobDraft::from(self).into_job()?.into_manifest(tenant, aggregator, authorities, salt)
    }

    /// Rejects a job whose schema names people or accounts, so that the schema need not be sent to
    /// find out.
    ///
    /// # Errors
    /// [`BadManifest`](quorate_protocols::rejection::Code::BadManifest). [`JobSpec::into_manifest`]
    /// reports all other faults.
    pub fn check_values(&self) -> Result<(), Rejection> {
        JobDraft::from(self.clone()).into_job().map_or(Ok(()), |job| job.check_values())
    }

    /// Returns whether a client asks for the proof if the job's author has not set `prove_bound`.
    #[must_use]
    pub fn proves_bound_by_default(&self) -> bool {
        defaults::proves_bound(&self.scheme, self.robust)
    }

    /// Returns a client's default of `prove_bound` for a job with these keys.
    #[must_use]
    pub fn choose_proof(scheme: Option<&str>, robust: Option<Robust>) -> bool {
        defaults::proves_bound(scheme.unwrap_or(&defaults::scheme()), robust)
    }

    /// Returns the job with `prove_bound = true`: each party must prove that its vector is within
    /// the job's bound.
    ///
    /// # Errors
    /// [`BadManifest`](quorate_protocols::rejection::Code::BadManifest) if the scheme is not `pad`.
    /// [`JobSpec::into_manifest`] checks the other requirements.
    pub fn with_proved_bound(self) -> Result<Self, Rejection> {
        let scheme = split_scheme(self.scheme).scheme;
        check_scheme_proves(&scheme)?;
        Ok(Self { scheme: join_scheme(scheme, true, 1), ..self })
    }
}

/// Reads all keys of a [`JobFile`]. The newer ones take effect.
impl<'de> Deserialize<'de> for JobSpec {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        JobFile::deserialize(deserializer)?.into_spec().map_err(D::Error::custom)
    }
}

/// Writes the released names of all keys, which every aggregator accepts.
impl Serialize for JobFile {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        #[derive(Serialize)]
        struct FlatJobFile<'a> {
            #[serde(flatten)]
            newer: &'a NewerKeys,
            #[serde(flatten)]
            spec: &'a JobSpec,
            #[serde(flatten)]
            workload: &'a Option<Workload>,
            #[serde(skip_serializing_if = "Option::is_none")]
            boost: Option<toml::Table>,
        }
        let (newer, mut spec, mut boost) = (&self.newer, Cow::Borrowed(&self.spec), None);
        // A key that is written would no longer take the default of sealed trees.
        let draft = JobDraft::from(self.clone());
        if draft.may_seal()
            && !newer.omitted.0.is_empty()
            && let Some((trees, draft)) = spec.to_mut().boost.take().zip(draft.boost)
        {
            let chosen = draft.list_chosen_keys();
            let mut table = toml::Table::try_from(trees).map_err(serde::ser::Error::custom)?;
            table.retain(|key, _| !OPEN_KEYS.contains(&key) || chosen.contains(&key));
            boost = Some(table);
        }
        FlatJobFile { newer, spec: &spec, workload: &newer.workload, boost }.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for JobFile {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        JobDraft::deserialize(deserializer).map(Self::from)
    }
}

/// Adds the standard name of each renamed key to a schema, and marks the old name as deprecated.
fn add_standard_keys(schema: &mut RefOr<Schema>) {
    let RefOr::T(Schema::Object(table)) = schema else { return };
    for (old, new) in RENAMED_KEYS {
        let Some(RefOr::T(Schema::Object(key))) = table.properties.get_mut(*old) else { continue };
        let standard = key.clone();
        key.deprecated = Some(Deprecated::True);
        key.description = Some(format!("Old name of `{new}`."));
        table.properties.insert((*new).to_owned(), standard.into());
        // Either name is enough.
        table.required.retain(|required| required != old);
    }
}

/// [`JobSpec`] with the newer keys.
impl PartialSchema for JobFile {
    fn schema() -> RefOr<Schema> {
        let mut schema = JobSpec::schema();
        if let (RefOr::T(Schema::Object(all)), RefOr::T(Schema::Object(newer))) =
            (&mut schema, NewerKeys::schema())
        {
            all.properties.extend(newer.properties);
            for table in WORKLOAD_TABLES.iter().filter(|table| is_newer_table(table.key)) {
                let name = (table.add_schemas)(&mut Vec::new());
                all.properties.insert(table.key.to_owned(), Ref::from_schema_name(name).into());
            }
        }
        add_standard_keys(&mut schema);
        schema
    }
}

impl ToSchema for JobFile {
    /// The name that the released documents have.
    fn name() -> Cow<'static, str> {
        JobSpec::name()
    }

    fn schemas(schemas: &mut NamedSchemas) {
        let mut own = Vec::new();
        JobSpec::schemas(&mut own);
        add_schemas::<ColumnScaling>(&mut own);
        for table in WORKLOAD_TABLES {
            (table.add_schemas)(&mut own);
        }
        own.iter_mut().for_each(|(_, schema)| add_standard_keys(schema));
        schemas.extend(own);
    }
}
