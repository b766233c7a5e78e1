//! A plan as it is displayed, saved and confirmed.

mod awaited;
pub mod config_change;
pub mod extras;
pub(super) mod inputs;
mod legacy;
pub(super) mod model;
pub(super) mod resource_change;
