//! Rules for attempts on an unreachable site.
//!
//! Such an attempt is unknown, not gone: it takes no step and gets no hold. It is left behind, and
//! its slot goes on without it, only if that cannot duplicate a node or if the user allowed it.
//! `Transition::TimeOut` is the transition that leaves it behind.

use super::{
    decision::{Decision, GroupContext, wait},
    rules::unresolved,
};
use crate::{
    desired::{RunNodeGroupSpec, SiteMark},
    effect::{ActionKind, CommandKind},
    fold::Transition,
    observed::{DeleteReason, NodeRecord},
    placement::{Request, has_data},
    reconcile::{
        explain::reason::Rule,
        wait::{HostNeed, HostWait, Wait},
    },
    time::Timestamp,
};

const LEAVE_BEHIND: Decision = Decision::Move(Transition::TimeOut);

fn awaits(record: &NodeRecord, because: HostNeed, until: Option<Timestamp>) -> Decision {
    let host = record.spec.site().unwrap_or_default().into();
    let since = record.outage().map_or(record.since, |outage| outage.since);
    wait(Wait::Host(HostWait { host, since, because }), until)
}

fn mark_of(record: &NodeRecord, group: &GroupContext<'_>) -> Option<SiteMark> {
    group.shape.placement().mark(&record.spec.location()?)
}

/// Decides a slot's current attempt, if its site is unreachable.
#[inline]
pub(super) fn present(
    record: &NodeRecord,
    wanted: Option<&RunNodeGroupSpec>,
    group: &GroupContext<'_>,
    now: Timestamp,
) -> Option<Decision> {
    let since = record.outage()?.since;
    if record.pending.is_some() {
        return unresolved(record, now);
    }
    let Some(wanted) = wanted else {
        let begin = Decision::Move(Transition::BeginDelete(DeleteReason::Undesired));
        return Some(if record.deletion.is_some() { LEAVE_BEHIND } else { begin });
    };
    // A completed job needs nothing from its site, and placement handles an attempt without a lease.
    if record.is_completed() || !record.may_own() {
        return None;
    }
    let (mark, provider) = (mark_of(record, group), &record.spec.provider);
    if has_data(group.shape, record) && mark != Some(SiteMark::Abandoned) {
        return Some(awaits(record, HostNeed::Data, None));
    }
    let is_idle = !record.may_run()
        && !matches!(record.under_way(), Some(ActionKind::Hook(_)))
        && !wanted.power.is_off(record.slot.index);
    let due = if is_idle || mark.is_some_and(|mark| mark != SiteMark::Cordoned) {
        Some(since)
    } else {
        group.shape.run_settings().replace_after.get(provider).map(|after| since.after(*after))
    };
    // An outage that only the journal knows of may be long over.
    let is_certain = group.hold.is_none() && group.observed.knows_sites_of(provider);
    Some(match due.filter(|_| is_certain) {
        None => awaits(record, HostNeed::MayRun, None),
        Some(due) if due > now => awaits(record, HostNeed::ReplaceAfter, Some(due)),
        Some(_) if fits_elsewhere(record, wanted, group) => LEAVE_BEHIND,
        Some(_) => awaits(record, HostNeed::NoOtherHost, None),
    })
}

/// Reserves a location for a successor. Without one the node is kept, which matters most when the
/// driver itself is cut off from all hosts.
fn fits_elsewhere(
    record: &NodeRecord,
    wanted: &RunNodeGroupSpec,
    group: &GroupContext<'_>,
) -> bool {
    let (slot, spec, revision) = (&record.slot, &wanted.spec, wanted.revision);
    let request = Request { slot, spec, revision, follows: None };
    !group.shape.placement().places(&group.name, spec)
        || group.placer.is_some_and(|placer| placer.place(request).is_ok())
}

/// Leaves a surge attempt behind at once. The slot has another one, and the update must go on.
pub(crate) fn second(record: &NodeRecord, now: Timestamp) -> Option<Decision> {
    record.outage()?;
    if record.pending.is_some() { unresolved(record, now) } else { Some(LEAVE_BEHIND) }
}

/// Keeps the record of a destroyed attempt for the attempts that were left behind. A slot with data
/// gets no new attempt before they are gone, since its data has one writer at a time.
pub(super) fn awaits_old_copy(
    record: &NodeRecord,
    is_wanted: bool,
    group: &GroupContext<'_>,
) -> Option<Decision> {
    let blocks = |old: &&NodeRecord| {
        let is_abandoned = || mark_of(old, group) == Some(SiteMark::Abandoned);
        !is_wanted || (old.spec.site().is_some() && has_data(group.shape, old) && !is_abandoned())
    };
    let second = record.second.as_deref().map(|second| &second.record);
    if let Some(old) = second.filter(|old| !old.is_live()).filter(blocks) {
        return Some(wait(Rule::AwaitSecondGone(old.attempt.ordinal), None));
    }
    let old = record.left_behind().iter().find(blocks)?;
    Some(match old.outage() {
        Some(_) => awaits(old, HostNeed::OldCopy, None),
        // The next listing settles it.
        None => wait(Rule::EffectPending(CommandKind::CreateLease.into()), None),
    })
}
