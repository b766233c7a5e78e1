//! Resolves image tags at their registry, for providers that have no engine to ask.
//!
//! - `reference` splits the name of an image.
//! - `settings` finds the configuration of Docker and Podman.
//! - `mirrors` lists the places that have an image.
//! - `login` finds what `docker login` or `podman login` stored.
//! - `client` asks a registry for the digest of a tag.

#[cfg(feature = "registry")]
pub mod client;
#[cfg(feature = "registry")]
pub mod login;
#[cfg(feature = "registry")]
mod mirrors;
pub mod reference;
pub mod settings;
