//! Reads and changes the gateways and certificates in the observed state.

use std::sync::Arc;

use driver_event_loop::context::Context;
use reconciler_core::{
    id::GroupId,
    observed::{
        answers::Reading,
        gateways::{CertificateFact, GatewayFact, Gateways, Machine},
    },
};

pub(crate) fn observed_gateways(cx: &Context) -> &Arc<Gateways> {
    cx.controller.cluster().gateways()
}

pub(crate) fn fold_gateway(cx: &mut Context, machine: &Machine, fact: GatewayFact) {
    cx.work.has_news |= matches!(fact, GatewayFact::Removed);
    let before = observed_gateways(cx).all().get(machine).cloned().unwrap_or_default();
    cx.controller.fold_gateway(machine, fact);
    let after = observed_gateways(cx).all().get(machine).cloned().unwrap_or_default();
    cx.work.has_news |= after.health != before.health || after.is_stranded != before.is_stranded;
    // Nodes may wait for this gateway.
    let has_waiters = !cx.controller.worklist().is_empty() || before.is_stranded;
    if has_waiters && before.may_serve_old_table() && after != before {
        cx.facts.request_pass();
    }
}

pub(crate) fn fold_answers(cx: &mut Context, machine: &Machine, group: &GroupId, reading: Reading) {
    let before = cx.controller.errors_of(group);
    if cx.controller.fold_answers(machine, group, reading) {
        cx.facts.request_pass();
    }
    cx.work.has_news |= cx.controller.errors_of(group) != before;
}

pub(crate) fn fold_certificate(cx: &mut Context, domain: &str, fact: CertificateFact) {
    cx.controller.fold_certificate(domain, fact, cx.now());
}

/// Journals an event about the certificate of `domain`, which is new or has a problem.
pub(crate) fn report_certificate(cx: &mut Context, domain: &str) {
    if let Some(commit) = cx.controller.record_certificate(domain, cx.now()) {
        cx.submit(commit);
        cx.work.has_news = true;
    }
}
