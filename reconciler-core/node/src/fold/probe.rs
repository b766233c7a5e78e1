//! Folds probe results and their consequences.
//!
//! A failing readiness probe never ends an attempt, and a failing startup probe always does. A
//! failing liveness probe replaces the node, subject to the slot's restart budget and the group's
//! circuit breaker.

use crate::{
    desired::{Probe, ProbeKind, Probes},
    effect::FailureClass,
    fold::{failure::classify, node_update::NodeUpdate, verdict::Verdict},
    hold::HoldCode,
    id::SessionId,
    limits,
    record::{
        AttemptSide, EventKind, FailureFacts, Health, MemberFacts, NodeRecord, NodeStage,
        ProbeAnswer, ProbeStatus, ProbeVerdict, Remains, SessionFacts, SessionStage,
    },
    redact::Redacted,
    time::Timestamp,
};
use alloc::{boxed::Box, format};

/// Folds the result of a probe.
///
/// The result is stale if it is from another session, or if the probe has changed or is not active.
pub fn answered(
    f: &mut NodeUpdate<'_>,
    (session, kind): (SessionId, ProbeKind),
    probe: &Probe,
    answer: ProbeAnswer,
) -> Verdict {
    let active = f.record.probes().any(|(known, of, _)| known == kind && **of == *probe);
    if f.record.stage.session() != Some(session) || !active {
        return Verdict::Stale;
    }
    let present = f.record.health.take().filter(|health| health.session == session);
    let mut health = present.unwrap_or_else(|| Box::new(Health { session, ..Health::default() }));
    let trial = health.of_mut(kind);
    let before = trial.verdict;
    let changed_status = trial.count(answer, probe, f.now);
    let (after, said) = (trial.verdict, trial.said.clone());
    if kind == ProbeKind::Liveness && after != before {
        health.never_passed = (before, after) == (ProbeVerdict::Unproven, ProbeVerdict::Failing);
    }
    f.record.health = Some(health);
    if after != before {
        verdict_changed(f, kind, after, said);
    }
    if changed_status { Verdict::Applied } else { Verdict::Unchanged }
}

/// Withdraws readiness, because a listing that was requested at `asked_at` shows that the workload
/// gets no traffic. Its probe would take several intervals to notice.
#[doc(hidden)]
pub fn listed_unready(f: &mut NodeUpdate<'_>, asked_at: Timestamp) -> Verdict {
    let status = f.record.probe_status(ProbeKind::Readiness);
    let is_outdated = status
        .is_some_and(|status| status.verdict == ProbeVerdict::Passing && status.since < asked_at);
    let Some(health) = f.record.health.as_mut().filter(|_| is_outdated) else {
        return Verdict::Unchanged;
    };

    let (verdict, said) = (ProbeVerdict::Failing, Redacted::new("its cluster sends it no traffic"));
    health.readiness =
        ProbeStatus { verdict, since: f.now, said: said.clone(), ..ProbeStatus::default() };
    verdict_changed(f, ProbeKind::Readiness, verdict, said);
    Verdict::Applied
}

fn verdict_changed(f: &mut NodeUpdate<'_>, kind: ProbeKind, verdict: ProbeVerdict, said: Redacted) {
    f.emit(EventKind::Probe { kind, verdict, said });
    if let (ProbeKind::Liveness, Some(health)) = (kind, &mut f.record.health) {
        health.believed = false;
    }
    let proven = f.now.after(f.record.policy.stable);
    if let (ProbeKind::Readiness, ProbeVerdict::Passing) = (kind, verdict)
        && let NodeStage::HandedOff { stable_at, .. } = &mut f.record.stage
    {
        // The stable interval starts when the node becomes ready.
        *stable_at = proven;
    }
}

