//! The model's rules for a service: which nodes get traffic, and how long a connection waits for one.

use reconciler_core::{
    desired::HookPoint,
    effect::{ActionKind, CommandKind},
    id::AttemptId,
    limits,
    observed::NodeRecord,
    time::Millis,
};

use super::{
    group::{GroupView, count, to_run},
    node::{has_ended_well, is_under_way, pre_stop_has_run, serves},
};

impl GroupView<'_> {
    /// The ready attempts whose workload runs, and is not being stopped.
    pub(super) fn routed(&self) -> Vec<AttemptId> {
        let stops = |one: &NodeRecord| {
            is_under_way(one, ActionKind::Hook(HookPoint::PreStop))
                || pre_stop_has_run(one)
                || is_under_way(one, CommandKind::CancelBootstrap)
        };
        let all = self.records().flat_map(NodeRecord::attempts);
        let routed = all.filter(|one| serves(one) && !has_ended_well(one) && !stops(one));
        routed.map(|one| one.attempt).collect()
    }

    pub(super) fn connection_wait(&self) -> Millis {
        let slots =
            |holds: fn(&NodeRecord) -> bool| count(self.records(), |r| r.attempts().any(holds));
        let failing = slots(|one| one.backoff.failures > 0 && !serves(one));
        let held = slots(|one| one.hold.is_some());
        match self.spec.map_or(0, to_run) {
            0 => Millis::ZERO,
            wanted if failing < wanted && held < wanted => limits::SERVICE_WAIT,
            _ => limits::SERVICE_WAIT_FAILING,
        }
    }
}
