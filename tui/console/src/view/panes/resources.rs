//! The strip above the footer: one row each for services, volumes, networks and optional features.

use driver_protocol::ResourceView;
use ratatui::{buffer::Buffer, layout::Rect};
use reconciler_core::{id::ResourceKind, resource::ResourceStatus};

use crate::{
    model::{Model, external::Brief},
    style::{palette::Role, text},
    view::paint::{Line, Pen, Theme},
};

/// The columns kept free for the count of entries that do not fit.
const MORE_WIDTH: usize = "+99 more".len();
const LABEL_WIDTH: usize = " networks ".len();

pub(crate) fn draw(model: &Model, buf: &mut Buffer, area: Rect) {
    for (at, kind) in model.resource_kinds().enumerate() {
        let Some(mut pen) = Pen::new(buf, Theme::of(model), area, at) else { break };
        let plural = if kind == ResourceKind::Dns { "" } else { "s" };
        pen.cell(Role::Strong, &format!(" {}{plural}", kind.as_str()), LABEL_WIDTH);
        let own = model.resources.iter().filter(|it| it.id.kind == kind);
        row(&mut pen, own.map(|it| (has_problem(it), entry(it))).collect());
    }
    if !model.features.is_empty()
        && let Some(mut pen) = Pen::new(buf, Theme::of(model), area, model.resource_kinds().count())
    {
        pen.cell(Role::Strong, " :info", LABEL_WIDTH);
        let entry = |it: &Brief| {
            (it.is_problem, Line::of(if it.is_problem { Role::Bad } else { Role::Plain }, &it.text))
        };
        row(&mut pen, model.features.iter().map(entry).collect());
    }
}

/// Draws as many entries as fit. Those that are marked as a problem come first.
fn row(pen: &mut Pen<'_>, mut entries: Vec<(bool, Line)>) {
    entries.sort_by_key(|(is_problem, _)| !is_problem);
    for (at, (_, line)) in entries.iter().enumerate() {
        let left = entries.len().saturating_sub(at);
        let width: usize = line.0.iter().map(|(_, span)| text::columns(span)).sum();
        let reserved = if left > 1 { MORE_WIDTH.saturating_add(3) } else { 0 };
        if at > 0 && width.saturating_add(reserved) > pen.room() {
            return pen.put(Role::Faint, &format!("+{left} more"));
        }
        pen.line(line);
        pen.put(Role::Plain, "   ");
    }
}

const fn has_problem(it: &ResourceView) -> bool {
    matches!(it.status, ResourceStatus::Failing | ResourceStatus::Lost)
}

fn entry(it: &ResourceView) -> Line {
    let (name, status) = (Line::of(Role::Plain, it.id.name.to_string()), it.status.as_str());
    match (it.status, it.nodes.zip(it.location.as_ref())) {
        _ if has_problem(it) => name.and(Role::Bad, format!(" {status}: {}", it.reason)),
        (ResourceStatus::Ready, Some((nodes, address))) => {
            let role = match nodes.ready {
                ready if ready >= nodes.want => Role::Good,
                0 => Role::Bad,
                _ => Role::Busy,
            };
            let counts = format!(" {}/{} ready", nodes.ready, nodes.want);
            name.and(Role::Strong, format!(" {address}")).and(role, counts)
        }
        (ResourceStatus::Ready, None) => {
            let users = match it.used_by.as_slice() {
                [] => String::new(),
                [group] => format!(", used by {group}"),
                groups => format!(", used by {} groups", groups.len()),
            };
            name.and(Role::Good, format!(" {status}")).and(Role::Faint, users)
        }
        (ResourceStatus::Kept, _) => name.and(Role::Faint, format!(" {status}")),
        _ => name.and(Role::Busy, format!(" {status}")),
    }
}
