//! Compares a node's policy with the declared one.
//!
//! Probes and hooks are named but not shown, because their commands may contain secrets.

use alloc::{format, vec::Vec};

use super::{
    detail::Value,
    kind::{Drift, DriftKind, DriftSubject},
};
use crate::{
    desired::{Gates, Policy, Probes},
    id::LogicalNodeId,
};

pub(super) fn differences(
    slot: &LogicalNodeId,
    wanted: &Policy,
    present: &Policy,
    out: &mut Vec<Drift>,
) {
    let mut add = |both: (Value, Value), reason| {
        out.push(Drift::new(DriftSubject::Slot(slot.clone()), DriftKind::Policy, both, reason));
    };
    if wanted.after != present.after {
        add(
            (gates(&wanted.after), gates(&present.after)),
            "the node's dependencies differ from its group's",
        );
    }
    let others = other_parts(wanted, present);
    if !others.is_empty() {
        let both = ("the declared policy".into(), Value::different(&others));
        add(both, "the node still has its group's previous policy");
    }
}

fn gates(after: &Gates) -> Value {
    if after.is_empty() {
        return Value::reworded("no dependencies", "no dependency");
    }
    let each: Vec<_> = after.iter().map(|(on, until)| format!("{on} {}", until.as_str())).collect();
    format!("after {}", each.join(", ")).into()
}

/// The names of the fields that differ, apart from the dependencies.
fn other_parts(wanted: &Policy, present: &Policy) -> Vec<&'static str> {
    // No rest pattern, so that a new field cannot be forgotten here.
    let Policy {
        restart,
        timeouts,
        settle,
        stable,
        stop_grace,
        max_lost_per_pass,
        kind,
        after: _,
        update,
        hooks,
        probes,
    } = wanted;
    let Probes { startup, liveness, readiness, budget } = probes;
    let parts = [
        ("restart", *restart != present.restart),
        ("timeouts", *timeouts != present.timeouts),
        ("settle", *settle != present.settle),
        ("stable", *stable != present.stable),
        ("stop-grace", *stop_grace != present.stop_grace),
        ("max-lost-per-pass", *max_lost_per_pass != present.max_lost_per_pass),
        ("kind", *kind != present.kind),
        ("update", *update != present.update),
        ("hooks", *hooks != present.hooks),
        ("startup probe", *startup != present.probes.startup),
        ("liveness probe", *liveness != present.probes.liveness),
        ("readiness probe", *readiness != present.probes.readiness),
        ("liveness budget", *budget != present.probes.budget),
    ];
    parts.into_iter().filter(|(_, differs)| *differs).map(|(name, _)| name).collect()
}
