//! No circle of imports between files of different folders: whoever reads a file can read what it uses
//! first.
//!
//! An import counts for the file that defines the name, not for one that re-exports it. A circle within a
//! folder is none: its files are one subject. Outside the pure crates the folders below it belong to it,
//! too, since a service's parts share its state.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail};
use syn::visit::{self, Visit};
use syn::{Attribute, Item, ItemMod, ItemUse, UseTree, Visibility};

/// A path within the crate: modules, then a name.
type CratePath = Vec<String>;

/// The folders of `models`, in the order in which a table passes through them.
pub(crate) const MODEL_FOLDERS: [&str; 7] =
    ["table", "rows", "schema_file", "export", "learn", "score", "judge"];

/// The floors of `client-sdk`, from the lowest.
pub(crate) const PARTY_FLOORS: [&str; 13] = [
    "error",
    "work",
    "event",
    "log_throttle",
    "records",
    "erasure",
    "peers",
    "policy",
    "input",
    "horizontal",
    "vertical",
    "payments",
    "party",
];

/// One source file.
#[derive(Debug, Default)]
struct Module {
    path: PathBuf,
    /// Names it defines.
    defined: BTreeSet<String>,
    /// Names it re-exports, and where they come from; `*` for globs.
    exports: Vec<(String, CratePath)>,
    /// What it uses of the crate.
    uses: BTreeSet<CratePath>,
}

/// What counts as another folder.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FolderBoundary {
    /// Every other one.
    Every,
    /// One that is neither above nor below.
    Beside,
}

/// Every circle of imports between folders of the crate whose sources are in `root`, in words.
///
/// # Errors
/// When a source cannot be read, or there is none.
pub(crate) fn check(root: &Path, apart: FolderBoundary) -> Result<Vec<String>> {
    Ok(circles(&read_crate(root)?, apart))
}

/// Returns every import from a later one of the `folders` of the crate whose sources are in `root`.
///
/// # Errors
/// When a source cannot be read, or there is none.
pub(crate) fn check_order(root: &Path, folders: &[&str]) -> Result<Vec<String>> {
    Ok(list_later_imports(&read_crate(root)?, folders))
}

fn read_crate(root: &Path) -> Result<BTreeMap<CratePath, Module>> {
    let mut modules = BTreeMap::new();
    read(root, &[], &mut modules)?;
    if modules.is_empty() {
        bail!("no sources in {}", root.display());
    }
    Ok(modules)
}

fn list_later_imports(modules: &BTreeMap<CratePath, Module>, folders: &[&str]) -> Vec<String> {
    let find_place = |name: &CratePath| {
        let folder = name.first()?;
        folders.iter().position(|listed| listed == folder)
    };
    let mut findings = Vec::new();
    for (name, module) in modules {
        let Some(place) = find_place(name) else { continue };
        if name.iter().any(|part| part.ends_with("tests")) {
            continue;
        }
        for used in module.uses.iter().filter_map(|path| home(modules, path, 8)) {
            if find_place(&used).is_some_and(|used_place| used_place > place) {
                let file = module.path.display();
                findings.push(format!("{file} imports from the later folder {}", used[0]));
            }
        }
    }
    findings.dedup();
    findings
}

fn read(folder: &Path, module: &[String], modules: &mut BTreeMap<CratePath, Module>) -> Result<()> {
    let entries = folder.read_dir().with_context(|| folder.display().to_string())?;
    for entry in entries {
        let path = entry?.path();
        let Some(stem) = path.file_stem().and_then(|stem| stem.to_str()) else { continue };
        let below = || module.iter().cloned().chain([stem.to_owned()]).collect::<CratePath>();
        if path.is_dir() {
            read(&path, &below(), modules)?;
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let text = std::fs::read_to_string(&path)?;
            let name = if ["mod", "lib"].contains(&stem) { module.to_vec() } else { below() };
            let parsed = parse(&text, &name).with_context(|| path.display().to_string())?;
            modules.insert(name, Module { path, ..parsed });
        }
    }
    Ok(())
}

fn parse(text: &str, name: &[String]) -> Result<Module> {
    let file = syn::parse_file(text)?;
    let mut reader =
        PathCollector { at: name.to_vec(), children: BTreeSet::new(), found: Module::default() };
    for item in &file.items {
        if let Item::Mod(module) = item {
            reader.children.insert(module.ident.to_string());
        }
    }
    reader.visit_file(&file);
    Ok(reader.found)
}

/// Collects the paths of one file that lead into its crate.
struct PathCollector {
    at: CratePath,
    children: BTreeSet<String>,
    found: Module,
}

impl PathCollector {
    /// A path from the crate's root; `None` for one that leads elsewhere.
    fn whole(&self, path: &[String]) -> Option<CratePath> {
        let (first, after) = path.split_first()?;
        let (mut base, mut rest) = match first.as_str() {
            "crate" => (Vec::new(), after),
            "self" => (self.at.clone(), after),
            "super" => (self.at.clone(), path),
            child if self.children.contains(child) => (self.at.clone(), path),
            _ => return None,
        };
        while let Some((_, after)) = rest.split_first().filter(|(name, _)| *name == "super") {
            base.pop()?;
            rest = after;
        }
        base.extend(rest.iter().cloned());
        Some(base)
    }

