//! The outlook: the outstanding work, and whether waiting can resolve it.
//!
//! `properties::invariants` checks in every pass of every trace that the outlook is complete.

use reconciler_core::{
    desired::{ClusterShape, DesiredRunState, GateCondition, GroupKind, OnFailure},
    effect::{CommandKind, ExitStatus, Listing, OwnedLease},
    fold::Fact,
    hold::{Hold, HoldCode},
    id::Uuid,
    limits,
    observed::{ClusterState, NodeStage, StageName},
    reconcile::{Outlook, Outstanding, RolloutChange, WaitsFor, outlook, reconcile, standing},
    redact::Redacted,
    time::{Millis, Timestamp},
};

use crate::{
    rollout::{
        budget::{policy, web, with},
        outcomes::{refuse, run},
    },
    support::{
        builders::{
            FENCE, Gated, T0, at, gated, group, in_stage, of, owned, powered, provider, shape,
            shape_with, slot, stage, state,
        },
        world::{Fate, GRACE, World},
    },
};

fn seen(state: &ClusterState, shape: &ClusterShape, now: Timestamp) -> Outlook {
    outlook(state, shape, &reconcile(state, shape, now), now)
}

fn world_outlook(world: &World) -> Outlook {
    seen(&world.state, &world.shape, world.now)
}

fn summaries(outlook: &Outlook) -> Vec<(String, u32, WaitsFor, Option<&str>)> {
    outlook.outstanding.iter().map(row).collect()
}

fn row(one: &Outstanding) -> (String, u32, WaitsFor, Option<&str>) {
    let subject = one.slot.as_ref().map_or(one.group.to_string(), ToString::to_string);
    (format!("{subject}: {}", one.why), one.count, one.waits_for, one.way_out.as_deref())
}

/// One `db` node in the given stage, and two `app` nodes that wait for it to be ready.
fn behind(
    power: impl FnOnce(&DesiredRunState) -> DesiredRunState,
    db: StageName,
) -> (ClusterState, ClusterShape) {
    let groups: [Gated<'_>; 2] = [
        ("app", 2, GroupKind::Service, &[("db", GateCondition::Ready)]),
        ("db", 1, GroupKind::Service, &[]),
    ];
    let shape = gated(1, "v1", &groups).expect("a shape");
    let new = |text: &str| in_stage(&shape, text, NodeStage::New);
    let records = [new("app-0"), new("app-1"), in_stage(&shape, "db-0", stage(db))];
    (state(records), powered(&shape, "db", power))
}

#[test]
fn gate_on_a_stopped_group_needs_an_operator() {
    let (state, shape) = behind(|power| power.switched(true), StageName::EndpointKnown);
    let outlook = seen(&state, &shape, at(1));
    let why = "app-0: waiting for db (0 of 1 ready, 1 stopped)".to_owned();
    assert_eq!(summaries(&outlook), [(why, 2, WaitsFor::Others, Some("levelhead start db"))]);
    assert!(outlook.is_stuck());
}

#[test]
fn gate_on_a_progressing_group_is_not_stuck() {
    let plain = |power: &DesiredRunState| power.clone();
    for name in [StageName::New, StageName::BootstrapRunning, StageName::Failed] {
        let (state, shape) = behind(plain, name);
        assert!(!seen(&state, &shape, at(1)).is_stuck(), "{name:?}");
    }
    let (state, shape) = behind(plain, StageName::BootstrapRunning);
    let mut record = of(&state, "db-0").as_ref().clone();
    record.stage = NodeStage::Destroyed { at: T0, failure: None };
    record.backoff.not_before = Some(at(60_000));
    let state = ClusterState::restore([record], [], T0);
    assert!(!seen(&state, &shape, at(1)).is_stuck(), "it backs off");
}

