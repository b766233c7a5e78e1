//! The list of invariants, which are checked after every event of a simulation.
//!
//! A check sees the event, the simulated world, the journal and the history. It sees the driver's
//! memory only in the events that carry the driver.
//!
//! To add an invariant:
//!
//! 1. Write its check, and add it to the list in its file. A new list goes in `OF_ANY_SCRIPT`.
//! 2. Call `sim.coverage.count()` in the check where its precondition holds. If no fixed seed gets
//!    there, extend a plot in `scenario/plots.rs`.
//! 3. Add a defect in `bugs/defects.rs`, and a test that calls `assert_found` with it.

use std::fmt;

use super::{
    attachments, changes, commits, effects, limits, placement, quiescence, releases, schedules,
    traffic,
};
use crate::{
    scenario::{event::Event, script::Script},
    simulation::Simulation,
};

/// Checks one event, and describes the violation if there is one.
pub(crate) type Check = fn(&Simulation, &Event<'_>) -> CheckResult;
pub(crate) type CheckResult = Result<(), String>;

pub(crate) fn unless(broken: bool, why: impl FnOnce() -> String) -> CheckResult {
    if broken { Err(why()) } else { Ok(()) }
}

/// A property that must hold throughout every simulation.
pub struct Invariant {
    /// The name that a violation reports.
    pub name: &'static str,
    /// The guarantee that it belongs to, such as `durability` or `fencing`.
    pub cites: &'static str,
    /// A one-line description.
    pub says: &'static str,
    pub(crate) check: Check,
}

impl fmt::Debug for Invariant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Invariant")
            .field("name", &self.name)
            .field("cites", &self.cites)
            .finish_non_exhaustive()
    }
}

pub(super) const fn invariant(
    name: &'static str,
    cites: &'static str,
    says: &'static str,
    check: Check,
) -> Invariant {
    Invariant { name, cites, says, check }
}

/// The invariants of nodes.
pub const INVARIANTS: [Invariant; 25] = [
    invariant(
        "intent-first",
        "durability",
        "an intent is journaled before its effect is sent",
        effects::intent_first,
    ),
    invariant(
        "one-effect",
        "ordering",
        "an attempt has at most one effect in flight",
        effects::one_effect,
    ),
    invariant(
        "parallelism",
        "limits",
        "the effects in flight stay within the limit",
        effects::parallelism,
    ),
    invariant(
        "fresh-fence",
        "fencing",
        "no effect is sent with a stale fence",
        effects::fresh_fence,
    ),
    invariant(
        "doubt-looked-at",
        "ordering",
        "an ambiguous outcome is inspected before the next effect",
        effects::inspected_before_retry,
    ),
    invariant(
        "waits-out",
        "backoff",
        "no lease is requested during backoff",
        effects::respects_backoff,
    ),
    invariant("attempt-once", "identity", "an attempt is never reused", effects::attempt_once),
    invariant(
        "identity-new",
        "identity",
        "the attempt UUIDs of a removed record are never reused",
        commits::identity_new,
    ),
    invariant("own-only", "ownership", "foreign resources are never touched", effects::own_only),
    invariant("one-lease", "limits", "a slot has one lease, or two with surge", effects::one_lease),
    invariant(
        "within-count",
        "limits",
        "a group never exceeds its count plus surge",
        effects::within_count,
    ),
    invariant(
        "lease-kept",
        "ownership",
        "an existing lease is never forgotten",
        commits::lease_kept,
    ),
    invariant(
        "loss-proven",
        "evidence",
        "no attempt fails without an observed cause",
        commits::loss_proven,
    ),
    invariant("backoff-kept", "backoff", "a backoff is never shortened", commits::backoff_kept),
    invariant(
        "deletion-final",
        "ownership",
        "a deletion is never cancelled",
        commits::deletion_final,
    ),
    invariant(
        "one-open-step",
        "ordering",
        "an attempt has at most one open step",
        commits::one_open_step,
    ),
    invariant(
        "step-backs-record",
        "durability",
        "every pending effect has a journaled step",
        commits::backed,
    ),
    invariant(
        "gates-shut",
        "ordering",
        "no node is created or started before its dependencies",
        commits::gates_shut,
    ),
    invariant(
        "numbers-rise",
        "fencing",
        "sequence numbers and fences only increase",
        commits::numbers_rise,
    ),
    invariant(
        "promise-kept",
        "durability",
        "an acknowledged change is never lost",
        quiescence::promise_kept,
    ),
    invariant("sleeps", "efficiency", "an idle driver does not spin", quiescence::sleeps),
    invariant(
        "all-taken-over",
        "recovery",
        "a new driver recovers all journaled state",
        quiescence::taken_over,
    ),
    invariant(
        "disk-is-memory",
        "durability",
        "the driver's memory matches the journal",
        quiescence::disk_is_memory,
    ),
    invariant(
        "all-accounted",
        "ownership",
        "every resource is owned or reported as an orphan",
        quiescence::all_accounted,
    ),
    invariant(
        "steady-writes-nothing",
        "efficiency",
        "a settled run decides nothing",
        quiescence::steady,
    ),
];

