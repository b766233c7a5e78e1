//! Decides the next step of a task.

use alloc::{format, vec::Vec};

use super::nodes::{is_active, is_held, is_in_the_way, is_on, nodes_in_the_way};
use crate::{
    backup,
    desired::ClusterShape,
    id::{Fence, LogicalNodeId},
    observed::{ClusterState, NodeRecord},
    reconcile::resource_steps,
    redact::Redacted,
    run_record::{
        CopyReport, DataAction, DataFailure, DataOutcome, DataTask, SlotDataSet, TaskEnd,
        TaskStage, VolumeWork,
    },
    time::{Millis, Timestamp},
};

/// The longest that a task waits for a node to stop or to get ready.
const WAIT_MAX: Millis = Millis::from_secs(10 * 60);

/// The knowledge of the present driver about one task.
#[derive(Clone, Copy, Debug)]
pub struct DriverFacts<'a> {
    pub fence: Fence,
    /// The driver's start. The time without a driver does not count as waiting.
    pub since: Timestamp,
    pub is_running: bool,
    pub has_read_volume: bool,
    pub check: &'a VolumeCheck,
}

/// Whether a volume outlasts its nodes. Kubernetes keeps a deleted claim only while a Pod uses it, so
/// stopping that Pod for a backup would destroy the data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum VolumeCheck {
    Due,
    /// It does, or its provider has no such state.
    Passed,
    Failed(Redacted),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    Wait,
    /// Nothing but a [`VolumeCheck`] is missing.
    Check,
    /// The data may be copied, restored or deleted.
    Run,
    /// The task enters this stage; see [`switch`].
    Enter(TaskStage),
}

const fn end(outcome: DataOutcome) -> Step {
    Step::Enter(TaskStage::Ended(TaskEnd { outcome, is_seen: false }))
}

pub fn next_step(
    observed: &ClusterState,
    desired: &ClusterShape,
    task: &DataTask,
    driver: DriverFacts<'_>,
    now: Timestamp,
) -> Step {
    if !task.is_open() {
        return Step::Wait;
    }
    let work = match &task.action {
        DataAction::DeleteSlotData(sets) => return of_deletion(observed, desired, task, sets, now),
        DataAction::Volume(work) => work,
    };
    // A restore that is cancelled first has to put the old content back.
    if work.is_restore() && driver.is_running {
        return Step::Run;
    }
    if task.is_cancelled
        || (work.is_scheduled() && !backup::is_open(observed, desired, &work.volume))
    {
        return end(DataOutcome::Cancelled);
    }
    if work.keeps_current {
        return end(DataOutcome::Done(CopyReport::default()));
    }
    match task.stage {
        TaskStage::Queued => of_queued(observed, desired, task, work, driver.check),
        TaskStage::Active if driver.has_read_volume && !task.slots.is_empty() => {
            Step::Enter(TaskStage::Read(driver.fence))
        }
        TaskStage::Active if !driver.is_running => {
            let is_late = now.since(task.since.max(driver.since)) > WAIT_MAX;
            of_active(observed, desired, task, work, is_late)
        }
        // An earlier driver has started the nodes, and its copy may be lost.
        TaskStage::Read(fence) if fence != driver.fence => Step::Enter(TaskStage::Queued),
        TaskStage::Active | TaskStage::Read(_) => Step::Run,
        TaskStage::Ended(_) => Step::Wait,
    }
}

fn of_queued(
    observed: &ClusterState,
    desired: &ClusterShape,
    task: &DataTask,
    work: &VolumeWork,
    check: &VolumeCheck,
) -> Step {
    let volume = &work.volume;
    // No person has chosen the moment of these stops, so they wait for a deploy.
    if work.is_repeat || (work.is_scheduled() && work.stop) {
        if work.is_scheduled()
            && let Some(host) = backup::unreachable_destination(observed, desired, volume)
        {
            let why = format!("its host {host} is unreachable, so no node was stopped");
            return end(DataOutcome::Failed(DataFailure::Unavailable, Redacted::new(&why)));
        }
        if !backup::may_stop(observed, desired, volume) {
            return Step::Wait;
        }
    }
    let record = observed.run_record();
    let is_moving =
        desired.volume_moves.of(volume).is_some() || record.arrival_of(volume).is_some();
    // Requests keep their order. A scheduled backup may wait for long, and must not delay them.
    let is_taken = record.open_tasks_of(volume).any(|other| {
        other.stage != TaskStage::Queued
            || (other.number < task.number && !other.action.is_scheduled())
    });
    // A node may mount two volumes, and the other's task would start it too early.
    let mut stopped = record.stopped().filter_map(|(_, slot)| observed.record(slot));
    if is_moving || is_taken || stopped.any(|node| is_in_the_way(node, work)) {
        return Step::Wait;
    }
    match check {
        VolumeCheck::Due if work.stops_nodes() => Step::Check,
        VolumeCheck::Failed(why) => end(DataOutcome::Failed(DataFailure::Unavailable, why.clone())),
        VolumeCheck::Due | VolumeCheck::Passed => Step::Enter(TaskStage::Active),
    }
}

