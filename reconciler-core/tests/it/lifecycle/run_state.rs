//! Stop, start and restart. Nodes keep their leases, and restarts go one node at a time.

use std::collections::BTreeMap;

use reconciler_core::{
    desired::{ClusterShape, DesiredRunState, GroupKind},
    effect::{CommandKind, EffectOutcome, ExitStatus, FailureClass, HandleFacts, WorkloadState},
    fold::{Fact, Verdict},
    id::{Fence, PlanSerial},
    observed::{NodeStage, ProviderMetadata, Shared, StageName},
    plan::{ChangeKind, LifecyclePlan, PlanInput, Scope, project},
    reconcile::{Rule, reconcile, standing},
    redact::Redacted,
    time::Millis,
};

use crate::{
    properties::invariants::records,
    support::{
        builders::{
            T0, at, command_of, definite, dispatch, gated, group, in_stage, of, powered, present,
            reported, shape, slot, stage, state,
        },
        world::{Fate, World},
    },
};

type RunStateEdit = dyn Fn(&DesiredRunState) -> DesiredRunState;

const CANCEL: CommandKind = CommandKind::CancelBootstrap;
const START: CommandKind = CommandKind::StartBootstrap;
const CLOSE: CommandKind = CommandKind::BootstrapConvergenceObserved;

fn settled(shape: ClusterShape) -> World {
    let mut world = World::new(shape, T0);
    assert!(world.settle().is_some());
    world.log.clear();
    world
}

/// Changes the run state of `web` and lets the world converge.
fn request(world: &mut World, change: impl FnOnce(&DesiredRunState) -> DesiredRunState) {
    let shape = powered(&world.shape, "web", change);
    world.reshape(shape);
}

fn follow(world: &mut World) -> Vec<(String, CommandKind)> {
    world.log.clear();
    assert!(world.settle().is_some(), "{:#?}", records(&world.state));
    // Sorted by slot. Other tests cover the order between slots.
    let mut log = world.log.clone();
    log.sort_by(|(one, ..), (other, ..)| one.cmp(other));
    log.iter().map(|(slot, _, kind)| (slot.to_string(), command_of(*kind))).collect()
}

fn plan(world: &World, target: &ClusterShape) -> LifecyclePlan {
    let input = PlanInput {
        base: &world.shape,
        target,
        capabilities: &BTreeMap::new(),
        fence: Fence::new(3),
        serial: PlanSerial::new(0),
        parallelism: 4,
    };
    project(&world.state, &input, Scope::All, world.now).expect("a plan that settles")
}

fn is_serving(record: &reconciler_core::observed::NodeRecord) -> bool {
    record.is_ready() && record.pending.is_none()
}

fn steps(slots: &[&str], kinds: &[CommandKind]) -> Vec<(String, CommandKind)> {
    let of = |slot: &&str| kinds.iter().map(|kind| ((*slot).to_owned(), *kind)).collect::<Vec<_>>();
    slots.iter().flat_map(of).collect()
}

/// It converges in `EndpointKnown`, and a start reuses the lease.
#[test]
fn stopped_node_keeps_its_lease() {
    let mut world = settled(shape(&[("web", 2)]));
    let leases: Vec<_> = world.resources.keys().copied().collect();
    request(&mut world, |power| power.switched(true));
    assert!(!standing(&world.state, &world.shape).converged, "it still runs but should be stopped");
    assert_eq!(follow(&mut world), steps(&["web-0", "web-1"], &[CANCEL]));
    for record in records(&world.state) {
        assert_eq!(record.stage.name(), StageName::EndpointKnown);
    }
    let current = standing(&world.state, &world.shape);
    assert_eq!((current.converged, current.want, current.ready), (true, 0, 0));
    let plan = reconcile(&world.state, &world.shape, world.now);
    assert!(plan.reasons.iter().all(|(_, reason)| reason.rung == Rule::Off), "{plan:?}");

    request(&mut world, |power| power.switched(false));
    assert_eq!(follow(&mut world), steps(&["web-0", "web-1"], &[START, CLOSE]));
    assert_eq!(world.resources.keys().copied().collect::<Vec<_>>(), leases);
}