    fn import(&mut self, tree: &UseTree, before: &[String], public: bool) {
        let with = |name: &syn::Ident| -> CratePath {
            before.iter().cloned().chain([name.to_string()]).collect()
        };
        let (path, name): (CratePath, String) = match tree {
            UseTree::Path(part) => return self.import(&part.tree, &with(&part.ident), public),
            UseTree::Group(group) => {
                return group.items.iter().for_each(|item| self.import(item, before, public));
            }
            UseTree::Name(last) if last.ident == "self" => {
                (before.to_vec(), before.last().cloned().unwrap_or_default())
            }
            UseTree::Name(last) => (with(&last.ident), last.ident.to_string()),
            UseTree::Rename(last) => (with(&last.ident), last.rename.to_string()),
            UseTree::Glob(_) => (before.to_vec(), "*".to_owned()),
        };
        let Some(whole) = self.whole(&path) else { return };
        if public {
            self.found.exports.push((name, whole));
        } else {
            self.found.uses.insert(whole);
        }
    }
}

fn is_test(attributes: &[Attribute]) -> bool {
    attributes.iter().any(|attribute| {
        attribute.path().is_ident("cfg")
            && attribute.meta.require_list().is_ok_and(|list| list.tokens.to_string() == "test")
    })
}

impl<'ast> Visit<'ast> for PathCollector {
    fn visit_item(&mut self, item: &'ast Item) {
        let name = match item {
            Item::Const(item) => Some(&item.ident),
            Item::Enum(item) => Some(&item.ident),
            Item::Fn(item) => Some(&item.sig.ident),
            Item::Macro(item) => item.ident.as_ref(),
            Item::Static(item) => Some(&item.ident),
            Item::Struct(item) => Some(&item.ident),
            Item::Trait(item) => Some(&item.ident),
            Item::Type(item) => Some(&item.ident),
            _ => None,
        };
        self.found.defined.extend(name.map(ToString::to_string));
        visit::visit_item(self, item);
    }

    fn visit_item_mod(&mut self, module: &'ast ItemMod) {
        if is_test(&module.attrs) || module.content.is_none() {
            return;
        }
        self.at.push(module.ident.to_string());
        visit::visit_item_mod(self, module);
        self.at.pop();
    }

    fn visit_item_use(&mut self, item: &'ast ItemUse) {
        let public = !matches!(item.vis, Visibility::Inherited);
        self.import(&item.tree, &[], public);
    }

    fn visit_path(&mut self, path: &'ast syn::Path) {
        let names: CratePath = path.segments.iter().map(|part| part.ident.to_string()).collect();
        if names.len() > 1
            && let Some(whole) = self.whole(&names)
        {
            self.found.uses.insert(whole);
        }
        visit::visit_path(self, path);
    }
}

/// The file that defines what a path names: re-exports are followed.
fn home(modules: &BTreeMap<CratePath, Module>, path: &[String], depth: u8) -> Option<CratePath> {
    let known = (0..=path.len()).rev().find(|len| modules.contains_key(&path[..*len]))?;
    let (at, rest) = path.split_at(known);
    let module = modules.get(at)?;
    let Some((name, further)) = rest.split_first() else { return Some(at.to_vec()) };
    if module.defined.contains(name) || depth == 0 {
        return Some(at.to_vec());
    }
    let through = |from: &CratePath, whole: bool| {
        let skipped = if whole { rest } else { further };
        let path: CratePath = from.iter().chain(skipped).cloned().collect();
        home(modules, &path, depth - 1)
    };
    let named = module.exports.iter().find(|(exported, _)| exported == name);
    if let Some((_, from)) = named {
        return through(from, false);
    }
    let globs = module.exports.iter().filter(|(exported, _)| exported == "*");
    let found = globs.filter_map(|(_, from)| through(from, true));
    let defines = |home: &CratePath| modules.get(home).is_some_and(|m| m.defined.contains(name));
    Some(found.into_iter().find(defines).unwrap_or_else(|| at.to_vec()))
}

/// The folder that a module's file belongs to: a module with children is the head of its own.
fn folder<'a>(modules: &BTreeMap<CratePath, Module>, name: &'a [String]) -> &'a [String] {
    let has_children =
        modules.keys().any(|other| other.len() > name.len() && other.starts_with(name));
    if has_children { name } else { name.split_last().map_or(name, |(_, parent)| parent) }
}

