//! The inputs that decide a node's next step, and those that must not.

use reconciler_core::{
    desired::{ClusterShape, DesiredNodeShape, GateCondition, GroupKind},
    effect::CommandKind,
    observed::{Backoff, ClusterState, NodeRecord, NodeStage, StageName},
    reconcile::{ReconcilePlan, reconcile},
    time::Timestamp,
};

use crate::support::builders::{
    Gated, T0, at, gated, in_stage, kinds, node_spec, shape, slot, stage, state,
};

/// A record of `web-0` that may be restarted at `at(500)`.
fn backing_off(shape: &ClusterShape) -> NodeRecord {
    let mut record = in_stage(shape, "web-0", stage(StageName::Destroyed));
    record.backoff = Backoff { failures: 1, delays: 1, not_before: Some(at(500)) };
    record
}

/// Another signature breaks the build of this test.
#[test]
fn plan_follows_from_the_two_states_and_the_time() {
    let decide: fn(&ClusterState, &ClusterShape, Timestamp) -> ReconcilePlan = reconcile;
    let desired = shape(&[("web", 1)]);
    let observed = state([backing_off(&desired)]);

    let early = decide(&observed, &desired, at(499));
    assert!(early.is_empty());

    assert!(!decide(&state([]), &desired, at(499)).is_empty());
    assert!(!decide(&observed, &shape(&[("web", 2)]), at(499)).is_empty());
    assert!(!decide(&observed, &desired, at(500)).is_empty());

    assert_eq!(decide(&observed, &desired, at(499)), early, "the other calls left no trace");
}

#[test]
fn backoff_delays_no_other_node() {
    let desired = shape(&[("web", 2)]);
    let observed = state([backing_off(&desired), in_stage(&desired, "web-1", NodeStage::New)]);

    let plan = reconcile(&observed, &desired, T0);

    assert!(plan.transitions.is_empty(), "web-0 waits: {plan:?}");
    assert_eq!(kinds(&plan.per_node), [("web-1".to_owned(), CommandKind::CreateLease)]);
}

#[test]
fn each_resource_of_a_node_is_part_of_its_revision() {
    let edits: [fn(&mut DesiredNodeShape); 5] = [
        |needs| needs.image = Some("v2".to_owned()),
        |needs| needs.cpu_millis = Some(500),
        |needs| needs.memory_mib = Some(512),
        |needs| needs.disk_gib = Some(20),
        |needs| needs.gpus = Some(1),
    ];

    for edit in edits {
        let mut spec = node_spec("v1");
        edit(&mut spec.shape);
        assert_ne!(spec.revision(), node_spec("v1").revision(), "{:?}", spec.shape);
    }
}

#[test]
fn completed_gate_stays_closed_while_the_job_runs() {
    let groups: [Gated<'_>; 2] = [
        ("task", 1, GroupKind::Job, &[]),
        ("web", 1, GroupKind::Service, &[("task", GateCondition::Completed)]),
    ];
    let desired = gated(1, "v1", &groups).expect("a shape");

    for exited_at in [None, Some(T0)] {
        let mut job = in_stage(&desired, "task-0", stage(StageName::Dormant));
        if let NodeStage::Dormant { completed, .. } = &mut job.stage {
            *completed = exited_at;
        }
        let observed = state([job, in_stage(&desired, "web-0", NodeStage::New)]);

        let plan = reconcile(&observed, &desired, T0);

        let starts = plan.per_node.iter().any(|(node, _)| *node == slot("web-0"));
        assert_eq!(starts, exited_at.is_some(), "{plan:?}");
    }
}
