//! The checks before an operation that was handed over is rolled back.

use alloc::{
    format,
    string::{String, ToString},
};

use crate::{
    hold::HoldCode,
    observed::{GroupState, NodeRecord, Rollout},
};

/// Why a driver will not roll a group's operation back automatically.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ManualRecoveryReason {
    /// The hold under which the group waits for an operator.
    pub code: HoldCode,
    /// An explanation for the user.
    pub text: String,
}

/// The attempts whose state is uncertain, and which must be inspected before a rollback.
pub fn doubtful(group: Option<&GroupState>) -> impl Iterator<Item = &NodeRecord> {
    let is_doubtful = |one: &&NodeRecord| {
        one.ambiguity.is_some()
            || one.hold.is_some()
            || one.missing_since.or(one.suspect_since).is_some()
    };
    let records = group.into_iter().flat_map(GroupState::records);
    records.flat_map(|record| record.attempts()).filter(is_doubtful)
}

/// Why the group needs manual recovery, if it does.
///
/// The reasons are another hold on the group, a slot whose owner or history is uncertain, or a
/// completed hook.
pub fn manual_recovery_reason(
    group: Option<&GroupState>,
    rollout: Option<&Rollout>,
) -> Option<ManualRecoveryReason> {
    let hold = group.and_then(GroupState::hold);
    if let Some(hold) = hold.filter(|hold| hold.code != HoldCode::HandedOver) {
        return Some(ManualRecoveryReason { code: hold.code, text: hold.text.to_string() });
    }
    let in_doubt = doubtful(group).find_map(|one| {
        let hold = one.hold.as_ref().filter(|hold| hold.code.is_doubt())?;
        Some(format!("{} is on hold ({})", one.slot, hold.code.as_str()))
    });
    if let Some(text) = in_doubt {
        return Some(ManualRecoveryReason { code: HoldCode::HandedOver, text });
    }
    let hooked = rollout.and_then(|rollout| rollout.hooked.as_ref())?;
    let text = format!(
        "the {} hook of {} completed, and its effects cannot be rolled back",
        hooked.point.as_str(),
        hooked.slot
    );
    Some(ManualRecoveryReason { code: HoldCode::IrreversibleHook, text })
}
