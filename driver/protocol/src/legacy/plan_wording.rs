//! Recognises the wording of plans that earlier releases saved, so that they can still be applied.
//!
//! `apply --plan` refuses a plan whose descriptions were edited. The texts here must not change.

use reconciler_core::{desired::UpdateMode, plan::Impact, time::Millis};

use crate::{ChangeKind, ChangeView, Plan, PlanGroupView, plan::config_change::ConfigChange};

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

/// Replaces the texts of `saved` that are in an earlier wording with those of `current`.
pub(crate) fn update(saved: &mut Plan, current: &Plan) {
    for (saved, current) in saved.groups.iter_mut().zip(&current.groups) {
        saved.update_wording(current);
    }
    for (saved, current) in saved.config_changes.iter_mut().zip(&current.config_changes) {
        update_durations(saved, current);
    }
    for (saved, current) in saved.resources.iter_mut().zip(&current.resources) {
        for (saved, current) in saved.config_changes.iter_mut().zip(&current.config_changes) {
            update_durations(saved, current);
        }
    }
    // Plans that release 0.1 saved have none of the newer fields, and no resources.
    let has_newer_fields = !saved.config_changes.is_empty()
        || !saved.resources.is_empty()
        || !saved.notes.is_empty()
        || saved.cost.is_some()
        || saved.outside_window.is_some()
        || saved.deletes_history;
    if !has_newer_fields && current.resources.is_empty() {
        saved.config_changes.clone_from(&current.config_changes);
        saved.notes.clone_from(&current.notes);
        saved.outside_window.clone_from(&current.outside_window);
        (saved.cost, saved.deletes_history) = (current.cost, current.deletes_history);
    }
}

/// Release 0c5449bb wrote some durations in one unit, such as `"1800000ms"` for `"30m"`.
fn update_durations(saved: &mut ConfigChange, current: &ConfigChange) {
    let reworded = |value: &str| {
        let number = value.strip_prefix('"')?.strip_suffix("s\"")?;
        let millis = match number.strip_suffix('m') {
            Some(millis) => millis.parse().ok()?,
            None => number.parse::<u64>().ok()?.checked_mul(1_000)?,
        };
        Some(format!("\"{}\"", Millis::new(millis)))
    };
    for (saved, current) in [(&mut saved.old, &current.old), (&mut saved.new, &current.new)] {
        if current.is_some() && saved.as_deref().and_then(reworded) == *current {
            saved.clone_from(current);
        }
    }
}

impl PlanGroupView {
    /// Replaces texts in the wording of release 0.1 with those of `current`.
    fn update_wording(&mut self, current: &Self) {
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
    // Release 0c5449bb also said this of a new image under the same tag.
    REASONS.contains(&reason)
        || (change.kind == ChangeKind::Replace && reason == "configuration changed")
}

/// True if this or an earlier release writes `text` for `impact`.
pub(crate) fn is_summary(text: &str, impact: &Impact) -> bool {
    text.replace(" (causes downtime)", "") == impact.summary() || text == summary(impact)
}

/// The summary that release 0.1 wrote for `impact`.
fn summary(impact: &Impact) -> String {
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
