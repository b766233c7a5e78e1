//! Carries out a confirmed recovery: resumes, rolls back or closes an open operation.

use checkpoint::{
    model::{event::Subject, operation::OperationWrite},
    store::Commit,
};
use reconciler_core::{
    checkpoint::Direction,
    id::{GroupId, OperationId, PlanHash},
};

use super::{
    context::OperationContext,
    rollback::Health,
    table::{Operations, Unread},
};
use crate::view::{
    Edit, RecoveryVerb,
    requester::{Frontend, Requester},
};

impl Operations {
    /// Turns the operation of `group` back under `plan`; one is opened where none is.
    pub(crate) fn turn_back(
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
        self.end_handover(cx, group, commit.at);
    }

    /// Does to the operations what a confirmed recovery says; true if `edit` is one.
    pub(crate) fn take_recovery(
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
            self.break_off(cx, *operation, &unread, plan, commit);
            return true;
        }
        let Some(group) = self.find(*operation).map(|(group, _)| group.clone()) else {
            return true;
        };
        match verb {
            RecoveryVerb::Resume => self.go_on(cx, &group, commit),
            RecoveryVerb::Rollback => self.turn_back(cx, &group, plan, commit),
            RecoveryVerb::Release => self.abandon(&group, commit),
        }
        let done = match verb {
            RecoveryVerb::Resume => "is gone on with",
            RecoveryVerb::Rollback => "is taken back",
            RecoveryVerb::Release => "is closed where it stands",
        };
        let by = if source.face == Frontend::Driver { source.who.as_str() } else { "an operator" };
        let text = format!("operation {operation} {done}, by {by} under plan {}", plan.short());
        cx.recorder.tell(Subject::Group(group), "operation", &text, now, commit);
        true
    }

    /// Closes whatever is open of a group where it stands; what is missing is planned anew.
    pub(crate) fn abandon(&mut self, group: &GroupId, commit: &mut Commit) {
        self.close(group);
        for id in self.unread_of(group) {
            self.close_unread(id);
        }
        commit.operations.push(OperationWrite::Abandon { group: group.clone() });
        // What was declared meanwhile may be declared now.
        self.taken_back = true;
    }

    /// Breaks off each operation of a group for itself, so that one that is opened beside it stays.
    pub(crate) fn break_all_off(&mut self, group: &GroupId, commit: &mut Commit) {
        let unread = self.unread_of(group);
        for id in &unread {
            self.close_unread(*id);
        }
        let open = self.close(group).map(|open| open.id);
        let all = unread.into_iter().chain(open);
        commit.operations.extend(all.map(|id| OperationWrite::Break { id }));
    }

    /// Closes an operation that nobody can read where it stands.
    fn break_off(
        &mut self,
        cx: &mut OperationContext<'_>,
        id: OperationId,
        unread: &Unread,
        plan: PlanHash,
        commit: &mut Commit,
    ) {
        self.close_unread(id);
        commit.operations.push(OperationWrite::Break { id });
        self.taken_back = true;
        let text = format!(
            "operation {id} is closed where it stands, by an operator under plan {}; it could not be read: {}",
            plan.short(),
            unread.why
        );
        let subject = unread.group().map_or(Subject::Run, Subject::Group);
        cx.recorder.tell(subject, "operation", &text, commit.at, commit);
    }
}