#[test]
fn single_slot_can_be_stopped() {
    let mut world = settled(shape(&[("web", 3)]));
    request(&mut world, |power| power.switched_slot(1, true, 3));
    assert_eq!(follow(&mut world), steps(&["web-1"], &[CANCEL]));
    let more = world.shape.with_counts(&[(group("web"), 4)].into()).expect("a shape");
    world.reshape(more);
    assert!(follow(&mut world).iter().all(|(slot, _)| slot == "web-3"));
    request(&mut world, |power| power.switched_slot(1, false, 4));
    assert_eq!(follow(&mut world), steps(&["web-1"], &[START, CLOSE]));
    // One slot of a stopped group can be started. The others stay stopped.
    request(&mut world, |power| power.switched(true).switched_slot(2, false, 4));
    assert_eq!(follow(&mut world), steps(&["web-0", "web-1", "web-3"], &[CANCEL]));
}

#[test]
fn node_created_stopped_gets_no_lease() {
    let off = powered(&shape(&[("web", 2)]), "web", |power| power.switched(true));
    let mut world = settled(off);
    assert_eq!(follow(&mut world), []);
    assert!(world.resources.is_empty() && world.state.len() == 2);
}

#[test]
fn stopped_node_can_be_replaced_or_removed() {
    let mut world = settled(shape(&[("web", 2)]));
    request(&mut world, |power| power.switched(true));
    follow(&mut world);
    let down = world.shape.emptied();
    world.reshape(down);
    let destroy = CommandKind::DestroyLease;
    assert_eq!(follow(&mut world), steps(&["web-0", "web-1"], &[destroy]));
    assert!(world.resources.is_empty());
}

#[test]
fn restart_goes_one_node_at_a_time() {
    let mut world = settled(shape(&[("web", 3)]));
    let leases: Vec<_> = world.resources.keys().copied().collect();
    request(&mut world, DesiredRunState::restarted);
    let mut least = 3;
    for _ in 0..200 {
        let _plan = world.pass();
        let serve = |r: &&Shared<_>| is_serving(r);
        least = least.min(records(&world.state).iter().filter(serve).count());
        world.deliver(0, Fate::Succeed);
        world.advance(Millis::from_secs(1));
    }
    assert_eq!(least, 2, "one at a time");
    assert!(standing(&world.state, &world.shape).converged);
    let sent: Vec<_> =
        world.log.iter().map(|(s, _, kind)| (s.to_string(), command_of(*kind))).collect();
    assert_eq!(sent, steps(&["web-0", "web-1", "web-2"], &[CANCEL, START, CLOSE]));
    assert_eq!(world.resources.keys().copied().collect::<Vec<_>>(), leases);
}

#[test]
fn restart_happens_once_despite_failures_and_takeovers() {
    let mut world = settled(shape(&[("web", 2)]));
    request(&mut world, |power| power.restarted_slot(1));
    let _first = world.pass();
    world.restart();
    let log = follow(&mut world);
    assert!(log.iter().all(|(slot, _)| slot == "web-1"), "{log:?}");
    assert_eq!(log.iter().filter(|(_, kind)| *kind == START).count(), 1, "{log:?}");
    assert_eq!(follow(&mut world), [], "the restart is not repeated");
    request(&mut world, |power| power.restarted_slot(1));
    assert_eq!(follow(&mut world), steps(&["web-1"], &[CANCEL, START, CLOSE]));
}

#[test]
fn unready_node_restarts_without_waiting_for_its_turn() {
    let shape = powered(&shape(&[("web", 3)]), "web", DesiredRunState::restarted);
    let mut records = ["web-0", "web-1"].map(|s| in_stage(&shape, s, stage(StageName::Dormant)));
    let mut young = in_stage(&shape, "web-2", stage(StageName::BootstrapRunning));
    young.round = 0;
    for record in &mut records {
        record.round = 0;
    }
    let [one, two] = records;
    let plan = reconcile(&state([one, two, young]), &shape, at(0));
    assert_eq!(crate::support::builders::kinds(&plan.per_node), steps(&["web-2"], &[CANCEL]));
    let turn = Rule::Turn { ready: 2, want: 3 };
    assert!(plan.reasons.iter().take(2).all(|(_, reason)| reason.rung == turn), "{plan:?}");
}

