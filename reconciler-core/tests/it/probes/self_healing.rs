//! Workloads that their cluster restarts.

use reconciler_core::{
    desired::{ClusterShape, ProbeKind},
    effect::{CommandKind, ExitStatus, Listing, OwnedLease, WorkloadState},
    fold::Fact,
    observed::{NodeRecord, NodeStage, ProbeAnswer, ProviderMetadata, StageName},
    redact::Redacted,
    time::Millis,
};

use super::results::{answer, probed, web};
use crate::support::builders::{
    FENCE, T0, ambiguity, at, in_stage, inspected, of, owned, present, provider, stage, state,
};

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

#[test]
fn a_listing_withdraws_only_the_readiness_that_is_older_than_it() {
    let shape = web(1, &probed(&[ProbeKind::Readiness]));
    for (asked_at, is_unready, stays_ready) in
        [(9, true, true), (11, false, true), (11, true, false)]
    {
        let record = running(&shape, pod("a"));
        let mut lease = record.stage.lease().unwrap().clone();
        lease.handle = lease.handle.with_mark(ProviderMetadata::UNREADY, is_unready);
        let workload = WorkloadState::Running { workload: pod("a") };
        let entry = OwnedLease { lease, workload, ..owned("web-0", record.attempt, "") };

        let mut state = state([record]);
        for _ in 0..2 {
            let _counted =
                answer(&mut state, "web-0", ProbeKind::Readiness, ProbeAnswer::Passed, at(10));
        }

        let fact = Fact::Listed {
            provider: provider(),
            listing: Listing::Complete(vec![entry]),
            asked_at: at(asked_at),
            grace: Millis::ZERO,
            fence: FENCE,
        };
        let _verdict = state.fold(fact, at(12));
        assert_eq!(of(&state, "web-0").is_ready(), stays_ready, "asked at {asked_at}");
    }
}
