//! Flags and values that several verbs share.

pub mod flags;
pub mod global;
pub mod hash;
pub mod inputs;
pub mod selection;
pub mod time;
pub mod values;
