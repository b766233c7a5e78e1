//! Reads the secrets of nodes, and redacts their values from all text that is stored or shown.

mod commands;
#[doc(hidden)]
pub mod credential;
#[doc(hidden)]
pub mod document;
pub mod redact;
mod source;
mod vault;
mod versions;
#[doc(hidden)]
pub mod written;

pub use redact::{lines::Lines, matcher::Needles};
pub use source::Secret;
pub use vault::Shipped;
pub use vault::{Missing, SecretEnv, Secrets};
