//! Requests listings and inspections from providers, and turns the results into facts.

use std::{
    collections::{BTreeMap, BTreeSet, btree_map::Entry},
    sync::Arc,
    time::Duration,
};

use driver_controller::Controller;
use driver_planner::warnings::Warnings;
use driver_sections::provider;
use executor_plugin::Warning;
use reconciler_core::{
    effect::{Inspection, Listing, OwnedLease},
    fold::Fact,
    id::{AttemptId, LogicalNodeId, ProviderName, RevisionDigest, SessionId},
    limits,
    observed::{ClusterState, NodeRecord},
    plan::revisions_in_use,
    time::Millis,
    tree::CollectTree as _,
};
use tokio::time::Instant;

use super::{
    schedule::{FIRST_ROUND_TIMEOUT, Listings, UNNEEDED_WAIT, is_remote_service},
    sites::SiteWatch,
};
use crate::context::Context;

/// The longest time between listings of a provider that has orphans. An operator who removes one by
/// hand is waiting for the driver to notice.
const ORPHAN_PERIOD: Duration = Duration::from_secs(5);

/// Tracks the listings and inspections in progress, and the providers' warnings.
pub(crate) struct Inventory {
    listings: Listings,
    sites: SiteWatch,
    /// The standby provider, until the run uses it.
    unused: Option<ProviderName>,
    /// The attempts that are being inspected. Each maps to the session that its record was idle
    /// before when the inspection was requested, and to that time.
    inspections: BTreeMap<(LogicalNodeId, AttemptId), (Option<SessionId>, Instant)>,
    /// True if a listing has arrived since the last pass.
    listed: bool,
    warnings: Warnings,
    /// The revisions whose images the providers were last asked to retain.
    retained: Option<BTreeSet<RevisionDigest>>,
}

impl Inventory {
    pub(crate) fn new(cx: &Context) -> Self {
        let controller = &cx.controller;
        let (providers, cluster) = (controller.providers(), controller.cluster());
        let is_used = |name: &ProviderName| {
            let records = cluster.groups().flat_map(|(_, group)| group.records());
            provider::is_used(name, controller.shape())
                || cluster.run_record().removals.contains_key(name)
                || records.flat_map(|it| it.attempts()).any(|one| one.spec.provider == *name)
        };
        let unused = providers.standby().filter(|name| !is_used(name)).cloned();
        let mut listings = Listings::new();
        let built = cx.dispatcher.access().providers();
        for (name, can) in providers.capabilities() {
            // A driver that waits for a confirmation lists again what that needs.
            let is_brief = !controller.is_driving()
                && built.get(name).is_some_and(|provider| is_remote_service(provider.as_ref()));
            if unused.as_ref() != Some(name) {
                listings.add(
                    name.clone(),
                    can,
                    if is_brief { UNNEEDED_WAIT } else { FIRST_ROUND_TIMEOUT },
                );
            }
        }
        Self {
            listings,
            sites: SiteWatch::default(),
            unused,
            inspections: BTreeMap::new(),
            listed: false,
            warnings: Warnings::default(),
            retained: None,
        }
    }

    /// True once every provider has been observed, or the time for that is up.
    pub(crate) fn first_round_over(&self) -> bool {
        self.listings.first_round_over()
    }

    /// When the next listing or check of sites is due.
    pub(crate) fn next_at(&self) -> Option<Instant> {
        self.listings.next_at().into_iter().chain(self.sites.next_at()).min()
    }

    /// Notes the sites that have left or returned, and lists their providers again.
    pub(crate) fn follow_sites(&mut self, cx: &mut Context) {
        for name in self.sites.poll(cx) {
            self.listings.bring_forward(&name, Duration::ZERO);
        }
    }

    /// The attempts that are being inspected.
    pub(crate) fn inspecting(&self) -> impl Iterator<Item = &(LogicalNodeId, AttemptId)> {
        self.inspections.keys()
    }

