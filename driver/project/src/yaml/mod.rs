//! Reads YAML into a tree that knows the line of each value, and which values were used.

mod node;
pub mod parse;
mod scalar;

pub use node::{Budget, Content, Merge, Node, Origin};
pub use parse::parse;
