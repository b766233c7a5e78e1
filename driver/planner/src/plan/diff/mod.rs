//! Lists the config keys that a plan changes.

pub mod compare;
mod deploy;
mod keys;
pub(super) mod private;
mod value;
