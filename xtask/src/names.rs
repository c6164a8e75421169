//! Where workloads and protocols are named outside their own files: code that will have to change for the next one.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{Context as _, Result};

/// The file with the list of all workloads.
const LIST: &str = "protocols/src/workload/list.rs";

/// Places that may name a workload of secure sums: the workloads' own code, job files, and
/// released paths and bytes.
const WORKLOAD_CODE: [&str; 11] = [
    "protocols/src/workload/",
    "protocols/src/model.rs",
    "models/src/rows/",
    "models/src/learn/",
    "models/src/score/scored_table.rs",
    "models/src/judge/",
    "models/src/job/",
    "models/src/values.rs",
    "protocols/src/encoding/",
    "models/src/encoding/",
    "client-sdk/src/api.rs",
];

/// Returns the variant and the types that name each workload of secure sums in the list.
fn workload_names(list: &str) -> Vec<Vec<String>> {
    let lines =
        list.lines().map(str::trim).filter(|line| line.contains(") is ") && line.ends_with(';'));
    let listed = lines.filter(|line| !line.contains(", protocol")).filter_map(|line| {
        let (variant, _) = line.split_once('(')?;
        let types = line
            .split(['(', ')', '<', '>'])
            .filter(|word| word.ends_with("Spec") || word.ends_with("Table"));
        Some([format!("Workload::{variant}")].into_iter().chain(types.map(str::to_owned)).collect())
    });
    [vec!["Workload::Sum".to_owned(), "SumSpec".to_owned()]].into_iter().chain(listed).collect()
}

/// Words that name a protocol, by the name of its card. `threshold` is none: schemes and jobs have one.
const PROTOCOLS: [(&str, &[&str]); 3] = [
    ("hybrid-alpha", &["hybrid_alpha", "hybridalpha"]),
    ("fedv", &["fedv", "vertical"]),
    ("pv4fad", &["pv4fad", "payments"]),
];

/// Where protocols have to be named: the registry, what jobs are written and stored in, and the commands
/// that take each one's data.
const EXPECTED: [&str; 7] = [
    "protocols/src/registry.rs",
    "protocols/src/wire/message.rs",
    "protocols/src/workload/",
    "models/src/job/",
    "runtime/src/api/",
    "cli/src/",
    "server/src/lib.rs",
];

/// What is named where, and what of it should not be.
#[derive(Default)]
pub(crate) struct NameReport {
    /// A line for each workload, then for each file that names a protocol outside its folders.
    pub(crate) lines: Vec<String>,
    /// Files that name a workload outside the code of workloads.
    pub(crate) findings: Vec<String>,
}

/// Returns the code of the served crates by path.
///
/// # Errors
/// When a source cannot be read.
pub(crate) fn sources(root: &Path) -> Result<BTreeMap<String, String>> {
    let mut sources = BTreeMap::new();
    for layer in [
        "crypto/src",
        "protocols/src",
        "runtime/src",
        "runtime/pages/src",
        "models/src",
        "client-sdk/src",
        "server/service/src",
        "server/authority/src",
        "server/aggregator/src",
        "cli/launcher/src",
        "cli/src",
        "server/src",
    ] {
        read(root, layer, &mut sources)?;
    }
    Ok(sources)
}

/// Names of workloads and protocols in the served crates.
///
/// # Errors
/// When a source cannot be read.
pub(crate) fn list(root: &Path) -> Result<NameReport> {
    let sources = sources(root)?;
    let mut names = NameReport::default();
    for words in workload_names(sources.get(LIST).context(LIST)?) {
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        let naming = sources.iter().filter(|(_, code)| names_workload(code, &words));
        let files: Vec<&str> = naming.map(|(path, _)| path.as_str()).collect();
        names.lines.push(format!("{}: {}", words[0], files.join(", ")));
        let others =
            files.iter().filter(|path| !WORKLOAD_CODE.iter().any(|own| path.starts_with(own)));
        names.findings.extend(others.map(|path| format!("{path} names {}", words[0])));
    }
    for (path, code) in &sources {
        let found = named(path, code);
        if !found.is_empty() && !EXPECTED.iter().any(|place| path.starts_with(place)) {
            let found: Vec<String> = found.iter().map(|(name, n)| format!("{name} {n}")).collect();
            names.lines.push(format!("{path}: {}", found.join(", ")));
        }
    }
    Ok(names)
}

