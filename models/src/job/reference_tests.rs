//! Generates `docs/job-reference.md` and checks it against the parser. `QUORATE_BLESS=1` rewrites the generated files.

use std::collections::BTreeSet;
use std::path::Path;

use quorate_protocols::workload::{WORKLOAD_TABLES, WorkloadTable};
use serde_json::{Value, json};

use super::stored_keys::{STORED_KEYS, name_job_key};
use super::{JobFileKey, JobSpec, KeyCatalog, job_examples};
use crate::schema_file::PartySchema;

fn is_workload(key: &str) -> bool {
    WORKLOAD_TABLES.iter().any(|table| table.key == key)
}

fn key_table(catalog: &KeyCatalog, section: &str) -> String {
    let mut text = "| key | type | default | limits | meaning |\n|---|---|---|---|---|".to_owned();
    for key in catalog.keys(section) {
        let JobFileKey { path, value_type, is_required, default, limits, description } = key;
        if section == "Job" && is_workload(&path) {
            continue;
        }
        assert!(description.ends_with('.'), "{section}: {path} has no description");
        let default = if is_required { "required" } else { &default };
        text += &format!("\n| `{path}` | {value_type} | {default} | {limits} | {description} |");
    }
    text
}

fn workload_section(catalog: &KeyCatalog, table: &WorkloadTable) -> String {
    let (key, definition) = (table.key, table.definition);
    let (class, method) = (definition.python_class, definition.python_method);
    let mut text = format!(
        "## {key}\n\n{}. In Python, create the job with `{class}` and take part with `job.{method}`.\n\n{}\n\n{}",
        definition.summary,
        key_table(catalog, key),
        definition.documentation.trim(),
    );
    for (name, example) in definition.examples {
        text +=
            &format!("\n\nExample [`{name}.toml`](examples/{name}.toml):\n\n```toml\n{example}```");
    }
    text
}

/// Fills in the lines of the template that have the form `{{name}}`.
fn page() -> String {
    let catalog = KeyCatalog::default();
    let all = |part: &dyn Fn(&WorkloadTable) -> String, between| {
        WORKLOAD_TABLES.iter().map(part).collect::<Vec<_>>().join(between)
    };
    let row = |table: &WorkloadTable| {
        format!("| [`[{0}]`](#{0}) | {1} |", table.key, table.definition.summary)
    };
    let fill = |line: &str| match line.strip_prefix("{{").and_then(|line| line.strip_suffix("}}")) {
        None => line.to_owned(),
        Some("overview") => format!("| table | result |\n|---|---|\n{}", all(&row, "\n")),
        Some("workloads") => all(&|table| workload_section(&catalog, table), "\n\n"),
        Some(section) => key_table(&catalog, section),
    };
    include_str!("reference.md.in").lines().map(|line| fill(line) + "\n").collect()
}

#[test]
fn the_job_reference_and_the_examples_are_up_to_date() {
    let docs = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs");
    let examples =
        job_examples().map(|(name, text)| (format!("examples/{name}.toml"), text.to_owned()));
    for (name, text) in examples.chain([("job-reference.md".to_owned(), page())]) {
        let path = docs.join(&name);
        if std::fs::read_to_string(&path).is_ok_and(|stored| stored == text) {
            continue;
        }
        assert!(
            std::env::var_os("QUORATE_BLESS").is_some(),
            "docs/{name} is out of date; run `QUORATE_BLESS=1 cargo test --workspace --lib job_reference`"
        );
        std::fs::write(path, text).unwrap();
    }
    let files = docs.join("examples").read_dir().unwrap().map(|file| file.unwrap().path());
    let files = files.filter(|path| path.extension().is_some_and(|end| end == "toml"));
    assert_eq!(files.count(), job_examples().count(), "an example belongs to no workload");
}

/// Returns the examples, and jobs with the tables that no example has, as JSON.
fn sample_jobs() -> Vec<Value> {
    let mut jobs: Vec<Value> =
        job_examples().map(|(_, text)| toml::from_str(text).unwrap()).collect();
    let mut more = jobs.iter().find(|job| job.get("boost").is_some()).unwrap().clone();
    more["boost"]["real"] = json!({ "offset": 0.0, "scale_log2": 1 });
    more["fair"] = json!({ "column": "sex", "by": "weights" });
    (more["robust"], more["threshold"]) = (json!({}), json!({}));
    jobs.push(more);
    jobs
}

/// Returns the JSON pointers of all tables in a value.
fn table_pointers(value: &Value, pointer: &str) -> Vec<String> {
    let children: Vec<(String, &Value)> = match value {
        Value::Object(table) => table.iter().map(|(key, value)| (key.clone(), value)).collect(),
        Value::Array(list) => {
            list.iter().enumerate().map(|(i, value)| (i.to_string(), value)).collect()
        }
        _ => Vec::new(),
    };
    let nested =
        children.iter().flat_map(|(key, value)| table_pointers(value, &format!("{pointer}/{key}")));
    value.is_object().then(|| pointer.to_owned()).into_iter().chain(nested).collect()
}

