//! Job files with the keys that were added after [`JobSpec`] was released.

use core::ops::{Deref, DerefMut};
use std::borrow::Cow;
use std::collections::BTreeMap;

use quorate_crypto::keys::VerifyKey;
use quorate_protocols::job::{AuthorityKey, Manifest};
use quorate_protocols::json::JobRequest;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::wire::Name;
use quorate_protocols::workload::{
    BoostSpec, ByName, ColumnScaling, NamedSchemas, TargetKind, WORKLOAD_TABLES, Workload,
    WorkloadTable, add_schemas,
};
use serde::de::value::MapAccessDeserializer;
use serde::de::{DeserializeSeed, Error as _, IntoDeserializer as _, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use utoipa::openapi::{Deprecated, Ref, RefOr, Schema};
use utoipa::{PartialSchema, ToSchema};

use super::keys::{RENAMED_KEYS, released_key, standard_key};
use super::sealing::{OmittedKeys, WrittenTrees};
use super::settings::JobSettings;
use super::spec::{SPEC_FIELDS, has_newer_table, newer_tables, one_workload_required};
use super::{JobSpec, defaults};
use crate::learn::positive::{PositiveClass, choose_positive};
use crate::schema_file::shorten_toml_error;

/// A job as its author writes it, in TOML or JSON: a [`JobSpec`] and newer keys.
///
/// Programs can write out all fields of a [`JobSpec`], so that it gains no more. Keys of job files that are added from now on
/// belong here.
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
    /// Version of the defaults. With 2, `[boost]` trains sealed trees if it can, and the keys that it leaves out take the
    /// [defaults of flags and Python](training.md#settings). Also, `privacy.epsilon` is this job's own, a row's values alone decide whether it is a validation
    /// row, and `[audit]` reveals no figures of a single party. Default: 1. Limits: 1 or 2.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub format: Option<u32>,
    /// Whether boosted trees are sealed, so that only the trees are opened. With true, a job that cannot be sealed is rejected.
    /// Default: true with `format = 2` if the job can be sealed and `[boost]` has no `edition`, otherwise false. Limits: true
    /// requires `[boost]` with best splits, the scheme `pad`, 64 bits, no `[privacy]`, and at least two authorities.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sealed: Option<bool>,
    /// The positive class, such as `"fraud"`, to which alerts, precision and recall refer. You can also set it in the schema.
    /// Default: chosen by name, otherwise the last class. Limits: one of two classes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub positive: Option<String>,
    /// Whether the parties match the arrays and columns of their vectors by name. Python parties then sort them by name. Without
    /// noise, different names or shapes are an error, and a party that submits a file counts as one flat array. Parties and
    /// services from before this key reject such a job. Default: false in a job file, true in the Python classes. Limits: only with
    /// `[sum]` and `[average]`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub match_names: Option<bool>,
    /// Whether each party must prove that its vector is within the job's bound, such as `robust.clip`. A party that sends more
    /// than twice the bound is excluded and named. Parties and services from before this key reject such a job. Default:
    /// true with the scheme `pad` and `robust` without groups, otherwise false; always false in the HTTP API. Limits: only with
    /// the scheme `pad`, and with `robust`, Gaussian noise for the unit `party`, `[stats]`, or exact counts.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub prove_bound: Option<bool>,
    /// Public `mean` and `deviation` of each numeric column, in the column's unit, such as
    /// `{ age = { mean = 40, deviation = 12 } }`. Dates count as days since 1970-01-01. The training then has no round for means
    /// and variances, in which one party could ruin the model. `quorate schema scaling` prints the values for a table. Parties and
    /// services from before this key reject such a job. Limits: only with `robust` without groups; all numeric columns and no
    /// others; `mean` within the column's range; `deviation` from 2^-24 to 2^24 times half the width of that range.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub scaling: Option<BTreeMap<String, ColumnScaling>>,
    /// Numeric columns with which the score of boosted trees must not fall (1) or rise (-1), such as `{ amount = 1, age = -1 }`.
    /// Parties and services from before this key reject such a job. Limits: only with `[boost]` or `[tune.boost]`, and two classes
    /// or a numeric target.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub monotone: Option<BTreeMap<String, i8>>,
    /// Column of dates, timestamps or rising numbers. Each party validates on its newest rows instead of random ones. The column
    /// need not be in the schema. Parties and services from before this key reject such a job. Limits: only with `[boost]` or
    /// `[tune.boost]`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub validation_date: Option<String>,
    /// The workload, if [`JobSpec`] has no field for its table.
    #[serde(skip)]
    pub workload: Option<Workload>,
    #[serde(skip)]
    pub(super) omitted: OmittedKeys,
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
        let newer = has_newer_table(&workload).then(|| workload.clone());
        let mut spec = JobSpec::of_workload(title, parties, workload);
        spec.next.take_if(|_| newer.is_some());
        Self { newer: NewerKeys { workload: newer, ..NewerKeys::default() }, spec }
    }

    /// Reads a job file. `positive` may stand beside the classes, too, as in schema files.
    ///
    /// # Errors
    /// What is wrong with the text, with its line.
    pub fn read(text: &str) -> Result<Self, toml::de::Error> {
        let mut job: Self = toml::from_str(text).map_err(shorten_toml_error)?;
        let table: toml::Table = toml::from_str(text).map_err(shorten_toml_error)?;
        if job.newer.positive.is_none() {
            job.newer.positive = text_within(&table, "positive");
        }
        // The reader of a job file chooses the order of growth. So a client of an earlier version, whose parties cannot grow
        // staggered trees, still creates jobs that they can run.
        if !job.is_undecided()
            && job.newer.omitted.contains("edition")
            && let Some(boost) = &mut job.spec.boost
            && let Some(edition) = Self::choose_edition(Some(&job.spec.scheme), boost)
        {
            boost.edition = edition;
        }
        // For the same reason, the reader chooses the proof.
        if job.newer.prove_bound.is_none() && job.spec.proves_bound_by_default() {
            job.newer.prove_bound = Some(true);
        }
        Ok(job)
    }

    /// Returns the `edition` that a client requests for boosted trees under this `scheme`, or `None` to leave the key out.
    ///
    /// Only the default scheme gets staggered trees, because other schemes limit the length of a round more tightly.
    #[must_use]
    pub fn choose_edition(scheme: Option<&str>, boost: &BoostSpec) -> Option<u8> {
        scheme.is_none_or(|scheme| scheme == defaults::scheme()).then(|| boost.choose_edition())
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

    /// Returns the job without newer keys, which take effect. It assumes that the services can seal trees.
    ///
    /// # Errors
    /// As [`JobFile::settle_positive`], and if the job demands sealed trees that its settings do not allow.
    pub fn into_spec(self) -> Result<JobSpec, Rejection> {
        Ok(self.into_settings(true)?.into_spec())
    }

    fn into_settings(mut self, can_services_seal: bool) -> Result<JobSettings, Rejection> {
        self.settle_sealing(can_services_seal)?;
        if self.newer.positive.is_some() {
            self.settle_positive()?;
        }
        let NewerKeys { match_names, prove_bound, scaling, mut workload, .. } = self.newer;
        let mut settings = JobSettings::from(self.spec);
        if prove_bound == Some(true) {
            settings.prove_bound()?;
        }
        if let Some(scaling) = scaling {
            settings.declare_scaling(scaling)?;
        }
        if match_names == Some(true) {
            workload = match (settings.keys.sum.take(), settings.keys.average.take(), workload) {
                (Some(sum), None, None) => Some(ByName::new(sum).into()),
                (None, Some(average), None) => Some(ByName::new(average).into()),
                _ => {
                    let why = "match_names requires either [sum] or [average]; remove it";
                    return Err(Rejection::new(Code::BadManifest, why));
                }
            };
        }
        workload.map_or(Ok(()), |workload| settings.set_workload(workload))?;
        Ok(settings)
    }

    /// As [`JobSpec::into_manifest`].
    ///
    /// # Errors
    /// [`Code::BadManifest`] with the setting that is wrong.
    pub fn into_manifest(
        self,
        tenant: Name,
        aggregator: VerifyKey,
        authorities: Vec<AuthorityKey>,
        salt: [u8; 16],
    ) -> Result<Manifest, Rejection> {
        self.into_settings(authorities.len() > 1)?.into_manifest(
            tenant,
            aggregator,
            authorities,
            salt,
        )
    }

    /// Puts the class to find last, as [`choose_positive`] decides, and returns it. `None` if the job has no two classes, or
    /// those of a finished model, which keep their order.
    ///
    /// # Errors
    /// [`Code::BadManifest`] when `positive` names none of two classes.
    pub fn settle_positive(&mut self) -> Result<Option<PositiveClass>, Rejection> {
        let bad = |why: String| Rejection::new(Code::BadManifest, why);
        let named = self.newer.positive.take();
        match (self.classes_mut(), named) {
            (Some(classes), named) => choose_positive(classes, named.as_deref(), &[])
                .map_err(|error| bad(error.to_string())),
            (None, None) => Ok(None),
            (None, Some(_)) => {
                Err(bad("positive is set, but this job has no classes to choose from; remove it"
                    .to_owned()))
            }
        }
    }

    /// The job with the last of two classes as `positive`, so that its file says which one it looks for.
    #[must_use]
    pub fn naming_positive(mut self) -> Self {
        let classes = self.classes_mut().filter(|classes| classes.len() == 2);
        self.newer.positive = classes.and_then(|classes| classes.last().cloned());
        self
    }

    /// The classes of the tables that the job is about, unless a finished model has set them.
    fn classes_mut(&mut self) -> Option<&mut Vec<String>> {
        let spec = &mut self.spec;
        let tune = spec.tune.as_mut();
        let (tune_train, tune_boost) =
            tune.map_or((None, None), |tune| (tune.train.as_mut(), tune.boost.as_mut()));
        let scored = spec.evaluate.as_mut().filter(|own| own.model.is_none());
        let schemas = [
            spec.train.as_mut().or(tune_train).map(|own| &mut own.schema),
            spec.boost.as_mut().or(tune_boost).map(|own| &mut own.schema),
            spec.tree.as_mut().map(|own| &mut own.schema),
            spec.bayes.as_mut().map(|own| &mut own.schema),
            scored.map(|own| &mut own.schema),
        ];
        let of_schema = schemas.into_iter().flatten().next().map(|schema| &mut schema.classes);
        of_schema.or_else(|| match &mut spec.vertical.as_mut()?.target_kind {
            TargetKind::Classes(classes) => Some(classes),
            TargetKind::Real { .. } => None,
        })
    }
}

