//! Hooks after a driver crash: a completed hook never runs again, no hook is skipped, and a hook
//! with an unknown outcome is not repeated.

use reconciler_core::{
    desired::{HookPoint, Policy},
    effect::{
        ActionKind, CommandKind, ExitStatus, HookSight, HookState, Inspection, WorkloadState,
    },
    fold::{Fact, Transition, Verdict},
    hold::HoldCode,
    id::IdempotencyKey,
    observed::{AttemptSide, DeleteReason, NodeStage, StageName},
    reconcile::{explain, reconcile},
    redact::Redacted,
    time::{Millis, Timestamp},
};

use super::steps::{ALL, CANCEL, PRE_STOP, hooked, node, sent, settled};
use crate::{
    rollout::outcomes::run,
    support::{
        builders::{powered, shape_with, slot},
        resource::hook_key,
        world::{Fate, World},
    },
};

/// The state in which an inspection finds a hook after its driver crashed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Seen {
    Nothing,
    AnotherOne,
    Completed,
    Failed,
    Lost,
    Untold,
    Running,
}

/// A world in which the hook at `point` is in flight.
fn with_hook_in_flight(point: HookPoint) -> World {
    let mut world = if point.is_of_start() { hooked(ALL) } else { settled(ALL) };
    if !point.is_of_start() {
        world.reshape(powered(&world.shape, "web", |power| power.switched(true)));
    }
    let _plan = world.pass();
    while !world.flights.iter().any(|flight| flight.action.kind() == ActionKind::Hook(point)) {
        world.deliver(0, Fate::Succeed);
        world.advance(Millis::from_secs(1));
        let _plan = world.pass();
    }
    world
}

/// Crashes the driver. Its successor finds the hook as `seen`.
fn crash_driver(world: &mut World, point: HookPoint, seen: Seen) {
    world.flights.clear();
    world.log.clear();
    let record = node(world);
    let mark = record.hook_mark(point).expect("a hook in flight");
    let key = hook_key(record.attempt.uuid, point, mark.session);
    let resource = world.resources.get_mut(&record.attempt.uuid).expect("a lease");
    let ended = |status| HookState::Ended { status, tail: Redacted::new("bye") };
    let begun = |state| HookSight::Begun { key, state };
    let another = IdempotencyKey::from_bytes([9; 32]);
    resource.hook = match seen {
        Seen::Nothing => HookSight::Nothing,
        Seen::AnotherOne => HookSight::Begun { key: another, state: ended(ExitStatus::Code(0)) },
        Seen::Completed => begun(ended(ExitStatus::Code(0))),
        Seen::Failed => begun(ended(ExitStatus::Code(3))),
        Seen::Lost => begun(ended(ExitStatus::Unknown)),
        Seen::Untold => HookSight::Untold,
        Seen::Running => begun(HookState::Running),
    };
    if seen != Seen::Nothing && seen != Seen::AnotherOne {
        resource.hooks.insert(key, ExitStatus::Code(0));
    }
    world.restart();
}

fn held(world: &World) -> Option<HoldCode> {
    node(world).hold.map(|hold| hold.code)
}

const UNCERTAIN: [Seen; 2] = [Seen::Lost, Seen::Untold];

#[test]
fn inspection_resolves_a_hook_after_a_driver_crash() {
    for point in HookPoint::ALL {
        let kind = ActionKind::Hook(point);
        let again = |world: &mut World| sent(world).iter().filter(|sent| **sent == kind).count();
        for seen in [Seen::Nothing, Seen::AnotherOne] {
            let mut world = with_hook_in_flight(point);
            let first = node(&world).attempt;
            crash_driver(&mut world, point, seen);
            run(&mut world, 40, |_, _| Fate::Succeed);
            assert_eq!(
                again(&mut world),
                1,
                "{point:?} {seen:?}: a hook that never started is run"
            );
            assert_eq!((held(&world), node(&world).attempt), (None, first));
        }
        let mut world = with_hook_in_flight(point);
        let first = node(&world).attempt;
        crash_driver(&mut world, point, Seen::Completed);
        run(&mut world, 40, |_, _| Fate::Succeed);
        assert_eq!(again(&mut world), 0, "{point:?}: a completed hook never runs again");
        assert_eq!((held(&world), node(&world).attempt), (None, first));

        let mut world = with_hook_in_flight(point);
        crash_driver(&mut world, point, Seen::Failed);
        run(&mut world, 40, |_, _| Fate::Succeed);
        let fresh = node(&world).attempt != first;
        assert_eq!(fresh, point.is_of_start(), "{point:?}: a failed start is a failed attempt");
        assert_eq!(again(&mut world), 1, "{point:?}: it runs in the next attempt or try");
        assert_eq!(held(&world), None);
    }
}

