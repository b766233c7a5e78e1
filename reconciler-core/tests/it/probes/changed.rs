//! Probes that are changed while the workload runs: which results are kept and which are reset.

use std::sync::Arc;

use ProbeKind::{Liveness, Readiness, Startup};
use reconciler_core::{
    desired::{ClusterShape, Policy, Probe, ProbeKind},
    fold::{Fact, Transition, Verdict},
    id::{AttemptOrdinal, SessionId},
    observed::{
        AttemptSide, ClusterState, Health, NodeRecord, ProbeStatus, ProbeVerdict, StageName,
        SurgeAttempt,
    },
};

use super::results::{probe, probed, web};
use crate::support::builders::{T0, at, in_stage, of, slot, stage, state, with};

const ALL: [ProbeKind; 3] = [Startup, Liveness, Readiness];

fn passing() -> ProbeStatus {
    ProbeStatus { verdict: ProbeVerdict::Passing, since: T0, ..ProbeStatus::default() }
}

/// A ready node that passes all its probes.
fn serving(shape: &ClusterShape) -> NodeRecord {
    let (session, startup, liveness, readiness) =
        (SessionId::new(1), passing(), passing(), passing());
    let health = Health { session, startup, liveness, readiness, ..Health::default() };
    let health = Some(Box::new(health));
    with(in_stage(shape, "web-0", stage(StageName::Dormant)), |r| r.health = health)
}

/// The policy with a different probe of `kind`.
fn another(policy: &Policy, kind: ProbeKind) -> Policy {
    let mut policy = policy.clone();
    let slower = Some(Arc::new(Probe { failures: 9, ..probe() }));
    match kind {
        Startup => policy.probes.startup = slower,
        Liveness => policy.probes.liveness = slower,
        Readiness => policy.probes.readiness = slower,
    }
    policy
}

/// The probe verdicts after `policy` is applied to `side` of `web-0`.
fn retuned(record: NodeRecord, side: AttemptSide, policy: &Policy) -> [ProbeVerdict; 3] {
    let shape = web(1, policy);
    let group = shape.groups().next().expect("a group").clone();
    let spec = shape.stamp(&group, slot("web-0"), shape.generation, AttemptOrdinal::new(1));
    let retune = Transition::Retune(Box::new(spec));
    let transition = match side {
        AttemptSide::Present => retune,
        AttemptSide::Second => Transition::Beside(Box::new(retune)),
    };
    let mut state: ClusterState = state([record]);
    let fact = Fact::Decided { slot: slot("web-0"), transition };
    assert_eq!(state.fold(fact, T0), Verdict::Applied);
    let record = state.record(&slot("web-0")).and_then(|record| record.side(side).cloned());
    let record = record.expect("the attempt");
    ALL.map(|kind| {
        record.probe_status(kind).map_or(ProbeVerdict::Unproven, |status| status.verdict)
    })
}

/// Startup and readiness results are kept. The liveness result is reset.
#[test]
fn ready_node_stays_ready_when_a_probe_changes() {
    let policy = probed(&ALL);
    let shape = web(1, &policy);
    for (changed, kind) in ALL.into_iter().enumerate() {
        let verdicts = retuned(serving(&shape), AttemptSide::Present, &another(&policy, kind));
        let mut want = [ProbeVerdict::Passing; 3];
        if kind == Liveness {
            want[changed] = ProbeVerdict::Unproven;
        }
        assert_eq!(verdicts, want, "{kind:?}");
    }
}

#[test]
fn candidate_must_pass_only_the_changed_probe_again() {
    let policy = probed(&ALL);
    let shape = web(1, &policy);
    for (changed, kind) in ALL.into_iter().enumerate() {
        let second = Some(Box::new(SurgeAttempt::new(serving(&shape))));
        let record = with(serving(&shape), |r| r.second = second);
        let verdicts = retuned(record, AttemptSide::Second, &another(&policy, kind));
        let mut want = [ProbeVerdict::Passing; 3];
        want[changed] = ProbeVerdict::Unproven;
        assert_eq!(verdicts, want, "{kind:?}");
    }
}

#[test]
fn removed_probe_is_reset_and_added_probe_is_assumed_to_pass() {
    let (policy, shape) = (probed(&[Startup, Liveness]), web(1, &probed(&ALL)));
    let unproven = ProbeVerdict::Unproven;
    let verdicts = retuned(serving(&shape), AttemptSide::Present, &policy);
    assert_eq!(verdicts, [ProbeVerdict::Passing, ProbeVerdict::Passing, unproven]);
    let other = Policy { settle: reconciler_core::time::Millis::new(7), ..probed(&ALL) };
    assert_eq!(retuned(serving(&shape), AttemptSide::Present, &other), [ProbeVerdict::Passing; 3]);
}

#[test]
fn assumed_pass_is_dated_from_the_change() {
    let policy = probed(&ALL);
    let now = at(5);
    let mut state = state([serving(&web(1, &policy))]);
    let other = web(1, &another(&policy, Readiness));
    let group = other.groups().next().expect("a group").clone();
    let spec = other.stamp(&group, slot("web-0"), other.generation, AttemptOrdinal::new(1));
    let transition = Transition::Retune(Box::new(spec));
    assert_eq!(
        state.fold(Fact::Decided { slot: slot("web-0"), transition }, now),
        Verdict::Applied
    );
    let since = |kind| of(&state, "web-0").probe_status(kind).map(|status| status.since);
    assert_eq!(ALL.map(since), [Some(T0), Some(T0), Some(now)]);
}
