//! Holds a slot at once if its rented machine was not at fault, since another would fail too.

use crate::{
    effect::FailureClass,
    fold::{failure::classify, node_update::NodeUpdate},
    hold::HoldCode,
    record::{FailureFacts, NodeRecord, ProviderMetadata, Remains},
    redact::Redacted,
    time::Millis,
};
use alloc::format;

/// How long the machine is kept for a person to look at, unless the group sets `release_after`.
const KEPT_FOR: Millis = Millis::from_secs(600);

/// True if a step that sets the node up has failed because of what the user gave it.
pub(crate) fn may_be_one(record: &NodeRecord, class: FailureClass) -> bool {
    let is_users = matches!(class, FailureClass::Workload | FailureClass::Invalid);
    is_users && record.has_machine() && record.is_live()
}

/// Fails the attempt after such a step. `is_usable` is true if commands can run on the machine.
pub(crate) fn fail(
    f: &mut NodeUpdate<'_>,
    failure: FailureFacts,
    remains: Remains,
    is_usable: bool,
) {
    // This is not the first try of the revision, so the cause may pass.
    let has_worked = f.record.served || f.record.backoff.failures > 0;
    if !may_be_one(f.record, failure.class) || has_worked {
        return classify::fail_own(f, failure, remains);
    }
    crate::fold::trial::note_crash(f, &crate::effect::ExitStatus::Unknown, failure.message.clone());
    let mut text = failure.message.clone();
    if is_usable {
        let job = f.record.job_mut();
        let time = job.terms.release_after.unwrap_or(KEPT_FOR);
        job.kept_until = Some(f.now.after(time));
        let slot = &f.record.slot;
        let note = format!("its machine stays rented for {time}, for `levelhead exec {slot}`");
        text = Redacted::new(&format!("{text} ({note})"));
    }
    classify::fail_for_good(f, failure, remains);
    classify::hold(f, HoldCode::Refused, &text);
}

/// Keeps the machine of a job that has no attempt left, for as long as `release_after` says.
pub(super) fn keep_after_last_crash(f: &mut NodeUpdate<'_>) {
    let Some(time) = f.record.job().and_then(|job| job.terms.release_after) else { return };
    let is_usable = f.record.has_machine() && !f.record.lease_has(ProviderMetadata::LOST);
    if is_usable && f.record.is_live() && f.record.crash_loop().is_some() {
        f.record.job_mut().kept_until = Some(f.now.after(time));
    }
}
