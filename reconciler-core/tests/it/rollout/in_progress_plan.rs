//! Plans and outlooks of an update in progress.

use std::collections::BTreeSet;

use StageName::{BootstrapRunning, Destroyed, Dormant, EndpointKnown, Failed, New};
use reconciler_core::{
    desired::{HookPoint, ProbeKind, UpdateMode},
    effect::CommandKind,
    hold::HoldCode,
    observed::{ClusterState, DeleteReason, StageName},
    plan::{ChangeKind, Scope, StoredPlan},
    reconcile::{RolloutChange, Rule, WaitsFor, Why, outlook, reconcile},
    redact::Redacted,
};

use super::{
    budget::{beside, nodes, policy, web, with as update},
    in_progress::{behind, changed, hold, node, paused, updating},
};
use crate::{
    plan::steps::plan_of,
    probes::results::probed,
    support::builders::{T0, command_of, powered, slot, stage, state, with},
};

#[test]
fn paused_update_plans_no_replacement_by_a_destroyed_candidate() {
    let [old, new] = ["v1", "v2"].map(|image| web(1, 1, image, &policy(1, 0)));
    for (name, changes) in [(BootstrapRunning, 1), (Destroyed, 0)] {
        let both = beside(node(&old, "web-0", Dormant), &new, 2, stage(name));
        let plan = plan_of(&paused(updating([both], &new)), &new, Scope::All, T0);
        assert_eq!(plan.changes.len(), changes, "{name:?}");
    }
}

#[test]
fn plan_says_when_a_third_revision_ends_a_pause() {
    let [old, new, third] = ["v1", "v2", "v3"].map(|image| web(1, 1, image, &policy(0, 1)));
    let why = |state: &ClusterState| plan_of(state, &third, Scope::All, T0).changes[0].why;
    let state = updating([node(&old, "web-0", Dormant)], &new);
    assert_eq!(why(&state), "configuration changed");
    assert_eq!(why(&paused(state)), "configuration changed, which ends the pause");
}

#[test]
fn impact_names_the_update_mode() {
    for (mode, how) in [
        (UpdateMode::Rolling, "nodes in a rolling update"),
        (UpdateMode::Recreate, "nodes all at once"),
    ] {
        let strategy = update(|update| update.mode = mode);
        let state = state(nodes(&[Dormant; 2], "v1", &strategy));
        let shown =
            plan_of(&state, &web(2, 2, "v2", &strategy), Scope::All, T0).impacts[0].summary();
        assert!(shown.starts_with(&format!("replaces 2 {how}:")), "{shown}");
    }
}

#[test]
fn slot_that_stays_gated_is_not_counted_as_replaced() {
    let [old, new] = ["v1", "v2"].map(|image| behind(1, image, &policy(0, 1)));
    let shut = powered(&new, "db", |power| power.switched(true));
    let plan = plan_of(&state([node(&old, "web-0", New)]), &shut, Scope::All, T0);
    assert_eq!((plan.blocked.len(), plan.impacts), (1, vec![]));
}

#[test]
fn held_node_does_not_reduce_the_replacement_count() {
    let mut records = nodes(&[BootstrapRunning; 2], "v1", &policy(0, 1));
    records[0].hold = Some(Box::new(hold(HoldCode::Unrecognised)));
    let both = BTreeSet::from(["web-0", "web-1"].map(slot));
    let plan = plan_of(&state(records), &web(2, 2, "v2", &policy(0, 1)), Scope::Slots(&both), T0);
    assert_eq!((plan.blocked.len(), plan.impacts[0].replaced), (1, 1));
}

#[test]
fn plan_assumes_that_an_old_node_passes_its_own_probes() {
    let old = web(1, 1, "v1", &probed(&ProbeKind::ALL));
    let new = web(2, 1, "v2", &probed(&[]));
    let state = paused(updating([node(&old, "web-0", EndpointKnown)], &new));
    let plan = plan_of(&state, &new, Scope::All, T0);
    let steps: Vec<_> = plan.steps.iter().map(|step| command_of(step.action)).collect();
    assert_eq!(steps, [CommandKind::StartBootstrap, CommandKind::BootstrapConvergenceObserved]);
}