#[test]
fn gate_on_a_held_group_needs_an_operator() {
    let mut world = World::new(behind(Clone::clone, StageName::New).1, T0);
    run(&mut world, 120, |_, kind| refuse(kind == CommandKind::StartBootstrap));
    let outlook = world_outlook(&world);
    let rows = summaries(&outlook);
    assert_eq!(rows.len(), 2, "{rows:?}");
    assert!(rows[0].0.starts_with("app-0: waiting for db (0 of 1 ready, 1 held)"), "{rows:?}");
    assert!(rows[1].0.starts_with("db-0: held, restart.crash-loop"), "{rows:?}");
    assert_eq!(rows[1].3, Some("levelhead release db-0"));
    assert!(outlook.is_stuck());
}

#[test]
fn paused_update_is_stuck_once_started_nodes_are_up() {
    let mut world = World::new(web(1, 3, "v1", &policy(0, 1)), T0);
    run(&mut world, 20, |_, _| Fate::Succeed);
    assert_eq!(world_outlook(&world), Outlook::default());
    world.reshape(web(2, 3, "v2", &policy(0, 1)));
    run(&mut world, 12, |_, _| Fate::Succeed);
    let _paused = world.state.fold(Fact::Paused(group("web"), true), world.now);
    assert!(!world_outlook(&world).is_stuck(), "a node is still starting");
    run(&mut world, 20, |_, _| Fate::Succeed);
    let outlook = world_outlook(&world);
    let rows = summaries(&outlook);
    assert_eq!(rows.len(), 1, "{rows:?}");
    assert!(rows[0].0.ends_with(": outdated; the update is paused"), "{rows:?}");
    assert_eq!(rows[0].3, Some("levelhead update web --resume"));
    assert!(outlook.is_stuck());
}

#[test]
fn stalled_update_is_stuck_once_nothing_is_in_progress() {
    let policy = with(|update| {
        update.on_failure = OnFailure::Hold;
        update.progress_deadline = Millis::from_secs(60);
    });
    let mut slow = policy.clone();
    (slow.settle, slow.timeouts.bootstrap) = (Millis::from_secs(90), Millis::from_secs(300));
    let mut world = World::new(web(1, 2, "v1", &policy), T0);
    run(&mut world, 20, |_, _| Fate::Succeed);
    world.reshape(web(2, 2, "v2", &slow));
    run(&mut world, 70, |_, _| Fate::Succeed);
    let hold = world.state.group(&group("web")).and_then(|g| g.hold()).map(|hold| hold.code);
    assert_eq!(hold, Some(HoldCode::UpdateStalled));
    assert_eq!(of(&world.state, "web-0").stage.name(), StageName::BootstrapRunning);
    assert!(!world_outlook(&world).is_stuck(), "the starting node will become ready");
    run(&mut world, 60, |_, _| Fate::Succeed);
    assert!(of(&world.state, "web-0").is_ready());
    let outlook = world_outlook(&world);
    let rows = summaries(&outlook);
    assert_eq!(rows.len(), 1, "{rows:?}");
    assert!(rows[0].0.starts_with("web: update.stalled: "), "{rows:?}");
    assert_eq!(rows[0].3, Some("levelhead release web"));
    assert!(outlook.is_stuck());
}

#[test]
fn update_in_its_observation_period_is_not_stuck() {
    let policy = with(|update| update.observation = Millis::from_secs(30));
    let mut world = World::new(web(1, 2, "v1", &policy), T0);
    run(&mut world, 60, |_, _| Fate::Succeed);
    world.reshape(web(2, 2, "v2", &policy));
    for _ in 0..200 {
        run(&mut world, 1, |_, _| Fate::Succeed);
        let outlook = world_outlook(&world);
        assert!(!outlook.is_stuck(), "{outlook:?}");
    }
    assert!(standing(&world.state, &world.shape).converged);
}

