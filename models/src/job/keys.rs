//! Implements the catalog of job keys, from which the job reference and Python classes are generated.
//!
//! The source is the comment on each field of a table. It has a description, then optionally `Default: ….` and `Limits: ….`

use std::borrow::Cow;
use std::collections::BTreeMap;

use quorate_protocols::workload::{NamedSchemas, WORKLOAD_TABLES, add_schemas};
use serde::Serialize;
use serde_json::Value;
use utoipa::openapi::{Ref, RefOr, Schema};
use utoipa::{PartialSchema, ToSchema};

use super::JobSpec;
use super::stored_keys::STORED_KEYS;
use crate::schema_file::keys::SchemaKeys;

/// Returns the names and texts of the example job files of all workloads.
pub fn job_examples() -> impl Iterator<Item = (&'static str, &'static str)> {
    WORKLOAD_TABLES.iter().flat_map(|table| table.definition.examples).copied()
}

/// The JSON schema of a [`JobSpec`] with those of all workload tables.
#[derive(Debug)]
pub struct JobSchema;

impl PartialSchema for JobSchema {
    fn schema() -> RefOr<Schema> {
        let mut schema = JobSpec::schema();
        if let RefOr::T(Schema::Object(job)) = &mut schema {
            for table in WORKLOAD_TABLES {
                let name = (table.add_schemas)(&mut Vec::new());
                job.properties.insert(table.key.to_owned(), Ref::from_schema_name(name).into());
            }
        }
        schema
    }
}

impl ToSchema for JobSchema {
    fn name() -> Cow<'static, str> {
        JobSpec::name()
    }

    fn schemas(schemas: &mut NamedSchemas) {
        let mut added = Vec::new();
        JobSpec::schemas(&mut added);
        for table in WORKLOAD_TABLES {
            (table.add_schemas)(&mut added);
        }
        for (_, schema) in &mut added {
            use_job_keys(schema);
        }
        schemas.extend(added);
    }
}

/// Renames the properties that model files store under another key.
fn use_job_keys(schema: &mut RefOr<Schema>) {
    let RefOr::T(Schema::Object(table)) = schema else { return };
    for (stored, written) in STORED_KEYS {
        if let Some(property) = table.properties.remove(stored) {
            table.properties.insert(written.to_owned(), property);
        }
        if let Some(required) = table.required.iter_mut().find(|name| *name == stored) {
            written.clone_into(required);
        }
    }
}

/// The documentation of one key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct JobFileKey {
    /// Standard name. A key of a nested table has a dotted path, such as `local.epochs`.
    pub path: String,
    /// Type of the value, in Markdown.
    pub value_type: String,
    /// Whether the enclosing table must have the key.
    pub is_required: bool,
    /// Default value, or empty if there is none.
    pub default: String,
    /// Allowed values, or empty if the type is the only limit.
    pub limits: String,
    /// What the key does.
    pub description: String,
}

/// The keys of all tables in job files and schema files.
#[derive(Debug)]
pub struct KeyCatalog {
    /// JSON schemas by type name.
    schemas: BTreeMap<String, Value>,
    /// The type name of each section of the job reference, by heading.
    sections: BTreeMap<&'static str, String>,
}

impl Default for KeyCatalog {
    fn default() -> Self {
        let mut schemas = NamedSchemas::new();
        let mut sections = BTreeMap::from([
            ("Job", add_schemas::<JobSchema>(&mut schemas)),
            ("Schema files", add_schemas::<SchemaKeys>(&mut schemas)),
            ("Privacy", "PrivacyTable".to_owned()),
            ("Threshold", "ThresholdTable".to_owned()),
            ("Schema", "Schema".to_owned()),
            ("Columns", "Column".to_owned()),
        ]);
        for table in WORKLOAD_TABLES {
            sections.insert(table.key, (table.add_schemas)(&mut Vec::new()));
        }
        let to_json = |(name, schema)| (name, serde_json::to_value(schema).unwrap_or_default());
        Self { schemas: schemas.into_iter().map(to_json).collect(), sections }
    }
}

