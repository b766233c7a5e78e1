//! Checks that visitors can reach the nodes of a deploy that has converged.

use std::time::Duration;

use driver_protocol::{Edit, query};
use driver_runtime::DriverClient;
use reconciler_core::problem::ProblemKind;
use tokio::time::{Instant, sleep};
use tui_session::output::{
    exit::{Exit, Failure},
    features::problem_line,
    print,
};

/// The driver asks each gateway again within this time, and so notices a port that was just freed.
const RECOVERY_MAX: Duration = Duration::from_secs(5);
const POLL_PERIOD: Duration = Duration::from_millis(250);

pub(super) async fn check(link: &DriverClient, edit: &Edit) -> Result<(), Failure> {
    let is_deploy =
        matches!(edit, Edit::File { .. } | Edit::Restore { .. } | Edit::Rollback { .. });
    let began = Instant::now();
    // The change has finished even if the driver exits before it answers.
    while let Ok(features) = link.query(query::Features).await {
        let is_down = is_deploy && features.is_site_down;
        if is_down && began.elapsed() < RECOVERY_MAX {
            sleep(POLL_PERIOD).await;
            continue;
        }
        if !features.outdated_gateways.is_empty() {
            let hosts = features.outdated_gateways.join(", ");
            let text = format!(
                "the nodes are ready, but the gateway on {hosts} still serves its old table and cannot be updated"
            );
            let hint = "restore SSH to that host, or take it out of DNS and `ingress.hosts`";
            return Err(Failure::new(Exit::Partial, text).hint(hint));
        }
        if is_down {
            let down =
                Failure::new(Exit::Partial, "the nodes are ready, but no gateway serves the site");
            let details = features.problems.iter().map(problem_line).collect();
            return Err(Failure { details, ..down.hint("levelhead status") });
        }
        let refusals = features
            .problems
            .iter()
            .filter(|problem| problem.kind == ProblemKind::ForwardingRefused);
        refusals.map(problem_line).for_each(print::note);
        break;
    }
    Ok(())
}
