//! Writes, for each released item, functions that compile only while the item keeps its types.
//!
//! A function is checked by a call, so it may come to accept more, such as `impl AsRef<str>` in place
//! of `&str`. A struct or an enum is checked by a `match` that is as complete as a program's can be.
//! Nothing calls the checks, so the compiler generates no code for them.

use std::collections::BTreeMap;
use std::fmt::{self, Write as _};

use syn::{
    Attribute, Fields, FnArg, GenericParam, Generics, ImplItem, Item, ItemEnum, ItemImpl,
    ItemTrait, ReturnType, Signature, TraitItem, Type,
};

use super::names::{Exposure, is_hidden, is_left_out};
use super::types::{THIS, TypeWriter, bracket, has_gap, join, name_parameter};

/// The generic parameter that stands for `Self` in the checks of a trait.
const IMPLEMENTOR: &str = "Implementor";

/// The checks of a release.
#[derive(Default)]
pub(super) struct TypeChecks {
    /// Each item's functions by their names. One that cannot be written is a comment.
    blocks: BTreeMap<String, BTreeMap<String, String>>,
    /// How many things of each kind are checked.
    counts: BTreeMap<&'static str, usize>,
    /// Checks with a type that the compiler has to infer.
    partial: usize,
    /// Checks that are left out, because the test cannot name a bound, or the target of an alias.
    inexpressible: usize,
}

/// One generated function.
struct Check {
    name: String,
    /// Generic parameters besides those of the item.
    generics: Vec<String>,
    parameters: Vec<String>,
    body: String,
}

impl Check {
    fn new(name: &impl ToString, body: String) -> Self {
        Self { name: name.to_string(), generics: Vec::new(), parameters: Vec::new(), body }
    }
}

fn is_exhaustive(attributes: &[Attribute]) -> bool {
    !attributes.iter().any(|attribute| attribute.path().is_ident("non_exhaustive"))
}

/// Returns the item with its generic parameters as arguments.
fn apply(generics: &Generics) -> String {
    format!("{THIS}{}", bracket(generics.params.iter().map(name_parameter)))
}

/// Returns a writer for the definition of a type.
fn enter<'a>(writer: &TypeWriter<'a>, generics: &'a Generics) -> TypeWriter<'a> {
    let mut writer = writer.with_generics(generics);
    writer.self_type = apply(generics);
    writer
}

/// Returns a check that calls `callee`, a function with this signature.
fn check_call(writer: &TypeWriter<'_>, callee: &str, signature: &Signature) -> Check {
    let (mut parameters, mut arguments) = (Vec::new(), Vec::new());
    for (index, input) in signature.inputs.iter().enumerate() {
        let written = writer.write(match input {
            FnArg::Receiver(input) => &input.ty,
            FnArg::Typed(input) => &input.ty,
        });
        // Only a parameter can have `impl`, and only an expression can have `_`.
        if has_gap(&written) && !written.contains("impl ") {
            arguments.push(format!("any::<{written}>()"));
        } else {
            arguments.push(format!("a{index}"));
            parameters.push(format!("a{index}: {written}"));
        }
    }
    let generics = signature.generics.params.iter();
    let generics = generics.filter(|parameter| !matches!(parameter, GenericParam::Lifetime(_)));
    let generics = bracket(generics.map(name_parameter));
    let colons = if generics.is_empty() { "" } else { "::" };
    let mut call = format!("{callee}{colons}{generics}({})", arguments.join(", "));
    if signature.asyncness.is_some() {
        call = format!("output({call})");
    }
    let body = match &signature.output {
        ReturnType::Default => format!("is!({call}, ());"),
        ReturnType::Type(_, output) => check_output(writer, &call, output),
    };
    Check { parameters, ..Check::new(&signature.ident, body) }
}

fn check_output(writer: &TypeWriter<'_>, call: &str, output: &Type) -> String {
    let written = writer.write(output);
    match output {
        Type::ImplTrait(output) if !has_gap(&written) && written.matches("impl ").count() == 1 => {
            format!("let _: &dyn {} = &{call};", writer.write_bounds(output.bounds.first()))
        }
        _ if written.contains("impl ") => format!("is!({call}, _);"),
        _ => format!("is!({call}, {written});"),
    }
}