fn of_active(
    observed: &ClusterState,
    desired: &ClusterShape,
    task: &DataTask,
    work: &VolumeWork,
    is_late: bool,
) -> Step {
    // A writer has appeared since the stop, as when its host returns before a copy is repeated.
    let mut writers = nodes_in_the_way(observed, desired, work).into_iter();
    if task.action.only_reads() && writers.any(|slot| !task.slots.contains(&slot)) {
        return Step::Enter(TaskStage::Queued);
    }

    let mut stopped = task.slots.iter().filter_map(|slot| observed.record(slot));
    let running = stopped.find(|node| is_active(node));

    // A person has started it again before its stop was sent. It waits for the volume, as the task for it.
    let is_started = running.is_some_and(|node| is_on(desired, &node.slot) && !node.is_open());
    let is_late = is_late || is_started;

    if work.is_scheduled() {
        // A node that does not stop may be idle. If it is not, the copy fails.
        let waits = running.is_some() || backup::awaits_node(observed, desired, &work.volume);
        return if waits && !is_late { Step::Wait } else { Step::Run };
    }
    match running {
        None => Step::Run,
        Some(node) if is_late || is_held(observed, node) => {
            let why = format!("{0} did not stop; see `levelhead explain {0}`", node.slot);
            end(DataOutcome::Failed(DataFailure::Unavailable, Redacted::new(&why)))
        }
        Some(_) => Step::Wait,
    }
}

/// A deletion is withdrawn if a slot is wanted again. Cancelling it only ends the wait for its nodes.
fn of_deletion(
    observed: &ClusterState,
    desired: &ClusterShape,
    task: &DataTask,
    sets: &[SlotDataSet],
    now: Timestamp,
) -> Step {
    let is_wanted = sets.iter().any(|set| {
        if set.is_shared { !desired.origin().down } else { desired.wanted(&set.slot).is_some() }
    });
    let has_node = if sets.iter().any(|set| set.is_shared) {
        observed.groups().flat_map(|(_, group)| group.records()).any(|node| has_lease(node))
    } else {
        sets.iter().filter_map(|set| observed.record(&set.slot)).any(|node| has_lease(node))
    };
    if is_wanted || (has_node && task.is_cancelled) {
        return end(DataOutcome::Cancelled);
    }
    // A provider may remove its directory with the last data, so the volumes in it go first.
    let awaits_resources = desired.origin().down
        && !task.is_cancelled
        && !resource_steps(observed, desired, now).is_empty();
    if has_node || awaits_resources { Step::Wait } else { Step::Run }
}

fn has_lease(node: &NodeRecord) -> bool {
    node.attempts().any(|attempt| attempt.may_own() || attempt.is_open())
}

/// A task in its next stage. It belongs in one commit with `shape`.
pub struct Switch {
    pub task: DataTask,
    /// The slots that it stops if it is active now, and otherwise those that it starts.
    pub slots: Vec<LogicalNodeId>,
    /// The next live shape, if there are such slots.
    pub shape: Option<ClusterShape>,
}

pub fn switch(
    observed: &ClusterState,
    desired: &ClusterShape,
    task: &DataTask,
    stage: TaskStage,
    now: Timestamp,
) -> Switch {
    let stops = stage == TaskStage::Active;
    let mut slots = task.stopped().to_vec();
    let mut task = DataTask { stage, since: now, ..task.clone() };
    if stops && let DataAction::Volume(work) = &mut task.action {
        // The volume may have moved since its schedule fired.
        if work.is_scheduled()
            && let Some(spec) = desired.volume(&work.volume)
        {
            work.spec.clone_from(spec);
        }
        slots = nodes_in_the_way(observed, desired, work);
        task.slots.clone_from(&slots);
    }
    if slots.is_empty() {
        return Switch { task, slots, shape: None };
    }
    let mut shape = desired.next_aside();
    for slot in &slots {
        // The file may have switched the whole group off meanwhile.
        let Some(group) = shape.group(&slot.group).filter(|group| !group.power.is_all_off()) else {
            continue;
        };
        let power = group.power.switched_slot(slot.index, stops, group.count);
        shape =
            shape.with_power([(slot.group.clone(), power)].into()).at_generation(shape.generation);
    }
    Switch { task, slots, shape: Some(shape) }
}
