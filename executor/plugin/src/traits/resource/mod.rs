//! Creates, inspects and removes resources other than nodes.
//!
//! `reconciler_core::resource` decides the steps. A [`ResourceHandler`] performs them for one kind
//! of resource at one backend.

mod directory;
mod handler;

pub use directory::ResourceDirectory;
pub use handler::{Defect, ResourceCall, ResourceHandler};