/// Returns the section of the reference that documents the table at a JSON pointer, and the prefix of its keys.
fn locate(pointer: &str) -> (&str, String) {
    let (mut section, mut prefix) = ("Job", String::new());
    for part in pointer.split('/').skip(1).filter(|part| part.parse::<usize>().is_err()) {
        (section, prefix) = match part {
            "privacy" => ("Privacy", String::new()),
            "threshold" => ("Threshold", String::new()),
            "schema" => ("Schema", String::new()),
            "columns" => ("Columns", String::new()),
            _ if is_workload(part) && prefix != "model." => (part, String::new()),
            _ => (section, format!("{prefix}{part}.")),
        };
    }
    (section, prefix)
}

/// Returns the keys that serde lists when it rejects an unknown key.
fn accepted_keys(error: &serde_json::Error) -> Vec<String> {
    let message = error.to_string();
    let (_, expected) = message.split_once("expected").unwrap_or_else(|| panic!("{message}"));
    expected.split('`').skip(1).step_by(2).map(|key| name_job_key(key).to_owned()).collect()
}

#[test]
fn the_job_reference_has_every_key_that_the_parser_accepts() {
    let (catalog, mut checked) = (KeyCatalog::default(), BTreeSet::new());
    let mut check = |section: &str, prefix: &str, error: serde_json::Error| {
        let (keys, accepted) = (catalog.keys(section), accepted_keys(&error));
        assert!(!accepted.is_empty(), "{error}");
        for name in accepted {
            let table = prefix.trim_end_matches('.');
            let paths = [format!("{prefix}{name}"), format!("{table} = {name:?}")];
            // The keys of a map are in the description of the map.
            let is_listed = |key: &JobFileKey| {
                paths.contains(&key.path)
                    || key.path == table && key.description.contains(&format!("`{name}`"))
            };
            assert!(keys.iter().any(is_listed), "{section} lacks {prefix}{name}");
            checked.insert(format!("{section}.{prefix}{name}"));
        }
    };
    let bare = WORKLOAD_TABLES.iter().map(|table| json!({ table.key: {} }));
    for job in sample_jobs().into_iter().chain(bare) {
        for pointer in table_pointers(&job, "") {
            let mut job = job.clone();
            *job.pointer_mut(&pointer).unwrap() = json!({ "unknown": 1 });
            let (section, prefix) = locate(&pointer);
            check(section, &prefix, serde_json::from_value::<JobSpec>(job).unwrap_err());
        }
    }
    check(
        "Schema files",
        "",
        serde_json::from_value::<PartySchema>(json!({ "unknown": 1 })).unwrap_err(),
    );
    for key in ["Job.positive", "Schema.positive", "audit.member", "payments.queries.total"] {
        assert!(checked.contains(key), "{key}");
    }
}

#[test]
fn the_job_reference_has_the_defaults_that_the_parser_uses() {
    let (catalog, mut compared) = (KeyCatalog::default(), 0);
    for job in sample_jobs() {
        for pointer in table_pointers(&job, "") {
            let (section, prefix) = locate(&pointer);
            for key in catalog.keys(section) {
                let Some(name) = key.path.strip_prefix(&prefix).filter(|name| !name.contains('.'))
                else {
                    continue;
                };
                let literal = key.default.strip_prefix('`').and_then(|text| text.strip_suffix('`'));
                let literal = literal.filter(|text| !text.contains('`'));
                let mut job = job.clone();
                job.pointer_mut(&pointer).unwrap().as_object_mut().unwrap().remove(name);
                let parsed = serde_json::from_value::<JobSpec>(job);
                assert!(!key.is_required || parsed.is_err(), "{pointer}/{name} is optional");
                if let Some(literal) = literal {
                    let documented: Value = toml::from_str(&format!("value = {literal}")).unwrap();
                    let mut parsed = parsed.unwrap();
                    if let Some(trees) = parsed.trees_mut() {
                        *trees = trees.to_spec().into();
                    }
                    let parsed = serde_json::to_value(parsed).unwrap();
                    let find = |name: &str| parsed.pointer(&format!("{pointer}/{name}"));
                    let stored = STORED_KEYS.iter().find(|(_, written)| *written == name);
                    let used = find(name).or_else(|| find(stored?.0));
                    assert_eq!(used, Some(&documented["value"]), "{pointer}/{name}");
                    compared += 1;
                }
            }
        }
    }
    assert!(compared > 100, "{compared}");
}

#[test]
fn a_job_survives_a_file_and_a_request_and_its_file_has_no_key_of_a_model_file() {
    let boost = job_examples().find(|(name, _)| *name == "boost").unwrap().1;
    let boost = boost.replace("[boost]", "pad_cipher = \"chacha20\"\nvalidation_fraction = 0.2\n[boost]\nsubsample = 0.5\ncolsample = 0.25");
    for text in job_examples().map(|(_, text)| text).chain([boost.as_str()]) {
        let job = JobSpec::read(text).unwrap();
        let (json, written) = (serde_json::to_string(&job).unwrap(), job.to_toml().unwrap());
        assert_eq!(JobSpec::read(&written).unwrap(), job);
        assert_eq!(serde_json::from_str::<JobSpec>(&json).unwrap(), job);
        for (stored, _) in STORED_KEYS {
            assert!(!written.contains(&format!("\n{stored} = ")), "{stored}");
        }
    }
}
