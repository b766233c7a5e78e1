//! The process provider.

mod hooks;
mod lifecycle;
mod recovery;
mod sessions;
