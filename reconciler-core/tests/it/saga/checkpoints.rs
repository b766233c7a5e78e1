//! Checkpoints: their text, class and recovery lane, and how an operation's checkpoint is derived
//! from its steps.

use std::collections::BTreeSet;

use reconciler_core::{
    checkpoint::{
        CHECKPOINT_LEN_MAX, CheckpointClass as Class, CheckpointError, Direction, FinalizerMark,
        OperationCheckpoint, OperationMarks, RecoveryLane as Lane, StepCheckpoint, StepMark,
        derive_operation,
    },
    effect::{ActionKind, CommandKind},
    fold::StepEnd,
};

/// Every checkpoint, with its class and lane.
const ROWS: [(&str, Class, Lane); 27] = [
    ("intent-persisted", Class::Intent, Lane::Resume),
    ("web-0:effect-pending", Class::ForwardEffect, Lane::Reobserve),
    ("web-0:verified", Class::Verification, Lane::Complete),
    ("web-0:verified-after-resume", Class::Verification, Lane::Complete),
    ("web-0:cancelled-before-effect", Class::Interruption, Lane::Resume),
    ("web-0:cancelled-no-effect", Class::Interruption, Lane::Resume),
    ("web-0:ambiguous-after-resume", Class::SafeHold, Lane::SafeHold),
    ("web-0:ambiguous-effect", Class::SafeHold, Lane::SafeHold),
    ("web-0:accepted-without-effect", Class::SafeHold, Lane::SafeHold),
    ("web-0:context-stale", Class::SafeHold, Lane::SafeHold),
    ("web-0:irreversible-effect-safe-hold", Class::SafeHold, Lane::SafeHold),
    ("web-0:compensation-pending", Class::Compensation, Lane::Reobserve),
    ("web-0:compensated", Class::Compensation, Lane::Complete),
    ("web-0:compensation-ambiguous-after-resume", Class::Compensation, Lane::SafeHold),
    ("web-0:compensation-attempts-exhausted", Class::Compensation, Lane::SafeHold),
    ("web-0:compensation-context-stale", Class::Compensation, Lane::SafeHold),
    ("web-0:compensation-failed", Class::Compensation, Lane::SafeHold),
    ("web-0:compensation-record-mismatch", Class::Compensation, Lane::SafeHold),
    ("web-0:compensation-unavailable", Class::Compensation, Lane::SafeHold),
    ("web-0:restored-health-safe-hold", Class::RestoredHealth, Lane::SafeHold),
    ("rollback-restored-health-safe-hold", Class::RestoredHealth, Lane::SafeHold),
    ("rollback-restored-health-verified", Class::RestoredHealth, Lane::Complete),
    ("finalizer:started", Class::Finalizer, Lane::Reobserve),
    ("finalizer:failed", Class::Finalizer, Lane::Reobserve),
    ("finalizer:verified", Class::Finalizer, Lane::Complete),
    ("verified", Class::Terminal, Lane::Complete),
    ("compensated", Class::Terminal, Lane::Complete),
];

fn step(text: &str) -> StepCheckpoint {
    text.parse().expect("a checkpoint of a step")
}

/// Steps that are not the last step of a deletion.
fn starts<'a>(texts: &'a [&str]) -> impl Iterator<Item = (ActionKind, StepCheckpoint)> + 'a {
    texts.iter().map(|text| (CommandKind::StartBootstrap.into(), step(text)))
}

fn derive(texts: &[&str]) -> String {
    derive_operation(starts(texts), OperationMarks::default()).to_string()
}

#[test]
fn each_checkpoint_has_its_text_class_and_lane() {
    for (text, class, lane) in ROWS {
        let checkpoint: OperationCheckpoint = text.parse().expect(text);
        assert_eq!(checkpoint.row().class, class, "{text}");
        assert_eq!(checkpoint.row().lane, lane, "{text}");
        assert_eq!(checkpoint.to_string(), text);
    }
    assert_eq!(StepMark::ALL.len() + OperationCheckpoint::OWN.len(), ROWS.len());
    for class in Class::ALL {
        assert!(ROWS.iter().any(|(_, of, _)| *of == class), "{}", class.as_str());
    }
}