/// The text of a key in the tables within a table.
fn text_within(table: &toml::Table, key: &str) -> Option<String> {
    let mut inner = table.values().filter_map(toml::Value::as_table);
    inner.find_map(|table| match table.get(key) {
        Some(toml::Value::String(text)) => Some(text.clone()),
        _ => text_within(table, key),
    })
}

/// Reads all keys of a [`JobFile`]. The newer ones take effect.
impl<'de> Deserialize<'de> for JobSpec {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        JobFile::deserialize(deserializer)?.into_spec().map_err(D::Error::custom)
    }
}

impl Serialize for JobSpec {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        Self::serialize(self, serializer)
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
        if self.is_undecided()
            && !newer.omitted.is_empty()
            && let Some(trees) = spec.to_mut().boost.take()
        {
            let omitted = newer.omitted.within(&trees);
            let mut table = toml::Table::try_from(trees).map_err(serde::ser::Error::custom)?;
            table.retain(|key, _| !omitted.contains(key));
            boost = Some(table);
        }
        FlatJobFile { newer, spec: &spec, workload: &newer.workload, boost }.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for JobFile {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(FileVisitor)
    }
}

struct FileVisitor;

impl<'de> Visitor<'de> for FileVisitor {
    type Value = JobFile;

    fn expecting(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.write_str("the keys of a job")
    }