/// Resets the probes whose definition changed. A started or ready node keeps that status until the
/// new probe fails. A candidate does not serve yet, so it must pass again.
pub(super) fn retuned(f: &mut NodeUpdate<'_>, probes: &Probes, side: AttemptSide) {
    let Some(session) = f.record.stage.session() else { return };
    let others = |kind: &ProbeKind| f.record.policy.probes.of(*kind) != probes.of(*kind);
    let changed = ProbeKind::ALL.map(|kind| others(&kind).then_some(kind));
    if changed.iter().all(Option::is_none) {
        return;
    }
    let (up, serves) = (f.record.stage.is_ready(), f.record.is_ready());
    let mut health = f.record.health.take().filter(|health| health.session == session);
    for kind in changed.into_iter().flatten() {
        let passing = match kind {
            ProbeKind::Startup => up,
            ProbeKind::Readiness => serves,
            ProbeKind::Liveness => false,
        };
        let keeps_status = passing && side == AttemptSide::Present && probes.of(kind).is_some();
        let health =
            health.get_or_insert_with(|| Box::new(Health { session, ..Health::default() }));
        *health.of_mut(kind) =
            if keeps_status { ProbeStatus::assumed_passing(f.now) } else { ProbeStatus::default() };
    }
    f.record.health = health;
}

pub fn confirm_failure(f: &mut NodeUpdate<'_>) -> Verdict {
    let Some(health) = &mut f.record.health else { return Verdict::Unchanged };
    health.believed = true;
    Verdict::Applied
}

/// After an operator released the slot, lets a node with a failing liveness probe be replaced
/// regardless of its budget.
pub(super) fn allow_restart(f: &mut NodeUpdate<'_>) {
    if f.record.gives_up() == Some(ProbeKind::Liveness) {
        let _known = confirm_failure(f);
    }
}

/// True if the failing liveness probe of `record` does not count towards the circuit breaker again.
#[doc(hidden)]
pub fn is_confirmed(record: &NodeRecord, now: Timestamp) -> bool {
    record.health.as_ref().is_some_and(|health| health.believed)
        || record.counts_towards_mass_failure(now)
}

/// True if the slot has used up its liveness restarts and no operator has allowed another.
pub fn is_spent(record: &NodeRecord, now: Timestamp) -> bool {
    let allowed = record.health.as_ref().is_some_and(|health| health.believed);
    !allowed && record.revived_within(now) >= record.policy.probes.budget.restarts
}

pub fn end(f: &mut NodeUpdate<'_>, kind: ProbeKind) -> Verdict {
    let (Some(trial), Some(remains)) = (f.record.probe_status(kind), remains(&f.record.stage))
    else {
        return Verdict::Illegal;
    };
    let why = format!("its {} probe failed: {}", kind.as_str(), trial.said);
    if kind == ProbeKind::Liveness {
        if is_spent(f.record, f.now) {
            let budget = &f.record.policy.probes.budget;
            let text = format!(
                "{why}; the limit of {} liveness restarts within {} s is reached",
                budget.restarts,
                budget.window.get() / 1_000,
            );
            classify::hold(f, HoldCode::CrashLoop, &Redacted::new(&text));
            return Verdict::Applied;
        }
        let longest = f.record.policy.probes.budget.window.max(limits::MASS_WINDOW);
        let now = f.now;
        f.record.revived.retain(|at| now.since(*at) < longest);
        f.record.revived.push(now);
    }
    let message = Redacted::new(&why);
    let failure = FailureFacts { at: f.now, class: FailureClass::Workload, message };
    classify::fail_own(f, failure, remains);
    Verdict::Applied
}

/// The resources of an attempt whose workload is still running.
pub fn remains(stage: &NodeStage) -> Option<Remains> {
    let (lease, session) = match stage {
        NodeStage::BootstrapRunning { lease, session, .. }
        | NodeStage::SwactorJoined { lease, session, .. } => (lease, session.clone()),
        NodeStage::HandedOff { lease, member, .. }
        | NodeStage::Dormant { lease, member, completed: None, .. } => (lease, closed(member)),
        NodeStage::New
        | NodeStage::LeaseRequested
        | NodeStage::LeaseCreated { .. }
        | NodeStage::EndpointKnown { .. }
        | NodeStage::Dormant { completed: Some(_), .. }
        | NodeStage::Failed { .. }
        | NodeStage::Destroyed { .. } => return None,
    };
    Some(Remains::Session { lease: lease.clone(), session })
}

/// The closed session through which a member joined.
fn closed(member: &MemberFacts) -> SessionFacts {
    SessionFacts {
        id: member.session,
        stage: SessionStage::Closed,
        seq: 0,
        started_at: member.joined_at,
        workload: member.workload.clone(),
    }
}
