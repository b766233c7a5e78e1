//! `cargo xtask deps`: checks the dependency graph against `policy.rs`.

mod check;
mod policy;

pub(crate) use check::run;
