//! Groups that wait for each other and are changed together, and jobs that are changed (R167, R168, C10, P3).

use reconciler_core::{
    desired::{ClusterShape, GateCondition, GroupKind, Policy, RunNodeGroupSpec},
    effect::{CommandKind, ExitStatus, WorkloadState},
    fold::{Fact, Verdict},
    hold::HoldCode,
    id::Generation,
    observed::{AttemptSide, NodeRecord, ProviderMetadata, Shared},
    plan::{ChangeKind, Scope},
    reconcile::{explain, outlook, reconcile, standing},
    redact::Redacted,
    time::Millis,
};

use crate::{
    plan::steps::plan_of,
    properties::invariants::records,
    rollout::{
        budget::{policy, rung, web},
        outcomes::run,
    },
    support::{
        builders::{Gated, RUN, T0, gated, group, node_spec, powered, slot},
        world::{Fate, World},
    },
};

/// `count` nodes of `db`, a job where its completion is waited for, and one of `web`; each of its image.
fn pair(condition: GateCondition, count: u32, surge: u32, images: [&str; 2]) -> ClusterShape {
    let job = condition == GateCondition::Completed;
    let kind = if job { GroupKind::Job } else { GroupKind::Service };
    let first = Policy { kind, ..policy(surge, 1 - surge) };
    let then = Policy { after: [(group("db"), condition)].into(), ..Policy::default() };
    let groups = [
        RunNodeGroupSpec::new(group("db"), count, node_spec(images[0]), first),
        RunNodeGroupSpec::new(group("web"), 1, node_spec(images[1]), then),
    ];
    let name = "demo".parse().expect("a name");
    ClusterShape::new(name, RUN, Generation::new(1), groups).expect("a shape")
}

/// So many seconds in which every job ends with `code` as soon as it runs, or does not end.
fn live(world: &mut World, seconds: usize, code: Option<i32>) {
    for _ in 0..seconds {
        run(world, 1, |_, _| Fate::Succeed);
        let Some(code) = code else { continue };
        let all = records(&world.state);
        let runs = |one: &&NodeRecord| one.policy.kind == GroupKind::Job && one.may_run();
        for one in all.iter().flat_map(|record| record.attempts()).filter(runs) {
            let (status, tail) = (ExitStatus::Code(code), Redacted::default());
            let thing = world.things.get_mut(&one.attempt.uuid).expect("a lease");
            thing.workload = WorkloadState::Exited { status: status.clone(), tail: tail.clone() };
            let (slot, attempt, workload) =
                (one.slot.clone(), one.attempt, ProviderMetadata::default());
            let ended = Fact::Exited { slot, attempt, workload, status, tail };
            let _ended = world.state.fold(ended, world.now);
        }
    }
}

fn up(shape: ClusterShape) -> World {
    let mut world = World::new(shape, T0);
    converges(&mut world);
    world.log.clear();
    world
}

fn converges(world: &mut World) {
    live(world, 70, Some(0));
    assert!(standing(&world.state, &world.shape).converged, "{:#?}", records(&world.state));
}

fn record(world: &World, name: &str) -> Shared<NodeRecord> {
    world.state.record(&slot(name)).expect("a record").clone()
}

fn touched(world: &World, name: &str) -> bool {
    world.log.iter().any(|(at, ..)| *at == slot(name))
}

/// R167, C10: whatever its count and surge, a changed job that fails is retried and held, never taken back; who waits
/// for it serves on, and the old declaration brings everything back.
#[test]
fn a_changed_job_that_fails_is_held_and_keeps_its_gate_shut() {
    for (count, surge) in [(1, 0), (2, 0), (1, 1), (2, 1)] {
        let of = |image| pair(GateCondition::Completed, count, surge, [image; 2]);
        let mut world = up(of("v1"));
        world.reshape(of("v2"));
        live(&mut world, 320, Some(1));
        let hold = record(&world, "db-0").attempts().find_map(|one| one.hold.clone());
        assert_eq!((hold.map(|hold| hold.code), world.reverts), (Some(HoldCode::CrashLoop), 0));
        assert!(world.state.groups().all(|(_, group)| group.hold().is_none()));
        world.reshape(of("v1"));
        converges(&mut world);
        assert!(!touched(&world, "web-0") && !touched(&world, "db-1"), "{:?}", world.log);
    }
}

