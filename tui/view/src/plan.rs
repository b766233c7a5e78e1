//! The plan popup: the changes, the hash, and the confirmation required.

use driver_protocol::{ChangeKind, ChangeView, Edit, Plan, PlanGroupView, ResourceChangeView};
use reconciler_core::plan::ResourceChangeKind;
use tui_kit::style::{ansi::Styled, palette::Role, text};
use tui_model::model::{
    Model, action,
    confirm::{Confirmation, Prompt},
    external::is_deploy,
};

use super::{
    draft,
    outcome::wrapped,
    paint::{Line, Theme},
    popup::{Content, keys},
};

/// The maximum number of changes listed. The rest are only counted.
const CHANGES_MAX: usize = 1_000;

pub(super) fn content(model: &Model, prompt: &Prompt, width: usize) -> Content {
    let theme = Theme::of(model);
    let plan = &prompt.plan;
    let mut body = summary(plan, width);
    let cost = plan.cost.map(|cost| text::wrap(&cost.to_string(), width)).unwrap_or_default();
    body.extend(cost.into_iter().map(|line| Line::of(Role::Strong, line)));
    if model.is_unsupervised() && prompt.confirmation != Confirmation::Nothing {
        let note = text::wrap("This console then supervises the run until you quit.", width);
        body.extend(note.into_iter().map(|line| Line::of(Role::Plain, line)));
    }
    body.extend(guardrails(theme, plan, width));
    body.extend(maintenance(theme, prompt, width));
    let history = plan.history_note().into_iter().flat_map(|note| text::wrap(note, width));
    body.extend(history.map(|line| Line::of(Role::Strong, line)));
    let unchecked = plan.unchecked_notes().flat_map(|note| text::wrap(&note, width));
    body.extend(unchecked.map(|line| Line::of(Role::Strong, line)));
    body.extend(plan.resources.iter().flat_map(|it| resource(theme, it, width)));
    if is_deploy(prompt.edit()) {
        let remarks =
            model.deploy_remarks.iter().flat_map(|remark| text::wrap(&theme.clean(remark), width));
        body.extend(remarks.map(|line| Line::of(Role::Draft, line)));
    } else if matches!(prompt.edit(), Edit::File { .. }) {
        body.extend(file_diff(model, width));
    }
    let mut room = CHANGES_MAX;
    body.extend(changed_keys(theme, &plan.changed_keys(None), width));
    for group in &plan.groups {
        let keys = plan.changed_keys(Some(&group.group));
        if group.from == group.to && group.changes.is_empty() && keys.is_empty() {
            continue;
        }
        body.push(Line::default());
        body.push(heading(group));
        body.extend(changed_keys(theme, &keys, width));
        let impact = group.impact.iter().map(|impact| impact.summary.clone());
        for note in impact.chain(plan.notes_of(&group.group).iter().cloned()) {
            let lines = text::wrap(&theme.clean(&note), width.saturating_sub(2));
            body.extend(lines.into_iter().map(|it| Line::of(Role::Plain, format!("  {it}"))));
        }
        body.extend(group.changes.iter().take(room).map(|it| change(theme, it, width)));
        if let Some(more) = group.changes.len().checked_sub(room).filter(|more| *more > 0) {
            body.push(Line::of(Role::Strong, format!("  and {more} more")));
        }
        room = room.saturating_sub(group.changes.len());
    }
    body.push(Line::default());
    body.extend(wrapped(theme, Role::Faint, &format!("plan {}", plan.hash), width));
    Content { title: title(model, prompt), body, foot: foot(model, prompt, width) }
}

/// Says that no maintenance window allows the plan, and whether that is overridden.
fn maintenance(theme: Theme, prompt: &Prompt, width: usize) -> Vec<Line> {
    let Some(outside) = prompt.plan.outside_window.as_ref() else { return Vec::new() };
    let next = match &prompt.override_reason {
        Some(reason) => format!("Overridden: {reason}"),
        None => "To override, end a command with --override-maintenance REASON, as in \
                 :plan --override-maintenance urgent fix"
            .to_owned(),
    };
    let lines = text::wrap(&theme.clean(&format!("{}. {next}", outside.summary)), width);
    lines.into_iter().map(|line| Line::of(Role::Bad, line)).collect()
}

