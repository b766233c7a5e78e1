//! Writes the file of a site: `choose` picks what is built and collects the facts, `application` writes
//! the groups, `databases` adds those that it needs, and `report` says what was guessed or not used.

mod application;
mod choose;
mod databases;
mod report;
mod templates;

pub(crate) use choose::start;
pub use databases::add_databases;
