//! Time that is skipped expires no deadline, and each deadline still expires later.

use reconciler_core::{
    desired::ProbeKind,
    effect::CommandKind,
    fold::Transition,
    observed::{NodeStage, Retry, StageName},
    reconcile::reconcile,
    redact::Redacted,
    time::Millis,
};

use crate::{
    probes::results::{probed, web},
    support::builders::{at, in_stage, lease, pending, stage, state, with},
};

const GAP: u64 = 8 * 3_600_000;

#[test]
fn time_gap_postpones_node_deadlines() {
    let shape = web(1, &probed(&[ProbeKind::Startup]));
    let node = |stage| in_stage(&shape, "web-0", stage);
    let joining = node(stage(StageName::BootstrapRunning));
    let leased = NodeStage::LeaseCreated { lease: lease("a"), endpoint: None, probe_at: None };
    let no_endpoint = with(node(leased), |record| {
        record.retry = Some(Box::new(Retry { tries: 1, at: at(0), message: Redacted::default() }));
    });
    let creating = with(node(NodeStage::LeaseRequested), |record| {
        record.pending = Some(pending(CommandKind::CreateLease, 1, at(120_000)));
    });
    for record in [joining, no_endpoint, creating] {
        let mut state = state([record.clone()]);
        let expires = |state: &_, now| {
            let plan = reconcile(state, &shape, at(now));
            matches!(plan.transitions[..], [(_, Transition::TimeOut | Transition::Expire)])
        };
        assert!(expires(&state, GAP), "{record:?}");
        state.skip_time(Millis::new(GAP), at(GAP));
        assert!(!expires(&state, GAP), "{record:?}");
        assert!(expires(&state, GAP + 300_000), "{record:?}");
    }
}
