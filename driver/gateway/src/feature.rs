//! Connects the gateways to the event loop.

use std::sync::Arc;

use driver_controller::{backend::Providers, snapshot::published::Snapshot};
use driver_event_loop::{EventLoop, context::Context, feature::Feature};
use driver_protocol::{Change, Edit, Refusal};
use executor_plugin::BoxFuture;
use reconciler_core::{
    desired::ClusterShape,
    id::GroupId,
    observed::{
        answers::Reading,
        gateways::{CertificateFact, GatewayFact, Gateways, Machine},
    },
    time::Timestamp,
};

use crate::{Disk, GatewayDriver, Hub, Issuers, Surroundings};

/// Registers the gateways, with all work on their tables and certificates.
pub fn register(event_loop: &mut EventLoop) {
    let cx = &mut event_loop.cx;
    let state_dir = cx.paths.dir().to_owned();
    cx.features.insert(Hub::new(Surroundings {
        run: cx.work.options.uuid,
        services: cx.work.services.clone(),
        providers: cx.work.providers.clone(),
        secrets: cx.secrets.clone(),
        storage: Arc::new(Disk { state_dir: state_dir.clone(), services_dir: cx.paths.services() }),
        authority: Arc::new(Issuers { state_dir }),
        dial: crate::dial_directly,
        wake: Arc::clone(&cx.work.wake),
    }));
    cx.features.register(&GatewayFeature);
    crate::register_work(&mut event_loop.work);
}

struct GatewayFeature;

impl Feature for GatewayFeature {
    fn check_plan<'a>(
        &self,
        base: &'a ClusterShape,
        target: &'a ClusterShape,
        providers: &'a Providers,
        now: Timestamp,
    ) -> BoxFuture<'a, Result<(), Refusal>> {
        Box::pin(crate::check(base, target, providers, now))
    }

    fn confirmed(&self, cx: &mut Context, change: &Change, now: Timestamp) {
        if let Edit::File { shape, .. } = &change.edit {
            cx.controller.retry_orders(shape.origin().options.renews_certificates, now);
            cx.hub_mut().mark_stale();
        }
    }

    fn refresh(&self, cx: &mut Context) -> bool {
        crate::refresh(cx)
    }

    fn publish(&self, cx: &Context, snapshot: &mut Snapshot) {
        snapshot.gateways = cx.hub().status();
    }

    fn shape_changed(&self, cx: &mut Context, old: &ClusterShape) {
        if may_change_logins(old, cx.controller.shape()) {
            // This has them read again, and the deploy's command waits for that.
            cx.controller.retry_orders(false, cx.now());
            cx.hub_mut().mark_stale();
        }
    }

    fn delays_exit(&self, cx: &Context) -> bool {
        cx.hub().is_clearing_former_host()
    }

    fn is_settled(&self, cx: &Context) -> bool {
        cx.hub().is_settled(cx.observed())
    }
}

/// True if `new` has a `basic_auth`, and has accepted other secrets than `old`.
fn may_change_logins(old: &ClusterShape, new: &ClusterShape) -> bool {
    let mut routes = new.services().filter_map(|(_, service)| service.http.as_ref());
    old.origin().releases.values.current.secrets != new.origin().releases.values.current.secrets
        && routes.any(|route| route.options.basic_auth.is_some())
}

impl GatewayDriver for Context {
    fn hub(&self) -> &Hub {
        self.features.get()
    }

    fn hub_mut(&mut self) -> &mut Hub {
        self.features.get_mut()
    }

    fn observed(&self) -> &Arc<Gateways> {
        self.controller.cluster().gateways()
    }

    fn is_adopting(&self) -> bool {
        self.controller.cluster().is_adopting(Self::now(self))
    }

    fn fold_gateway(&mut self, machine: &Machine, fact: GatewayFact) {
        self.work.has_news |= matches!(fact, GatewayFact::Removed);
        let before = self.observed().all().get(machine).cloned().unwrap_or_default();
        self.controller.fold_gateway(machine, fact);
        let after = self.observed().all().get(machine).cloned().unwrap_or_default();
        self.work.has_news |=
            after.health != before.health || after.is_stranded != before.is_stranded;
        // Nodes may wait for this gateway.
        let has_waiters = !self.controller.worklist().is_empty() || before.is_stranded;
        if has_waiters && before.may_serve_old_table() && after != before {
            self.facts.request_pass();
        }
    }

    fn fold_answers(&mut self, machine: &Machine, group: &GroupId, reading: Reading) {
        let before = self.controller.errors_of(group);
        if self.controller.fold_answers(machine, group, reading) {
            self.facts.request_pass();
        }
        self.work.has_news |= self.controller.errors_of(group) != before;
    }

    fn fold_certificate(&mut self, domain: &str, fact: CertificateFact) {
        self.controller.fold_certificate(domain, fact, Self::now(self));
    }

    fn report_certificate(&mut self, domain: &str) {
        if let Some(commit) = self.controller.record_certificate(domain, Self::now(self)) {
            self.submit(commit);
            self.work.has_news = true;
        }
    }
}
