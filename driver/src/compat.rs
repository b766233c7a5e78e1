//! Names from release 0.1 that have since been renamed or moved.
//!
//! Each module here is re-exported, hidden from the docs, by the public module of the same name, so
//! that programs written against the release still compile. New code uses the new names.

pub(crate) mod root {
    pub use crate::{
        AgentListenConfig as AgentPlace, Backends as Ground, ConfigWatch as Followed,
        DriverClient as Link, Frontend as Face, Requester as Source, Snapshot as Published,
        StartMode as Begin, Watcher as Onlooker,
    };
}

pub(crate) mod config {
    pub use crate::config::ProviderRegistry as Catalogue;
}

#[cfg(feature = "sim")]
pub(crate) mod sim {
    pub use crate::sim::{
        INVARIANTS as LAWS, Invariant as Law, Scenario as Story, ScenarioError as StoryError,
        generate as tell,
    };
}

pub(crate) mod view {
    pub use crate::view::SurgeView as SecondView;
}
