//! `levelhead exec`: runs a command in a node, or in every node of a group.

mod all;
mod command;
mod one;
mod terminal;

pub(crate) use command::{Exec, run};
pub(crate) use one::shell;
