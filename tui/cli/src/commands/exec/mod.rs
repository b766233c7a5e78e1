//! `levelhead exec`: runs a command in a node, or in every node of a group.
//! `levelhead run GROUP -- COMMAND` does so in a new node.

mod all;
pub(crate) mod attach;
mod command;
pub(crate) mod copy;
pub(crate) mod driver_pod;
pub(crate) mod forward;
pub(crate) mod on_node;
mod one;
pub(crate) mod one_off;
mod terminal;

pub(crate) use command::{Exec, run};
pub(crate) use one::shell;
