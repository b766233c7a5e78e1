//! Lists the config keys that a plan changes.

pub(crate) mod compare;
mod deploy;
mod keys;
mod value;
