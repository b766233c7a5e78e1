//! `levelhead exec`, and the grants of network clients.

pub(crate) mod checks;
mod grants;
mod process;