impl TypeChecks {
    /// Adds the checks of an item of a module.
    pub(super) fn add_item(&mut self, writer: &TypeWriter<'_>, item: &Item) {
        match item {
            Item::Fn(item) => {
                let writer = writer.with_generics(&item.sig.generics);
                self.add(&writer, "functions", check_call(&writer, THIS, &item.sig));
            }
            Item::Const(item) => self.add_constant(writer, THIS, &"constant", &item.ty),
            Item::Static(item) => self.add_constant(writer, THIS, &"constant", &item.ty),
            Item::Type(item) => {
                let writer = enter(writer, &item.generics);
                let parameters = vec![format!("value: &({})", writer.write(&item.ty))];
                let body = format!("is!(value, &{});", writer.self_type);
                self.add(&writer, "aliases", Check { parameters, ..Check::new(&"alias", body) });
            }
            Item::Struct(item) => {
                let writer = enter(writer, &item.generics);
                let exposures =
                    item.fields.iter().map(|field| Exposure::of(&field.vis, &field.attrs));
                let exposures = Vec::from_iter(exposures);
                let is_whole =
                    is_exhaustive(&item.attrs) && !exposures.contains(&Exposure::Private);
                if is_whole || exposures.contains(&Exposure::Offered) {
                    let arm = self.write_arm(&writer, THIS, &item.fields, is_whole);
                    self.add_match(
                        &writer,
                        if is_whole { "whole structs" } else { "other structs" },
                        &arm,
                    );
                }
            }
            Item::Enum(item) => self.add_enum(&enter(writer, &item.generics), item),
            Item::Trait(item) => self.add_trait(writer, item),
            _ => {}
        }
    }

    /// Adds the check of a method or a constant of a type.
    pub(super) fn add_member(
        &mut self,
        writer: &TypeWriter<'_>,
        block: &ItemImpl,
        member: &ImplItem,
    ) {
        let mut writer = writer.with_generics(&block.generics);
        writer.self_type = writer.write(&block.self_ty);
        match member {
            ImplItem::Const(item) => {
                let value = format!("<{}>::{}", writer.self_type, item.ident);
                self.add_constant(&writer, &value, &item.ident, &item.ty);
            }
            ImplItem::Fn(item) => {
                let callee = format!("<{}>::{}", writer.self_type, item.sig.ident);
                let writer = writer.with_generics(&item.sig.generics);
                self.add(&writer, "functions", check_call(&writer, &callee, &item.sig));
            }
            _ => {}
        }
    }

    fn add_constant(
        &mut self,
        writer: &TypeWriter<'_>,
        value: &str,
        name: &impl ToString,
        of: &Type,
    ) {
        let body = format!("is!(&{value}, &{});", writer.write(of));
        self.add(writer, "constants", Check::new(name, body));
    }

    fn add_trait(&mut self, writer: &TypeWriter<'_>, item: &ItemTrait) {
        let mut writer = writer.with_generics(&item.generics);
        IMPLEMENTOR.clone_into(&mut writer.self_type);
        let bound = apply(&item.generics);
        let is_offered =
            |attributes: &[Attribute]| !is_hidden(attributes) && !is_left_out(attributes);
        for member in &item.items {
            let (writer, kind, mut check) = match member {
                TraitItem::Fn(member) if is_offered(&member.attrs) => {
                    let writer = writer.with_generics(&member.sig.generics);
                    let callee = format!("<{IMPLEMENTOR} as {bound}>::{}", member.sig.ident);
                    let check = check_call(&writer, &callee, &member.sig);
                    (writer, "functions", check)
                }
                TraitItem::Const(member) if is_offered(&member.attrs) => {
                    let (name, of) = (&member.ident, writer.write(&member.ty));
                    let body = format!("is!(<{IMPLEMENTOR} as {bound}>::{name}, {of});");
                    (writer.clone(), "constants", Check::new(name, body))
                }
                _ => continue,
            };
            check.generics.push(format!("{IMPLEMENTOR}: {bound}"));
            self.add(&writer, kind, check);
        }
    }

