//! Recognises the wording of plans that release 0.1 saved, so that they can still be applied.
//!
//! `apply --plan` refuses a plan whose descriptions were edited. The texts here must not change.

use reconciler_core::{desired::UpdateMode, plan::Impact};

use super::model::{ChangeKind, ChangeView, PlanGroupView};

/// The reasons that release 0.1 gave for a change.
const REASONS: [&str; 23] = [
    "it owns nothing: only its record goes",
    "its group is no longer declared",
    "its group wants no nodes",
    "its index is beyond the count",
    "another revision is wanted, which ends the pause",
    "wanted, and not there",
    "it is adopted, and switched off",
    "it is there already, and is adopted",
    "what a node of its group is has changed",
    "it stays, and the candidate beside it is ended",
    "it comes back as it was: the update of its group moves nothing now",
    "it starts as it was: the update of its group moves nothing now",
    "it begins anew as it was: the update of its group moves nothing now",
    "it is being deleted, and wanted again",
    "it ended as a job, and is to serve now",
    "it is switched off",
    "its job is to run again",
    "it is to begin anew",
    "its stop has begun, and it starts again after that",
    "its job runs, and is not completed yet",
    "it rests, and is switched on",
    "it is not there any more",
    "it is not ready yet",
];

impl PlanGroupView {
    /// Replaces texts in the wording of release 0.1 with those of `current`.
    pub(super) fn update_wording(&mut self, current: &Self) {
        if let (Some(Ok(_)), Some(saved), Some(current)) =
            (self.stored_impact(), &mut self.impact, &current.impact)
        {
            saved.summary.clone_from(&current.summary);
        }
        for (saved, current) in self.changes.iter_mut().zip(&current.changes) {
            if is_reason(saved) {
                saved.why.clone_from(&current.why);
            }
        }
    }
}

/// True if release 0.1 could have given the reason of `change`.
fn is_reason(change: &ChangeView) -> bool {
    // These reasons quote arbitrary messages, and the plan does nothing to such a node.
    if matches!(change.kind, ChangeKind::Waits | ChangeKind::Held) {
        return true;
    }
    let reason = change.why.split_once("; surge: ").map_or(change.why.as_str(), |(why, _)| why);
    REASONS.contains(&reason)
}

/// The summary that release 0.1 wrote for `impact`.
pub(super) fn summary(impact: &Impact) -> String {
    let Impact { replaced, minimum_available, desired, peak, .. } = impact;
    let how = match impact.mode {
        UpdateMode::Rolling | UpdateMode::Recreate if *replaced == 1 => "node",
        UpdateMode::Rolling => "a few at a time",
        UpdateMode::Recreate => "all at once",
    };
    let downtime = if impact.downtime { ", none for a time" } else { "" };
    format!(
        "replaces {replaced} {how}: at least {minimum_available} of {desired} serve{downtime}, \
         at most {peak} exist at once"
    )
}
