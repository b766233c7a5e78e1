//! Resolves image tags at their registry, for providers that have no engine to ask.
//!
//! - `reference` splits the name of an image.
//! - `login` finds what `docker login` stored.
//! - `client` asks a registry for the digest of a tag.

#[cfg(feature = "registry")]
pub mod client;
#[cfg(feature = "registry")]
pub mod login;
pub mod reference;
