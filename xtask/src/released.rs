//! Writes the test that everything which a release exported can still be used.
//!
//! The test imports every public path, names every method and constant of a type, and lists all fields of the structs that
//! programs can build by a literal. The lists come from the sources of the released commits.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use syn::{Attribute, Fields, FnArg, ImplItem, Item, Type, UseTree, Visibility};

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

/// An absolute path: crate, modules and a name.
type ItemPath = Vec<String>;

/// What a module offers under a name.
#[derive(Clone)]
enum Export {
    Module,
    /// A struct. It has fields here if programs can build it by a literal.
    Struct(Option<Vec<String>>),
    Enum(Vec<String>),
    Other,
    /// A name that was imported from another path.
    Alias(ItemPath),
}

/// The names in all modules of one release.
#[derive(Default)]
struct ReleaseNames {
    /// Every name, and whether it is public.
    names: BTreeMap<ItemPath, (Export, bool)>,
    /// Modules that re-export everything of another.
    globs: Vec<(ItemPath, ItemPath)>,
    /// Public methods and constants, by the path that their `impl` names.
    members: Vec<(ItemPath, String)>,
    /// Types with type parameters, which the test cannot choose.
    generic: BTreeSet<ItemPath>,
}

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

fn child(module: &[String], name: &impl ToString) -> ItemPath {
    module.iter().cloned().chain([name.to_string()]).collect()
}

fn is_public(visibility: &Visibility) -> bool {
    matches!(visibility, Visibility::Public(_))
}

/// Whether an item exists only in tests, or only without a feature.
fn is_left_out(attributes: &[Attribute]) -> bool {
    let lists = attributes.iter().filter_map(|attribute| attribute.meta.require_list().ok());
    let mut conditions = lists.filter(|list| list.path.is_ident("cfg"));
    conditions.any(|list| {
        let condition = list.tokens.to_string();
        condition == "test" || condition.starts_with("not") || condition.contains("testkit")
    })
}

impl ReleaseNames {
    /// Adds the items of `module`, whose submodules are in `folder`.
    fn add(
        &mut self,
        items: &[Item],
        module: &[String],
        folder: &str,
        read: &impl Fn(&str) -> Option<String>,
    ) -> Result<()> {
        for item in items {
            let (attributes, visibility, name, export) = match item {
                Item::Mod(own) if !is_left_out(&own.attrs) => {
                    let folder = format!("{folder}/{}", own.ident);
                    let items = if let Some((_, items)) = &own.content {
                        items.clone()
                    } else {
                        let text = read(&format!("{folder}.rs"))
                            .or_else(|| read(&format!("{folder}/mod.rs")));
                        syn::parse_file(&text.with_context(|| format!("no source of {folder}"))?)?
                            .items
                    };
                    self.add(&items, &child(module, &own.ident), &folder, read)?;
                    (&own.attrs, &own.vis, &own.ident, Export::Module)
                }
                Item::Struct(own) => {
                    self.note_generics(&own.generics, child(module, &own.ident));
                    (&own.attrs, &own.vis, &own.ident, Export::Struct(literal_fields(own)))
                }
                Item::Enum(own) => {
                    self.note_generics(&own.generics, child(module, &own.ident));
                    let variants = own.variants.iter().filter(|own| !is_left_out(&own.attrs));
                    let variants = variants.map(|variant| variant.ident.to_string()).collect();
                    (&own.attrs, &own.vis, &own.ident, Export::Enum(variants))
                }
                Item::Const(own) => (&own.attrs, &own.vis, &own.ident, Export::Other),
                Item::Static(own) => (&own.attrs, &own.vis, &own.ident, Export::Other),
                Item::Trait(own) => (&own.attrs, &own.vis, &own.ident, Export::Other),
                Item::Type(own) => {
                    self.note_generics(&own.generics, child(module, &own.ident));
                    (&own.attrs, &own.vis, &own.ident, Export::Other)
                }
                Item::Fn(own) => (&own.attrs, &own.vis, &own.sig.ident, Export::Other),
                Item::Use(own) if !is_left_out(&own.attrs) => {
                    self.add_use(&own.tree, module, Vec::new(), is_public(&own.vis));
                    continue;
                }
                Item::Impl(own) if own.trait_.is_none() && !is_left_out(&own.attrs) => {
                    self.add_members(own, module);
                    continue;
                }
                _ => continue,
            };
            if !is_left_out(attributes) {
                self.insert(child(module, name), export, is_public(visibility));
            }
        }
        Ok(())
    }

    /// A function can have the name of a module: the module stays, and is public if one of them is.
    fn insert(&mut self, path: ItemPath, export: Export, is_public: bool) {
        let known = self
            .names
            .get(&path)
            .map(|(export, is_public)| (matches!(export, Export::Module), *is_public));
        if known.is_none_or(|(is_module, was_public)| !is_module && (is_public || !was_public)) {
            self.names.insert(path, (export, is_public));
        }
    }

    fn note_generics(&mut self, generics: &syn::Generics, path: ItemPath) {
        if generics.params.len() > generics.lifetimes().count() {
            self.generic.insert(path);
        }
    }

