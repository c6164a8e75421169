//! Checks on `cargo metadata` that the crates depend on each other in one direction, and what the pure crates and the key
//! authority may reach.

use std::collections::{BTreeMap, VecDeque};

use anyhow::{Context as _, Result, bail};
use serde_json::Value;

/// The crates in order: each may use those before it, no other may be used by them.
const LAYERS: [&str; 16] = [
    "quorate-files",
    "quorate-kernels",
    "quorate-crypto",
    "quorate-protocols",
    PAGES,
    "quorate-lab",
    "quorate-models",
    "quorate-runtime",
    "quorate-client",
    "quorate-launcher",
    "quorate-demo",
    "quorate-service",
    AUTHORITY,
    AGGREGATOR,
    "quorate-commands",
    "quorate-server",
];

/// The crate of the program `quorate-authority`, which a bank's security office must approve.
const AUTHORITY: &str = "quorate-authority";

/// Crates that the authority must not link: models, the SDK, demos, and readers of tables.
const OUTSIDE_AUTHORITY: [&str; 8] = [
    "quorate-lab",
    "quorate-models",
    "quorate-client",
    "quorate-demo",
    "arrow-array",
    "calamine",
    "csv-core",
    "parquet",
];

const AGGREGATOR: &str = "quorate-aggregator";
const OUTSIDE_AGGREGATOR: [&str; 3] = ["quorate-commands", "quorate-demo", "quorate-lab"];

/// Of our crates, it uses only `quorate-protocols`.
const PAGES: &str = "quorate-pages";

/// The crate whose library tests may use.
const SERVERS: &str = "quorate-tests";

/// The simulators, which tests may use too.
const SIMULATORS: &str = "quorate-simulation";

/// The crates that have no network, database or executor.
const PURE: [&str; 4] = ["quorate-crypto", "quorate-protocols", "quorate-models", SIMULATORS];

/// Crates whose presence would make a pure crate impure.
const IMPURE: [&str; 5] = ["tokio", "axum", "reqwest", "sqlx", "object_store"];

/// Crates that must not be in the graph at all: no patent licence comes with the first, and the second
/// is the separate binary that uses it.
const ALONE: [&str; 2] = ["tfhe", "quorate-tfhe"];

/// One package of the resolved graph.
struct Package<'a> {
    name: &'a str,
    member: bool,
    /// Package ids, with true for an ordinary dependency (false: only a build or test one).
    dependencies: Vec<(&'a str, bool)>,
}

/// Every violation in `cargo metadata --format-version 1`, in words.
///
/// # Errors
/// When the metadata does not have cargo's shape or one of the layers is not in it: a check
/// that finds nothing to check must not pass.
pub(crate) fn check(metadata: &Value) -> Result<Vec<String>> {
    let graph = graph(metadata)?;
    for layer in LAYERS {
        if !graph.values().any(|package| package.member && package.name == layer) {
            bail!("the workspace has no crate {layer}");
        }
    }
    let mut findings = Vec::new();
    let alone = graph.values().filter(|package| ALONE.contains(&package.name));
    findings.extend(alone.map(|package| format!("{} must stay outside", package.name)));
    for (id, package) in graph.iter().filter(|(_, package)| package.member) {
        findings.extend(wrong_direction(&graph, package));
        if PURE.contains(&package.name) {
            findings.extend(find_paths(&graph, id, &IMPURE, "a pure crate"));
        }
        if package.name == AUTHORITY {
            findings.extend(find_paths(&graph, id, &OUTSIDE_AUTHORITY, "the authority"));
        }
        if package.name == AGGREGATOR {
            findings.extend(find_paths(&graph, id, &OUTSIDE_AGGREGATOR, "the aggregator"));
        }
    }
    Ok(findings)
}

fn graph(metadata: &Value) -> Result<BTreeMap<&str, Package<'_>>> {
    let members: Vec<&str> =
        list(metadata, "workspace_members")?.iter().filter_map(Value::as_str).collect();
    let mut graph = BTreeMap::new();
    for package in list(metadata, "packages")? {
        let id = text(package, "id")?;
        let member = members.contains(&id);
        graph
            .insert(id, Package { name: text(package, "name")?, member, dependencies: Vec::new() });
    }
    let resolve = metadata.get("resolve").context("metadata has no `resolve`")?;
    for node in list(resolve, "nodes")? {
        let package = graph.get_mut(text(node, "id")?).context("a node that is no package")?;
        for dependency in list(node, "deps")? {
            // `kind` is null for an ordinary dependency, "dev" or "build" otherwise.
            let ordinary = list(dependency, "dep_kinds")?
                .iter()
                .any(|kind| kind.get("kind").is_none_or(Value::is_null));
            package.dependencies.push((text(dependency, "pkg")?, ordinary));
        }
    }
    Ok(graph)
}

