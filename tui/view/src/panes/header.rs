//! The header: the run, its driver, its overall state and the connection state.

use driver_protocol::{CostView, RunState, RunView};
use ratatui::buffer::Buffer;
use reconciler_core::time::Timestamp;
use tui_kit::style::{
    clock,
    layout::{Layout, Tier},
    palette::Role,
};
use tui_model::{
    connection::Lost,
    model::{Link, Model},
};
use tui_text::report::error_share;

use super::groups;
use crate::paint::{Line, Theme, lines};

pub(crate) fn draw(model: &Model, buf: &mut Buffer, theme: Theme, layout: &Layout) {
    if layout.tier == Tier::Minimal {
        return lines(buf, theme, layout.header, &[brief(model)]);
    }
    let gap = if layout.tier == Tier::Full { "   " } else { "  " };
    lines(buf, theme, layout.header, &[identity(model, gap), run_state(model, gap)]);
}

/// The end of the header's countdown. Unless a node is failing, the next timer is only a deadline,
/// which would read as a delay.
pub fn due(view: &RunView) -> Option<Timestamp> {
    let is_failing = view.groups.iter().any(|group| group.failing > 0);
    if view.state == RunState::Converging && is_failing { view.due } else { None }
}

fn identity(model: &Model, gap: &str) -> Line {
    let line = Line::of(Role::Strong, " levelhead");
    let rights = if model.options.read_only { "[RO]" } else { "[RW]" };
    let Some(view) = model.shown.as_deref() else {
        let (role, word) = freshness(model);
        return line.and(role, format!("{gap}{word}")).and(Role::Plain, format!("{gap}{rights}"));
    };
    let led = model.drivers.as_ref().and_then(|it| Some((it.leader.as_ref()?, it.standbys.len())));
    let is_lost = matches!(model.link, Link::Lost(_));
    let driver = match (&view.driver, led) {
        _ if is_lost && model.drivers.is_some() => format!("{gap}no leader reachable"),
        (Some(driver), Some((leader, standbys))) if leader.pid == driver.pid => {
            let plural = if standbys == 1 { "" } else { "s" };
            format!("{gap}leader {} pid {}, {standbys} standby{plural}", leader.host, leader.pid)
        }
        (Some(driver), _) => format!("{gap}driver pid {}", driver.pid),
        (None, _) => format!("{gap}no driver"),
    };
    let (role, word) = freshness(model);
    let position = format!("{gap}gen {}{gap}pass {}", view.generation, view.pass);
    let position = if model.past.is_some() { String::new() } else { position };
    line.and(Role::Strong, format!("{gap}{}", view.run))
        .and(Role::Strong, format!("{gap}{rights}"))
        .and(Role::Plain, gap)
        .and(role, word)
        .and(Role::Plain, position)
        .and(Role::Plain, format!("{driver}{gap}{}", model.options.who))
}

fn freshness(model: &Model) -> (Role, String) {
    let behind = match (&model.live, &model.shown) {
        (Some(live), Some(shown)) => live.pass.get().saturating_sub(shown.pass.get()),
        (None | Some(_), None | Some(_)) => 0,
    };
    if let Some(pass) = model.past {
        return (Role::Hold, format!(" HISTORY pass {pass}, {behind} back "));
    }
    match &model.link {
        Link::Lost(lost) => {
            let age = clock::length(model.now.wall.since(lost.since));
            (Role::Bad, format!("STALE {age}"))
        }
        Link::Lagging(since) => {
            let age = clock::length(model.now.wall.since(*since));
            (Role::Draft, format!("LAGGING {age}"))
        }
        Link::Connecting => (Role::Draft, "CONNECTING".to_owned()),
        Link::Live if model.paused => (Role::Draft, format!("PAUSED -{behind} passes")),
        Link::Live => (Role::Good, "LIVE".to_owned()),
    }
}

fn run_state(model: &Model, gap: &str) -> Line {
    let Some(view) = model.shown.as_deref() else { return disconnected(model, Line::default()) };
    let mut line = Line::of(Role::Plain, " ");
    if matches!(model.link, Link::Lost(_)) {
        return disconnected(model, badge(line, view, ""));
    }
    if model.past.is_some() {
        return line.and(Role::Hold, as_of(model, view));
    }
    let (role, word) = state(model, view);
    line =
        line.and(role, word).and(Role::Plain, format!("{gap}ready {}/{}", view.ready, view.want));
    line = failing_traffic(badge(line, view, gap), model, gap);
    let sum = |of: fn(&driver_protocol::GroupView) -> u32| {
        view.groups.iter().map(of).fold(0, u32::saturating_add)
    };
    let counts = [
        (Role::Bad, "failing", sum(|group| group.failing)),
        (Role::Busy, "deleting", sum(|group| group.deleting)),
        (Role::Bad, "orphans", u32::try_from(view.orphans.len()).unwrap_or(u32::MAX)),
    ];
    for (role, name, count) in counts {
        if count > 0 {
            line = line.and(Role::Plain, gap).and(role, format!("{name} {count}"));
        }
    }
    if let Some(cost) = &model.cost {
        line = budget(line, cost, gap);
    }
    let mut updates = view.groups.iter().filter_map(|it| Some((it, groups::state(it)?)));
    if let Some((group, (role, state))) = updates.next() {
        line = line.and(role, format!("{gap}{}: {state} ", group.group));
        line = groups::bar(line, model, group, 12);
        if let more @ 1.. = updates.count() {
            line = line.and(role, format!(" +{more} more"));
        }
    }
    if let Some(left) = due(view).and_then(|due| clock::left(due, model.now.wall)) {
        line = line.and(Role::Plain, format!("{gap}next in {left}"));
    }
    if view.file.as_ref().is_some_and(|file| !file.revised.is_empty()) {
        line = line.and(Role::Draft, format!("{gap}differs from file"));
    }
    let troubled = view.providers.iter().filter(|provider| provider.trouble.is_some());
    for provider in troubled {
        let text = match provider.unreachable_hosts.as_slice() {
            [] => format!("{} unreachable", provider.name),
            [host] => host.headline(),
            hosts => format!("{} hosts of {} unreachable", hosts.len(), provider.name),
        };
        line = line.and(Role::Bad, format!("{gap}{text}"));
    }
    line
}

