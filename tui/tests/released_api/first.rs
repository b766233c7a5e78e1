//! A program written against the public Rust API of release 7a3f68c. If it stops compiling, callers break too.
//!
//! The `.in` files list that release's items, one per line, and never change. The macros below turn each line into the
//! code that a caller could have written: a struct literal, an exhaustive match, a call with exact types.

use std::{
    collections::{BTreeMap, BTreeSet},
    error::Error,
    fmt::{Debug, Display},
    hash::Hash,
    str::FromStr,
};

use reconciler_core::{
    desired::{BootSpec, DesiredNodeShape, JoinMode, NodeSpec},
    id::ProviderName,
};
use serde::{Deserialize, Serialize};

/// Takes a struct apart and builds it again, naming every field.
macro_rules! literal {
    ($($path:ident)::+ { $($field:ident: $type:ty),* }) => {
        const _: fn($($path)::+) = |$($path)::+ { $($field),* }| {
            $(let _: &$type = &$field;)*
            let _ = $($path)::+ { $($field),* };
        };
    };
}

/// Reads the public fields of a struct that also has private ones.
macro_rules! fields {
    ($name:ty { $($field:tt: $type:ty),* }) => {
        const _: fn(&$name) = |_value| { $(let _: &$type = &_value.$field;)* };
    };
}

/// Matches an enum without a wildcard, naming every field.
macro_rules! variants {
    ($name:path { $($variant:ident { $($field:tt as $bound:ident: $type:ty),* }),* }) => {
        const _: () = {
            use $name as Enum;
            fn check(value: &Enum) {
                match value { $(Enum::$variant { $($field: $bound),* } => { $(let _: &$type = $bound;)* })* }
            }
        };
    };
}

/// Calls a function with arguments and a result of exact types.
macro_rules! call {
    (async $function:path, ($($argument:ident: $type:ty),*) -> $result:ty) => {
        const _: () = { async fn check($($argument: $type),*) { let _: $result = $function($($argument),*).await; } };
    };
    ($function:path, ($($argument:ident: $type:ty),*) -> $result:ty) => {
        const _: () = { fn check($($argument: $type),*) { let _: $result = $function($($argument),*); } };
    };
}

/// Reads a constant.
macro_rules! value {
    ($name:path, $type:ty) => {
        const _: fn() = || {
            let _: $type = $name;
        };
    };
}

/// Requires a type to implement traits.
macro_rules! traits {
    ($name:ty: $($bound:path),*) => {
        const _: () = { fn check() where $($name: $bound),* {} };
    };
}

/// A caller's own type, which implements the required methods of every public trait.
struct Custom;

#[expect(
    unused,
    clippy::all,
    clippy::let_underscore_must_use,
    reason = "this code is type-checked and never run"
)]
mod api {
    use super::*;

    include!("7a3f68c/reconciler_core.in");
    include!("7a3f68c/checkpoint.in");
    include!("7a3f68c/executor.in");
    include!("7a3f68c/driver.in");
    include!("7a3f68c/tui.in");
}

#[test]
fn a_spec_built_from_literals_keeps_its_revision() {
    let spec = NodeSpec {
        role: "plain".to_owned(),
        provider: ProviderName::from_str("process").unwrap(),
        shape: DesiredNodeShape::default(),
        boot: BootSpec { command: vec!["sleep".into(), "600".into()], ..BootSpec::default() },
        join: JoinMode::None,
    };
    let released = include_str!("../it/released/7a3f68c/revisions.txt");
    let line = format!("plain {}", spec.revision());
    assert!(released.lines().any(|known| known == line), "{line}");
}
