//! Key bindings. One table drives key handling, the footer hints and the help screen.

mod command;
mod intent;
mod map;
mod names;
mod remap;
mod table;
mod tools;

pub use command::{COMMANDS, COUNT, GROUP, ROLLBACK, SUBJECT, UPDATE, named};
pub use intent::{App, Context, Intent, Log, Move, Response, Scope, Typing, Verb, View};
pub use map::Keymap;
pub use remap::{Remap, RemapError};
