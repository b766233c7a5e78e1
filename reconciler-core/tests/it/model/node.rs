//! The model's predicates and rules for a single attempt.
//!
//! They read the record's fields directly and use none of the reconciler's own predicates.

use reconciler_core::{
    desired::{GroupKind, HookPoint, JoinMode, Location, ProbeKind},
    effect::{ActionKind, CommandKind, FailureClass},
    hold::HoldCode,
    id::SessionId,
    observed::{
        DeleteReason, HookMark, NodeRecord, NodeStage, ProbeStatus, ProbeVerdict, Remains,
        SessionStage, StageName,
    },
    reconcile::{HostNeed, Reason, Rule},
    redact::Redacted,
    time::Timestamp,
};

/// The model's decision for an attempt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Answer {
    pub(super) why: Reason,
    /// False if the attempt waits or is steady.
    pub(super) acts: bool,
    /// The thing outside the node that it waits for.
    pub(super) cause: Option<Cause>,
    /// The location that a new attempt gets.
    pub(super) place: Option<Location>,
}

/// A wait for something outside a node, without its text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Cause {
    /// An unreachable host, with the start of its outage.
    Host(HostNeed, String, Timestamp),
    NoPlace,
    Crowded(Location),
    RestartBudget,
    TotalReached,
    NoPrice,
    HourlyLimit,
    SupplyCheck,
    /// A job whose provider had no capacity.
    NoOffer,
}

impl Answer {
    pub(super) fn at(self, place: Option<Location>) -> Self {
        Self { place, ..self }
    }
}

/// The rule of every [`Cause`].
pub(super) fn outside() -> Rule {
    Rule::Retry { tries: 0, message: Redacted::default() }
}

pub(super) fn awaits(cause: Cause, until: Option<Timestamp>) -> Answer {
    Answer { cause: Some(cause), ..wait(outside(), until) }
}

pub(super) fn act(rule: Rule) -> Answer {
    Answer { why: Reason { rung: rule, until: None }, acts: true, cause: None, place: None }
}

pub(super) fn step(kind: impl Into<ActionKind>) -> Answer {
    act(Rule::Step(kind.into()))
}

pub(super) fn wait(rule: Rule, until: Option<Timestamp>) -> Answer {
    Answer { why: Reason { rung: rule, until }, acts: false, cause: None, place: None }
}

pub(super) fn is_in(record: &NodeRecord, stages: &[StageName]) -> bool {
    stages.contains(&record.stage.name())
}

pub(super) fn is_deleting(record: &NodeRecord) -> bool {
    record.deletion.is_some()
}

pub(super) fn has_ended_well(record: &NodeRecord) -> bool {
    matches!(record.stage, NodeStage::Dormant { completed: Some(_), .. })
}

pub(super) fn has_lease(record: &NodeRecord) -> bool {
    if let NodeStage::Failed { remains, .. } = &record.stage {
        return !matches!(remains, Remains::Nothing);
    }
    !is_in(record, &[StageName::New, StageName::LeaseRequested, StageName::Destroyed])
}

fn left_session(record: &NodeRecord) -> bool {
    matches!(record.stage, NodeStage::Failed { remains: Remains::Session { .. }, .. })
}

/// Whether a workload was started and is not known to have exited.
pub(super) fn has_workload(record: &NodeRecord) -> bool {
    session(record).is_some() || left_session(record)
}

fn session(record: &NodeRecord) -> Option<SessionId> {
    if let NodeStage::BootstrapRunning { session, .. } | NodeStage::SwactorJoined { session, .. } =
        &record.stage
    {
        return Some(session.id);
    }
    let (NodeStage::HandedOff { member, .. } | NodeStage::Dormant { member, completed: None, .. }) =
        &record.stage
    else {
        return None;
    };
    Some(member.session)
}

/// Whether a `kind` effect is in flight or has an unknown outcome.
pub(super) fn is_under_way(record: &NodeRecord, kind: impl Into<ActionKind>) -> bool {
    let pending = record.pending.as_ref().map(|pending| pending.command);
    let open = record.ambiguity.as_ref().map(|open| open.command);
    [pending, open].contains(&Some(kind.into()))
}

pub(super) fn may_run(record: &NodeRecord) -> bool {
    has_workload(record) || is_under_way(record, CommandKind::StartBootstrap)
}

