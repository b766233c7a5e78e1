//! A group stops after its dependents.

use reconciler_core::{
    desired::{GateCondition, GroupKind},
    effect::CommandKind,
    fold::Verdict,
    observed::StageName,
    reconcile::{Rule, reconcile},
};

use crate::{
    rollout::budget::rule,
    support::builders::{T0, dispatch, gated, group, in_stage, powered, stage, state},
};

#[test]
fn stop_waits_for_a_dependent_whose_start_is_in_flight() {
    let after = [("db", GateCondition::Ready)];
    let on = gated(
        1,
        "v1",
        &[("db", 1, GroupKind::Service, &[]), ("web", 1, GroupKind::Service, &after)],
    )
    .expect("a shape");
    let nodes = [("db-0", StageName::Dormant), ("web-0", StageName::EndpointKnown)];
    let mut state = state(nodes.map(|(text, name)| in_stage(&on, text, stage(name))));
    let off = ["db", "web"]
        .into_iter()
        .fold(on, |shape, name| powered(&shape, name, |power| power.switched(true)));
    let waits = Rule::Dependents([group("web")].into());
    assert_ne!(rule(&reconcile(&state, &off, T0), "db-0"), waits);
    assert_eq!(dispatch(&mut state, "web-0", CommandKind::StartBootstrap, 1, T0), Verdict::Applied);
    assert_eq!(rule(&reconcile(&state, &off, T0), "db-0"), waits);
}
