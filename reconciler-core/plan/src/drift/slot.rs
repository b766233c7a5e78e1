//! Finds the drift of one slot from its record.

use alloc::{
    format,
    string::{String, ToString},
    vec::Vec,
};

use super::{
    detail::Value,
    kind::{Drift, DriftKind, DriftSubject},
    policy, spec,
};
use crate::{
    desired::{ProbeKind, RunNodeGroupSpec},
    effect::FailureClass,
    hold::{Hold, HoldCode},
    id::LogicalNodeId,
    observed::{AttemptSide, FailureFacts, NodeRecord, NodeStage, ProbeVerdict},
};

/// The drift of a desired slot that has no record.
pub(super) fn missing(slot: LogicalNodeId) -> Drift {
    let both = ("a node", "no record");
    Drift::new(DriftSubject::Slot(slot), DriftKind::Missing, both, "the node does not exist yet")
}

/// The drift of a slot whose hold forbids every action.
pub(super) fn forbidden(record: &NodeRecord) -> Option<Drift> {
    let hold = record.hold.as_ref()?;
    let (kind, expected, reason) = match hold.code {
        HoldCode::Unrecognised => (
            DriftKind::UnknownState,
            Value::reworded("a consistent record", "a record that makes sense"),
            "the node's record is inconsistent",
        ),
        HoldCode::NewerFence => (
            DriftKind::Fence,
            Value::reworded("this driver's term or an earlier one", "no newer fence than ours"),
            "a newer driver may own the node",
        ),
        HoldCode::DuplicateIdentity => (
            DriftKind::DuplicateIdentity,
            Value::reworded("one lease per attempt", "one lease of the attempt"),
            "two leases have the same attempt id",
        ),
        HoldCode::CrashLoop
        | HoldCode::Refused
        | HoldCode::CleanupRefused
        | HoldCode::Implausible
        | HoldCode::MassUnhealthy
        | HoldCode::ExitUnknown
        | HoldCode::UpdateStalled
        | HoldCode::HookUnknown
        | HoldCode::IrreversibleHook
        | HoldCode::RestoredHealthFailed
        | HoldCode::PlanningIncomplete
        | HoldCode::HandedOver => return None,
    };
    let both = (expected, hold.text.to_string());
    Some(Drift::new(DriftSubject::Slot(record.slot.clone()), kind, both, reason).of_hold())
}

/// Reports all drift of a slot that has a record.
pub(super) fn of_record(
    record: &NodeRecord,
    wanted: Option<&RunNodeGroupSpec>,
    out: &mut Vec<Drift>,
) {
    if let Some(drift) = forbidden(record) {
        // Nothing else in such a record can be trusted.
        out.push(drift);
        return;
    }
    let subject = || DriftSubject::Slot(record.slot.clone());
    let stage = || record.stage.name().as_str();
    let start = out.len();
    match wanted {
        None => {
            let both = ("no node", format!("a record in stage {}", stage()));
            out.push(Drift::new(
                subject(),
                DriftKind::Unwanted,
                both,
                "the node is no longer declared",
            ));
        }
        Some(wanted) => of_wanted(record, wanted, out),
    }
    if let Some(open) = &record.ambiguity {
        let both = ("a known outcome", format!("no response after {}", open.command.describe()));
        let reason = "the outcome of the node's last command is unknown";
        out.push(Drift::new(subject(), DriftKind::OutcomeUnknown, both, reason));
    }
    if record.missing_since.is_some() {
        let lease = record.stage.lease().map_or("a lease", |lease| lease.id.as_str());
        let both = (format!("lease {lease}"), "a complete listing without it");
        let reason = "the lease is missing from the provider's latest listing";
        out.push(Drift::new(subject(), DriftKind::ReportedMissing, both, reason));
    }
    if record.suspect_since.is_some() {
        let both = (
            "a running workload",
            Value::reworded("a listing that reports an exit", "a listing that says that it ended"),
        );
        let reason = "too many workloads were reported as exited at once to trust the listing";
        out.push(Drift::new(subject(), DriftKind::Unhealthy, both, reason));
    }
    if let Some(hold) = &record.hold {
        mark_held(&subject(), hold, start, out);
    }
}

/// Marks the slot's drift, from `start` on, as needing an operator. If it has none, reports the
/// hold itself.
fn mark_held(subject: &DriftSubject, hold: &Hold, start: usize, out: &mut Vec<Drift>) {
    if out.len() == start {
        let both = (
            Value::reworded("no hold", "a node that may move"),
            format!("hold {}", hold.code.as_str()),
        );
        out.push(Drift::new(subject.clone(), DriftKind::Failed, both, "the node is on hold"));
    }
    let own = out.split_off(start);
    out.extend(own.into_iter().map(Drift::held));
}

