//! The strip above the footer: one row each for edits, the release, jobs, outputs, schedules,
//! domains, each kind of resource, and optional features.

use driver_protocol::{DomainView, ResourceView, history::PendingEdits, status::ScheduleView};
use ratatui::{buffer::Buffer, layout::Rect};
use reconciler_core::{
    desired::{RunOutcome, Scheduled},
    id::ResourceKind,
    resource::ResourceStatus,
    time::Timestamp,
};

use crate::{
    model::{Model, external::Brief, facts::Topic},
    style::{clock, palette::Role, text},
    view::{
        jobs,
        paint::{Line, Pen, Theme},
        releases,
    },
};

/// The columns kept free for the count of entries that do not fit.
const MORE_WIDTH: usize = "+99 more".len();
const LABEL_WIDTH: usize = " networks ".len();

/// One item of a row, after a flag that is true for a problem.
pub(in crate::view) type Entry = (bool, Line);

pub(crate) fn draw(model: &Model, buf: &mut Buffer, area: Rect) {
    let width = usize::from(area.width).saturating_sub(LABEL_WIDTH + 1);
    let mut rows: Vec<_> =
        model.topics().map(|topic| (topic, entries(model, topic, width))).collect();
    if rows.len() > usize::from(area.height) {
        rows.sort_by_key(|(_, entries)| !entries.iter().any(|(is_problem, _)| *is_problem));
    }
    for (at, (topic, entries)) in rows.into_iter().enumerate() {
        let Some(mut pen) = Pen::new(buf, Theme::of(model), area, at) else { break };
        let label = match topic {
            Topic::Edits => "edits",
            Topic::Release => "release",
            Topic::Jobs => "jobs",
            Topic::Outputs => "outputs",
            Topic::Domains => "domains",
            Topic::Schedules => "schedules",
            Topic::Resources(kind @ ResourceKind::Dns) => kind.as_str(),
            Topic::Resources(kind) => &format!("{}s", kind.as_str()),
            Topic::Features => ":info",
        };
        pen.cell(Role::Strong, &format!(" {label}"), LABEL_WIDTH);
        if matches!(topic, Topic::Edits) {
            pen.put(Role::Draft, "not running yet");
            if !model.options.read_only {
                pen.put(
                    Role::Strong,
                    &format!(", {} loads", model.options.keys.label_of_tool("D")),
                );
            }
            pen.put(Role::Plain, ": ");
        }
        row(&mut pen, entries);
        let key = matches!(topic, Topic::Jobs)
            .then(|| format!("press {} for details", model.options.keys.label_of_tool("O")));
        if let Some(hint) = key.filter(|hint| text::columns(hint) + 1 < pen.room()) {
            pen.number(Role::Faint, &hint, pen.room() - 1);
        }
    }
}

fn entries(model: &Model, topic: Topic, width: usize) -> Vec<Entry> {
    let (facts, now) = (&model.facts, model.now.wall);
    match topic {
        Topic::Edits => edits(&facts.edits),
        Topic::Release => releases::latest(model, width).into_iter().collect(),
        Topic::Jobs => jobs::summaries(model),
        Topic::Outputs => jobs::outputs(model, width),
        Topic::Domains => facts.domains.iter().map(|view| domain(view, now)).collect(),
        Topic::Schedules => facts.schedules.iter().map(|view| schedule(view, now)).collect(),
        Topic::Resources(kind) => {
            let own = model.resources.iter().filter(|view| view.id.kind == kind);
            own.map(|view| (has_problem(view), entry(view))).collect()
        }
        Topic::Features => facts.features.iter().map(feature).collect(),
    }
}

/// Each counts as a problem, so that a short strip keeps the row.
fn edits(pending: &PendingEdits) -> Vec<Entry> {
    let edited = pending.edited.iter().map(|edit| (&edit.group, edit.summary()));
    let undeployed = pending.undeployed.iter().map(|edit| (&edit.group, edit.summary()));
    let entries = edited.chain(undeployed).map(|(group, summary)| {
        (true, Line::of(Role::Plain, group.as_str()).and(Role::Faint, format!(" ({summary})")))
    });
    entries.collect()
}

fn feature(brief: &Brief) -> Entry {
    (
        brief.is_problem,
        Line::of(if brief.is_problem { Role::Bad } else { Role::Plain }, &brief.text),
    )
}

fn domain(view: &DomainView, now: Timestamp) -> Entry {
    let (role, state) = match view.valid_until.map(|until| clock::left(until, now)) {
        Some(None) => (Role::Bad, " certificate expired".to_owned()),
        _ if view.pending => (Role::Busy, " not served yet".to_owned()),
        Some(Some(left)) => (Role::Good, format!(" certificate {left} left")),
        None => (Role::Plain, String::new()),
    };
    let line = Line::of(Role::Plain, &view.url).and(role, state);
    match &view.problem {
        Some(problem) => (true, line.and(Role::Bad, format!(": {problem}"))),
        None => (role == Role::Bad, line),
    }
}

fn schedule(view: &ScheduleView, now: Timestamp) -> Entry {
    let name = match &view.of {
        Scheduled::Job(group) => group.to_string(),
        Scheduled::Backup(volume) => format!("{volume} backup"),
    };
    let has_failed = view.runs.iter().find_map(|run| run.outcome) == Some(RunOutcome::Failed);
    let (role, last) = match view.runs.first().map(|run| run.outcome) {
        None => (Role::Plain, String::new()),
        Some(None) => (Role::Busy, " running,".to_owned()),
        Some(Some(end)) => {
            (if has_failed { Role::Bad } else { Role::Good }, format!(" {},", end.as_str()))
        }
    };
    let next = match view.next_at.map(|at| clock::left(at, now)) {
        None => " on request".to_owned(),
        Some(None) => " due now".to_owned(),
        Some(Some(left)) => format!(" next in {left}"),
    };
    (has_failed, Line::of(Role::Plain, name).and(role, last).and(Role::Plain, next))
}

/// Draws as many entries as fit. Those that are marked as a problem come first.
fn row(pen: &mut Pen<'_>, mut entries: Vec<Entry>) {
    entries.sort_by_key(|(is_problem, _)| !is_problem);
    for (at, (_, line)) in entries.iter().enumerate() {
        let left = entries.len().saturating_sub(at);
        let width = line.width();
        let reserved = if left > 1 { MORE_WIDTH.saturating_add(3) } else { 0 };
        if at > 0 && width.saturating_add(reserved) > pen.room() {
            return pen.put(Role::Faint, &format!("+{left} more"));
        }
        pen.line(line);
        pen.put(Role::Plain, &" ".repeat(pen.room().min(3)));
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
