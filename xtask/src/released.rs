//! Writes the test that everything which a release offered can still be used, with the same types.
//!
//! A release offers what is public and not `#[doc(hidden)]`, and its hidden old names. An item stays
//! frozen if a later release hides it. The newest release decides types, fields and variants.

mod checks;
mod macros;
mod names;
mod types;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt::Write as _;
use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use checks::TypeChecks;
use names::{Export, Exposure, ItemPath, ReadFile, ReleaseNames, child, is_hidden, is_left_out};
use syn::{ImplItem, Item, ItemImpl};
use types::TypeWriter;

/// The released commits, oldest first.
const RELEASES: [&str; 8] =
    ["b0f3459", "c04b42b", "1ab7489a", "641469f9", "0500cb59", "4c979520", "cc6cd31e", "737f533c"];

/// The libraries, by their folders in any release.
const CRATES: [(&str, &str); 14] = [
    ("crypto", "quorate_crypto"),
    ("protocols", "quorate_protocols"),
    ("lab", "quorate_lab"),
    ("client-sdk", "quorate_client"),
    ("demo", "quorate_demo"),
    ("cli/demo", "quorate_demo"),
    ("server", "quorate_server"),
    ("runtime", "quorate_runtime"),
    ("runtime/pages", "quorate_pages"),
    ("models", "quorate_models"),
    ("server/service", "quorate_service"),
    ("server/authority", "quorate_authority"),
    ("server/aggregator", "quorate_aggregator"),
    ("cli", "quorate_commands"),
];

/// Crates and modules that may change. Only what other paths re-export from them is released.
const INTERNAL: [&str; 6] = [
    "quorate_pages",
    "quorate_commands",
    "quorate_service",
    "quorate_authority",
    "quorate_aggregator",
    "internal",
];

/// The libraries of other projects that the test can name. It writes `_` for a type of any other.
const FOREIGN_CRATES: [&str; 12] = [
    "anyhow",
    "core",
    "curve25519_dalek",
    "rand_chacha",
    "rand_core",
    "reqwest",
    "serde",
    "serde_json",
    "std",
    "tokio",
    "toml",
    "zeroize",
];

/// The file that the test includes.
const WRITTEN: &str = "tests/released/exported.rs";

/// The public names that no release has yet, each with its reason.
const NEW_NAMES: &str = "xtask/new-names.txt";

/// The path that the test uses for an item, by the path of its definition.
type PublicPaths = BTreeMap<ItemPath, ItemPath>;

/// The names that any release has offered.
#[derive(Default)]
struct PublicSurface {
    /// Names by the module or enum that they are imported from.
    imports: BTreeMap<ItemPath, BTreeSet<String>>,
    /// Methods and constants by type.
    members: BTreeMap<ItemPath, BTreeSet<String>>,
}

/// Writes the test anew, and prints how many items it checks.
///
/// # Errors
/// When git lacks a released commit, or the file cannot be written.
pub(crate) fn write(root: &Path) -> Result<Vec<String>> {
    let mut surface = PublicSurface::default();
    let mut newest = None;
    for commit in RELEASES {
        let read = |file: &str| show(root, commit, file);
        ensure!(read("Cargo.toml").is_some(), "git does not have the released commit {commit}");
        let release = ReleaseNames::read(&read)?;
        let paths = surface.add_imports(&release);
        surface.add_members(&release, &paths);
        newest = Some((release, paths));
    }
    let (release, paths) = newest.context("no commit is released")?;
    let checks = surface.check_types(&release, &paths);
    std::fs::write(root.join(WRITTEN), surface.to_rust(&checks)?).context(WRITTEN)?;
    println!("{}", checks.summarize());
    Ok(Vec::new())
}

/// Compares the public names of the working tree with those of the last release and of [`NEW_NAMES`].
///
/// # Errors
/// When git lacks the release, or a source cannot be parsed.
pub(crate) fn check_new_names(root: &Path) -> Result<Vec<String>> {
    let [.., commit] = RELEASES;
    let released = list_public_names(&|file| show(root, commit, file))?;
    ensure!(!released.is_empty(), "git does not have the released commit {commit}");
    let today = list_public_names(&|file| std::fs::read_to_string(root.join(file)).ok())?;
    let list = std::fs::read_to_string(root.join(NEW_NAMES)).context(NEW_NAMES)?;
    Ok(find_unexplained(&(&today - &released), &list))
}

fn list_public_names(read: ReadFile<'_>) -> Result<BTreeSet<String>> {
    let release = ReleaseNames::read(read)?;
    let mut surface = PublicSurface::default();
    let paths = surface.add_imports(&release);
    surface.add_members(&release, &paths);
    let parents = surface.imports.iter().chain(&surface.members);
    Ok(parents
        .flat_map(|(path, names)| names.iter().map(|name| child(path, name).join("::")))
        .collect())
}

fn find_unexplained(new: &BTreeSet<String>, list: &str) -> Vec<String> {
    let lines = list.lines().filter(|line| !line.starts_with('#'));
    let listed: BTreeSet<String> =
        lines.filter_map(|line| Some(line.trim().split_once(' ')?.0.to_owned())).collect();
    let missing = new.difference(&listed).map(|name| {
        format!(
            "{name} is a new public name; make it pub(crate), or give its reason in {NEW_NAMES}"
        )
    });
    let stale = listed
        .difference(new)
        .map(|name| format!("{name} is no new public name; remove it from {NEW_NAMES}"));
    missing.chain(stale).collect()
}

