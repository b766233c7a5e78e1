//! Layout, colours and text.

#[doc(hidden)]
pub mod ansi;
pub(crate) mod badge;
pub(crate) mod chart;
pub(crate) mod clock;
pub(crate) mod columns;
pub(crate) mod glyphs;
pub(crate) mod layout;
pub(crate) mod palette;
pub mod stage;
pub(crate) mod text;
pub(crate) mod time;
