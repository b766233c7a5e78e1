//! Checks the domains before and after a deploy, which fails if a domain no longer serves.

use std::time::Duration;

use driver_client::DriverClient;
use driver_protocol::{
    Edit,
    query::{CheckDomains, CheckedDomains},
};
use reconciler_core::observed::gateways::{DomainAnswer, DomainCheck};
use tokio::time::{Instant, sleep};
use tui_session::output::{
    exit::{Exit, Failure},
    features::problem_line,
    print,
};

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

/// Says what is not served. A rollback is not overruled, so it never fails.
pub(super) async fn after(link: &DriverClient, edit: &Edit) -> Result<(), Failure> {
    if !is_checked(edit) {
        return Ok(());
    }
    let began = Instant::now();
    let CheckedDomains { mut checks, problems } =
        link.query(CheckDomains { ports: true }).await.unwrap_or_default();
    problems.iter().map(problem_line).for_each(print::note);
    while checks.iter().any(|(_, check)| check.is_lost) && began.elapsed() < RETRY_FOR {
        sleep(PAUSE).await;
        if let Ok(again) = link.query(CheckDomains { ports: false }).await {
            checks = again.checks;
        }
    }
    let mut lost = Vec::new();
    let mut hint =
        "`levelhead logs` may show why; deploy a fix, or go back with `levelhead rollback`";
    for (machine, DomainCheck { site, result, is_lost }) in checks {
        if is_lost {
            lost.push(format!("{site} is no longer served on {machine}: {result}"));
            if result == DomainAnswer::NoCertificate {
                hint = "`levelhead status` says why the order has failed; fix that, and run `up` again";
            }
        } else if !result.is_served() {
            print::note(format!("warning: {site} is not served yet on {machine}: {result}"));
        } else if let DomainAnswer::Status(400 | 403 | 404) = result {
            print::note(format!("note: {site} has no front page on {machine}: {result}"));
        }
    }
    if lost.is_empty() || matches!(edit, Edit::Restore { .. }) {
        lost.iter().map(|line| format!("warning: {line}")).for_each(print::note);
        return Ok(());
    }
    let failure =
        Failure::new(Exit::Partial, "the change is applied, but the site does not serve as before");
    Err(Failure { details: lost, ..failure.hint(hint) })
}
