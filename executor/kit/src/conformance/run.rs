//! Runs every check in order. Later checks depend on earlier ones.

use std::sync::Arc;

use executor_plugin::{Provider, permit::Permit};

use super::{
    harness::{Harness, Observed},
    options::SuiteOptions,
    report::{Check, Report, Verdict},
};

/// Runs the conformance suite against `provider`. It cleans up its test nodes even if checks fail.
pub async fn run(provider: Arc<dyn Provider>, options: SuiteOptions) -> Report {
    check_all(&Harness::new(provider, options, None)).await
}

/// A suite that has run to its end.
#[derive(Debug)]
pub struct Finished {
    pub report: Report,
    /// True unless the suite is known to have left nothing.
    pub may_have_nodes: bool,
}

/// Like [`run`], for `doctor`. A driver passes its `permit`.
pub async fn run_permitted(
    provider: Arc<dyn Provider>,
    options: SuiteOptions,
    permit: Option<Permit>,
) -> Finished {
    let suite = Harness::new(provider, options, permit);
    let report = check_all(&suite).await;
    let may_have_nodes = !report.passed() && suite.may_have_created.into_inner();
    Finished { report, may_have_nodes }
}

async fn check_all(suite: &Harness) -> Report {
    let kind = suite.provider.capabilities().kind.to_owned();
    let node = suite.node(0, &suite.options.stays);
    let failing = suite.node(1, &suite.options.fails);
    let unused = suite.node(2, &suite.options.stays);
    let mut observed = Observed::default();
    let mut checks = Vec::new();
    let mut add = |name, cites, verdict: Verdict| {
        checks.push(Check { name, cites, outcome: verdict.into() });
    };

    add("unknown_is_absent", &["inspection"], suite.unknown_is_absent(&unused).await);
    let verdict = suite.destroy_of_unknown_succeeds(&unused).await;
    add("destroy_of_unknown_succeeds", &["idempotency"], verdict);
    let verdict = suite.create_gives_a_lease(&node, &mut observed).await;
    add("create_gives_a_lease", &["inspection"], verdict);
    add("create_again_adopts", &["idempotency"], suite.create_again_adopts(&node, &observed).await);
    add("listing_is_complete", &["listing"], suite.listing_is_complete(&node, &observed).await);
    let verdict = suite.endpoint_becomes_known(&node, &mut observed).await;
    add("endpoint_becomes_known", &["endpoints"], verdict);
    add("start_runs", &["workloads"], suite.start_runs(&node, &mut observed).await);
    add("start_again_adopts", &["idempotency"], suite.start_again_adopts(&node, &observed).await);
    let verdict = suite.complete_keeps_running(&node, &observed).await;
    add("complete_keeps_running", &["workloads"], verdict);
    let verdict = suite.no_hook_is_seen_before_the_first(&node, &observed).await;
    add("no_hook_is_seen_before_the_first", &["hooks"], verdict);
    let verdict = suite.a_hook_completes_once(&node, &observed).await;
    add("a_hook_completes_once", &["idempotency", "hooks"], verdict);
    let verdict = suite.a_failed_hook_is_reported(&node, &observed).await;
    add("a_failed_hook_is_told", &["hooks"], verdict);
    let verdict = suite.a_stale_fence_runs_no_hook(&node, &observed).await;
    add("a_stale_fence_runs_no_hook", &["fencing"], verdict);
    let verdict = suite.stale_fence_is_refused(&node, &unused, &observed).await;
    add("stale_fence_is_refused", &["fencing"], verdict);
    let verdict = suite.cancel_ends_the_workload(&node, &observed).await;
    add("cancel_ends_the_workload", &["idempotency"], verdict);
    let verdict = suite.start_after_cancel_runs(&node, &observed).await;
    add("start_after_cancel_runs", &["workloads"], verdict);
    add("exit_is_noticed", &["inspection"], suite.exit_is_noticed(&failing).await);
    let verdict = suite.destroy_leaves_absence(&node, &observed).await;
    add("destroy_leaves_absence", &["cleanup", "idempotency"], verdict);
    let nodes = [node, failing, unused];
    let left = suite.nothing_is_left(&nodes).await;
    add("nothing_is_left", &["cleanup"], left);
    for node in &nodes {
        suite.provider.forget(&node.slot, suite.options.fence);
    }
    suite.provider.close().await;
    Report { kind, checks }
}
