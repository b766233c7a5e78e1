//! Drift of health, dependencies and probes.

use reconciler_core::{
    desired::{ClusterShape, GateCondition, GroupKind, Hook, Policy, ProbeKind},
    drift::classify,
    observed::{DeleteReason, Deletion, NodeRecord, StageName, SurgeAttempt},
    time::Millis,
};

use crate::{
    probes::results::{answered, probe, probed, ready, web},
    support::builders::{T0, group, in_stage, of, shape_with, stage, state},
};

/// The drifts of the record's slot, one line each.
fn drift_lines(record: NodeRecord, shape: &ClusterShape) -> Vec<String> {
    let drifts = classify(&state([record]), shape, None);
    let own = drifts.iter().filter(|drift| drift.subject.to_string() == "web-0");
    own.map(|d| {
        format!("{} {}: {} / {}", d.severity.as_str(), d.kind.as_str(), d.expected, d.found)
    })
    .collect()
}

/// A failing probe is a warning. One without a verdict is informational.
#[test]
fn health_drift_is_reported_only_for_declared_probes() {
    let (shape, plain) = (web(1, &probed(&[ProbeKind::Liveness])), web(1, &Policy::default()));
    let line = |kind, found| vec![format!("{kind}: a passing liveness probe / {found}")];
    let rows = [
        ("", line("info health-unknown", "too few results so far")),
        ("ff", line("info health-unknown", "too few results so far")),
        ("?", line("info health-unknown", "could not run: no room")),
        ("pp?", line("info health-unknown", "could not run: no room")),
        ("fff", line("warning unhealthy", "failing: connection refused")),
        ("fff?", line("warning unhealthy", "failing: connection refused")),
        ("ppff", vec![]),
        ("fffpp", vec![]),
    ];
    for (answers, expected) in rows {
        let mut record = NodeRecord::clone(&of(&answered(&shape, answers), "web-0"));
        assert_eq!(drift_lines(record.clone(), &shape), expected, "{answers}");
        record.policy = Policy::default().into();
        assert_eq!(drift_lines(record, &plain), [""; 0], "{answers}");
    }
}

#[test]
fn health_drift_is_reported_only_for_running_nodes_that_stay() {
    let shape = web(1, &probed(&ProbeKind::ALL));
    let probes =
        |record| drift_lines(record, &shape).iter().filter(|line| line.contains("probe")).count();
    let running = [
        StageName::BootstrapRunning,
        StageName::SwactorJoined,
        StageName::HandedOff,
        StageName::Dormant,
    ];
    for name in StageName::ALL {
        let mut record = in_stage(&shape, "web-0", stage(name));
        assert_eq!(probes(record.clone()), if running.contains(&name) { 3 } else { 0 }, "{name:?}");
        record.deletion = Some(Deletion { reason: DeleteReason::Replaced, since: T0 });
        assert_eq!(probes(record), 0, "{name:?}");
    }
}

/// The probes of the attempt that it replaced are not reported.
#[test]
fn candidate_health_is_reported_separately() {
    let (shape, plain) = (web(1, &probed(&[ProbeKind::Liveness])), web(1, &Policy::default()));
    let line = |kind, found| {
        vec![format!("{kind}: a passing liveness probe on the replacement node / {found}")]
    };
    let going = Some(Deletion { reason: DeleteReason::Replaced, since: T0 });
    let rows = [
        ("", None, line("info health-unknown", "too few results so far")),
        ("fff", None, line("warning unhealthy", "failing: connection refused")),
        ("pp", None, vec![]),
        ("fff", going, vec![]),
    ];
    for (answers, deletion, expected) in rows {
        let mut beside = NodeRecord::clone(&of(&answered(&shape, answers), "web-0"));
        beside.deletion = deletion;
        let mut record = ready(&plain, "web-0");
        record.second = Some(Box::new(SurgeAttempt::new(beside)));
        assert_eq!(drift_lines(record, &plain), expected, "{answers}");
    }
}

#[test]
fn dependency_drift_shows_both_sides() {
    let plain = Policy::default();
    let mut record = ready(&web(1, &plain), "web-0");
    let after = [(group("db"), GateCondition::Ready), (group("mq"), GateCondition::Started)];
    record.policy = Policy { after: after.into(), ..Policy::default() }.into();
    let line = "info policy: no dependencies / after db ready, mq started";
    assert_eq!(drift_lines(record.clone(), &web(1, &plain)), [line]);
    assert_eq!(
        drift_lines(record, &shape_with(2, &[("web", 1, "v2")], &plain)),
        ["warning image: v2 / v1", line]
    );
}

#[test]
fn policy_drift_names_only_the_parts_that_differ() {
    type Change = fn(&mut Policy);
    const ODD: Millis = Millis::new(7_777);
    let rows: [(&str, Change); 14] = [
        ("restart", |p| p.restart.attempts += 1),
        ("timeouts", |p| p.timeouts.create = ODD),
        ("settle", |p| p.settle = ODD),
        ("stable", |p| p.stable = ODD),
        ("stop-grace", |p| p.stop_grace = ODD),
        ("max-lost-per-pass", |p| p.max_lost_per_pass = Some(7)),
        ("kind", |p| p.kind = GroupKind::Job),
        ("update", |p| p.update.observation = ODD),
        ("hooks", |p| p.hooks.pre_stop = Some(Hook { argv: vec!["drain".into()], timeout: ODD })),
        ("startup probe", |p| p.probes.startup = Some(probe().into())),
        ("liveness probe", |p| p.probes.liveness = Some(probe().into())),
        ("readiness probe", |p| p.probes.readiness = Some(probe().into())),
        ("liveness budget", |p| p.probes.budget.restarts += 1),
        ("settle, stable", |p| (p.settle, p.stable) = (ODD, ODD)),
    ];
    for (name, change) in rows {
        let mut policy = Policy::default();
        let record = ready(&web(1, &policy), "web-0");
        change(&mut policy);
        let under =
            |image| drift_lines(record.clone(), &shape_with(2, &[("web", 1, image)], &policy));
        let line = format!("info policy: the declared policy / different {name}");
        assert_eq!(under("v1"), [line.as_str()]);
        assert_eq!(under("v2"), ["warning image: v2 / v1", line.as_str()]);
    }
}
