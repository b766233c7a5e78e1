//! State of the console.

#[doc(hidden)]
pub mod action;
pub(crate) mod ages;
#[doc(hidden)]
pub mod confirm;
#[doc(hidden)]
pub mod cursor;
#[doc(hidden)]
pub mod draft;
#[doc(hidden)]
pub mod external;
#[doc(hidden)]
pub mod facts;
pub mod filter;
#[doc(hidden)]
pub mod history;
mod key_context;
#[doc(hidden)]
pub mod logs;
mod motion;
pub(crate) mod node_counts;
#[doc(hidden)]
pub mod popup;
#[doc(hidden)]
pub mod problems;
#[doc(hidden)]
pub mod release;
#[doc(hidden)]
pub mod rows;
#[doc(hidden)]
pub mod selection;
#[doc(hidden)]
pub mod sort;
mod state;
#[doc(hidden)]
pub mod table;
mod tracks;
#[doc(hidden)]
pub mod usage;

pub use state::*;

pub use crate::compat::Pane;