#[test]
fn held_candidate_does_not_make_a_progressing_slot_stuck() {
    let [old, new] = ["v1", "v2"].map(|image| web(1, 1, image, &policy(1, 0)));
    let mut both = beside(node(&old, "web-0", Failed), &new, 2, stage(New));
    both.second.as_mut().expect("a candidate").record.hold =
        Some(Box::new(hold(HoldCode::Unrecognised)));
    let state = updating([both], &new);
    let rows = outlook(&state, &new, &reconcile(&state, &new, T0), T0).outstanding;
    let whys: Vec<_> = rows.into_iter().map(|row| row.why).collect();
    assert_eq!(whys, [Why::Rung(Rule::BeginDelete(DeleteReason::Failed))]);
}

/// Held nodes are left out. Once the update has stalled, the wait has no deadline.
#[test]
fn outlook_names_the_nodes_whose_liveness_is_awaited() {
    let [old, new] = ["v1", "v2"].map(|image| web(1, 3, image, &probed(&[ProbeKind::Liveness])));
    let awaited = |state: &ClusterState| {
        let rows = outlook(state, &new, &reconcile(state, &new, T0), T0).outstanding.into_iter();
        let rows = rows.filter(|row| matches!(row.why, Why::Rung(Rule::AwaitProbe(..))));
        rows.map(|row| (row.slot, row.count, row.waits_for)).collect::<Vec<_>>()
    };
    let held = with(node(&new, "web-1", Dormant), |one| {
        one.hold = Some(Box::new(hold(HoldCode::Unrecognised)));
    });
    let records = [node(&new, "web-0", Dormant), held, node(&old, "web-2", Dormant)];
    let state = updating(records, &new);
    assert_eq!(awaited(&state), [(Some(slot("web-0")), 1, WaitsFor::Itself)]);
    let fails = RolloutChange::Fail { code: HoldCode::UpdateStalled, text: Redacted::default() };
    assert_eq!(awaited(&changed(state, fails)), [(Some(slot("web-0")), 1, WaitsFor::Person)]);
}

#[test]
fn plan_includes_the_spec_of_every_revision_and_round_trips() {
    let rolling = policy(0, 1);
    let old = |n| node(&web(1, 40, &format!("old-{n}"), &rolling), &format!("web-{n}"), Dormant);
    let plan = plan_of(&state((0..40).map(old)), &web(2, 40, "v2", &rolling), Scope::All, T0);
    assert_eq!(plan.specs.len(), 41);
    assert_eq!(StoredPlan::read(&plan.canonical(), plan.hash).map(|it| it.steps), Ok(plan.steps));
}

#[test]
fn plan_includes_the_revision_of_a_single_step() {
    let old = nodes(&[StageName::EndpointKnown; 1], "v1", &policy(0, 1));
    let other = node(&web(1, 2, "v2", &policy(0, 1)), "web-1", StageName::EndpointKnown);
    let none = web(2, 0, "v2", &policy(0, 1));
    let plan = plan_of(&state(old.into_iter().chain([other])), &none, Scope::All, T0);
    assert_eq!((plan.steps.len(), plan.specs.len()), (2, 2));
}

/// The workload has drained and would not serve, so it is stopped and started again.
#[test]
fn stop_cancelled_after_its_pre_stop_hook_still_finishes() {
    let shape = web(1, 1, "v1", &policy(0, 1));
    for name in [BootstrapRunning, StageName::HandedOff, Dormant] {
        let mut record = node(&shape, "web-0", name);
        record.hooks.passed = record.hook_mark(HookPoint::PreStop);
        let plan = plan_of(&state([record]), &shape, Scope::All, T0);
        let steps: Vec<_> = plan.steps.iter().take(2).map(|it| command_of(it.action)).collect();
        assert_eq!(steps, [CommandKind::CancelBootstrap, CommandKind::StartBootstrap]);
        assert_eq!(plan.changes[0].kind, ChangeKind::Start);
    }
}
