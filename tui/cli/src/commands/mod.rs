//! One file per verb, grouped by purpose.

pub(crate) mod budget;
pub(crate) mod default;
pub(crate) mod deploy;
pub(crate) mod fetch;
pub(crate) mod host;
pub(crate) mod image;
pub(crate) mod maintenance;
pub(crate) mod orphans;
pub(crate) mod repair;
pub(crate) mod setup;
pub(crate) mod supply;
