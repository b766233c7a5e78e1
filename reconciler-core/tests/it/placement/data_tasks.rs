//! Backups, restores and deletions of slot data.

use reconciler_core::{
    backup::{self, ArchiveQuality},
    data_task::{self, Admission, DriverFacts, Step, TaskRefusal, VolumeCheck},
    desired::{BackupFile, ClusterShape, Demand, GuardedAction, Guardrail},
    id::Fence,
    plan::judge_actions,
    problem,
    redact::Redacted,
    run_record::{
        DataAction, DataFailure, DataOutcome, DataTask, FilePath, RunFact, RunRecord, TaskEnd,
        TaskStage, VolumeAction, VolumeWork,
    },
    time::Millis,
};
use serde_json::json;

use super::{
    fleet::Fleet,
    volume_moves::{database, on_a, running, volume},
};
use crate::support::builders::{FENCE, T0};

const SNAPSHOT: VolumeAction = VolumeAction::Snapshot(FilePath(Vec::new()));
const RESTORE: VolumeAction = VolumeAction::Restore {
    release: 0,
    archive: FilePath(Vec::new()),
    sha256: String::new(),
    name: String::new(),
    is_staged: false,
};
const NEXT_FENCE: Fence = Fence::new(1_000);

fn action(fleet: &Fleet, name: &str, action: VolumeAction) -> DataAction {
    let spec = fleet.shape.volume(&volume(name)).expect("a volume").clone();
    let work = VolumeWork { stop: true, ..VolumeWork::new(volume(name), spec, action) };
    DataAction::Volume(Box::new(work))
}

fn admit(fleet: &Fleet, action: &DataAction, fence: Fence) -> Result<Admission, TaskRefusal> {
    data_task::admit(&fleet.state, &fleet.shape, action, "op", fence, T0)
}

fn request(fleet: &mut Fleet, name: &str, kind: VolumeAction) -> DataTask {
    let Ok(Admission::New(task)) = admit(fleet, &action(fleet, name, kind), FENCE) else {
        panic!("no new task")
    };
    fleet.state.fold_run_record(RunFact::Task(Box::new(task.clone())));
    task
}

fn step(fleet: &Fleet, task: &DataTask) -> Step {
    step_after(fleet, task, &VolumeCheck::Passed)
}

fn step_after(fleet: &Fleet, task: &DataTask, check: &VolumeCheck) -> Step {
    let driver =
        DriverFacts { fence: FENCE, since: T0, is_running: false, has_read_volume: false, check };
    data_task::next_step(&fleet.state, &fleet.shape, task, driver, T0)
}

/// Takes the step, without giving the nodes time to follow.
fn enter(fleet: &mut Fleet, task: &DataTask, stage: TaskStage) -> DataTask {
    let switch = data_task::switch(&fleet.state, &fleet.shape, task, stage, T0);
    fleet.state.fold_run_record(RunFact::Task(Box::new(switch.task.clone())));
    if let Some(shape) = switch.shape {
        fleet.shape = shape;
    }
    switch.task
}

const fn ended(outcome: DataOutcome) -> TaskStage {
    TaskStage::Ended(TaskEnd { outcome, is_seen: false })
}

#[test]
fn no_node_is_stopped_for_a_volume_whose_data_would_go_with_it() {
    let mut fleet = on_a(database());
    let task = request(&mut fleet, "data", SNAPSHOT);
    assert_eq!(step(&fleet, &task), Step::Enter(TaskStage::Active));
    assert_eq!(step_after(&fleet, &task, &VolumeCheck::Due), Step::Check);
    let why = Redacted::new("the claim is being deleted");
    let failed = ended(DataOutcome::Failed(DataFailure::Unavailable, why.clone()));
    assert_eq!(step_after(&fleet, &task, &VolumeCheck::Failed(why)), Step::Enter(failed));
}

#[test]
fn a_failed_probe_is_excused_only_for_as_long_as_a_copy_can_pause_its_node() {
    let mut fleet = on_a(database());
    let task = request(&mut fleet, "data", SNAPSHOT);
    let work = task.action.on_volume().expect("a volume");
    let slot = data_task::nodes_in_the_way(&fleet.state, &fleet.shape, work).remove(0);
    let is_excused = |fleet: &Fleet, failing_for| {
        let node = fleet.state.record(&slot).expect("a writer");
        data_task::may_be_paused(&fleet.state, &fleet.shape, node, failing_for)
    };
    assert!(!is_excused(&fleet, Millis::ZERO));

    let task = enter(&mut fleet, &task, TaskStage::Active);
    assert!(is_excused(&fleet, backup::PAUSE_MAX));
    assert!(!is_excused(&fleet, Millis::new(backup::PAUSE_MAX.get() + 1)));

    enter(&mut fleet, &task, ended(DataOutcome::Cancelled));
    assert!(!is_excused(&fleet, Millis::ZERO));
}

