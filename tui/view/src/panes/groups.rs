//! The Groups pane: desired, drafted and ready counts, and the settings of the selected group.

use driver_protocol::{GroupView, RunView};
use ratatui::{buffer::Buffer, layout::Rect};
use tui_kit::style::{chart, columns::USAGE_FROM, layout, layout::Pane, palette::Role, text};
use tui_model::model::Model;

use super::fleet;
use crate::paint::{Line, Pen, Theme, lines};

/// The minimum width for the NODES column.
const WIDE: u16 = 56;

pub(crate) fn draw(model: &Model, view: &RunView, buf: &mut Buffer, area: Rect) {
    let theme = Theme::of(model);
    let (list, below) = layout::list_part(Pane::Groups, area);
    // The narrow side pane leaves statuses to the Fleet pane next to it.
    let wide = list.width >= WIDE;
    let totals = usize::from(list.width) >= USAGE_FROM && model.past.is_none();
    let widths = count_widths(model, view);
    let width = usize::from(list.width);
    let name = if wide { width / 4 } else { width.saturating_sub(widths.0 + widths.1 + 3) };
    let name = name.clamp(8, 30);
    if let Some(mut pen) = Pen::new(buf, theme, list, 0) {
        pen.put(Role::Strong, " ");
        pen.cell(Role::Strong, "GROUP", name);
        pen.cell(Role::Strong, "WANT", widths.0);
        pen.cell(Role::Strong, "READY", widths.1);
        if totals {
            fleet::usage_heading(&mut pen, model.usage.has_gpus());
        }
        if wide {
            pen.put(Role::Strong, "NODES");
        }
    }
    let top = model.groups.top();
    let height = usize::from(list.height.saturating_sub(1));
    for (row, group) in view.groups.iter().skip(top).take(height).enumerate() {
        let Some(mut pen) = Pen::new(buf, theme, list, row.saturating_add(1)) else { break };
        let here = top.saturating_add(row) == model.groups.at();
        pen.put(Role::Plain, if here { ">" } else { " " });
        pen.cell(if here { Role::Strong } else { Role::Plain }, group.group.as_str(), name);
        counts(&mut pen, model, group, widths);
        if totals {
            fleet::usage(
                &mut pen,
                Role::Plain,
                model.usage.of_group(&group.group),
                model.usage.has_gpus(),
            );
        }
        if wide {
            pen.counts(model.counts.of(&group.group));
        }
        if here && model.pane == Pane::Groups {
            pen.cover(Role::Selected);
        }
    }
    let selected = view.groups.get(model.groups.at());
    lines(buf, theme, below, &explain(model, selected, usize::from(below.width)));
}

/// The widths of WANT and READY: at least enough for `12>15*` and `12/15`.
fn count_widths(model: &Model, view: &RunView) -> (usize, usize) {
    let digits = view.groups.iter().map(|it| it.want).max().unwrap_or(0).to_string().len();
    let drafted = view.groups.iter().filter(|it| model.draft.get(&it.group).is_some());
    let draft = drafted.map(|it| want(model, it).1.len()).max().unwrap_or(0);
    (draft.max(digits).max(6), (digits * 2 + 1).max(5))
}

fn counts(pen: &mut Pen<'_>, model: &Model, group: &GroupView, widths: (usize, usize)) {
    if model.past.is_some() {
        // Past desired counts are not recorded.
        pen.cell(Role::Faint, "-", widths.0);
        return pen.cell(Role::Plain, &group.ready.to_string(), widths.1);
    }
    let (role, want) = want(model, group);
    pen.cell(role, &want, widths.0);
    let on = group.want.saturating_sub(group.off);
    let ready = if group.ready == on { Role::Good } else { Role::Busy };
    pen.cell(ready, &format!("{}/{on}", group.ready), widths.1);
}

/// The desired count. With a draft it reads `12>15*`, or `12>15!` if the live count has since
/// changed.
fn want(model: &Model, group: &GroupView) -> (Role, String) {
    let live = model.live_group(&group.group).map_or(group.want, |view| view.want);
    match model.draft.get(&group.group) {
        Some(entry) if entry.base != live => (Role::Bad, format!("{live}>{}!", entry.want)),
        Some(entry) => (Role::Draft, format!("{live}>{}*", entry.want)),
        None => (Role::Plain, group.want.to_string()),
    }
}

fn explain(model: &Model, group: Option<&GroupView>, width: usize) -> Vec<Line> {
    let edits = model.draft.iter().count();
    let mut out = vec![Line::default()];
    if edits == 0 {
        out.extend([Line::of(Role::Faint, " no draft"), Line::default()]);
    } else {
        let plural = if edits == 1 { "edit" } else { "edits" };
        let key = |usual| model.options.keys.label(model.key_context(), usual);
        let (plan, undo, discard) = (key("p"), key("u"), key("U"));
        let first = format!(" {edits} {plural}: {plan} plan");
        let second = format!(" {undo} undo  {discard} discard");
        let fits = first.len() + second.len() < width;
        let rows =
            if fits { [format!("{first} {second}"), String::new()] } else { [first, second] };
        out.extend(rows.map(|row| Line::of(Role::Draft, row)));
    }
    let Some(group) = group else { return out };
    let fact = |name: &str, value: String| {
        Line::of(Role::Faint, format!(" {}", text::cell(name, 9))).and(Role::Plain, value)
    };
    out.push(Line::of(Role::Strong, format!(" group    {}", group.group)));
    if group.role != group.group.as_str() {
        out.push(fact("role", group.role.clone()));
    }
    out.push(fact("provider", group.provider.to_string()));
    out.push(fact("revision", group.revision.clone()));
    if group.update.is_some() {
        out.push(bar(fact("update", String::new()), model, group, 9));
    }
    if let Some(completed) = group.completed {
        out.push(fact("job", format!("{completed}/{} completed", group.want)));
    }
    let after = group.after.iter().map(|(on, condition)| format!("{on} {}", condition.as_str()));
    let after: Vec<String> = after.collect();
    for (name, value) in [("after", after.join(", ")), ("command", group.command.join(" "))] {
        let rows = text::wrap(&value, width.saturating_sub(10));
        for (at, row) in rows.into_iter().filter(|row| !row.is_empty()).enumerate() {
            out.push(fact(if at == 0 { name } else { "" }, row));
        }
    }
    out
}

/// The state of the group's update, if it has one.
pub(super) fn state(group: &GroupView) -> Option<(Role, &'static str)> {
    group.update.as_ref().map(|update| match (update.paused, update.reverts) {
        (true, _) => (Role::Draft, "update paused"),
        (false, true) => (Role::Bad, "rolling back"),
        (false, false) => (Role::Busy, "updating"),
    })
}

/// Appends a bar of `width` columns and the number of nodes that are ready at the new revision.
pub(super) fn bar(line: Line, model: &Model, group: &GroupView, width: usize) -> Line {
    let Some(((role, _), update)) = state(group).zip(group.update.as_ref()) else { return line };
    let all = group.want.saturating_sub(group.off);
    let (done, left) = chart::bar(update.ready, all, width, model.glyphs().ascii);
    line.and(role, done).and(Role::Faint, left).and(role, format!(" {}/{all}", update.ready))
}