/// The invariants of volumes and networks. The length of [`INVARIANTS`] is part of its released type.
const OF_RESOURCES: [Invariant; 8] = [
    invariant(
        "resource-intent-first",
        "durability",
        "a resource's intent is journaled under the current fence before its effect",
        attachments::intent_first,
    ),
    invariant(
        "resource-one-call",
        "ordering",
        "calls for one resource never overlap",
        attachments::one_call,
    ),
    invariant(
        "created-first",
        "ordering",
        "a resource is ready before a node that uses it is created or started",
        attachments::created_first,
    ),
    invariant(
        "removed-last",
        "ordering",
        "a resource is removed only after its last node",
        attachments::removed_last,
    ),
    invariant(
        "data-kept",
        "ownership",
        "a volume is removed or created again only after a confirmed deletion",
        attachments::data_kept,
    ),
    invariant(
        "no-surge-over-data",
        "ownership",
        "a default surge never replaces a node that has files in its data",
        attachments::no_surge_over_data,
    ),
    invariant(
        "stays-with-files",
        "ownership",
        "a node that has files in its data does not move to another host",
        attachments::stays_with_files,
    ),
    invariant(
        "resources-accounted",
        "ownership",
        "the records match what exists, and only volumes outlast `down`",
        attachments::all_accounted,
    ),
];

/// Further invariants of nodes.
const OF_NODES: [Invariant; 3] = [
    invariant(
        "restarts-in-order",
        "ordering",
        "a node restarts only after the groups that it depends on have",
        commits::restarts_in_order,
    ),
    invariant(
        "attempts-counted",
        "backoff",
        "a job's failed attempts count over its whole run",
        super::attempts::attempts_counted,
    ),
    invariant(
        "postponed-is-no-failure",
        "backoff",
        "a step that the provider postpones fails no attempt, however often that happens",
        super::attempts::postponed_is_no_failure,
    ),
];

const OF_JOURNAL: [Invariant; 1] = [invariant(
    "pauses-while-full",
    "durability",
    "a driver pauses while it knows that the disk is full, and at no other time",
    quiescence::pauses_while_full,
)];

const OF_TRAFFIC: [Invariant; 3] = [
    invariant(
        "only-ready-get-traffic",
        "traffic",
        "only ready nodes get traffic",
        traffic::only_ready_get_traffic,
    ),
    invariant(
        "unrouted-before-stop",
        "traffic",
        "a node leaves the table of its service before it is stopped",
        traffic::unrouted_before_stop,
    ),
    invariant(
        "converged-is-probed",
        "traffic",
        "a run has converged only once each ready node has passed its present probe under this driver",
        traffic::converged_is_probed,
    ),
];

/// The invariants of a script with a setup.
const OF_SETUP: [Invariant; 23] = [
    invariant(
        "starts-together",
        "jobs",
        "With `together`, no node starts before all are set up, or again while a peer still runs",
        super::jobs::starts_together,
    ),
    invariant(
        "outputs-kept",
        "jobs",
        "No lease is destroyed before its last outputs are fetched",
        super::jobs::outputs_kept,
    ),
    invariant(
        "paying-stops",
        "jobs",
        "A completed job rents nothing once the run has settled",
        super::jobs::paying_stops,
    ),
    invariant(
        "count-follows-load",
        "limits",
        "`autoscale` adds nodes only for a reading, and removes none that `down_after` may have needed",
        super::autoscale::count_follows_load,
    ),
    invariant(
        "host-capacity",
        "placement",
        "a host never has more nodes than its capacity",
        placement::host_capacity,
    ),
    invariant(
        "port-once-per-host",
        "placement",
        "a host never has two leases with one fixed port",
        placement::port_once_per_host,
    ),
    invariant(
        "placed-by-rules",
        "placement",
        "a node is on a host with its labels and its volume",
        placement::placed_by_rules,
    ),
    invariant(
        "unreachable-is-not-gone",
        "evidence",
        "a node on an unreachable host gets no copy before `replace_after`",
        placement::unreachable_is_not_gone,
    ),
    invariant(
        "closed-host-unused",
        "placement",
        "a cordoned or drained host gets no new node without data",
        placement::closed_host_unused,
    ),
    invariant(
        "drained-host-empty",
        "placement",
        "a settled run has no node without data on a drained host",
        placement::drained_host_empty,
    ),
    invariant(
        "single-writer",
        "ownership",
        "a single-writer volume never has two writers",
        placement::single_writer,
    ),
    invariant(
        "writer-has-time",
        "ownership",
        "a node that writes to a volume has a minute to stop, unless its file says otherwise",
        attachments::writer_has_time,
    ),
    invariant(
        "one-off-removed",
        "ownership",
        "a settled run has no node of a one-off command that has ended",
        placement::one_off_removed,
    ),
    invariant(
        "hourly-limit",
        "limits",
        "the leases never cost more than `max_per_hour`",
        limits::hourly_limit,
    ),
    invariant(
        "spend-capped",
        "limits",
        "the first step after `max_total` is spent gives up every rented node",
        limits::spend_capped,
    ),
    invariant(
        "ttl-ends",
        "limits",
        "the first step after a `ttl` gives up the nodes of its group",
        limits::ttl_ends,
    ),
    invariant(
        "restarts-budgeted",
        "limits",
        "no window has more restarts than the restart budget",
        limits::restarts_budgeted,
    ),
    invariant(
        "disrupts-in-window",
        "ordering",
        "a change that disrupts a node begins in a maintenance window",
        changes::disrupts_in_window,
    ),
    invariant(
        "image-verified",
        "supply",
        "a node is created or started only with an image that has just passed",
        changes::image_verified,
    ),
    invariant(
        "update-verified-first",
        "supply",
        "an update removes a node only after the new image has passed",
        changes::update_verified_first,
    ),
    invariant(
        "migration-keeps-capacity",
        "ordering",
        "a migration removes a healthy node only after its successor was ready",
        changes::migration_keeps_capacity,
    ),
    invariant(
        "migration-commits-last",
        "ordering",
        "a migration is committed only after its old nodes are gone",
        changes::migration_commits_last,
    ),
    invariant(
        "failover-is-quiet",
        "recovery",
        "a driver that takes over a settled run sends no effect",
        changes::failover_is_quiet,
    ),
];

