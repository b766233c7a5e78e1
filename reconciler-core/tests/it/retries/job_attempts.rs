//! A job's attempts count over its whole run, however each one ends.

#![cfg(test)]

use reconciler_core::{
    desired::{ClusterShape, GroupKind, GroupSettings, Policy, RunNodeGroupSpec},
    effect::{ExitStatus, HookSight, Inspection, WorkloadState},
    fold::{Fact, Transition, Verdict},
    hold::{Hold, HoldCode},
    id::SessionId,
    job::{self, Outputs, Preemptions},
    observed::{
        ClusterState, Endpoint, LeaseFacts, NodeRecord, NodeStage, ProviderMetadata, StageName,
    },
    redact::Redacted,
    time::Millis,
};

use crate::{
    properties::invariants::journaled,
    support::builders::{
        at, group, in_stage, inspected, lease, member, node_spec, of, shape_with, slot, state,
    },
};

const SLOT: &str = "task-0";
const ATTEMPTS: u32 = 9;

fn policy(kind: GroupKind) -> Policy {
    let mut policy = Policy { kind, ..Policy::default() };
    policy.restart.attempts = ATTEMPTS;
    policy
}

fn task(kind: GroupKind) -> ClusterShape {
    shape_with(1, &[("task", 1, "v1")], &policy(kind))
}

fn lease_with(entry: &str, value: &str) -> LeaseFacts {
    let handle = ProviderMetadata::new([(entry.to_owned(), value.to_owned())].into());
    LeaseFacts { handle, ..lease("l-1") }
}

fn exited(lease: LeaseFacts, code: i32) -> Inspection {
    let workload =
        WorkloadState::Exited { status: ExitStatus::Code(code), tail: Redacted::default() };
    Inspection::Present { lease, endpoint: None, workload, hook: HookSight::default() }
}

/// A ready node that has crashed `failures` times on a machine which allows two restarts in a row.
fn rented(shape: &ClusterShape, failures: u32) -> NodeRecord {
    let stage = NodeStage::HandedOff {
        lease: lease_with(ProviderMetadata::RESTARTS_IN_PLACE, "2"),
        endpoint: Endpoint::default(),
        member: member(),
        stable_at: at(1),
    };
    let mut record = in_stage(shape, SLOT, stage);
    record.backoff.failures = failures;
    record.backoff.delays = failures;
    record.next_session = SessionId::new(u64::from(failures) + 2);
    record
}

fn decided(state: &mut ClusterState, transition: Transition) {
    assert_eq!(state.fold(Fact::Decided { slot: slot(SLOT), transition }, at(1)), Verdict::Applied);
}

/// Such a node once it is stable, as the next driver finds it.
fn stable(kind: GroupKind, failures: u32) -> ClusterState {
    let mut state = state([rented(&task(kind), failures)]);
    decided(&mut state, Transition::Rest);
    journaled(&state, at(1))
}

#[test]
fn last_attempt_of_a_job_is_held_however_late_it_ends() {
    for (case, end) in [
        ("crash", exited(lease("l-1"), 1)),
        ("outbid", exited(lease_with(ProviderMetadata::LOST, "outbid"), 1)),
        ("machine gone", Inspection::Absent),
    ] {
        let mut job = stable(GroupKind::Job, ATTEMPTS - 1);
        let _folded = inspected(&mut job, SLOT, end.clone(), at(900_000));
        let record = of(&job, SLOT);
        assert_eq!(record.hold.as_ref().map(|hold| hold.code), Some(HoldCode::CrashLoop), "{case}");
        assert_eq!(record.stage.name(), StageName::Failed, "{case}: its machine is given up");

        let mut service = stable(GroupKind::Service, ATTEMPTS - 1);
        let _folded = inspected(&mut service, SLOT, end, at(900_000));
        assert_eq!(of(&service, SLOT).backoff.failures, 1, "{case}");
    }
}

/// Outbids a job with the default attempts, whose earlier preemptions and saves are given.
fn outbid(terms: Preemptions, earlier: u32, has_new_save: bool) -> NodeRecord {
    let mut record = rented(&task(GroupKind::Job), 0);
    let job = record.job_mut();
    job.terms.preemptions = terms;
    job.interruptions.preemptions = earlier;
    job.interruptions.has_new_save = has_new_save;

    let providers = [(record.spec.provider.clone(), false)].into();
    let mut state = state([record]).with_retries(providers, at(0));
    let lost = exited(lease_with(ProviderMetadata::LOST, "outbid"), 1);
    let _folded = inspected(&mut state, SLOT, lost, at(1));
    NodeRecord::clone(&of(&state, SLOT))
}

#[test]
fn preemption_after_a_save_is_free_up_to_a_limit() {
    let last = Preemptions::MAX - 1;
    for (terms, earlier, has_new_save, failed, is_held) in [
        (Preemptions::Counted, 0, true, 1, false),
        (Preemptions::Limited, 0, false, 1, false),
        (Preemptions::Limited, last - 1, true, 0, false),
        (Preemptions::Limited, last, true, 0, true),
        (Preemptions::Unlimited, last, true, 0, false),
    ] {
        let record = outbid(terms, earlier, has_new_save);
        let found = (record.failed_attempts(), record.hold.is_some());
        assert_eq!(found, (Some(failed), is_held), "{terms:?} after {earlier}");
    }
}

