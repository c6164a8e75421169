//! Checks with `cargo tree` that no installed program holds a laboratory scheme or a test switch.

use anyhow::{Result, bail};

/// The packages that `cargo install`, `pip` and `make release` build, each alone.
const SHIPPED: [&str; 3] = ["quorate-server", "quorate-authority", "quorate-python"];

/// Features that no installed program may have.
const FORBIDDEN: [&str; 5] = ["lab-mife-ref", "testkit", "mutants", "seeded-noise", "simulation"];

/// The arguments with which cargo prints, a line per package, its name and resolved features.
/// (`--edges features` would hide what a feature of the root package itself switches on.)
const TREE: &str = "tree --locked --offline --edges normal,build --prefix none --format {p}|{f}";

/// Returns every forbidden feature of the shipped packages.
///
/// # Errors
/// When cargo fails.
pub(crate) fn check_builds() -> Result<Vec<String>> {
    let mut findings = Vec::new();
    for package in SHIPPED {
        let tree = crate::cargo(&Vec::from_iter(TREE.split(' ').chain(["--package", package])))?;
        let describe =
            |feature| format!("`cargo build --package {package}` would enable {feature}");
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
