//! Schedules fire once, a run keeps its revision, and a job ends at its time limit.

use reconciler_core::{
    cost::Ledger,
    desired::{
        ClusterShape, Cron, Firings, GroupKind, GroupSettings, JobSchedule, Overlap, Policy,
        RunOutcome, Scheduled,
    },
    effect::FailureClass,
    fold::Transition,
    observed::{ClusterState, DeleteReason, NodeRecord, NodeStage, StageName},
    reconcile::{reconcile, standing},
    run::{RunDecision, RunReconciler, RunRule},
    time::{Millis, Timestamp},
};

use super::support::projected;
use crate::support::builders::{
    FENCE, T0, at, failure, group, in_stage, of, powered, shape_with, stage, state, with,
};

const MINUTE: u64 = 60_000;

/// Fires at every whole minute after `T0`.
fn each_minute(_cron: &Cron, after: Timestamp) -> Option<Timestamp> {
    (after.since(T0).get() / MINUTE + 1).checked_mul(MINUTE).map(at)
}

fn job(image: &str, overlap: Overlap) -> ClusterShape {
    let mut policy = Policy { kind: GroupKind::Job, ..Policy::default() };
    policy.restart.attempts = 1;
    let (mut settings, mut schedule) = (GroupSettings::default(), JobSchedule::default());
    (schedule.cron, schedule.overlap) = (Some(Cron::new("* * * * *", Cron::UTC)), overlap);
    (settings.schedule, settings.time_limit) = (Some(schedule), Some(Millis::new(10 * MINUTE)));
    shape_with(1, &[("job", 1, image)], &policy).with_settings(&group("job"), settings)
}

/// Applies the rules at `ms`, and returns the firings afterwards.
fn follow(state: &mut ClusterState, shape: &mut ClusterShape, ms: u64) -> Firings {
    for rule in [RunRule::TimeLimit, RunRule::Schedule] {
        let ledger = Ledger::default();
        let run = RunReconciler::new(state, shape, &ledger, FENCE).with_calendar(each_minute);
        for decision in run.decide_by(rule, at(ms)) {
            state.fold_run(&decision, at(ms));
            if let RunDecision::Schedule(change) = decision {
                let next = shape.clone().with_firings(&change.of, change.firings);
                assert!(next.same_content(shape) && next.generation == shape.generation);
                *shape = next;
            }
        }
    }
    shape.firings(&Scheduled::Job(group("job"))).expect("a schedule").clone()
}

/// The job after its first firing, and the running node of that.
fn running(overlap: Overlap) -> (ClusterShape, NodeRecord) {
    let mut shape = job("v1", overlap);
    follow(&mut state([]), &mut shape, 0);
    follow(&mut state([]), &mut shape, MINUTE);
    let record = in_stage(&shape, "job-0", stage(StageName::Dormant));
    (shape, with(record, |record| record.round = 1))
}

fn transitions(record: NodeRecord, shape: &ClusterShape) -> Vec<Transition> {
    let plan = reconcile(&state([record]), shape, at(MINUTE));
    assert!(plan.rollouts.is_empty(), "a scheduled job has no update");
    plan.transitions.into_iter().map(|(_, transition)| transition).collect()
}

#[test]
fn nothing_starts_before_the_first_firing() {
    let (mut state, mut shape) = (state([]), job("v1", Overlap::Skip));
    assert_eq!(follow(&mut state, &mut shape, 5).next, Some(at(MINUTE)));
    assert!(follow(&mut state, &mut shape, MINUTE - 1).runs.is_empty());
    assert!(reconcile(&state, &shape, at(MINUTE - 1)).is_empty());
    assert_eq!(follow(&mut state, &mut shape, MINUTE).runs[0].due, Some(at(MINUTE)));
    assert_eq!(reconcile(&state, &shape, at(MINUTE)).to_start[0].clone().stamp().round, 1);
    assert!(standing(&state, &shape).converged);
}

#[test]
fn missed_firings_lead_to_one_run_and_an_earlier_clock_to_none() {
    let (mut state, mut shape) = (state([]), job("v1", Overlap::Replace));
    follow(&mut state, &mut shape, 0);
    for minutes in [90, 90, 30, 89, 90] {
        let firings = follow(&mut state, &mut shape, minutes * MINUTE + 5);
        assert_eq!((firings.runs.len(), firings.next), (1, Some(at(91 * MINUTE))));
    }
}

