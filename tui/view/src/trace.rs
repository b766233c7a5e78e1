//! The popup with the timeline of an operation.

use driver_protocol::TraceView;
use tui_kit::style::{palette::Role, text as words};
use tui_model::model::Model;
use tui_text::timeline::{self, Mark};

use super::{
    paint::{Line, Theme},
    popup::{Content, keys},
};

pub(super) fn content(model: &Model, trace: &TraceView, width: usize) -> Content {
    let theme = Theme::of(model);
    let started = format!("{} {}", model.zone().of_day(trace.opened_at), model.zone().name());
    let rows = timeline::lines(trace, &started, width).into_iter().flat_map(|(mark, line)| {
        let role = if mark == Some(Mark::Failed) { Role::Bad } else { Role::Plain };
        let line = theme.clean(&line);
        // Wrapping would drop the alignment of the table.
        let fits = words::columns(&line) <= width;
        let rows = if fits { vec![line] } else { words::wrap(&line, width) };
        rows.into_iter().map(move |row| Line::of(role, row))
    });
    Content {
        title: timeline::title(trace),
        body: rows.collect(),
        foot: keys(model, &[("Esc", "close")]),
    }
}