    pub(crate) const fn warnings(&self) -> &Warnings {
        &self.warnings
    }

    pub(crate) fn set_warnings(&mut self, provider: ProviderName, warnings: Vec<Warning>) {
        Arc::make_mut(&mut self.warnings).insert(provider, warnings);
    }

    /// Starts to list the standby provider once it `is_needed`.
    pub(crate) fn list_standby_if(
        &mut self,
        controller: &Controller,
        is_needed: impl FnOnce(&ProviderName) -> bool,
    ) {
        if let Some(name) = self.unused.take_if(|name| is_needed(name))
            && let Some(can) = controller.providers().capabilities().get(&name)
        {
            self.listings.add(name, can, Duration::ZERO);
        }
    }

    /// Tells the providers which revisions need their images, if that has changed.
    pub(crate) fn retain_images(&mut self, cx: &Context) {
        let controller = &cx.controller;
        let mut all = controller.providers().capabilities().iter();
        if !all.any(|(name, can)| can.images && self.unused.as_ref() != Some(name)) {
            return;
        }
        let undo = controller.operations().undo().filter(|it| it.count > 0).map(|it| it.revision);
        let kept = controller.shape().restorable().map(|it| it.revision);
        let in_use = revisions_in_use(controller.cluster(), controller.shape());
        let in_use = in_use.chain(undo).chain(kept).collect_tree();
        if self.retained.as_ref() != Some(&in_use) {
            cx.dispatcher.retain_images(self.retained.insert(in_use));
        }
    }

    /// Follows up on the listings that the last pass folded.
    pub(crate) fn after_pass(&mut self, cx: &Context) {
        if std::mem::take(&mut self.listed) {
            self.inspect_missing(cx);
            // List the providers that have orphans again soon.
            for name in providers_with_orphans(cx) {
                self.listings.bring_forward(&name, ORPHAN_PERIOD);
            }
        }
    }

    /// Queues the result of an inspection as a fact.
    pub(crate) fn handle_inspection(
        &mut self,
        cx: &mut Context,
        target: (LogicalNodeId, AttemptId),
        look: Inspection,
    ) {
        let (idle, asked_at) = self.inspections.remove(&target).unzip();
        let (slot, attempt) = target;
        self.listings.note_inspected(attempt);
        let visibility =
            cx.controller.providers().visibility(cx.controller.cluster(), &slot, attempt);
        cx.facts.set_trigger("look");
        let fact = Fact::Looked { slot, attempt, look, visibility, idle: idle.flatten() };
        cx.facts.push_inspection(fact, asked_at);
    }

    /// Lists every provider now.
    pub(crate) fn list_all(&mut self, cx: &Context) {
        for name in self.listings.providers() {
            self.list(cx, &name);
        }
    }

    /// Lists the providers whose listing period is over.
    pub(crate) fn list_due(&mut self, cx: &Context) {
        for name in self.listings.due() {
            self.list(cx, &name);
        }
    }

    /// Lists those of `providers` that have no listing from `since` or later, and await none.
    pub(crate) fn list_since(
        &mut self,
        cx: &Context,
        providers: &BTreeSet<ProviderName>,
        since: Instant,
    ) {
        for name in providers {
            self.listings.require(name, since);
        }
        self.list_due(cx);
    }

    /// True if a listing from `since` or later has arrived, even if it has failed.
    pub(crate) fn is_listed_since(&self, provider: &ProviderName, since: Instant) -> bool {
        self.listings.has_answered(provider, since)
    }

    /// True if a listing has arrived since the last pass.
    pub(crate) const fn has_unfolded_listing(&self) -> bool {
        self.listed
    }

