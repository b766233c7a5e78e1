//! Lays out and draws popups: a title, a scrollable body and a fixed footer.

use ratatui::{buffer::Buffer, layout::Rect};
use reconciler_core::{
    desired::Scheduled,
    id::{ResourceKind, ResourceName},
};
use tui_kit::style::{layout, layout::split, palette::Role, text as words};
use tui_model::model::{
    Model,
    popup::{PlanStage, Popup},
};

use super::{
    help, jobs, operations, outcome,
    paint::{Line, Pen, Theme, blank, frame, lines},
    panes::detail,
    pass, plan, release,
};

const WIDTH_MAX: u16 = 98;

/// The total and visible number of body lines in the open popup.
pub fn size(model: &Model) -> (usize, usize) {
    let Some((content, area)) = lay_out(model, model.screen) else { return (0, 1) };
    (content.body.len(), usize::from(parts(area, &content).0.height).max(1))
}

/// Draws the open popup, if any.
pub(super) fn draw(model: &Model, buf: &mut Buffer, theme: Theme, screen: Rect) {
    let Some((content, area)) = lay_out(model, screen) else { return };
    blank(buf, area);
    frame(buf, theme, area, &content.title);
    let (body, foot) = parts(area, &content);
    let height = usize::from(body.height);
    let wanted = scrolled(model, usize::from(body.width), height);
    let top = wanted.min(content.body.len().saturating_sub(height));
    lines(buf, theme, body, content.body.get(top..).unwrap_or_default());
    lines(buf, theme, foot, &content.foot);
    let more = content.body.len().saturating_sub(top.saturating_add(height));
    if (more > 0 || top > 0)
        && let Some(mut pen) = Pen::new(buf, theme, edge(area), 0)
    {
        let label = if more == 0 { " end ".to_owned() } else { format!(" {more} more: PgDn ") };
        pen.put(Role::Strong, &label);
    }
}

/// The first visible line: the scroll position, or whatever keeps the selection in view.
fn scrolled(model: &Model, width: usize, height: usize) -> usize {
    match &model.popup {
        Some(
            Popup::Help { top }
            | Popup::Jobs { top }
            | Popup::Detail { top, .. }
            | Popup::Plan { top, .. }
            | Popup::Release { top, .. }
            | Popup::Invalid { top, .. }
            | Popup::Trace { top, .. }
            | Popup::Report { top, .. }
            | Popup::Unloaded { top, .. }
            | Popup::Pass { top, .. },
        ) => *top,
        Some(Popup::Operations(list)) => {
            let chosen = operations::chosen_line(model, list, width);
            chosen.saturating_add(1).saturating_sub(height)
        }
        Some(Popup::WriteBack | Popup::BackUp(_) | Popup::Quit) | None => 0,
    }
}

/// The body of the open popup as plain text.
pub fn text(model: &Model) -> String {
    let Some((content, _)) = lay_out(model, model.screen) else { return String::new() };
    let lines: Vec<String> = content.body.iter().map(Line::text).collect();
    lines.join("\n")
}

/// The bottom border, which shows how many lines remain.
fn edge(area: Rect) -> Rect {
    Rect {
        x: area.x.saturating_add(2),
        y: area.bottom().saturating_sub(1),
        width: area.width.saturating_sub(4),
        height: 1,
    }
}

fn lay_out(model: &Model, screen: Rect) -> Option<(Content, Rect)> {
    let popup = model.popup.as_ref()?;
    // A table may be wider than prose.
    let widest = if let Popup::Report { lines, .. } = popup {
        lines.iter().map(|line| words::columns(line).saturating_add(4)).max()
    } else {
        None
    };
    let most = WIDTH_MAX.max(u16::try_from(widest.unwrap_or(0)).unwrap_or(u16::MAX));
    let width = layout::centred(screen, most, 0).width;
    let content = content(model, popup, usize::from(width.saturating_sub(4)));
    let rows = content.body.len().saturating_add(content.foot.len()).saturating_add(2);
    let height = u16::try_from(rows).unwrap_or(u16::MAX);
    Some((content, layout::centred(screen, most, height)))
}

/// Splits a popup into body and footer. The footer has priority, because it shows how to confirm
/// and cancel.
fn parts(area: Rect, content: &Content) -> (Rect, Rect) {
    let inside = Rect {
        x: area.x.saturating_add(2),
        y: area.y.saturating_add(1),
        width: area.width.saturating_sub(4),
        height: area.height.saturating_sub(2),
    };
    let foot = u16::try_from(content.foot.len()).unwrap_or(u16::MAX);
    split(inside, inside.height.saturating_sub(foot))
}

fn content(model: &Model, popup: &Popup, width: usize) -> Content {
    match popup {
        Popup::Help { top: 0 } if model.options.keys.has_tools() => help::first_page(model),
        Popup::Help { .. } => help::content(model),
        Popup::Detail { slot, explanation, raw, .. } => {
            detail::content(model, slot, explanation, *raw, width)
        }
        Popup::Pass { pass, .. } => pass::content(model, *pass, width),
        Popup::Release { subject, stage, .. } => release::content(model, subject, stage, width),
        Popup::Operations(list) => operations::content(model, list, width),
        Popup::Invalid { errors, .. } => invalid(model, errors, width),
        Popup::Trace { trace, .. } => super::trace::content(model, trace, width),
        Popup::Report { title, lines, .. } => Content {
            title: title.clone(),
            body: preformatted(model, lines, width),
            foot: keys(model, &[("Esc", "close")]),
        },
        Popup::Unloaded { lines, .. } => Content {
            title: "Save not loaded".to_owned(),
            body: preformatted(model, lines, width),
            foot: keys(model, &[("Esc", "close")]),
        },
        Popup::BackUp(volume) => back_up(model, volume, width),
        Popup::Jobs { .. } => jobs::content(model, width),
        Popup::WriteBack => write_back(model, width),
        Popup::Quit => quit(model, width),
        Popup::Plan { .. } => match &model.plan {
            Some(PlanStage::Prompt(prompt)) => plan::content(model, prompt, width),
            Some(PlanStage::Requested { since, .. }) => {
                outcome::busy(model, "Plan", "planning", *since)
            }
            Some(PlanStage::Waiting { since, .. }) => {
                outcome::busy(model, "Applying", "sent to the driver", *since)
            }
            Some(PlanStage::Refused(refusal)) => {
                outcome::refused(model, outcome::title(refusal), refusal, width)
            }
            Some(PlanStage::Unknown { why, .. }) => outcome::unknown(model, why, width),
            None => Content::default(),
        },
    }
}

