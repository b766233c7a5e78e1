//! A group restarts after its dependencies, and after an update of those that it calls by name.

use reconciler_core::{
    desired::{
        ClusterShape, DesiredRunState, GateCondition, GroupKind, NetworkAttachment, NodeSpec,
        RunNodeGroupSpec,
    },
    effect::CommandKind,
    observed::{ClusterState, StageName},
    reconcile::{Rule, reconcile},
};

use crate::{
    rollout::budget::rule,
    support::builders::{T0, gated, group, in_stage, powered, stage, state},
};

const STOP: Rule =
    Rule::Step(reconciler_core::effect::ActionKind::Command(CommandKind::CancelBootstrap));

/// `web` after `api` after `db`.
fn chain() -> ClusterShape {
    let [db, api] = ["db", "api"].map(|name| [(name, GateCondition::Ready)]);
    let service = GroupKind::Service;
    gated(1, "v1", &[("db", 1, service, &[]), ("api", 1, service, &db), ("web", 1, service, &api)])
        .expect("a shape")
}

fn running(shape: &ClusterShape) -> ClusterState {
    state(["db-0", "api-0", "web-0"].map(|slot| in_stage(shape, slot, stage(StageName::Dormant))))
}

fn restarted(names: &[&str]) -> ClusterShape {
    names.iter().fold(chain(), |shape, name| powered(&shape, name, DesiredRunState::restarted))
}

#[test]
fn a_restart_waits_for_that_of_a_direct_or_indirect_dependency() {
    for dependent in ["api", "web"] {
        let plan = reconcile(&running(&chain()), &restarted(&["db", dependent]), T0);
        assert_eq!(rule(&plan, "db-0"), STOP);
        let waits = rule(&plan, &format!("{dependent}-0"));
        assert!(matches!(&waits, Rule::Gate(lacks) if lacks[0].group == group("db")), "{waits:?}");
    }
}

#[test]
fn a_restart_goes_ahead_once_its_dependencies_are_back() {
    let (first, both) = (restarted(&["db"]), restarted(&["db", "web"]));
    assert_eq!(rule(&reconcile(&running(&first), &both, T0), "web-0"), STOP);
    let stages = [
        ("db-0", StageName::BootstrapRunning),
        ("api-0", StageName::Dormant),
        ("web-0", StageName::Dormant),
    ];
    let starting = state(stages.map(|(slot, name)| in_stage(&first, slot, stage(name))));
    assert!(matches!(rule(&reconcile(&starting, &both, T0), "web-0"), Rule::Gate(_)));
}

/// The chain with each spec changed by `edit`, which also gets the group's name.
fn edited(edit: impl Fn(&str, NodeSpec) -> NodeSpec) -> ClusterShape {
    let shape = chain();
    let groups = shape.groups().map(|one| {
        let spec = edit(one.group.as_str(), NodeSpec::clone(&one.spec));
        RunNodeGroupSpec::new(one.group.clone(), one.count, spec, one.policy.as_ref().clone())
    });
    ClusterShape::new(shape.run.clone(), shape.uuid, shape.generation, groups).expect("a shape")
}

#[test]
fn only_containers_on_a_shared_network_are_stale_callers() {
    let callers = |on_network: &[&str], updated: &[&str]| {
        let [live, target] = [&[], updated].map(|updated| {
            edited(|name, mut spec| {
                spec.role = updated.contains(&name).to_string();
                let network = NetworkAttachment::new("default".parse().expect("a name"));
                spec.with_network_attachments(
                    on_network.contains(&name).then_some(network).as_slice(),
                )
            })
        });
        let found = reconciler_core::release::stale_callers([&live, &target]).into_iter();
        found.map(|(caller, callee)| format!("{caller}>{callee}")).collect::<Vec<_>>().join(" ")
    };
    let all = ["db", "api", "web"];
    assert_eq!(callers(&all, &["db"]), "api>db web>api");
    assert_eq!(callers(&all, &["db", "api"]), "web>api");
    assert_eq!(callers(&all, &["web"]), "");
    assert_eq!(callers(&["db", "api"], &["db"]), "api>db");
    assert_eq!(callers(&[], &["db"]), "");
}
