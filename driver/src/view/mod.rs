//! The data types shared by the console, the CLI and the control API.
//!
//! They are plain data with stable JSON names. Free text in them is already redacted.

mod change;
pub(crate) mod consent;
pub(crate) mod cost;
mod delta;
pub(crate) mod diff;
mod drift;
mod explain;
pub(crate) mod health;
pub(crate) mod hosts;
pub(crate) mod images;
mod journal;
mod limits;
pub(crate) mod maintenance;
mod orphans;
pub(crate) mod plan;
mod recovery;
pub(crate) mod refusal;
mod request;
pub(crate) mod requester;
pub(crate) mod resource;
mod run;
pub(crate) mod support;
pub(crate) mod trace;
pub(crate) mod usage;
mod watch;

pub use change::{Change, FleetEdit};
pub use checkpoint::etcd::{Drivers, Member};
pub use cost::{
    dollars::Dollars,
    plan::PlanCostView,
    run::{CostView, GroupCostView},
};
pub use delta::RunDelta;
pub use diff::{Difference, diff};
pub use drift::DriftView;
pub use executor::logs::{
    LogBatch, LogLine, LogNotice, LogNoticeKind, LogOrigin, LogQuery, LogRun,
};
pub use explain::{BlockerView, ExplainView, FactValue, FactView, Moment, PastView};
pub use health::{HealthView, ReadyView};
pub use hosts::model::{HostAction, HostPlacement, HostView};
pub use images::model::{ImageView, ImagesView, PrunedView};
pub use journal::{EventsView, OperationStepView, OperationView};
pub use limits::model::{LimitsView, RestartBudgetView};
pub use maintenance::model::{DeferredView, MaintenanceView, OutsideWindow, WindowView};
pub use orphans::model::{OrphanDetails, OrphansView};
pub use plan::inputs::Basis;
pub use plan::model::{
    BoundView, ChangeKind, ChangeView, DemandView, ImpactView, PlanGroupView, PlanView, StepView,
};
pub use plan::resource_change::ResourceChangeView;
pub use recovery::{
    CheckpointView, OwnerView, RecoveryOperationView, RecoveryStepView, RecoveryView,
    ShownOperationView, UnreadOperationView,
};
pub use request::{
    AcceptedView, Edit, ExecRequest, OutputView, RecoveryVerb, Refusal, RefusalKind, ReleaseView,
};
pub use resource::{ResourceView, ServiceNodesView};
pub use run::{
    DriverView, EventView, FileView, GroupView, HoldView, NodeView, OrphanView, OutstandingView,
    PassView, ProviderView, RunState, RunView, SurgeView, UpdateView, VIEW_SCHEMA, WaitsForView,
};
pub use support::model::BundleView;
pub use trace::model::{TraceExportView, TraceStepView, TraceView};
pub use usage::model::{GroupUsage, NodeUsage, UsageView};
pub use watch::WatchLine;

#[doc(hidden)]
pub use crate::compat::view::*;
