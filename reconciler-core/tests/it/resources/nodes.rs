//! Nodes wait for their resources, and resources wait for their nodes.

use std::{collections::BTreeMap, sync::Arc};

use reconciler_core::{
    desired::{ClusterShape, NetworkAttachment, Origin, ResourceSpec},
    effect::{CommandKind, FailureClass},
    fold::Fact,
    id::PlanSerial,
    observed::{AttemptSide, ClusterState, StageName},
    plan::{PlanInput, Scope, project},
    reconcile::{
        Wait, WaitsFor, decide, explain, reconcile, resource_outlook, resource_steps, standing,
    },
    resource::{ResourceAction, ResourceFact, ResourceRecord, ResourceStep},
};

use super::builders::{after, began, id, name, network, ready, service, succeeded};
use crate::support::builders::{
    FENCE, T0, command, definite, group, in_stage, node_spec, shape, slot, stage, state,
};

/// One `web` node on `network.a`, which is not declared.
fn attached() -> ClusterShape {
    let networks = [NetworkAttachment::new(name())];
    let spec = node_spec("v1").with_network_attachments(&networks);
    shape(&[("web", 1)]).with_specs([(group("web"), Arc::new(spec))])
}

fn declaring(shape: ClusterShape, spec: &ResourceSpec) -> ClusterShape {
    shape.with_resource(name(), spec.clone())
}

fn down(shape: &ClusterShape) -> ClusterShape {
    let mut origin = Origin::default();
    origin.down = true;
    shape.emptied().with_origin(origin)
}

fn run(shape: &ClusterShape, at: StageName, resource: Option<ResourceRecord>) -> ClusterState {
    state([in_stage(shape, "web-0", stage(at))]).with_resources(resource)
}

fn steps(state: &ClusterState, shape: &ClusterShape) -> Vec<ResourceStep> {
    resource_steps(state, shape, T0).into_iter().map(|(_, step)| step).collect()
}

#[test]
fn node_is_created_and_started_only_once_its_resources_are_ready() {
    let spec = network(false);
    let shape = declaring(attached(), &spec);
    for (at, next) in [
        (StageName::New, CommandKind::CreateLease),
        (StageName::EndpointKnown, CommandKind::StartBootstrap),
    ] {
        let mut state = run(&shape, at, None);
        for fact in [began(ResourceAction::Ensure, &spec), succeeded()] {
            let plan = reconcile(&state, &shape, T0);
            let why = explain(&slot("web-0"), Some(&plan.reasons[0].1), &state, &shape, T0);
            assert_eq!((why.rung, why.line.as_str()), ("await-resource", "waiting for network.a"));
            assert!(plan.is_empty());
            let (pass, slot) = (decide(&state, &shape, T0), slot("web-0"));
            let wait = Wait::Resource { id: id("network.a"), is_known: true };
            assert_eq!(pass.waits.of(&slot, AttemptSide::Present), Some(&wait));
            assert_eq!(pass.explain(&slot, &state, &shape, T0), why);
            assert!(state.fold_resource(&id("network.a"), fact, T0));
        }
        assert_eq!(state.take_dirty(), [slot("web-0")].into());
        assert_eq!(command(&reconcile(&state, &shape, T0)), Some(next));
        let events: Vec<_> = state.take_resource_events().into_iter().map(|it| it.text).collect();
        assert_eq!(events, ["creating", "ready"]);
    }
}

#[test]
fn plan_assumes_that_resources_become_ready() {
    let (base, target) = (shape(&[]), declaring(attached(), &network(false)));
    let input = PlanInput {
        base: &base,
        target: &target,
        capabilities: &BTreeMap::new(),
        fence: FENCE,
        serial: PlanSerial::default(),
        parallelism: 4,
    };
    let plan = project(&state([]), &input, Scope::All, T0).unwrap();
    assert_eq!((plan.steps.len(), plan.blocked.len()), (4, 0));
}