/// After a release it counts as having run.
#[test]
fn hook_with_unknown_outcome_is_held_and_never_repeated() {
    for (point, seen) in HookPoint::ALL.into_iter().flat_map(|p| UNCERTAIN.map(|seen| (p, seen))) {
        let mut world = with_hook_in_flight(point);
        crash_driver(&mut world, point, seen);
        run(&mut world, 40, |_, _| Fate::Succeed);
        assert_eq!(held(&world), Some(HoldCode::HookUnknown), "{point:?} {seen:?}");
        assert!(sent(&mut world).is_empty(), "{point:?} {seen:?}: a held slot sends nothing");
        let plan = reconcile(&world.state, &world.shape, world.now);
        let reason = plan.reasons.iter().find(|(at, _)| *at == slot("web-0")).map(|(_, r)| r);
        let why = explain(&slot("web-0"), reason, &world.state, &world.shape, world.now);
        let text = why.to_string();
        let session = node(&world).hooks.doubt.expect("an ambiguous hook").session;
        let doubt = format!("hook in doubt: {} of session {session}", point.as_str());
        assert!(text.contains(&doubt) && text.contains("levelhead release web-0"), "{text}");
        // The hold survives another restart.
        world.restart();
        run(&mut world, 5, |_, _| Fate::Succeed);
        assert_eq!(held(&world), Some(HoldCode::HookUnknown));
        let released = world.state.fold(Fact::ReleasedSlot(slot("web-0")), world.now);
        assert_eq!(released, Verdict::Applied);
        assert!(world.settle().is_some());
        let log = sent(&mut world);
        assert!(!log.contains(&ActionKind::Hook(point)), "{point:?} {seen:?}: {log:?}");
        assert_eq!(node(&world).hooks.doubt, None);
    }
}

#[test]
fn running_hook_is_awaited_until_its_timeout_and_then_held() {
    for point in HookPoint::ALL {
        let mut world = with_hook_in_flight(point);
        crash_driver(&mut world, point, Seen::Running);
        run(&mut world, 8, |_, _| Fate::Succeed);
        assert_eq!(
            (held(&world), sent(&mut world)),
            (None, Vec::new()),
            "{point:?}: the hook may still finish"
        );
        assert!(node(&world).ambiguity.is_some());
        run(&mut world, 120, |_, _| Fate::Succeed);
        assert_eq!(held(&world), Some(HoldCode::HookUnknown), "{point:?}");
    }
}

/// The workload's state is considered only after that.
#[test]
fn running_hook_is_awaited_exactly_until_its_timeout() {
    let over = (Some(HoldCode::HookUnknown), false, StageName::Failed);
    for (early, want) in [(1, (None, true, StageName::BootstrapRunning)), (0, over)] {
        let mut world = with_hook_in_flight(HookPoint::PostStart);
        crash_driver(&mut world, HookPoint::PostStart, Seen::Running);
        let attempt = node(&world).attempt.uuid;
        let resource = world.resources.get_mut(&attempt).expect("a lease");
        let (status, tail) = (ExitStatus::Code(1), Redacted::default());
        resource.workload = WorkloadState::Exited { status, tail };
        let record = node(&world);
        let open = record.ambiguity.clone().expect("the outcome is unknown");
        let end = open.since.after(open.command.timeout(&record.policy));
        world.now = Timestamp::from_millis(end.as_millis() - early);
        world.inspect(&slot("web-0"), AttemptSide::Present);
        let now = node(&world);
        let found = (held(&world), now.ambiguity.is_some(), now.stage.name());
        assert_eq!(found, want, "{early} ms early");
    }
}

#[test]
fn ambiguous_start_hook_does_not_block_deletion() {
    for reason in [DeleteReason::Replaced, DeleteReason::Failed, DeleteReason::Rerun] {
        let mut world = with_hook_in_flight(HookPoint::PreStart);
        let fact =
            Fact::Decided { slot: slot("web-0"), transition: Transition::BeginDelete(reason) };
        assert_eq!(world.state.fold(fact, world.now), Verdict::Applied);
        crash_driver(&mut world, HookPoint::PreStart, Seen::Untold);
        world.inspect(&slot("web-0"), AttemptSide::Present);
        assert_eq!((held(&world), node(&world).hooks.doubt), (None, None), "{reason:?}");
        assert!(node(&world).ambiguity.is_none());
    }
}

