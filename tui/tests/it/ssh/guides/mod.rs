//! Follows the guides in `docs/guides` as a reader would, and compares the output with the pages.

mod reader;
mod steps;
mod tasks;
