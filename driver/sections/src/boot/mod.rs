//! The `boot` table of a group.

mod env;
pub mod files;
mod node_settings;
mod ports;
pub mod sync;
mod table;
pub mod watch;

pub(crate) use env::check_value;
pub(crate) use table::{Boot, command, command_at, owned, read};
pub(crate) mod scratch;
pub mod source;
