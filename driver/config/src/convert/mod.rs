//! Writes a config file in another form: resolved, or in the newest version.

pub(super) mod edit;
pub(super) mod render;
pub(super) mod upgrade;