#[test]
fn orphan_needs_an_operator_but_an_unobserved_provider_does_not() {
    let shape = shape(&[("web", 1)]);
    let mut state = state([in_stage(&shape, "web-0", stage(StageName::Dormant))]);
    let mut list = |listing| {
        let (provider, grace, asked_at) = (provider(), GRACE, at(1));
        let fact = Fact::Listed { provider, listing, asked_at, grace, fence: FENCE };
        let _verdict = state.fold(fact, at(1));
        seen(&state, &shape, at(2))
    };
    let attempt = of(&self::state([in_stage(&shape, "web-0", NodeStage::New)]), "web-0").attempt;
    let own = owned("web-0", attempt, "l-1");
    let stray = OwnedLease { attempt: Uuid::from_bytes([9; 16]), ..owned("web-3", attempt, "x") };
    let outlook = list(Listing::Complete(vec![own, stray]));
    let rows = summaries(&outlook);
    assert_eq!(rows.len(), 1, "{rows:?}");
    assert!(rows[0].0.contains("web: fake has orphaned resources"), "{rows:?}");
    assert!(outlook.is_stuck());

    let blind = unobserved_outlook();
    assert!(!blind.outstanding.is_empty() && !blind.is_stuck(), "{blind:?}");
}

fn unobserved_outlook() -> Outlook {
    let shape = shape(&[("web", 1)]);
    let mut state = state([in_stage(&shape, "web-0", stage(StageName::Dormant))]);
    let listing = Listing::Unknown(Redacted::new("no route"));
    let (provider, grace, asked_at) = (provider(), GRACE, at(1));
    let _verdict =
        state.fold(Fact::Listed { provider, listing, asked_at, grace, fence: FENCE }, at(1));
    seen(&state, &shape, at(2))
}