#[test]
fn restart_clears_a_crash_loop_hold() {
    let shape = shape(&[("web", 1)]);
    let mut held = in_stage(&shape, "web-0", stage(StageName::Destroyed));
    let text = Redacted::new("five failures");
    let code = reconciler_core::hold::HoldCode::CrashLoop;
    held.hold = Some(Box::new(reconciler_core::hold::Hold { code, text, since: at(0) }));
    assert!(reconcile(&state([held.clone()]), &shape, at(0)).is_empty());
    let again = powered(&shape, "web", DesiredRunState::restarted);
    let plan = reconcile(&state([held]), &again, at(0));
    assert_eq!(plan.transitions.len(), 1, "{plan:?}");
}

#[test]
fn exit_of_a_stopped_workload_is_not_a_failure() {
    let shape = powered(&shape(&[("web", 1)]), "web", |power| power.switched(true));
    let mut state = state([in_stage(&shape, "web-0", stage(StageName::Dormant))]);
    let attempt = of(&state, "web-0").attempt;
    let exit = |workload: ProviderMetadata| Fact::Exited {
        slot: slot("web-0"),
        attempt,
        workload,
        status: ExitStatus::Signal(15),
        tail: Redacted::default(),
    };
    let _sent = dispatch(&mut state, "web-0", CANCEL, 1, at(0));
    assert_eq!(state.fold(exit(ProviderMetadata::default()), at(1)), Verdict::Unchanged);
    let _done = reported(&mut state, "web-0", 1, Ok(EffectOutcome::Cancelled), at(2));
    assert_eq!(of(&state, "web-0").stage.name(), StageName::EndpointKnown);
    assert_eq!(state.fold(exit(ProviderMetadata::default()), at(3)), Verdict::Unchanged);
    let _sent = dispatch(&mut state, "web-0", START, 2, at(4));
    let later = ProviderMetadata::new(HandleFacts::from([("pid".to_owned(), "2".to_owned())]));
    let started = EffectOutcome::Started { workload: later };
    let _started = reported(&mut state, "web-0", 2, Ok(started), at(5));
    assert_eq!(state.fold(exit(ProviderMetadata::default()), at(6)), Verdict::Stale);
    assert_eq!(of(&state, "web-0").stage.name(), StageName::BootstrapRunning);
}

/// If the lease is gone by then, the node is lost.
#[test]
fn ambiguous_stop_is_inspected() {
    let base = shape(&[("web", 1)]);
    let off = powered(&base, "web", |power| power.switched(true));
    for (workload, found) in [
        (Some(WorkloadState::Absent), StageName::EndpointKnown),
        (
            Some(WorkloadState::Running { workload: ProviderMetadata::default() }),
            StageName::Dormant,
        ),
        (None, StageName::Failed),
    ] {
        let mut state = state([in_stage(&off, "web-0", stage(StageName::Dormant))]);
        let _sent = dispatch(&mut state, "web-0", CANCEL, 1, at(0));
        let _lost = state.fold(Fact::Resumed, at(1));
        let look =
            workload.map_or(reconciler_core::effect::Inspection::Absent, |w| present("l-1", w));
        let _seen = crate::support::builders::inspected(&mut state, "web-0", look, at(2));
        assert_eq!(of(&state, "web-0").stage.name(), found);
    }
}

#[test]
fn failed_stop_is_retried_without_penalty() {
    let shape = powered(&shape(&[("web", 1)]), "web", |power| power.switched(true));
    let mut state = state([in_stage(&shape, "web-0", stage(StageName::Dormant))]);
    let _sent = dispatch(&mut state, "web-0", CANCEL, 1, at(0));
    let failed = Err(definite(FailureClass::Unavailable));
    let _failed = reported(&mut state, "web-0", 1, failed, at(1));
    let record = of(&state, "web-0");
    assert!(record.retry.is_some() && record.backoff.failures == 0);
    let plan = reconcile(&state, &shape, at(60_000));
    assert_eq!(crate::support::builders::command(&plan), Some(CANCEL));
}

/// Otherwise a provider would treat the second start as a repeat of the first.
#[test]
fn each_session_has_its_own_idempotency_key() {
    let shape = shape(&[("web", 1)]);
    let mut record = in_stage(&shape, "web-0", stage(StageName::EndpointKnown));
    let key = |record: &reconciler_core::observed::NodeRecord| {
        let plan = reconcile(&state([record.clone()]), &shape, at(0));
        plan.per_node[0].1.idempotency_key(record.attempt.uuid)
    };
    let first = key(&record);
    assert_eq!(first, key(&record), "a repeat has the same key");
    record.next_session = record.next_session.next();
    assert_ne!(first, key(&record));
}