#[test]
fn failed_hook_reports_its_name_status_and_output() {
    let mut world = with_hook_in_flight(HookPoint::PreStart);
    crash_driver(&mut world, HookPoint::PreStart, Seen::Failed);
    world.inspect(&slot("web-0"), AttemptSide::Present);
    let NodeStage::Failed { failure, .. } = &node(&world).stage else { panic!("it failed") };
    let message = failure.message.as_str();
    assert!(["pre-start hook", "3", "bye"].iter().all(|word| message.contains(word)), "{message}");
}

#[test]
fn ambiguous_hook_does_not_block_removal() {
    let nothing = |world: &mut World| {
        let generation = world.shape.generation.next().get();
        world.reshape(shape_with(generation, &[], &Policy::default()));
    };
    for (point, before) in HookPoint::ALL.into_iter().flat_map(|p| [true, false].map(|b| (p, b))) {
        let mut world = with_hook_in_flight(point);
        if !before {
            nothing(&mut world);
        }
        crash_driver(&mut world, point, Seen::Lost);
        run(&mut world, 3, |_, _| Fate::Succeed);
        if before {
            assert_eq!(held(&world), Some(HoldCode::HookUnknown));
            nothing(&mut world);
        }
        assert!(world.settle().is_some(), "{point:?}");
        assert!(world.resources.is_empty());
        assert!(!sent(&mut world).contains(&ActionKind::Hook(point)), "the hook is not repeated");
    }
}

/// Unlike a removal, a replacement waits for the hook.
#[test]
fn ambiguous_stop_hook_blocks_replacement() {
    let mut world = settled(ALL);
    let generation = world.shape.generation.next().get();
    let policy = Policy { hooks: crate::support::trace::hooks(ALL), ..Policy::default() };
    world.reshape(shape_with(generation, &[("web", 1, "v2")], &policy));
    while !world.flights.iter().any(|flight| flight.action.kind() == PRE_STOP) {
        world.deliver(0, Fate::Succeed);
        world.advance(Millis::from_secs(1));
        let _plan = world.pass();
    }
    crash_driver(&mut world, HookPoint::PreStop, Seen::Lost);
    run(&mut world, 10, |_, _| Fate::Succeed);
    assert_eq!((held(&world), sent(&mut world)), (Some(HoldCode::HookUnknown), Vec::new()));
    let _released = world.state.fold(Fact::ReleasedSlot(slot("web-0")), world.now);
    assert!(world.settle().is_some());
    let log = sent(&mut world);
    assert!(log.first() == Some(&CANCEL) && !log.contains(&PRE_STOP), "{log:?}");
}

#[test]
fn listing_does_not_resolve_a_hook() {
    let mut world = with_hook_in_flight(HookPoint::PostStart);
    crash_driver(&mut world, HookPoint::PostStart, Seen::Completed);
    world.advance(Millis::from_secs(1));
    let before = node(&world);
    let uuid = before.attempt.uuid;
    world.resources.get_mut(&uuid).expect("a lease").workload =
        reconciler_core::effect::WorkloadState::Exited {
            status: ExitStatus::Code(1),
            tail: Redacted::default(),
        };
    let listing = reconciler_core::effect::Listing::Complete(world.inventory());
    world.list(listing);
    assert_eq!(node(&world), before, "the hook waits for an inspection");
    let _plan = world.pass();
    let after = node(&world);
    assert!(after.hooks.completed.is_some() && after.ambiguity.is_none());
    assert_eq!(after.backoff.failures, 1, "the same inspection shows that the workload is gone");
}

#[test]
fn lost_lease_resolves_an_ambiguous_hook() {
    let mut world = with_hook_in_flight(HookPoint::PreStart);
    crash_driver(&mut world, HookPoint::PreStart, Seen::Lost);
    let attempt = node(&world).attempt;
    let inspected = Fact::Looked {
        slot: slot("web-0"),
        attempt,
        look: Inspection::Absent,
        visibility: Millis::ZERO,
        idle: None,
    };
    assert_eq!(world.state.fold(inspected, world.now), Verdict::Applied);
    let record = node(&world);
    assert!(record.hold.is_none() && record.ambiguity.is_none());
    assert_eq!(record.backoff.failures, 1);
    assert!(!record.is_under_way(CommandKind::CreateLease));
}
