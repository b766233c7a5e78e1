//! Recovery from interrupted operations and killed drivers.

pub(crate) mod commands;
pub(crate) mod handover;
pub(crate) mod kill_sweep;
pub(crate) mod orphans;
pub(crate) mod ownership;
