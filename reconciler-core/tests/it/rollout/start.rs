//! When an update begins and ends, and how it interacts with restarts and the brake.

use reconciler_core::{
    desired::{ClusterShape, Hooks, Policy, ProbeKind, Probes},
    effect::CommandKind,
    fold::{Fact, Transition, Verdict},
    hold::HoldCode,
    observed::{
        ClusterState, DeadlinePause, NodeRecord, Prior, ProbeAnswer, Rollout, Slots, StageName,
    },
    reconcile::{Parked, Parking, RolloutChange, Rule, reconcile},
    redact::Redacted,
    time::Millis,
};

use super::budget::{beside, policy, rule, web};
use crate::{
    probes::results::{answer, failed, probed},
    support::builders::{
        T0, at, group, in_stage, node_spec, pending, powered, slot, stage, state, with,
    },
};

const PATIENCE: Millis = Millis::from_secs(60);

fn node(shape: &ClusterShape, n: u32, name: StageName) -> NodeRecord {
    in_stage(shape, &format!("web-{n}"), stage(name))
}

/// An update in progress from `v1` to `v2`.
fn rollout(target: &ClusterShape) -> Rollout {
    let of = |shape: &ClusterShape| shape.group(&group("web")).expect("the group").revision;
    let prior = Prior {
        revision: of(&web(1, 1, "v1", &policy(1, 0))),
        spec: node_spec("v1").into(),
        probes: Probes::default(),
        hooks: Hooks::default(),
    };
    Rollout {
        target: of(target),
        prior: Some(prior),
        reverts: false,
        since: T0,
        done: 0,
        patience: PATIENCE,
        deadline: None,
        paused: false,
        hooked: None,
        respite: DeadlinePause::default(),
        failing: None,
    }
}

fn stalled(mut state: ClusterState, target: &ClusterShape) -> ClusterState {
    let target = target.group(&group("web")).expect("the group").revision;
    let (code, text) = (HoldCode::UpdateStalled, Redacted::new("no progress"));
    let begin = RolloutChange::Begin { target, prior: None, reverts: false, patience: PATIENCE };
    for change in [begin, RolloutChange::Fail { code, text }] {
        let fact = Fact::Rollout { group: group("web"), change };
        assert_eq!(state.fold(fact, T0), Verdict::Applied);
    }
    state
}

/// A rollback begins only if the update has left a node to replace.
#[test]
fn reverting_an_update_that_left_no_nodes_ends_it() {
    let (old, new) = (web(3, 1, "v1", &policy(1, 0)), web(2, 1, "v2", &policy(1, 0)));
    let alone = || node(&old, 0, StageName::Dormant);
    let with_candidate = || beside(alone(), &new, 2, stage(StageName::HandedOff));
    let begins = |state: &ClusterState| {
        let plan = reconcile(state, &old, T0);
        plan.rollouts.into_iter().map(|(_, change)| change).collect::<Vec<_>>()
    };
    let updating = |record| state([record]).with_rollouts([(group("web"), rollout(&new))], T0);
    assert_eq!(begins(&state([alone()])), []);
    assert_eq!(begins(&state([with_candidate()])), []);
    assert_eq!(begins(&updating(alone())), [RolloutChange::End]);
    let back = begins(&updating(with_candidate()));
    assert!(matches!(back.as_slice(), [RolloutChange::Begin { reverts: true, .. }]), "{back:?}");
}

#[test]
fn node_repaired_in_a_pause_keeps_its_revision_and_spec() {
    let (old, new) = (web(1, 1, "v1", &policy(0, 1)), web(2, 1, "v2", &policy(0, 1)));
    let gone = node(&old, 0, StageName::Destroyed);
    let paused = Rollout { paused: true, ..rollout(&new) };
    let state = state([gone.clone()]).with_rollouts([(group("web"), paused)], T0);
    let plan = reconcile(&state, &new, T0);
    let [(_, Transition::Restart(next))] = plan.transitions.as_slice() else { panic!("{plan:?}") };
    assert_eq!((next.revision, &next.spec), (gone.revision, &gone.spec));
    assert_ne!(next.attempt, gone.attempt);
}

