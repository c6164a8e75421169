//! Writes a type of a release so that the test can name it: with public, absolute paths.
//!
//! A part that the test cannot name becomes `_`, which the compiler infers.

use syn::{
    BoundLifetimes, Expr, GenericArgument, GenericParam, Generics, Item, Lit, PathArguments,
    ReturnType, TraitBoundModifier, Type, TypeParamBound, WherePredicate,
};

use super::PublicPaths;
use super::names::{Export, ReleaseNames, is_foreign};

/// The name under which a block of checks imports its item.
pub(super) const THIS: &str = "This";

/// The types and traits that need no import.
const PRELUDE: &str = "bool char str f32 f64 i8 i16 i32 i64 i128 isize u8 u16 u32 u64 u128 usize \
    AsMut AsRef Box Clone Copy Default DoubleEndedIterator Eq ExactSizeIterator Extend Fn FnMut \
    FnOnce From FromIterator Future Into IntoIterator Iterator Option Ord PartialEq PartialOrd \
    Result Send Sized String Sync ToString TryFrom TryInto Unpin Vec";

/// Whether a written type has a part that the test cannot name.
pub(super) fn has_gap(written: &str) -> bool {
    let is_in_word = |letter: char| letter.is_alphanumeric() || "_'".contains(letter);
    written.split(|letter| !is_in_word(letter)).any(|word| word == "_")
}

pub(super) fn join(parts: impl IntoIterator<Item = String>, separator: &str) -> String {
    Vec::from_iter(parts).join(separator)
}

/// Returns `<parts>`, or nothing if there are no parts.
pub(super) fn bracket(parts: impl IntoIterator<Item = String>) -> String {
    let parts = join(parts, ", ");
    if parts.is_empty() { parts } else { format!("<{parts}>") }
}

pub(super) fn name_parameter(parameter: &GenericParam) -> String {
    match parameter {
        GenericParam::Lifetime(parameter) => parameter.lifetime.to_string(),
        GenericParam::Type(parameter) => parameter.ident.to_string(),
        GenericParam::Const(parameter) => parameter.ident.to_string(),
    }
}

/// Writes the types that occur in one item.
#[derive(Clone)]
pub(super) struct TypeWriter<'a> {
    release: &'a ReleaseNames,
    paths: &'a PublicPaths,
    /// The module whose imports apply.
    module: &'a [String],
    /// The public path of the item.
    pub(super) item: &'a [String],
    /// What `Self` stands for.
    pub(super) self_type: String,
    /// The generic parameters and their bounds.
    scope: Vec<&'a Generics>,
}

impl<'a> TypeWriter<'a> {
    pub(super) fn new(
        release: &'a ReleaseNames,
        paths: &'a PublicPaths,
        module: &'a [String],
        item: &'a [String],
    ) -> Self {
        Self { release, paths, module, item, self_type: THIS.to_owned(), scope: Vec::new() }
    }

    pub(super) fn with_generics(&self, generics: &'a Generics) -> Self {
        let mut writer = self.clone();
        writer.scope.push(generics);
        writer
    }

    fn list_parameters(&self) -> impl Iterator<Item = &GenericParam> {
        self.scope.iter().flat_map(|generics| &generics.params)
    }

    /// Returns the generic parameters with their bounds, lifetimes first.
    pub(super) fn write_parameters(&self) -> Vec<String> {
        let write = |parameter: &GenericParam| {
            let name = name_parameter(parameter);
            let bounds = match parameter {
                GenericParam::Lifetime(of) => {
                    join(of.bounds.iter().map(ToString::to_string), " + ")
                }
                GenericParam::Type(of) => self.write_bounds(&of.bounds),
                GenericParam::Const(of) => return format!("const {name}: {}", self.write(&of.ty)),
            };
            if bounds.is_empty() { name } else { format!("{name}: {bounds}") }
        };
        let mut parameters = Vec::from_iter(self.list_parameters().map(write));
        parameters.sort_by_key(|parameter| !parameter.starts_with('\''));
        parameters
    }

    /// Returns the `where` clause with a space before it, or nothing.
    pub(super) fn write_where(&self) -> String {
        let clauses = self.scope.iter().flat_map(|generics| &generics.where_clause);
        let predicates = clauses.flat_map(|clause| &clause.predicates).map(|predicate| {
            let WherePredicate::Type(of) = predicate else { return "_".to_owned() };
            let (binder, bounded) =
                (write_binder(of.lifetimes.as_ref()), self.write(&of.bounded_ty));
            format!("{binder}{bounded}: {}", self.write_bounds(&of.bounds))
        });
        let predicates = join(predicates, ", ");
        if predicates.is_empty() { predicates } else { format!(" where {predicates}") }
    }

