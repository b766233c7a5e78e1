//! The tables that apply to the whole run.

mod budget;
pub mod guardrail;
pub mod limits;
mod maintenance;
mod notify;
mod orphans;
mod replace_after;
pub mod retention;
pub mod settings;
mod supply;
