//! Reads TOML values with their spans. It knows nothing about specific keys.

pub(crate) mod command_line;
pub(crate) mod duration;
pub(crate) mod files;
pub(crate) mod lines;
pub(crate) mod quantity;
pub(crate) mod reader;
pub(crate) mod setting;
pub(crate) mod source;
pub(crate) mod spelling;
pub(crate) mod syntax;
pub(crate) mod version;
