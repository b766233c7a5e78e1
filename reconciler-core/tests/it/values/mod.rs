//! Parsing, formatting and serialization of the core's value types.

mod accessors;
mod canonical;
mod fixture;
mod fuzz;
mod ids;
mod names;
mod redaction;
