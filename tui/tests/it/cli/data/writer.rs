//! A group whose nodes each append one line to a file in their data directory.

use std::{fs, path::PathBuf};

use crate::support::world::{World, until_true};

/// A group `db` whose nodes append `version` to `{data}/rows`, run `then` and keep running.
pub(crate) fn writers(count: u32, version: &str, then: &str, more: &str) -> String {
    format!(
        "[group.db]\ncount = {count}\n\
         boot.command = ['sh', '-c', 'echo {version} >> {{data}}/rows; {then} touch up-{{attempt}}; exec sleep 600']\n\
         boot.settle = '50ms'\n\
         policy.probes.readiness = {{ exec = ['test', '-e', 'up-{{attempt}}'], interval = '100ms' }}\n{more}\n"
    )
}

/// The data directory called `name`.
pub(crate) fn dir(world: &World, name: &str) -> PathBuf {
    world.state().join("providers/process/data").join(name)
}

/// The lines in the data directory `name`, separated by spaces.
pub(crate) fn rows(world: &World, name: &str) -> String {
    let text = fs::read_to_string(dir(world, name).join("rows")).unwrap_or_default();
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Kills the node `db-0` and waits for its replacement.
pub(crate) fn crash(world: &World) {
    crate::support::world::kill(world.pids()["db-0"]);
    until_true("the node has exited", || !world.alive().contains_key("db-0"));
    world.expect(0, &["up", "FILE", "--yes"]);
}
