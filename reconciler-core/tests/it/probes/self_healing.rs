//! Workloads that their cluster restarts.

use reconciler_core::{
    desired::ClusterShape,
    effect::{CommandKind, ExitStatus, WorkloadState},
    observed::{NodeRecord, NodeStage, ProviderMetadata, StageName},
    redact::Redacted,
};

use super::results::{probed, web};
use crate::support::builders::{T0, ambiguity, at, in_stage, inspected, of, present, stage, state};

fn pod(uid: &str) -> ProviderMetadata {
    ProviderMetadata::default().with_mark(ProviderMetadata::SELF_HEALING, true).with_mark(uid, true)
}

fn running(shape: &ClusterShape, workload: ProviderMetadata) -> NodeRecord {
    let mut record = in_stage(shape, "web-0", stage(StageName::Dormant));
    if let NodeStage::Dormant { member, .. } = &mut record.stage {
        member.workload = workload;
    }
    record
}

#[test]
fn an_exit_does_not_prove_that_it_was_stopped() {
    let shape = web(1, &probed(&[]));
    for (workload, may_run) in [(pod("a"), true), (ProviderMetadata::default(), false)] {
        let mut record = running(&shape, workload);
        record.ambiguity = Some(Box::new(ambiguity(CommandKind::CancelBootstrap, T0)));
        let mut state = state([record]);

        let exited =
            WorkloadState::Exited { status: ExitStatus::Code(1), tail: Redacted::default() };
        let _verdict = inspected(&mut state, "web-0", present("l-1", exited), at(1));
        assert_eq!(of(&state, "web-0").may_run(), may_run);
    }
}

#[test]
fn its_restarts_are_counted_across_pods() {
    let known = pod("a").with_host_restarts(2);
    assert_eq!(pod("a").with_host_restarts(2).restarts_since(&known), 0);
    assert_eq!(pod("a").with_host_restarts(5).restarts_since(&known), 3);
    assert_eq!(pod("b").with_host_restarts(1).restarts_since(&known), 2);

    // A set between two Pods has no count.
    assert_eq!(pod("b").restarts_since(&known), 0);
}