/// R167: that the old job is completed says nothing of the new one beside it, also to a group that is new.
#[test]
fn a_gate_waits_for_the_end_of_the_wanted_job() {
    let of = |image| pair(GateCondition::Completed, 1, 1, [image; 2]);
    for before in [of("v1"), of("v1").without(&[group("web")].into()).expect("a shape")] {
        let mut world = up(before);
        world.reshape(of("v2"));
        live(&mut world, 30, None);
        assert!(!touched(&world, "web-0"), "{:?}", world.log);
        converges(&mut world);
    }
}

/// R167, P3: under each condition the old node ends only after the last new one that it waits for was started, and
/// the plan has that edge.
#[test]
fn who_waits_gives_way_after_those_it_waits_for() {
    for (condition, surge) in GateCondition::ALL.into_iter().flat_map(|c| [(c, 0), (c, 1)]) {
        let mut world = up(pair(condition, 2, surge, ["v1"; 2]));
        world.reshape(pair(condition, 2, surge, ["v2"; 2]));
        let plan = plan_of(&world.state, &world.shape, Scope::All, world.now);
        let first = plan.steps.iter().find(|step| step.slot == slot("web-0")).expect("a step");
        assert_eq!((first.after.len(), plan.blocked.len()), (2, 0), "{first:?}");
        converges(&mut world);
        let until = world.log.iter().take_while(|(at, ..)| *at != slot("web-0"));
        let started = until.filter(|(.., kind)| *kind == CommandKind::StartBootstrap);
        assert_eq!(started.count(), 2, "{condition:?} {:?}", world.log);
    }
}

/// R167, C10, P3: a paused update of what is waited for keeps no lost node from coming back as it was.
#[test]
fn a_lost_node_comes_back_beside_any_revision() {
    for image in ["v1", "v2"] {
        let mut world = up(pair(GateCondition::Ready, 2, 1, ["v1"; 2]));
        world.reshape(pair(GateCondition::Ready, 2, 1, ["v2", image]));
        live(&mut world, 2, None);
        assert_eq!(world.state.fold(Fact::Paused(group("db"), true), world.now), Verdict::Applied);
        let lost = record(&world, "web-0");
        world.things.remove(&lost.attempt.uuid);
        world.look(&lost.slot, AttemptSide::Present);
        let plan = plan_of(&world.state, &world.shape, Scope::All, world.now);
        let kinds: Vec<_> = plan.changes.iter().map(|change| change.kind).collect();
        assert_eq!(kinds, [ChangeKind::Replace, ChangeKind::Repair], "a candidate had begun");
        assert!(plan.impacts[0].summary().starts_with("replaces 1 node:"));
        live(&mut world, 30, None);
        let back = record(&world, "web-0");
        assert!(back.is_ready() && back.revision == lost.revision && back.attempt != lost.attempt);
        let why = rung(&reconcile(&world.state, &world.shape, world.now), "web-0").to_string();
        assert_eq!(why == "waiting for db (1 of 2 ready, 1 outdated)", image == "v2");
        assert_eq!(world.state.fold(Fact::Paused(group("db"), false), world.now), Verdict::Applied);
        converges(&mut world);
    }
}