    /// The attempts at `providers` that are being inspected, apart from those on unreachable hosts.
    pub(crate) fn inspecting_at(
        &self,
        cx: &Context,
        providers: &BTreeSet<ProviderName>,
    ) -> BTreeSet<(LogicalNodeId, AttemptId)> {
        let is_awaited = |(slot, attempt): &&(LogicalNodeId, AttemptId)| {
            let node =
                cx.controller.cluster().record(slot).and_then(|record| record.of_attempt(*attempt));
            node.is_some_and(|node| {
                providers.contains(&node.spec.provider) && node.outage().is_none()
            })
        };
        self.inspecting().filter(is_awaited).cloned().collect_tree()
    }

    /// Schedules the listings that show what the removal of a group has left.
    pub(crate) fn list_after_removals(&mut self, cx: &Context) {
        // A listing that is not folded yet may be the one.
        if self.listed {
            return;
        }

        let cluster = cx.controller.cluster();
        for (name, removal) in &cluster.run_record().removals {
            let Some(asked_at) = self.listings.idle_since(name) else { continue };

            // Repeating a listing at once helps only if it was overtaken by the last deletions.
            let has_trouble =
                cluster.providers().get(name).is_some_and(|state| state.trouble.is_some());
            let is_deleting = cluster.groups().any(|(_, group)| group.deleting() > 0);
            let waits = asked_at >= removal.since && (has_trouble || is_deleting);
            self.listings.bring_forward(name, if waits { ORPHAN_PERIOD } else { Duration::ZERO });
        }
    }

    fn list(&mut self, cx: &Context, name: &ProviderName) {
        let now = cx.now();
        if self.listings.begin(name, now) {
            cx.controller.providers().backends().sync(name, cx.controller.cluster());
            cx.dispatcher.observe_listing(name);
        }
    }

    /// Inspects one attempt, unless that is already in progress.
    pub(crate) fn inspect(&mut self, cx: &Context, slot: &LogicalNodeId, attempt: AttemptId) {
        let record =
            cx.controller.cluster().record(slot).and_then(|record| record.of_attempt(attempt));
        let Some(record) = record else { return };
        if let Entry::Vacant(entry) = self.inspections.entry((slot.clone(), attempt)) {
            entry.insert((record.idle_before(), Instant::now()));
            let provider = record.spec.provider.clone();
            let lease = record.stage.lease().cloned();
            if lease.is_none()
                && let Some((sites, site)) = cx.dispatcher.sites(&provider).zip(record.spec.site())
            {
                sites.locate(attempt, site);
            }
            cx.dispatcher.inspect(slot.clone(), attempt, &provider, lease);
        }
    }

    /// Queues a listing as a fact. Returns false if the provider is unknown.
    pub(crate) fn handle_listing(
        &mut self,
        cx: &mut Context,
        provider: ProviderName,
        listing: Listing,
        visibility: Millis,
    ) -> bool {
        self.sites.add(cx, &provider);
        if !self.listings.first_round_over() {
            let cluster = cx.controller.cluster();
            let mut awaited = cluster.unconfirmed_by_listing(&provider, &listing);
            awaited.extend(cluster.ambiguous_beside_orphans(&listing));
            for (slot, attempt) in awaited {
                self.listings.await_inspection(attempt);
                self.inspect(cx, &slot, attempt);
            }
        }
        self.inspect_resumed(cx, &provider);
        let Some(asked_at) = self.listings.end(&provider) else { return false };
        self.inspect_unconfirmed(cx, &provider, &listing);

        let grace = limits::ABSENCE_GRACE.max(visibility);
        let fence = cx.controller.fence();
        self.listed = true;
        cx.facts.set_trigger("listing");
        cx.facts.push(Fact::Listed { provider, listing, asked_at, grace, fence });
        true
    }

    /// Inspects the attempts at `provider` that resumed operations wait for. Each listing repeats that
    /// until an inspection answers.
    fn inspect_resumed(&mut self, cx: &Context, provider: &ProviderName) {
        let awaited = cx.controller.cluster().awaited_at_resume();
        for record in awaited.filter(|record| record.spec.provider == *provider) {
            if !self.listings.first_round_over() {
                self.listings.await_inspection(record.attempt);
            }
            self.inspect(cx, &record.slot, record.attempt);
        }
    }

