//! `levelhead exec`, one-off commands, and the grants of network clients.

pub(crate) mod checks;
mod grants;
mod one_off;
mod process;