/// R168: what is stopped together stops in reverse, as it would go; a dependent that stays on is not waited for.
#[test]
fn dependents_are_stopped_first() {
    let on = pair(GateCondition::Ready, 1, 0, ["v1"; 2]);
    let alone = powered(&on, "db", |power| power.switched(true));
    let all = powered(&alone, "web", |power| power.switched(true));
    let one = powered(&alone, "web", |power| power.switched_slot(0, true, 1));
    for (off, first) in [(all, "web-0"), (one, "web-0"), (alone, "db-0")] {
        let mut world = up(on.clone());
        assert_eq!(plan_of(&world.state, &off, Scope::All, world.now).steps[0].slot, slot(first));
        world.reshape(off);
        live(&mut world, 1, None);
        assert!(world.log.len() == 1 && touched(&world, first), "{:?}", world.log);
        converges(&mut world);
    }
}

/// P3, R84: a completed job that is to serve is made anew, and the plan says so.
#[test]
fn a_job_that_becomes_a_service_is_shown_as_replaced() {
    let world = up(web(1, 1, "v1", &Policy { kind: GroupKind::Job, ..Policy::default() }));
    let service = web(2, 1, "v1", &Policy::default());
    let plan = plan_of(&world.state, &service, Scope::All, world.now);
    assert_eq!(plan.changes[0].kind, ChangeKind::Replace);
    assert!(!standing(&world.state, &service).converged);
}

fn lose(world: &mut World, name: &str) -> Shared<NodeRecord> {
    let lost = record(world, name);
    world.things.remove(&lost.attempt.uuid);
    world.look(&lost.slot, AttemptSide::Present);
    lost
}

/// R167, C10: whether the job is changed or new, runs or is held, and whether the service is changed with it.
#[test]
fn no_job_keeps_a_lost_node_from_coming_back_as_it_was() {
    let of = |images| pair(GateCondition::Completed, 1, 0, images);
    for before in [of(["v1"; 2]), web(1, 1, "v1", &Policy::default())] {
        for (image, code) in [("v1", None), ("v2", None), ("v1", Some(1)), ("v2", Some(1))] {
            let mut world = up(before.clone());
            world.reshape(of(["v2", image]));
            live(&mut world, 120, code);
            let lost = lose(&mut world, "web-0");
            live(&mut world, 30, code);
            let back = record(&world, "web-0");
            assert!(back.is_ready() && back.attempt != lost.attempt, "{image} {code:?}");
            assert_eq!(back.revision, lost.revision);
            world.release_all();
            converges(&mut world);
        }
    }
}

