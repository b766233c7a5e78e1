//! The side of the server.

mod access;
mod builds;
mod home;
mod images;
mod leftovers;
mod project;
mod purge;
mod recovery;
mod secrets;
mod serve;
mod standby;
pub(crate) mod variables;
mod visit;

pub use home::discard_ended_visits;
pub use serve::serve;
pub use variables::{Assignment, VariablesChange};
pub use visit::RunningVisit;