/// Members that `package` must not know, tests included.
fn wrong_direction(graph: &BTreeMap<&str, Package<'_>>, package: &Package<'_>) -> Vec<String> {
    let place = |name: &str| LAYERS.iter().position(|layer| *layer == name);
    package
        .dependencies
        .iter()
        // What the tests of all layers may use.
        .filter_map(|(id, ordinary)| Some((graph.get(id)?, *ordinary)))
        .filter(|(used, ordinary)| *ordinary || ![SERVERS, SIMULATORS].contains(&used.name))
        .map(|(used, _)| used)
        .filter(|used| used.member && used.name != package.name)
        .filter(|used| match (place(package.name), place(used.name)) {
            _ if package.name == PAGES => used.name != "quorate-protocols",
            (Some(user), Some(used)) => used > user,
            (None, Some(_)) => false,
            (_, None) => true,
        })
        .map(|used| format!("{} must not depend on {}", package.name, used.name))
        .collect()
}

/// Paths over ordinary dependencies from the package `root` to a crate that `what` must not reach.
fn find_paths(
    graph: &BTreeMap<&str, Package<'_>>,
    root: &str,
    forbidden: &[&str],
    what: &str,
) -> Vec<String> {
    let mut findings = Vec::new();
    let mut paths = BTreeMap::from([(root, String::new())]);
    let mut queue = VecDeque::from([root]);
    while let Some(id) = queue.pop_front() {
        let Some(package) = graph.get(id) else { continue };
        let path = match paths.get(id).map(String::as_str) {
            None | Some("") => package.name.to_owned(),
            Some(before) => format!("{before} -> {}", package.name),
        };
        if forbidden.contains(&package.name) {
            findings.push(format!("{path}: {what} must not reach {}", package.name));
            continue;
        }
        for (next, ordinary) in &package.dependencies {
            if *ordinary && !paths.contains_key(next) {
                paths.insert(next, path.clone());
                queue.push_back(next);
            }
        }
    }
    findings
}

fn list<'a>(value: &'a Value, key: &str) -> Result<&'a Vec<Value>> {
    value.get(key).and_then(Value::as_array).with_context(|| format!("no list `{key}`"))
}

