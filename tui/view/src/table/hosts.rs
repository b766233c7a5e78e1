//! The SSH hosts.

use driver_protocol::{HostPlacement, HostView};
use tui_kit::style::{clock, palette::Role};
use tui_model::model::Model;
use tui_text::{command_hint::quoted, report};

use super::columns::{Column, left, listed, plain};
use crate::paint::Line;

pub(super) const COLUMNS: &[Column] = &[
    left("HOST", 0),
    left("STATUS", 0),
    left("PLACEMENT", 2),
    left("LABELS", 3),
    left("NODES", 1),
];

/// The most nodes that are named.
const NAMED_MAX: usize = 40;

/// One entry for each provider that declares the host.
fn entries<'a>(model: &'a Model, name: &'a str) -> impl Iterator<Item = &'a HostView> {
    model.facts.report.features.hosts.iter().filter(move |host| host.name == name)
}

/// The entry that knows of an outage, or else the first.
fn worst<'a>(model: &'a Model, name: &'a str) -> Option<&'a HostView> {
    entries(model, name).min_by_key(|host| host.unreachable.is_none())
}

fn nodes(model: &Model, name: &str) -> String {
    let all = || entries(model, name).flat_map(|host| &host.nodes);
    match all().count().saturating_sub(NAMED_MAX) {
        0 => listed(all()),
        more => format!("{} and {more} more", listed(all().take(NAMED_MAX))),
    }
}

pub(super) fn cells(model: &Model, name: &str) -> Option<Vec<Line>> {
    let host = worst(model, name)?;
    let role = if host.unreachable.is_some() { Role::Bad } else { Role::Good };
    let placement = if host.placement == HostPlacement::Open { Role::Plain } else { Role::Draft };
    Some(vec![
        plain(name),
        Line::of(role, report::host_status(host)),
        Line::of(placement, host.placement.as_str()),
        plain(listed(host.labels.iter().map(|(key, value)| format!("{key}={value}")))),
        plain(nodes(model, name)),
    ])
}

pub(super) fn details(model: &Model, name: &str) -> Option<Vec<(Role, String)>> {
    let host = worst(model, name)?;
    let mut details = Vec::new();
    if let Some(outage) = &host.unreachable {
        let length = clock::length(model.now.wall.since(outage.since));
        details.push((Role::Bad, format!("Unreachable for {length}: {}", outage.why)));
        let forget = model.options.place.command(&format!("host forget {}", quoted(name.as_ref())));
        details.push((
            Role::Plain,
            format!("If it is gone, and no server takes over its name: {forget}"),
        ));
    }
    let nodes = nodes(model, name);
    details
        .push((Role::Plain, format!("Nodes: {}", if nodes.is_empty() { "none" } else { &nodes })));
    let old = listed(entries(model, name).flat_map(|host| &host.old_copies));
    if !old.is_empty() {
        details
            .push((Role::Draft, format!("Old copies, which are stopped when it returns: {old}")));
    }
    let providers = listed(entries(model, name).map(|host| &host.provider));
    details.push((Role::Plain, format!("Provider: {providers}")));
    Some(details)
}
