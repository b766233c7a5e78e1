//! The directories of `boot.source`: `release` makes them, `setup` runs their commands, and `written`
//! reports the files that nodes put there.

mod release;
mod setup;
pub(crate) mod written;

pub(crate) use release::{before_create, directory, key_of, prepare, search_path};
