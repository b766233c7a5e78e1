//! Declares each key of the file once, in the notation of `table.rs`.
//!
//! The parser's check for unknown keys, the JSON Schema, the reference, the differences in a plan and
//! the check for older drivers all read these tables.

mod advice;
#[cfg(test)]
mod checks;
mod field;
mod group;
mod lookup;
mod policy;
mod providers;
#[cfg(test)]
mod reference;
mod resources;
mod run;
pub mod support;
mod table;

pub use advice::{advice, is_known};
pub use field::{Field, Stored};
pub use group::*;
pub use lookup::{FIELDS, UsedKey, all, path_of_setting, used_in};
pub use policy::*;
pub use providers::*;
pub use resources::*;
pub use run::*;
pub use table::{Key, Reach, Rollback, Sample, TableSchema, Type};
