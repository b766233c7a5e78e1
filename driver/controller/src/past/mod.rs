//! Explains the state of a slot at an earlier pass or time, from the journal's history.
//!
//! The journal keeps only the current record of each slot. An earlier state is therefore rebuilt
//! from events, which are kept for a limited time.

pub mod cursor;
pub mod explain;
mod replay;
mod timeline;
pub mod trace;
