//! The parts of the main screen.

pub(crate) mod detail;
pub(crate) mod events;
pub(crate) mod fleet;
pub(crate) mod footer;
pub(crate) mod header;
pub(crate) mod logs;
pub(crate) mod overview;
pub(crate) mod tabs;
