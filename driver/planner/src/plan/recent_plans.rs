//! Caches the inputs of recently shown plans, so that a stale plan's error can say what changed.

use std::{
    collections::VecDeque,
    sync::{Arc, Mutex, PoisonError},
};

use checkpoint::model::event::Subject;
use driver_protocol::{Basis, EventView, Plan};
use reconciler_core::id::PlanHash;

/// The number of plans to keep. People compare one or two, and an entry can describe the whole
/// fleet.
const PLANS_MAX: usize = 4;
/// The number of recent events to show for a plan that is not in the cache.
const EVENTS_MAX: usize = 5;

/// The cache. Clones share it with the threads that make plans.
#[derive(Clone, Debug, Default)]
pub struct RecentPlans {
    plans: Arc<Mutex<VecDeque<(PlanHash, Basis)>>>,
}

impl RecentPlans {
    /// Stores the inputs of `plan`.
    pub fn keep(&self, plan: &Plan) {
        let mut plans = self.plans.lock().unwrap_or_else(PoisonError::into_inner);
        plans.retain(|(hash, _)| *hash != plan.hash);
        plans.truncate(PLANS_MAX.saturating_sub(1));
        plans.push_front((plan.hash, plan.basis()));
    }

    /// Describes, one per line, what changed between the plan with `hash` and the `present` one. If
    /// that plan is not cached, lists the likely causes instead. `events` must be newest first.
    pub(crate) fn moved(
        &self,
        hash: PlanHash,
        present: &Plan,
        events: impl Iterator<Item = EventView>,
    ) -> Vec<String> {
        let plans = self.plans.lock().unwrap_or_else(PoisonError::into_inner);
        // A client that was given an abbreviated hash of a stale plan knows only its first digits.
        let known = plans.iter().find(|(known, _)| known.short() == hash.short());
        let lines = known.map(|(_, basis)| basis.moved(&present.basis())).unwrap_or_default();
        if lines.is_empty() { likely_causes(present, events) } else { lines }
    }
}

/// Lists what may have made an unknown plan differ from the `present` one. `events` must be newest first.
pub fn likely_causes(present: &Plan, events: impl Iterator<Item = EventView>) -> Vec<String> {
    let is_covered = |event: &EventView| match event.subject.parse() {
        Ok(Subject::Group(group)) => present.covers_group(&group),
        Ok(Subject::Slot(slot)) => present.covers_group(&slot.group),
        Ok(Subject::Run | Subject::Provider(_)) | Err(_) => true,
    };
    [present.likely_changes(), recent_events(events.filter(is_covered))].concat()
}

/// The latest event of the run and of a few other subjects. `events` must be newest first.
pub fn recent_events(events: impl Iterator<Item = EventView>) -> Vec<String> {
    let mut last: Vec<EventView> = Vec::new();
    // Convergence follows every change, and would hide what the change was.
    for event in events.filter(|event| !["converged", "release"].contains(&event.kind.as_str())) {
        let known = last.iter().any(|known| known.subject == event.subject);
        let is_of_run = event.subject == Subject::Run.to_string();
        if !known && (is_of_run || last.len() < EVENTS_MAX) {
            last.push(event);
        }
    }
    let line = |event: &EventView| {
        let EventView { subject, kind, text, .. } = event;
        format!("recent event: {subject}: {kind}: {text}")
    };
    last.iter().map(line).collect()
}
