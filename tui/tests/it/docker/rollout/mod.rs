//! Rolling updates of containers.

pub(crate) mod probes;
pub(crate) mod timers;
pub(crate) mod update;
