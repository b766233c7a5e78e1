//! One file per verb, grouped by purpose.

pub(crate) mod budget;
pub(crate) mod daemon;
pub(crate) mod default;
pub(crate) mod deploy;
pub(crate) mod dev;
pub(crate) mod exec;
pub(crate) mod fetch;
pub(crate) mod host;
pub(crate) mod image;
pub(crate) mod inspect;
pub(crate) mod logs;
pub(crate) mod maintenance;
pub(crate) mod orphans;
pub(crate) mod repair;
pub(crate) mod setup;
pub(crate) mod supply;
pub(crate) mod support;

pub(crate) use tui_volume::volume;
