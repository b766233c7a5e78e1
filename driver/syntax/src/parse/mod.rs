//! Reads TOML values with their spans. It knows nothing about specific keys.

pub mod command_line;
pub mod files;
pub mod quantity;
pub mod reader;
pub mod setting;
pub mod source;
pub mod spelling;
pub mod strings;
pub mod syntax;
pub mod version;
