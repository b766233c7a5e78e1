//! Schedules hooks. Each hook is a step of its own and runs once per session.
//!
//! Before a start, any outstanding post-stop hook runs, then pre-start. Post-start runs before the
//! node waits to join. Pre-stop runs while the workload is still running. A workload that failed or
//! exited by itself is cleaned up rather than stopped, so no stop hook runs for it.

use alloc::boxed::Box;

use super::decision::Decision;
use crate::{
    desired::{Hook, HookPoint},
    effect::HookRun,
    hold::{Hold, HoldCode},
    id::Uuid,
    observed::{DeleteReason, NodeRecord},
};

/// The hook at `point`, if it is declared and has yet to run in the current stage.
pub(crate) fn due(record: &NodeRecord, point: HookPoint, run: Uuid) -> Option<Decision> {
    declared(record, record.policy.hooks.at(point)?, point, run)
}

#[cold]
fn declared(record: &NodeRecord, hook: &Hook, point: HookPoint, run: Uuid) -> Option<Decision> {
    let mark = record.hook_mark(point).filter(|mark| record.hooks.awaits(*mark))?;
    let lease = record.stage.lease()?;
    Some(Decision::Hook(Box::new(HookRun {
        point,
        session: mark.session,
        hook: hook.clone(),
        request: record.request(run),
        lease: lease.clone(),
        endpoint: record.stage.endpoint().cloned().unwrap_or_default(),
    })))
}

/// The next hook that must run before a start.
pub(crate) fn before_start(record: &NodeRecord, run: Uuid) -> Option<Decision> {
    due(record, HookPoint::PostStop, run).or_else(|| due(record, HookPoint::PreStart, run))
}

/// The hold of a hook with an unknown outcome, if it blocks the node. Cleanup ignores start hooks,
/// and permanent removal ignores all hooks.
pub(crate) fn unknown_outcome_hold(record: &NodeRecord) -> Option<&Hold> {
    let hold = record.hold.as_ref().filter(|hold| hold.code == HoldCode::HookUnknown)?;
    let Some(deletion) = &record.deletion else { return Some(hold) };
    let stops = record.hooks.doubt.is_some_and(|mark| !mark.point.is_of_start());
    (stops && deletion.reason != DeleteReason::Undesired).then_some(hold)
}