#[test]
fn plan_matches_stops_starts_and_restarts() {
    let mut world = settled(shape(&[("web", 3)]));
    let changes = |plan: &LifecyclePlan| {
        plan.changes.iter().map(|c| (c.slot.to_string(), c.kind)).collect::<Vec<_>>()
    };
    let asks: [(&RunStateEdit, ChangeKind, &[&str]); 3] = [
        (&|power| power.switched_slot(1, true, 3), ChangeKind::Stop, &["web-1"]),
        (&|power| power.switched(false), ChangeKind::Start, &["web-1"]),
        (&DesiredRunState::restarted, ChangeKind::Restart, &["web-0", "web-1", "web-2"]),
    ];
    for (change, kind, slots) in asks {
        let target = powered(&world.shape, "web", change);
        let shown = plan(&world, &target);
        let want: Vec<_> = slots.iter().map(|s| ((*s).to_owned(), kind)).collect();
        assert_eq!(changes(&shown), want);
        world.reshape(target);
        let mut sent = follow(&mut world);
        let mut steps: Vec<_> =
            shown.steps.iter().map(|s| (s.slot.to_string(), command_of(s.action))).collect();
        sent.sort();
        steps.sort();
        assert_eq!(sent, steps);
    }
    let target = world.shape.clone();
    assert!(plan(&world, &target).is_empty());
}

/// The new shape keeps the restart rounds of the live one.
#[test]
fn applying_a_file_restarts_nothing() {
    let live = powered(&shape(&[("web", 2)]), "web", |power| {
        power.restarted().restarted_slot(1).switched(true)
    });
    let declared = shape(&[("web", 2)]).with_rounds_of(&live);
    let power = &declared.group(&group("web")).expect("a group").power;
    assert_eq!((power.round(0), power.round(1)), (1, 2));
    assert!(!power.is_off(0) && !power.is_off(1), "the file declares the group as running");
}

/// The JSON of a group that was never restarted omits them.
#[test]
fn restart_rounds_only_increase() {
    let power = DesiredRunState::default().restarted_slot(3).restarted_slot(3).restarted_slot(1);
    assert_eq!((power.round(0), power.round(1), power.round(3)), (0, 1, 2));
    let all = power.restarted();
    assert_eq!((all.round(0), all.round(1), all.round(3)), (3, 3, 3));
    let plain = gated(1, "v1", &[("web", 1, GroupKind::Service, &[])]).expect("a shape");
    let text = serde_json::to_string(&plain).expect("a shape serializes");
    assert!(!text.contains("power"), "{text}");
    let asked = powered(&plain, "web", |power| power.restarted_slot(0));
    let text = serde_json::to_string(&asked).expect("a shape serializes");
    let read: ClusterShape = serde_json::from_str(&text).expect("a shape deserializes");
    assert_eq!(read, asked);
}

#[test]
fn old_shape_deserializes_without_gates_or_kinds() {
    let shape = shape(&[("web", 2)]);
    let mut value = serde_json::to_value(&shape).expect("a shape serializes");
    let policy = value["groups"]["web"]["policy"].as_object_mut().expect("an object");
    policy.remove("kind");
    policy.remove("after");
    let read: ClusterShape = serde_json::from_value(value).expect("an old shape deserializes");
    assert_eq!(read, shape);
}

#[test]
fn old_record_deserializes_in_the_first_round() {
    let shape = shape(&[("web", 1)]);
    let record = in_stage(&shape, "web-0", stage(StageName::Dormant));
    let mut value = serde_json::to_value(&record).expect("a record serializes");
    let fields = value.as_object_mut().expect("an object");
    assert!(!fields.contains_key("round") && fields["stage"].get("completed").is_none());
    let policy = fields["policy"].as_object_mut().expect("an object");
    policy.remove("kind");
    policy.remove("after");
    let read: reconciler_core::observed::NodeRecord =
        serde_json::from_value(value).expect("an old record deserializes");
    assert_eq!(read, record);
    assert!(matches!(read.stage, NodeStage::Dormant { completed: None, .. }));
}
