//! Keeps a fleet of nodes at a declared shape. This crate decides; it has no I/O, no clock and no
//! waiting.
//!
//! <!--
//!
//! May depend on: `reconciler-data`, `reconciler-effect`, `reconciler-fixture`, `reconciler-job`,
//! `reconciler-manager`, `reconciler-model`, `reconciler-placement`, `reconciler-plan`,
//! `reconciler-problem`, `reconciler-release`, `reconciler-rules`, `reconciler-spec`, `reconciler-state`,
//! `reconciler-value`.
//!
//! -->
//!
//! [`ClusterManager`] runs a whole fleet. Give it a shape and the time, perform its requests, and report
//! their results. This program grows a fleet, changes its image, shrinks it and ends with none. In each
//! step it is interrupted, and loses a machine. It is `examples/converge.rs`, and also needs `serde_json`.
//!
//! ```
#![cfg_attr(doc, doc = include_str!("../examples/converge.rs"))]
//! ```
//!
//! [`Task`](manager::Task) says what a real provider must do for each request, and [`ClusterManager`] when
//! to save. With the feature `std`, you can pass a `SystemTime` as the time. For a journal, probes, volumes
//! and ready-made providers, use the `driver` crate.
//!
//! # The parts
//!
//! The manager and the driver are both loops around one pure function:
//!
//! ```text
//! desired ---> reconcile ---> effect ---> provider
//!                  ^                          |
//!                  |                          v
//!              observed <----- fold <------ fact
//! ```
//!
//! 1. A [`ClusterShape`](desired::ClusterShape) is the **desired** state: groups of identical
//!    nodes. Each node fills a *slot* such as `web-0`, and each try at filling it is an *attempt*.
//! 2. A [`ClusterState`](observed::ClusterState) is the **observed** state: one record per slot.
//! 3. [`decide`](reconcile::decide) compares the two and returns at most one step per attempt, and
//!    a [`Wait`](reconcile::Wait) for each that cannot proceed. One call is a *pass*. It is
//!    level-triggered: the result depends on the two states and the time,
//!    never on the event that prompted the pass.
//! 4. A step is either a change to a record or an **effect**: a
//!    [command](effect::NodeManagerCommand) or hook that the caller sends to a provider.
//! 5. Each decision, result and observation becomes a [`Fact`](fold::Fact), which
//!    [`ClusterState::fold`](observed::ClusterState::fold) applies to the observed state. The next
//!    pass then takes the next step, until the fleet has converged.
//!
//! Time is always an argument called `now`, so the same inputs always give the same plan.
//!
//! ```
//! # use reconciler_core::{desired::*, observed::ClusterState, reconcile::*, time::Timestamp};
//! fn pass(observed: &ClusterState, desired: &ClusterShape, now: Timestamp) -> ReconcilePlan {
//!     reconcile(observed, desired, now)
//! }
//! ```
//!
//! The two states have different types, so swapping them does not compile:
//!
//! ```compile_fail,E0308
//! # use reconciler_core::{desired::*, observed::ClusterState, reconcile::*, time::Timestamp};
//! fn pass(observed: &ClusterState, desired: &ClusterShape, now: Timestamp) -> ReconcilePlan {
//!     reconcile(desired, observed, now)
//! }
//! ```
//!
//! # Where to go next
//!
//! - [`NodeManager`](node_manager::NodeManager) is the manager's loop for a single node.
//! - [`run`] makes the decisions about a whole run, such as expiry and orphan cleanup.
//! - [`plan`] predicts the steps of a change, and [`drift`] lists the current differences.
//! - [`hold`] lists the reasons for which a node or group waits for an operator.
//! - [`checkpoint`], [`saga`] and [`ownership`] hold the rules for crash recovery and rollback.
//!
//! The journal, the providers and the event loop are in the `checkpoint`, `executor` and `driver`
//! crates. This one is a facade over the internal crates in its folder.
#![no_std]

#[doc(hidden)]
pub use reconciler_data::{backup, data_task, volume_move};
#[doc(inline)]
pub use reconciler_effect::{checkpoint, durable, resource};
#[cfg(feature = "fixture")]
#[doc(inline)]
pub use reconciler_fixture::fixture;
#[doc(hidden)]
pub use reconciler_job as job;
#[doc(inline)]
pub use reconciler_manager::{manager, manager::ClusterManager, node_manager};
#[doc(hidden)]
pub use reconciler_model::leadership;
#[doc(inline)]
pub use reconciler_model::{image, ownership};
#[doc(hidden)]
pub use reconciler_placement::expulsion;
#[doc(inline)]
pub use reconciler_plan::{drift, orphan, plan, run};
#[doc(hidden)]
pub use reconciler_problem as problem;
#[doc(hidden)]
pub use reconciler_release as release;
#[doc(inline)]
pub use reconciler_rules::cost;
#[doc(hidden)]
pub use reconciler_rules::standing_order;
#[doc(hidden)]
pub use reconciler_state::certificate;
#[doc(hidden)]
pub use reconciler_state::run_record;
#[doc(inline)]
pub use reconciler_state::saga;
#[doc(inline)]
pub use reconciler_value::{canonical, limits, time};
#[doc(hidden)]
pub use reconciler_value::{hazard, util::tree};

