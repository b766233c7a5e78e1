//! Reads the state of nodes, providers and the config file from the messages of an earlier driver.
//!
//! A message may quote a workload's output, so only its start counts wherever that is possible.

use reconciler_core::{hold::HoldCode, reconcile::WaitCode, time::Timestamp};

use super::event::hold_code;
use crate::{FileProblemKind, OutstandingKind, UnreachableHost};

/// The end of the `why` of a group that was rolled back. Clients of release 0c5449bb recognise the
/// rollback by it, so drivers still send it.
pub const ROLLBACK_ADVICE: &str = ". Fix or revert the file, code or image, then apply the file";

const UNREACHABLE_SINCE: &str = " is unreachable since ";

/// Splits `on LOCATION: REST`.
pub(crate) fn location_and_reason(reason: &str) -> (Option<&str>, &str) {
    let parts = reason.strip_prefix("on ").and_then(|rest| rest.split_once(": "));
    parts.map_or((None, reason), |(location, rest)| (Some(location), rest))
}

/// The text of the rule in a node's reason.
fn rule(reason: &str) -> &str {
    let remarks = ["stale, not inspected: ", "suspect: its agent is not responding; "];
    let rest = location_and_reason(reason).1;
    remarks.into_iter().fold(rest, |rest, remark| rest.strip_prefix(remark).unwrap_or(rest))
}

/// The wait that a node's reason or an outstanding item names.
pub(crate) fn wait(reason: &str) -> Option<WaitCode> {
    let starts = [
        ("unreachable host ", WaitCode::Host),
        ("a place", WaitCode::Place),
        ("other nodes to leave ", WaitCode::Place),
        ("the restart budget ", WaitCode::RestartBudget),
        ("room in the budget: ", WaitCode::Money),
        ("a max_price ", WaitCode::Money),
        ("`levelhead budget clear", WaitCode::Money),
        ("volume.", WaitCode::Resource),
        ("network.", WaitCode::Resource),
        ("service.", WaitCode::Resource),
    ];
    let what = rule(reason).strip_prefix("waiting for ")?;
    let known = starts.into_iter().find(|(start, _)| what.starts_with(start));
    let is_claim = what.contains(", which ") && what.ends_with(" has");
    let claim = if what.starts_with("port ") { WaitCode::Port } else { WaitCode::Claim };
    known.map(|(_, code)| code).or(is_claim.then_some(claim))
}

/// The hold of the node or its group that a node's reason names.
pub(crate) fn blocked_by(reason: &str) -> Option<HoldCode> {
    let starts = ["held, ", "its group is held: "];
    starts.into_iter().find_map(|start| hold_code(rule(reason).strip_prefix(start)?))
}

pub(crate) fn outstanding_kind(why: &str) -> OutstandingKind {
    let orphans = ["has orphaned resources; see `levelhead orphans list`", "end it there by hand"];
    if why.ends_with(ROLLBACK_ADVICE) {
        OutstandingKind::RolledBack
    } else if why.starts_with("expired: ") {
        OutstandingKind::Expired
    } else if orphans.into_iter().any(|end| why.ends_with(end)) {
        OutstandingKind::Orphans
    } else if why.ends_with("; the update is paused") {
        OutstandingKind::UpdatePaused
    } else {
        OutstandingKind::Other
    }
}

/// The lines of a provider's trouble that read `host NAME is unreachable since TIME: ERROR`.
pub(crate) fn unreachable_lines(trouble: &str) -> impl Iterator<Item = &str> {
    trouble.lines().filter(|line| line.starts_with("host ") && line.contains(UNREACHABLE_SINCE))
}

pub(crate) fn unreachable_hosts(trouble: &str) -> impl Iterator<Item = UnreachableHost> {
    unreachable_lines(trouble).filter_map(|line| {
        let (host, rest) = line.strip_prefix("host ")?.split_once(UNREACHABLE_SINCE)?;
        let (time, why) = rest.split_once(": ")?;
        let millis = time.parse::<jiff::Timestamp>().ok()?.as_millisecond().try_into().ok()?;
        let since = Timestamp::from_millis(millis);
        Some(UnreachableHost { host: host.to_owned(), since, why: why.to_owned() })
    })
}

pub(crate) fn file_problem_kind(problem: &str) -> FileProblemKind {
    if problem.starts_with("its providers changed") {
        FileProblemKind::ProvidersChanged
    } else {
        FileProblemKind::Other
    }
}