/// Adds the share of errors of the first service that has too many, over all of its releases.
fn failing_traffic(line: Line, model: &Model, gap: &str) -> Line {
    let features = &model.facts.report.features;
    if features.is_site_down {
        return line.and(Role::Plain, gap).and(Role::Bad, "the site is down");
    }
    let Some(failing) = features.traffic.iter().find(|traffic| traffic.is_failing()) else {
        return line;
    };
    let all = || model.traffic_of(&failing.service);
    let errors = all().map(|traffic| traffic.errors).fold(0, u64::saturating_add);
    let requests = all().map(|traffic| traffic.requests).fold(0, u64::saturating_add);
    let text = format!("{}: {} errors", failing.service, error_share(errors, requests));
    line.and(Role::Plain, gap).and(Role::Bad, text)
}

/// Adds the hourly price, the spend, and the next or last expiry.
fn budget(mut line: Line, cost: &CostView, gap: &str) -> Line {
    if cost.has_prices() {
        let limit = cost.max_total.map(|limit| format!(" of {limit}")).unwrap_or_default();
        line = line
            .and(Role::Plain, format!("{gap}{}/h{gap}spent {}{limit}", cost.per_hour, cost.spent));
    }
    if cost.next.is_some() {
        return line.and(Role::Plain, gap).and(Role::Hold, "EXPIRED (budget clear)");
    }
    match cost.next_expiry() {
        Some(at) => {
            line.and(Role::Plain, format!("{gap}expires in {}", clock::length(at.since(cost.at))))
        }
        None => line,
    }
}

/// Replaces the run's state in history mode.
fn as_of(model: &Model, view: &RunView) -> String {
    let trigger = view.passes.first().map(|pass| format!(", trigger: {}", pass.trigger));
    let trigger = trigger.unwrap_or_default();
    let (time, zone) = (model.zone().of_day(view.at), model.zone().name());
    let (step, leave) = (model.keys("[ ]"), model.keys("Esc"));
    format!(" as of {time} {zone}{trigger}. {step} step, {leave} live view ")
}

fn badge(line: Line, view: &RunView, gap: &str) -> Line {
    match view.holds.len() {
        0 => line,
        open => line.and(Role::Plain, gap).and(Role::Hold, format!("holds {open} [5]")),
    }
}

fn disconnected(model: &Model, line: Line) -> Line {
    let Link::Lost(Lost { why, incompatible, retry, .. }) = &model.link else { return line };
    let word = if *incompatible { " INCOMPATIBLE" } else { " DISCONNECTED" };
    let retry = retry.as_ref().map(|retry| match clock::left(retry.at, model.now.wall) {
        Some(left) => format!("retry {} in {left} (R now): ", retry.nth),
        None => format!("retry {}: ", retry.nth),
    });
    let retry = retry.unwrap_or_default();
    let from = match &model.shown {
        Some(view) => {
            let (time, zone) = (model.zone().of_day(view.at), model.zone().name());
            format!(". Showing data from {time} {zone}")
        }
        None => String::new(),
    };
    line.and(Role::Bad, word).and(Role::Plain, format!("  {retry}{why}{from}. The draft is kept."))
}

/// A one-line summary for small screens.
pub(crate) fn brief(model: &Model) -> Line {
    let (fresh, word) = freshness(model);
    let Some(view) = model.shown.as_deref() else { return Line::of(fresh, word) };
    if model.past.is_some() {
        // Past run states are not recorded.
        return badge(Line::of(fresh, word), view, " ");
    }
    let (role, name) = state(model, view);
    let line = Line::of(role, name).and(Role::Plain, format!(" {}/{}", view.ready, view.want));
    let line = failing_traffic(badge(line, view, " "), model, " ").and(Role::Plain, " ");
    let rights = if model.options.read_only { " [RO]" } else { "" };
    line.and(fresh, word).and(Role::Plain, format!("{rights} {}", view.run))
}

fn state(model: &Model, view: &RunView) -> (Role, &'static str) {
    match model.facts.report.features.run_state(view.state) {
        RunState::Converged => (Role::Good, "CONVERGED"),
        RunState::Converging => (Role::Busy, "CONVERGING"),
        RunState::Held => (Role::Hold, "HELD"),
        RunState::Unattended => (Role::Draft, "UNSUPERVISED"),
    }
}
