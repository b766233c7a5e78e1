//! The record of one slot: its current attempt, and the second attempt during an update.

use crate::{
    desired::{GroupKind, HookPoint, LogicalNodeSpec, NodeSpec, Policy, compact_serde, revision},
    effect::{
        ActionKind, CommandKind, NodeRequest,
        lease::{Endpoint, LeaseFacts, ProviderMetadata},
    },
    hold::{Hold, HoldCode},
    id::{
        AttemptId, AttemptOrdinal, Fence, Generation, LogicalNodeId, RevisionDigest, SessionId,
        Uuid,
    },
    record::{
        agent::AgentFacts,
        deletion::Deletion,
        effects::{Ambiguity, Backoff, Pending, Retry},
        facts::{MemberFacts, SessionFacts},
        health::Health,
        hooks::{HookFacts, HookMark},
        options::NodeOptions,
        outage::Outage,
        placing::Placing,
        retries::Retries,
        stage::{FailureFacts, NodeStage, Remains},
    },
    redact::Redacted,
    time::Timestamp,
};
use alloc::{boxed::Box, sync::Arc, vec::Vec};
use serde::{Deserialize, Serialize};

/// Selects one of a slot's two attempts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum AttemptSide {
    /// The current attempt.
    Present,
    /// The second attempt.
    Second,
}

/// A slot's second attempt: a candidate that is starting, or a replaced attempt being deleted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SurgeAttempt {
    /// The record of the attempt.
    pub record: NodeRecord,
    /// When an inspection last showed the workload running. Promotion needs a recent one.
    pub seen: Option<Timestamp>,
    /// When to inspect again, if the last inspection was inconclusive.
    pub look_at: Option<Timestamp>,
}

impl SurgeAttempt {
    /// Wraps an attempt that has not been inspected yet.
    pub const fn new(record: NodeRecord) -> Self {
        Self { record, seen: None, look_at: None }
    }
}

/// The observed state of one slot.
///
/// The fields are in memory order. Those that a pass over a steady fleet reads share one cache
/// line. Rarely set fields are boxed, and rarely read ones come last.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[repr(C)]
pub struct NodeRecord {
    /// How the node is managed. It follows changes to the group's policy.
    #[serde(with = "compact_serde")]
    pub policy: Arc<Policy>,
    /// Whether the record needs no action. Derived, so not stored.
    #[serde(skip)]
    #[doc(hidden)]
    pub settled: bool,
    /// Whether this revision served here until it was stopped or lost, making it a rollback target.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub served: bool,
    /// The group counters that include this record, one bit each. Derived, so not stored.
    #[serde(skip)]
    #[doc(hidden)]
    pub counted: u32,
    /// The digest of `spec`.
    pub revision: RevisionDigest,
    /// The slot.
    pub slot: LogicalNodeId,
    /// The current attempt.
    pub attempt: AttemptId,
    /// The generation in which the slot got its record. It is part of each attempt's id.
    #[serde(default)]
    pub born: Generation,
    /// The spec that this attempt implements.
    #[serde(with = "compact_serde")]
    pub spec: Arc<NodeSpec>,
    /// The version of `revision`. A digest of another version is recomputed from `spec`.
    #[serde(default = "revision::first_version", skip_serializing_if = "revision::is_first")]
    pub revision_version: u32,
    /// The slot's restart count when the workload was last due to start.
    #[serde(default, skip_serializing_if = "compact_serde::is_default")]
    pub round: u32,
    /// The lifecycle stage.
    pub stage: NodeStage,
    /// When the attempt entered the stage.
    pub since: Timestamp,
    /// The number that the next bootstrap session gets.
    pub next_session: SessionId,
    /// The effect in flight, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pending: Option<Pending>,
    /// The effect whose outcome is unknown, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ambiguity: Option<Box<Ambiguity>>,
    /// The effect to retry, if one failed without failing the attempt.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retry: Option<Box<Retry>>,
    /// The deletion in progress, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deletion: Option<Deletion>,
    /// The hold, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hold: Option<Box<Hold>>,
    /// The slot's restart backoff.
    #[serde(default, skip_serializing_if = "compact_serde::is_default")]
    pub backoff: Backoff,
    /// Since when complete listings have lacked the lease, if the last one did.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub missing_since: Option<Timestamp>,
    /// When a listing first reported an exit that was distrusted because too many were reported at
    /// once.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub suspect_since: Option<Timestamp>,
    /// The slot's second attempt during an update. It never has a second attempt of its own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub second: Option<Box<SurgeAttempt>>,
    /// The probe results of the workload, if there are any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub health: Option<Box<Health>>,
    /// The agent that joined for the workload, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub agent: Option<Box<AgentFacts>>,
    /// The workload's last lines of output, fetched shortly before its join deadline.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub said: Option<Box<Redacted>>,
    /// The record's time in the timer queue. Derived, so not stored.
    #[serde(skip)]
    #[doc(hidden)]
    pub due: Option<Timestamp>,
    /// The highest ordinal of a second attempt that is gone, so that no ordinal is reused.
    #[serde(default, skip_serializing_if = "compact_serde::is_default")]
    pub spent: AttemptOrdinal,
    /// The fence under which the slot first requested a lease. No lease known to this journal is
    /// older.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub begun: Option<Fence>,
    /// The progress of this attempt's hooks.
    #[serde(default, skip_serializing_if = "HookFacts::is_empty")]
    pub hooks: HookFacts,
    /// The times of the slot's recent liveness restarts, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub revived: Vec<Timestamp>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[doc(hidden)]
    pub retries: Option<Box<Retries>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) placing: Option<Box<Placing>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[doc(hidden)]
    pub outage: Option<Box<Outage>>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[doc(hidden)]
    pub left_behind: Vec<Self>,
    #[serde(default, skip_serializing_if = "compact_serde::is_default")]
    #[doc(hidden)]
    pub restarts: u32,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[doc(hidden)]
    pub job: Option<Box<super::job::JobFacts>>,
    /// The options of its provider that this attempt was created and last started with.
    #[serde(default, skip_serializing_if = "compact_serde::is_default")]
    #[doc(hidden)]
    pub options: NodeOptions,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[doc(hidden)]
    pub checks: Option<Box<super::proof::Checks>>,
}

