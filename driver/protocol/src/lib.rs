//! Internal: the messages that a front end exchanges with a driver.
//!
//! They are plain data with stable JSON names. Free text in them is already redacted.
//!
//! May depend on: `checkpoint`, `executor-logs`, `executor-plugin`, `executor-util`,
//! `reconciler-core`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod change;
pub mod cost;
pub mod data_task;
mod delta;
pub mod difference;
mod drift;
mod explain;
pub mod health;
pub mod history;
pub mod hosts;
pub mod images;
mod journal;
pub mod legacy;
mod limits;
pub mod maintenance;
mod orphans;
pub mod plan;
pub mod query;
pub mod refusal;
pub mod released;
mod request;
pub mod requester;
pub mod resource;
mod run;
pub mod status;
pub mod support;
pub mod trace;
pub mod usage;

pub use crate::{
    hosts::{HostAction, HostPlacement, HostView},
    images::{ImageView, ImagesView, PrunedView},
    limits::{LimitsView, RestartBudgetView},
    maintenance::{DeferredView, MaintenanceView, OutsideWindow, WindowView},
    orphans::{OrphanDetails, OrphansView},
    support::BundleView,
    trace::{TraceExportView, TraceStepView, TraceView},
    usage::{GroupUsage, NodeUsage, UsageView},
};
pub use change::{Change, DevEnd, Edit, Rights};
pub use checkpoint::etcd::{Drivers, Member};
pub use cost::{
    dollars::Dollars,
    plan::PlanCostView,
    run::{CostView, GroupCostView},
};
pub use delta::RunDelta;
pub use delta::WatchLine;
pub use difference::{Difference, diff};
pub use drift::DriftView;
pub use executor_logs::{LogBatch, LogLine, LogNotice, LogNoticeKind, LogOrigin, LogQuery, LogRun};
pub use explain::{BlockerView, ExplainView, FactValue, FactView, Moment, PastView};
pub use health::{HealthView, ReadyView};
pub use journal::content::{EventsView, OperationStepView, OperationView};
pub use journal::recovery::{
    CheckpointView, OperationHold, OwnerView, RecoveryOperationView, RecoveryStepView,
    RecoveryView, ShownOperationView, UnreadOperationView,
};
pub use plan::model::{Accepted, Plan};
pub use plan::{
    inputs::{Basis, Covered},
    model::{BoundView, ChangeKind, ChangeView, DemandView, ImpactView, PlanGroupView, StepView},
    resource_change::ResourceChangeView,
};
pub use refusal::{Refusal, RefusalCode};
pub use request::{ExecRequest, OutputView, RecoveryVerb, RefusalKind, ReleaseView};
pub use requester::Consent;
pub use requester::{Frontend, Requester};
pub use resource::{DomainView, ResourceView, ServiceNodesView};
pub use run::{
    DriverView, EventView, FileProblemKind, FileView, GroupView, HoldView, NodeView, OrphanView,
    OutstandingKind, OutstandingView, PassView, ProviderView, RollbackReleases, RunState, RunView,
    SurgeView, UnreachableHost, UpdateView, VIEW_SCHEMA, WaitsForView, stage_text, utc_second,
};
