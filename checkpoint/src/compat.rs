//! Names from release 0.1 that have since been renamed or moved.
//!
//! Each module here is re-exported, hidden from the docs, by the public module of the same name, so
//! that programs written against the release still compile. New code uses the new names.

pub(crate) mod root {
    /// The owner of a run.
    pub mod owner {
        pub use crate::{
            local::this_machine,
            model::owner::{OwnerClaim, OwnerRecord},
        };
    }

    pub use crate::{
        local::paths,
        model::{
            event, operation, operation_lease as lease, ownership, record, recovered as scan,
            retention, step, unreadable,
        },
        sqlite::{handoff, maintenance as care, reader},
    };
}

pub(crate) mod store {
    pub use crate::{
        local::{check_modes, make_dir, network_filesystem},
        memory::MemoryStore,
        sqlite::{Journal, JournalLimits},
    };
}
