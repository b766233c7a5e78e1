//! Layout, colours and text.

#[doc(hidden)]
pub mod ansi;
pub mod badge;
pub mod chart;
pub mod clock;
pub mod columns;
pub mod glyphs;
pub mod layout;
pub mod palette;
pub mod stage;
pub mod text;
pub mod time;
