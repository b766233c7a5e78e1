//! The [`Controller`]. Only these files can reach its fields, and they only call its components.

mod budget;
mod confirm;
mod construct;
mod hosts;
mod maintenance;
mod moves;
mod pass;
mod recover;
mod resources;
mod state;
mod supply;

pub(crate) use confirm::Confirming;
pub(crate) use construct::Setup;
pub(crate) use pass::Pass;
pub(crate) use state::Controller;
