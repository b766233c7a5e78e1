//! Reads TOML values with their spans. It knows nothing about specific keys.

pub mod command_line;
pub(crate) mod files;
pub mod quantity;
pub(crate) mod reader;
pub(crate) mod setting;
pub mod source;
pub(crate) mod spelling;
pub(crate) mod strings;
pub(crate) mod syntax;
pub mod version;
