//! Writes the test that everything which a release exported can still be used.
//!
//! The test imports every public path, names every method and constant of a type, and lists all fields of the structs that
//! programs can build by a literal. The lists come from the sources of the released commits.

mod names;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use names::{DEPTH, Export, ItemPath, ReleaseNames, child};

/// The released commits, oldest first.
const RELEASES: [&str; 4] = ["b0f3459", "c04b42b", "1ab7489a", "641469f9"];

/// The libraries, by folder.
const CRATES: [(&str, &str); 10] = [
    ("crypto", "quorate_crypto"),
    ("protocols", "quorate_protocols"),
    ("lab", "quorate_lab"),
    ("client-sdk", "quorate_client"),
    ("demo", "quorate_demo"),
    ("server", "quorate_server"),
    ("runtime", "quorate_runtime"),
    ("models", "quorate_models"),
    ("server/service", "quorate_service"),
    ("server/authority", "quorate_authority"),
];

/// Crates and modules that may change. Only what other paths re-export from them is released.
const INTERNAL: [&str; 3] = ["quorate_service", "quorate_authority", "internal"];

/// Methods that take more types of arguments today. Calls compile as before, but they cannot be named without a type.
const NOW_GENERIC: [&str; 5] = [
    "Fleet::add_bank",
    "KeyFixture::run",
    "Keying::missing",
    "Keying::waits_for",
    "Transport::create_job",
];

/// The file that the test includes.
const WRITTEN: &str = "tests/released/exported.rs";

/// What the test uses.
#[derive(Default)]
struct PublicSurface {
    /// Names by the module or enum that they are imported from.
    imports: BTreeMap<String, BTreeSet<String>>,
    /// Methods and constants by type.
    members: BTreeMap<String, BTreeSet<String>>,
    /// Fields by struct.
    literals: BTreeMap<String, Vec<String>>,
}

/// Writes the test anew.
///
/// # Errors
/// When git lacks a released commit, or the file cannot be written.
pub(crate) fn write(root: &Path) -> Result<Vec<String>> {
    let mut surface = PublicSurface::default();
    for commit in RELEASES {
        let read = |file: &str| show(root, commit, file);
        ensure!(read("Cargo.toml").is_some(), "git does not have the released commit {commit}");
        let mut release = ReleaseNames::default();
        for (folder, name) in CRATES {
            let Some(text) = read(&format!("{folder}/src/lib.rs")) else { continue };
            let module = vec![name.to_owned()];
            release.names.insert(module.clone(), (Export::Module, true));
            release.add(
                &syn::parse_file(&text)?.items,
                &module,
                &format!("{folder}/src"),
                &read,
            )?;
        }
        // Where releases differ in the fields of a struct, the last one counts.
        surface.literals.clear();
        surface.add(&release);
    }
    std::fs::write(root.join(WRITTEN), surface.to_rust()?).context(WRITTEN)?;
    Ok(Vec::new())
}

/// Returns a file of a commit, or `None` if the commit lacks it.
fn show(root: &Path, commit: &str, file: &str) -> Option<String> {
    let mut git = Command::new("git");
    let shown = git.current_dir(root).args(["show", &format!("{commit}:{file}")]).output().ok()?;
    shown.status.success().then(|| String::from_utf8_lossy(&shown.stdout).into_owned())
}

impl PublicSurface {
    /// Adds everything that can be reached from the root of a crate. Types are looked into under their shortest path.
    fn add(&mut self, release: &ReleaseNames) {
        let mut members: BTreeMap<ItemPath, Vec<&String>> = BTreeMap::new();
        for (path, name) in &release.members {
            members.entry(release.resolve(path, DEPTH).unwrap_or_default()).or_default().push(name);
        }
        let roots = CRATES.iter().filter(|(_, name)| !INTERNAL.contains(name));
        let roots = roots.map(|(_, name)| vec![(*name).to_owned()]);
        let mut queue: std::collections::VecDeque<ItemPath> = roots.collect();
        let mut seen = BTreeSet::new();
        while let Some(path) = queue.pop_front() {
            let Some(defined) = release.resolve(&path, DEPTH) else { continue };
            let (Some((export, _)), shown) = (release.names.get(&defined), path.join("::")) else {
                continue;
            };
            if matches!(export, Export::Module) {
                let mut names = release.public_names(&defined);
                names.retain(|name| !INTERNAL.contains(&name.as_str()));
                queue.extend(names.iter().map(|name| child(&path, name)));
                self.imports.entry(shown).or_default().extend(names);
                continue;
            }
            if !seen.insert(defined.clone()) {
                continue;
            }
            if let Export::Enum(variants) = export {
                self.imports.entry(shown.clone()).or_default().extend(variants.iter().cloned());
            }
            if release.generic.contains(&defined) {
                continue;
            }
            if let Export::Struct(Some(fields)) = export {
                self.literals.insert(shown.clone(), fields.clone());
            }
            if let Some(names) = members.get(&defined) {
                self.members.entry(shown).or_default().extend(names.iter().copied().cloned());
            }
        }
    }

    fn to_rust(&self) -> Result<String> {
        let list = |names: &mut dyn Iterator<Item = &String>| {
            names.map(String::as_str).collect::<Vec<_>>().join(" ")
        };
        let mut text =
            format!("// Written by `cargo xtask released` from {}.\n", RELEASES.join(", "));
        for (path, names) in self.imports.iter().filter(|(_, names)| !names.is_empty()) {
            writeln!(text, "imports!({path}: {});", list(&mut names.iter()))?;
        }
        for (path, names) in &self.members {
            let is_generic =
                |name| NOW_GENERIC.iter().any(|own| format!("{path}::{name}").ends_with(own));
            writeln!(
                text,
                "members!({path}: {});",
                list(&mut names.iter().filter(|name| !is_generic(*name)))
            )?;
        }
        for (path, fields) in &self.literals {
            writeln!(text, "literal!({path}: {});", list(&mut fields.iter()))?;
        }
        Ok(text)
    }
}
