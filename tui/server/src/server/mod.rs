//! The side of the server.

mod access;
mod home;
mod project;
mod serve;
mod visit;

pub use serve::serve;
pub use visit::{Entered, before_change, enter};