#[test]
fn a_copy_of_a_changing_volume_is_repeated_once_with_a_stop() {
    let mut fleet = on_a(database());
    let spec = fleet.shape.volume(&volume("data")).expect("a volume").clone();
    let plain = DataAction::Volume(Box::new(VolumeWork::new(volume("data"), spec, SNAPSHOT)));
    let Ok(Admission::New(first)) = admit(&fleet, &plain, FENCE) else { panic!("no new task") };
    let first = enter(&mut fleet, &first, TaskStage::Active);
    assert_eq!(first.slots, []);

    let repeat = data_task::repeat_with_stop(&fleet.state, &fleet.shape, &first).expect("a repeat");
    let repeat = enter(&mut fleet, &repeat, TaskStage::Queued);
    assert_eq!(step_after(&fleet, &repeat, &VolumeCheck::Due), Step::Check);
    let repeat = enter(&mut fleet, &repeat, TaskStage::Active);
    assert_ne!(repeat.slots, []);
    assert_eq!(data_task::repeat_with_stop(&fleet.state, &fleet.shape, &repeat), None);

    // The same command finds it after a crash.
    assert!(matches!(admit(&fleet, &plain, NEXT_FENCE), Ok(Admission::Joined(_))));
}

#[test]
fn an_archive_is_deleted_only_for_newer_ones_that_are_as_good() {
    // The oldest comes first. `g` is good, `a` has a failed `after`, and `i` is inconsistent.
    for (history, keep, deleted) in [
        ("ggg", 2, "0"),
        ("giii", 2, "1"),
        ("ggiiaaa", 2, "234"),
        ("gai", 1, ""),
        ("gaig", 1, "012"),
        ("g", 0, ""),
        ("gpp", 1, "1"),
        ("gee", 1, "1"),
        ("geg", 1, "01"),
    ] {
        let mut archives = Vec::new();
        for (index, letter) in history.chars().enumerate() {
            let mut archive = BackupFile::new(index.to_string(), 1);
            archive.quality = match letter {
                'g' | 'e' => ArchiveQuality::Good,
                'p' => ArchiveQuality::Partial,
                'a' => ArchiveQuality::AfterFailed,
                _ => ArchiveQuality::Inconsistent,
            };
            archive.is_empty = letter == 'e';
            archives.push(archive);
        }
        let expired: String =
            backup::expired(&archives, keep, None).into_iter().map(|old| old.path).collect();
        assert_eq!(expired, deleted, "{history} with keep = {keep}");

        let spared = archives.iter().map(|archive| archive.path.clone()).collect();
        let reversion = reconciler_core::run_record::Reversion { newer: None, spared };
        assert_eq!(backup::expired(&archives, keep, Some(&reversion)), []);
    }
}

#[test]
fn tasks_on_two_volumes_of_one_node_take_turns() {
    let mut fleet = on_a(database());
    let first = request(&mut fleet, "data", RESTORE);
    let second = request(&mut fleet, "dumps", SNAPSHOT);
    let first = enter(&mut fleet, &first, TaskStage::Active);
    assert_eq!(step(&fleet, &first), Step::Wait, "the nodes still run");
    fleet.settle();
    assert_eq!(running(&fleet), "");
    assert_eq!(step(&fleet, &first), Step::Run);
    assert_eq!(step(&fleet, &second), Step::Wait);

    // The nodes are about to start, so the second task has to stop them itself.
    enter(&mut fleet, &first, ended(DataOutcome::Cancelled));
    assert_eq!(step(&fleet, &second), Step::Enter(TaskStage::Active));
    let second = enter(&mut fleet, &second, TaskStage::Active);
    fleet.settle();
    assert_eq!(running(&fleet), "");
    enter(&mut fleet, &second, ended(DataOutcome::Cancelled));
    fleet.settle();
    assert_eq!(running(&fleet), "a a a");
}

