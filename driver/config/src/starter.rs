//! The starter file that `levelhead init` writes.

use reconciler_core::id::{RunName, Uuid};

/// Returns a valid, commented config file for a new run.
pub fn starter(run: &RunName, uuid: Uuid) -> String {
    TEMPLATE.replace("@RUN@", run.as_str()).replace("@UUID@", &uuid.to_string())
}

/// Like [`starter`], without a `uuid`, so that each copy of the file is a run of its own.
pub fn local_starter(run: &RunName) -> String {
    let lines = TEMPLATE.split_inclusive('\n').filter(|line| !line.contains("@UUID@"));
    lines.collect::<String>().replace("@RUN@", run.as_str())
}

const TEMPLATE: &str = include_str!("starter.toml");
