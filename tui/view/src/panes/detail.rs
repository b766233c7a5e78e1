//! The popup with the details of one node.

use driver_protocol::NodeView;
use reconciler_core::{id::LogicalNodeId, time::Timestamp};
use tui_kit::style::{chart, clock, palette::Role, text};
use tui_model::model::{Model, popup::Explanation, usage::Reading};
use tui_text::{explain_rows, node_status::NodeStatus};

use super::fleet;
use crate::{
    paint::{Line, Theme},
    popup::{Content, keys},
};

const NAME_WIDTH: usize = 11;
/// The label width for the driver's explanation, whose labels are longer.
const FACT_WIDTH: usize = 17;

/// Shows the node's fields followed by the driver's explanation, or with `raw` its raw record.
pub(crate) fn content(
    model: &Model,
    slot: &LogicalNodeId,
    explanation: &Explanation,
    raw: bool,
    width: usize,
) -> Content {
    let other = if raw { "details" } else { "raw record" };
    let foot = keys(model, &[("Esc", "close"), ("j k", "scroll"), ("d", other), ("c", "copy")]);
    let title = format!("Node {slot}");
    if raw {
        return Content { title, body: raw_record(model, explanation, width), foot };
    }
    let Some(node) = model.node(slot) else {
        let body = vec![Line::of(Role::Faint, "this node no longer exists")];
        return Content { title, body, foot };
    };
    let mut body = sparklines(model, node, width);
    body.extend(listed(model, facts(model, node), NAME_WIDTH, width));
    match &explanation.answer {
        Some(Ok(view)) => {
            let zone = model.zone();
            let view = model.options.place.explanation(view.as_ref().clone());
            body.push(Line::default());
            let facts =
                explain_rows::facts(&view, |at| format!("{} {}", zone.of_day(at), zone.name()));
            body.extend(listed(model, facts, FACT_WIDTH, width));
            body.extend(listed(model, explain_rows::obstacles(&view), FACT_WIDTH, width));
        }
        Some(Err(refusal)) => {
            body.push(Line::default());
            body.extend(listed(model, [("error", refusal.message.clone())], NAME_WIDTH, width));
        }
        None => {}
    }
    Content { title, body, foot }
}

/// The node's recent CPU and memory, each scaled from zero to its peak. Empty without readings.
fn sparklines(model: &Model, node: &NodeView, width: usize) -> Vec<Line> {
    /// The least CPU that fills a sparkline, so that an idle node looks idle: 10%.
    const CPU_SCALE: u64 = 100;
    let room = width.saturating_sub(NAME_WIDTH + "12.5M  ".len() + "  peak 12.5M".len());
    let mut recent: Vec<Reading> = model.usage.history(&node.slot).rev().take(room).collect();
    recent.reverse();
    let series = [0, 1, 2, 3].map(|nth| {
        recent.iter().filter_map(|reading| *reading.figures().get(nth)?).collect::<Vec<_>>()
    });
    let [cpu, memory, gpu, vram] = series.each_ref().map(|values| values.iter().max().copied());
    let peak = Reading { cpu, memory, gpu, vram };
    let charts = [("cpu", CPU_SCALE), ("memory", 0), ("gpu", CPU_SCALE), ("gpu memory", 0)];
    let figures = model.usage.of(node).cells().into_iter().zip(peak.cells());
    let mut body = Vec::new();
    for (((name, scale), values), (now, peak)) in charts.into_iter().zip(series).zip(figures) {
        let Some(top) = values.iter().max() else { continue };
        let line = Line::of(Role::Faint, text::cell(name, NAME_WIDTH))
            .and(Role::Strong, text::cell(&now, 7))
            .and(Role::Busy, chart::sparkline(&values, scale.max(*top), model.glyphs().ascii));
        body.extend([line.and(Role::Faint, format!("  peak {peak}")), Line::default()]);
    }
    body
}

/// Formats label and value pairs, wrapping the values.
fn listed<N: AsRef<str>>(
    model: &Model,
    rows: impl IntoIterator<Item = (N, String)>,
    names: usize,
    width: usize,
) -> Vec<Line> {
    let theme = Theme::of(model);
    let mut body = Vec::new();
    for (name, value) in rows {
        let lines = text::wrap(&theme.clean(&value), width.saturating_sub(names));
        for (at, line) in lines.into_iter().enumerate() {
            let name = text::cell(if at == 0 { name.as_ref() } else { "" }, names);
            body.push(Line::of(Role::Faint, name).and(Role::Plain, line));
        }
    }
    body
}

/// The node's record in the text format that tests and traces use.
fn raw_record(model: &Model, explanation: &Explanation, width: usize) -> Vec<Line> {
    let theme = Theme::of(model);
    let text = match &explanation.answer {
        Some(Ok(view)) if !view.text.is_empty() => view.text.clone(),
        Some(Ok(_)) => vec!["this node has no record yet".to_owned()],
        Some(Err(refusal)) => vec![refusal.message.clone()],
        None => vec!["waiting for the driver".to_owned()],
    };
    let wrapped = text.iter().flat_map(|line| text::wrap(&theme.clean(line), width));
    wrapped.map(|line| Line::of(Role::Plain, line)).collect()
}

fn facts(model: &Model, node: &NodeView) -> Vec<(&'static str, String)> {
    let (now, zone) = (model.now.wall, model.zone());
    let nothing = || "-".to_owned();
    let yes = |yes: bool| if yes { "yes" } else { "no" }.to_owned();
    let due = node.due.map(|due| match clock::left(due, now) {
        Some(left) => format!("{} {}, in {left}", zone.of_day(due), zone.name()),
        None if due == Timestamp::MAX => "never".to_owned(),
        None => "now".to_owned(),
    });
    let mut facts = vec![
        ("status", NodeStatus::of(node).to_string()),
        ("reason", model.options.place.text(&node.reason)),
        ("last error", node.last_error.clone().unwrap_or_else(nothing)),
        ("stage", fleet::stage(model, node).text()),
        (
            "since",
            format!(
                "{} {}, {}",
                zone.of_day(node.since),
                zone.name(),
                clock::length(now.since(node.since))
            ),
        ),
        ("ready", yes(node.ready)),
        ("deleting", yes(node.deleting)),
        ("hold", node.hold.map_or_else(nothing, |code| code.as_str().to_owned())),
        ("attempt", node.attempt.to_string()),
        ("pending", node.pending.map_or_else(nothing, |command| command.as_str().to_owned())),
        ("failures", node.failures.to_string()),
        ("due", due.unwrap_or_else(nothing)),
        ("endpoint", node.addresses().unwrap_or_else(nothing)),
        ("lease", node.lease.clone().unwrap_or_else(nothing)),
    ];
    if let Some(restarts) = model.usage.restarts(&node.slot) {
        facts.insert(3, ("restarts", restarts.to_string()));
    }
    if let Some(group) = model.live_group(&node.slot.group) {
        facts.push(("provider", group.provider.to_string()));
        facts.push(("command", group.command.join(" ")));
    }
    let workload = model.facts.workload(node);
    facts.extend(workload.release.map(|release| ("release", release.to_string())));
    facts.extend(workload.pid.map(|pid| ("pid", pid.to_string())));
    facts.extend(model.facts.rank(&node.slot).map(|rank| ("rank", rank.to_string())));
    if let Some(second) = &node.second {
        let kind = if second.deleting { "being replaced" } else { "replacement" };
        let stage = second.stage.word();
        let text = format!("attempt {} ({kind}, {stage}): {}", second.attempt, second.reason);
        facts.push(("surge", text));
    }
    facts
}
