//! The files that nodes wrote outside their volumes: how they are found, named and kept.

mod advice;
mod notes;
mod survey;

pub use notes::after_first_deploy;
pub(super) use notes::{add_notes, check};
pub use survey::{Nodes, Survey, Surveyed, nodes};
