//! Resolves, pulls and locks the image of each revision, and removes unused ones.

mod digests;
pub(crate) mod loader;
mod locks;
mod login;
mod pins;
mod progress;
mod pull;
mod pulled;
mod store;

pub(super) use self::{digests::digests, locks::Images, pins::Pins};
