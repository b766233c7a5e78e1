//! Handles commands that change the run.

mod load;
pub(crate) mod plan;
pub(crate) mod recover;
pub(crate) mod release;
pub(crate) mod save;
pub(crate) mod tools;
pub(crate) mod write_back;
