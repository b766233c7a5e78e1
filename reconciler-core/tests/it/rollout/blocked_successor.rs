//! What goes is followed: while a successor could not be made, since a resource without a record has its place or a gate
//! is closed, nothing goes to make room for one (P3, C4, C10, D10, R167).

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

use super::budget::{nodes, policy, rung, web, with};
use crate::{
    model::agrees,
    plan::steps::plan_of,
    support::builders::{
        FENCE, Gated, RUN, T0, at, gated, group, in_stage, node_spec, owned, powered, provider,
        stage, state,
    },
};

const READY: StageName = StageName::Dormant;

/// The provider holds what it should for these records, and `strays` that no record accounts for.
fn beside(records: Vec<NodeRecord>, strays: u8) -> ClusterState {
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

/// Who begins to go, of what is decided at present.
fn going(state: &ClusterState, shape: &ClusterShape) -> Vec<String> {
    let plan = reconcile(state, shape, at(1));
    agrees(state, shape, at(1), &plan);
    let goes = |reason: &Rule| matches!(reason, Rule::BeginDelete(_));
    let goes = plan.reasons.iter().filter(|(_, reason)| goes(&reason.rung));
    goes.map(|(slot, _)| slot.to_string()).collect()
}

/// How many steps of a plan end something.
fn ends(plan: &LifecyclePlan) -> usize {
    let ends = [CommandKind::CancelBootstrap, CommandKind::DestroyLease].map(ActionKind::from);
    plan.steps.iter().filter(|step| ends.contains(&step.action)).count()
}

/// P3: however an update is declared, no node that is there goes for a successor that could not be made; the plan says
/// so, and ends nothing; who was on its way comes up as it was.
#[test]
fn nothing_goes_that_could_not_be_followed() {
    let recreate = with(|update| update.mode = UpdateMode::Recreate);
    for policy in [policy(0, 1), policy(0, 3), recreate] {
        for name in [READY, StageName::HandedOff, StageName::BootstrapRunning] {
            let state = beside(nodes(&[name, READY, READY], "v1", &policy), 1);
            let shape = web(2, 3, "v2", &policy);
            assert_eq!(going(&state, &shape), [""; 0], "{policy:?} {name:?}");
            let why = rung(&reconcile(&state, &shape, at(1)), "web-1");
            assert_eq!(why, Rule::Overshoot { owning: 3, orphans: 1, count: 3 });
            let plan = plan_of(&state, &shape, Scope::All, at(1));
            assert_eq!(ends(&plan), 0, "{:?}", plan.steps);
            assert_eq!(plan.blocked.len(), 3, "each says why: {:?}", plan.blocked);
        }
    }
}

/// C10: once nothing has the place any more, the update goes on.
#[test]
fn it_goes_on_once_there_is_room() {
    let policy = policy(0, 1);
    let shape = web(2, 3, "v2", &policy);
    let records = || nodes(&[READY; 3], "v1", &policy);
    assert_eq!(going(&beside(records(), 0), &shape), ["web-0"]);
    // A place that is free all the same is one for the stray.
    assert_eq!(going(&beside(records(), 1), &web(2, 4, "v2", &self::policy(0, 2))), ["web-0"]);
    assert_eq!(going(&beside(records(), 2), &web(2, 4, "v2", &self::policy(0, 2))), [""; 0]);
    // What goes for good makes no room: it is beyond the count.
    let shrunk = reconcile(&beside(records(), 1), &web(2, 2, "v2", &policy), at(1));
    assert_eq!(shrunk.to_destroy.len(), 1, "{shrunk:?}");
    assert_eq!(shrunk.transitions.len(), 0, "and nobody else goes: {shrunk:?}");
}

/// C10: what owns nothing costs nothing and takes over what is wanted; what failed is cleaned up in any case.
#[test]
fn what_is_not_there_changes_and_what_failed_goes() {
    let policy = policy(0, 1);
    let shape = web(2, 3, "v2", &policy);
    let stages = [StageName::New, StageName::Failed, READY];
    let state = beside(nodes(&stages, "v1", &policy), 2);
    assert_eq!(going(&state, &shape), ["web-0", "web-1"]);
    let plan = reconcile(&state, &shape, at(1));
    assert_eq!(rung(&plan, "web-1"), Rule::BeginDelete(DeleteReason::Failed));
}

/// D10: a candidate that has no place waits, and what serves goes on serving.
#[test]
fn a_candidate_waits_for_its_place() {
    let policy = policy(1, 0);
    let shape = web(2, 3, "v2", &policy);
    let state = beside(nodes(&[READY; 3], "v1", &policy), 1);
    let plan = plan_of(&state, &shape, Scope::All, at(1));
    assert_eq!(ends(&plan), 0, "{:?}", plan.steps);
    assert_eq!(going(&state, &shape), [""; 0]);
}

/// R27: a job that is to run again keeps what it has until it could.
#[test]
fn a_job_runs_again_once_it_has_a_place() {
    let policy = Policy { kind: GroupKind::Job, ..Policy::default() };
    let spec = RunNodeGroupSpec::new(group("web"), 1, node_spec("v1"), policy);
    let name = "demo".parse().expect("a name");
    let once = ClusterShape::new(name, RUN, Generation::new(1), [spec]).expect("a shape");
    let again = powered(&once, "web", DesiredRunState::anew);
    let records = || vec![in_stage(&once, "web-0", stage(READY))];
    assert_eq!(going(&beside(records(), 0), &again), ["web-0"]);
    assert_eq!(going(&beside(records(), 1), &again), [""; 0]);
    let plan = plan_of(&beside(records(), 1), &again, Scope::All, T0);
    assert!(ends(&plan) == 0 && plan.changes[0].kind == ChangeKind::Restart, "{plan:?}");
}

/// R167: an update ends nothing of a group whose gates are closed: what would follow could not start. What is declared
/// is what counts, however long what the group waits for is held.
#[test]
fn nothing_goes_while_a_gate_is_closed() {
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
    assert_eq!(going(&fleet, &new), [""; 0]);
    let plan = plan_of(&fleet, &new, Scope::All, at(1));
    assert!(plan.steps.is_empty(), "{:?}", plan.steps);
    let waits = |n: usize| matches!(plan.blocked[n].1.rung, Rule::Gate(_));
    assert!(waits(1) && waits(2), "{:?}", plan.blocked);
    let ready = state([in_stage(&new, "db-0", stage(READY)), web(0, READY), web(1, READY)]);
    assert_eq!(going(&ready, &new), ["web-0"]);
}

fn with_hold(mut record: NodeRecord, hold: Hold) -> NodeRecord {
    record.hold = Some(Box::new(hold));
    record
}
