//! A plan as it is displayed, saved and confirmed.

pub(crate) mod awaited;
pub mod bindings;
pub mod config_change;
pub(super) mod inputs;
pub(super) mod model;
pub(super) mod resource_change;