/// The invariants of releases, schedules and cautious updates, which need a setup too.
const OF_RELEASES: [Invariant; 8] = [
    invariant(
        "releases-recorded",
        "releases",
        "each change of a revision is journaled as the next release, with exactly its groups",
        releases::releases_recorded,
    ),
    invariant(
        "rollback-restores",
        "releases",
        "a rollback gives groups the revisions of an earlier release, and runs no job",
        releases::rollback_restores,
    ),
    invariant(
        "rollback-unblocks",
        "releases",
        "a group that a person rolled back does not wait for the failed job of the later release",
        releases::rollback_unblocks,
    ),
    invariant(
        "run-starts-current",
        "schedules",
        "a run starts with the desired revision, however long it has waited",
        schedules::run_starts_current,
    ),
    invariant(
        "firing-runs-once",
        "schedules",
        "a firing is handled once, and starts at most one workload",
        schedules::firing_runs_once,
    ),
    invariant(
        "firing-not-missed",
        "schedules",
        "the first step after a firing handles it, also after downtime",
        schedules::firing_not_missed,
    ),
    invariant(
        "first-node-survives",
        "ordering",
        "without probes, no further node is removed before a new one has run for five seconds",
        changes::first_node_survives,
    ),
    invariant(
        "canary-pauses",
        "ordering",
        "no node beyond the canary is removed before the update is resumed",
        changes::canary_pauses,
    ),
];

/// Every list of invariants that needs no setup.
const OF_ANY_SCRIPT: &[&[Invariant]] = &[
    &INVARIANTS,
    &OF_NODES,
    &OF_RESOURCES,
    &OF_JOURNAL,
    &OF_TRAFFIC,
    &super::machines::INVARIANTS,
    &super::outages::recovery::INVARIANTS,
    &super::work::INVARIANTS,
    &super::deploys::course::INVARIANTS,
    &super::outages::problems::INVARIANTS,
    &super::outages::volume_moves::INVARIANTS,
    &super::outages::data_tasks::INVARIANTS,
    &super::deploys::application::INVARIANTS,
    &super::sites::INVARIANTS,
    &super::jobs::INVARIANTS,
    &super::lanes::INVARIANTS,
    &super::deploys::proof::INVARIANTS,
    &super::deploys::saves::INVARIANTS,
    &super::deploys::numbers::INVARIANTS,
    &super::deploys::databases::INVARIANTS,
    &super::deploys::defaults::INVARIANTS,
    &super::deploys::refusals::INVARIANTS,
    &super::handovers::INVARIANTS,
    &super::outages::standing_orders::INVARIANTS,
    &super::outages::healing::INVARIANTS,
];

fn lists(has_setup: bool) -> impl Iterator<Item = &'static Invariant> {
    let of_setup: &[&[Invariant]] = if has_setup { &[&OF_SETUP, &OF_RELEASES] } else { &[] };
    OF_ANY_SCRIPT.iter().chain(of_setup).copied().flatten()
}

/// Every invariant that is checked against events.
pub fn all_invariants() -> impl Iterator<Item = &'static Invariant> {
    lists(true)
}

/// The invariants that a simulation of `script` checks.
pub(crate) fn of_script(script: &Script) -> Vec<&'static Invariant> {
    lists(script.setup.is_some())
        .filter(|invariant| script.defect.is_none_or(|defect| defect.invariant() == invariant.name))
        .collect()
}

/// Checks every invariant against an event, and records the first violation.
pub(crate) fn check(sim: &mut Simulation, event: &Event<'_>) {
    if sim.broken.is_some() {
        return;
    }
    let invariants = std::mem::take(&mut sim.invariants);
    for invariant in &invariants {
        let result = (invariant.check)(sim, event);
        sim.coverage.finish(invariant.name);
        if let Err(why) = result {
            sim.fail(invariant.name, why);
            break;
        }
    }
    sim.invariants = invariants;
}
