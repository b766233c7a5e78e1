//! Writes a config file in another form: resolved, or in the newest version.

pub(super) mod edit;
pub(super) mod render;
pub mod stand_in;
pub(super) mod upgrade;
