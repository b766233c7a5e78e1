//! Reads YAML into a tree that knows the line of each value, and which values were used.
//!
//! A reader does not stop at a value of the wrong type. It records the error with [`Node::fail`], and
//! goes on with an empty value. [`Origin::check`] returns the first error afterwards.

mod node;
mod parse;
mod scalar;
mod variables;

pub use node::{Content, Merge, Node, Origin};
pub use parse::parse;
pub use variables::{PROJECT_NAME, Variables};
