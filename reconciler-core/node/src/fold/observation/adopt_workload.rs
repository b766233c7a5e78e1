//! Adopts a workload that runs on a lease whose record has no session, for example after the
//! journal was lost or restored.
//!
//! A listing may lag behind a stop, so it is trusted only for a lease that the record did not have.
//! Any other lease needs an inspection by id during which no session started or ended.

use crate::{
    desired::HookPoint,
    effect::{CommandKind, WorkloadState},
    fold::{node_update::NodeUpdate, stages},
    record::{EventKind, HookMark, ProviderMetadata},
};

/// Adopts the workload on a newly found lease. It was started under another journal, so its start
/// hooks are not repeated.
pub(crate) fn adopt_with_lease(f: &mut NodeUpdate<'_>, workload: WorkloadState) {
    if let (Some(_), WorkloadState::Running { workload }) = (f.record.idle_before(), workload) {
        adopt(f, workload, HookPoint::PostStart);
    }
}

/// Adopts `workload` as the next session, with its hooks done up to `point`. A session needs an
/// endpoint. Without one, a later inspection or the next start adopts the workload.
pub(crate) fn adopt(f: &mut NodeUpdate<'_>, workload: ProviderMetadata, point: HookPoint) {
    f.record.hooks.pass(HookMark { session: f.record.next_session, point });
    if f.record.stage.endpoint().is_some() {
        f.record.retry = None;
        f.emit(EventKind::Adopted(CommandKind::StartBootstrap.into()));
        stages::started(f, workload);
    }
}
