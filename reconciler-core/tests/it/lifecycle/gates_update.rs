//! Updates of groups that depend on each other, and updates of jobs.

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
        budget::{policy, rule, web},
        outcomes::run,
    },
    support::{
        builders::{Gated, RUN, T0, gated, group, node_spec, powered, slot},
        world::{Fate, World},
    },
};

/// `count` nodes of `db` and one of `web`. `db` is a job if `web` waits for its completion.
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

/// Runs for `seconds`. With a `code`, every job exits with it as soon as it runs.
fn run_for(world: &mut World, seconds: usize, code: Option<i32>) {
    for _ in 0..seconds {
        run(world, 1, |_, _| Fate::Succeed);
        let Some(code) = code else { continue };
        let all = records(&world.state);
        let runs = |one: &&NodeRecord| one.policy.kind == GroupKind::Job && one.may_run();
        for one in all.iter().flat_map(|record| record.attempts()).filter(runs) {
            let (status, tail) = (ExitStatus::Code(code), Redacted::default());
            let resource = world.resources.get_mut(&one.attempt.uuid).expect("a lease");
            resource.workload =
                WorkloadState::Exited { status: status.clone(), tail: tail.clone() };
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
    run_for(world, 70, Some(0));
    assert!(standing(&world.state, &world.shape).converged, "{:#?}", records(&world.state));
}

fn record(world: &World, name: &str) -> Shared<NodeRecord> {
    world.state.record(&slot(name)).expect("a record").clone()
}

fn touched(world: &World, name: &str) -> bool {
    world.log.iter().any(|(at, ..)| *at == slot(name))
}

/// It is never rolled back. Its dependents keep running, and the old configuration restores
/// everything.
#[test]
fn changed_job_that_fails_is_held_and_keeps_its_gate_closed() {
    for (count, surge) in [(1, 0), (2, 0), (1, 1), (2, 1)] {
        let of = |image| pair(GateCondition::Completed, count, surge, [image; 2]);
        let mut world = up(of("v1"));
        world.reshape(of("v2"));
        run_for(&mut world, 320, Some(1));
        let hold = record(&world, "db-0").attempts().find_map(|one| one.hold.clone());
        assert_eq!((hold.map(|hold| hold.code), world.reverts), (Some(HoldCode::CrashLoop), 0));
        assert!(world.state.groups().all(|(_, group)| group.hold().is_none()));
        world.reshape(of("v1"));
        converges(&mut world);
        assert!(!touched(&world, "web-0"), "{:?}", world.log);
        // Without a surge, the nodes of a job are independent trials.
        assert_eq!(touched(&world, "db-1"), (count, surge) == (2, 0), "{:?}", world.log);
    }
}

#[test]
fn gate_waits_for_the_desired_revision_of_a_job() {
    let of = |image| pair(GateCondition::Completed, 1, 1, [image; 2]);
    for before in [of("v1"), of("v1").without(&[group("web")].into()).expect("a shape")] {
        let mut world = up(before);
        world.reshape(of("v2"));
        run_for(&mut world, 30, None);
        assert!(!touched(&world, "web-0"), "{:?}", world.log);
        converges(&mut world);
    }
}

#[test]
fn dependent_is_replaced_after_its_dependencies() {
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

#[test]
fn lost_node_is_repaired_while_its_dependency_has_a_paused_update() {
    for image in ["v1", "v2"] {
        let mut world = up(pair(GateCondition::Ready, 2, 1, ["v1"; 2]));
        world.reshape(pair(GateCondition::Ready, 2, 1, ["v2", image]));
        run_for(&mut world, 2, None);
        assert_eq!(world.state.fold(Fact::Paused(group("db"), true), world.now), Verdict::Applied);
        let lost = record(&world, "web-0");
        world.resources.remove(&lost.attempt.uuid);
        world.inspect(&lost.slot, AttemptSide::Present);
        let plan = plan_of(&world.state, &world.shape, Scope::All, world.now);
        let kinds: Vec<_> = plan.changes.iter().map(|change| change.kind).collect();
        assert_eq!(kinds, [ChangeKind::Replace, ChangeKind::Repair], "a candidate had begun");
        assert!(plan.impacts[0].summary().starts_with("replaces 1 node:"));
        run_for(&mut world, 30, None);
        let back = record(&world, "web-0");
        assert!(back.is_ready() && back.revision == lost.revision && back.attempt != lost.attempt);
        let why = rule(&reconcile(&world.state, &world.shape, world.now), "web-0").to_string();
        assert_eq!(why == "waiting for db (1 of 2 ready, 1 outdated)", image == "v2");
        assert_eq!(world.state.fold(Fact::Paused(group("db"), false), world.now), Verdict::Applied);
        converges(&mut world);
    }
}

/// A dependent that keeps running is not waited for.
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
        run_for(&mut world, 1, None);
        assert!(world.log.len() == 1 && touched(&world, first), "{:?}", world.log);
        converges(&mut world);
    }
}

#[test]
fn completed_job_that_becomes_a_service_is_planned_as_a_replacement() {
    let world = up(web(1, 1, "v1", &Policy { kind: GroupKind::Job, ..Policy::default() }));
    let service = web(2, 1, "v1", &Policy::default());
    let plan = plan_of(&world.state, &service, Scope::All, world.now);
    assert_eq!(plan.changes[0].kind, ChangeKind::Replace);
    assert!(!standing(&world.state, &service).converged);
}

fn lose(world: &mut World, name: &str) -> Shared<NodeRecord> {
    let lost = record(world, name);
    world.resources.remove(&lost.attempt.uuid);
    world.inspect(&lost.slot, AttemptSide::Present);
    lost
}

/// The job may be changed or new, running or held, and the service may change with it.
#[test]
fn job_never_blocks_the_repair_of_a_lost_node() {
    let of = |images| pair(GateCondition::Completed, 1, 0, images);
    for before in [of(["v1"; 2]), web(1, 1, "v1", &Policy::default())] {
        for (image, code) in [("v1", None), ("v2", None), ("v1", Some(1)), ("v2", Some(1))] {
            let mut world = up(before.clone());
            world.reshape(of(["v2", image]));
            run_for(&mut world, 120, code);
            let lost = lose(&mut world, "web-0");
            run_for(&mut world, 30, code);
            let back = record(&world, "web-0");
            assert!(back.is_ready() && back.attempt != lost.attempt, "{image} {code:?}");
            assert_eq!(back.revision, lost.revision);
            world.release_all();
            converges(&mut world);
        }
    }
}

#[test]
fn repair_waits_only_for_services() {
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
    run_for(&mut world, 30, None);
    world.log.clear();
    let _lost = ["db-0", "web-0"].map(|name| lose(&mut world, name));
    run_for(&mut world, 40, None);
    assert!(world.log.iter().map(|(at, ..)| at).is_sorted(), "{:?}", world.log);
    assert!(record(&world, "web-0").is_ready());
}

#[test]
fn slot_with_a_gated_candidate_is_listed_once_with_that_gate() {
    let of = |image| {
        let policy = Policy { after: [(group("db"), GateCondition::Ready)].into(), ..policy(1, 0) };
        let web = RunNodeGroupSpec::new(group("web"), 3, node_spec(image), policy);
        pair(GateCondition::Ready, 1, 0, ["v1"; 2]).with_group(web).expect("a shape")
    };
    let mut world = up(of("v1"));
    for image in ["v1", "v2"] {
        world.reshape(powered(&of(image), "db", |power| power.switched(true)));
        run_for(&mut world, 10, None);
    }
    let (state, shape, now) = (&world.state, &world.shape, world.now);
    let plan = reconcile(state, shape, now);
    let rows = outlook(state, shape, &plan, now).outstanding;
    let rows: Vec<_> = rows.into_iter().map(|row| (row.slot, row.count)).collect();
    assert_eq!(rows, [(Some(slot("web-0")), 3)]);
    let (at, beside) = &plan.second_reasons[0];
    let mut explained = explain(at, None, state, shape, now);
    explained.add_beside(beside, state, shape);
    assert_eq!(
        explained.blockers[0].to_string(),
        "db (0 of 1 ready, 1 stopped); levelhead start db"
    );
}

#[test]
fn running_job_has_no_expected_end_time() {
    let mut world = World::new(pair(GateCondition::Completed, 1, 0, ["v1"; 2]), T0);
    run_for(&mut world, 10, None);
    let why = rule(&reconcile(&world.state, &world.shape, world.now), "db-0");
    assert!(record(&world, "db-0").is_working() && why.is_open_ended(), "{why:?}");
}

/// Stops `db` while a candidate of `web` is in its observation period.
fn candidate_with_stopped_dependency() -> World {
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
    run_for(&mut world, 15, None);
    assert!(record(&world, "web-0").side(AttemptSide::Second).is_some_and(NodeRecord::is_ready));
    switch(&mut world, "db", true);
    world
}

fn switch(world: &mut World, name: &str, off: bool) {
    let power = world.shape.group(&group(name)).expect("a group").power.switched(off);
    world.reshape(world.shape.with_power([(group(name), power)].into()));
}

/// The update's deadline is suspended meanwhile.
#[test]
fn candidate_is_promoted_only_while_its_gates_are_open() {
    let mut world = candidate_with_stopped_dependency();
    run_for(&mut world, 400, None);
    assert_eq!((record(&world, "web-0").attempt.ordinal.get(), world.reverts), (1, 0));
    let plan = reconcile(&world.state, &world.shape, world.now);
    assert!(plan.second_reasons[0].1.to_string().contains("db (0 of 1 ready, 1 stopped)"));
    switch(&mut world, "db", false);
    converges(&mut world);
    assert_eq!((record(&world, "web-0").attempt.ordinal.get(), world.reverts), (2, 0));
}

#[test]
fn gated_candidate_is_stopped_with_its_group() {
    let mut world = candidate_with_stopped_dependency();
    run_for(&mut world, 60, None);
    switch(&mut world, "web", true);
    converges(&mut world);
    assert!(!record(&world, "web-0").attempts().any(NodeRecord::may_run));
}

#[test]
fn stopped_outdated_node_names_the_job_that_its_update_awaits() {
    let of = |image| pair(GateCondition::Completed, 1, 0, [image; 2]);
    let mut world = up(of("v1"));
    world.reshape(of("v2"));
    switch(&mut world, "web", true);
    run_for(&mut world, 30, None);
    let plan = reconcile(&world.state, &world.shape, world.now);
    let explained = outlook(&world.state, &world.shape, &plan, world.now).outstanding;
    let web = explained.iter().find(|row| row.group == group("web")).expect("a row");
    assert!(web.why.to_string().contains("db (0 of 1 completed"), "{web:?}");
}