// These modules list their items, because the internal crates share further ones with each other.

pub mod desired {
    //! Desired state: the declared shape, its groups, and their specs and policies.

    pub use reconciler_rules::maintenance::{Opening, Schedule};
    #[doc(hidden)]
    pub use reconciler_spec::desired::{
        Acme, Autoscale, Deed, HttpOptions, HttpRoute, Ingress, NativeIngress, Notify, NotifyEvent,
        Percent, Power, ScaleLimit, Scaling, Tls, VolumeMove, Webhook,
    };
    pub use reconciler_spec::desired::{
        Amount, AppliedInputs, ApplyOptions, Backup, BackupFile, BootSpec, Budget, Claim,
        ClusterShape, ContainerMount, ContainerSettings, Cron, DeclaredGroup, DefaultsByProvider,
        DeferredFile, Demand, DesiredNodeShape, DesiredRunState, Disruption, Disruptions, DnsSpec,
        EffectLimits, Entrypoint, ExpiredGroup, Expiry, ExpiryCause, Firings, GateCondition,
        GateError, Gates, GroupKind, GroupSettings, GuardedAction, Guardrail, HealthCheck, Hook,
        HookPoint, Hooks, JobSchedule, JoinMode, Labels, LivenessBudget, Location, LogicalNodeSpec,
        Maintenance, Migration, Migrations, MountSource, NetworkAttachment, NetworkSpec,
        NodeSettings, NodeSpec, OnFailure, Origin, Overlap, Placement, PlacementRules, Policy,
        Pool, PortSpec, PortSpecError, Probe, ProbeCheck, ProbeKind, ProbeOptions, Probes,
        ProviderDefaults, Reclaim, ResourceSpec, Resources, RestartBudget, RestartPolicy,
        Retention, RetentionLimit, RunEnd, RunNodeGroupSpec, RunOutcome, RunSettings, Scheduled,
        ScheduledRun, SecretRef, SecretRefError, ServiceSpec, ShapeError, Site, SiteMark,
        StopSignal, StopTarget, Timeouts, UpdateMode, UpdatePolicy, UpdateWatch, VerifyCommand,
        VolumeAccess, VolumeMount, VolumeSpec, Window, expand_node_group, find_cycle,
        is_variable_name,
    };

    pub mod revision {
        //! The version of the revision digest.

        pub use reconciler_spec::desired::revision::VERSION;
    }
}

pub mod effect {
    //! Commands sent to a provider, and their results.

    pub use reconciler_effect::effect::{
        Action, ActionKind, Certainty, CommandKind, EffectFailure, EffectOutcome, EffectReport,
        EffectResult, ExitStatus, FailureClass, FailureKind, HandleFacts, HookRun, HookSight,
        HookState, Inspection, Intent, LeaseRevision, Listing, NoRevision, NodeManagerCommand,
        NodeRequest, OwnedLease, Site, UnknownFailure, WorkloadState, idempotency_key,
    };
    #[doc(hidden)]
    pub use reconciler_effect::effect::{Look, MadeOf};
}

pub mod fold {
    //! The fold applies facts to the observed state. Nothing else writes that state.
    //!
    //! A fact about an earlier attempt, an earlier step or a closed session changes nothing, and its
    //! [`Verdict`] says so. The fold also collects a [`Settlement`] for each step that ends and an
    //! [`Event`] for everything worth reporting.

    pub use reconciler_state::fold::{
        About, Event, EventKind, Fact, Returned, RolloutChange, Settlement, StepEnd, Transition,
        Verdict,
    };
    #[doc(hidden)]
    pub use reconciler_state::fold::{Note, NoteKind};
}

pub mod hold {
    //! Holds: a hold stops a slot or group until an operator or an observation resolves its cause.

    pub use reconciler_value::hold::{Hold, HoldCode};
}

pub mod id {
    //! Identifiers.

    pub use reconciler_value::id::{
        AgentSeal, AttemptId, AttemptOrdinal, Fence, Generation, GroupId, IdError, IdempotencyKey,
        LogicalNodeId, OperationId, PassNumber, PlanHash, PlanSerial, ProviderName, ResourceId,
        ResourceKind, ResourceName, RevisionDigest, RunName, SessionId, StepId, Uuid,
    };
}

pub mod observed {
    //! Observed state: a record for each slot, and the groups and providers that they belong to.