    fn visit_map<M: MapAccess<'de>>(self, map: M) -> Result<JobFile, M::Error> {
        let mut newer = NewerKeys::default();
        let mut boost = None;
        let keys = NewerKeysFilter { map, newer: &mut newer, boost: &mut boost };
        // Faults keep their lines, which `#[serde(flatten)]` would lose.
        // The derived function of the type, which knows the first keys only.
        let spec = JobSpec::deserialize(MapAccessDeserializer::new(keys))?;
        Ok(JobFile { newer, spec: JobSpec { boost, ..spec } })
    }
}

/// Keeps the newer keys of a job file, and passes the others on.
struct NewerKeysFilter<'a, M> {
    map: M,
    newer: &'a mut NewerKeys,
    boost: &'a mut Option<BoostSpec>,
}

impl<'de, M: MapAccess<'de>> MapAccess<'de> for NewerKeysFilter<'_, M> {
    type Error = M::Error;

    fn next_key_seed<K: DeserializeSeed<'de>>(
        &mut self,
        seed: K,
    ) -> Result<Option<K::Value>, M::Error> {
        let mut seed = Some(seed);
        loop {
            match self.map.next_key_seed(KeySeed(&mut seed))? {
                None => return Ok(None),
                Some(Key::Older(key)) => return Ok(Some(key)),
                Some(Key::Format) => self.newer.format = self.map.next_value()?,
                Some(Key::Sealed) => self.newer.sealed = self.map.next_value()?,
                Some(Key::Boost) => {
                    if let Some(WrittenTrees(trees, omitted)) = self.map.next_value()? {
                        self.newer.omitted = omitted;
                        if self.boost.replace(trees).is_some() {
                            return Err(M::Error::duplicate_field("boost"));
                        }
                    }
                }
                Some(Key::Positive) => self.newer.positive = self.map.next_value()?,
                Some(Key::ProveBound) => self.newer.prove_bound = self.map.next_value()?,
                Some(Key::MatchNames) => self.newer.match_names = self.map.next_value()?,
                Some(Key::Scaling) => self.newer.scaling = self.map.next_value()?,
                Some(Key::Monotone) => self.newer.monotone = self.map.next_value()?,
                Some(Key::ValidationDate) => self.newer.validation_date = self.map.next_value()?,
                Some(Key::Table(table)) => {
                    if self.newer.workload.replace(self.map.next_value_seed(table)?).is_some() {
                        return Err(M::Error::custom(one_workload_required()));
                    }
                }
            }
        }
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, M::Error> {
        self.map.next_value_seed(seed)
    }
}

