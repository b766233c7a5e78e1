//! The services, with the requests that each release has answered.

use driver_protocol::{DomainView, ResourceView, resource::TrafficView};
use reconciler_core::{
    id::{ResourceKind, ResourceName},
    resource::ResourceStatus,
    time::Timestamp,
};
use tui_kit::style::{chart::sparkline, clock, palette::Role};
use tui_model::model::Model;
use tui_text::report;

use super::columns::{Column, left, plain, right};
use crate::paint::Line;

pub(super) const COLUMNS: &[Column] = &[
    left("SERVICE", 0),
    left("STATUS", 1),
    right("REL", 0),
    right("REQ/MIN", 2),
    right("ERRORS", 0),
    right("P50", 5),
    right("P95", 3),
    left("LAST 3 MINUTES", 4),
    left("ADDRESS", 6),
];

pub(super) fn cells(model: &Model, name: &ResourceName, older: usize) -> Option<Vec<Line>> {
    let view = model.resource(ResourceKind::Service, name)?;
    let is_first = older == 0;
    let mut cells =
        vec![plain(name.as_str()), if is_first { status(view) } else { Line::default() }];
    match model.rows_of(name).get(older).copied().flatten() {
        Some(traffic) => cells.extend(figures(model, traffic)),
        None => cells.resize(COLUMNS.len() - 1, Line::default()),
    }
    let address = view.domains.first().map(|domain| &domain.url).or(view.location.as_ref());
    cells.push(plain(address.filter(|_| is_first).cloned().unwrap_or_default()));
    Some(cells)
}

/// The condition of a service or a volume.
pub(super) fn status(view: &ResourceView) -> Line {
    let condition = report::condition(view);
    match (view.status, view.nodes) {
        _ if report::is_broken(view) => Line::of(Role::Bad, condition),
        (ResourceStatus::Ready, Some(nodes)) => {
            let role = if nodes.ready >= nodes.want { Role::Good } else { Role::Busy };
            Line::of(role, format!("{}/{} {condition}", nodes.ready, nodes.want))
        }
        (ResourceStatus::Ready, None) => Line::of(Role::Good, condition),
        (ResourceStatus::Kept, _) => Line::of(Role::Faint, condition),
        _ => Line::of(Role::Busy, condition),
    }
}

fn figures(model: &Model, traffic: &TrafficView) -> [Line; 6] {
    let release = match (traffic.release, &traffic.revision) {
        (Some(number), _) => number.to_string(),
        (None, Some(_)) => "-".to_owned(),
        (None, None) => "none".to_owned(),
    };
    let role = match traffic.errors {
        _ if traffic.is_failing() => Role::Bad,
        0 => Role::Plain,
        _ => Role::Draft,
    };
    [
        plain(release),
        plain(traffic.requests.to_string()),
        Line::of(role, report::error_share(traffic.errors, traffic.requests)),
        plain(report::latency(traffic, traffic.p50_ms)),
        plain(report::latency(traffic, traffic.p95_ms)),
        chart(model, traffic),
    ]
}

/// The requests of each step, on one scale for all releases of the service. A step with errors is red.
fn chart(model: &Model, traffic: &TrafficView) -> Line {
    let steps = model.traffic_of(&traffic.service).flat_map(|other| &other.steps);
    let top = steps.map(|step| step.requests).max().unwrap_or(0);
    let mut line = Line::default();
    for step in &traffic.steps {
        let role = match (step.requests, step.errors) {
            (0, _) => Role::Faint,
            (_, 0) => Role::Good,
            (_, _) => Role::Bad,
        };
        line = line.and(role, sparkline(&[step.requests], top, model.options.ascii));
    }
    line
}

pub(super) fn details(model: &Model, name: &ResourceName) -> Option<Vec<(Role, String)>> {
    let view = model.resource(ResourceKind::Service, name)?;
    let mut details: Vec<_> = view.domains.iter().map(|one| domain(one, model.now.wall)).collect();
    details.extend(view.warning.clone().map(|warning| (Role::Bad, warning)));
    let address = view.location.as_ref().map(|address| format!("{address}: ")).unwrap_or_default();
    let role = if report::is_broken(view) { Role::Bad } else { Role::Plain };
    details.push((role, format!("{address}{}", view.reason)));
    details.sort_by_key(|(role, _)| *role != Role::Bad);
    Some(details)
}

fn domain(view: &DomainView, now: Timestamp) -> (Role, String) {
    let url = &view.url;
    if let Some(problem) = &view.problem {
        return (Role::Bad, format!("{url}: {problem}"));
    }
    match view.valid_until.map(|until| clock::left(until, now)) {
        Some(None) => (Role::Bad, format!("{url}: its certificate has expired")),
        _ if view.pending => (Role::Busy, format!("{url} is not served yet")),
        Some(Some(left)) => (Role::Plain, format!("{url}, certificate for {left} more")),
        None => (Role::Plain, url.clone()),
    }
}