    pub use reconciler_state::observed::{
        About, Admission, AgentFacts, AgentNews, Ambiguity, AttemptSide, Backoff, ClusterState,
        DeadlinePause, DeleteReason, Deletion, Endpoint, Event, EventKind, Failing, FailureFacts,
        Fleet, Freeze, GroupState, Health, HookFacts, HookMark, Hooked, LeaseFacts, LeaseId,
        MemberFacts, NodeRecord, NodeStage, Outage, Pending, Prices, Prior, ProbeAnswer,
        ProbeStatus, ProbeVerdict, ProviderMetadata, ProviderState, Remains, Retry,
        RollbackUnavailable, Rollout, SessionFacts, SessionStage, Settlement, Shared, Slots,
        StageName, StepEnd, SurgeAttempt, next_due,
    };
    #[doc(hidden)]
    pub use reconciler_state::observed::{
        DeviceMemory, GpuMemory, GpuSurvey, GpuSurveys, Handle, LoadReading, NoWayBack,
        NodeOptions, NodeOptionsTable, Note, NoteKind, Respite, Second, Side, Trial, Unconfirmed,
        answers, conditions, gateways, pages,
    };
}

pub mod placement {
    //! Chooses the provider and the site of each new attempt.
    //!
    //! The choice is a pure function of the shape and the observed state. It is stored in the attempt's
    //! spec, so it is in the journal before the pass that creates the lease. The dry run of a plan makes
    //! the same choices, and [`Forecast`] reports them.
    //!
    //! A location is a candidate if its provider is in the group's list. Candidates are rejected for
    //! their labels, their state and their capacity, or because the slot's data is elsewhere. The best
    //! of the others is the one that spreads the group most evenly, then the one of the earliest
    //! provider, then the emptiest. A machine with free GPUs comes before one on which the node would
    //! have to wait for them.

    #[doc(hidden)]
    pub use reconciler_placement::loss;
    pub use reconciler_placement::{
        Forecast, Unplaced, has_data, has_slot_data, misplaced, remember_data,
    };
}

pub mod reconcile {
    //! The reconciler: compares observed with desired state and decides at most one step per attempt.
    //!
    //! It is pure and level-triggered: the same state, shape and time give the same plan, whatever
    //! triggered the pass. [`decide`] decides every slot. [`decide_some`] decides only the given
    //! slots, and a property test checks that the two agree. Both return a [`Pass`]: the steps, and a
    //! typed [`Wait`] for each node that waits for something outside itself. [`reconcile`] and
    //! [`reconcile_some`] return only the steps.

    pub use reconciler_rules::reconcile::{
        Blocker, ConvergenceStatus, Decision, Explanation, HostNeed, HostWait, Known, Lack,
        MigrationObstacle, MoneyWait, Outlook, Outstanding, OutstandingResource, Parked, Parking,
        Pass, PlaceWait, Reason, ReconcilePlan, RolloutChange, Rule, Shutdown, Start, Wait,
        WaitCode, Waits, WaitsFor, Why, check_migration, completes_canary, connection_wait, decide,
        decide_some, explain, group_converged, held_back, is_migrated, is_unproven, lacks,
        nodes_converged, outlook, ready_on, reconcile, reconcile_node, reconcile_some,
        resource_demand, resource_outlook, resource_steps, serving, standing,
    };
    #[doc(hidden)]
    pub use reconciler_rules::reconcile::{
        ErrorComparison, ErrorVerdict, MAX_ERRORS, awaits_assets, backends, judging,
        only_with_assets, serving_without_ssh,
    };
    #[doc(hidden)]
    pub use reconciler_rules::reconcile::{Rung, Standing, held_dependency};
}

pub mod redact {
    //! Sanitises free text before it is stored or shown.
    //!
    //! A [`Redacted`] can only be created here. Control characters and direction marks are removed, the
    //! values of secret keys and the credentials in headers and URLs are replaced, and the length is
    //! bounded. Redaction is idempotent, so stored text reads back unchanged.
    //!
    //! Known secret values must be removed earlier, by the caller that resolved them.

    #[doc(hidden)]
    pub use reconciler_value::redact::LINE_BREAK;
    pub use reconciler_value::redact::{
        MARK, Redacted, arguments, ends_as_secret, excerpt, is_secret_key, output_line, shows,
        without_brackets,
    };
}

pub mod supply {
    //! Supply-chain checks: the policy for images, and the judgement of evidence against it.
    //!
    //! The caller collects the [`Evidence`], and has already verified its signatures. This module
    //! decides whether that evidence is about the right image and is enough.

    pub use reconciler_rules::supply::{
        awaits_restart, groups_to_verify, replacing_groups, restarting_groups,
    };
    pub use reconciler_spec::supply::{
        Claim, Evidence, Exception, Finding, Identity, ImageVerdict, SbomFormat, Scan, Severity,
        SignedBy, Statement, Supply, VulnerabilityLimit,
    };
}

#[doc(hidden)]
pub use reconciler_model::gateways;