impl NodeRecord {
    /// Creates the record of a new attempt.
    pub fn fresh(spec: LogicalNodeSpec, backoff: Backoff, now: Timestamp) -> Self {
        Self {
            slot: spec.slot,
            attempt: spec.attempt,
            born: spec.born,
            spec: spec.spec,
            policy: spec.policy,
            revision: spec.revision,
            revision_version: revision::VERSION,
            round: spec.round,
            stage: NodeStage::New,
            since: now,
            next_session: SessionId::new(1),
            pending: None,
            ambiguity: None,
            retry: None,
            deletion: None,
            hold: None,
            backoff,
            missing_since: None,
            suspect_since: None,
            second: None,
            spent: AttemptOrdinal::new(0),
            begun: None,
            hooks: HookFacts::default(),
            health: None,
            agent: None,
            said: None,
            revived: Vec::new(),
            retries: None,
            placing: None,
            outage: None,
            left_behind: Vec::new(),
            restarts: 0,
            job: None,
            options: NodeOptions::default(),
            checks: None,
            due: None,
            settled: false,
            counted: 0,
            served: false,
        }
    }

    /// The spec that this attempt implements.
    pub fn desired(&self) -> LogicalNodeSpec {
        LogicalNodeSpec {
            slot: self.slot.clone(),
            attempt: self.attempt,
            born: self.born,
            spec: Arc::clone(&self.spec),
            policy: Arc::clone(&self.policy),
            revision: self.revision,
            round: self.round,
        }
    }

    /// The lease, while the attempt owns one.
    pub const fn lease(&self) -> Option<&LeaseFacts> {
        self.stage.lease()
    }

    /// Where the node is reached, once that is known.
    pub const fn connection(&self) -> Option<&Endpoint> {
        self.stage.endpoint()
    }

    /// The bootstrap session, while it is open.
    pub const fn bootstrap(&self) -> Option<&SessionFacts> {
        let (NodeStage::BootstrapRunning { session, .. }
        | NodeStage::SwactorJoined { session, .. }
        | NodeStage::Failed { remains: Remains::Session { session, .. }, .. }) = &self.stage
        else {
            return None;
        };
        Some(session)
    }

