//! Reads the names in the sources of one release, and resolves paths to their definitions.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context as _, Result};
use syn::{Attribute, Fields, FnArg, ImplItem, Item, Type, UseTree, Visibility};

use super::CRATES;

/// An absolute path: crate, modules and a name.
pub(super) type ItemPath = Vec<String>;

/// What a module offers under a name.
#[derive(Clone)]
pub(super) enum Export {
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
pub(super) struct ReleaseNames {
    /// Every name, and whether it is public.
    pub(super) names: BTreeMap<ItemPath, (Export, bool)>,
    /// Modules that re-export everything of another.
    globs: Vec<(ItemPath, ItemPath)>,
    /// Public methods and constants, by the path that their `impl` names.
    pub(super) members: Vec<(ItemPath, String)>,
    /// Types with type parameters, which the test cannot choose.
    pub(super) generic: BTreeSet<ItemPath>,
}

pub(super) fn child(module: &[String], name: &impl ToString) -> ItemPath {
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
    pub(super) fn add(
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
    pub(super) fn resolve(&self, path: &[String], depth: u8) -> Option<ItemPath> {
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
    pub(super) fn public_names(&self, module: &[String]) -> BTreeSet<String> {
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
pub(super) const DEPTH: u8 = 24;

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
