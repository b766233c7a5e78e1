//! Checks of the text in commands and variables, which several tables share.

pub mod credential;
pub(crate) mod placeholder;
