//! Checks the domains before and after a deploy, which fails if a domain no longer serves, or a new one does not work.

use std::time::Duration;

use driver_client::DriverClient;
use driver_protocol::{
    Edit,
    query::{CheckDomains, CheckedDomains},
};
use reconciler_core::{
    desired::ClusterShape,
    id::GroupId,
    observed::gateways::{DomainAnswer, DomainCheck},
    problem::Problem,
};
use tokio::time::{Instant, sleep};
use tui_session::output::{
    exit::{Exit, Failure},
    features::problem_line,
    print,
};

use super::output;

/// A last table may still be on its way, and one error may be chance.
const RETRY_FOR: Duration = Duration::from_secs(10);
const PAUSE: Duration = Duration::from_millis(500);

fn is_checked(edit: &Edit) -> bool {
    if let Edit::File { shape, .. } = edit {
        return shape.run_settings().ingress.is_some();
    }
    matches!(edit, Edit::Variables(_) | Edit::RollingRestart { .. } | Edit::Restore { .. })
}

/// Lets the gateways note the domains that serve now. A driver of an earlier release makes no such checks.
pub(super) async fn before(link: &DriverClient, edit: &Edit) {
    if is_checked(edit) {
        drop(link.query(CheckDomains { ports: false }).await);
    }
}

/// True if `edit` deploys a site with a login. `loaded` is the shape of the command's file.
pub(super) fn has_login(edit: &Edit, loaded: &ClusterShape) -> bool {
    let shape = if let Edit::File { shape, .. } = edit { shape } else { loaded };
    is_checked(edit) && shape.services().any(|(_, service)| service.has_login())
}

/// Gives the driver the time to fail the new nodes whose port is open. It checks them only once they are
/// ready, so a first release may converge before that, and a temporary driver would leave them running.
pub(super) async fn await_exposed(link: &DriverClient) {
    let began = Instant::now();
    while began.elapsed() < RETRY_FOR
        && let Ok(checked) = link.query(CheckDomains { ports: true }).await
        && !checked.problems.is_empty()
    {
        sleep(PAUSE).await;
    }
}

/// Says what is not served. A rollback is not overruled, so it never fails.
pub(super) async fn after(
    link: &DriverClient,
    edit: &Edit,
    shape: &ClusterShape,
) -> Result<(), Failure> {
    if !is_checked(edit) {
        return Ok(());
    }
    let began = Instant::now();
    let CheckedDomains { mut checks, problems } =
        link.query(CheckDomains { ports: true }).await.unwrap_or_default();
    let is_around_login = |problem: &Problem| {
        let mut services = shape.services().map(|(_, service)| service);
        services
            .any(|service| service.has_login() && problem.group.as_ref() == Some(&service.group))
    };
    if problems.iter().any(is_around_login) && !matches!(edit, Edit::Restore { .. }) {
        let text = "the change is applied, but the site can be reached without its login";
        let details = problems.iter().map(problem_line).collect();
        return Err(Failure { details, ..Failure::new(Exit::Partial, text) });
    }
    problems.iter().map(problem_line).for_each(print::note);

    let fails = |check: &DomainCheck| check.is_lost || (check.is_broken && !is_meant(check, shape));
    // A program that refuses its domain does so every time.
    let may_recover =
        |check: &DomainCheck| check.is_lost || (fails(check) && !check.result.is_served());
    while checks.iter().any(|(_, check)| may_recover(check)) && began.elapsed() < RETRY_FOR {
        sleep(PAUSE).await;
        if let Ok(again) = link.query(CheckDomains { ports: false }).await {
            checks = again.checks;
        }
    }

    let mut details = Vec::new();
    let mut failed = Vec::new();
    for (machine, check) in checks {
        let DomainCheck { site, result, .. } = &check;
        if fails(&check) {
            let state = if check.is_lost { "is no longer served" } else { "does not work" };
            details.push(format!("{site} {state} on {machine}: {result}"));
            failed.push(check);
        } else if !result.is_served() {
            print::note(format!("warning: {site} is not served yet on {machine}: {result}"));
        } else if let DomainAnswer::Status(400 | 403 | 404) = result {
            print::note(format!("note: {site} has no front page on {machine}: {result}"));
        }
    }

    let Some(first) = failed.first() else { return Ok(()) };
    if matches!(edit, Edit::Restore { .. }) {
        details.iter().map(|line| format!("warning: {line}")).for_each(print::note);
        return Ok(());
    }
    if let (Some(group), DomainAnswer::Status(_)) = (group_of(first, shape), &first.result) {
        output::print_last_lines(link, group.as_str()).await;
    }
    Err(Failure { details, ..failure(first) })
}

fn failure(check: &DomainCheck) -> Failure {
    let hint = match check.result {
        DomainAnswer::NoCertificate => {
            "`levelhead status` says why the order has failed; fix that, and run `up` again"
        }
        _ if check.is_lost => {
            "`levelhead logs` may show why; deploy a fix, or go back with `levelhead rollback`"
        }
        DomainAnswer::Status(400) => {
            "add the domain to the program's allowed hosts, and run `up` again; if 400 is the right \
             answer, set `statuses = \"400\"` in a startup probe of `/`"
        }
        DomainAnswer::Status(_) | DomainAnswer::StillPlain | DomainAnswer::Failed(_) => {
            "`levelhead logs` may show why; fix that, and run `up` again"
        }
    };
    let state = if check.is_lost { "does not serve as before" } else { "does not work" };
    Failure::new(Exit::Partial, format!("the change is applied, but the site {state}")).hint(hint)
}

fn group_of<'a>(check: &DomainCheck, shape: &'a ClusterShape) -> Option<&'a GroupId> {
    let (_, service) = shape.services().find(|(name, _)| name.as_str() == check.service)?;
    Some(&service.group)
}

/// True if the file says that this very status is right, as 400 is for a WebSocket server.
fn is_meant(check: &DomainCheck, shape: &ClusterShape) -> bool {
    let DomainAnswer::Status(status) = check.result else { return false };
    let Some(settings) = group_of(check, shape).and_then(|group| shape.settings(group)) else {
        return false;
    };
    settings.probes.values().any(|probe| probe.statuses.contains(&(status, status)))
}
