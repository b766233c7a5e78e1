//! The desired-state file: read, checked as a whole with every problem named at its place, turned into a shape.
//!
//! Only here is user TOML read. What a shape means is decided in `reconciler-core`; when a file is applied, in
//! the loop.

mod compare;
pub(crate) mod diagnostics;
mod load;
pub(crate) mod parse;
mod registry;
pub(crate) mod sections;
mod starter;
pub(crate) mod validate;
mod writeback;

pub use compare::{differs, revised, revisions};
pub use diagnostics::{
    diagnostic::Diagnostic,
    render::{ConfigError, PlaceView, ProblemView, Problems, SHOWN_MAX},
};
pub use load::{Confirm, FORMAT_VERSION, Loaded, check, identify, load};
pub use parse::source::{FILE_BYTES_MAX, ReadError, Source, read};
pub use registry::ProviderRegistry;
pub use sections::provider::ProviderDecl;
pub use starter::starter;
pub(crate) use validate::provider_support::Fit;
pub use writeback::{WriteBackError, with_counts};

#[doc(hidden)]
pub use crate::compat::config::*;