    /// The workload that has joined, once its session is closed.
    pub const fn swactor(&self) -> Option<&MemberFacts> {
        let (NodeStage::HandedOff { member, .. } | NodeStage::Dormant { member, .. }) = &self.stage
        else {
            return None;
        };
        Some(member)
    }

    /// Why the attempt failed, if it did.
    pub fn failed_reason(&self) -> Option<&str> {
        self.failure_facts().map(|failure| failure.message.as_str())
    }

    /// When the attempt failed, if it did.
    pub fn failed_at(&self) -> Option<Timestamp> {
        self.failure_facts().map(|failure| failure.at)
    }

    const fn failure_facts(&self) -> Option<&FailureFacts> {
        let (NodeStage::Failed { failure, .. }
        | NodeStage::Destroyed { failure: Some(failure), .. }) = &self.stage
        else {
            return None;
        };
        Some(failure)
    }

    /// When the attempt was destroyed, if it was.
    pub const fn destroyed_at(&self) -> Option<Timestamp> {
        if let NodeStage::Destroyed { at, .. } = self.stage { Some(at) } else { None }
    }

    /// The workload's process ID on the node's machine, if the provider reports one.
    #[doc(hidden)]
    pub fn pid(&self) -> Option<u32> {
        // The ID of a process that has exited may belong to another one by now.
        self.running_since()?;
        self.stage.workload()?.get("pid")?.parse().ok()
    }

    /// Whether the record is stable and needs no action.
    #[doc(hidden)]
    pub fn is_settled(&self) -> bool {
        let stable = match self.stage {
            NodeStage::Dormant { completed, .. } => completed.is_none() || self.may_complete(),
            NodeStage::New
            | NodeStage::LeaseRequested
            | NodeStage::LeaseCreated { .. }
            | NodeStage::EndpointKnown { .. }
            | NodeStage::BootstrapRunning { .. }
            | NodeStage::SwactorJoined { .. }
            | NodeStage::HandedOff { .. }
            | NodeStage::Failed { .. }
            | NodeStage::Destroyed { .. } => false,
        };
        stable
            && self.deletion.is_none()
            && self.pending.is_none()
            && self.ambiguity.is_none()
            && self.hold.is_none()
            && self.second.is_none()
            && !self.is_unready()
            && !self.is_cut_off()
            && !self.has_run_pre_stop()
            && self.gives_up().is_none()
            && self.job.is_none()
    }

    /// The current attempt, then the second one if there is one.
    pub fn attempts(&self) -> impl Iterator<Item = &Self> {
        core::iter::once(self).chain(self.second.as_deref().map(|second| &second.record))
    }

    /// The attempt on `side`, if there is one.
    pub fn side(&self, side: AttemptSide) -> Option<&Self> {
        match side {
            AttemptSide::Present => Some(self),
            AttemptSide::Second => self.second.as_deref().map(|second| &second.record),
        }
    }

    /// The slot's attempt with this id, if there is one.
    pub fn of_attempt(&self, attempt: AttemptId) -> Option<&Self> {
        self.attempts().find(|one| one.attempt == attempt)
    }

    /// Describes the attempt to a provider. `run` is the UUID of the run.
    #[inline]
    pub fn request(&self, run: Uuid) -> NodeRequest {
        let Self { slot, attempt, revision, spec, .. } = self;
        let (slot, spec) = (slot.clone(), Arc::clone(spec));
        NodeRequest { run, slot, attempt: *attempt, revision: *revision, spec }
    }

    /// The ordinal of the slot's next attempt.
    #[inline]
    pub fn next_ordinal(&self) -> AttemptOrdinal {
        let used = self.attempts().map(|one| one.attempt.ordinal).max();
        used.unwrap_or(self.spent).max(self.spent).next()
    }

    /// Whether the node has joined, passes any readiness probe, and is neither being deleted nor
    /// unreachable.
    #[inline]
    pub fn is_ready(&self) -> bool {
        self.stage.is_ready() && self.deletion.is_none() && !self.is_unready() && !self.is_cut_off()
    }

    /// Whether an effect is in flight or of unknown outcome.
    pub const fn is_open(&self) -> bool {
        self.pending.is_some() || self.ambiguity.is_some()
    }

    /// Whether the workload is running or has completed.
    pub const fn is_started(&self) -> bool {
        let failed = matches!(self.stage, NodeStage::Failed { .. });
        let started = self.stage.has_workload() || self.stage.is_completed();
        started && !failed && self.deletion.is_none()
    }