    pub(super) fn write(&self, of: &Type) -> String {
        match of {
            Type::Path(of) if of.qself.is_none() => self.write_path(&of.path),
            Type::Reference(of) => {
                let lifetime = of.lifetime.as_ref().map(|name| format!("{name} "));
                let mutable = if of.mutability.is_some() { "mut " } else { "" };
                format!("&{}{mutable}{}", lifetime.unwrap_or_default(), self.write(&of.elem))
            }
            Type::Slice(of) => format!("[{}]", self.write(&of.elem)),
            Type::Array(of) => {
                format!("[{}; {}]", self.write(&of.elem), self.write_length(&of.len))
            }
            Type::Tuple(of) => {
                let comma = if of.elems.len() == 1 { "," } else { "" };
                format!("({}{comma})", self.write_all(&of.elems))
            }
            Type::Paren(of) => format!("({})", self.write(&of.elem)),
            Type::BareFn(of) => {
                let inputs = self.write_all(of.inputs.iter().map(|input| &input.ty));
                let binder = write_binder(of.lifetimes.as_ref());
                format!("{binder}fn({inputs}){}", self.write_output(&of.output))
            }
            Type::TraitObject(of) => {
                let bounds = self.write_bounds(&of.bounds);
                if has_gap(&bounds) { "_".to_owned() } else { format!("dyn {bounds}") }
            }
            Type::ImplTrait(of) => format!("impl {}", self.write_bounds(&of.bounds)),
            _ => "_".to_owned(),
        }
    }

    fn write_all<'t>(&self, types: impl IntoIterator<Item = &'t Type>) -> String {
        join(types.into_iter().map(|of| self.write(of)), ", ")
    }

    fn write_output(&self, output: &ReturnType) -> String {
        match output {
            ReturnType::Default => String::new(),
            ReturnType::Type(_, of) => format!(" -> {}", self.write(of)),
        }
    }

    pub(super) fn write_bounds<'t>(
        &self,
        bounds: impl IntoIterator<Item = &'t TypeParamBound>,
    ) -> String {
        let bounds = bounds.into_iter().filter_map(|bound| match bound {
            TypeParamBound::Trait(bound) => {
                let maybe =
                    if matches!(bound.modifier, TraitBoundModifier::None) { "" } else { "?" };
                let binder = write_binder(bound.lifetimes.as_ref());
                Some(format!("{binder}{maybe}{}", self.write_path(&bound.path)))
            }
            TypeParamBound::Lifetime(name) => Some(name.to_string()),
            _ => None,
        });
        join(bounds, " + ")
    }

    /// Returns the length of an array. A constant yields its number, so that the number is frozen.
    fn write_length(&self, length: &Expr) -> String {
        match length {
            Expr::Lit(syn::ExprLit { lit: Lit::Int(number), .. }) => number.base10_digits().into(),
            Expr::Path(name) => match self.find_definition(&name.path) {
                Some(Item::Const(constant)) if matches!(*constant.expr, Expr::Lit(_)) => {
                    self.write_length(&constant.expr)
                }
                _ => self.write_path(&name.path),
            },
            _ => "_".to_owned(),
        }
    }

    fn find_definition(&self, path: &syn::Path) -> Option<&'a Item> {
        match self.release.get(&self.release.resolve_in(self.module, path)?)? {
            Export::Definition(item) => Some(item),
            _ => None,
        }
    }

    fn write_path(&self, path: &syn::Path) -> String {
        let names = Vec::from_iter(path.segments.iter().map(|part| part.ident.to_string()));
        let (Some((first, rest)), Some(last)) = (names.split_first(), path.segments.last()) else {
            return "_".to_owned();
        };
        let name = if first == "Self" {
            join([&self.self_type].into_iter().chain(rest).cloned(), "::")
        } else if self.list_parameters().any(|parameter| name_parameter(parameter) == *first) {
            names.join("::")
        } else if let Some(defined) = self.release.resolve_in(self.module, path) {
            match (self.paths.get(&defined), self.find_definition(path), defined.split_last()) {
                _ if is_foreign(&defined) => defined.join("::"),
                (Some(public), ..) if public == self.item => THIS.to_owned(),
                (Some(public), ..) => public.join("::"),
                (_, Some(Item::Type(alias)), Some((_, module)))
                    if alias.generics.params.is_empty() =>
                {
                    return TypeWriter::new(self.release, self.paths, module, self.item)
                        .write(&alias.ty);
                }
                _ => return "_".to_owned(),
            }
        } else if rest.is_empty() && PRELUDE.split(' ').any(|name| name == first) {
            first.clone()
        } else {
            return "_".to_owned();
        };
        name + &self.write_arguments(&last.arguments)
    }

    fn write_arguments(&self, arguments: &PathArguments) -> String {
        match arguments {
            PathArguments::None => String::new(),
            PathArguments::Parenthesized(of) => {
                format!("({}){}", self.write_all(&of.inputs), self.write_output(&of.output))
            }
            PathArguments::AngleBracketed(of) => {
                bracket(of.args.iter().map(|argument| match argument {
                    GenericArgument::Lifetime(name) => name.to_string(),
                    GenericArgument::Type(of) => self.write(of),
                    GenericArgument::Const(length) => self.write_length(length),
                    GenericArgument::AssocType(of) => {
                        format!("{} = {}", of.ident, self.write(&of.ty))
                    }
                    _ => "_".to_owned(),
                }))
            }
        }
    }
}

/// Returns `for<'a> `, or nothing.
fn write_binder(lifetimes: Option<&BoundLifetimes>) -> String {
    let write =
        |of: &BoundLifetimes| format!("for{} ", bracket(of.lifetimes.iter().map(name_parameter)));
    lifetimes.map(write).unwrap_or_default()
}
