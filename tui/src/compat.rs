//! Names from release 0.1 that have since been renamed or moved.
//!
//! Each module here is re-exported, hidden from the docs, by the public module of the same name, so
//! that programs written against the release still compile. New code uses the new names.

pub(crate) mod root {
    /// The former path of `command_hint`.
    pub mod place {
        pub use crate::command_hint::CommandHints as Place;
    }
}

pub(crate) mod console {
    pub use crate::console::{
        model::filter,
        runtime::{connection as link, recording as tape},
    };

    /// The old path of [`crate::console::style::stage`].
    pub mod stage {
        pub use crate::console::style::stage::{letter_name as told, *};
    }
}