#[test]
fn update_keeps_the_old_node_and_its_deadline_while_a_resource_is_missing() {
    let (old, new) = (shape(&[("web", 1)]), declaring(attached(), &network(false)));
    let mut state = run(&old, StageName::Dormant, None);
    let plan = reconcile(&state, &new, T0);
    assert!(plan.is_empty(), "{plan:?}");
    assert_eq!(plan.reasons[0].1.to_string(), "waiting for network.a");
    for (group, change) in plan.rollouts {
        let _applied = state.fold(Fact::Rollout { group, change }, T0);
    }
    assert_eq!(state.rollout(&group("web")).unwrap().deadline, None);
}

#[test]
fn only_a_node_that_may_exist_delays_a_replacement() {
    let (spec, shape) = (network(false), declaring(attached(), &network(true)));
    let waiting = run(&shape, StageName::New, Some(ready(&spec)));
    assert_eq!(steps(&waiting, &shape), [ResourceStep::Act(ResourceAction::Remove, spec.clone())]);

    let leased = run(&shape, StageName::EndpointKnown, Some(ready(&spec)));
    assert_eq!(steps(&leased, &shape), [ResourceStep::WaitForNodes]);
    assert_eq!(resource_outlook(&leased, &shape, T0)[0].waits_for, WaitsFor::Person);
    assert_eq!(command(&reconcile(&leased, &shape, T0)), Some(CommandKind::StartBootstrap));
}

#[test]
fn undeclared_resource_stays_for_a_rollback_and_after_one() {
    let (spec, old, new) = (network(false), attached(), shape(&[("web", 1)]));
    let mut updating = run(&old, StageName::Dormant, Some(ready(&spec)));
    assert!(standing(&updating, &old).converged);
    for (group, change) in reconcile(&updating, &new, T0).rollouts {
        let _applied = updating.fold(Fact::Rollout { group, change }, T0);
    }
    let rollouts = updating.rollouts().map(|(group, it)| (group.clone(), it.clone()));
    let updated = run(&new, StageName::HandedOff, Some(ready(&spec)));
    assert_eq!(
        steps(&updated.clone().with_rollouts(rollouts, T0), &new),
        [ResourceStep::WaitForNodes]
    );
    assert_eq!(steps(&updated, &new), [ResourceStep::Act(ResourceAction::Remove, spec)]);
}

#[test]
fn service_lives_without_nodes_and_goes_down_after_its_group() {
    let spec = service("http");
    let up = declaring(shape(&[("web", 1)]), &spec);
    let empty = state([]).with_resources([ready(&spec)]);
    assert!(standing(&empty, &up.emptied()).converged);
    assert!(!standing(&state([]), &up.emptied()).converged);

    let serving = run(&up, StageName::Dormant, Some(ready(&spec)));
    assert_eq!(steps(&serving, &down(&up)), [ResourceStep::WaitForNodes]);
    assert_eq!(steps(&empty, &down(&up)), [ResourceStep::Act(ResourceAction::Remove, spec)]);
    assert!(!standing(&empty, &down(&up)).converged);
    assert!(standing(&state([]), &down(&up)).converged);
}

#[test]
fn wait_ends_at_once_for_a_refusal_and_after_four_other_failures() {
    let spec = service("http");
    let shape = declaring(shape(&[]), &spec);
    let party = |class, tries: usize| {
        let fail =
            [ResourceFact::Finished(Err(definite(class))), began(ResourceAction::Ensure, &spec)];
        let facts: Vec<_> = fail.into_iter().cycle().take(2 * tries).collect();
        resource_outlook(&state([]).with_resources([after(&spec, &facts)]), &shape, T0)[0].waits_for
    };
    assert_eq!(party(FailureClass::Invalid, 1), WaitsFor::Person);
    assert_eq!(party(FailureClass::Unavailable, 3), WaitsFor::Itself);
    assert_eq!(party(FailureClass::Unavailable, 4), WaitsFor::Person);
}
