//! The controller's share of the work on volumes, networks and services: it folds their facts,
//! turns their steps into intents, and adds their changes to commits.

use std::{collections::BTreeSet, sync::Arc};

use checkpoint::{
    model::event::Subject,
    store::{Commit, ResourceWrite},
};
use reconciler_core::{
    id::ResourceId,
    reconcile::resource_steps,
    resource::{ResourceFact, ResourceStep},
    time::Timestamp,
};

use super::state::Controller;

/// The work on resources that lies between two passes.
#[derive(Default)]
pub struct ResourceWork {
    /// The resources whose new intent is in no commit yet.
    begun: BTreeSet<ResourceId>,
    /// When a resource needs a decision without new facts.
    due: Option<Timestamp>,
}

impl ResourceWork {
    pub const fn due(&self) -> Option<Timestamp> {
        self.due
    }
}

impl Controller {
    /// Applies a fact about a resource. The next commit journals the change.
    pub fn fold_resource(&mut self, id: &ResourceId, fact: ResourceFact, now: Timestamp) {
        self.cluster.fold_resource(id, fact, now);
    }

    /// Applies `fact` to every resource.
    pub(super) fn fold_all_resources(&mut self, fact: &ResourceFact, now: Timestamp) {
        let ids: Vec<_> = self.cluster.resources().map(|record| record.id.clone()).collect();
        for id in &ids {
            self.fold_resource(id, fact.clone(), now);
        }
    }

    /// Takes the next step of every resource. Returns those that must be inspected.
    pub(super) fn decide_resources(&mut self, now: Timestamp) -> Vec<ResourceId> {
        let mut inspections = Vec::new();
        self.drop_reused_copies(now);
        for (id, step) in resource_steps(&self.cluster, self.shape(), now) {
            if let ResourceStep::Act(action, spec) = step {
                self.fold_resource(&id, ResourceFact::Began(action, spec, self.fence()), now);
                self.resources.begun.insert(id);
            } else if step == ResourceStep::Forget {
                self.fold_resource(&id, ResourceFact::Forgotten, now);
            } else if step == ResourceStep::Inspect {
                inspections.push(id);
            }
        }
        inspections
    }

    /// Finds out when the resources next need a decision. `inspecting` is true if the inspections
    /// that are due have just been requested.
    pub(super) fn schedule_resources(&mut self, inspecting: bool, now: Timestamp) {
        let due = |(_, step)| {
            if let ResourceStep::Wait(until) = step {
                return until;
            }
            let acts = matches!(step, ResourceStep::Act(..) | ResourceStep::Forget);
            (acts || (step == ResourceStep::Inspect && !inspecting)).then_some(now)
        };
        let steps = resource_steps(&self.cluster, self.shape(), now);
        self.resources.due = steps.into_iter().filter_map(due).min();
    }

    /// True if the next commit includes an intent for a resource.
    pub fn has_resource_intents(&self) -> bool {
        !self.resources.begun.is_empty()
    }

    /// Adds an event for each transition of a resource. Returns the number of failures.
    pub(super) fn record_resource_events(&mut self, commit: &mut Commit) -> usize {
        let events = self.cluster.take_resource_events();
        for event in &events {
            let text = format!("{}: {}", event.id, event.text);
            self.recorder.record(Subject::Run, "resource", &text, commit.at, commit);
        }
        events.iter().filter(|event| event.is_failure).count()
    }

    /// Takes the changes of resources that must be written together with `commit`.
    pub fn take_resource_writes(&mut self, commit: &mut Commit) -> Vec<ResourceWrite> {
        self.record_resource_events(commit);
        let (dirty, begun) =
            (self.cluster.take_dirty_resources(), std::mem::take(&mut self.resources.begun));
        let write = |id: ResourceId| match self.cluster.resource(&id).map(Arc::clone) {
            Some(record) if begun.contains(&id) => ResourceWrite::Begin(record),
            Some(record) => ResourceWrite::Put(record),
            None => ResourceWrite::Remove(id),
        };
        dirty.into_iter().map(write).collect()
    }
}
