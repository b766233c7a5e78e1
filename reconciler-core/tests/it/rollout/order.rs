//! A pass also decides the slots that are next in an update, and no others.

use reconciler_core::{
    desired::{ClusterShape, Policy, UpdateMode},
    hold::{Hold, HoldCode},
    observed::{ClusterState, DeadlinePause, NodeRecord, Rollout, StageName},
    reconcile::reconcile_some,
    redact::Redacted,
    time::Millis,
};

use super::budget::{policy, web, with};
use crate::support::builders::{T0, group, in_stage, slot, stage, state};

/// Three `v1` nodes in these stages.
fn nodes(policy: &Policy, stages: [StageName; 3]) -> Vec<NodeRecord> {
    let shape = web(1, 3, "v1", policy);
    let nodes = (0..).zip(stages);
    nodes.map(|(n, name)| in_stage(&shape, &format!("web-{n}"), stage(name))).collect()
}

fn paused(state: ClusterState, shape: &ClusterShape) -> ClusterState {
    let target = shape.group(&group("web")).expect("the group").revision;
    let rollout = Rollout {
        target,
        prior: None,
        reverts: false,
        since: T0,
        done: 0,
        patience: Millis::from_secs(60),
        deadline: None,
        paused: true,
        hooked: None,
        respite: DeadlinePause::default(),
        failing: None,
    };
    state.with_rollouts([(group("web"), rollout)], T0)
}

/// The slots that get a reason when only `web-2` is requested.
fn decided_slots(state: &ClusterState, shape: &ClusterShape) -> Vec<String> {
    let plan = reconcile_some(state, shape, T0, &[slot("web-2")].into());
    plan.reasons.iter().map(|(slot, _)| slot.to_string()).collect()
}

#[test]
fn no_slot_is_next_while_the_update_is_paused_or_held() {
    let policy = policy(0, 2);
    let shape = web(2, 3, "v2", &policy);
    let nodes = || nodes(&policy, [StageName::Dormant; 3]);
    assert_eq!(decided_slots(&state(nodes()), &shape), ["web-0", "web-1", "web-2"]);
    assert_eq!(decided_slots(&paused(state(nodes()), &shape), &shape), ["web-2"]);
    let text = Redacted::new("a reason");
    let hold = Hold { code: HoldCode::Implausible, text, since: T0 };
    let braked = ClusterState::restore(nodes(), [(group("web"), hold)], T0);
    assert_eq!(decided_slots(&braked, &shape), ["web-2"]);
}

#[test]
fn recreate_starts_all_successors_together() {
    use StageName::{Destroyed, EndpointKnown};
    let policy = with(|update| update.mode = UpdateMode::Recreate);
    let shape = web(2, 3, "v2", &policy);
    let rows: [([StageName; 3], &[&str]); 2] = [
        ([Destroyed, EndpointKnown, Destroyed], &["web-2"]),
        ([Destroyed; 3], &["web-0", "web-1", "web-2"]),
    ];
    for (stages, want) in rows {
        assert_eq!(decided_slots(&state(nodes(&policy, stages)), &shape), want, "{stages:?}");
    }
}

#[test]
fn slot_beyond_the_count_is_never_next() {
    let recreate = with(|update| update.mode = UpdateMode::Recreate);
    for (policy, name) in [(policy(1, 1), StageName::Dormant), (recreate, StageName::Destroyed)] {
        let shape = web(2, 1, "v2", &policy);
        let state = state(nodes(&policy, [name; 3]));
        assert_eq!(decided_slots(&state, &shape), ["web-0", "web-2"], "{name:?}");
    }
}