    /// Whether the workload exited successfully, and is not to be restarted.
    pub const fn is_completed(&self) -> bool {
        self.stage.is_completed() && self.deletion.is_none()
    }

    /// Whether an exit with status 0 completes the node.
    #[doc(hidden)]
    #[inline]
    pub fn may_complete(&self) -> bool {
        self.spec.may_complete(&self.policy)
    }

    /// Whether this is a job whose workload is ready and has not exited.
    #[inline]
    pub fn is_working(&self) -> bool {
        self.policy.kind == GroupKind::Job && self.is_ready() && !self.is_completed()
    }

    /// Whether a workload may be running, because one was started or may have been.
    #[inline]
    pub fn may_run(&self) -> bool {
        self.stage.has_workload() || self.is_under_way(CommandKind::StartBootstrap)
    }

    /// The effect that is in flight or of unknown outcome, if any.
    #[inline]
    pub fn under_way(&self) -> Option<ActionKind> {
        let pending = self.pending.as_ref().map(|pending| pending.command);
        pending.or_else(|| self.ambiguity.as_ref().map(|open| open.command))
    }

    /// Whether an effect of this kind is in flight or of unknown outcome.
    pub fn is_under_way(&self, kind: impl Into<ActionKind>) -> bool {
        let kind = kind.into();
        self.pending.as_ref().is_some_and(|pending| pending.command == kind)
            || self.ambiguity.as_ref().is_some_and(|open| open.command == kind)
    }

    /// Whether the workload is being stopped, so that its exit or a failing probe is not a failure.
    #[inline]
    pub fn is_stopping(&self) -> bool {
        self.has_run_pre_stop()
            || self.is_under_way(ActionKind::Hook(HookPoint::PreStop))
            || self.is_under_way(CommandKind::CancelBootstrap)
    }

    /// Whether an exit of the workload would be unexpected, because nothing is stopping it.
    #[inline]
    pub fn ends_by_itself(&self) -> bool {
        self.deletion.is_none() && !self.is_stopping()
    }

    /// The workload that an agent's exit report in `session` refers to.
    ///
    /// Returns `None` if the report should be ignored, because the session is over or the workload
    /// is being stopped.
    pub fn exited_workload(&self, session: SessionId) -> Option<&ProviderMetadata> {
        let counts = self.stage.session() == Some(session) && self.ends_by_itself();
        self.stage.workload().filter(|_| counts)
    }

    /// Whether the pre-stop hook of the current workload has completed or was skipped.
    #[doc(hidden)]
    #[inline]
    pub fn has_run_pre_stop(&self) -> bool {
        self.hook_mark(HookPoint::PreStop).is_some_and(|mark| self.hooks.passed == Some(mark))
    }

    /// The run of the hook at `point` that belongs to the current stage, if there can be one.
    pub fn hook_mark(&self, point: HookPoint) -> Option<HookMark> {
        let session = match point {
            HookPoint::PreStart => Some(self.next_session),
            HookPoint::PostStart | HookPoint::PreStop => self.stage.session(),
            HookPoint::PostStop => self.hooks.stopped,
        };
        session.map(|session| HookMark { session, point })
    }

    /// Whether the attempt is neither failed, being deleted, nor destroyed.
    pub const fn is_live(&self) -> bool {
        let failed = matches!(self.stage, NodeStage::Failed { .. });
        self.deletion.is_none() && !failed && !self.is_destroyed()
    }

    /// Whether the attempt is destroyed.
    pub const fn is_destroyed(&self) -> bool {
        matches!(self.stage, NodeStage::Destroyed { .. })
    }

    /// Whether the attempt is held because it failed too often, or in a way that a retry cannot
    /// fix.
    pub fn is_stuck(&self) -> bool {
        let code = self.hold.as_ref().map(|hold| hold.code);
        matches!(code, Some(HoldCode::CrashLoop | HoldCode::Refused))
    }

    /// Whether the attempt may own a lease.
    #[inline]
    pub fn may_own(&self) -> bool {
        (self.stage.lease().is_some() && !self.is_released())
            || matches!(self.stage, NodeStage::LeaseRequested)
            || self.ambiguity.as_ref().is_some_and(|a| a.command == CommandKind::CreateLease)
    }
}
