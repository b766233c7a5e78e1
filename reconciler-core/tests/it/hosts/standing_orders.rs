//! The workloads that get a standing order, its backoff, and the fold of a host's restarts.

#![cfg(test)]

use reconciler_core::{
    desired::{ClusterShape, GroupKind, Policy, RestartPolicy},
    effect::{CommandKind, ExitStatus, Listing, OwnedLease, WorkloadState},
    fold::Fact,
    observed::{ClusterState, NodeRecord, ProviderMetadata},
    standing_order::{Order, Streak, due},
    time::Millis,
};

use super::fleet::{Fleet, on_hosts};
use crate::support::builders::{
    FENCE, T0, at, group, of, owned, pending, powered, provider, state,
};

fn orders(observed: &ClusterState, desired: &ClusterShape) -> Vec<Order> {
    due(observed, desired).into_values().flatten().collect()
}

fn ordered(observed: &ClusterState, desired: &ClusterShape) -> Vec<String> {
    orders(observed, desired).iter().map(|order| order.request.slot.to_string()).collect()
}

#[test]
fn only_services_that_should_run_have_an_order() {
    let fleet = Fleet::new(on_hosts(2, &Policy::default(), false));
    let per_host: Vec<_> = due(&fleet.state, &fleet.shape).values().map(Vec::len).collect();
    assert_eq!(per_host, [1, 1, 0]);

    let stopped = powered(&fleet.shape, "web", |power| power.switched_slot(0, true, 2));
    assert_eq!(ordered(&fleet.state, &stopped), ["web-1"]);
    let smaller = fleet.shape.with_counts(&[(group("web"), 1)].into()).unwrap();
    assert_eq!(ordered(&fleet.state, &smaller), ["web-0"]);

    let mut stopping = NodeRecord::clone(&of(&fleet.state, "web-0"));
    stopping.pending = Some(pending(CommandKind::CancelBootstrap, 1, T0));
    let mut job = NodeRecord::clone(&of(&fleet.state, "web-1"));
    job.policy = Policy { kind: GroupKind::Job, ..Policy::default() }.into();
    assert_eq!(orders(&state([stopping, job]), &fleet.shape), []);
}

#[test]
fn the_backoff_doubles_up_to_its_cap_and_begins_again_after_a_stable_run() {
    let restart = RestartPolicy {
        initial: Millis::from_secs(1),
        cap: Millis::from_secs(16),
        jitter_percent: 0,
        ..RestartPolicy::default()
    };
    let fleet = Fleet::new(on_hosts(1, &Policy { restart, ..Policy::default() }, false));
    let order = orders(&fleet.state, &fleet.shape).remove(0);
    let mut streak = Streak::default();
    let mut second = 0;
    let delays = [0, 1, 1, 1, 1, 1, 60].map(|ran| {
        let exited = second + ran;
        second = (exited..exited + 100)
            .find(|second| streak.is_due(&order, &ExitStatus::Code(1), at(second * 1_000)))
            .unwrap();
        streak.note_start(at(second * 1_000));
        second - exited
    });
    assert_eq!(delays, [1, 2, 4, 8, 16, 16, 1]);
}

#[test]
fn a_listed_restart_counts_once_and_keeps_the_attempt() {
    let mut fleet = Fleet::new(on_hosts(1, &Policy::default(), false));
    let before = of(&fleet.state, "web-0");
    let workload = ProviderMetadata::new([("pid".to_owned(), "7".to_owned())].into());
    for (listed, counted) in [(2, 2), (2, 2), (1, 2), (3, 3)] {
        let mut lease = before.stage.lease().unwrap().clone();
        lease.handle = lease.handle.with_host_restarts(listed);
        let workload = WorkloadState::Running { workload: workload.clone() };
        let entry = OwnedLease { lease, workload, ..owned("web-0", before.attempt, "") };
        let fact = Fact::Listed {
            provider: provider(),
            listing: Listing::Complete(vec![entry]),
            asked_at: fleet.now,
            grace: Millis::ZERO,
            fence: FENCE,
        };
        let _verdict = fleet.state.fold(fact, fleet.now);
        fleet.restart();
        assert_eq!(of(&fleet.state, "web-0").restarts(), counted);
    }
    let after = of(&fleet.state, "web-0");
    assert_eq!((after.attempt, after.stage.workload()), (before.attempt, Some(&workload)));
    assert!(after.is_ready());
}
