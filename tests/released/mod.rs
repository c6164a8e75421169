//! Programs that were written for a released version still compile: moved code is re-exported from where it was, and a
//! struct that they can build by a literal has no new field. What stands behind a name is for its own tests.
//!
//! `cargo xtask released` writes the lists from the released commits.
#![allow(deprecated, unused_imports, dead_code, reason = "old names are only looked up")]

/// Imports names from a module or an enum.
macro_rules! imports {
    ($($part:ident)::+: $($name:ident)+) => {
        use $($part)::+::{$($name as _),+};
    };
}

/// Names methods and constants of a type.
macro_rules! members {
    ($type:ty: $($name:ident)+) => {
        const _: fn() = || {
            $(let _ = <$type>::$name;)+
        };
    };
}

/// Builds a struct from all of its fields.
macro_rules! literal {
    ($($part:ident)::+: $($field:tt)*) => {
        const _: fn() = || {
            let _ = $($part)::+ { $($field: any()),* };
        };
    };
}

fn any<T>() -> T {
    unreachable!("the lists are only compiled")
}

include!("exported.rs");

#[test]
fn the_lists_hold_what_is_known_to_be_released() {
    let lists = include_str!("exported.rs");
    let has = |start: &str, name: &str| {
        let mut lines = lists.lines().filter(|line| line.starts_with(start));
        lines.any(|line| line.split([' ', ')']).any(|word| word == name))
    };
    assert!(has("imports!(quorate_server::http:", "Door"));
    assert!(has("imports!(quorate_client::engine:", "open_to_bulk"));
    assert!(has("members!(quorate_client::Party:", "connect"));
    assert!(has("literal!(quorate_client::JobSpec:", "max_parties"));
}
