//! Nothing that ships uses the demo or the laboratory, except for their own commands.

use std::path::Path;

use anyhow::Result;

use crate::names::sources;

/// The crates that only show and measure the product.
const SHOWCASES: [&str; 2] = ["quorate_demo", "quorate_lab"];

/// The files that may name them: the list of commands, the command `demo`, and the crates of the program.
const ALLOWED: [&str; 3] = ["cli/src/lib.rs", "cli/src/train/demo.rs", "server/src/lib.rs"];

/// Returns every other file that names them.
///
/// # Errors
/// When a source cannot be read.
pub(crate) fn check(root: &Path) -> Result<Vec<String>> {
    Ok(sources(root)?.iter().filter_map(|(path, code)| finding(path, code)).collect())
}

fn finding(path: &str, code: &str) -> Option<String> {
    let used = SHOWCASES.into_iter().find(|name| code.contains(name))?;
    (!ALLOWED.contains(&path)).then(|| format!("{path} ships, so it must not use {used}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_list_of_commands_may_use_the_demo() {
        let code = "use quorate_demo::report::Escaped;";
        assert!(finding("cli/src/card.rs", code).is_some());
        assert!(finding("cli/src/lib.rs", code).is_none());
        assert!(finding("server/src/routes.rs", "use quorate_client::store;").is_none());
    }
}
