//! Explains and plans with the rules of a run.

use std::collections::BTreeMap;

use reconciler_core::{
    cost::Ledger,
    desired::ClusterShape,
    id::PlanSerial,
    observed::ClusterState,
    plan::{PlanInput, Projection, project_run},
    run::RunReconciler,
    time::Timestamp,
};

use crate::support::builders::{FENCE, slot};

/// The facts that the rules of a run add to the explanation of the slot `name`.
pub(super) fn explained(state: &ClusterState, shape: &ClusterShape, name: &str) -> Vec<String> {
    let facts = RunReconciler::new(state, shape, &Ledger::default(), FENCE).explain(&slot(name));
    facts.into_iter().map(|(rule, text)| format!("{rule}: {text}")).collect()
}

pub(super) fn projected(
    state: &ClusterState,
    base: &ClusterShape,
    target: &ClusterShape,
    ledger: &Ledger,
    now: Timestamp,
) -> Projection {
    let (capabilities, serial) = (&BTreeMap::new(), PlanSerial::default());
    let input = PlanInput { base, target, capabilities, fence: FENCE, serial, parallelism: 8 };
    project_run(state, &input, ledger, now).expect("a plan that settles")
}