#[test]
fn only_exact_names_parse_as_checkpoints() {
    assert_eq!("".parse::<StepCheckpoint>(), Err(CheckpointError::Empty));
    let long = "x".repeat(CHECKPOINT_LEN_MAX + 1);
    assert_eq!(long.parse::<OperationCheckpoint>(), Err(CheckpointError::Oversize(256)));
    let wrong = [
        "web-0:Verified",
        "web-0:verified ",
        " web-0:verified",
        "web-0: verified",
        "web:verified",
        "web-0:verified:verified",
        "web-0:intent-persisted",
        "web-0:rollback-restored-health-verified",
        "effect-pending",
        "web-0:",
        ":verified",
        "safe-hold",
        "interrupted",
        "finalizer:",
        "finalizer:Started",
    ];
    for text in wrong {
        let found = text.parse::<OperationCheckpoint>();
        assert_eq!(found, Err(CheckpointError::Unknown(text.into())), "{text}");
    }
}

/// The order is safe-hold, restored-health, compensation, finalizer, interruption, forward-effect,
/// verification, intent.
#[test]
fn class_with_the_highest_precedence_wins() {
    let order = [
        "intent",
        "verification",
        "forward-effect",
        "interruption",
        "finalizer",
        "compensation",
        "restored-health",
        "safe-hold",
        "terminal",
    ];
    assert_eq!(Class::ALL.map(Class::as_str), order);
    assert!(Class::ALL.is_sorted());
    let priorities = [
        "web-0:verified",
        "web-1:effect-pending",
        "web-2:cancelled-no-effect",
        "web-3:compensated",
        "web-4:restored-health-safe-hold",
        "web-5:ambiguous-effect",
    ];
    assert_eq!(derive(&[]), "intent-persisted");
    for (n, strongest) in priorities.iter().enumerate() {
        let mut some: Vec<&str> = priorities[..=n].to_vec();
        assert_eq!(derive(&some), *strongest);
        some.reverse();
        assert_eq!(derive(&some), *strongest);
    }
}

#[test]
fn later_step_supersedes_earlier_ones_of_its_slot() {
    let steps = ["web-0:cancelled-no-effect", "web-1:effect-pending", "web-0:verified"];
    assert_eq!(derive(&steps), "web-1:effect-pending");
}

#[test]
fn restored_health_ranks_above_compensation_and_below_holds() {
    for (proven, text) in
        [(true, "rollback-restored-health-verified"), (false, "rollback-restored-health-safe-hold")]
    {
        let marks = OperationMarks { restored: Some(proven) };
        let derive = |texts: &[&str]| derive_operation(starts(texts), marks).to_string();
        assert_eq!(derive(&["web-0:compensated", "web-1:verified"]), text);
        assert_eq!(derive(&["web-0:restored-health-safe-hold"]), text);
        assert_eq!(derive(&["web-0:ambiguous-effect"]), "web-0:ambiguous-effect");
    }
}

/// In a rollback every result has a compensation checkpoint. Going forward, only a success seen by
/// another driver has a special one.
#[test]
fn step_checkpoint_depends_on_the_direction() {
    for before in StepMark::ALL {
        for end in StepMark::ALL {
            let back = end.settled(Some(before), Direction::Rollback).row().class;
            assert!(back.is_rollback(), "{before:?} to {end:?} is {back:?}");
            let resumed = end == StepMark::Verified && before == StepMark::AmbiguousAfterResume;
            let forward = if resumed { StepMark::VerifiedAfterResume } else { end };
            assert_eq!(end.settled(Some(before), Direction::Forward), forward);
        }
    }
    let back = |end: StepMark| end.settled(None, Direction::Rollback);
    assert_eq!(back(StepMark::Verified), StepMark::Compensated);
    assert_eq!(back(StepMark::CancelledNoEffect), StepMark::CompensationPending);
    assert_eq!(back(StepMark::AmbiguousAfterResume), StepMark::CompensationAmbiguous);
    assert_eq!(back(StepMark::ContextStale), StepMark::CompensationStale);
    assert_eq!(Direction::Rollback.pending(), StepMark::CompensationPending);
}

