//! What `deny.toml` allows, against every crate that the lock file names: licences, names and sources. `cargo deny`
//! reads the same file, and checks advisories as well; this needs nothing installed.

use std::path::Path;

use anyhow::{Context as _, Result};
use serde_json::Value;
use spdx::{Expression, ParseMode};
use toml::Table;

/// Where crates may come from.
const REGISTRY: &str = "registry+https://github.com/rust-lang/crates.io-index";

/// Crates of `metadata` that the rules of `file` do not allow.
///
/// # Errors
/// A file of rules that is none.
pub(crate) fn check(metadata: &Value, file: &Path) -> Result<Vec<String>> {
    let of_file = || file.display().to_string();
    let text = std::fs::read_to_string(file).with_context(of_file)?;
    let rules: Table = text.parse().with_context(of_file)?;
    let list = |table: &str, key: &str| {
        let list = rules.get(table).and_then(|table| table.get(key)?.as_array());
        list.with_context(|| format!("{}: no list {table}.{key}", file.display()))
    };
    let allowed: Vec<&str> =
        list("licenses", "allow")?.iter().filter_map(|of| of.as_str()).collect();
    let banned: Vec<&str> =
        list("bans", "deny")?.iter().filter_map(|of| of.get("crate")?.as_str()).collect();
    let crates = metadata["packages"].as_array().context("cargo lists no packages")?;
    let exceptions = list("licenses", "exceptions").map_or(&[][..], Vec::as_slice);
    let check_crate = |of: &Value| {
        let excepted = list_excepted(exceptions, of["name"].as_str().unwrap_or_default());
        findings(of, &[allowed.clone(), excepted].concat(), &banned)
    };
    Ok(crates.iter().flat_map(check_crate).collect())
}

/// Returns the licences that only the crate `name` may have.
fn list_excepted<'a>(exceptions: &'a [toml::Value], name: &str) -> Vec<&'a str> {
    let of_crate = exceptions.iter().filter(|rule| rule.get("crate") == Some(&name.into()));
    let licences = of_crate.filter_map(|rule| rule.get("allow")?.as_array()).flatten();
    licences.filter_map(toml::Value::as_str).collect()
}

fn findings(of: &Value, allowed: &[&str], banned: &[&str]) -> Vec<String> {
    let name = of["name"].as_str().unwrap_or_default();
    let mut findings = Vec::new();
    if banned.contains(&name) {
        findings.push(format!("{name} is banned in deny.toml, which says why"));
    }
    for wanted in of["dependencies"].as_array().into_iter().flatten() {
        if wanted["req"] == "*" && wanted["path"].is_null() && of["source"].is_null() {
            findings.push(format!("{name} takes any version of {}", wanted["name"]));
        }
    }
    // Ours have none.
    let Some(source) = of["source"].as_str() else { return findings };
    if source != REGISTRY {
        findings.push(format!("{name} comes from {source}"));
    }
    let licence =
        of["license"].as_str().unwrap_or_else(|| if has_mit_text(of) { "MIT" } else { "" });
    match Expression::parse_mode(licence, ParseMode::LAX) {
        Ok(parsed) if parsed.evaluate(|one| allowed.contains(&one.to_string().as_str())) => {}
        _ => findings.push(format!("{name} is under {licence:?}, which deny.toml does not allow")),
    }
    findings
}

/// Whether a crate that names no licence has the text of MIT's.
fn has_mit_text(of: &Value) -> bool {
    let (manifest, file) = (of["manifest_path"].as_str(), of["license_file"].as_str());
    let Some((manifest, file)) = manifest.zip(file) else { return false };
    let text = std::fs::read_to_string(Path::new(manifest).with_file_name(file));
    text.is_ok_and(|text| text.starts_with("MIT License"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn found(of: &Value) -> usize {
        findings(of, &["MIT", "LGPL-3.0-or-later"], &["openssl-sys"]).len()
    }

    #[test]
    fn an_exception_holds_only_for_its_crate() {
        let exceptions = [r#"{ crate = "a", allow = ["MPL-2.0"] }"#.parse().unwrap()];
        assert_eq!(list_excepted(&exceptions, "a"), ["MPL-2.0"]);
        assert_eq!(list_excepted(&exceptions, "b"), [""; 0]);
    }

    #[test]
    fn each_rule_finds_what_breaks_it() {
        let of = |name: &str, licence: &str| json!({ "name": name, "license": licence, "source": REGISTRY });
        for licence in
            ["MIT", "Apache-2.0 OR MIT", "MIT/Apache-2.0", "LGPL-3.0+", "(MIT OR ISC) AND MIT"]
        {
            assert_eq!(found(&of("a", licence)), 0, "{licence}");
        }
        for licence in ["", "Apache-2.0", "MIT AND Apache-2.0", "AGPL-3.0", "own terms"] {
            assert_eq!(found(&of("a", licence)), 1, "{licence}");
        }
        assert_eq!(found(&of("openssl-sys", "MIT")), 1);
        assert_eq!(found(&json!({ "name": "a", "license": "MIT", "source": "git+https://x" })), 1);
        let any = json!([{ "name": "b", "req": "*" }, { "name": "c", "req": "*", "path": "c" }]);
        assert_eq!(found(&json!({ "name": "ours", "dependencies": any })), 1);
    }
}