pub(super) fn may_own(record: &NodeRecord) -> bool {
    let unknown = record.ambiguity.as_ref().map(|open| open.command);
    has_lease(record)
        || is_in(record, &[StageName::LeaseRequested])
        || unknown == Some(CommandKind::CreateLease.into())
}

pub(super) fn is_destroyed(record: &NodeRecord) -> bool {
    is_in(record, &[StageName::Destroyed])
}

/// Whether the attempt can still become ready.
pub(super) fn is_live(record: &NodeRecord) -> bool {
    !is_deleting(record) && !is_in(record, &[StageName::Failed, StageName::Destroyed])
}

pub(super) fn probe_status(record: &NodeRecord, kind: ProbeKind) -> ProbeStatus {
    let health = record.health.as_deref().filter(|h| session(record) == Some(h.session));
    health.map_or_else(ProbeStatus::default, |health| match kind {
        ProbeKind::Startup => health.startup.clone(),
        ProbeKind::Liveness => health.liveness.clone(),
        ProbeKind::Readiness => health.readiness.clone(),
    })
}

pub(super) fn is_probed(record: &NodeRecord, kind: ProbeKind) -> bool {
    let probes = &record.policy.probes;
    match kind {
        ProbeKind::Startup => probes.startup.is_some(),
        ProbeKind::Liveness => probes.liveness.is_some(),
        ProbeKind::Readiness => probes.readiness.is_some(),
    }
}

fn lacks(record: &NodeRecord, kind: ProbeKind) -> bool {
    is_probed(record, kind) && probe_status(record, kind).verdict != ProbeVerdict::Passing
}

pub(super) fn has_joined(record: &NodeRecord) -> bool {
    is_in(record, &[StageName::HandedOff, StageName::Dormant])
}

fn is_unready(record: &NodeRecord) -> bool {
    has_joined(record) && !has_ended_well(record) && lacks(record, ProbeKind::Readiness)
}

pub(super) fn serves(record: &NodeRecord) -> bool {
    has_joined(record) && !is_deleting(record) && !is_unready(record) && !is_cut_off(record)
}

/// Whether the attempt needs its host, and that is unreachable.
pub(super) fn is_cut_off(record: &NodeRecord) -> bool {
    record.outage().is_some() && !has_ended_well(record)
}

/// Whether the workload was running when its host became unreachable.
pub(super) fn runs_unseen(record: &NodeRecord) -> bool {
    is_cut_off(record) && is_live(record) && has_workload(record)
}

pub(super) fn is_open(record: &NodeRecord) -> bool {
    record.pending.is_some() || record.ambiguity.is_some()
}

/// Whether the running workload's pre-stop hook has finished.
pub(super) fn pre_stop_has_run(record: &NodeRecord) -> bool {
    let passed = record.hooks.passed.filter(|mark| mark.point == HookPoint::PreStop);
    passed.is_some_and(|mark| Some(mark.session) == session(record))
}

pub(super) fn is_on_trial(record: &NodeRecord) -> bool {
    serves(record) && !has_ended_well(record) && lacks(record, ProbeKind::Liveness)
}

pub(super) fn is_working(record: &NodeRecord) -> bool {
    let job = record.policy.kind == reconciler_core::desired::GroupKind::Job;
    job && serves(record) && !has_ended_well(record)
}

pub(super) fn ready_since(record: &NodeRecord) -> Option<Timestamp> {
    let (NodeStage::HandedOff { member, .. } | NodeStage::Dormant { member, .. }) = &record.stage
    else {
        return None;
    };
    Some(member.ready_at.max(probe_status(record, ProbeKind::Readiness).since))
}

/// Waits for the first probe that a joined candidate has not passed.
pub(super) fn unproven(record: &NodeRecord) -> Option<Answer> {
    let kinds = [ProbeKind::Startup, ProbeKind::Liveness, ProbeKind::Readiness];
    let kind = kinds.into_iter().find(|kind| lacks(record, *kind))?;
    has_joined(record).then(|| wait(probe_rule(record, kind), None))
}

pub(super) fn probe_rule(record: &NodeRecord, kind: ProbeKind) -> Rule {
    let mut status = probe_status(record, kind);
    if status.verdict == ProbeVerdict::Passing && status.failures == 0 {
        status.said = reconciler_core::redact::Redacted::default();
    }
    Rule::AwaitProbe(kind, status.verdict, status.trouble.unwrap_or(status.said))
}