/// Returns a file of a commit, or `None` if the commit lacks it.
fn show(root: &Path, commit: &str, file: &str) -> Option<String> {
    let mut git = Command::new("git");
    let shown = git.current_dir(root).args(["show", &format!("{commit}:{file}")]).output().ok()?;
    shown.status.success().then(|| String::from_utf8_lossy(&shown.stdout).into_owned())
}

/// Returns the methods and constants of a block, each with its name and exposure.
fn list_members(block: &ItemImpl) -> impl Iterator<Item = (&ImplItem, String, Exposure)> {
    let most = if is_hidden(&block.attrs) { Exposure::Hidden } else { Exposure::Offered };
    block.items.iter().filter_map(move |member| {
        let (attributes, visibility, name) = match member {
            ImplItem::Const(item) => (&item.attrs, &item.vis, &item.ident),
            ImplItem::Fn(item) => (&item.attrs, &item.vis, &item.sig.ident),
            _ => return None,
        };
        let exposure = Exposure::of(visibility, attributes).min(most);
        (!is_left_out(attributes)).then(|| (member, name.to_string(), exposure))
    })
}

impl PublicSurface {
    /// Adds the names that `release` offers. Returns the shortest path of each item that is frozen.
    fn add_imports(&mut self, release: &ReleaseNames) -> PublicPaths {
        let mut paths = PublicPaths::new();
        // Old names come last, so that the checks use today's.
        for least in [Exposure::Offered, Exposure::OldName] {
            let roots = CRATES.iter().filter(|(_, name)| !INTERNAL.contains(name));
            let mut queue: VecDeque<ItemPath> = roots.map(|(_, name)| child(&[], name)).collect();
            while let Some(path) = queue.pop_front() {
                let Some(defined) = release.resolve(&path) else { continue };
                if let Some(Export::Module) = release.get(&defined) {
                    let mut names = release.list_names(&defined, least);
                    names.retain(|name| !INTERNAL.contains(&name.as_str()));
                    queue.extend(names.iter().map(|name| child(&path, name)));
                    self.imports.entry(path).or_default().extend(names);
                } else {
                    paths.entry(defined).or_insert(path);
                }
            }
        }
        // An earlier release may have offered what this one hides.
        for (module, names) in &self.imports {
            for path in names.iter().map(|name| child(module, name)) {
                if let Some(defined) = release.resolve(&path) {
                    paths.entry(defined).or_insert(path);
                }
            }
        }
        for (defined, path) in &paths {
            let Some(Export::Definition(item)) = release.get(defined) else { continue };
            let Item::Enum(item) = &**item else { continue };
            let variants = item.variants.iter();
            let offered = variants.filter(|one| !is_left_out(&one.attrs) && !is_hidden(&one.attrs));
            let names = offered.map(|variant| variant.ident.to_string());
            self.imports.entry(path.clone()).or_default().extend(names);
        }
        paths
    }

    /// Adds the members that `release` offers, and lists earlier ones under their type's path in it.
    fn add_members(&mut self, release: &ReleaseNames, paths: &PublicPaths) {
        for (earlier, names) in std::mem::take(&mut self.members) {
            let path = release.resolve(&earlier).and_then(|defined| paths.get(&defined).cloned());
            self.members.entry(path.unwrap_or(earlier)).or_default().extend(names);
        }
        for (defined, _, block) in release.list_blocks() {
            let Some(path) = paths.get(&defined) else { continue };
            let offered = list_members(block).filter(|member| member.2 == Exposure::Offered);
            self.members.entry(path.clone()).or_default().extend(offered.map(|member| member.1));
        }
    }

    /// Returns the checks of all frozen items. Only the members that get none remain in `self`.
    fn check_types(&mut self, release: &ReleaseNames, paths: &PublicPaths) -> TypeChecks {
        let mut checks = TypeChecks::default();
        for (defined, path) in paths {
            if let (Some(Export::Definition(item)), Some((_, module))) =
                (release.get(defined), defined.split_last())
            {
                checks.add_item(&TypeWriter::new(release, paths, module, path), item);
            }
        }
        let frozen = self.members.clone();
        for (defined, module, block) in release.list_blocks() {
            let Some(path) = paths.get(&defined) else { continue };
            let writer = TypeWriter::new(release, paths, module, path);
            for (member, name, _) in list_members(block) {
                if frozen.get(path).is_some_and(|names| names.contains(&name)) {
                    checks.add_member(&writer, block, member);
                    self.members.entry(path.clone()).or_default().remove(&name);
                }
            }
        }
        checks
    }

    fn to_rust(&self, checks: &TypeChecks) -> Result<String> {
        let mut text =
            format!("// Written by `cargo xtask released` from {}.\n", RELEASES.join(", "));
        writeln!(text, "// {}", checks.summarize())?;
        for (list, paths) in [("imports", &self.imports), ("members", &self.members)] {
            for (path, names) in paths.iter().filter(|(_, names)| !names.is_empty()) {
                let names = Vec::from_iter(names.iter().map(String::as_str)).join(" ");
                writeln!(text, "{list}!({}: {names});", path.join("::"))?;
            }
        }
        checks.write(&mut text)?;
        Ok(text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_public_name_needs_a_reason() {
        let source = "pub fn f() {} fn g() {} pub struct S; impl S { pub fn m() {} } pub mod internal { pub fn h() {} }";
        let new =
            list_public_names(&|file| (file == "lab/src/lib.rs").then(|| source.into())).unwrap();
        let findings =
            find_unexplained(&new, "quorate_lab::S why\nquorate_lab::f\nquorate_lab::g why");
        let names = Vec::from_iter(findings.iter().filter_map(|finding| finding.split(' ').next()));
        assert_eq!(names, ["quorate_lab::S::m", "quorate_lab::f", "quorate_lab::g"]);
    }
}
