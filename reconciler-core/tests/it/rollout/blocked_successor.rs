//! An update removes no node while its successor could not be created, either because an orphan
//! uses the room or because a gate is closed.

use reconciler_core::{
    desired::{
        ClusterShape, DesiredRunState, GateCondition, GroupKind, Policy, RunNodeGroupSpec,
        UpdateMode,
    },
    effect::{ActionKind, CommandKind, Listing},
    fold::{Fact, Verdict},
    hold::{Hold, HoldCode},
    id::{Generation, Uuid},
    observed::{ClusterState, DeleteReason, NodeRecord, StageName},
    plan::{ChangeKind, LifecyclePlan, Scope},
    reconcile::{Rule, reconcile},
    redact::Redacted,
    time::Millis,
};

use super::budget::{nodes, policy, rule, web, with};
use crate::{
    model::agrees,
    plan::steps::plan_of,
    support::builders::{
        FENCE, Gated, RUN, T0, at, gated, group, in_stage, node_spec, owned, powered, provider,
        stage, state,
    },
};

const READY: StageName = StageName::Dormant;

/// A state of these records whose provider also lists `strays` orphans.
fn with_orphans(records: Vec<NodeRecord>, strays: u8) -> ClusterState {
    let known = records.iter().filter_map(|record| {
        let lease = record.stage.lease()?.id.to_string();
        Some(owned(&record.slot.to_string(), record.attempt, &lease))
    });
    let mut leases: Vec<_> = known.collect();
    for n in 0..strays {
        let mut stray = owned("web-7", records[0].attempt, &format!("stray-{n}"));
        stray.attempt = Uuid::from_bytes([n + 100; 16]);
        leases.push(stray);
    }
    let (mut state, provider) = (state(records), provider());
    let (listing, grace) = (Listing::Complete(leases), Millis::from_secs(60));
    let listed = Fact::Listed { provider, listing, asked_at: at(1), grace, fence: FENCE };
    assert_eq!(state.fold(listed, at(1)), Verdict::Applied);
    state
}

/// The slots that the next pass marks for deletion.
fn deleted_slots(state: &ClusterState, shape: &ClusterShape) -> Vec<String> {
    let plan = reconcile(state, shape, at(1));
    agrees(state, shape, at(1), &plan);
    let goes = |reason: &Rule| matches!(reason, Rule::BeginDelete(_));
    let goes = plan.reasons.iter().filter(|(_, reason)| goes(&reason.rung));
    goes.map(|(slot, _)| slot.to_string()).collect()
}

/// The number of steps in a plan that stop or destroy something.
fn teardown_steps(plan: &LifecyclePlan) -> usize {
    let teardown_steps =
        [CommandKind::CancelBootstrap, CommandKind::DestroyLease].map(ActionKind::from);
    plan.steps.iter().filter(|step| teardown_steps.contains(&step.action)).count()
}

/// The plan shows the slots as blocked. A node that was starting comes up at its old revision.
#[test]
fn no_node_is_removed_while_its_successor_is_blocked() {
    let recreate = with(|update| update.mode = UpdateMode::Recreate);
    for policy in [policy(0, 1), policy(0, 3), recreate] {
        for name in [READY, StageName::HandedOff, StageName::BootstrapRunning] {
            let state = with_orphans(nodes(&[name, READY, READY], "v1", &policy), 1);
            let shape = web(2, 3, "v2", &policy);
            assert_eq!(deleted_slots(&state, &shape), [""; 0], "{policy:?} {name:?}");
            let why = rule(&reconcile(&state, &shape, at(1)), "web-1");
            assert_eq!(why, Rule::Overshoot { owning: 3, orphans: 1, count: 3 });
            let plan = plan_of(&state, &shape, Scope::All, at(1));
            assert_eq!(teardown_steps(&plan), 0, "{:?}", plan.steps);
            assert_eq!(plan.blocked.len(), 3, "each slot has a reason: {:?}", plan.blocked);
        }
    }
}

