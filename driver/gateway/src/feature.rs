//! Connects the gateways to the event loop.

use std::sync::Arc;

use driver_controller::{backend::Providers, snapshot::published::Snapshot};
use driver_event_loop::{EventLoop, context::Context, feature::Feature};
use driver_protocol::{Change, Edit, Refusal};
use executor_plugin::BoxFuture;
use reconciler_core::{desired::ClusterShape, time::Timestamp};

use crate::{
    certificates::{AskForRenewal, Issuers, LoadCertificates, OrderCertificates, ReadOwnFiles},
    hub::{Hub, Surroundings, refresh},
    logins::ReadLogins,
    observed::observed_gateways,
    storage::Disk,
    stored::{LoadIdentity, LoadMachines, WriteStatus},
    tables::DeliverTables,
    witnesses::dial_directly,
};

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
        dial: dial_directly,
        wake: Arc::clone(&cx.work.wake),
    }));
    cx.features.register(&GatewayFeature);

    event_loop.work.register::<LoadMachines>();
    event_loop.work.register::<LoadIdentity>();
    event_loop.work.register::<LoadCertificates>();
    event_loop.work.register::<ReadLogins>();
    event_loop.work.register::<DeliverTables>();
    event_loop.work.register::<AskForRenewal>();
    event_loop.work.register::<OrderCertificates>();
    event_loop.work.register::<ReadOwnFiles>();
    event_loop.work.register::<WriteStatus>();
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
            Hub::of_mut(cx).mark_stale();
        }
    }

    fn refresh(&self, cx: &mut Context) -> bool {
        refresh(cx)
    }

    fn publish(&self, cx: &Context, snapshot: &mut Snapshot) {
        snapshot.gateways = Hub::of(cx).status();
    }

    fn shape_changed(&self, cx: &mut Context, old: &ClusterShape) {
        if may_change_logins(old, cx.controller.shape()) {
            // This has them read again, and the deploy's command waits for that.
            cx.controller.retry_orders(false, cx.now());
            Hub::of_mut(cx).mark_stale();
        }
    }

    fn delays_exit(&self, cx: &Context) -> bool {
        Hub::of(cx).is_clearing_former_host()
    }

    fn is_settled(&self, cx: &Context) -> bool {
        Hub::of(cx).is_settled(observed_gateways(cx))
    }
}

/// True if `new` has a `basic_auth`, and has accepted other secrets than `old`.
fn may_change_logins(old: &ClusterShape, new: &ClusterShape) -> bool {
    let mut routes = new.services().filter_map(|(_, service)| service.http.as_ref());
    old.origin().releases.values.current.secrets != new.origin().releases.values.current.secrets
        && routes.any(|route| route.options.basic_auth.is_some())
}
