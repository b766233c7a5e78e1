//! What of a node's treatment differs, part by part (R163). Probes and hooks are only named: their commands may be
//! secret.

use alloc::{format, string::String, vec::Vec};

use super::kind::{Drift, DriftKind, DriftSubject};
use crate::{
    desired::{Gates, Policy, Probes},
    id::LogicalNodeId,
};

/// The drifts between how an attempt is treated and what is declared.
pub(super) fn differences(
    slot: &LogicalNodeId,
    wanted: &Policy,
    present: &Policy,
    out: &mut Vec<Drift>,
) {
    let mut add = |both: (String, String), reason| {
        out.push(Drift::new(DriftSubject::Slot(slot.clone()), DriftKind::Policy, both, reason));
    };
    if wanted.after != present.after {
        add(
            (gates(&wanted.after), gates(&present.after)),
            "it has other dependencies than its group",
        );
    }
    let others = other_parts(wanted, present);
    if !others.is_empty() {
        let both = ("the declared policy".into(), format!("other {}", others.join(", ")));
        add(both, "it is treated as its group was before the last change");
    }
}

fn gates(after: &Gates) -> String {
    if after.is_empty() {
        return "no dependency".into();
    }
    let each: Vec<_> = after.iter().map(|(on, until)| format!("{on} {}", until.as_str())).collect();
    format!("after {}", each.join(", "))
}

/// Names of the parts that differ, beside the dependencies.
fn other_parts(wanted: &Policy, present: &Policy) -> Vec<&'static str> {
    // Taken apart in full, so that a new part cannot be forgotten here.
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
