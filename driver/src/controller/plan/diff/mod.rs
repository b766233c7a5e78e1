//! Lists the config keys that a plan changes.

pub(crate) mod compare;
mod keys;
mod value;
