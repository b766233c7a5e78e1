//! A new node whose port leads around a login is stopped.

use reconciler_core::{
    cost::Ledger,
    desired::{ClusterShape, HttpRoute, Ingress, ResourceSpec, ServiceSpec, Tls},
    hold::HoldCode,
    observed::{
        ClusterState, NodeRecord, StageName,
        conditions::{ConditionFact, NodePort},
        gateways::Machine,
    },
    run::{RunReconciler, RunRule},
};

use crate::support::builders::{FENCE, T0, group, in_stage, shape, slot, stage, state, with};

fn site(login: Option<&str>, firewall: bool) -> ClusterShape {
    let mut http = HttpRoute {
        domains: vec!["a.test".to_owned()],
        path: String::new(),
        tls: Tls::Automatic,
        options: Box::default(),
        native: Box::default(),
    };
    http.options.basic_auth = login.map(|secret| secret.parse().expect("a secret"));
    let mut service = ServiceSpec::new(group("web"), "http".to_owned());
    service.http = Some(http);

    let shape = shape(&[("web", 1)]);
    let mut settings = shape.run_settings().clone();
    settings.ingress = Some(Ingress { firewall, ..Ingress::default() });
    let name = "web".parse().expect("a name");
    shape.with_run_settings(settings).with_resource(name, ResourceSpec::Service(service))
}

/// The state after the port of `node` was found open.
fn checked(shape: &ClusterShape, node: NodeRecord) -> ClusterState {
    let service = "web".parse().expect("a name");
    let open = NodePort { service, attempt: node.attempt, machine: Machine::Driver, port: 8000 };
    let mut state = state([node]);
    state.fold_condition(ConditionFact::OpenPorts(vec![open]));

    let ledger = Ledger::default();
    let run = RunReconciler::new(&state, shape, &ledger, FENCE);
    for decision in run.decide_by(RunRule::Exposure, T0) {
        state.fold_run(&decision, T0);
    }
    state
}

#[test]
fn only_a_new_node_behind_a_login_is_held_for_its_open_port() {
    let login = Some("env:LOGIN");
    let rows = [
        ("new", site(login, false), StageName::HandedOff, false, Some(HoldCode::Refused)),
        ("stable", site(login, false), StageName::Dormant, false, None),
        ("repaired", site(login, false), StageName::HandedOff, true, None),
        ("firewall", site(login, true), StageName::HandedOff, false, None),
        ("no login", site(None, false), StageName::HandedOff, false, None),
    ];
    for (case, shape, name, served, hold) in rows {
        let node = with(in_stage(&shape, "web-0", stage(name)), |node| node.served = served);
        let state = checked(&shape, node);

        let node = state.record(&slot("web-0")).expect("the record");
        assert_eq!(node.hold.as_ref().map(|hold| hold.code), hold, "{case}");
        assert_eq!((node.is_ready(), node.served), (hold.is_none(), served), "{case}");
    }
}
