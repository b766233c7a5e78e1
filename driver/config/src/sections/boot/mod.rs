//! The `boot` table of a group.

mod env;
pub(crate) mod files;
mod node_settings;
mod ports;
pub(crate) mod sync;
mod table;
pub(crate) mod watch;

pub(crate) use env::check_value;
pub(crate) use table::{Boot, command, command_at, owned, read};
pub(crate) mod source;
