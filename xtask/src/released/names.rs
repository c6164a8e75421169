//! Reads the items in the sources of one release, and resolves paths to their definitions.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context as _, Result};
use syn::{Attribute, Item, ItemImpl, Type, UseTree, Visibility};

use super::{CRATES, FOREIGN_CRATES, macros};

/// More steps than any chain of aliases has.
const DEPTH: u8 = 24;

/// An absolute path: crate, modules and a name.
pub(super) type ItemPath = Vec<String>;

/// Returns a file of the release, or `None` if the release lacks it.
pub(super) type ReadFile<'a> = &'a dyn Fn(&str) -> Option<String>;

/// What a module has under a name.
pub(super) enum Export {
    Module,
    Definition(Box<Item>),
    /// A name that was imported from another path.
    Alias(ItemPath),
}

/// Who may use an item.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Exposure {
    Private,
    /// Public but `#[doc(hidden)]`, and so for our own crates.
    Hidden,
    /// A hidden `pub use New as Old`.
    OldName,
    Offered,
}

impl Exposure {
    pub(super) fn of(visibility: &Visibility, attributes: &[Attribute]) -> Self {
        match visibility {
            Visibility::Public(_) if is_hidden(attributes) => Self::Hidden,
            Visibility::Public(_) => Self::Offered,
            _ => Self::Private,
        }
    }
}

/// The names in all modules of one release.
#[derive(Default)]
pub(super) struct ReleaseNames {
    names: BTreeMap<ItemPath, (Export, Exposure)>,
    /// Modules that import everything of another.
    globs: Vec<(ItemPath, ItemPath, Exposure)>,
    /// The `impl` blocks without a trait, each with its module.
    blocks: Vec<(ItemPath, ItemImpl)>,
}

pub(super) fn child(module: &[String], name: &impl ToString) -> ItemPath {
    module.iter().cloned().chain([name.to_string()]).collect()
}

/// Returns the arguments of each attribute `#[name(…)]`.
fn list_arguments(attributes: &[Attribute], name: &str) -> impl Iterator<Item = String> {
    let lists = attributes.iter().filter_map(|attribute| attribute.meta.require_list().ok());
    lists.filter(move |list| list.path.is_ident(name)).map(|list| list.tokens.to_string())
}

pub(super) fn is_hidden(attributes: &[Attribute]) -> bool {
    list_arguments(attributes, "doc").any(|argument| argument == "hidden")
}

/// Whether an item exists only in tests, or only without a feature.
pub(super) fn is_left_out(attributes: &[Attribute]) -> bool {
    list_arguments(attributes, "cfg").any(|condition| {
        condition == "test" || condition.starts_with("not") || condition.contains("testkit")
    })
}

impl ReleaseNames {
    /// Reads all libraries that the release has.
    pub(super) fn read(read: ReadFile<'_>) -> Result<Self> {
        let mut release = Self::default();
        for (folder, name) in CRATES {
            let Some(text) = read(&format!("{folder}/src/lib.rs")) else { continue };
            let module = vec![name.to_owned()];
            release.insert(module.clone(), Export::Module, Exposure::Offered);
            release.add(syn::parse_file(&text)?.items, &module, &format!("{folder}/src"), read)?;
        }
        Ok(release)
    }

    /// Adds the items of `module`, whose submodules are in `folder`.
    fn add(
        &mut self,
        items: Vec<Item>,
        module: &[String],
        folder: &str,
        read: ReadFile<'_>,
    ) -> Result<()> {
        for item in items {
            let (attributes, visibility, name) = match &item {
                Item::Struct(item) => (&item.attrs, &item.vis, &item.ident),
                Item::Enum(item) => (&item.attrs, &item.vis, &item.ident),
                Item::Const(item) => (&item.attrs, &item.vis, &item.ident),
                Item::Static(item) => (&item.attrs, &item.vis, &item.ident),
                Item::Trait(item) => (&item.attrs, &item.vis, &item.ident),
                Item::Type(item) => (&item.attrs, &item.vis, &item.ident),
                Item::Fn(item) => (&item.attrs, &item.vis, &item.sig.ident),
                _ => {
                    self.add_container(item, module, folder, read)?;
                    continue;
                }
            };
            if !is_left_out(attributes) {
                let (path, exposure) = (child(module, name), Exposure::of(visibility, attributes));
                self.insert(path, Export::Definition(Box::new(item)), exposure);
            }
        }
        Ok(())
    }

    /// Adds an item that holds or imports other items.
    fn add_container(
        &mut self,
        item: Item,
        module: &[String],
        folder: &str,
        read: ReadFile<'_>,
    ) -> Result<()> {
        match item {
            Item::Mod(item) if !is_left_out(&item.attrs) => {
                let (path, folder) =
                    (child(module, &item.ident), format!("{folder}/{}", item.ident));
                let items = if let Some((_, items)) = item.content {
                    items
                } else {
                    let text =
                        read(&format!("{folder}.rs")).or_else(|| read(&format!("{folder}/mod.rs")));
                    syn::parse_file(&text.with_context(|| format!("no source of {folder}"))?)?.items
                };
                self.add(items, &path, &folder, read)?;
                self.insert(path, Export::Module, Exposure::of(&item.vis, &item.attrs));
            }
            Item::Use(item) if !is_left_out(&item.attrs) => {
                self.add_use(&item.tree, module, Vec::new(), Exposure::of(&item.vis, &item.attrs));
            }
            Item::Impl(item) if item.trait_.is_none() && !is_left_out(&item.attrs) => {
                self.blocks.push((module.to_vec(), item));
            }
            Item::Macro(item) => {
                self.add(macros::expand(&item.mac, read)?, module, folder, read)?
            }
            _ => {}
        }
        Ok(())
    }

