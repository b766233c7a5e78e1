//! Checks that visitors can reach the nodes of a deploy, and shows the errors that they got.

use std::time::Duration;

use driver_client::DriverClient;
use driver_protocol::{Edit, query};
use reconciler_core::{
    desired::{SecretRef, ServiceSpec},
    problem::ProblemKind,
    reconcile::ErrorVerdict,
};
use tokio::time::{Instant, sleep};
use tui_session::{
    context::Context,
    output::{
        exit::{Exit, Failure},
        features::{errors_line, problem_line},
        print,
    },
};

/// The driver asks each gateway again within this time, and so notices a port that was just freed.
const RECOVERY_MAX: Duration = Duration::from_secs(5);
const POLL_PERIOD: Duration = Duration::from_millis(250);

const fn is_deploy(edit: &Edit) -> bool {
    matches!(
        edit,
        Edit::File { .. } | Edit::Variables(_) | Edit::Restore { .. } | Edit::Rollback { .. }
    )
}

fn login(service: &ServiceSpec) -> Option<&SecretRef> {
    service.http.as_ref()?.options.basic_auth.as_ref()
}

/// Refuses a file with a new `basic_auth` that cannot be read, which would lock every visitor out.
pub(super) fn check_logins(context: &Context, edit: &Edit) -> Result<(), Failure> {
    let Edit::File { shape, .. } = edit else { return Ok(()) };
    if context.remote.is_some() {
        return Ok(());
    }
    let live = context.config.applied().filter(|live| !live.origin().down);
    for (name, service) in shape.services() {
        let Some(reference) = login(service) else { continue };
        // A running driver may have the only copy of a known one.
        if live
            .is_some_and(|live| live.services().any(|(_, known)| login(known) == Some(reference)))
        {
            continue;
        }
        let secrets = tui_session::remote_command::secrets(&context.base_dir());
        if let Err(why) = driver_gateway::read_login(&secrets, reference) {
            let secret = executor_secret::written::named(reference);
            let text = format!("cannot read `basic_auth` of service `{name}`, {secret}: {why}");
            return Err(Failure::new(Exit::Invalid, text).hint("set that secret to USER:PASSWORD"));
        }
    }
    Ok(())
}

/// Prints the comparison of a paused update, or of a finished one that fails or may be rolled back.
/// After a rollback, only one that has found a fault is news.
pub(super) async fn show_errors(
    context: &Context,
    link: &DriverClient,
    edit: &Edit,
    is_rolled_back: bool,
) {
    if (is_deploy(edit) || matches!(edit, Edit::RollingRestart { .. }))
        && let Ok(features) = link.query(query::Features).await
    {
        for errors in &features.update_errors {
            if !is_rolled_back {
                print::note(errors_line(errors));
            } else if errors.verdict == ErrorVerdict::Worse {
                print::note(errors_line(errors));
                // Nodes that fail requests have not exited, so their output is not quoted.
                let logs = context.command(&format!("logs {} --previous", errors.group));
                print::note(format!("  to see the output of the new nodes: {logs}"));
            }
        }
    }
}

pub(super) async fn check(link: &DriverClient, edit: &Edit) -> Result<(), Failure> {
    let began = Instant::now();
    // The change has finished even if the driver exits before it answers.
    while let Ok(features) = link.query(query::Features).await {
        let is_down = is_deploy(edit) && features.is_site_down;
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
        let shown = features.problems.iter().filter(|problem| {
            // Such an `up` fails with the problem.
            let is_fatal = problem.failing_revision.is_some() && matches!(edit, Edit::File { .. });
            matches!(problem.kind, ProblemKind::ForwardingRefused | ProblemKind::ReleaseFailing)
                && !is_fatal
        });
        shown.map(problem_line).for_each(print::note);
        break;
    }
    Ok(())
}
