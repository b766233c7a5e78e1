//! Names from release 0.1 that have since been renamed or moved.
//!
//! Each module here is re-exported, hidden from the docs, by the public module of the same name, so
//! that programs written against the release still compile. New code uses the new names.

pub(crate) mod root {
    pub use crate::{
        local::{paths, run_lock as owner},
        model::{
            event, operation, operation_lease as lease, ownership, record, recovered as scan,
            retention, step, unreadable,
        },
        sqlite::{handoff, maintenance as care, reader},
    };
}

pub(crate) mod maintenance {
    pub use crate::sqlite::maintenance::restore as replace;
}