/// They rank below compensation and above steps in progress. A completed one hides no other step.
#[test]
fn destroy_lease_step_has_finalizer_checkpoints() {
    let destroys_lease = |text: &str| (ActionKind::from(CommandKind::DestroyLease), step(text));
    let beside = |text: &str, other: &str| {
        let steps = [destroys_lease(text)].into_iter().chain(starts(&[other]).collect::<Vec<_>>());
        derive_operation(steps, OperationMarks::default()).to_string()
    };
    for (text, current) in [
        ("web-9:effect-pending", "finalizer:started"),
        ("web-9:cancelled-no-effect", "finalizer:failed"),
        ("web-9:verified", "finalizer:verified"),
        ("web-9:verified-after-resume", "finalizer:verified"),
        // It is no finalizer if it was cancelled early, is ambiguous, or is part of a rollback.
        ("web-9:cancelled-before-effect", "web-9:cancelled-before-effect"),
        ("web-9:ambiguous-effect", "web-9:ambiguous-effect"),
        ("web-9:accepted-without-effect", "web-9:accepted-without-effect"),
        ("web-9:compensated", "web-9:compensated"),
    ] {
        let alone = derive_operation([destroys_lease(text)].into_iter(), OperationMarks::default());
        assert_eq!(alone.to_string(), current, "{text}");
    }
    for open in ["web-9:effect-pending", "web-9:cancelled-no-effect"] {
        let current = step(open).of_operation(CommandKind::DestroyLease.into()).to_string();
        assert_eq!(beside(open, "web-0:effect-pending"), current);
        assert_eq!(beside(open, "web-0:cancelled-no-effect"), current);
        assert_eq!(beside(open, "web-0:compensated"), "web-0:compensated");
    }
    assert_eq!(beside("web-9:verified", "web-0:effect-pending"), "web-0:effect-pending");
    assert_eq!(beside("web-9:verified", "web-0:cancelled-no-effect"), "web-0:cancelled-no-effect");
    let lanes = FinalizerMark::ALL.map(|mark| OperationCheckpoint::Finalizer(mark).row().lane);
    assert_eq!(lanes, [Lane::Reobserve, Lane::Reobserve, Lane::Complete]);
}

#[test]
fn every_mark_is_written_or_known_to_be_unused() {
    let pending = Direction::ALL.map(Direction::pending);
    let mut written: BTreeSet<StepMark> = pending.into();
    for direction in Direction::ALL {
        for before in StepMark::ALL.map(Some).into_iter().chain([None]) {
            written.extend(StepEnd::ALL.map(|end| end.mark().settled(before, direction)));
        }
    }
    let never = [
        // A group hold records this. The hook's own step stays verified.
        StepMark::IrreversibleEffect,
        // Tries are counted across attempts, and a slot hold records that they are used up.
        StepMark::CompensationExhausted,
        // The mismatching row is kept as evidence. A group hold records this.
        StepMark::CompensationMismatch,
        // An operation without a rollback target is never rolled back.
        StepMark::CompensationUnavailable,
        // Restored health is proven per group, so the mark is the group's.
        StepMark::RestoredHealthHold,
    ];
    written.extend(never);
    assert_eq!(written, BTreeSet::from(StepMark::ALL));
    assert!(StepEnd::ALL.iter().all(|end| !never.contains(&end.mark())));
    let finalizers = StepMark::ALL.map(|mark| mark.finalizer(CommandKind::DestroyLease.into()));
    for mark in FinalizerMark::ALL {
        assert!(finalizers.contains(&Some(mark)), "{mark:?}");
    }
}