fn of_wanted(record: &NodeRecord, wanted: &RunNodeGroupSpec, out: &mut Vec<Drift>) {
    let subject = || DriftSubject::Slot(record.slot.clone());
    if record.revision != wanted.revision {
        spec::differences(&record.slot, &wanted.spec, &record.spec.declared(), out);
    }
    if record.policy != wanted.policy {
        policy::differences(&record.slot, &wanted.policy, &record.policy, out);
    }
    let off = wanted.power.is_off(record.slot.index);
    let must_stop = record.stage.workload().is_some() && (off || is_behind(record, wanted));
    if must_stop {
        out.push(of_run_state(record, off));
    }
    if must_stop || (off && !matches!(record.stage, NodeStage::Failed { .. })) {
        // A slot that is stopped, or about to stop or restart, has no other drift to report.
        return;
    }
    for (one, side) in record.attempts().zip([AttemptSide::Present, AttemptSide::Second]) {
        // Probes apply only to running workloads that are not being deleted.
        if one.stage.session().is_some() && one.deletion.is_none() {
            let probes = one.policy.probes.declared().filter(|(_, probe)| one.needs(probe));
            out.extend(probes.filter_map(|(kind, _)| of_probe(one, kind, side)));
        }
    }
    match &record.stage {
        NodeStage::New | NodeStage::LeaseRequested => {
            let both = ("a node", format!("stage {}, no lease", record.stage.name().as_str()));
            out.push(Drift::new(
                subject(),
                DriftKind::Missing,
                both,
                "the node does not exist yet",
            ));
        }
        NodeStage::LeaseCreated { lease, .. } | NodeStage::EndpointKnown { lease, .. } => {
            let both = ("a running workload", format!("lease {} without one", lease.id));
            let reason = "the lease exists, but its workload is not running";
            out.push(Drift::new(subject(), DriftKind::Created, both, reason));
        }
        NodeStage::Failed { failure, .. } => out.push(failed(record, failure)),
        NodeStage::Destroyed { failure, .. } => {
            let found = match failure {
                Some(failure) => Value::reworded("no node; last failure: ", "nothing, after: ")
                    .and(failure.message.as_str()),
                None => Value::reworded("no node", "nothing"),
            };
            let reason = "the node was destroyed and has not been replaced yet";
            out.push(Drift::new(subject(), DriftKind::Missing, ("a node", found), reason));
        }
        NodeStage::BootstrapRunning { .. } | NodeStage::SwactorJoined { .. } => {}
        NodeStage::HandedOff { endpoint, .. } | NodeStage::Dormant { endpoint, .. } => {
            let reached: Vec<&str> = endpoint.ports.keys().map(String::as_str).collect();
            out.extend(spec::unreached_ports(&record.slot, &record.spec, &reached));
        }
    }
}

/// The drift of a declared probe that is not known to pass.
fn of_probe(record: &NodeRecord, probe: ProbeKind, side: AttemptSide) -> Option<Drift> {
    let status = record.probe_status(probe);
    let unknown = |found| (DriftKind::HealthUnknown, found, "the node's health is unknown");
    let (kind, found, reason) =
        match (record.verdict(probe), status.and_then(|t| t.trouble.as_ref())) {
            (ProbeVerdict::Failing, _) => (
                DriftKind::Unhealthy,
                format!("failing: {}", status?.said).into(),
                "a probe is failing",
            ),
            (_, Some(why)) => {
                unknown(Value::reworded("could not run: ", "not asked: ").and(why.as_str()))
            }
            (ProbeVerdict::Unproven, None) => {
                unknown(Value::reworded("too few results so far", "too few answers"))
            }
            (ProbeVerdict::Passing, None) => return None,
        };
    let passing = format!("a passing {} probe", probe.as_str());
    let expected = match side {
        AttemptSide::Present => passing.into(),
        AttemptSide::Second => Value::reworded(
            format!("{passing} on the replacement node"),
            format!("{passing} of its candidate"),
        ),
    };
    let both = (expected, found);
    Some(Drift::new(DriftSubject::Slot(record.slot.clone()), kind, both, reason))
}

/// Whether the workload started before the latest restart request.
fn is_behind(record: &NodeRecord, wanted: &RunNodeGroupSpec) -> bool {
    record.round < wanted.power.round(record.slot.index)
}

/// The drift of a running workload that should be stopped or restarted.
fn of_run_state(record: &NodeRecord, off: bool) -> Drift {
    let (expected, reason) = if off {
        ("no workload".into(), "the workload should be stopped, but is still running")
    } else {
        (
            Value::reworded("a restarted workload", "a workload begun anew"),
            "a restart was requested and has not happened yet",
        )
    };
    let subject = DriftSubject::Slot(record.slot.clone());
    Drift::new(subject, DriftKind::Policy, (expected, "a running workload"), reason)
}

fn failed(record: &NodeRecord, failure: &FailureFacts) -> Drift {
    let subject = DriftSubject::Slot(record.slot.clone());
    let both = ("a running node", failure.message.to_string());
    if failure.class == FailureClass::Workload {
        Drift::new(subject, DriftKind::Exited, both, "the workload exited")
    } else {
        Drift::new(subject, DriftKind::Failed, both, "the latest attempt failed")
    }
}