/// Whether a hold forbids any action on the record.
pub(super) fn is_untouchable(record: &NodeRecord) -> bool {
    let codes = [HoldCode::Unrecognised, HoldCode::NewerFence, HoldCode::DuplicateIdentity];
    record.hold.as_ref().is_some_and(|hold| codes.contains(&hold.code))
}

pub(super) fn is_held(record: &NodeRecord) -> Option<Answer> {
    let hold = record.hold.as_ref()?;
    Some(wait(Rule::Held(hold.code, hold.text.clone()), None))
}

/// Blocks records that are untrusted or inconsistent.
pub(super) fn forbidden(record: &NodeRecord) -> Option<Answer> {
    if is_untouchable(record) {
        return is_held(record);
    }
    let (sent, unknown) = (record.pending.is_some(), record.ambiguity.is_some());
    let lost = is_in(record, &[StageName::LeaseRequested]) && !sent && !unknown;
    let dead = is_destroyed(record) && (sent || is_deleting(record));
    (lost || dead || (sent && unknown)).then(|| {
        let name = record.stage.name().word();
        let text = Redacted::new(&format!("the node's record is inconsistent in stage {name}"));
        act(Rule::Held(HoldCode::Unrecognised, text))
    })
}

/// Waits for a pending effect until its deadline, and inspects an ambiguous one.
pub(super) fn open(record: &NodeRecord, now: Timestamp) -> Option<Answer> {
    if let Some(sent) = &record.pending {
        let over = now >= sent.deadline;
        let waits = wait(Rule::EffectPending(sent.command), Some(sent.deadline));
        return Some(if over { act(Rule::Expire) } else { waits });
    }
    let open = record.ambiguity.as_ref()?;
    Some(wait(Rule::Ambiguous(open.command), Some(open.look_at)))
}

pub(super) fn backs_off(record: &NodeRecord, now: Timestamp) -> Option<Answer> {
    let until = record.backoff.not_before.filter(|until| now < *until)?;
    if let NodeStage::Destroyed { failure: Some(failure), .. } = &record.stage
        && (failure.class, record.policy.kind) == (FailureClass::Capacity, GroupKind::Job)
    {
        return Some(awaits(Cause::NoOffer, Some(until)));
    }
    let (failures, attempts) = (record.backoff.failures, record.policy.restart.attempts);
    Some(wait(Rule::Backoff { failures, attempts }, Some(until)))
}

/// Whether a refused cleanup or, except in a removal, an ambiguous stop hook holds the cleanup.
pub(super) fn holds_cleanup(record: &NodeRecord) -> bool {
    let of_stop = |mark: HookMark| [HookPoint::PreStop, HookPoint::PostStop].contains(&mark.point);
    let for_good = record.deletion.map(|deletion| deletion.reason);
    let code = record.hold.as_ref().map(|hold| hold.code);
    let stops = record.hooks.doubt.is_some_and(of_stop);
    let doubted = code == Some(HoldCode::HookUnknown) && stops;
    let refused = code == Some(HoldCode::CleanupRefused) && record.retry.is_none();
    refused || (doubted && for_good != Some(DeleteReason::Undesired))
}

fn hook(record: &NodeRecord, point: HookPoint) -> Option<Answer> {
    let hooks = &record.policy.hooks;
    let (declared, session) = match point {
        HookPoint::PreStart => (&hooks.pre_start, Some(record.next_session)),
        HookPoint::PostStart => (&hooks.post_start, session(record)),
        HookPoint::PreStop => (&hooks.pre_stop, session(record)),
        HookPoint::PostStop => (&hooks.post_stop, record.hooks.stopped),
    };
    let mark = HookMark { session: session?, point };
    let done = record.hooks.passed.is_some_and(|passed| mark <= passed);
    let is_due = declared.is_some() && has_lease(record) && !done;
    (is_due && record.hooks.doubt != Some(mark)).then(|| step(ActionKind::Hook(point)))
}

/// The next step in stopping a workload.
pub(super) fn stop(record: &NodeRecord) -> Option<Answer> {
    let cancel = || has_workload(record).then(|| step(CommandKind::CancelBootstrap));
    hook(record, HookPoint::PreStop).or_else(cancel)
}

