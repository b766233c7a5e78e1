//! Runs every case against each backend.

use std::{sync::Arc, time::Duration};

use checkpoint::{
    etcd::{Cluster, Settings},
    memory::MemoryBackend,
    sqlite::SqliteBackend,
    store::Backend,
};

use super::{leadership, random, reads, refusal, rig::Run};
use crate::support::{
    builders::{RUN, home},
    etcd::Etcd,
};

const CASES: [fn(&Run); 10] = [
    leadership::one_driver_leads_at_a_time,
    leadership::successor_has_every_commit_and_a_higher_fence,
    leadership::another_run_is_refused,
    reads::history_is_paged_and_ordered,
    reads::resources_and_spend_are_atomic_with_their_commit,
    refusal::plan_can_be_used_only_once_even_across_restarts,
    refusal::refusal_does_not_affect_other_commits_in_its_batch,
    refusal::older_shape_never_replaces_a_newer_one,
    refusal::closed_operations_reused_ids_and_wrong_fences_are_refused,
    refusal::newest_step_determines_a_slots_checkpoint,
];

/// `open` returns an unused journal for each name.
fn check(seeds: u64, open: impl Fn(&str) -> Run) {
    for (index, case) in CASES.iter().enumerate() {
        case(&open(&format!("case-{index}")));
    }
    for seed in 1..=seeds {
        random::agrees_with_the_model(&open(&format!("seed-{seed}")), seed);
    }
}

fn shared(backend: impl Backend + 'static) -> Run {
    let here: Arc<dyn Backend> = Arc::new(backend);
    Run { there: Arc::clone(&here), here }
}

#[test]
fn memory_meets_the_contract() {
    check(1, |_name| shared(MemoryBackend::default()));
}

#[test]
fn sqlite_meets_the_contract() {
    let home = home();
    check(6, |name| shared(SqliteBackend::new(home.path().join(name))));
}

#[test]
fn etcd_meets_the_contract() {
    let (etcd, home) = (Etcd::start(3, &[]), home());
    check(1, |name| {
        let mut settings = Settings::new(etcd.endpoints(), &format!("/{name}"));
        // No lease may run out on a busy machine.
        settings.lease = Duration::from_mins(2);
        let machine = |side: &str| {
            let dir = home.path().join(format!("{name}-{side}"));
            Arc::new(Cluster::new(settings.clone(), RUN, &dir).unwrap())
        };
        Run { here: machine("here"), there: machine("there") }
    });
}
