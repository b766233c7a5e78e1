//! Folding a workload that runs on a lease whose record has no session, as after a journal was lost or put back (R196).
//!
//! A listing may lag behind a stop, so its word counts only for a lease that the record did not have. For any other it
//! takes a look by id, between whose question and answer no session began or ended.

use super::{NoteKind, Verdict, folding::Folding, look::fold_look, stages};
use crate::{
    desired::HookPoint,
    effect::{CommandKind, Look, WorkloadState},
    id::SessionId,
    observed::{Handle, HookMark},
    redact::Redacted,
    time::Millis,
};

/// Folds a look; `idle` is the session that the record was idle before when the look was asked for.
pub(super) fn looked(
    f: &mut Folding<'_>,
    look: Look,
    visibility: Millis,
    idle: Option<SessionId>,
) -> Verdict {
    let (Some(_), Look::Present { lease, workload, .. }) = (idle, &look) else {
        return fold_look(f, look, visibility);
    };
    if idle != f.record.idle_before() {
        // That nothing ran before a start is not the end of what was started.
        let why = Redacted::new("the node went on meanwhile");
        return fold_look(f, Look::Unknown { why }, visibility);
    }
    let own = f.record.stage.lease().is_some_and(|known| known.id == lease.id);
    let workload = workload.clone();
    let verdict = fold_look(f, look, visibility);
    let (true, WorkloadState::Running { workload }) = (own, workload) else { return verdict };
    // It may be of a start of this journal that took effect late, and then the post-start hook is still owed.
    adopt(f, workload, HookPoint::PreStart);
    Verdict::Applied
}

/// What runs on a lease that was just found was started under another journal, whose hooks are not repeated blind.
pub(super) fn came_with_lease(f: &mut Folding<'_>, workload: WorkloadState) {
    if let (Some(_), WorkloadState::Running { workload }) = (f.record.idle_before(), workload) {
        adopt(f, workload, HookPoint::PostStart);
    }
}

/// `workload` is that of the next session, which is done with its hooks up to `point`. A session needs an endpoint:
/// without one it is opened by a later look, or by the start, which finds what runs.
fn adopt(f: &mut Folding<'_>, workload: Handle, point: HookPoint) {
    f.record.hooks.pass(HookMark { session: f.record.next_session, point });
    if f.record.stage.endpoint().is_some() {
        f.record.retry = None;
        f.tell(NoteKind::Adopted(CommandKind::StartBootstrap.into()));
        stages::started(f, workload);
    }
}