/// A job that was stopped after it completed does not count as ready.
#[test]
fn ready_count_never_exceeds_the_desired_count() {
    let groups: [Gated<'_>; 2] =
        [("job", 2, GroupKind::Job, &[]), ("web", 1, GroupKind::Service, &[])];
    let shape = gated(1, "v1", &groups).expect("a shape");
    let mut state = state(
        ["job-0", "job-1", "web-0"].map(|text| in_stage(&shape, text, stage(StageName::Dormant))),
    );
    for text in ["job-0", "job-1"] {
        let record = of(&state, text);
        let workload = record.stage.workload().expect("it runs").clone();
        let (status, tail) = (ExitStatus::Code(0), Redacted::default());
        let fact =
            Fact::Exited { slot: slot(text), attempt: record.attempt, workload, status, tail };
        let _verdict = state.fold(fact, at(1));
    }
    let counts = |shape: &ClusterShape| {
        let current = standing(&state, shape);
        (current.ready, current.want)
    };
    assert_eq!(counts(&shape), (3, 3));
    assert_eq!(counts(&powered(&shape, "job", |power| power.switched(true))), (1, 1));
    assert_eq!(counts(&powered(&shape, "job", |p| p.switched_slot(1, true, 2))), (2, 2));
}

/// The change is decided but not yet folded. Other groups are unaffected.
#[test]
fn group_with_a_pending_update_change_is_not_stuck() {
    let old = shape(&[("db", 1), ("web", 2)]);
    let new = shape_with(2, &[("db", 1, "v1"), ("web", 2, "v2")], &policy(0, 1));
    let text = Redacted::new("five failures");
    let held = Hold { code: HoldCode::CrashLoop, text, since: T0 };
    let mut db = in_stage(&old, "db-0", stage(StageName::Destroyed));
    db.hold = Some(Box::new(held));
    let ready = ["web-0", "web-1"].map(|text| in_stage(&old, text, stage(StageName::Dormant)));
    let mut state = state([db].into_iter().chain(ready));
    let waits = |state: &ClusterState| {
        let rows = seen(state, &new, at(1)).outstanding;
        rows.into_iter().map(|row| (row.group.to_string(), row.waits_for)).collect::<Vec<_>>()
    };
    let rows = waits(&state);
    assert!(rows.contains(&("db".to_owned(), WaitsFor::Person)), "{rows:?}");
    let of_web = |rows: &[(String, WaitsFor)]| {
        rows.iter().filter(|(name, _)| name == "web").map(|(_, waits)| *waits).collect::<Vec<_>>()
    };
    assert!(of_web(&rows).iter().all(|waits| *waits == WaitsFor::Itself), "{rows:?}");
    for (group, change) in reconcile(&state, &new, at(1)).rollouts {
        let _begun = state.fold(Fact::Rollout { group, change }, at(1));
    }
    assert!(
        of_web(&waits(&state)).contains(&WaitsFor::Others),
        "it waits for another node's update"
    );
}

#[test]
fn empty_group_ignores_an_unobserved_provider() {
    let empty = shape(&[("web", 0)]);
    let mut state = state([]);
    let listing = Listing::Unknown(Redacted::new("no route"));
    let (provider, grace, asked_at) = (provider(), GRACE, at(1));
    let _verdict =
        state.fold(Fact::Listed { provider, listing, asked_at, grace, fence: FENCE }, at(1));
    assert_eq!(seen(&state, &empty, at(2)), Outlook::default());
    assert_eq!(seen(&state, &shape(&[("web", 1)]), at(2)).outstanding.len(), 2);
}

#[test]
fn equal_entries_are_merged_and_distinct_ones_listed_up_to_a_limit() {
    let most = u32::try_from(limits::OUTSTANDING_MAX).expect("few");
    for count in [2, most, most + 3] {
        let shape = shape(&[("web", count)]);
        let waits = |n: u32| {
            let mut record = in_stage(&shape, &format!("web-{n}"), stage(StageName::Destroyed));
            (record.backoff.failures, record.backoff.not_before) = (n + 1, Some(at(9_000)));
            record
        };
        let outlook = seen(&state((0..count).map(waits)), &shape, at(1));
        let counts: Vec<u32> = outlook.outstanding.iter().map(|row| row.count).collect();
        assert_eq!(counts.len(), count.min(most) as usize);
        assert_eq!(counts.iter().sum::<u32>(), count);
        assert!(counts[1..].iter().all(|count| *count == 1), "{counts:?}");
    }
}

#[test]
fn orphans_are_counted_per_provider() {
    let shape = shape(&[("web", 1)]);
    let mut state = state([in_stage(&shape, "web-0", stage(StageName::Dormant))]);
    let attempt = of(&state, "web-0").attempt;
    let stray = |n: u8| OwnedLease {
        attempt: Uuid::from_bytes([n; 16]),
        ..owned("web-3", attempt, &format!("x-{n}"))
    };
    let listing = Listing::Complete(vec![owned("web-0", attempt, "l-1"), stray(8), stray(9)]);
    let (provider, grace, asked_at) = (provider(), GRACE, at(1));
    let _logged =
        state.fold(Fact::Listed { provider, listing, asked_at, grace, fence: FENCE }, at(1));
    let counts: Vec<_> =
        seen(&state, &shape, at(2)).outstanding.iter().map(|row| row.count).collect();
    assert_eq!(counts, [2]);
}

#[test]
fn running_job_is_listed_once() {
    let job = gated(1, "v1", &[("task", 1, GroupKind::Job, &[])]).expect("a shape");
    for name in [StageName::HandedOff, StageName::Dormant] {
        let state = state([in_stage(&job, "task-0", stage(name))]);
        let rows = seen(&state, &job, at(1)).outstanding;
        assert_eq!(rows.iter().map(|row| row.count).collect::<Vec<_>>(), [1], "{name:?}");
    }
}

#[test]
fn stopped_node_in_a_paused_update_is_listed_only_if_outdated() {
    let (old, new) = (web(1, 3, "v1", &policy(0, 1)), web(2, 3, "v2", &policy(0, 1)));
    let off = powered(&new, "web", |power| power.switched(true));
    let target = new.group(&group("web")).expect("the group").revision;
    let patience = Millis::from_secs(60);
    let begin = RolloutChange::Begin { target, prior: None, reverts: false, patience };
    let stopped =
        |shape: &ClusterShape, text| in_stage(shape, text, stage(StageName::EndpointKnown));
    let mut state = state([stopped(&new, "web-0"), stopped(&old, "web-1"), stopped(&old, "web-2")]);
    let update = Fact::Rollout { group: group("web"), change: begin };
    for fact in [update, Fact::Paused(group("web"), true)] {
        let _verdict = state.fold(fact, T0);
    }
    let rows = seen(&state, &off, at(1)).outstanding;
    let counts: Vec<_> = rows.iter().map(|row| (row.count, row.waits_for)).collect();
    assert_eq!(counts, [(2, WaitsFor::Person)], "{rows:?}");
}
