//! Reads YAML into a tree that knows the line of each value, and which values were used.

mod node;
mod parse;
mod scalar;

pub(super) use node::{Budget, Content, Merge, Node, Origin};
pub(super) use parse::parse;