impl KeyCatalog {
    /// Returns the keys of a workload table such as `sum`, or of another section of the job reference such as `Privacy`.
    /// Required keys come first, and nested keys follow their table.
    #[must_use]
    pub fn keys(&self, section: &str) -> Vec<JobFileKey> {
        let mut keys = Vec::new();
        if let Some(schema) = self.sections.get(section).and_then(|name| self.schemas.get(name)) {
            self.add_keys("", schema, &mut keys);
        }
        keys
    }

    /// Adds the keys of a table, or the alternatives of a choice.
    fn add_keys(&self, prefix: &str, schema: &Value, keys: &mut Vec<JobFileKey>) {
        for choice in elements(&schema["oneOf"]) {
            let description = choice["description"].as_str();
            if let Some(word) = choice["enum"][0].as_str() {
                let path = format!("{} = {word:?}", prefix.trim_end_matches('.'));
                keys.push(parse_comment(path, "text".to_owned(), false, description));
            }
            for (name, value) in choice["properties"].as_object().into_iter().flatten() {
                self.add_key(format!("{prefix}{name}"), value, false, description, keys);
            }
        }
        let is_required = |name: &str| elements(&schema["required"]).any(|known| known == name);
        let mut fields: Vec<_> = schema["properties"].as_object().into_iter().flatten().collect();
        fields.sort_by_key(|(name, _)| (!is_required(name), name.as_str()));
        for (name, value) in fields {
            let path = format!("{prefix}{name}");
            self.add_key(path, value, is_required(name), None, keys);
        }
    }

    fn add_key(
        &self,
        path: String,
        schema: &Value,
        is_required: bool,
        outer_comment: Option<&str>,
        keys: &mut Vec<JobFileKey>,
    ) {
        // An optional table is a choice between null and the table.
        let value = elements(&schema["oneOf"]).find(|one| one["type"] != "null").unwrap_or(schema);
        let comment = schema["description"].as_str().or(value["description"].as_str());
        let (value_type, nested) = self.describe_type(value);
        let prefix = format!("{path}.");
        keys.push(parse_comment(path, value_type, is_required, comment.or(outer_comment)));
        if let Some(nested) = nested {
            self.add_keys(&prefix, nested, keys);
        }
    }

    /// Returns the name of a type, and the schema of its keys unless they have their own section.
    fn describe_type<'a>(&'a self, schema: &'a Value) -> (String, Option<&'a Value>) {
        if let Some(name) = schema["$ref"].as_str().and_then(|path| path.rsplit('/').next()) {
            if let Some((heading, _)) = self.sections.iter().find(|(_, known)| *known == name) {
                return (format!("[table](#{})", heading.to_lowercase()), None);
            }
            return match self.schemas.get(name) {
                Some(named) if name != "Name" => self.describe_type(named),
                _ => (name.to_lowercase(), None),
            };
        }
        let words: Vec<String> =
            elements(&schema["enum"]).map(|word| format!("`{word}`")).collect();
        let name = match schema["type"].as_str().or(schema["type"][0].as_str()) {
            _ if !words.is_empty() => return (words.join(" or "), None),
            Some("array") => {
                let (element, nested) = self.describe_type(&schema["items"]);
                return (format!("list of {element}"), nested);
            }
            Some("object") => return ("table".to_owned(), Some(schema)),
            None => return ("choice".to_owned(), Some(schema)),
            Some("string") => "text",
            Some(other) => other,
        };
        (name.to_owned(), None)
    }
}

fn elements(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn parse_comment(
    path: String,
    value_type: String,
    is_required: bool,
    comment: Option<&str>,
) -> JobFileKey {
    let mut description =
        comment.unwrap_or_default().split_whitespace().collect::<Vec<_>>().join(" ");
    let mut split_off = |label: &str| {
        let Some(start) = description.find(label) else { return String::new() };
        description.split_off(start).trim_start_matches(label).trim_end_matches('.').to_owned()
    };
    let (limits, default) = (split_off(" Limits: "), split_off(" Default: "));
    JobFileKey { path, value_type, is_required, default, limits, description }
}
