//! A rollback checks the restored nodes, and its run stays held until the user settles it.

use driver::{StartMode, view::Edit};
use reconciler_core::{desired::ProbeKind, hold::HoldCode};

use super::support::{fail_update, held, operation_reaches, probe};
use crate::support::{
    test_env::{TestEnv, counts},
    updates::update_env,
};

/// So long that no probe runs a second time on its regular schedule.
const HOUR_MS: u64 = 3_600_000;

fn with_probes(interval_ms: u64) -> TestEnv {
    let mut env = update_env();
    let probes = &mut env.policy.probes;
    for declared in [&mut probes.startup, &mut probes.liveness, &mut probes.readiness] {
        *declared = Some(probe(interval_ms));
    }
    env
}

#[test]
fn every_probe_runs_on_every_restored_node() {
    let env = with_probes(HOUR_MS);
    let run = env.up(&[("web", 2)]);
    env.world.until("each probe has run once", |state| state.probed.len() == 6);
    env.world.with(|state| state.probed.clear());
    fail_update(&env, &run);
    run.rolled_back();
    let mut probed = env.world.with(|state| state.probed.clone());
    probed.sort();
    let expected =
        ["web-0", "web-1"].map(|slot| ProbeKind::ALL.map(|kind| (slot.to_owned(), kind)));
    assert_eq!(probed, expected.concat());
    run.stop();
}

#[test]
fn failed_probe_holds_the_group_and_keeps_the_restored_nodes() {
    for kind in [ProbeKind::Startup, ProbeKind::Readiness] {
        let env = with_probes(HOUR_MS);
        let run = env.up(&[("web", 2)]);
        env.world.with(|state| state.failing.insert(kind));
        fail_update(&env, &run);
        let text = held(&run, "web", HoldCode::RestoredHealthFailed);
        assert!(text.contains(&format!("its {} probe failed", kind.as_str())), "{text}");
        assert!(run.view().nodes.iter().all(|node| node.attempt == 1));
        run.stop();
    }
}

#[test]
fn an_unknown_workload_passes_only_at_a_provider_that_never_reports_one() {
    for has_reported in [true, false] {
        let mut env = update_env();
        // No listing shows the workloads either.
        env.listing_period = std::time::Duration::from_hours(1);
        env.world.with(|state| state.hides_workloads = !has_reported);
        let run = env.up(&[("web", 2)]);
        env.world.with(|state| state.hides_workloads = true);
        fail_update(&env, &run);
        if has_reported {
            let text = held(&run, "web", HoldCode::RestoredHealthFailed);
            assert!(text.contains("cannot tell whether it is running"), "{text}");
            env.world.with(|state| state.hides_workloads = false);
        }
        operation_reaches(&env, "compensated");
        run.stop();
    }
}

#[test]
fn held_rollback_repairs_its_nodes_and_finishes_once_they_pass() {
    let env = with_probes(100);
    let run = env.up(&[("web", 2)]);
    env.world.with(|state| state.failing.insert(ProbeKind::Startup));
    fail_update(&env, &run);
    held(&run, "web", HoldCode::RestoredHealthFailed);
    env.world.exit("web-1", 1);
    run.until("the node is replaced", |view| view.nodes[1].attempt > 1);
    env.world.with(|state| state.failing.clear());
    operation_reaches(&env, "compensated");
    run.rolled_back();
    run.stop();
}

#[test]
fn only_the_file_or_down_settles_a_rollback() {
    for by_file in [true, false] {
        let env = update_env();
        let run = env.up(&[("web", 2)]);
        fail_update(&env, &run);
        run.rolled_back();
        run.stop();

        // Neither a new driver nor an edit that deploys nothing settles it.
        let run = env.drive(StartMode::Driving);
        run.edit(&counts(&[("web", 1)]));
        run.until("one node is left", |view| view.nodes.len() == 1);
        run.rolled_back();
        run.edit(&Edit::Stop { subjects: vec!["web".to_owned()] });
        run.until("it is stopped", |view| view.nodes.iter().all(|node| node.off && !node.ready));
        run.rolled_back();

        run.edit(&if by_file { env.declare(&[("web", 2)]) } else { Edit::Down });
        run.converged();
        run.stop();
        let run = env.drive(StartMode::Driving);
        run.converged();
        run.stop();
    }
}

#[test]
fn each_convergence_is_one_event() {
    let env = TestEnv::new(2);
    let run = env.up(&[("web", 2)]);
    env.world.exit("web-0", 1);
    run.until("the node is replaced", |view| view.nodes[0].attempt == 2);
    run.converged();
    run.stop();
    // A driver that finds the run converged has nothing to report.
    let run = env.drive(StartMode::Driving);
    run.converged();
    run.stop();
    let mut events = env.journal().events(None, 1_000).unwrap();
    events.retain(|event| event.kind == "converged");
    assert_eq!(events.iter().map(|event| event.count).collect::<Vec<_>>(), [1, 1], "{events:#?}");
    assert!(events[1].text.as_str().starts_with("2 of 2 nodes ready, change 1"));
}
