//! No command prints a warning itself, because the Python package and `quorate train` would never see it.

use std::path::Path;

use anyhow::Result;

use crate::names::sources;

/// The ends of the calls that print a line, such as `eprintln!(`.
const PRINTERS: [&str; 4] = ["println!(", "print!(", "say!(", "tell_plain("];

/// Returns every file that prints a warning past `tell`.
///
/// # Errors
/// When a source cannot be read.
pub(crate) fn check(root: &Path) -> Result<Vec<String>> {
    let mut findings = Vec::new();
    for (path, code) in sources(root)? {
        if prints_warning(&code) {
            findings.push(format!("{path} prints a warning itself; use `warning!`"));
        }
    }
    Ok(findings)
}

fn prints_warning(code: &str) -> bool {
    code.match_indices("\"warning: ").any(|(start, _)| {
        let before = code[..start].trim_end();
        PRINTERS.iter().any(|printer| before.ends_with(printer))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_printed_warning_is_found_also_on_its_own_line() {
        assert!(prints_warning("eprintln!(\"warning: {why}\");"));
        assert!(prints_warning("say!(\n    \"warning: {}\",\n    why\n);"));
        assert!(!prints_warning("warning!(\"{why}\"); eprintln!(\"waiting: {why}\");"));
    }
}