/// A key of a job file.
enum Key<K> {
    Format,
    Sealed,
    Boost,
    Positive,
    ProveBound,
    MatchNames,
    Scaling,
    Monotone,
    ValidationDate,
    /// A workload table that has no field in [`JobSpec`].
    Table(&'static WorkloadTable),
    /// A field of [`JobSpec`].
    Older(K),
}

struct KeySeed<'a, K>(&'a mut Option<K>);

impl<'de, K: DeserializeSeed<'de>> DeserializeSeed<'de> for KeySeed<'_, K> {
    type Value = Key<K::Value>;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Self::Value, D::Error> {
        let key = String::deserialize(deserializer)?;
        match key.as_str() {
            "format" => return Ok(Key::Format),
            "sealed" => return Ok(Key::Sealed),
            "boost" => return Ok(Key::Boost),
            "positive" => return Ok(Key::Positive),
            "prove_bound" => return Ok(Key::ProveBound),
            "match_names" => return Ok(Key::MatchNames),
            "scaling" => return Ok(Key::Scaling),
            "monotone" => return Ok(Key::Monotone),
            "validation_date" => return Ok(Key::ValidationDate),
            _ => {}
        }
        if let Some(table) = newer_tables().find(|table| table.key == key) {
            return Ok(Key::Table(table));
        }
        let field = released_key(&key);
        if !SPEC_FIELDS.iter().any(|known| known == field) {
            let known = SPEC_FIELDS.iter().map(|field| standard_key(field));
            let known = known
                .chain(["format", "sealed", "positive", "prove_bound", "match_names", "scaling"])
                .chain(["monotone", "validation_date"])
                .chain(newer_tables().map(|table| table.key));
            let known = known.collect::<Vec<_>>().join("`, `");
            return Err(D::Error::custom(format!(
                "unknown field `{key}`, expected one of `{known}`"
            )));
        }
        let seed = self.0.take().ok_or_else(|| D::Error::custom("a key was read twice"))?;
        seed.deserialize(field.into_deserializer()).map(Key::Older)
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
            for table in newer_tables() {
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
