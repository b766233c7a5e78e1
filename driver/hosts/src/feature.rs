//! Connects the work on hosts to the event loop.

use std::{collections::BTreeSet, time::Instant};

use driver_config::delivered::Delivered;
use driver_controller::snapshot::published::Snapshot;
use driver_event_loop::{EventLoop, context::Context, feature::Feature};
use reconciler_core::{durable::Durable, effect::Intent, observed::gateways::Machine};

use super::{
    cluster_repairs,
    expulsions::{self, Told},
    journal_copies::{self, Copies},
    reverted,
    revocations::Revocations,
    standing_orders::Given,
};

/// The state of the work on hosts.
#[derive(Default)]
pub struct Hosts {
    /// True for a run with `[driver] host`. Only its hosts restart services.
    pub is_on_server: bool,
    pub(crate) given_orders: Given,
    pub(crate) copies: Copies,
    /// True once the hosts were asked for the snapshots that the driver lacks.
    pub(crate) has_fetched_code: bool,
    pub(crate) told: Told,
    /// The hosts that have not taken this driver's last orders.
    pub(crate) refusing: BTreeSet<Machine>,
    /// When a host has refused this driver for a newer one.
    pub(crate) superseded_at: Option<Instant>,
    pub(crate) revocations: Revocations,
    pub(crate) failed_repairs: cluster_repairs::Failures,
}

/// Call it before a kind of work on hosts is registered.
pub fn register(event_loop: &mut EventLoop) {
    let is_on_server = Delivered::is_in(&event_loop.cx.work.options.base_dir);
    event_loop.cx.features.insert(Hosts { is_on_server, ..Hosts::default() });
    event_loop.cx.features.register(&HostFeature);
}

struct HostFeature;

impl Feature for HostFeature {
    fn take_over(&self, event_loop: &mut EventLoop) {
        if let Some(recovery) = expulsions::new_recovery(&event_loop.cx) {
            event_loop.catch_up();
            expulsions::record_recovery(&mut event_loop.cx, recovery);
        }
        reverted::record_own(&mut event_loop.cx);
    }

    fn advance(&self, cx: &mut Context) {
        journal_copies::start_copied_jobs(cx);
    }

    fn publish(&self, cx: &Context, snapshot: &mut Snapshot) {
        snapshot.cluster_warnings = cluster_repairs::warnings(cx);
    }

    fn before_survey(&self, cx: &mut Context) {
        expulsions::follow(cx);
        reverted::forget_deleted(cx);
        journal_copies::check_overdue(cx);
    }

    fn admit(&self, cx: &mut Context, intent: Durable<Intent>) -> Option<Durable<Intent>> {
        journal_copies::admit(cx, intent)
    }
}
