//! The model's rules for attempts on unreachable hosts.

use reconciler_core::{
    desired::{HookPoint, RunNodeGroupSpec, SiteMark},
    effect::{ActionKind, CommandKind},
    observed::{DeleteReason, NodeRecord},
    reconcile::{HostNeed, Rule},
    time::Timestamp,
};

use super::{
    group::{GroupView, is_off, second},
    node::{
        Answer, Cause, act, awaits, has_ended_well, is_deleting, is_destroyed, is_live,
        is_under_way, may_own, may_run, open, wait,
    },
};

/// The rule that gives an attempt up without its host.
const LEAVE_BEHIND: Rule = Rule::TimeOut;

fn awaits_host(record: &NodeRecord, need: HostNeed, until: Option<Timestamp>) -> Option<Answer> {
    let cause = Cause::Host(need, record.spec.site()?.to_owned(), record.outage()?.since);
    Some(awaits(cause, until))
}

impl GroupView<'_> {
    /// An unreachable node is kept, unless a second copy is impossible or the user has allowed one.
    pub(super) fn unreachable(
        &self,
        record: &NodeRecord,
        wanted: Option<&RunNodeGroupSpec>,
    ) -> Option<Answer> {
        let since = record.outage()?.since;
        if record.pending.is_some() {
            return open(record, self.now);
        }
        let Some(wanted) = wanted else {
            let begin = Rule::BeginDelete(DeleteReason::Undesired);
            return Some(act(if is_deleting(record) { LEAVE_BEHIND } else { begin }));
        };
        if (has_ended_well(record) && !is_deleting(record)) || !may_own(record) {
            return None;
        }
        if self.keeps_data(record) {
            return awaits_host(record, HostNeed::Data, None);
        }
        let (provider, mark) = (&record.spec.provider, self.hosts.mark(&record.spec.location()?));
        let is_drained = matches!(mark, Some(SiteMark::Draining | SiteMark::Abandoned));
        let runs_hook = HookPoint::ALL.iter().any(|it| is_under_way(record, ActionKind::Hook(*it)));
        let has_not_started = !may_run(record) && !runs_hook && !is_off(wanted, record.slot.index);
        let limit = self.shape.run_settings().replace_after.get(provider);
        let due = if is_drained || has_not_started {
            Some(since)
        } else {
            limit.map(|it| since.after(*it))
        };
        // A new driver first asks the hosts itself, and a held group replaces nothing.
        let Some(due) =
            due.filter(|_| self.state.knows_sites_of(provider) && self.holds().is_none())
        else {
            return awaits_host(record, HostNeed::MayRun, None);
        };
        if self.now < due {
            return awaits_host(record, HostNeed::ReplaceAfter, Some(due));
        }
        match self.hosts.place(&record.slot, &wanted.spec.provider, None) {
            Some(_) => Some(act(LEAVE_BEHIND)),
            None => awaits_host(record, HostNeed::NoOtherHost, None),
        }
    }

    /// An unreachable surge attempt is given up as soon as no effect is in flight.
    pub(super) fn unreachable_beside(&self, record: &NodeRecord) -> Option<Answer> {
        record.outage()?;
        if record.pending.is_some() { open(record, self.now) } else { Some(act(LEAVE_BEHIND)) }
    }

    /// A destroyed attempt waits for the slot's earlier ones if its record would be removed, or if
    /// they may still write to the slot's data.
    pub(super) fn old_copy(&self, record: &NodeRecord, is_wanted: bool) -> Option<Answer> {
        let blocks =
            |old: &&NodeRecord| is_destroyed(record) && (!is_wanted || self.keeps_data(old));
        if let Some(old) = second(record).filter(|old| !is_live(old)).filter(blocks) {
            return Some(wait(Rule::AwaitSecondGone(old.attempt.ordinal), None));
        }
        let old = record.left_behind().iter().find(blocks)?;
        let listing = || wait(Rule::EffectPending(CommandKind::CreateLease.into()), None);
        Some(awaits_host(old, HostNeed::OldCopy, None).unwrap_or_else(listing))
    }

    fn keeps_data(&self, record: &NodeRecord) -> bool {
        self.hosts.has_data(record) && !self.hosts.is_abandoned(record)
    }
}