#[test]
fn schedule_recovers_from_a_clock_that_was_days_ahead() {
    let (mut state, mut shape) = (state([]), job("v1", Overlap::Skip));
    follow(&mut state, &mut shape, 3 * 1_440 * MINUTE);
    assert_eq!(follow(&mut state, &mut shape, 5).next, Some(at(MINUTE)));
}

#[test]
fn overlap_skips_or_replaces() {
    let (mut shape, record) = running(Overlap::Skip);
    let runs = follow(&mut state([record.clone()]), &mut shape, 2 * MINUTE).runs;
    assert_eq!((runs.len(), runs[0].skipped, transitions(record, &shape)), (1, 1, vec![]));

    let (mut shape, record) = running(Overlap::Replace);
    let runs = follow(&mut state([record.clone()]), &mut shape, 2 * MINUTE).runs;
    assert_eq!(runs[0].end.as_ref().map(|end| end.outcome), Some(RunOutcome::Replaced));
    assert_eq!(transitions(record, &shape), [Transition::BeginDelete(DeleteReason::Rerun)]);
}

#[test]
fn new_revision_waits_for_the_next_firing() {
    let (live, record) = running(Overlap::Replace);
    let mut shape = job("v2", Overlap::Replace).with_live_edits_of(&live);
    assert_eq!(transitions(record.clone(), &shape), []);
    let mut planned = state([record.clone()]);
    planned.leave_out_runs(&live, &shape);
    assert!(projected(&planned, &live, &shape, &Ledger::default(), T0).plan.is_empty());

    let failure = Some(failure(FailureClass::Workload));
    let gone = with(record, |record| record.stage = NodeStage::Destroyed { at: T0, failure });
    follow(&mut state([gone.clone()]), &mut shape, 2 * MINUTE);
    let [Transition::Restart(next)] = &transitions(gone, &shape)[..] else { panic!("no restart") };
    assert_eq!((next.round, next.spec.shape.image.as_deref()), (2, Some("v2")));
}

#[test]
fn time_limit_fails_the_run_and_leaves_no_hold() {
    let (mut shape, record) = running(Overlap::Skip);
    let (mut state, limit) = (state([record]), 10 * MINUTE - Policy::default().settle.get());
    assert!(follow(&mut state, &mut shape, limit - 1).open().is_some());
    let end = follow(&mut state, &mut shape, limit).runs[0].end.clone().expect("an end");
    assert_eq!(end.outcome, RunOutcome::Failed);
    assert_eq!(end.detail.expect("a cause").as_str(), "it reached its time_limit of 10m");
    assert_eq!(of(&state, "job-0").hold, None);
    assert!(standing(&state, &shape).converged);
}

#[test]
fn stopped_job_misses_its_firings_for_good() {
    let (shape, record) = running(Overlap::Skip);
    let (mut state, mut shape) = (state([record]), powered(&shape, "job", |it| it.switched(true)));
    assert!(!standing(&state, &shape).converged, "its node has to go first");
    let firings = follow(&mut state, &mut shape, MINUTE + 5);
    assert_eq!((firings.open(), firings.next), (None, None));
    let mut shape = powered(&shape, "job", |power| power.switched(false));
    let firings = follow(&mut state, &mut shape, 5 * MINUTE + 5);
    assert_eq!((firings.open(), firings.next), (None, Some(at(6 * MINUTE))));
}

#[test]
fn history_in_a_shape_of_release_0_1_3_moves_to_the_record_whole() {
    let (shape, _) = running(Overlap::Skip);
    let mut stored = serde_json::to_value(&shape).unwrap();
    stored["origin"] = serde_json::json!({"releases": {"list": [
        {"number": 4, "at": 0, "author": "ci", "kind": "deploy", "groups": {}, "result": "failed"}
    ]}});
    stored["volume_moves"] = serde_json::json!({"failed": {"data": "host b is unreachable"}});
    let stored: ClusterShape = serde_json::from_value(stored).unwrap();
    let mut state = state([]);

    let plain = state.take_history(&stored).unwrap();
    let json = serde_json::to_string(&plain).unwrap();
    for key in ["timetable", "result", "volume_moves"] {
        assert!(!json.contains(key), "{key} in {json}");
    }
    assert_eq!(state.run_record().carried_by(&plain), stored);
    assert_eq!(state.take_history(&plain), None);
    assert_eq!(reconcile(&state, &plain, at(MINUTE)).to_start[0].clone().stamp().round, 1);
}
