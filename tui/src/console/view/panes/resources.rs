//! The strip of resources above the footer: one row each for services, volumes and networks.

use driver::view::ResourceView;
use ratatui::{buffer::Buffer, layout::Rect};
use reconciler_core::{id::ResourceKind, resource::ResourceStatus};

use crate::console::{
    model::Model,
    style::{palette::Role, text},
    view::paint::{Line, Pen, Theme},
};

/// The columns kept free for the count of entries that do not fit.
const MORE_WIDTH: usize = "+99 more".len();

pub(crate) fn draw(model: &Model, buf: &mut Buffer, area: Rect) {
    for (at, kind) in model.resource_kinds().enumerate() {
        let Some(mut pen) = Pen::new(buf, Theme::of(model), area, at) else { break };
        let plural = if kind == ResourceKind::Dns { "" } else { "s" };
        pen.cell(Role::Strong, &format!(" {}{plural}", kind.as_str()), " networks ".len());
        row(&mut pen, &model.resources, kind);
    }
}

/// Draws the resources of one kind, those with a problem first.
fn row(pen: &mut Pen<'_>, resources: &[ResourceView], kind: ResourceKind) {
    let mut entries: Vec<_> = resources.iter().filter(|it| it.id.kind == kind).collect();
    entries.sort_by_key(|it| !has_problem(it));
    for (at, it) in entries.iter().enumerate() {
        let (line, left) = (entry(it), entries.len().saturating_sub(at));
        let width: usize = line.0.iter().map(|(_, span)| text::columns(span)).sum();
        let reserved = if left > 1 { MORE_WIDTH.saturating_add(3) } else { 0 };
        if at > 0 && width.saturating_add(reserved) > pen.room() {
            return pen.put(Role::Faint, &format!("+{left} more"));
        }
        pen.line(&line);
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
