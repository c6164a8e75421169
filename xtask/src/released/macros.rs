//! Imitates those of our macros that define public items, which `syn` does not expand.

use anyhow::{Context as _, Result};
use syn::parse::ParseStream;
use syn::{Attribute, Ident, Item, Lit, Macro, Token};

use super::names::ReadFile;

/// The file that defines `list_workloads!`.
const WORKLOADS: &str = "protocols/src/workload/list.rs";

/// Returns the public items that a call of a macro defines, without the bodies of functions.
pub(super) fn expand(call: &Macro, read: ReadFile<'_>) -> Result<Vec<Item>> {
    let name = call.path.segments.last().map(|part| part.ident.to_string());
    let source = match name.as_deref() {
        Some("codes") => format!(
            "#[non_exhaustive] pub enum Code {{ {} }}
            impl Code {{
                pub const ALL: &'static [Self] = &[];
                pub fn as_str(self) -> &'static str {{}}
                pub fn status(self) -> u16 {{}}
            }}",
            call.parse_body_with(parse_codes)?.join(", ")
        ),
        Some("list_workloads") => {
            let list = read(WORKLOADS).with_context(|| format!("no file {WORKLOADS}"))?;
            expand_workloads(&list, &call.tokens.to_string())
        }
        _ => String::new(),
    };
    Ok(syn::parse_file(&source)?.items)
}

/// Returns the variants in lines such as `Malformed = "MALFORMED", 400;`.
fn parse_codes(input: ParseStream<'_>) -> syn::Result<Vec<String>> {
    let mut variants = Vec::new();
    while !input.is_empty() {
        input.call(Attribute::parse_outer)?;
        variants.push(input.parse::<Ident>()?.to_string());
        input.parse::<Token![=]>()?;
        input.parse::<Lit>()?;
        input.parse::<Token![,]>()?;
        input.parse::<Lit>()?;
        input.parse::<Token![;]>()?;
    }
    Ok(variants)
}

/// Expands lines such as `Histogram(HistogramSpec) is Stats, rows mod histogram(HistogramTable);`.
fn expand_workloads(list: &str, callback: &str) -> String {
    let lines = list.lines().skip_while(|line| !line.contains("$callback! {")).skip(1);
    let lines = lines.map_while(|line| line.trim().split_once(" is "));
    let (variants, rests): (Vec<&str>, Vec<&str>) = lines.unzip();
    let modules = rests.iter().filter_map(|rest| rest.split_once(" mod ")?.1.split('(').next());
    match callback.split(' ').next() {
        Some("declare_modules") => modules.map(|name| ["pub mod ", name, ";"].concat()).collect(),
        Some("define_workloads") => {
            let modules = modules.map(|name| format!("mod {name}; pub use {name}::*;"));
            format!(
                "{}
                pub enum Workload {{ Sum {{ dim: u64, rounds: u32, max_abs: u64 }}, {} }}
                pub const WORKLOAD_TABLES: &[WorkloadTable] = &[];
                impl Workload {{ pub fn table_key(&self) -> Option<&'static str> {{}} }}",
                modules.collect::<String>(),
                variants.join(", ")
            )
        }
        _ => String::new(),
    }
}
