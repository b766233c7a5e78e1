//! Handles keys, clicks and typed text.

pub(crate) mod browse;
pub(crate) mod click;
pub(crate) mod copy;
pub(crate) mod entry;
pub(crate) mod key;
pub(crate) mod logs;
pub(crate) mod scroll;
pub(crate) mod table;