#[test]
fn update_continues_once_there_is_room() {
    let policy = policy(0, 1);
    let shape = web(2, 3, "v2", &policy);
    let records = || nodes(&[READY; 3], "v1", &policy);
    assert_eq!(deleted_slots(&with_orphans(records(), 0), &shape), ["web-0"]);
    // The orphan uses room that was free anyway.
    assert_eq!(
        deleted_slots(&with_orphans(records(), 1), &web(2, 4, "v2", &self::policy(0, 2))),
        ["web-0"]
    );
    assert_eq!(
        deleted_slots(&with_orphans(records(), 2), &web(2, 4, "v2", &self::policy(0, 2))),
        [""; 0]
    );
    // Removing a node beyond the count frees no room.
    let shrunk = reconcile(&with_orphans(records(), 1), &web(2, 2, "v2", &policy), at(1));
    assert_eq!(shrunk.to_destroy.len(), 1, "{shrunk:?}");
    assert_eq!(shrunk.transitions.len(), 0, "no other node is removed: {shrunk:?}");
}

#[test]
fn empty_records_are_updated_and_failed_ones_cleaned_up() {
    let policy = policy(0, 1);
    let shape = web(2, 3, "v2", &policy);
    let stages = [StageName::New, StageName::Failed, READY];
    let state = with_orphans(nodes(&stages, "v1", &policy), 2);
    assert_eq!(deleted_slots(&state, &shape), ["web-0", "web-1"]);
    let plan = reconcile(&state, &shape, at(1));
    assert_eq!(rule(&plan, "web-1"), Rule::BeginDelete(DeleteReason::Failed));
}

#[test]
fn candidate_waits_for_room() {
    let policy = policy(1, 0);
    let shape = web(2, 3, "v2", &policy);
    let state = with_orphans(nodes(&[READY; 3], "v1", &policy), 1);
    let plan = plan_of(&state, &shape, Scope::All, at(1));
    assert_eq!(teardown_steps(&plan), 0, "{:?}", plan.steps);
    assert_eq!(deleted_slots(&state, &shape), [""; 0]);
}

#[test]
fn job_rerun_waits_for_room() {
    let policy = Policy { kind: GroupKind::Job, ..Policy::default() };
    let spec = RunNodeGroupSpec::new(group("web"), 1, node_spec("v1"), policy);
    let name = "demo".parse().expect("a name");
    let once = ClusterShape::new(name, RUN, Generation::new(1), [spec]).expect("a shape");
    let again = powered(&once, "web", DesiredRunState::restarted);
    let records = || vec![in_stage(&once, "web-0", stage(READY))];
    assert_eq!(deleted_slots(&with_orphans(records(), 0), &again), ["web-0"]);
    assert_eq!(deleted_slots(&with_orphans(records(), 1), &again), [""; 0]);
    let plan = plan_of(&with_orphans(records(), 1), &again, Scope::All, T0);
    assert!(teardown_steps(&plan) == 0 && plan.changes[0].kind == ChangeKind::Restart, "{plan:?}");
}

/// The declared gates apply, however long the dependency is held.
#[test]
fn no_node_is_removed_while_a_gate_is_closed() {
    let of = |generation, image| {
        let after = [("db", GateCondition::Ready)];
        let groups: [Gated<'_>; 2] =
            [("db", 1, GroupKind::Service, &[]), ("web", 2, GroupKind::Service, &after)];
        gated(generation, image, &groups).expect("a shape")
    };
    let (old, new) = (of(1, "v1"), of(2, "v2"));
    let web = |n: u32, name| in_stage(&old, &format!("web-{n}"), stage(name));
    let hold = Hold { code: HoldCode::CrashLoop, text: Redacted::new("often"), since: T0 };
    let db = with_hold(in_stage(&new, "db-0", stage(StageName::Destroyed)), hold);
    let fleet = state([db, web(0, READY), web(1, READY)]);
    assert_eq!(deleted_slots(&fleet, &new), [""; 0]);
    let plan = plan_of(&fleet, &new, Scope::All, at(1));
    assert!(plan.steps.is_empty(), "{:?}", plan.steps);
    let waits = |n: usize| matches!(plan.blocked[n].1.rung, Rule::Gate(_));
    assert!(waits(1) && waits(2), "{:?}", plan.blocked);
    let ready = state([in_stage(&new, "db-0", stage(READY)), web(0, READY), web(1, READY)]);
    assert_eq!(deleted_slots(&ready, &new), ["web-0"]);
}

fn with_hold(mut record: NodeRecord, hold: Hold) -> NodeRecord {
    record.hold = Some(Box::new(hold));
    record
}
