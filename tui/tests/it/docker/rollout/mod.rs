//! Rolling updates of containers.

mod file_upgrade;
pub(crate) mod probes;
pub(crate) mod timers;
pub(crate) mod update;