    fn add_use(&mut self, tree: &UseTree, module: &[String], prefix: ItemPath, is_public: bool) {
        let (from, name) = match tree {
            UseTree::Path(own) => {
                return self.add_use(&own.tree, module, child(&prefix, &own.ident), is_public);
            }
            UseTree::Group(own) => {
                return own
                    .items
                    .iter()
                    .for_each(|tree| self.add_use(tree, module, prefix.clone(), is_public));
            }
            UseTree::Glob(_) => {
                return self
                    .globs
                    .extend(is_public.then(|| (module.to_vec(), absolute(module, &prefix))));
            }
            UseTree::Name(own) => (&own.ident, &own.ident),
            UseTree::Rename(own) => (&own.ident, &own.rename),
        };
        let from = if from == "self" { prefix } else { child(&prefix, from) };
        let name = if name == "self" { from.last().cloned() } else { Some(name.to_string()) };
        if let Some(name) = name.filter(|name| name != "_") {
            self.insert(child(module, &name), Export::Alias(absolute(module, &from)), is_public);
        }
    }

    fn add_members(&mut self, block: &syn::ItemImpl, module: &[String]) {
        let Type::Path(own) = &*block.self_ty else { return };
        let names: ItemPath = own.path.segments.iter().map(|part| part.ident.to_string()).collect();
        let members = block.items.iter().filter_map(|item| match item {
            ImplItem::Const(own) if is_public(&own.vis) => Some((&own.attrs, &own.ident)),
            ImplItem::Fn(own) if is_public(&own.vis) && !is_generic(&own.sig) => {
                Some((&own.attrs, &own.sig.ident))
            }
            _ => None,
        });
        let members = members.filter(|(attributes, _)| !is_left_out(attributes));
        self.members.extend(members.map(|(_, name)| (absolute(module, &names), name.to_string())));
    }

    /// Follows aliases to the place where `path` is defined. Returns `None` for items of other projects.
    fn resolve(&self, path: &[String], depth: u8) -> Option<ItemPath> {
        let (name, module) = path.split_last()?;
        let depth = depth.checked_sub(1)?;
        let module = if module.is_empty() { Vec::new() } else { self.resolve(module, depth)? };
        let path = child(&module, name);
        match self.names.get(&path) {
            Some((Export::Alias(from), _)) => self.resolve(from, depth),
            Some(_) => Some(path),
            None => self.globs_of(&module).find_map(|from| self.resolve(&child(from, name), depth)),
        }
    }

    fn globs_of(&self, module: &[String]) -> impl Iterator<Item = &ItemPath> {
        self.globs.iter().filter(move |(own, _)| own == module).map(|(_, from)| from)
    }

    /// Returns the public names of a module.
    fn public_names(&self, module: &[String]) -> BTreeSet<String> {
        let own = self.names.iter().filter(|(_, (_, is_public))| *is_public);
        let own = own.filter_map(|(path, _)| path.split_last().filter(|(_, of)| *of == module));
        let mut names: BTreeSet<String> = own.map(|(name, _)| name.clone()).collect();
        for from in self.globs_of(module).filter_map(|from| self.resolve(from, DEPTH)) {
            names.extend(self.public_names(&from));
        }
        names
    }
}

/// More steps than any chain of aliases has.
const DEPTH: u8 = 24;

/// Returns the absolute form of a path that is written in `module`.
fn absolute(module: &[String], written: &[String]) -> ItemPath {
    let is_crate = |name: &String| CRATES.iter().any(|(_, own)| own == name);
    let mut path = if written.first().is_some_and(is_crate) { Vec::new() } else { module.to_vec() };
    for part in written {
        match part.as_str() {
            "crate" => path.truncate(1),
            "super" => drop(path.pop()),
            "self" => {}
            _ => path.push(part.clone()),
        }
    }
    path
}

/// Returns the fields of a struct that other crates can build by a literal.
fn literal_fields(own: &syn::ItemStruct) -> Option<Vec<String>> {
    let is_closed = own.attrs.iter().any(|attribute| attribute.path().is_ident("non_exhaustive"));
    let is_open = !is_closed && own.fields.iter().all(|field| is_public(&field.vis));
    let name = |(index, field): (usize, &syn::Field)| {
        field.ident.as_ref().map_or(index.to_string(), ToString::to_string)
    };
    (is_open && !matches!(own.fields, Fields::Unit))
        .then(|| own.fields.iter().enumerate().map(name).collect())
}

/// Whether a function can only be named with type arguments.
fn is_generic(signature: &syn::Signature) -> bool {
    struct FindImpl(bool);
    impl syn::visit::Visit<'_> for FindImpl {
        fn visit_type_impl_trait(&mut self, _: &syn::TypeImplTrait) {
            self.0 = true;
        }
    }
    let mut found =
        FindImpl(signature.generics.params.len() > signature.generics.lifetimes().count());
    signature.inputs.iter().for_each(|input: &FnArg| syn::visit::visit_fn_arg(&mut found, input));
    found.0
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
