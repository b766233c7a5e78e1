//! Verbs that change a run.

pub(crate) mod apply;
pub(crate) mod down;
pub(crate) mod env;
pub(crate) mod migrate;
pub(crate) mod node;
mod old_code;
pub(crate) mod scale;
pub(crate) mod start_stop;
pub(crate) mod supervision;
pub(crate) mod up;
pub(crate) mod update;
pub(crate) mod validate;
pub(crate) mod wait;
