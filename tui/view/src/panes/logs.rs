//! The log pane: the output of the selected node or group, or of all groups.

use ratatui::{buffer::Buffer, style::Modifier};
use tui_kit::style::{
    layout::{Layout, split},
    palette::Role,
    text,
};
use tui_model::model::{
    Model,
    logs::{
        pane::{LogPane, Row, TIME_WIDTH},
        source::{Status, Subject, UNFOCUSED_NODES_MAX},
    },
};

use crate::paint::{Line, Pen, Theme, lines, rule, scroll_marks};

pub(crate) fn draw(model: &Model, buf: &mut Buffer, layout: &Layout) {
    if layout.below.is_empty() {
        return;
    }
    let theme = Theme::of(model);
    let role = if model.logs.focused { Role::Selected } else { Role::Plain };
    rule(buf, theme, layout.below, role, &title(model));

    let inside = layout.below_text();
    let width = usize::from(inside.width);
    let problem = problem(model, width);
    let (above, below) =
        split(inside, inside.height.saturating_sub(problem.len().try_into().unwrap_or(u16::MAX)));
    let size = (width.saturating_sub(model.logs.prefix_width()).max(1), above.height.into());
    let rows = model.logs.visible(size);
    if rows.is_empty() {
        let empty = [Line::of(Role::Faint, format!(" {}", why_empty(model)))];
        return lines(buf, theme, inside, if problem.is_empty() { &empty } else { &problem });
    }
    for (at, row) in rows.iter().enumerate() {
        let Some(mut pen) = Pen::new(buf, theme, above, at) else { break };
        prefix(&mut pen, model, row);
        content(&mut pen, theme, &model.logs, row);
    }
    lines(buf, theme, below, &problem);
    scroll_marks(buf, theme, layout.below, model.logs.has_more(&rows, size.0));
}

fn title(model: &Model) -> String {
    let logs = &model.logs;
    let name = match &logs.subject {
        Some(Subject::All) => "logs of all groups".to_owned(),
        Some(Subject::Row(row)) => format!("logs of {}", row.name()),
        Some(Subject::Access(service)) => format!("access log of {service}"),
        None => "logs".to_owned(),
    };
    let mut parts = vec![format!("{name} ")];
    let below = logs.lines_below();
    let marks = [
        (logs.previous, "previous".to_owned()),
        (logs.is_following() && !logs.previous && !model.paused, "follow".to_owned()),
        (!logs.is_following() || model.paused, format!("paused, {below} below")),
        (logs.formats_json(), "json".to_owned()),
        (logs.wraps, "wrap".to_owned()),
        (logs.left > 0, format!("column {}", logs.left + 1)),
        (logs.pattern().is_some() && logs.only_matches, format!("only /{}", logs.search())),
        (logs.pattern().is_some() && !logs.only_matches, format!("/{}", logs.search())),
    ];
    parts.extend(marks.into_iter().filter(|it| it.0).map(|(_, mark)| format!("[{mark}]")));
    parts.concat()
}

/// The reason that the logs cannot be read, if there is one.
fn problem(model: &Model, width: usize) -> Vec<Line> {
    let Status::Failed(why) = &model.logs.status else { return Vec::new() };
    let why = Theme::of(model).clean(&model.options.place.text(why));
    let rows = text::wrap(&why, width.saturating_sub(2)).into_iter();
    rows.map(|row| Line::of(Role::Draft, format!(" {row}"))).collect()
}

fn why_empty(model: &Model) -> String {
    let logs = &model.logs;
    let key = |usual| model.options.keys.label_of_tool(usual);
    let nodes = logs.subject.as_ref().map_or(0, |subject| model.nodes_in(subject));
    if logs.subject.is_none() {
        "no node or group is selected".to_owned()
    } else if nodes > UNFOCUSED_NODES_MAX && !logs.focused {
        format!("press {} to follow these {nodes} nodes", key("L"))
    } else if logs.status == Status::Loading {
        String::new()
    } else if logs.only_matches && logs.pattern().is_some() {
        "no line matches".to_owned()
    } else if matches!(logs.subject, Some(Subject::Access(_))) {
        "no request is logged yet".to_owned()
    } else if logs.previous {
        format!("no output from a previous attempt; press {} for the current one", key("P"))
    } else {
        "no output yet".to_owned()
    }
}

/// Draws the time and the node's name, or spaces on the further rows of a wrapped line.
fn prefix(pen: &mut Pen<'_>, model: &Model, row: &Row<'_>) {
    let is_first = row.position.1 == 0;
    if model.logs.shows_times() {
        let time =
            row.line.time(model.logs.raw).filter(|_| is_first).map(|at| model.zone().of_day(at));
        pen.cell(Role::Faint, &time.unwrap_or_default(), TIME_WIDTH - 1);
    }
    let width = model.logs.name_width();
    if width == 0 {
        return;
    }
    let slot = row.line.slot.as_ref();
    let name =
        slot.filter(|_| is_first).map(|it| text::fit_slot(it.group.as_str(), it.index, width));
    // With all groups, the colour tells them apart, and otherwise the nodes.
    let groups = model.shown.as_deref().filter(|_| model.logs.all).map(|view| &view.groups);
    let colour = slot.map_or(0, |slot| {
        let nth = groups.map(|all| all.partition_point(|view| view.group < slot.group));
        nth.and_then(|nth| nth.try_into().ok()).unwrap_or(slot.index)
    });
    let style = model.palette().of_node(colour);
    pen.styled(style, &format!("{} | ", text::cell(&name.unwrap_or_default(), width)));
}

/// Draws the text in its own colours, with the matches highlighted.
fn content(pen: &mut Pen<'_>, theme: Theme, logs: &LogPane, row: &Row<'_>) {
    let styled = row.line.shown(logs.raw);
    let matches = logs.pattern().into_iter().flat_map(|pattern| pattern.find_iter(styled.text()));
    let mut matches = matches.peekable();
    let is_current = logs.found() == Some(row.position.0);
    let highlight = theme.style(if is_current { Role::Draft } else { Role::Plain });
    let part = styled.text().get(row.bytes.clone()).unwrap_or_default();
    let (mut run, mut run_style) = (String::new(), theme.style(Role::Plain));
    // One more character than fits makes the pen mark the cut.
    for (offset, c) in part.char_indices().skip(logs.left).take(pen.room() + 1) {
        let at = row.bytes.start + offset;
        while matches.next_if(|found| found.end() <= at).is_some() {}
        let style = if matches.peek().is_some_and(|found| found.start() <= at) {
            highlight.add_modifier(Modifier::REVERSED)
        } else if row.line.is_note() {
            theme.style(Role::Faint)
        } else {
            theme.palette.of_output(styled.style_at(at))
        };
        if style != run_style {
            pen.styled(run_style, &std::mem::take(&mut run));
            run_style = style;
        }
        run.push(c);
    }
    pen.styled(run_style, &run);
}
