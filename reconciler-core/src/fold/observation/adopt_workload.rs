//! Folding a workload that runs on a lease whose record has no session, as after a journal was lost or put back (R196).
//!
//! A listing may lag behind a stop, so its word counts only for a lease that the record did not have. For any other it
//! takes a look by id, between whose question and answer no session began or ended.

use crate::{
    desired::HookPoint,
    effect::{CommandKind, WorkloadState},
    fold::{EventKind, node_update::Folding, stages},
    observed::{HookMark, ProviderMetadata},
};

/// What runs on a lease that was just found was started under another journal, whose hooks are not repeated blind.
pub(crate) fn came_with_lease(f: &mut Folding<'_>, workload: WorkloadState) {
    if let (Some(_), WorkloadState::Running { workload }) = (f.record.idle_before(), workload) {
        adopt(f, workload, HookPoint::PostStart);
    }
}

/// `workload` is that of the next session, which is done with its hooks up to `point`. A session needs an endpoint:
/// without one it is opened by a later look, or by the start, which finds what runs.
pub(crate) fn adopt(f: &mut Folding<'_>, workload: ProviderMetadata, point: HookPoint) {
    f.record.hooks.pass(HookMark { session: f.record.next_session, point });
    if f.record.stage.endpoint().is_some() {
        f.record.retry = None;
        f.tell(EventKind::Adopted(CommandKind::StartBootstrap.into()));
        stages::started(f, workload);
    }
}
