//! The starter file that `levelhead init` writes.

use reconciler_core::id::{RunName, Uuid};

/// Returns a valid, commented config file for a new run.
pub fn starter(run: &RunName, uuid: Uuid) -> String {
    TEMPLATE.replace("@RUN@", run.as_str()).replace("@UUID@", &uuid.to_string())
}

const TEMPLATE: &str = include_str!("starter.toml");
