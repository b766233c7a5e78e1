//! The everyday commands, their arguments and their exit codes.

pub(crate) mod auto_approve;
pub(crate) mod dry_run;
pub(crate) mod habits;
pub(crate) mod help;
pub(crate) mod invalid_input;
pub(crate) mod lifecycle;
pub(crate) mod looking;
pub(crate) mod settings;
pub(crate) mod start_stop;
pub(crate) mod waiting;