    /// A function can have the name of a module. The module stays, because paths lead through it.
    fn insert(&mut self, path: ItemPath, export: Export, exposure: Exposure) {
        let replaces = |(known, before): &(Export, Exposure)| {
            !matches!(known, Export::Module)
                && (matches!(export, Export::Module) || exposure >= *before)
        };
        if self.names.get(&path).is_none_or(replaces) {
            self.names.insert(path, (export, exposure));
        }
    }

    fn add_use(&mut self, tree: &UseTree, module: &[String], prefix: ItemPath, exposure: Exposure) {
        let (from, name) = match tree {
            UseTree::Path(tree) => {
                return self.add_use(&tree.tree, module, child(&prefix, &tree.ident), exposure);
            }
            UseTree::Group(tree) => {
                return tree
                    .items
                    .iter()
                    .for_each(|branch| self.add_use(branch, module, prefix.clone(), exposure));
            }
            UseTree::Glob(_) => {
                return self.globs.push((module.to_vec(), absolute(module, &prefix), exposure));
            }
            UseTree::Name(tree) => (&tree.ident, &tree.ident),
            UseTree::Rename(tree) => (&tree.ident, &tree.rename),
        };
        let is_old = exposure == Exposure::Hidden && from != name;
        let exposure = if is_old { Exposure::OldName } else { exposure };
        let from = if from == "self" { prefix } else { child(&prefix, from) };
        let name = if name == "self" { from.last().cloned() } else { Some(name.to_string()) };
        if let Some(name) = name.filter(|name| name != "_") {
            self.insert(child(module, &name), Export::Alias(absolute(module, &from)), exposure);
        }
    }

    /// Returns what is defined at a resolved path.
    pub(super) fn get(&self, defined: &[String]) -> Option<&Export> {
        self.names.get(defined).map(|(export, _)| export)
    }

    /// Follows aliases to the place where `path` is defined. A path into one of [`FOREIGN_CRATES`]
    /// stays as it is, and one into another project yields `None`.
    pub(super) fn resolve(&self, path: &[String]) -> Option<ItemPath> {
        self.resolve_within(path, DEPTH)
    }

    /// Resolves a path that is written in `module`.
    pub(super) fn resolve_in(&self, module: &[String], path: &syn::Path) -> Option<ItemPath> {
        let written = Vec::from_iter(path.segments.iter().map(|part| part.ident.to_string()));
        self.resolve(&absolute(module, &written))
    }

    fn resolve_within(&self, path: &[String], depth: u8) -> Option<ItemPath> {
        let (name, module) = path.split_last()?;
        let depth = depth.checked_sub(1)?;
        let module =
            if module.is_empty() { Vec::new() } else { self.resolve_within(module, depth)? };
        let path = child(&module, name);
        match self.get(&path) {
            Some(Export::Alias(from)) => self.resolve_within(from, depth),
            Some(_) => Some(path),
            None if is_foreign(&path) => Some(path),
            None => {
                let globs = self.list_globs(&module, Exposure::Private);
                let mut ours = globs.filter(|from| !is_foreign(from));
                ours.find_map(|from| self.resolve_within(&child(from, name), depth / 2))
            }
        }
    }

    fn list_globs(&self, module: &[String], least: Exposure) -> impl Iterator<Item = &ItemPath> {
        let globs = self.globs.iter();
        globs
            .filter(move |(of, _, exposure)| of == module && *exposure >= least)
            .map(|glob| &glob.1)
    }

    /// Returns the names of a module that have at least this exposure.
    pub(super) fn list_names(&self, module: &[String], least: Exposure) -> BTreeSet<String> {
        let offered = self.names.iter().filter(|(_, (_, exposure))| *exposure >= least);
        let here =
            offered.filter_map(|(path, _)| path.split_last().filter(|(_, of)| *of == module));
        let mut names: BTreeSet<String> = here.map(|(name, _)| name.clone()).collect();
        for from in self.list_globs(module, least).filter_map(|from| self.resolve(from)) {
            names.extend(self.list_names(&from, least));
        }
        names
    }

    /// Returns each `impl` block without a trait, after the definition of its type and its module.
    pub(super) fn list_blocks(&self) -> impl Iterator<Item = (ItemPath, &ItemPath, &ItemImpl)> {
        self.blocks.iter().filter_map(|(module, block)| {
            let Type::Path(of) = &*block.self_ty else { return None };
            Some((self.resolve_in(module, &of.path)?, module, block))
        })
    }
}

pub(super) fn is_foreign(path: &[String]) -> bool {
    path.first().is_some_and(|name| FOREIGN_CRATES.contains(&name.as_str()))
}

/// Returns the absolute form of a path that is written in `module`.
fn absolute(module: &[String], written: &[String]) -> ItemPath {
    let is_crate = |name: &String| CRATES.iter().any(|(_, known)| known == name);
    let is_absolute = written.first().is_some_and(is_crate) || is_foreign(written);
    let mut path = if is_absolute { Vec::new() } else { module.to_vec() };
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
