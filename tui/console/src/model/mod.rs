//! State of the console.

pub(crate) mod action;
pub(crate) mod ages;
pub(crate) mod confirm;
pub(crate) mod cursor;
pub(crate) mod draft;
#[doc(hidden)]
pub mod external;
#[doc(hidden)]
pub mod facts;
pub mod filter;
pub(crate) mod history;
mod key_context;
#[doc(hidden)]
pub mod logs;
mod motion;
pub(crate) mod node_counts;
pub(crate) mod popup;
mod problems;
pub(crate) mod release;
pub(crate) mod rows;
pub(crate) mod selection;
pub(crate) mod sort;
mod state;
pub(crate) mod table;
mod tracks;
pub(crate) mod usage;

pub use state::*;