    fn add_enum(&mut self, writer: &TypeWriter<'_>, item: &ItemEnum) {
        let is_whole = is_exhaustive(&item.attrs);
        let mut arms = Vec::new();
        for variant in item.variants.iter().filter(|variant| !is_left_out(&variant.attrs)) {
            if is_whole || !is_hidden(&variant.attrs) {
                let name = format!("{THIS}::{}", variant.ident);
                arms.push(self.write_arm(
                    writer,
                    &name,
                    &variant.fields,
                    is_exhaustive(&variant.attrs),
                ));
            }
        }
        arms.extend((!is_whole).then(|| "_other => {}".to_owned()));
        self.add_match(
            writer,
            if is_whole { "exhaustive enums" } else { "other enums" },
            &arms.join(" "),
        );
    }

    /// Returns an arm that checks the offered fields. With `is_whole`, its pattern allows no others.
    fn write_arm(
        &mut self,
        writer: &TypeWriter<'_>,
        name: &str,
        fields: &Fields,
        is_whole: bool,
    ) -> String {
        let (mut pattern, mut body) = (Vec::new(), Vec::new());
        let is_variant = name != THIS;
        for (index, field) in
            fields.iter().enumerate().filter(|(_, field)| !is_left_out(&field.attrs))
        {
            let is_offered =
                is_variant || Exposure::of(&field.vis, &field.attrs) == Exposure::Offered;
            let binding = field.ident.as_ref().map_or(format!("f{index}"), ToString::to_string);
            if is_whole || is_offered {
                let position = field.ident.is_none().then(|| format!("{index}: "));
                pattern.push(position.unwrap_or_default() + &binding);
            }
            if is_offered {
                body.push(format!("is!({binding}, &{});", writer.write(&field.ty)));
                *self.counts.entry("fields").or_default() += 1;
            }
        }
        pattern.extend((!is_whole).then(|| "..".to_owned()));
        format!("{name} {{ {} }} => {{ {} }}", pattern.join(", "), body.join(" "))
            .replace("{  }", "{}")
    }

    fn add_match(&mut self, writer: &TypeWriter<'_>, kind: &'static str, arms: &str) {
        let parameters = vec![format!("value: &{}", writer.self_type)];
        let body = format!("match value {{ {arms} }}");
        self.add(writer, kind, Check { parameters, ..Check::new(&"shape", body) });
    }

    fn add(&mut self, writer: &TypeWriter<'_>, kind: &'static str, check: Check) {
        let block = self.blocks.entry(writer.item.join("::")).or_default();
        let mut name = check.name;
        // Blocks for different type arguments can have members of the same name.
        while block.contains_key(&name) {
            name.push('_');
        }
        let generics = bracket(writer.write_parameters().into_iter().chain(check.generics));
        let parameters = join(check.parameters, ", ");
        let head = format!("fn {name}{generics}({parameters}){}", writer.write_where());
        let text = if has_gap(&head) {
            self.inexpressible += 1;
            format!("// Not checked: {head}")
        } else {
            *self.counts.entry(kind).or_default() += 1;
            self.partial += usize::from(has_gap(&check.body));
            format!("{head} {{ {} }}", check.body)
        };
        block.insert(name, text);
    }

    pub(super) fn summarize(&self) -> String {
        let counts = join(self.counts.iter().map(|(kind, count)| format!("{count} {kind}")), ", ");
        let (partial, inexpressible) = (self.partial, self.inexpressible);
        format!("Checked: {counts}. Checked in part: {partial}. Not checked: {inexpressible}.")
    }

    pub(super) fn write(&self, text: &mut String) -> fmt::Result {
        for (path, functions) in &self.blocks {
            writeln!(text, "const _: () = {{ use {path} as {THIS};")?;
            functions.values().try_for_each(|function| writeln!(text, "    {function}"))?;
            writeln!(text, "}};")?;
        }
        Ok(())
    }
}