/// The code of all sources, by path.
fn read(root: &Path, folder: &str, sources: &mut BTreeMap<String, String>) -> Result<()> {
    for entry in root.join(folder).read_dir().with_context(|| folder.to_owned())? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        let path = format!("{folder}/{name}");
        if entry.file_type()?.is_dir() {
            read(root, &path, sources)?;
        } else if name.ends_with(".rs") && !name.ends_with("tests.rs") && !path.contains("/tests/")
        {
            sources.insert(path, code(&std::fs::read_to_string(entry.path())?));
        }
    }
    Ok(())
}

/// Returns a source without comments and its inline tests. Code may follow the declaration `mod tests;`.
fn code(text: &str) -> String {
    let is_inline = |at: &usize| text[*at..].lines().nth(1).is_some_and(|line| line.contains('{'));
    let tests = text.match_indices("#[cfg(test)]\nmod").map(|(at, _)| at).find(is_inline);
    let code = &text[..tests.unwrap_or(text.len())];
    let lines = code.lines().filter(|line| !line.trim_start().starts_with("//"));
    lines.collect::<Vec<_>>().join("\n")
}

fn names_workload(code: &str, words: &[&str]) -> bool {
    let is_part = |c: char| c.is_alphanumeric() || c == '_';
    let whole = |word: &&str| {
        code.match_indices(*word).any(|(at, found)| {
            let (before, after) = (&code[..at], &code[at + found.len()..]);
            !before.ends_with(is_part) && !after.starts_with(is_part)
        })
    };
    words.iter().any(whole)
}

/// How many lines of code in a file name each protocol that it does not belong to.
fn named(path: &str, code: &str) -> BTreeMap<&'static str, usize> {
    let lines: Vec<String> = code.lines().map(str::to_lowercase).collect();
    let mut names = BTreeMap::new();
    for (protocol, words) in PROTOCOLS {
        let says = |text: &str| words.iter().any(|word| text.contains(word));
        let count = lines.iter().filter(|line| says(line)).count();
        if count > 0 && !says(path) {
            names.insert(protocol, count);
        }
    }
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_protocol_is_named_in_its_own_folder_and_in_comments() {
        let text = "// vertical jobs\nuse crate::fedv::Order;\nlet rows = vertical;\n\
                    #[cfg(test)]\nmod tests { use payments; }\n";
        assert_eq!(named("protocols/src/fedv/order.rs", &code(text)), BTreeMap::new());
        assert_eq!(named("protocols/src/job/mod.rs", &code(text)), BTreeMap::from([("fedv", 2)]));
    }

    #[test]
    fn code_after_the_declaration_of_a_test_file_is_read() {
        let text =
            "#[cfg(test)]\nmod tests;\nuse shipped;\n#[cfg(test)]\nmod more {\nuse tested;\n}\n";
        let read = code(text);
        assert!(read.contains("shipped") && !read.contains("tested"), "{read}");
    }

    #[test]
    fn a_workload_is_named_by_whole_words() {
        let words = ["SumSpec", "Workload::Sum"];
        assert!(names_workload("match x { Workload::Sum { .. } => 1 }", &words));
        assert!(!names_workload("Workload::Summed; CheckSumSpec", &words));
    }

    #[test]
    fn no_file_names_a_workload_that_is_not_its_own() {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
        let names = list(&root).unwrap();
        assert_eq!(names.findings, [""; 0]);
        let boost = names.lines.iter().find(|line| line.starts_with("Workload::Boost: ")).unwrap();
        assert!(boost.contains("models/src/job/protecting.rs, "), "{boost}");
        assert!(boost.contains("models/src/job/spec.rs, "), "{boost}");
    }
}