fn circles(modules: &BTreeMap<CratePath, Module>, apart: FolderBoundary) -> Vec<String> {
    let is_apart = |a: &CratePath, b: &CratePath| {
        let (a, b) = (folder(modules, a), folder(modules, b));
        a != b && (apart == FolderBoundary::Every || !(a.starts_with(b) || b.starts_with(a)))
    };
    let used = |name: &CratePath, module: &Module| -> BTreeSet<CratePath> {
        let homes = module.uses.iter().filter_map(|path| home(modules, path, 8));
        homes.filter(|home| home != name).collect()
    };
    let graph: BTreeMap<&CratePath, BTreeSet<CratePath>> =
        modules.iter().map(|(name, module)| (name, used(name, module))).collect();
    let mut findings = Vec::new();
    for (name, uses) in &graph {
        for next in uses.iter().filter(|next| is_apart(next, name)) {
            // Each circle once: from its first file.
            if let Some(way) =
                way(&graph, next, name).filter(|way| way.iter().all(|on| *name <= on))
            {
                let files = std::iter::once(*name).chain(&way).filter_map(|on| modules.get(on));
                let files: Vec<String> =
                    files.map(|file| file.path.display().to_string()).collect();
                findings.push(format!("a circle of imports: {}", files.join(" -> ")));
            }
        }
    }
    findings
}

/// The shortest way of imports between two files, with both ends.
fn way(
    graph: &BTreeMap<&CratePath, BTreeSet<CratePath>>,
    from: &CratePath,
    to: &CratePath,
) -> Option<Vec<CratePath>> {
    let mut before: BTreeMap<CratePath, Option<CratePath>> = BTreeMap::from([(from.clone(), None)]);
    let mut queue = VecDeque::from([from.clone()]);
    while let Some(at) = queue.pop_front() {
        if at == *to {
            let mut way = vec![at];
            while let Some(Some(previous)) = way.last().and_then(|last| before.get(last)) {
                way.push(previous.clone());
            }
            way.reverse();
            return Some(way);
        }
        for next in graph.get(&at).into_iter().flatten() {
            if !before.contains_key(next) {
                before.insert(next.clone(), Some(at.clone()));
                queue.push_back(next.clone());
            }
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Files by module, such as `round::messages`; an empty name is the root.
    fn parse_all(files: &[(&str, &str)]) -> BTreeMap<CratePath, Module> {
        let name = |text: &str| -> CratePath {
            text.split("::").filter(|part| !part.is_empty()).map(str::to_owned).collect()
        };
        let modules = files.iter().map(|(module, text)| {
            let parsed = parse(text, &name(module)).unwrap();
            (name(module), Module { path: module.into(), ..parsed })
        });
        modules.collect()
    }

    fn found(files: &[(&str, &str)]) -> Vec<String> {
        circles(&parse_all(files), FolderBoundary::Every)
    }

    #[test]
    fn an_import_from_a_later_folder_is_found_also_through_a_re_export() {
        let files = [
            ("", "mod rows; mod learn; mod export; mod judge;"),
            ("rows", "use crate::learn::Gain; pub struct Rows;"),
            ("learn", "pub use crate::judge::Gain; use crate::export::Sql; use crate::rows::Rows;"),
            ("export", "pub struct Sql;"),
            ("judge", "use crate::rows::Rows; pub struct Gain;"),
        ];
        let findings = list_later_imports(&parse_all(&files), &MODEL_FOLDERS);
        assert_eq!(findings, ["rows imports from the later folder judge"]);
    }

    #[test]
    fn a_floor_of_the_party_imports_only_from_lower_ones() {
        let files = [
            ("", "mod peers; mod policy; mod party;"),
            ("peers", "pub struct Peers;"),
            ("policy", "use crate::party::Party; use crate::peers::Peers;"),
            ("party", "use crate::peers::Peers; pub struct Party;"),
        ];
        let findings = list_later_imports(&parse_all(&files), &PARTY_FLOORS);
        assert_eq!(findings, ["policy imports from the later folder party"]);
    }

    const ROOT: (&str, &str) = ("", "pub mod a; pub mod b;");

    #[test]
    fn a_circle_between_folders_is_found_with_its_way() {
        let files = [
            ROOT,
            ("a", "pub mod one;"),
            ("a::one", "use crate::b::two::Two; pub struct One;"),
            ("b", "pub mod two;"),
            ("b::two", "pub struct Two; fn back() { crate::a::one::One; }"),
        ];
        assert_eq!(found(&files), ["a circle of imports: a::one -> b::two -> a::one"]);
    }

    #[test]
    fn a_name_counts_where_it_is_defined() {
        // b re-exports what a defines, and a uses b's own name: nobody uses b for a's sake.
        let files = [
            ROOT,
            ("a", "pub mod one; pub mod two;"),
            ("a::one", "pub struct One;"),
            ("a::two", "use crate::b::low::{Low, One as Again}; "),
            ("b", "pub mod low;"),
            ("b::low", "pub use crate::a::one::One; pub struct Low;"),
        ];
        assert_eq!(found(&files), [""; 0]);
        let mut circle = files;
        circle[5].1 = "use crate::a::two::Back; pub struct Low;";
        assert_eq!(found(&circle).len(), 1);
    }

    #[test]
    fn circles_within_a_folder_and_in_tests_are_none() {
        let files = [
            ROOT,
            ("a", "mod one; use one::One; pub struct Head;"),
            ("a::one", "use super::Head; pub struct One;"),
            ("b", "pub struct B; #[cfg(test)] mod tests { use crate::a::Head; }"),
            ("a::two", "use crate::b::B;"),
        ];
        assert_eq!(found(&files), [""; 0]);
    }
}