fn text<'a>(value: &'a Value, key: &str) -> Result<&'a str> {
    value.get(key).and_then(Value::as_str).with_context(|| format!("no text `{key}`"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Metadata of the members and some third-party crates with these edges
    /// (from, to, kind; kind "" is ordinary).
    fn metadata(edges: &[(&str, &str, &str)]) -> Value {
        let members: Vec<&str> =
            LAYERS.into_iter().chain(["quorate-tests", "quorate-benches", "xtask"]).collect();
        // Others are in the graph once something uses them.
        let outside = ALONE.into_iter().filter(|name| edges.iter().any(|(_, to, _)| to == name));
        let names: Vec<&str> = members
            .iter()
            .copied()
            .chain(IMPURE)
            .chain(["serde", "hyper", "parquet"])
            .chain(outside)
            .collect();
        let packages: Vec<Value> =
            names.iter().map(|name| json!({"id": format!("id:{name}"), "name": name})).collect();
        let nodes: Vec<Value> = names
            .iter()
            .map(|name| {
                let deps: Vec<Value> = edges
                    .iter()
                    .filter(|(from, _, _)| from == name)
                    .map(|(_, to, kind)| {
                        let kind = if kind.is_empty() { Value::Null } else { json!(kind) };
                        json!({"pkg": format!("id:{to}"), "dep_kinds": [{"kind": kind}]})
                    })
                    .collect();
                json!({"id": format!("id:{name}"), "deps": deps})
            })
            .collect();
        let members: Vec<String> = members.iter().map(|name| format!("id:{name}")).collect();
        json!({"packages": packages, "workspace_members": members, "resolve": {"nodes": nodes}})
    }

    const SOUND: [(&str, &str, &str); 8] = [
        ("quorate-protocols", "quorate-crypto", ""),
        ("quorate-client", "quorate-protocols", ""),
        ("quorate-server", "quorate-client", ""),
        ("quorate-server", "tokio", ""),
        ("quorate-client", "reqwest", ""),
        ("quorate-tests", "quorate-server", "dev"),
        ("quorate-crypto", "serde", ""),
        ("quorate-crypto", "tokio", "dev"),
    ];

    fn with(edge: (&'static str, &'static str, &'static str)) -> Vec<String> {
        let edges: Vec<_> = SOUND.into_iter().chain([edge]).collect();
        check(&metadata(&edges)).unwrap()
    }

    #[test]
    fn the_intended_graph_passes() {
        assert_eq!(check(&metadata(&SOUND)).unwrap(), Vec::<String>::new());
    }

    #[test]
    fn tests_may_start_servers() {
        assert!(with(("quorate-client", SERVERS, "dev")).is_empty());
        assert_eq!(with(("quorate-client", SERVERS, "")).len(), 1);
    }

    #[test]
    fn an_upward_edge_is_found_whatever_its_kind() {
        for kind in ["", "build", "dev"] {
            assert_eq!(
                with(("quorate-crypto", "quorate-protocols", kind)),
                ["quorate-crypto must not depend on quorate-protocols"]
            );
        }
        assert_eq!(with(("quorate-protocols", "quorate-server", "dev")).len(), 1);
    }

    #[test]
    fn nothing_may_use_tests_benches_or_xtask() {
        for (outsider, kind) in [(SERVERS, ""), ("quorate-benches", "dev"), ("xtask", "dev")] {
            assert_eq!(with(("quorate-server", outsider, kind)).len(), 1);
        }
        assert_eq!(with(("xtask", "quorate-tests", "")).len(), 1);
    }

    #[test]
    fn an_impure_crate_is_found_at_any_depth_with_its_path() {
        for impure in IMPURE {
            assert_eq!(with(("quorate-protocols", impure, "")).len(), 1);
        }
        let findings = check(&metadata(
            &[&SOUND[..], &[("serde", "hyper", ""), ("hyper", "tokio", "")]].concat(),
        ))
        .unwrap();
        assert_eq!(findings.len(), 2, "{findings:?}");
        assert!(findings[0].starts_with("quorate-crypto -> serde -> hyper -> tokio:"));
    }

    #[test]
    fn the_authority_reaches_no_model_sdk_demo_or_table_reader() {
        for used in ["quorate-lab", "quorate-models", "quorate-client", "quorate-demo", "parquet"] {
            let edges = [(AUTHORITY, "quorate-service", ""), ("quorate-service", used, "")];
            assert_eq!(
                check(&metadata(&edges)).unwrap(),
                [format!(
                    "{AUTHORITY} -> quorate-service -> {used}: the authority must not reach {used}"
                )]
            );
        }
    }

    #[test]
    fn the_aggregator_and_the_pages_stay_small() {
        for used in OUTSIDE_AGGREGATOR {
            let finding = format!("{AGGREGATOR} -> {used}: the aggregator must not reach {used}");
            assert!(with((AGGREGATOR, used, "")).contains(&finding));
        }
        assert!(with((PAGES, "quorate-protocols", "")).is_empty());
        assert_eq!(with((PAGES, "quorate-crypto", "")).len(), 1);
    }

    #[test]
    fn a_build_or_test_dependency_does_not_make_a_crate_impure() {
        assert_eq!(with(("quorate-protocols", "reqwest", "build")), Vec::<String>::new());
    }

    #[test]
    fn crates_that_stand_alone_are_found_wherever_they_are_used() {
        for (alone, finding) in
            [("tfhe", "tfhe must stay outside"), ("quorate-tfhe", "quorate-tfhe must stay outside")]
        {
            for user in ["quorate-server", "serde"] {
                for kind in ["", "dev"] {
                    assert_eq!(with((user, alone, kind)), [finding]);
                }
            }
        }
    }

    #[test]
    fn a_missing_layer_is_an_error() {
        let mut metadata = metadata(&SOUND);
        metadata["workspace_members"].as_array_mut().unwrap().remove(0);
        assert!(check(&metadata).is_err());
        assert!(check(&json!({})).is_err());
    }
}
