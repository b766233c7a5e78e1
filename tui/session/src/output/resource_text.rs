//! Formats volumes, networks and services for `status`, `explain` and the end of a change.

use std::net::SocketAddr;

use driver_protocol::{DomainView, Edit, ResourceView};
use reconciler_core::{id::ResourceKind, resource::ResourceStatus, time::Timestamp};
use tui_text::report::condition;

/// The table of `status`. With `problems`, resources that are ready or kept are left out.
pub fn table(resources: &[ResourceView], problems: bool) -> Vec<String> {
    let is_fine = |view: &ResourceView| {
        matches!(view.status, ResourceStatus::Ready | ResourceStatus::Kept) && !view.unreachable
    };
    let row = |it: &ResourceView| {
        let location = it.location.as_deref().unwrap_or("-");
        [&it.id.to_string(), condition(it), location, &it.reason].map(str::to_owned)
    };
    let mut shown: Vec<_> = resources.iter().filter(|it| !problems || !is_fine(it)).collect();
    if shown.is_empty() {
        return Vec::new();
    }
    shown.sort_by_key(|it| std::cmp::Reverse(it.id.kind));
    let heading = ["RESOURCE", "STATUS", "LOCATION", "REASON"].map(str::to_owned);
    let rows: Vec<_> = [heading].into_iter().chain(shown.into_iter().map(row)).collect();
    let width = |column: usize| rows.iter().map(|row| row[column].chars().count()).max();
    let [ids, statuses, places] = [0, 1, 2].map(|column| width(column).unwrap_or_default());
    let line = |[id, status, place, reason]: &[String; 4]| {
        format!("{id:<ids$}  {status:<statuses$}  {place:<places$}  {reason}")
    };
    [String::new()].into_iter().chain(rows.iter().map(line)).collect()
}

/// The lines of `status` with warnings, and with how to delete a kept volume or clear a lost one.
pub fn remarks(resources: &[ResourceView]) -> Vec<String> {
    let warning =
        |view: &ResourceView| Some(format!("warning: {} {}", view.id, view.warning.as_ref()?));
    let domains =
        resources.iter().flat_map(|it| it.domains.iter().map(|domain| domain_line(it, domain)));
    let warnings = resources.iter().filter_map(warning);
    domains
        .chain(warnings)
        .chain(resources.iter().filter_map(|view| remark(view, resources)))
        .collect()
}

fn remark(view: &ResourceView, all: &[ResourceView]) -> Option<String> {
    let id = &view.id;
    let next = view.next.as_ref()?;
    let original = view.spec.as_volume().and_then(|volume| volume.copy_of.as_ref());
    let mut lost = all.iter().filter(|other| other.status == ResourceStatus::Lost);
    if view.status == ResourceStatus::Kept
        && let Some(lost) = lost.find(|other| Some(&other.id.name) == original)
    {
        return Some(format!(
            "{id} is an old copy of the lost {}; if you have no newer backup, make one of it with `levelhead volume backup {} FILE`",
            lost.id, id.name
        ));
    }
    Some(format!("{id} is {}; {}: {next}", view.status.as_str(), purpose_of_next(view)))
}

fn purpose_of_next(view: &ResourceView) -> &'static str {
    if view.status == ResourceStatus::Lost { "to see its snapshots" } else { "to delete it" }
}

/// The address of a domain with its certificate, or its problem.
fn domain_line(service: &ResourceView, domain: &DomainView) -> String {
    let time = |at: Timestamp| {
        let at = i64::try_from(at.as_millis())
            .ok()
            .and_then(|ms| jiff::Timestamp::from_millisecond(ms).ok());
        at.unwrap_or_default().strftime("%F %R UTC").to_string()
    };
    let mut notes = Vec::from_iter(domain.pending.then(|| "not served yet".to_owned()));
    notes.extend(domain.redirects_to.as_ref().map(|main| format!("redirects to {main}")));
    notes.extend(domain.renewing.then(|| "being renewed".to_owned()));
    notes.extend(domain.valid_until.map(|until| format!("certificate until {}", time(until))));
    notes.extend(domain.authority.as_ref().map(|path| format!("signed by {path}")));
    notes.extend(domain.retry_at.map(|at| format!("next order at {}", time(at))));
    let notes = if notes.is_empty() { String::new() } else { format!(" ({})", notes.join(", ")) };
    let (name, url) = (&service.id.name, &domain.url);
    match &domain.problem {
        Some(problem) => format!("warning: {url}{notes}: {problem}"),
        None => format!("service {name}: {url}{notes}"),
    }
}

/// The output of `explain`.
pub fn explanation(it: &ResourceView) -> Vec<String> {
    let used_by: Vec<_> = it.used_by.iter().map(ToString::to_string).collect();
    let state = [
        ("status", Some(condition(it).to_owned())),
        ("location", it.location.clone()),
        ("declared", Some(if it.declared { "yes" } else { "no" }.to_owned())),
        ("used by", (!used_by.is_empty()).then(|| used_by.join(", "))),
    ];
    let state = state.into_iter().filter_map(|(name, value)| Some((name, value?)));
    let rows =
        state.chain(it.spec.keys()).chain(it.next.clone().map(|next| (purpose_of_next(it), next)));
    let rows = rows.map(|(name, value)| format!("  {name:<19} {value}"));
    [headline(it)].into_iter().chain(rows).collect()
}

/// A resource's status and its reason in one line.
pub fn headline(it: &ResourceView) -> String {
    format!("{}: {}: {}", it.id, condition(it), it.reason)
}

/// The lines after `up` and `down`: the address of each service, and the volumes that are kept.
pub fn outcome(edit: &Edit, resources: &[ResourceView]) -> Vec<String> {
    if !matches!(edit, Edit::File { .. } | Edit::Down) {
        return Vec::new();
    }
    let line = |it: &ResourceView| {
        let (name, place) = (&it.id.name, it.location.as_ref()?);
        if it.status == ResourceStatus::Kept {
            return Some(format!("kept volume {name}: {place}"));
        }
        let is_served = it.id.kind == ResourceKind::Service && it.status == ResourceStatus::Ready;
        // The loopback address of a server is of no use on the person's machine.
        let is_reachable = crate::remote_command::current().is_none()
            || !place.parse::<SocketAddr>().is_ok_and(|address| address.ip().is_loopback());
        (is_served && is_reachable && it.domains.is_empty())
            .then(|| format!("service {name}: {place}"))
    };
    let services: Vec<_> =
        resources.iter().filter(|it| it.id.kind == ResourceKind::Service).cloned().collect();
    resources.iter().filter_map(line).chain(remarks(&services)).collect()
}
