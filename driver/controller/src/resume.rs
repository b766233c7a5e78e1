//! Resumes the open operations of a journal by the lanes of their checkpoints, and journals the
//! capabilities of the providers that they run under.

use std::collections::{BTreeMap, BTreeSet};

use checkpoint::{
    model::{event::Subject, operation::OpenOperation},
    store::Commit,
};
use driver_planner::providers::ProviderInfo;
use reconciler_core::{
    checkpoint::{OperationCheckpoint, RecoveryLane},
    id::{LogicalNodeId, ProviderName},
    observed::ClusterState,
    run_record::RunFact,
};

use crate::Controller;

/// The checkpoints that say where `open` stands: its own, and that of the last step of each slot.
fn checkpoints(open: &OpenOperation) -> Vec<(Option<LogicalNodeId>, OperationCheckpoint)> {
    let mut last = BTreeMap::new();
    for step in &open.steps {
        if let Ok(checkpoint) = &step.checkpoint {
            last.insert(&step.slot, checkpoint.clone().of_operation(step.command));
        }
    }

    let mut all: Vec<_> = last.into_iter().map(|(slot, at)| (Some(slot.clone()), at)).collect();
    if let Ok(own) = &open.row.checkpoint {
        let slot = if let OperationCheckpoint::Step(step) = own { Some(&step.slot) } else { None };
        all.push((slot.cloned(), own.clone()));
    }
    all
}

/// Makes each of the `open` operations wait for the inspections that its lanes require. Returns the
/// events that report this once the driver is driving.
pub(crate) fn resume_all(
    cluster: &mut ClusterState,
    open: &[OpenOperation],
    providers: &ProviderInfo,
) -> Vec<(Subject, String)> {
    let changed = changed_providers(cluster, providers);
    let mut events = Vec::new();
    for name in &changed {
        let text = "its capabilities or options differ from those of the last driver; \
                    the nodes of open operations are inspected again before they change";
        events.push((Subject::Provider(name.clone()), text.to_owned()));
    }

    for operation in open {
        let (id, group) = (operation.row.id, &operation.row.group);
        let state = cluster.group(group).cloned();
        let records = || state.iter().flat_map(|state| state.records());

        let mut held_at = None;
        for (slot, checkpoint) in checkpoints(operation) {
            let lane = checkpoint.row().lane;
            match slot {
                Some(slot) => cluster.resume_in_lane(id, &slot, lane),
                None if lane == RecoveryLane::SafeHold => {
                    records().for_each(|record| cluster.resume_in_lane(id, &record.slot, lane));
                }
                // The checkpoint of a finalizer repeats that of a step, which names its slot.
                None => {}
            }
            if lane == RecoveryLane::SafeHold {
                held_at = Some(checkpoint);
            }
        }
        if let Some(checkpoint) = held_at {
            let text = format!("operation {id} is at {checkpoint}, so an inspection comes first");
            events.push((Subject::Group(group.clone()), text));
        }

        for record in records() {
            if record.attempts().any(|attempt| changed.contains(&attempt.spec.provider)) {
                cluster.resume_in_lane(id, &record.slot, RecoveryLane::Reobserve);
            }
        }
    }
    events
}

/// The providers whose digest differs from the journal's. Earlier releases stored none, which counts as equal.
fn changed_providers(cluster: &ClusterState, providers: &ProviderInfo) -> BTreeSet<ProviderName> {
    let stored = &cluster.run_record().capabilities;
    let mut changed = BTreeSet::new();
    for (name, digest) in providers.digests() {
        if stored.get(name).is_some_and(|stored| stored != digest) {
            changed.insert(name.clone());
        }
    }
    changed
}

impl Controller {
    /// Reports how the operations are resumed, and ends the waits of those that are closed or superseded.
    pub(crate) fn follow_resumptions(&mut self, commit: &mut Commit) {
        for (subject, text) in std::mem::take(&mut self.operations.resume_events) {
            self.recorder.record(subject, "resume", &text, commit.at, commit);
        }
        self.cluster.retain_resumptions(|group, id| self.operations.of(group) == Some(id));
    }

    /// Stores the providers' digests in the run's record, which is written with the next commit.
    pub(crate) fn bind_capabilities(&mut self) {
        let (stored, present) = (&self.cluster.run_record().capabilities, self.providers.digests());
        // After a crash, the old digests make the next driver repeat the inspections.
        if stored == present || (self.cluster.is_resuming() && !stored.is_empty()) {
            return;
        }
        if self.operations.any_open() || !stored.is_empty() {
            self.cluster.fold_run_record(RunFact::Capabilities(present.clone()));
        }
    }
}