/// The next cleanup step: stop, post-stop hook, destroy the lease, mark as destroyed.
fn cleanup(record: &NodeRecord) -> Answer {
    let lease = || has_lease(record).then(|| step(CommandKind::DestroyLease));
    let stops = stop(record).or_else(|| hook(record, HookPoint::PostStop));
    stops.or_else(lease).unwrap_or_else(|| act(Rule::MarkDestroyed))
}

pub(super) fn post_stop(record: &NodeRecord) -> Option<Answer> {
    hook(record, HookPoint::PostStop)
}

/// The next step for the record's stage.
pub(super) fn by_stage(record: &NodeRecord, now: Timestamp) -> Answer {
    if is_deleting(record) {
        return cleanup(record);
    }
    match &record.stage {
        NodeStage::New => step(CommandKind::CreateLease),
        NodeStage::LeaseCreated { endpoint: None, probe_at, .. } => {
            endpoint(record, *probe_at, now)
        }
        NodeStage::LeaseCreated { .. } | NodeStage::EndpointKnown { .. } => {
            let pre = || hook(record, HookPoint::PreStart);
            let hook = hook(record, HookPoint::PostStop).or_else(pre);
            hook.unwrap_or_else(|| step(CommandKind::StartBootstrap))
        }
        NodeStage::BootstrapRunning { settle_at, .. } => joins(record, *settle_at, now),
        NodeStage::SwactorJoined { .. } => step(CommandKind::BootstrapConvergenceObserved),
        NodeStage::HandedOff { .. } | NodeStage::Dormant { .. } if is_unready(record) => {
            wait(probe_rule(record, ProbeKind::Readiness), None)
        }
        NodeStage::HandedOff { stable_at, .. } if *stable_at <= now => act(Rule::Rest),
        NodeStage::HandedOff { stable_at, .. } => {
            let rule = if is_working(record) { Rule::Working } else { Rule::Stabilising };
            wait(rule, Some(*stable_at))
        }
        NodeStage::LeaseRequested
        | NodeStage::Dormant { .. }
        | NodeStage::Failed { .. }
        | NodeStage::Destroyed { .. } => wait(Rule::Steady, None),
    }
}

fn endpoint(record: &NodeRecord, probe_at: Option<Timestamp>, now: Timestamp) -> Answer {
    let over = record.since.after(record.policy.timeouts.endpoint);
    let inspected = record.retry.is_some() || probe_at.is_some_and(|at| at >= over);
    match probe_at {
        _ if inspected && now >= over => act(Rule::TimeOut),
        Some(at) if at > now => wait(Rule::AwaitEndpoint, Some(at.min(over))),
        _ => step(CommandKind::LookupEndpoint),
    }
}

fn joins(record: &NodeRecord, settle_at: Timestamp, now: Timestamp) -> Answer {
    if let Some(hook) = hook(record, HookPoint::PostStart) {
        return hook;
    }
    let until = record.since.after(record.policy.timeouts.bootstrap);
    let NodeStage::BootstrapRunning { session, .. } = &record.stage else {
        unreachable!("the caller checked the stage")
    };
    let agent = record.agent.as_ref().is_some_and(|agent| agent.session == session.id);
    let silent = !(agent && session.stage == SessionStage::Converged);
    let waits = if record.spec.join == JoinMode::Agent && silent {
        wait(Rule::AwaitAgent, Some(until))
    } else if lacks(record, ProbeKind::Startup) {
        wait(probe_rule(record, ProbeKind::Startup), Some(until))
    } else if record.spec.join != JoinMode::Probe && now < settle_at {
        wait(Rule::Settling, Some(settle_at))
    } else {
        return act(Rule::Settle);
    };
    if now >= until { act(Rule::TimeOut) } else { waits }
}

/// Ends the attempt if its startup or liveness probe fails.
pub(super) fn gives_up(record: &NodeRecord) -> Option<Answer> {
    failing(record).filter(|_| !is_deleting(record)).map(|kind| act(Rule::GiveUp(kind)))
}

pub(super) fn failing(record: &NodeRecord) -> Option<ProbeKind> {
    let fails = |kind: &ProbeKind| {
        is_probed(record, *kind) && probe_status(record, *kind).verdict == ProbeVerdict::Failing
    };
    [ProbeKind::Startup, ProbeKind::Liveness].into_iter().find(fails)
}
