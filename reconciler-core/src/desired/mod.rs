//! What should be: the declared shape, its groups, and what of a group makes its revision.

mod failed_updates;
mod gate;
mod group;
mod group_settings;
mod groups;
mod guardrail;
mod hooks;
mod origin;
mod policy;
mod power;
mod probe;
pub mod revision;
mod secret;
mod settings;
mod shape;
mod shape_settings;
mod signal;
pub(crate) mod terse;
mod update;
mod waiters;

pub use gate::{GateCondition, GateError, Gates, find_cycle};
pub use group::{
    BootSpec, DesiredNodeShape, JoinMode, LogicalNodeSpec, NodeSpec, RunNodeGroupSpec,
    VerifyCommand,
};
pub use group_settings::{GroupSettings, ProbeOptions};
pub(crate) use groups::Brief;
pub use guardrail::{Deed, Demand, Guardrail};
pub use hooks::{Hook, HookPoint, Hooks};
pub use origin::Origin;
pub use policy::{GroupKind, Policy, RestartPolicy, Timeouts};
pub use power::Power;
pub use probe::{LivenessBudget, Probe, ProbeCheck, ProbeKind, Probes};
pub use secret::{SecretRef, SecretRefError, is_variable_name};
pub use settings::{NodeSettings, StopTarget};
pub use shape::{ClusterShape, ShapeError};
pub use signal::StopSignal;
pub use update::{Amount, OnFailure, UpdateMode, UpdatePolicy};
pub(crate) use waiters::Waiters;