#[test]
fn a_second_request_is_refused_unless_the_first_has_lost_its_driver() {
    let mut fleet = on_a(database());
    let first = request(&mut fleet, "data", RESTORE);
    let other = action(&fleet, "data", SNAPSHOT);
    for again in [&first.action, &other] {
        assert!(matches!(admit(&fleet, again, FENCE), Err(TaskRefusal::Busy { .. })));
    }
    assert_eq!(admit(&fleet, &first.action, NEXT_FENCE), Ok(Admission::Joined(first)));
    let Ok(Admission::New(later)) = admit(&fleet, &other, NEXT_FENCE) else { panic!("refused") };
    assert_eq!(step(&fleet, &later), Step::Wait);
}

#[test]
fn guardrails_of_the_groups_that_mount_a_volume_apply_to_its_tasks() {
    use GuardedAction::{Create, Destroy, Replace, Stop};
    let fleet = on_a(database());
    for (group, deny, kind, is_refused) in [
        (Some("db"), Destroy, RESTORE, true),
        (Some("db"), Replace, RESTORE, true),
        (None, Destroy, RESTORE, true),
        (Some("db"), Stop, SNAPSHOT, true),
        (Some("db"), Destroy, SNAPSHOT, false),
        (Some("db"), Create, RESTORE, false),
        (Some("web"), Destroy, RESTORE, false),
    ] {
        let shape = fleet.shape.clone().guarded(vec![Guardrail {
            group: group.map(|name| name.parse().unwrap()),
            deny: [deny].into(),
            confirm: Some(Demand::Name),
            max_destroy: None,
            reason: "it has the accounts".into(),
        }]);
        let actions = data_task::guarded(&fleet.state, &shape, &action(&fleet, "data", kind));
        let judged = judge_actions(&actions, &shape);
        assert_eq!(judged.is_err(), is_refused, "{group:?} denies {deny:?}");
        if let Ok(demanded) = judged {
            assert_eq!(demanded.is_some(), group == Some("db"));
        }
    }
}

#[test]
fn a_failure_that_no_client_has_seen_is_a_problem_until_it_is_repeated() {
    let mut fleet = on_a(database());
    let task = request(&mut fleet, "data", RESTORE);
    let why = Redacted::new("no space");
    enter(&mut fleet, &task, ended(DataOutcome::Failed(DataFailure::Unavailable, why)));
    let later = T0.after(Millis::from_secs(60));
    let problems = problem::present(&fleet.state, &fleet.shape, later);
    assert_eq!(problems[0].to_string(), "restore of data has failed: no space");
    request(&mut fleet, "data", RESTORE);
    assert_eq!(problem::present(&fleet.state, &fleet.shape, later), []);
}

#[test]
fn a_restore_from_an_old_copy_of_the_journal_is_not_repeated() {
    let mut fleet = on_a(database());
    let task = request(&mut fleet, "data", RESTORE);
    enter(&mut fleet, &task, TaskStage::Active);
    fleet.settle();
    let mut copy = RunRecord::clone(fleet.state.run_record());
    copy.distrust();
    assert_eq!(step(&fleet, &copy.tasks[0]), Step::Enter(ended(DataOutcome::Cancelled)));
}

#[test]
fn nodes_that_release_0_1_3_stopped_for_a_backup_start_again() {
    let mut fleet = on_a(database());
    let task = request(&mut fleet, "data", SNAPSHOT);
    let task = enter(&mut fleet, &task, TaskStage::Active);
    fleet.settle();
    let mut stored = serde_json::to_value(&fleet.shape).unwrap();
    stored["timetable"] =
        json!({"stops": {"data": {"run": 1, "fence": 1, "since": 0, "slots": task.slots}}});
    stored["reported"] = json!([{"kind": "disk-full", "subject": "host a", "message": "3% free"}]);
    let stored: ClusterShape = serde_json::from_value(stored).unwrap();
    fleet.state = fleet.state.with_run_record(RunRecord::default().into());

    assert_eq!(data_task::adopt_old_state(&mut fleet.state, &stored), Some(fleet.shape.clone()));
    assert_eq!(fleet.state.run_record().problems, stored.reported);
    let adopted = fleet.state.run_record().tasks[0].clone();
    let Step::Enter(end) = step(&fleet, &adopted) else { panic!("it has no schedule") };
    enter(&mut fleet, &adopted, end);
    fleet.settle();
    assert_eq!(running(&fleet), "a a a");
}
