//! Names from release 0.1 that have since been renamed or moved.
//!
//! Each module here is re-exported, hidden from the docs, by the public module of the same name, so
//! that programs written against the release still compile. New code uses the new names.

pub(crate) mod root {
    pub use crate::plugin as seam;
}

pub(crate) mod agent {
    pub use crate::agent::exec_as_agent_child as become_below;
}

pub(crate) mod conformance {
    pub use crate::conformance::SuiteOptions as BatteryOptions;
}

pub(crate) mod dispatch {
    pub use crate::dispatch::AvailablePermits as Room;
}

pub(crate) mod plugin {
    pub use crate::plugin::{
        BoxFuture as Work, ImageRequest as ImageAsk, ImageResponse as ImageAnswer,
        OutputRequest as OutputAsk, ProbeCall as ProbeAsk, ProviderEnv as ProviderPlace,
    };
}
