//! The keys that each table allows. The parser and the JSON Schema both read these tables.

mod advice;
mod group;
mod policy;
mod providers;
mod resources;
mod run;
mod table;

pub(crate) use advice::{advice, is_known};
pub(crate) use group::*;
pub(crate) use policy::*;
pub(crate) use providers::*;
pub(crate) use resources::*;
pub(crate) use run::*;
pub(crate) use table::{Key, TableSchema, Type};
