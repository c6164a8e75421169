//! Programs that were written for a released version still compile. Moved code is re-exported from
//! where it was, and fields, constants and signatures keep their types. A struct that programs can
//! build by a literal has no new field, and an exhaustive enum has no new variant.
//!
//! `cargo xtask released` writes `exported.rs` from the released commits. If that file stops
//! compiling, repair the library: the file changes only with a release.
#![allow(
    deprecated,
    non_snake_case,
    unused,
    clippy::all,
    reason = "the generated code repeats released signatures, and never runs"
)]

/// Imports names from a module or an enum.
macro_rules! imports {
    ($($part:ident)::+: $($name:ident)+) => {
        use $($part)::+::{$($name as _),+};
    };
}

/// Names methods and constants of a type whose definitions the generator cannot see.
macro_rules! members {
    ($type:ty: $($name:ident)+) => {
        const _: fn() = || {
            $(let _ = <$type>::$name;)+
        };
    };
}

/// Requires a value to have exactly this type. The tuple prevents coercions.
macro_rules! is {
    ($value:expr, $type:ty) => {{
        let found = ($value,);
        let _: ($type,) = found;
    }};
}

fn any<T>() -> T {
    unreachable!("the checks are only compiled")
}

fn output<F: Future>(_: F) -> F::Output {
    any()
}

include!("exported.rs");

const EXPORTED: &str = include_str!("exported.rs");

fn is_imported(module: &str, name: &str) -> bool {
    let start = format!("imports!({module}: ");
    let mut lines = EXPORTED.lines().filter(|line| line.starts_with(&start));
    lines.any(|line| line.split([' ', ')']).any(|word| word == name))
}

/// Returns the checks of an item.
fn find_checks(path: &str) -> &'static str {
    let (_, rest) = EXPORTED.split_once(&format!("use {path} as This;")).expect(path);
    rest.split_once("\n};").expect(path).0
}

#[test]
fn what_is_known_to_be_released_is_frozen() {
    assert!(is_imported("quorate_server::http", "Door"));
    assert!(is_imported("quorate_client::engine", "open_to_bulk"));
    assert!(is_imported("quorate_protocols", "refusal"));
    assert!(find_checks("quorate_client::Party").contains("fn connect("));
    let job = find_checks("quorate_client::JobSpec");
    assert!(job.contains("is!(max_parties, &u32)") && !job.contains(".."));
    for (path, variant) in [("ColumnKind", "This::Role {"), ("Workload", "This::Scaled {")] {
        let kind = find_checks(&format!("quorate_protocols::workload::{path}"));
        assert!(kind.contains(variant) && !kind.contains("_other =>"), "{path}");
    }
}

#[test]
fn what_only_our_crates_may_use_is_not_frozen() {
    assert!(!is_imported("quorate_protocols", "sealed"));
    assert!(!EXPORTED.contains("::internal:"));
    assert!(!EXPORTED.contains("settle_sealing"));
}