/// R167: what has to run beside it is waited for all the same, and nothing more.
#[test]
fn a_repair_waits_for_services_alone() {
    let of = |image| {
        let after = [("db", GateCondition::Ready), ("mig", GateCondition::Completed)];
        let service = GroupKind::Service;
        let groups: [Gated<'_>; 3] =
            [("db", 1, service, &[]), ("mig", 1, GroupKind::Job, &[]), ("web", 1, service, &after)];
        let shape = gated(1, "v1", &groups).expect("a shape");
        shape.with_specs([(group("mig"), node_spec(image).into())])
    };
    let mut world = up(of("v1"));
    world.reshape(of("v2"));
    live(&mut world, 30, None);
    world.log.clear();
    let _lost = ["db-0", "web-0"].map(|name| lose(&mut world, name));
    live(&mut world, 40, None);
    assert!(world.log.iter().map(|(at, ..)| at).is_sorted(), "{:?}", world.log);
    assert!(record(&world, "web-0").is_ready());
}

/// P7: what keeps a candidate back is what its slot waits for.
#[test]
fn a_slot_with_a_gated_candidate_is_told_once_and_by_that_gate() {
    let of = |image| {
        let policy = Policy { after: [(group("db"), GateCondition::Ready)].into(), ..policy(1, 0) };
        let web = RunNodeGroupSpec::new(group("web"), 3, node_spec(image), policy);
        pair(GateCondition::Ready, 1, 0, ["v1"; 2]).with_group(web).expect("a shape")
    };
    let mut world = up(of("v1"));
    for image in ["v1", "v2"] {
        world.reshape(powered(&of(image), "db", |power| power.switched(true)));
        live(&mut world, 10, None);
    }
    let (state, shape, now) = (&world.state, &world.shape, world.now);
    let plan = reconcile(state, shape, now);
    let rows = outlook(state, shape, &plan, now).outstanding;
    let rows: Vec<_> = rows.into_iter().map(|row| (row.slot, row.count)).collect();
    assert_eq!(rows, [(Some(slot("web-0")), 3)]);
    let (at, beside) = &plan.second_reasons[0];
    let mut told = explain(at, None, state, shape, now);
    told.add_beside(beside, state, shape);
    assert_eq!(told.blockers[0].to_string(), "db (0 of 1 ready, 1 stopped); levelhead start db");
}

/// P7: nobody knows when a job ends.
#[test]
fn no_time_is_left_of_a_job_that_runs() {
    let mut world = World::new(pair(GateCondition::Completed, 1, 0, ["v1"; 2]), T0);
    live(&mut world, 10, None);
    let why = rung(&reconcile(&world.state, &world.shape, world.now), "db-0");
    assert!(record(&world, "db-0").is_working() && why.is_open_ended(), "{why:?}");
}

/// A candidate of `web` is being observed beside its node when `db` is switched off.
fn forsaken() -> World {
    let of = |image| {
        let mut then = policy(1, 0);
        then.after = [(group("db"), GateCondition::Ready)].into();
        then.update.observation = Millis::from_secs(30);
        let groups = [
            RunNodeGroupSpec::new(group("db"), 1, node_spec("v1"), Policy::default()),
            RunNodeGroupSpec::new(group("web"), 1, node_spec(image), then),
        ];
        let name = "demo".parse().expect("a name");
        ClusterShape::new(name, RUN, Generation::new(1), groups).expect("a shape")
    };
    let mut world = up(of("v1"));
    world.reshape(of("v2"));
    live(&mut world, 15, None);
    assert!(record(&world, "web-0").side(AttemptSide::Second).is_some_and(NodeRecord::is_ready));
    switch(&mut world, "db", true);
    world
}

fn switch(world: &mut World, name: &str, off: bool) {
    let power = world.shape.group(&group(name)).expect("a group").power.switched(off);
    world.reshape(world.shape.with_power([(group(name), power)].into()));
}

/// R172, R175: what a candidate depends on is asked for again before it takes over, and the deadline waits too.
#[test]
fn a_candidate_takes_over_only_while_its_gates_are_open() {
    let mut world = forsaken();
    live(&mut world, 400, None);
    assert_eq!((record(&world, "web-0").attempt.ordinal.get(), world.reverts), (1, 0));
    let plan = reconcile(&world.state, &world.shape, world.now);
    assert!(plan.second_reasons[0].1.to_string().contains("db (0 of 1 ready, 1 stopped)"));
    switch(&mut world, "db", false);
    converges(&mut world);
    assert_eq!((record(&world, "web-0").attempt.ordinal.get(), world.reverts), (2, 0));
}

/// R172: a closed gate keeps no candidate running in a group that is switched off.
#[test]
fn a_candidate_behind_a_gate_is_stopped_with_its_group() {
    let mut world = forsaken();
    live(&mut world, 60, None);
    switch(&mut world, "web", true);
    converges(&mut world);
    assert!(!record(&world, "web-0").attempts().any(NodeRecord::may_run));
}

/// P7: a node that rests at its old revision says which job its update waits for.
#[test]
fn who_rests_behind_a_job_names_it() {
    let of = |image| pair(GateCondition::Completed, 1, 0, [image; 2]);
    let mut world = up(of("v1"));
    world.reshape(of("v2"));
    switch(&mut world, "web", true);
    live(&mut world, 30, None);
    let plan = reconcile(&world.state, &world.shape, world.now);
    let told = outlook(&world.state, &world.shape, &plan, world.now).outstanding;
    let web = told.iter().find(|row| row.group == group("web")).expect("a row");
    assert!(web.why.to_string().contains("db (0 of 1 completed"), "{web:?}");
}
