//! The plan of an edited count, in the one line of the footer.

use driver_protocol::{ChangeKind, Plan};
use tui_kit::style::palette::Role;
use tui_model::model::{Model, popup::PlanStage};

use super::paint::Line;

/// More nodes than this are counted instead of named.
const NAMED_MAX: usize = 2;

/// The line, and what Enter does with it. That is empty while Enter does nothing.
pub(super) fn summary(model: &Model) -> (Line, &'static str) {
    let arrow = model.glyphs().arrow;
    let counts = model.draft.iter().map(|(group, want)| {
        let live = model.live_group(group).map_or(0, |view| view.want);
        format!("{group} {live} {arrow} {want}")
    });
    let counts = counts.collect::<Vec<_>>().join(", ");

    let (role, text, enter) = match model.draft_plan() {
        Some(PlanStage::Unknown { why, .. }) => {
            (Role::Bad, format!("outcome unknown: {why}"), "plans again")
        }
        _ if !model.is_connected() => (Role::Bad, "not connected".to_owned(), ""),
        None | Some(PlanStage::Requested { .. }) => (Role::Faint, "planning".to_owned(), ""),
        Some(PlanStage::Waiting { .. }) => (Role::Busy, "applying".to_owned(), ""),
        Some(PlanStage::Refused(refusal)) => (Role::Bad, refusal.message.clone(), "plans again"),
        Some(PlanStage::Prompt(prompt)) if model.is_stale(prompt) => {
            (Role::Bad, "the run has changed".to_owned(), "plans again")
        }
        Some(PlanStage::Prompt(prompt)) => {
            let enter = if model.fits_footer(prompt) { "applies" } else { "continues" };
            (Role::Strong, with_price_and_notes(&prompt.plan), enter)
        }
    };
    (Line::of(Role::Draft, format!(" {counts}: ")).and(role, text), enter)
}

/// The end of the line may be cut off, so money comes first.
fn with_price_and_notes(plan: &Plan) -> String {
    let mut parts = Vec::new();
    if let Some(cost) = plan.cost.filter(|cost| cost.per_hour_after > cost.per_hour) {
        parts.push(format!("up to {}/h", cost.per_hour_after));
    }
    parts.push(actions(plan));

    let edited = plan.groups.iter().filter(|group| group.from != group.to);
    parts.extend(edited.flat_map(|group| plan.notes_of(&group.group)).cloned());
    parts.join("; ")
}

/// The changes to nodes, as in `stops web-4`, with the disruptions first. Repairs are left out,
/// because the driver makes them in any case.
pub(super) fn actions(plan: &Plan) -> String {
    let mut parts = Vec::new();
    let verbs: [(&str, &[ChangeKind]); 4] = [
        ("stops", &[ChangeKind::Destroy, ChangeKind::Stop]),
        ("replaces", &[ChangeKind::Replace]),
        ("restarts", &[ChangeKind::Restart]),
        ("starts", &[ChangeKind::Create, ChangeKind::Start]),
    ];
    for (verb, kinds) in verbs {
        let changes = plan.groups.iter().flat_map(|group| &group.changes);
        let changes: Vec<_> = changes.filter(|change| kinds.contains(&change.kind)).collect();
        if changes.len() > NAMED_MAX {
            parts.push(format!("{verb} {} nodes", changes.len()));
        } else if !changes.is_empty() {
            let names: Vec<_> = changes.iter().map(|change| change.slot.to_string()).collect();
            parts.push(format!("{verb} {}", names.join(", ")));
        }
    }

    if parts.is_empty() { "stops no node".to_owned() } else { parts.join("; ") }
}
