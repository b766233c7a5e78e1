//! Carries out a confirmed recovery: resumes, rolls back or closes an open operation.

use checkpoint::{
    model::{event::Subject, operation::OperationWrite},
    store::Commit,
};
use driver_protocol::{
    Edit, RecoveryVerb,
    requester::{Frontend, Requester},
};
use reconciler_core::{
    checkpoint::Direction,
    id::{GroupId, OperationId, PlanHash},
};

use super::{
    rollback::Health,
    table::{OperationContext, Operations, UnreadableOperation},
};

impl Operations {
    /// Reverses the operation of `group` under `plan`. Opens one first if there is none.
    pub(crate) fn begin_rollback(
        &mut self,
        cx: &mut OperationContext<'_>,
        group: &GroupId,
        plan: PlanHash,
        commit: &mut Commit,
    ) {
        if self.get(group).is_none() {
            self.open_operation(cx, group, plan, None, &mut commit.operations);
        }
        let Some(open) = self.get_mut(group) else { return };
        open.direction = Direction::Rollback;
        open.rollback_plan = Some(plan);
        open.restored = None;
        open.health = Health::Unchecked;
        commit.operations.push(OperationWrite::TurnBack { id: open.id, plan });
        self.end_handoff(cx, group, commit.at);
    }

    /// Carries out `edit` if it is a recovery. Returns false otherwise.
    pub fn apply_recovery(
        &mut self,
        cx: &mut OperationContext<'_>,
        edit: &Edit,
        plan: PlanHash,
        source: &Requester,
        commit: &mut Commit,
    ) -> bool {
        let Edit::Recover { operation, verb } = edit else { return false };
        let now = commit.at;

        if let Some(unread) = self.unread(*operation).cloned() {
            self.abort(cx, *operation, &unread, plan, commit);
            return true;
        }
        let Some(group) = self.find(*operation).map(|(group, _)| group.clone()) else {
            return true;
        };
        match verb {
            RecoveryVerb::Resume => self.resume(cx, &group, commit),
            RecoveryVerb::Rollback => self.begin_rollback(cx, &group, plan, commit),
            RecoveryVerb::Release => self.abandon(&group, commit),
        }
        let done = match verb {
            RecoveryVerb::Resume => "was resumed",
            RecoveryVerb::Rollback => "is being rolled back",
            RecoveryVerb::Release => "was closed unfinished",
        };
        let by = if source.face == Frontend::Driver { source.who.as_str() } else { "an operator" };
        let text = format!("operation {operation} {done} by {by} under plan {}", plan.short());
        cx.recorder.record(Subject::Group(group), "operation", &text, now, commit);
        true
    }

    /// Closes every open operation of `group` as it is. Any remaining work is planned again.
    pub(crate) fn abandon(&mut self, group: &GroupId, commit: &mut Commit) {
        self.close(group);
        for id in self.unread_of(group) {
            self.close_unread(id);
        }
        commit.operations.push(OperationWrite::Abandon { group: group.clone() });
        // Edits that were refused because of the operation may now be accepted.
        self.unblocked = true;
    }

    /// Aborts the operations of `group` one by one, so that a new one in the same commit stays
    /// open.
    pub(crate) fn abort_all(&mut self, group: &GroupId, commit: &mut Commit) {
        let unread = self.unread_of(group);
        for id in &unread {
            self.close_unread(*id);
        }
        let open = self.close(group).map(|open| open.id);
        let all = unread.into_iter().chain(open);
        commit.operations.extend(all.map(|id| OperationWrite::Break { id }));
    }

    /// Closes an unreadable operation as it is.
    fn abort(
        &mut self,
        cx: &mut OperationContext<'_>,
        id: OperationId,
        unread: &UnreadableOperation,
        plan: PlanHash,
        commit: &mut Commit,
    ) {
        self.close_unread(id);
        commit.operations.push(OperationWrite::Break { id });
        self.unblocked = true;
        let text = format!(
            "operation {id} was closed unfinished by an operator under plan {}; it could not be \
             read: {}",
            plan.short(),
            unread.why
        );
        let subject = unread.group().map_or(Subject::Run, Subject::Group);
        cx.recorder.record(subject, "operation", &text, commit.at, commit);
    }
}
