//! Secrets of nodes: read where they are referred to, handed to what needs them, and kept out of every text.

pub(crate) mod redact;
mod source;
mod vault;

pub use redact::lines::Lines;
pub(crate) use redact::matcher::Needles;
pub use source::Secret;
pub use vault::{Missing, SecretEnv, Secrets};
