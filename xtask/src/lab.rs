//! Checks with `cargo tree` that no user's program holds a laboratory scheme or a test switch.

use std::path::Path;

use anyhow::{Context as _, Result, bail};

/// The packages that `cargo install`, `pip` and `make release` build, each alone.
const SHIPPED: [&str; 3] = ["quorate-server", "quorate-authority", "quorate-python"];

/// Features that no user's program may have.
const FORBIDDEN: [&str; 5] = ["lab-mife-ref", "testkit", "mutants", "seeded-noise", "simulation"];

/// The arguments with which cargo prints, a line per package, its name and resolved features.
/// (`--edges features` would hide what a feature of the root package itself switches on.)
const TREE: &str = "tree --locked --offline --edges normal,build --prefix none --format {p}|{f}";

/// Returns every forbidden feature of the shipped packages, and of the program of `make demo`.
///
/// # Errors
/// When cargo fails, or the Makefile does not say how the demo is built.
pub(crate) fn check_builds(root: &Path) -> Result<Vec<String>> {
    let makefile = std::fs::read_to_string(root.join("Makefile"))?;
    let demo = makefile.lines().find_map(|line| line.strip_prefix("LEAN := "));
    let demo = demo.context("the Makefile does not define LEAN")?;
    let shipped = SHIPPED.map(|package| format!("--package {package}"));
    let mut findings = Vec::new();
    for build in shipped.iter().map(String::as_str).chain([demo]) {
        let tree = crate::cargo(&Vec::from_iter(TREE.split(' ').chain(build.split(' '))))?;
        let describe = |feature| format!("`cargo build {build}` would enable {feature}");
        findings.extend(check(&tree)?.into_iter().map(describe));
    }
    Ok(findings)
}

/// Every forbidden feature in the output of cargo with [`TREE`].
///
/// # Errors
/// When the text is no such tree: a check that finds nothing to check must not pass.
fn check(tree: &str) -> Result<Vec<String>> {
    if !SHIPPED.iter().any(|package| tree.contains(&format!("{package} v"))) {
        bail!("the tree has none of {SHIPPED:?}");
    }
    let mut findings = Vec::new();
    for line in tree.lines().filter(|line| !line.is_empty()) {
        let Some((package, features)) = line.split_once('|') else {
            bail!("a line without features: {line}");
        };
        // A package seen before carries the mark " (*)" after its features.
        let features = features.strip_suffix(" (*)").unwrap_or(features);
        let name = package.split(' ').next().unwrap_or(package);
        for feature in features.split(',').filter(|feature| FORBIDDEN.contains(feature)) {
            findings.push(format!("{name}/{feature}"));
        }
    }
    findings.sort_unstable();
    findings.dedup();
    Ok(findings)
}

#[cfg(test)]
mod tests {
    use super::*;

    const SOUND: &str = "quorate-server v0.1.0 (/quorate/server)|default\n\
        quorate-client v0.1.0 (/quorate/client-sdk)|\n\
        serde v1.0.0|default,derive,std (*)\n";

    #[test]
    fn a_plain_build_passes() {
        assert_eq!(check(SOUND).unwrap(), Vec::<String>::new());
    }

    #[test]
    fn each_forbidden_feature_is_found_once() {
        for name in FORBIDDEN {
            for features in [name.to_owned(), format!("default,{name}"), format!("{name},std")] {
                let line = format!("quorate-crypto v0.1.0 (/quorate/crypto)|{features}");
                let tree = format!("{SOUND}{line}\n{line} (*)\n");
                assert_eq!(check(&tree).unwrap(), [format!("quorate-crypto/{name}")]);
            }
        }
    }

    #[test]
    fn a_tree_of_something_else_is_an_error() {
        assert!(check("").is_err());
        assert!(check("quorate-crypto v0.1.0|\n").is_err());
        assert!(check("quorate-server v0.1.0\n").is_err());
    }
}