/// The lines that the user changed in the editor.
fn file_diff(model: &Model, width: usize) -> Vec<Line> {
    let rows = model.file_diff.iter().flatten().flat_map(|line| {
        let (sign, rest) = line.split_at_checked(1).unwrap_or_default();
        let role = match sign {
            "+" => Role::Good,
            "-" => Role::Bad,
            _ => Role::Faint,
        };
        let rest = Styled::parse(rest);
        let rows = rest.rows(width.saturating_sub(2)).into_iter();
        rows.map(move |row| Line::of(role, format!("{sign} {}", &rest.text()[row])))
    });
    std::iter::once(Line::default()).chain(rows).collect()
}

fn title(model: &Model, prompt: &Prompt) -> String {
    if model.is_unsupervised() && *prompt.edit() == Edit::None {
        return "Apply plan?  supervise the run".to_owned();
    }
    if let Some(command) = action::describe(prompt.edit()) {
        return format!("Apply plan?  {command}");
    }
    let plan = &prompt.plan;
    let counts = plan.groups.iter().filter(|group| group.from != group.to);
    let arrow = model.glyphs().arrow;
    let edits: Vec<String> = counts
        .map(|group| format!("{} {} {arrow} {}", group.group, group.from, group.to))
        .collect();
    format!("Apply plan?  {}", edits.join(", "))
}

/// The number of changes of each kind, wrapped to `width`.
fn summary(plan: &Plan, width: usize) -> Vec<Line> {
    let counts = [
        (Role::Bad, "- destroy", plan.destroy),
        (Role::Draft, "~ replace", plan.replace),
        (Role::Good, "+ create", plan.create),
        (Role::Busy, "* repair", plan.repair.saturating_sub(plan.awaited())),
        (Role::Busy, "? await", plan.awaited()),
        (Role::Bad, ". stop", plan.stop),
        (Role::Good, "> start", plan.start),
        (Role::Draft, "~ restart", plan.restart),
        (Role::Busy, "? waits", plan.waits),
        (Role::Bad, "! held", plan.held),
        (Role::Plain, "= unchanged", plan.unchanged),
    ];
    let mut out = Vec::new();
    let mut line = Line::default();
    let mut used = 0_usize;
    for (role, name, count) in counts.into_iter().filter(|(_, _, count)| *count > 0) {
        let text = format!("{name} {count}   ");
        if used > 0 && used.saturating_add(text.len()) > width.saturating_add(3) {
            out.push(std::mem::take(&mut line));
            used = 0;
        }
        used = used.saturating_add(text.len());
        line = line.and(role, text);
    }
    out.push(line);
    out
}

/// The reasons of the guardrails that apply, as written in the cluster file.
fn guardrails(theme: Theme, plan: &Plan, width: usize) -> Vec<Line> {
    let reasons = plan.demand.iter().flat_map(|demand| &demand.reasons);
    let text = |reason: &String| text::wrap(&format!("guardrail: {}", theme.clean(reason)), width);
    reasons.flat_map(text).map(|line| Line::of(Role::Strong, line)).collect()
}

/// The changed config keys, wrapped so that the new value is never cut off.
fn changed_keys(theme: Theme, keys: &[String], width: usize) -> Vec<Line> {
    let lines = keys.iter().flat_map(|key| {
        text::wrap(&theme.clean(key), width.saturating_sub(4)).into_iter().enumerate()
    });
    let indent = |row| if row == 0 { "  " } else { "    " };
    lines.map(|(row, line)| Line::of(Role::Draft, format!("{}{line}", indent(row)))).collect()
}

