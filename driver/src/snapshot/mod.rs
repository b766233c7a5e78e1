//! The immutable snapshot that the event loop publishes, and the views built from it.

pub(crate) mod cost;
pub(crate) mod explain;
mod hosts;
mod images;
mod limits;
pub(crate) mod maintenance;
pub(crate) mod node_view;
pub(crate) mod orphans;
pub(crate) mod published;
pub(crate) mod resources;
pub(crate) mod run_view;
mod supply;