/// It ignores stopped nodes, surplus nodes, other groups, and nodes that a stalled update blocks.
#[test]
fn restart_waits_only_for_nodes_that_should_be_ready() {
    let policy = policy(0, 1);
    let (old, new) = (web(1, 9, "v1", &policy), web(2, 3, "v2", &policy));
    let restarted = powered(&new, "web", |power| power.restarted_slot(1).switched_slot(2, true, 3));
    let second = node(&old, 1, StageName::Dormant);
    let sent = Some(pending(CommandKind::BootstrapConvergenceObserved, 1, at(9_000)));
    let first = with(node(&new, 0, StageName::SwactorJoined), |record| record.pending = sent);
    let off = node(&new, 2, StageName::EndpointKnown);
    let beyond = node(&web(2, 9, "v2", &policy), 3, StageName::BootstrapRunning);
    let state = stalled(state([first, second, off, beyond]), &new);
    let plan = reconcile(&state, &restarted, at(1));
    assert_eq!(rule(&plan, "web-1"), Rule::Turn { ready: 1, want: 1 });
}

#[test]
fn parked_slot_stays_parked_until_a_turn_is_free() {
    let shape = web(1, 2, "v1", &policy(0, 1));
    let restarted = powered(&shape, "web", reconciler_core::desired::DesiredRunState::restarted);
    let sent = Some(pending(CommandKind::CancelBootstrap, 1, at(9_000)));
    let first = |busy: bool| {
        let sent = sent.clone().filter(|_| busy);
        with(node(&shape, 0, StageName::Dormant), |record| record.pending = sent)
    };
    for busy in [true, false] {
        let state = state([first(busy), node(&shape, 1, StageName::Dormant)]);
        let mut parked = Parked::default();
        parked.park(&mut vec![(slot("web-1"), Parking::Turn)]);
        let mut slots = Slots::default();
        parked.release(&state, &restarted, &mut slots);
        assert_eq!(slots.contains(&slot("web-1")), !busy);
    }
}

/// A failure that is proven or within the limit still ends its attempt.
#[test]
fn mass_liveness_failure_waits_for_the_hold_of_a_stalled_update() {
    let policy = Policy {
        update: policy(0, 1).update,
        ..probed(&[ProbeKind::Startup, ProbeKind::Liveness])
    };
    let (old, new) = (web(1, 2, "v1", &policy), web(2, 2, "v2", &policy));
    let fails = |state: &mut ClusterState, text: &str, kind| {
        for _ in 0..3 {
            let _counted = answer(state, text, kind, failed(), T0);
        }
    };
    let serves = |state: &mut ClusterState, text: &str| {
        for _ in 0..2 {
            let _passed = answer(state, text, ProbeKind::Startup, ProbeAnswer::Passed, T0);
        }
    };
    let rows = [
        (false, ProbeKind::Liveness, false, true),
        (true, ProbeKind::Liveness, false, false),
        (true, ProbeKind::Liveness, true, true),
        (true, ProbeKind::Startup, false, true),
    ];
    for (signs, kind, believed, ends) in rows {
        let name = if kind == ProbeKind::Startup {
            StageName::BootstrapRunning
        } else {
            StageName::Dormant
        };
        let mut record = node(&old, 0, name);
        record.revived.extend(believed.then_some(T0));
        let mut state = state([record, node(&old, 1, StageName::Dormant)]);
        if signs {
            // One failure of two is within the limit.
            serves(&mut state, "web-1");
            fails(&mut state, "web-1", ProbeKind::Liveness);
            let transition = Transition::GiveUp(ProbeKind::Liveness);
            let fact = Fact::Decided { slot: slot("web-1"), transition };
            assert_eq!(state.fold(fact, T0), Verdict::Applied);
        }
        if kind == ProbeKind::Liveness {
            serves(&mut state, "web-0");
        }
        fails(&mut state, "web-0", kind);
        let state = stalled(state, &new);
        let plan = reconcile(&state, &new, T0);
        let wants = (slot("web-0"), Transition::GiveUp(kind));
        assert_eq!(plan.transitions.contains(&wants), ends, "{kind:?} {signs} {believed}");
        let current = rule(&plan, "web-0") == Rule::GroupHeld(HoldCode::UpdateStalled);
        assert_eq!(current, !ends, "{kind:?} {signs} {believed}");
    }
}
