//! Holds requests until the observations that they need have arrived.

use std::collections::BTreeSet;

use driver_mailbox::message::{Request, Responder};
use driver_operations::release_hold::ReleaseTarget;
use driver_protocol::{Change, Refusal, ReleaseView};
use reconciler_core::{
    id::{AttemptId, LogicalNodeId, PlanHash, ResourceId},
    tree::CollectTree as _,
};

use super::refresh::Refresh;
use crate::{context::Context, inventory::collect::Inventory};

/// The origin of a change that waits for observations.
pub(crate) enum Waiter {
    /// A request to plan or apply.
    Client(Request),
    /// New content of the watched file.
    File(Change),
}

impl Waiter {
    pub(crate) const fn change(&self) -> Option<&Change> {
        match self {
            Self::Client(request) => request.change(),
            Self::File(change) => Some(change),
        }
    }

    /// True if the client has timed out or was interrupted, and so no longer expects the change.
    fn has_left(&self) -> bool {
        if let Self::Client(Request::Plan(_, answer)) = self {
            return answer.is_closed();
        }
        matches!(self, Self::Client(Request::Apply { answer, .. }) if answer.is_closed())
    }
}

/// A change that waits for inspections or listings.
struct PendingPlan {
    inspections: BTreeSet<(LogicalNodeId, AttemptId)>,
    resources: BTreeSet<ResourceId>,
    refresh: Refresh,
    waiter: Waiter,
}

impl PendingPlan {
    fn is_ready(&self) -> bool {
        self.inspections.is_empty() && self.resources.is_empty() && self.refresh.is_complete()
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

    /// Queues a change until `inspections` and the inspections of `resources` have arrived, and
    /// `refresh` is complete. Returns it if there is nothing to wait for.
    pub(crate) fn push_plan(
        &mut self,
        waiter: Waiter,
        inspections: BTreeSet<(LogicalNodeId, AttemptId)>,
        resources: BTreeSet<ResourceId>,
        refresh: Refresh,
    ) -> Option<Waiter> {
        let pending = PendingPlan { inspections, resources, refresh, waiter };
        if pending.is_ready() {
            return Some(pending.waiter);
        }
        self.plans.push(pending);
        None
    }

    pub(crate) const fn has_plans(&self) -> bool {
        !self.plans.is_empty()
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

    pub(crate) fn note_resource(&mut self, id: &ResourceId) {
        for plan in &mut self.plans {
            plan.resources.remove(id);
        }
    }

    /// True if a change has its listings. Fold them, and then call [`Self::advance_plans`].
    pub(crate) fn has_listed_plans(&self, inventory: &Inventory) -> bool {
        self.plans.iter().any(|plan| plan.refresh.is_listed(inventory))
    }

    /// Moves the changes that have their listings on to their next wait.
    pub(crate) fn advance_plans(&mut self, cx: &Context, inventory: &mut Inventory) {
        for plan in &mut self.plans {
            if plan.refresh.is_listed(inventory)
                && let Some(change) = plan.waiter.change()
            {
                plan.refresh.advance(cx, inventory, change);
            }
        }
    }

    pub(crate) fn take_ready_plans(&mut self) -> Vec<Waiter> {
        self.plans.retain(|plan| !plan.waiter.has_left());
        self.plans.extract_if(.., |plan| plan.is_ready()).map(|plan| plan.waiter).collect()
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
        // The file has nobody to answer to, and goes on waiting.
        for plan in self.plans.extract_if(.., |plan| matches!(plan.waiter, Waiter::Client(_))) {
            if let Waiter::Client(request) = plan.waiter {
                request.refuse(refusal);
            }
        }
        for release in self.releases.drain(..) {
            drop(release.responder.send(Err(refusal.clone())));
        }
        for request in self.postponed.drain(..) {
            request.refuse(refusal);
        }
    }
}
