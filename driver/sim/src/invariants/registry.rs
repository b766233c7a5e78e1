//! The list of invariants, which are checked after every event of a simulation.
//!
//! A check sees the event, the simulated world, the journal and the history. It sees the driver's
//! memory only in the events that carry the driver.

use std::fmt;

use super::{attachments, commits, effects, quiescence};
use crate::{
    scenario::event::{Broken, Event},
    simulation::Simulation,
};

/// Checks one event, and describes the violation if there is one.
pub(crate) type Check = fn(&Simulation, &Event<'_>) -> Result<(), String>;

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

const fn invariant(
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
const OF_RESOURCES: [Invariant; 6] = [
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
        "resources-accounted",
        "ownership",
        "the records match what exists, and only volumes outlast `down`",
        attachments::all_accounted,
    ),
];

/// Further invariants of nodes.
const OF_NODES: [Invariant; 1] = [invariant(
    "restarts-in-order",
    "ordering",
    "a node restarts only after the groups that it depends on have",
    commits::restarts_in_order,
)];

const OF_JOURNAL: [Invariant; 1] = [invariant(
    "pauses-while-full",
    "durability",
    "a driver pauses while it knows that the disk is full, and at no other time",
    quiescence::pauses_while_full,
)];

/// Checks every invariant against an event, and records the first violation.
pub(crate) fn check(sim: &mut Simulation, event: &Event<'_>) {
    if sim.broken.is_some() {
        return;
    }
    let broken =
        |invariant: &Invariant| Some((invariant.name, (invariant.check)(sim, event).err()?));
    let mut all = INVARIANTS.iter().chain(&OF_NODES).chain(&OF_RESOURCES).chain(&OF_JOURNAL);
    if let Some((invariant, why)) = all.find_map(broken) {
        let at = sim.now();
        sim.log(&format!("BROKEN {invariant}: {why}"));
        sim.broken = Some(Broken { law: invariant, why, at });
    }
}
