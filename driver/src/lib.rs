//! The driver: the stateful loop that keeps a run at its desired shape.
//!
//! <!--
//!
//! May depend on: `driver-api`, `driver-client`, `driver-config`, `driver-controller`,
//! `driver-documents`, `driver-event-loop`, `driver-import`, `driver-mailbox`, `driver-project`,
//! `driver-protocol`, `driver-runtime`, `driver-sections`, `driver-sim`.
//!
//! -->
//!
//! Build [`Options`], [`start()`] a [`Driver`], and send it edits through a [`Handle`]. This program is
//! `examples/embed.rs`. The front page of the `executor` crate shows its provider, `Cloud`.
//!
//! ```
// The hidden module lets the example find its provider's file.
#![cfg_attr(doctest, doc = concat!("# #[path = r\"", env!("CARGO_MANIFEST_DIR"), "/examples\"]"))]
//! # mod example {
#![cfg_attr(doc, doc = include_str!("../examples/embed.rs"))]
//! # pub fn run() { main().unwrap() }
//! # }
//! # example::run();
//! ```
//!
//! The driver connects the pure decider (`reconciler-core`) to the journal (`checkpoint`) and the
//! providers (`executor`), and serves the result to front ends. This crate is a facade over the
//! internal crates in its folder.
//!
//! # One pass
//!
//! ```text
//! providers, probes, agents
//!         │ reports
//!         ▼
//!    fact queue ─▶ apply_facts ─▶ decide ─▶ finish_pass ─▶ journal ─▶ dispatcher ─▶ providers
//!                                                │         (sync)
//!                                                └─▶ snapshot
//! ```
//!
//! 1. The event loop turns reports into facts and queues them.
//! 2. `apply_facts` folds them into the observed state.
//! 3. `decide` runs the decider on the slots that changed, and turns its commands into intents.
//! 4. `finish_pass` collects all changes into one commit.
//! 5. The intents are dispatched only once that commit is durable. No other pass runs until then,
//!    so after a crash the journal has every effect that may have been sent.
//!
//! Only the event loop starts a pass. Before it answers a request to plan or apply, it applies the
//! queued facts without deciding, so that the plan reflects everything that is known.

mod compat;

pub use driver_client::{
    DriverClient, Inspected, LogStream, Offline, OfflineError, Watcher, events, events_after,
};
pub use driver_config::AgentListenConfig;
pub use driver_controller::{
    Clock, ConfigWatch, ConfirmedBackend, Content, Load, Options, OptionsBuilder, Snapshot,
    StartMode, explain_past, read_trace, system_clock,
};
pub use driver_documents::Sharing;
pub use driver_event_loop::{
    DriveError, Ended,
    applied::Applied,
    assemble::{Backends, StoreWake},
    providers::StartError,
};
pub use driver_mailbox::{handle::Handle, message::StopReason, usage::sampler::UsageSampler};
pub use driver_protocol::{Consent, Frontend, Requester};
pub use driver_runtime::{
    Candidate, Driver, Duties, LeadError, Role, Shared, Standby, start, start_leading, start_on,
};

#[doc(hidden)]
pub use crate::compat::root::*;

pub mod api {
    //! The control API: HTTP/1.1 and JSON under `/v1`, with a client for it.
    //!
    //! The driver always serves it on an owner-only Unix socket. It can also serve it over TLS, where
    //! clients authenticate with a token or a certificate.

    pub use driver_api::{
        CallError, Client, Credentials, ExecSession, Grant, Grantee, Listen, ListenError,
        ListenFiles, RemoteError, Seen, Token, TokenError, Tokens,
    };
}

pub mod config {
    //! Loads and validates the config file (`cluster.toml`).
    //!
    //! [`load`] turns a file into a shape, or reports every problem with its location. This is the only
    //! module that parses the user's TOML. `reconciler-core` decides what a shape means, and the event
    //! loop decides when to apply it.

    pub use driver_config::{
        ConfigError, Confirm, Diagnostic, FILE_BYTES_MAX, FORMAT_VERSION, Inputs, Loaded, OnEdit,
        PlaceView, ProblemView, Problems, ReadError, Resolved, SHOWN_MAX, Source, StoreConfig,
        StoreKind, UpgradeError, WriteBackError, absolute_path, check, differs, file_revisions,
        identify, identify_with, load, parse_duration, providers_for, read, render, resolve,
        revised, revisions, starter, upgrade, with_counts, with_counts_for,
    };
    pub use driver_sections::{ProviderDecl, ProviderRegistry};

    pub mod import {
        //! Converts a Compose file or a Procfile to a version 2 config file.

        pub use driver_import::{Imported, find_files, import};
        pub use driver_project::outcome::{ImportError, Note};
    }

    #[doc(hidden)]
    pub use crate::compat::config::*;
}

#[cfg(feature = "sim")]
pub mod sim {
    //! A deterministic simulator. It runs the real event loop, dispatcher and fold on virtual time,
    //! with a simulated journal, providers and clock that inject faults.
    //!
    //! [`generate`] builds a [`Scenario`] from a seed. [`run`] runs it and checks [`INVARIANTS`] after
    //! every event. [`shrink`] minimizes a failing scenario. [`Bug`] lists seeded defects that the
    //! simulator must find.
    //!
    //! None of this is part of the `levelhead` program.

    pub use driver_sim::{
        Broken, Bug, Group, INVARIANTS, Input, Invariant, Outcome, Scenario, ScenarioError, Timed,
        generate, run, shrink,
    };

    #[doc(hidden)]
    pub use crate::compat::sim::*;
}

pub mod view {
    //! The data types shared by the console, the CLI and the control API.
    //!
    //! They are plain data with stable JSON names. Free text in them is already redacted.

    pub use driver_protocol::released::{
        AcceptedView, Change, Difference, Edit, ExplainView, FileView, FleetEdit, NodeView,
        OutstandingView, PlanView, ProviderView, Refusal, RunDelta, RunView, WatchLine, diff,
    };
    pub use driver_protocol::{
        Basis, BlockerView, BoundView, BundleView, ChangeKind, ChangeView, CheckpointView,
        CostView, DeferredView, DemandView, Dollars, DomainView, DriftView, DriverView, Drivers,
        EventView, EventsView, ExecRequest, FactValue, FactView, GroupCostView, GroupUsage,
        GroupView, HealthView, HoldView, HostAction, HostPlacement, HostView, ImageView,
        ImagesView, ImpactView, LimitsView, LogBatch, LogLine, LogNotice, LogNoticeKind, LogOrigin,
        LogQuery, LogRun, MaintenanceView, Member, Moment, NodeUsage, OperationStepView,
        OperationView, OrphanDetails, OrphanView, OrphansView, OutputView, OutsideWindow,
        OwnerView, PassView, PastView, PlanCostView, PlanGroupView, PrunedView, ReadyView,
        RecoveryOperationView, RecoveryStepView, RecoveryVerb, RecoveryView, RefusalKind,
        ReleaseView, ResourceChangeView, ResourceView, RestartBudgetView, RunState,
        ServiceNodesView, ShownOperationView, StepView, SurgeView, TraceExportView, TraceStepView,
        TraceView, UnreadOperationView, UpdateView, UsageView, VIEW_SCHEMA, WaitsForView,
        WindowView,
    };

    #[doc(hidden)]
    pub use crate::compat::view::*;
}