/// The lines of a command's output. Only those that do not fit are wrapped, which drops their
/// alignment.
fn preformatted(model: &Model, lines: &[String], width: usize) -> Vec<Line> {
    let rows = lines.iter().flat_map(|line| {
        let is_bad = line.starts_with("error") || line.trim_start().starts_with("FAILED");
        let role = if is_bad { Role::Bad } else { Role::Plain };
        let line = Theme::of(model).clean(line);
        let fits = words::columns(&line) <= width;
        let rows = if fits { vec![line] } else { words::wrap(&line, width) };
        rows.into_iter().map(move |row| Line::of(role, row))
    });
    rows.collect()
}

fn invalid(model: &Model, errors: &[String], width: usize) -> Content {
    Content {
        title: "The edited file is not valid; nothing was changed".to_owned(),
        body: preformatted(model, errors, width),
        foot: keys(model, &[("E", "continue editing"), ("Esc", "close and keep the edit")]),
    }
}

fn write_back(model: &Model, width: usize) -> Content {
    let file = model.live.as_deref().and_then(|live| live.file.as_ref());
    let path = file.map(|file| file.path.clone()).unwrap_or_default();
    let mut body: Vec<Line> = words::wrap(&Theme::of(model).clean(&path), width)
        .into_iter()
        .map(|line| Line::of(Role::Strong, line))
        .collect();
    for (group, in_file, live) in file.into_iter().flat_map(|file| &file.differs) {
        body.push(Line::of(Role::Plain, format!("  {group}  count = {in_file} -> {live}")));
    }
    let notes = "Only these numbers change. Comments and formatting are kept.";
    body.extend(words::wrap(notes, width).into_iter().map(|line| Line::of(Role::Plain, line)));
    Content {
        title: "Save the live counts to the cluster file?".to_owned(),
        body,
        foot: keys(model, &[("Enter", "saves"), ("Esc", "cancels")]),
    }
}

fn back_up(model: &Model, volume: &ResourceName, width: usize) -> Content {
    let users = model.resource(ResourceKind::Volume, volume).map(|view| view.used_by.as_slice());
    let users: Vec<_> = users.unwrap_or_default().iter().map(ToString::to_string).collect();
    let mut steps = Vec::new();
    let schedule = model.schedule(&Scheduled::Backup(volume.clone()));
    if schedule.is_some() {
        let text =
            format!("Runs the backup of [volume.{volume}.backup] now, as its schedule would.");
        steps.push((Role::Plain, text));
    } else {
        let text =
            "The volume has no scheduled backup, so this takes a snapshot on the driver's machine.";
        steps.push((Role::Plain, text.to_owned()));
    }
    if !users.is_empty() && schedule.is_none_or(|schedule| schedule.stops_nodes) {
        let text = format!("The nodes of {} are stopped during the copy.", users.join(", "));
        steps.push((Role::Draft, text));
    }
    let body = steps.into_iter().flat_map(|(role, text)| {
        words::wrap(&text, width).into_iter().map(move |line| Line::of(role, line))
    });
    Content {
        title: format!("Back up volume {volume}?"),
        body: body.collect(),
        foot: keys(model, &[("Enter", "backs up"), ("Esc", "cancels")]),
    }
}

fn quit(model: &Model, width: usize) -> Content {
    let embedded = "Quitting also stops the driver. The nodes keep running but are not supervised. \
        Run `levelhead up` to supervise them in the background.";
    let applying = "An apply is in progress. It continues after you quit.";
    let edits: Vec<String> =
        model.draft.iter().map(|(group, want)| format!("{group}={want}")).collect();
    let draft = format!("Not applied: {}.", edits.join(", "));
    let notes = [
        (Role::Plain, model.options.embedded, embedded),
        (Role::Plain, model.is_applying(), applying),
        (Role::Draft, !edits.is_empty(), draft.as_str()),
    ];
    let notes = notes.into_iter().filter(|(_, applies, _)| *applies);
    let body = notes.flat_map(|(role, _, what)| {
        words::wrap(what, width).into_iter().map(move |line| Line::of(role, line))
    });
    Content {
        title: "Quit?".to_owned(),
        body: body.collect(),
        foot: keys(model, &[("Enter", "quits"), ("Esc", "cancels")]),
    }
}

#[derive(Default)]
pub(crate) struct Content {
    pub(super) title: String,
    /// The scrollable lines.
    pub(super) body: Vec<Line>,
    /// The lines that are always visible at the bottom.
    pub(super) foot: Vec<Line>,
}

/// A blank line followed by key hints. Pass the default keys; overrides are applied here.
pub(super) fn keys(model: &Model, keys: &[(&str, &str)]) -> Vec<Line> {
    let mut line = Line::default();
    let context = model.key_context();
    for (key, what) in keys {
        let key = model.options.keys.label(context, key);
        line = line.and(Role::Strong, key).and(Role::Plain, format!(" {what}   "));
    }
    vec![Line::default(), line]
}