    /// Inspects the workloads whose state `listing` leaves open.
    ///
    /// A partial listing proves no absence, so each node that it lacks is inspected too. Otherwise
    /// one malformed entry would turn off loss detection for the whole provider.
    fn inspect_unconfirmed(&mut self, cx: &Context, provider: &ProviderName, listing: &Listing) {
        let mut open = unconfirmed_workloads(cx.controller.cluster(), listing);
        if let Listing::Partial(owned, _) = listing {
            let shown = owned.iter().filter(|lease| !lease.site.unproven);
            let shown: BTreeSet<_> = shown.map(|lease| lease.attempt).collect_tree();
            let unvouched =
                cx.controller.cluster().unconfirmed_by_listing(provider, listing).into_iter();
            open.extend(unvouched.filter(|(_, attempt)| !shown.contains(&attempt.uuid)));
        }
        for (slot, attempt) in open {
            self.inspect(cx, &slot, attempt);
        }
    }

    /// Inspects every attempt that the last listings lacked, because one listing does not prove
    /// that it is gone.
    pub(crate) fn inspect_missing(&mut self, cx: &Context) {
        for (slot, attempt) in cx.controller.cluster().missing() {
            self.inspect(cx, &slot, attempt);
        }
    }
}

/// The attempts whose workload `listing` shows in an unknown state, or in one that their record may
/// not reflect.
pub fn unconfirmed_workloads(
    cluster: &ClusterState,
    listing: &Listing,
) -> Vec<(LogicalNodeId, AttemptId)> {
    let (Listing::Complete(owned) | Listing::Partial(owned, _)) = listing else {
        return Vec::new();
    };
    let attempt = |lease: &OwnedLease| {
        let attempts = cluster.record(&lease.slot)?.attempts();
        let needs_inspection = |one: &&NodeRecord| {
            one.attempt.uuid == lease.attempt && one.needs_inspection(&lease.workload)
        };
        Some((lease.slot.clone(), attempts.into_iter().find(needs_inspection)?.attempt))
    };
    owned.iter().filter_map(attempt).collect()
}

/// Tells the providers that `slot` is gone, or which attempt serves it.
pub(crate) fn notify_provider(cx: &Context, slot: &LogicalNodeId) {
    let fence = cx.controller.fence();
    match cx.controller.cluster().record(slot) {
        None if cx.controller.shape().origin().kept_logs.contains_key(&slot.group) => {}
        None => cx.dispatcher.forget(slot, fence),
        // A slot that has had only one attempt has had no surge.
        Some(one) if one.is_ready() && one.next_ordinal().get() > 2 => {
            cx.dispatcher.serves(slot, one.attempt, &one.spec.provider, fence);
        }
        Some(_) => {}
    }
}

/// False for a provider that is unreachable or asked for a pause.
fn responds(cx: &Context, name: &ProviderName) -> bool {
    cx.controller.cluster().providers().get(name).is_some_and(|one| {
        !one.is_blind() && one.paused_until.is_none_or(|until| until <= cx.now())
    })
}

/// The providers that have orphans and respond.
fn providers_with_orphans(cx: &Context) -> BTreeSet<ProviderName> {
    let orphans = cx.controller.cluster().groups().flat_map(|(_, group)| group.orphans());
    orphans.map(|(name, _)| name).filter(|name| responds(cx, name)).cloned().collect_tree()
}

/// Watches the workloads of `slot`, so that their exits are reported.
pub(crate) fn watch_workloads(cx: &Context, slot: &LogicalNodeId) {
    let Some(record) = cx.controller.cluster().record(slot) else { return };
    for record in record.attempts() {
        if let (Some(lease), Some(workload)) = (record.stage.lease(), record.stage.workload()) {
            cx.dispatcher.watch(slot, record.attempt, &record.spec.provider, lease, workload);
        }
    }
}
