//! Desired state: the declared shape, its groups, and their specs and policies.

pub mod compact_serde;
mod dependency;
mod dependents;
mod group;
mod groups;
mod guardrail;
mod hooks;
mod maintenance;
pub mod placement;
mod policy;
mod probe;
#[doc(hidden)]
pub mod problem;
pub mod resources;
pub mod revision;
mod run_state;
mod schedule;
mod secret;
pub mod settings;
mod shape;
mod shape_error;
mod update;

pub use dependency::{GateCondition, GateError, Gates, find_cycle};
pub use dependents::Dependents;
pub use group::{
    BootSpec, DesiredNodeShape, JoinMode, LogicalNodeSpec, NodeSpec, RunNodeGroupSpec,
    VerifyCommand, expand_node_group,
};
pub use groups::GroupSummary;
pub use guardrail::{Demand, GuardedAction, Guardrail};
pub use hooks::{Hook, HookPoint, Hooks};
pub use maintenance::{DeferredFile, Disruption, Disruptions, Maintenance, Window};
pub use placement::{
    location::Location,
    settings::{Labels, Placement, PlacementRules, Pool, Site, SiteMark},
};
pub use policy::{GroupKind, Policy, RestartPolicy, Timeouts};
pub use probe::{LivenessBudget, Probe, ProbeCheck, ProbeKind, Probes};
#[doc(hidden)]
pub use resources::ingress::{Acme, HttpOptions, HttpRoute, Ingress, NativeIngress, Tls};
#[doc(hidden)]
pub use resources::moves::{VolumeMove, VolumeMoves};
pub use resources::{
    claims::Claim,
    dns::DnsSpec,
    network::NetworkSpec,
    service::ServiceSpec,
    shape::Resources,
    spec::ResourceSpec,
    volume::{Reclaim, VolumeAccess, VolumeSpec},
};
pub use run_state::DesiredRunState;
#[doc(hidden)]
pub use schedule::{ArchiveQuality, BackupStop, NewestBackup};
pub use schedule::{
    Backup, BackupFile, Cron, Firings, JobSchedule, Overlap, RunEnd, RunOutcome, Scheduled,
    ScheduledRun, Timetable,
};
pub use secret::{SecretRef, SecretRefError, is_variable_name};
#[doc(hidden)]
pub use settings::autoscale::{Autoscale, ScaleLimit, Scaling};
#[doc(hidden)]
pub use settings::container::pods::NeedsDriver;
#[doc(hidden)]
pub use settings::notify::{Notify, NotifyEvent, Webhook};
pub use settings::{
    attachments::{NetworkAttachment, VolumeMount},
    container::{
        health::HealthCheck,
        mount::{ContainerMount, MountSource},
        settings::{ContainerSettings, Entrypoint},
    },
    group::{GroupSettings, ProbeOptions},
    limits::{
        budget::{Budget, ExpiredGroup, Expiry, ExpiryCause},
        restart_budget::RestartBudget,
        retention::{Retention, RetentionLimit},
    },
    migration::{Migration, Migrations},
    node::{NodeSettings, StopTarget},
    origin::{AppliedInputs, ApplyOptions, DeclaredGroup, Origin, OutsideCaller, UpdateWatch},
    ports::{PortSpec, PortSpecError},
    provider_defaults::{DefaultsByProvider, ProviderDefaults},
    run::{EffectLimits, RunSettings},
    signal::StopSignal,
};
pub use shape::ClusterShape;
pub use shape_error::ShapeError;
#[doc(hidden)]
pub use update::Percent;
pub use update::{Amount, OnFailure, UpdateMode, UpdatePolicy};

#[doc(hidden)]
pub use crate::compat::desired::*;
