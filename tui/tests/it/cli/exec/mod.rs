//! `levelhead exec`, one-off commands, and the grants of network clients.

pub(crate) mod attach;
pub(crate) mod checks;
pub(crate) mod grants;
mod one_off;
mod process;
