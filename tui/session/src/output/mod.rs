//! Printing.

pub mod cost_text;
pub mod deploy_text;
pub mod divert;
pub mod escape;
mod etcd_error;
pub mod exit;
pub mod features;
pub mod job_text;
pub mod journal_error;
pub mod new_file;
pub mod plan_text;
pub mod print;
pub mod progress;
pub mod resource_text;
mod server_error;
pub(crate) mod setbacks;
pub mod style;
pub mod table;
