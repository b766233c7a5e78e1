//! Holds requests until the observations that they need have arrived.

use std::collections::BTreeSet;

use driver_api::mailbox::message::{Request, Responder};
use driver_controller::operation::release_hold::ReleaseTarget;
use driver_protocol::{Refusal, ReleaseView};
use reconciler_core::{
    id::{AttemptId, LogicalNodeId, PlanHash, ProviderName, ResourceId},
    tree::CollectTree as _,
};
use tokio::time::Instant;

use super::refresh::Refresh;
use crate::{context::Context, inventory::collect::Inventory};

/// A request to plan or apply that waits for inspections or listings.
struct PendingPlan {
    inspections: BTreeSet<(LogicalNodeId, AttemptId)>,
    listings: BTreeSet<ProviderName>,
    resources: BTreeSet<ResourceId>,
    refresh: Refresh,
    request: Request,
}

impl PendingPlan {
    fn is_ready(&self) -> bool {
        self.inspections.is_empty()
            && self.listings.is_empty()
            && self.resources.is_empty()
            && self.refresh.deadline().is_none()
    }
}

/// A request to release holds that waits for inspections.
struct PendingRelease {
    subject: ReleaseTarget,
    confirm: Option<PlanHash>,
    inspections: BTreeSet<(LogicalNodeId, AttemptId)>,
    responder: Responder<ReleaseView>,
}

/// The requests that cannot be answered yet.
#[derive(Default)]
pub(crate) struct RequestQueue {
    /// Requests to try again in the next step.
    postponed: Vec<Request>,
    plans: Vec<PendingPlan>,
    releases: Vec<PendingRelease>,
}

impl RequestQueue {
    pub(crate) fn postpone(&mut self, request: Request) {
        self.postponed.push(request);
    }

    pub(crate) fn take_postponed(&mut self) -> Vec<Request> {
        std::mem::take(&mut self.postponed)
    }

    /// Queues a request to plan or apply until `inspections`, `listings` and the inspections of
    /// `resources` have arrived, and `refresh` is over. Returns the request if there is nothing to
    /// wait for.
    pub(crate) fn push_plan(
        &mut self,
        request: Request,
        inspections: BTreeSet<(LogicalNodeId, AttemptId)>,
        listings: BTreeSet<ProviderName>,
        resources: BTreeSet<ResourceId>,
        refresh: Refresh,
    ) -> Option<Request> {
        let pending = PendingPlan { inspections, listings, resources, refresh, request };
        if pending.is_ready() {
            return Some(pending.request);
        }
        self.plans.push(pending);
        None
    }

    /// Inspects the nodes of the slot or group `name`, and queues the release of its holds.
    pub(crate) fn push_release(
        &mut self,
        cx: &Context,
        inventory: &mut Inventory,
        name: &str,
        confirm: Option<PlanHash>,
        responder: Responder<ReleaseView>,
    ) {
        let state = cx.controller.state();
        let subject = match state.release_subject(name) {
            Ok(subject) => subject,
            Err(refusal) => return drop(responder.send(Err(refusal))),
        };
        let attempts = state.release_inspections(&subject);
        for (slot, attempt) in &attempts {
            inventory.inspect(cx, slot, *attempt);
        }
        let inspections = attempts.into_iter().collect_tree();
        self.releases.push(PendingRelease { subject, confirm, inspections, responder });
    }

    pub(crate) fn note_inspection(&mut self, target: &(LogicalNodeId, AttemptId)) {
        for release in &mut self.releases {
            release.inspections.remove(target);
        }
        for plan in &mut self.plans {
            plan.inspections.remove(target);
            plan.refresh.note_inspection(target);
        }
    }

    pub(crate) fn note_listing(&mut self, provider: &ProviderName) {
        for plan in &mut self.plans {
            plan.listings.remove(provider);
            plan.refresh.note_listing(provider);
        }
    }

    pub(crate) fn note_resource(&mut self, id: &ResourceId) {
        for plan in &mut self.plans {
            plan.resources.remove(id);
        }
    }

    /// True if a request has its listings. Fold them, and then call [`Self::await_inspections`].
    pub(crate) fn has_listed_plans(&self) -> bool {
        self.plans.iter().any(|plan| plan.refresh.is_listed())
    }

    /// Makes the requests that have their listings wait for the inspections in progress.
    pub(crate) fn await_inspections(&mut self, inventory: &Inventory) {
        for plan in self.plans.iter_mut().filter(|plan| plan.refresh.is_listed()) {
            plan.refresh.await_inspections(inventory.inspecting().cloned());
        }
    }

    /// When a request stops waiting for a slow provider.
    pub(crate) fn next_at(&self) -> Option<Instant> {
        let at =
            |plan: &PendingPlan| plan.is_ready().then(Instant::now).or(plan.refresh.deadline());
        self.plans.iter().filter_map(at).min()
    }

    pub(crate) fn take_ready_plans(&mut self) -> Vec<Request> {
        self.plans.extract_if(.., |plan| plan.is_ready()).map(|plan| plan.request).collect()
    }

    pub(crate) fn has_ready_releases(&self) -> bool {
        self.releases.iter().any(|release| release.inspections.is_empty())
    }

    /// Answers the releases whose inspections have all arrived.
    pub(crate) fn answer_ready_releases(&mut self, cx: &mut Context) {
        for release in self.releases.extract_if(.., |release| release.inspections.is_empty()) {
            match cx.controller.release(&release.subject, release.confirm, cx.now()) {
                Err(refusal) => drop(release.responder.send(Err(refusal))),
                Ok((view, None)) => drop(release.responder.send(Ok(view))),
                Ok((view, Some(commit))) => {
                    let ticket = cx.submit(commit);
                    cx.journal.defer(ticket, view, release.responder);
                    cx.facts.set_trigger("release");
                    cx.facts.request_pass();
                }
            }
        }
    }

    /// Answers every queued request with `refusal`.
    pub(crate) fn refuse_all(&mut self, refusal: &Refusal) {
        for plan in self.plans.drain(..) {
            plan.request.refuse(refusal);
        }
        for release in self.releases.drain(..) {
            drop(release.responder.send(Err(refusal.clone())));
        }
        for request in self.postponed.drain(..) {
            request.refuse(refusal);
        }
    }
}
