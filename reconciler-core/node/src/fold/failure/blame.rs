//! Counts a job's bad luck, its bad machines and its bad code apart. Only the last uses up its attempts.
//!
//! Each excuse has a bound of its own, because every new try is paid for.

use alloc::format;

use crate::{
    desired::{GroupKind, settings::job::Preemptions},
    effect::FailureClass,
    fold::{failure::classify, node_update::NodeUpdate},
    hold::HoldCode,
    record::{NodeRecord, ProviderMetadata, job::Saved},
    redact::Redacted,
};

/// True if the failure that is being counted is a loss of the job's machine.
pub(super) fn is_preemption(record: &NodeRecord, class: FailureClass) -> bool {
    matches!(class, FailureClass::Unavailable | FailureClass::NotFound)
        && (record.stage.has_workload() || record.has_machine())
        && record.job().is_some_and(|job| job.terms.preemptions != Preemptions::Counted)
}

/// True if the workload has just crashed, soon after it got a state and with an earlier one left to try.
pub(super) fn will_fall_back(f: &NodeUpdate<'_>) -> bool {
    let Some(job) = f.record.job() else { return false };
    let Some(crash) = job.crash.as_ref().filter(|crash| crash.at == f.now) else { return false };
    let seen = &job.interruptions;
    crash.early_before.is_some() && !seen.has_new_save && seen.fallbacks < seen.alternatives
}

/// Notes the failure that is being counted, and excuses it unless it is the job's own.
pub(super) fn assign(f: &mut NodeUpdate<'_>, class: FailureClass) {
    let is_excused = if is_preemption(f.record, class) {
        let seen = &mut f.record.job_mut().interruptions;
        let has_saved = core::mem::take(&mut seen.has_new_save);
        seen.preemptions = seen.preemptions.saturating_add(1);
        seen.unsaved = seen.unsaved.saturating_add((!has_saved).into());
        has_saved
    } else if class == FailureClass::Workload && will_fall_back(f) {
        let seen = &mut f.record.job_mut().interruptions;
        seen.fallbacks = seen.fallbacks.saturating_add(1);
        true
    } else {
        false
    };

    if is_excused && let Some(retries) = &mut f.record.retries {
        retries.excused = retries.excused.saturating_add(1);
    }
}

/// Holds a job that nothing else would stop from renting one machine after the other.
pub(super) fn limit_preemptions(f: &mut NodeUpdate<'_>) {
    let Some(job) = f.record.job() else { return };
    let count = job.interruptions.preemptions;
    if job.terms.preemptions == Preemptions::Limited && count.is_multiple_of(Preemptions::MAX) {
        let text = format!(
            "it has lost its machine {count} times; with a `ttl` or `budget.max_total`, it would go on"
        );
        classify::hold(f, HoldCode::Refused, &Redacted::new(&text));
    }
}

/// Notes that the machine is given up for the workload's crashes, so that the job does not rent it again.
pub(super) fn avoid_machine(f: &mut NodeUpdate<'_>) {
    let lease = f.record.stage.lease().filter(|_| f.record.policy.kind == GroupKind::Job);
    if let Some(machine) = lease.and_then(|lease| lease.handle.get(ProviderMetadata::MACHINE)) {
        let machine = machine.into();
        f.record.job_mut().interruptions.faulty_machines.push(machine);
    }
}

/// A new save shows that the preemptions before it were bad luck.
pub(crate) fn note_save(f: &mut NodeUpdate<'_>, saved: &Saved, is_running: bool) {
    f.record.job_mut().newest_save.clone_from(&saved.name);
    if !saved.is_new || f.record.hold.is_some() {
        return;
    }

    let own_failures = f.record.own_failures();
    let seen = &mut f.record.job_mut().interruptions;
    seen.has_new_save = true;
    // A save that only the fetch after a crash finds must not pay for ever new crashes.
    if is_running {
        seen.fallbacks = 0;
        let forgiven = core::mem::take(&mut seen.unsaved).min(own_failures);
        f.record.backoff.failures = f.record.backoff.failures.saturating_sub(forgiven);
    }
}