#[test]
fn job_keeps_its_machine_after_crashes_that_are_far_apart() {
    let mut late = stable(GroupKind::Job, 5);
    let _folded = inspected(&mut late, SLOT, exited(lease("l-1"), 1), at(900_000));
    assert_eq!(of(&late, SLOT).failed_attempts(), Some(6));
    assert_eq!(of(&late, SLOT).stage.name(), StageName::EndpointKnown);

    let mut early = state([rented(&task(GroupKind::Job), 2)]);
    let _folded = inspected(&mut early, SLOT, exited(lease("l-1"), 1), at(1));
    assert_eq!(of(&early, SLOT).stage.name(), StageName::Failed);
}

#[test]
fn restart_between_two_attempts_begins_a_new_count() {
    let mut state = stable(GroupKind::Job, 5);
    let _folded = inspected(&mut state, SLOT, exited(lease("l-1"), 1), at(1));
    let mut spec = task(GroupKind::Job).expand().remove(0);
    spec.round += 1;
    decided(&mut state, Transition::Retune(Box::new(spec)));
    assert_eq!(of(&state, SLOT).failed_attempts(), Some(0));
}

#[test]
fn group_keeps_its_count_when_its_nodes_give_up_their_machines() {
    let base = task(GroupKind::Job);
    let pair =
        RunNodeGroupSpec::new(group("task"), 2, node_spec("v1").together(), policy(GroupKind::Job));
    let shape = ClusterShape::new(base.run.clone(), base.uuid, base.generation, [pair]).unwrap();
    let mut held = in_stage(&shape, "task-1", NodeStage::Destroyed { at: at(1), failure: None });
    let text = Redacted::new("no machine is on offer");
    held.hold = Some(Box::new(Hold { code: HoldCode::CrashLoop, text, since: at(1) }));
    let mut state = state([rented(&shape, 3), held]);
    for decision in job::decide(&state, &shape, at(2)) {
        let verdict = state.fold_job(&decision.slot, decision.attempt, &decision.change, at(2));
        assert_eq!(verdict, Verdict::Applied);
    }
    assert!(of(&state, SLOT).deletion.is_some());
    assert_eq!(of(&state, "task-1").failed_attempts(), Some(3));
}

/// `state` after the rules for jobs have run on it.
fn with_terms(mut state: ClusterState, shape: &ClusterShape) -> ClusterState {
    for decision in job::decide(&state, shape, at(1)) {
        let verdict = state.fold_job(&decision.slot, decision.attempt, &decision.change, at(1));
        assert_eq!(verdict, Verdict::Applied);
    }
    state
}

#[test]
fn job_on_a_rented_machine_has_outputs_although_its_group_declares_none() {
    for (kind, is_fetched) in [(GroupKind::Job, true), (GroupKind::Service, false)] {
        let shape = task(kind);
        let state = with_terms(state([rented(&shape, 0)]), &shape);
        assert_eq!(of(&state, SLOT).has_unfetched_outputs(), is_fetched, "{kind:?}");
    }
}

/// A rented job with the default policy and `settings`, after its workload has come to `end`.
fn after_end(settings: GroupSettings, end: Inspection) -> NodeRecord {
    let policy = Policy { kind: GroupKind::Job, ..Policy::default() };
    let shape =
        shape_with(1, &[("task", 1, "v1")], &policy).with_settings(&group("task"), settings);
    let record = rented(&shape, 0);
    let providers = [(record.spec.provider.clone(), false)].into();
    let mut state = with_terms(state([record]).with_retries(providers, at(0)), &shape);

    let _folded = inspected(&mut state, SLOT, end, at(2));
    NodeRecord::clone(&of(&state, SLOT))
}

#[test]
fn own_failure_of_a_job_is_final_unless_it_resumes_or_sets_attempts() {
    let minimal = GroupSettings::default;
    let mut limited = minimal();
    limited.limit_attempts = true;
    let mut resuming = minimal();
    let every = Some(Millis::from_secs(60));
    resuming.job.outputs = Some(Outputs { every, ..Outputs::default() });
    let crash = || exited(lease("l-1"), 1);

    for (case, settings, end, is_held) in [
        ("crash", minimal(), crash(), true),
        ("outbid", minimal(), exited(lease_with(ProviderMetadata::LOST, "outbid"), 1), false),
        ("machine gone", minimal(), Inspection::Absent, false),
        ("attempts", limited, crash(), false),
        ("every", resuming, crash(), false),
    ] {
        let record = after_end(settings, end);
        assert_eq!((record.failed_attempts(), record.hold.is_some()), (Some(1), is_held), "{case}");
        assert!(!record.may_retry(&record.policy, false), "{case}");
    }
}

#[test]
fn loss_or_restart_of_a_machine_is_no_crash_of_its_program() {
    let workload = WorkloadState::Absent;
    let hook = HookSight::default();
    let restarted = Inspection::Present { lease: lease("l-1"), endpoint: None, workload, hook };
    let mut resuming = GroupSettings::default();
    let every = Some(Millis::from_secs(60));
    resuming.job.outputs = Some(Outputs { every, ..Outputs::default() });

    for (case, end, crashes) in [
        ("crash", exited(lease("l-1"), 1), 1),
        ("machine gone", Inspection::Absent, 0),
        ("machine restarted", restarted, 0),
    ] {
        let record = after_end(resuming.clone(), end);
        assert_eq!((record.backoff.failures, record.crashes_in_a_row()), (1, crashes), "{case}");
    }
}
