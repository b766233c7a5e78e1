//! Prices and spend in serializable form.

pub(crate) mod dollars;
pub(crate) mod plan;
pub mod run;
