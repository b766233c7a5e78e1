//! Printing.

pub(crate) mod cost_text;
pub(crate) mod drivers_text;
pub(crate) mod escape;
mod etcd_error;
pub(crate) mod exit;
pub(crate) mod features;
pub(crate) mod journal_error;
pub(crate) mod new_file;
pub(crate) mod plan_text;
pub(crate) mod print;
pub(crate) mod progress;
pub(crate) mod resource_text;
pub(crate) mod setbacks;
pub(crate) mod status_json;
pub(crate) mod style;