/// The change to one resource, wrapped so that the fate of its data is never cut off.
fn resource(theme: Theme, change: &ResourceChangeView, width: usize) -> Vec<Line> {
    let role = match change.action {
        ResourceChangeKind::Create => Role::Good,
        ResourceChangeKind::Keep => Role::Plain,
        ResourceChangeKind::Update => Role::Draft,
        ResourceChangeKind::Replace
        | ResourceChangeKind::Remove
        | ResourceChangeKind::Delete
        | ResourceChangeKind::Held
        | _ => Role::Bad,
    };
    let line = format!("{} {}: {}", change.action.as_str(), change.id, change.why);
    let lines = text::wrap(&theme.clean(&line), width).into_iter().map(|it| Line::of(role, it));
    lines.chain(changed_keys(theme, &change.config_changes(), width)).collect()
}

fn heading(group: &PlanGroupView) -> Line {
    let counts = if group.from == group.to {
        format!("  {}", group.to)
    } else {
        format!("  {} -> {}", group.from, group.to)
    };
    Line::of(Role::Strong, group.group.to_string())
        .and(Role::Plain, counts)
        .and(Role::Faint, format!("   {} unchanged", group.unchanged))
}

fn change(theme: Theme, change: &ChangeView, width: usize) -> Line {
    let (role, sign, word) = match change.kind {
        ChangeKind::Create => (Role::Good, '+', "create"),
        ChangeKind::Replace => (Role::Draft, '~', "replace"),
        ChangeKind::Repair if change.is_awaited() => (Role::Busy, '?', "await"),
        ChangeKind::Repair => (Role::Busy, '*', "repair"),
        ChangeKind::Destroy => (Role::Bad, '-', "destroy"),
        ChangeKind::Stop => (Role::Bad, '.', "stop"),
        ChangeKind::Start => (Role::Good, '>', "start"),
        ChangeKind::Restart => (Role::Draft, '~', "restart"),
        ChangeKind::Waits => (Role::Busy, '?', "waits"),
        ChangeKind::Held => (Role::Bad, '!', "held"),
    };
    let ready = if change.ready { " (ready)" } else { "" };
    let head = format!("  {sign} {word:7}  {}{ready}", change.slot);
    let room = width.saturating_sub(text::columns(&head)).saturating_sub(2);
    Line::of(role, head)
        .and(Role::Faint, format!("  {}", text::fit(&theme.clean(&change.why), room)))
}

/// The consequence of the plan, and the keys. Kept short, because it is always visible.
fn foot(model: &Model, prompt: &Prompt, width: usize) -> Vec<Line> {
    let theme = Theme::of(model);
    if model.is_stale(prompt) {
        let again = if prompt.wants_name() { "Ctrl-R" } else { "r" };
        let mut foot = wrapped(theme, Role::Bad, "The run has changed since this plan.", width);
        foot.extend(keys(model, &[(again, "plans again"), ("Esc", "cancels")]).pop());
        return foot;
    }

    let mut foot = wrapped(theme, Role::Strong, &consequence(model, prompt), width);
    if let Confirmation::Name(name) = &prompt.confirmation {
        let shown = text::cell(&format!("{}_", prompt.typed), name.len().saturating_add(1));
        let field = Line::of(Role::Plain, "Type ").and(Role::Strong, name).and(Role::Plain, ": [");
        foot.push(field.and(Role::Draft, shown).and(Role::Plain, "]"));
    }

    let hints: &[_] = if prompt.confirmation == Confirmation::Nothing {
        &[("Esc", "closes")]
    } else {
        &[("Enter", "applies"), ("Esc", "cancels")]
    };
    foot.extend(keys(model, hints).pop());
    foot
}

/// The part of a plan that must not scroll out of view.
fn consequence(model: &Model, prompt: &Prompt) -> String {
    let plan = &prompt.plan;
    if prompt.confirmation == Confirmation::Nothing {
        return "No changes. The run already matches the desired state.".to_owned();
    }
    if plan.empty {
        let effect = if model.is_unsupervised() { "supervises the run" } else { "saves the file" };
        return format!("Changes no node, and {effect}.");
    }

    let deleted = plan.resources.iter().filter(|change| change.is_deletion());
    let mut parts: Vec<_> =
        deleted.map(|change| format!("deletes {} and its data", change.id)).collect();
    parts.push(draft::actions(plan));
    format!("This {}.", parts.join("; "))
}
