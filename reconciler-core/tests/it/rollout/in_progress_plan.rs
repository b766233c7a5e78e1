//! What a plan and an outlook say of an update that is under way (R170, P3, P7).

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

/// P3: under a pause a node is replaced only by a candidate that is still there.
#[test]
fn a_paused_update_replaces_nothing_by_a_candidate_that_is_gone() {
    let [old, new] = ["v1", "v2"].map(|image| web(1, 1, image, &policy(1, 0)));
    for (name, changes) in [(BootstrapRunning, 1), (Destroyed, 0)] {
        let both = beside(node(&old, "web-0", Dormant), &new, 2, stage(name));
        let plan = plan_of(&paused(updating([both], &new)), &new, Scope::All, T0);
        assert_eq!(plan.changes.len(), changes, "{name:?}");
    }
}

/// P3: a plan says that it ends a pause where there is one, and only there.
#[test]
fn a_third_revision_ends_a_pause() {
    let [old, new, third] = ["v1", "v2", "v3"].map(|image| web(1, 1, image, &policy(0, 1)));
    let why = |state: &ClusterState| plan_of(state, &third, Scope::All, T0).changes[0].why;
    let state = updating([node(&old, "web-0", Dormant)], &new);
    assert_eq!(why(&state), "configuration changed");
    assert_eq!(why(&paused(state)), "configuration changed, which ends the pause");
}

/// R170: of several nodes it is said how they give way.
#[test]
fn an_impact_names_its_mode() {
    for (mode, how) in [
        (UpdateMode::Rolling, "nodes in a rolling update"),
        (UpdateMode::Recreate, "nodes all at once"),
    ] {
        let way = update(|update| update.mode = mode);
        let state = state(nodes(&[Dormant; 2], "v1", &way));
        let said = plan_of(&state, &web(2, 2, "v2", &way), Scope::All, T0).impacts[0].summary();
        assert!(said.starts_with(&format!("replaces 2 {how}:")), "{said}");
    }
}

/// R170: a slot that waits at a gate before and after is not replaced, whichever revision it waits with.
#[test]
fn who_only_waits_on_is_not_replaced() {
    let [old, new] = ["v1", "v2"].map(|image| behind(1, image, &policy(0, 1)));
    let shut = powered(&new, "db", |power| power.switched(true));
    let plan = plan_of(&state([node(&old, "web-0", New)]), &shut, Scope::All, T0);
    assert_eq!((plan.blocked.len(), plan.impacts), (1, vec![]));
}

/// R170: a node that is held at its revision takes nothing off those that are replaced.
#[test]
fn who_is_replaced_beside_a_held_node_counts() {
    let mut records = nodes(&[BootstrapRunning; 2], "v1", &policy(0, 1));
    records[0].hold = Some(Box::new(hold(HoldCode::Unrecognised)));
    let both = BTreeSet::from(["web-0", "web-1"].map(slot));
    let plan = plan_of(&state(records), &web(2, 2, "v2", &policy(0, 1)), Scope::Slots(&both), T0);
    assert_eq!((plan.blocked.len(), plan.impacts[0].replaced), (1, 1));
}

/// P3: in a plan an old node passes its own probes, also where the target declares none.
#[test]
fn a_plan_answers_the_probes_of_an_old_node() {
    let old = web(1, 1, "v1", &probed(&ProbeKind::ALL));
    let new = web(2, 1, "v2", &probed(&[]));
    let state = paused(updating([node(&old, "web-0", EndpointKnown)], &new));
    let plan = plan_of(&state, &new, Scope::All, T0);
    let steps: Vec<_> = plan.steps.iter().map(|step| command_of(step.action)).collect();
    assert_eq!(steps, [CommandKind::StartBootstrap, CommandKind::BootstrapConvergenceObserved]);
}

/// P7: a slot whose node moves is told by that, though its candidate waits for a person.
#[test]
fn a_held_candidate_does_not_speak_for_a_node_that_moves() {
    let [old, new] = ["v1", "v2"].map(|image| web(1, 1, image, &policy(1, 0)));
    let mut both = beside(node(&old, "web-0", Failed), &new, 2, stage(New));
    both.second.as_mut().expect("a candidate").record.hold =
        Some(Box::new(hold(HoldCode::Unrecognised)));
    let state = updating([both], &new);
    let rows = outlook(&state, &new, &reconcile(&state, &new, T0), T0).outstanding;
    let whys: Vec<_> = rows.into_iter().map(|row| row.why).collect();
    assert_eq!(whys, [Why::Rung(Rule::BeginDelete(DeleteReason::Failed))]);
}

/// P7, R172: liveness is awaited of new nodes that are not held; once the update has stalled, no time ends that wait.
#[test]
fn an_outlook_names_whose_liveness_is_awaited() {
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

/// R80, R81: a plan has the spec of every revision that it touches, and reads back whatever its length and its kinds.
#[test]
fn a_plan_of_many_revisions_shows_each_and_reads_back() {
    let rolling = policy(0, 1);
    let old = |n| node(&web(1, 40, &format!("old-{n}"), &rolling), &format!("web-{n}"), Dormant);
    let plan = plan_of(&state((0..40).map(old)), &web(2, 40, "v2", &rolling), Scope::All, T0);
    assert_eq!(plan.specs.len(), 41);
    assert_eq!(StoredPlan::read(&plan.canonical(), plan.hash).map(|it| it.steps), Ok(plan.steps));
}

/// R81: also of one that a single step is about.
#[test]
fn a_plan_shows_the_revision_of_a_single_step() {
    let old = nodes(&[StageName::EndpointKnown; 1], "v1", &policy(0, 1));
    let other = node(&web(1, 2, "v2", &policy(0, 1)), "web-1", StageName::EndpointKnown);
    let none = web(2, 0, "v2", &policy(0, 1));
    let plan = plan_of(&state(old.into_iter().chain([other])), &none, Scope::All, T0);
    assert_eq!((plan.steps.len(), plan.specs.len()), (2, 2));
}

/// R138: a node that is switched on again behind its pre-stop hook ends its stop and starts; drained, it would not serve.
#[test]
fn a_stop_that_is_called_off_behind_its_hook_is_finished() {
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
