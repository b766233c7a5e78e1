//! Keeps the facts that retries of a crash loop depend on, and ends the hold when the slot
//! recovers.

use crate::{
    desired::JoinMode,
    effect::FailureClass,
    fold::node_update::NodeUpdate,
    hold::HoldCode,
    record::{EventKind, NodeRecord, NodeStage, Retries, is_outage},
    redact::Redacted,
    time::Millis,
};
use alloc::boxed::Box;

/// A service that exits with status 0 after running this long is restarted without counting a
/// failure.
///
/// The rule is one second. A start is recorded slightly after it happens, so the measured time gets
/// some tolerance.
const CLEAN_RUN: Millis = Millis::new(800);

/// The retry facts of the record, or `None` if crash loops are not retried on its provider.
fn retries<'r>(f: &'r mut NodeUpdate<'_>) -> Option<&'r mut Retries> {
    let unlimited = *f.providers.get(&f.record.spec.provider)?;
    let fresh = || Box::new(Retries { unlimited, ..Retries::default() });
    Some(f.record.retries.get_or_insert_with(fresh))
}

/// Records a failure. `leased` is true if the attempt got a lease, which may have cost money.
pub(crate) fn note_failure(f: &mut NodeUpdate<'_>, class: FailureClass, leased: bool) {
    let (now, started) = (f.now, f.record.stage.has_workload());
    let Some(retries) = retries(f) else { return };
    let reported = core::mem::take(&mut retries.outage_reported) && class == FailureClass::NotFound;
    let free = !started && (!leased || retries.unlimited);
    if (is_outage(class) && free) || (reported && !leased) {
        retries.outages = retries.outages.saturating_add(1);
    }
    if class != FailureClass::Workload {
        retries.losses = retries.losses.saturating_add(1);
    }
    (retries.failed_at, retries.running) = (now, false);
    retries.exit = None;
}

/// Call it before a failure of the program itself is counted. A lost machine is no such failure.
pub(crate) fn note_own_failure(f: &mut NodeUpdate<'_>) {
    let is_final = f.record.job().is_some_and(|job| job.terms.is_failure_final);
    // A program that has not started has had no effect.
    if is_final
        && f.record.stage.has_workload()
        && let Some(retries) = retries(f)
    {
        retries.is_final = true;
    }
}

/// Records an outage that left the outcome of a create request unknown. It counts as one if no
/// lease was made.
pub(crate) fn note_ambiguous(f: &mut NodeUpdate<'_>, class: FailureClass) {
    if is_outage(class)
        && matches!(f.record.stage, NodeStage::LeaseRequested)
        && let Some(retries) = retries(f)
    {
        retries.outage_reported = true;
    }
}

/// Prepares a crash-loop hold. Returns true if the slot has one already: it then gets the new text
/// and keeps its time.
pub(crate) fn renew(f: &mut NodeUpdate<'_>, text: &Redacted) -> bool {
    let now = f.now;
    let Some(retries) = retries(f) else { return false };
    (retries.failed_at, retries.running) = (now, false);
    let hold = f.record.hold.as_deref_mut().filter(|hold| hold.code == HoldCode::CrashLoop);
    hold.map(|hold| hold.text = text.clone()).is_some()
}

/// Passes the retry facts and the crash-loop hold of a slot on to its next attempt.
pub(crate) fn inherit(next: &mut NodeRecord, previous: &NodeRecord) {
    if previous.retries.is_some() {
        next.retries.clone_from(&previous.retries);
        next.hold = previous.crash_loop().cloned().map(Box::new);
        begin_retry(next);
    }
}

/// Lets an attempt proceed under its crash-loop hold, if it has one.
pub(crate) fn begin_retry(record: &mut NodeRecord) {
    if record.crash_loop().is_some()
        && let Some(retries) = &mut record.retries
    {
        retries.running = true;
        retries.is_final = false;
    }
}

/// Ends the crash-loop hold if the node is healthy again.
#[cold]
pub fn end_if_recovered(f: &mut NodeUpdate<'_>) {
    if f.record.has_recovered() {
        end(f);
    }
}

/// Ends the crash-loop hold, if there is one.
pub(crate) fn end(f: &mut NodeUpdate<'_>) {
    if f.record.hold.take_if(|hold| hold.code == HoldCode::CrashLoop).is_some() {
        f.emit(EventKind::Released(HoldCode::CrashLoop));
    }
    if f.record.backoff.failures == 0 {
        f.record.retries = None;
    } else if let Some(retries) = &mut f.record.retries {
        retries.running = false;
    }
}

/// True if a service that has just exited with status 0 ran long enough, and restarting it rents no
/// machine.
pub(crate) fn forgives_clean_exit(f: &NodeUpdate<'_>) -> bool {
    let record = &*f.record;
    let ran = match &record.stage {
        NodeStage::BootstrapRunning { session, .. } | NodeStage::SwactorJoined { session, .. } => {
            f.now.since(session.started_at)
        }
        NodeStage::HandedOff { member, .. } | NodeStage::Dormant { member, .. } => {
            // The start time is no longer stored, so the time it took to join is added.
            let joining = match (&record.policy.probes.startup, record.spec.join) {
                (Some(_), _) => CLEAN_RUN,
                (None, JoinMode::Probe) => Millis::ZERO,
                (None, JoinMode::None | JoinMode::Agent) => record.policy.settle,
            };
            f.now.after(joining).since(member.joined_at)
        }
        NodeStage::New
        | NodeStage::LeaseRequested
        | NodeStage::LeaseCreated { .. }
        | NodeStage::EndpointKnown { .. }
        | NodeStage::Failed { .. }
        | NodeStage::Destroyed { .. } => Millis::ZERO,
    };
    ran >= CLEAN_RUN && f.providers.get(&record.spec.provider) == Some(&true)
}
