//! The keys that each table allows. The parser and the JSON Schema both read these tables.

mod advice;
mod group;
mod policy;
mod providers;
#[cfg(test)]
mod reach;
#[cfg(test)]
mod reference;
mod resources;
mod run;
pub mod support;
mod table;

pub use advice::{advice, is_known};
pub use group::*;
pub use policy::*;
pub use providers::*;
pub use resources::*;
pub use run::*;
pub use table::{Key, TableSchema, Type};
