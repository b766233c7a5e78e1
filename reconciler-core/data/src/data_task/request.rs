//! Makes tasks from requests and from the firings of schedules.

use alloc::{
    boxed::Box,
    format,
    string::{String, ToString},
    vec,
    vec::Vec,
};

use super::nodes::{is_in_the_way, nodes_in_the_way};
use crate::{
    backup,
    desired::{ClusterShape, GuardedAction, VolumeSpec},
    id::{Fence, GroupId, LogicalNodeId, ResourceId, ResourceName},
    observed::ClusterState,
    plan::Guarded,
    redact::Redacted,
    run_record::{DataAction, DataTask, RunFact, TaskStage, VolumeAction, VolumeWork},
    time::Timestamp,
    volume_move::{self, MoveRefusal, MoveRequest},
};

/// The most tasks that may be open at a time.
const OPEN_MAX: usize = 256;

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TaskRefusal {
    #[error("another command has begun a {verb} of volume `{volume}`")]
    Busy { verb: &'static str, volume: ResourceName },
    #[error("volume `{volume}` is moving to host {to}")]
    Moving { volume: ResourceName, to: String },
    #[error("the run has no scheduled backup of volume `{0}`")]
    NoSchedule(ResourceName),
    #[error("cannot restore the volume on that host: {0}")]
    Relocation(#[from] MoveRefusal),
    #[error("{OPEN_MAX} backups, restores and deletions are in progress")]
    TooMany,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Admission {
    New(DataTask),
    /// The request repeats this open task, which an earlier driver or a schedule began.
    Joined(DataTask),
}

fn new_task(observed: &ClusterState, action: DataAction, fence: Fence, now: Timestamp) -> DataTask {
    DataTask {
        number: observed.run_record().last_task.saturating_add(1),
        action,
        who: None,
        fence,
        stage: TaskStage::Queued,
        since: now,
        slots: Vec::new(),
        is_cancelled: false,
    }
}

/// The task for a person's request.
///
/// # Errors
///
/// Refuses a volume that is moving, or on which another command works.
pub fn admit(
    observed: &ClusterState,
    desired: &ClusterShape,
    action: &DataAction,
    who: &str,
    fence: Fence,
    now: Timestamp,
) -> Result<Admission, TaskRefusal> {
    let record = observed.run_record();
    let who = Some(Redacted::new(who));
    let mut admitted = action.clone();
    if let Some(work) = action.on_volume() {
        let volume = &work.volume;
        let arriving = record.arrival_of(volume).map(|arrival| &arrival.moved);
        if let Some(open) = desired.volume_moves.of(volume).or(arriving) {
            return Err(TaskRefusal::Moving { volume: volume.clone(), to: open.to.clone() });
        }
        if let Some(request) = relocation(observed, work) {
            volume_move::begin(observed, desired, &request)?;
        }
        if work.is_scheduled() {
            let declared = backup::action(desired, volume);
            admitted = declared.ok_or_else(|| TaskRefusal::NoSchedule(volume.clone()))?;
        }
        for open in record.open_tasks_of(volume) {
            let Some(other) = open.action.on_volume() else { continue };
            let is_inherited = open.fence != fence;
            // A copy that has begun would lack what was written since.
            let may_join = !open.is_cancelled && (is_inherited || open.stage == TaskStage::Queued);
            if may_join
                && repeats_request(other, &admitted)
                && (is_inherited || work.is_scheduled())
            {
                return Ok(Admission::Joined(DataTask { who, ..open.clone() }));
            }
            // A schedule has one run at a time. Any other request waits for that, or for a killed command's task.
            let conflicts = if other.is_scheduled() { work.is_scheduled() } else { !is_inherited };
            if conflicts {
                return Err(TaskRefusal::Busy {
                    verb: other.action.verb(),
                    volume: volume.clone(),
                });
            }
        }
    }
    if record.open_tasks().count() >= OPEN_MAX {
        return Err(TaskRefusal::TooMany);
    }
    Ok(Admission::New(DataTask { who, ..new_task(observed, admitted, fence, now) }))
}

/// True if `open` was asked for as `request`, whether or not it is at its second copy by now.
fn repeats_request(open: &VolumeWork, request: &DataAction) -> bool {
    request.on_volume() == Some(&VolumeWork { is_repeat: false, ..open.clone() })
}

/// The second attempt of a copy whose volume changed during the first. It stops the writers.
///
/// Returns `None` if the task has to fail, because it has stopped them already or no service writes.
pub fn repeat_with_stop(
    observed: &ClusterState,
    desired: &ClusterShape,
    task: &DataTask,
) -> Option<DataTask> {
    let work = task.action.on_volume()?;
    if work.is_restore() || work.stops_nodes() || task.is_cancelled {
        return None;
    }

    let repeat = VolumeWork { is_repeat: true, ..work.clone() };
    if nodes_in_the_way(observed, desired, &repeat).is_empty() {
        return None;
    }
    Some(DataTask { action: DataAction::Volume(Box::new(repeat)), ..task.clone() })
}

/// The task of the next schedule that has fired and has none yet.
pub fn fired(
    observed: &ClusterState,
    desired: &ClusterShape,
    fence: Fence,
    now: Timestamp,
) -> Option<DataTask> {
    let mut open = desired.run_settings().backups.keys().filter(|volume| {
        let mut tasks = observed.run_record().open_tasks_of(volume);
        backup::is_open(observed, desired, volume) && !tasks.any(|task| task.action.is_scheduled())
    });
    let action = open.find_map(|volume| backup::action(desired, volume))?;
    Some(new_task(observed, action, fence, now))
}

/// The move that a restore ends with, if it goes to another host than that of the volume's record.
pub fn relocation(observed: &ClusterState, work: &VolumeWork) -> Option<MoveRequest> {
    let record = observed.resource(&ResourceId::volume(work.volume.clone()))?;
    let to = work.spec.site.as_ref()?;
    let was_created = record.state != crate::resource::ResourceState::Absent;
    if !work.is_restore() || !was_created || record.spec.as_volume()?.site.as_ref() == Some(to) {
        return None;
    }
    Some(MoveRequest {
        volume: work.volume.clone(),
        to: to.clone(),
        is_restored: true,
        abandon_data: false,
    })
}

/// The parts of `action` to which guardrails apply.
pub fn guarded(
    observed: &ClusterState,
    desired: &ClusterShape,
    action: &DataAction,
) -> Vec<Guarded> {
    let work = match action {
        DataAction::Volume(work) => work,
        DataAction::DeleteSlotData(sets) => {
            let slots = sets.iter().filter(|set| !set.is_shared).map(|set| &set.slot);
            return slots
                .map(|slot| of_slot(GuardedAction::Destroy, format!("the data of {slot}"), slot))
                .collect();
        }
    };
    let mut slots = nodes_in_the_way(observed, desired, work);
    if work.stops_nodes() {
        // These will run again when the task has its turn.
        let stopped = observed.run_record().stopped().filter_map(|(_, slot)| observed.record(slot));
        slots
            .extend(stopped.filter(|node| is_in_the_way(node, work)).map(|node| node.slot.clone()));
    }
    let mut actions: Vec<_> =
        slots.iter().map(|slot| of_slot(GuardedAction::Stop, slot.to_string(), slot)).collect();
    let id = ResourceId::volume(work.volume.clone());
    let users = desired.groups().filter(|group| group.spec.resources().contains(&id));
    let groups: Vec<GroupId> = users.map(|group| group.group.clone()).collect();
    if work.deletes_snapshot {
        let subject = format!("a snapshot of volume `{}`", work.volume);
        actions.push(Guarded { action: GuardedAction::Destroy, subject, groups: groups.clone() });
    }

    // A guardrail must not keep lost data from coming back.
    if work.is_restore() && observed.resource(&id).is_some_and(|record| !record.is_gone()) {
        for action in [GuardedAction::Replace, GuardedAction::Destroy] {
            let subject = format!("the content of volume `{}`", work.volume);
            actions.push(Guarded { action, subject, groups: groups.clone() });
        }
    }
    actions
}

fn of_slot(action: GuardedAction, subject: String, slot: &LogicalNodeId) -> Guarded {
    Guarded { action, subject, groups: vec![slot.group.clone()] }
}

/// `task` once a person has stopped or started `subjects`, which it then leaves alone.
pub fn left_to_person(task: &DataTask, subjects: &[String]) -> DataTask {
    let mut task = task.clone();
    task.slots.retain(|slot| {
        let is_named =
            subjects.iter().any(|name| name == slot.group.as_str() || *name == slot.to_string());
        !subjects.is_empty() && !is_named
    });
    task
}

/// Takes over the history and the stops for backups that earlier releases stored in the shape. Returns
/// the shape without them, if it has any.
pub fn adopt_old_state(observed: &mut ClusterState, stored: &ClusterShape) -> Option<ClusterShape> {
    let plain = observed.take_history(stored);
    if stored.timetable.stops.is_empty() {
        return plain;
    }
    let mut shape = plain.unwrap_or_else(|| stored.clone());
    for (volume, stop) in core::mem::take(&mut shape.timetable.stops) {
        let Some(group) = stop.slots.iter().find_map(|slot| shape.group(&slot.group)) else {
            continue;
        };
        // If the volume is no longer declared, the task only starts the nodes again.
        let declared = shape.volume(&volume).cloned();
        let spec = declared.unwrap_or_else(|| VolumeSpec::new(group.spec.provider.clone()));
        let action = VolumeAction::ScheduledBackup;
        let work = VolumeWork { stop: true, ..VolumeWork::new(volume, spec, action) };
        let mut task =
            new_task(observed, DataAction::Volume(Box::new(work)), stop.fence, stop.since);
        task.stage = TaskStage::Active;
        task.slots = stop.slots;
        observed.fold_run_record(RunFact::Task(Box::new(task)));
    }
    Some(shape)
}
