//! Formats volumes, networks and services for `status`, `explain` and the end of a change.

use driver_protocol::{Edit, ResourceView};
use reconciler_core::{id::ResourceKind, resource::ResourceStatus};

/// The table of `status`. With `problems`, resources that are ready or kept are left out.
pub fn table(resources: &[ResourceView], problems: bool) -> Vec<String> {
    let is_fine =
        |it: &ResourceView| matches!(it.status, ResourceStatus::Ready | ResourceStatus::Kept);
    let row = |it: &ResourceView| {
        let location = it.location.as_deref().unwrap_or("-");
        [&it.id.to_string(), it.status.as_str(), location, &it.reason].map(str::to_owned)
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
    let remark = |it: &ResourceView| {
        Some(format!("{} is {}; to delete it: {}", it.id, it.status.as_str(), it.next.as_ref()?))
    };
    let warning =
        |view: &ResourceView| Some(format!("warning: {} {}", view.id, view.warning.as_ref()?));
    resources.iter().filter_map(warning).chain(resources.iter().filter_map(remark)).collect()
}

/// The output of `explain`.
pub fn explanation(it: &ResourceView) -> Vec<String> {
    let used_by: Vec<_> = it.used_by.iter().map(ToString::to_string).collect();
    let state = [
        ("status", Some(it.status.as_str().to_owned())),
        ("location", it.location.clone()),
        ("declared", Some(if it.declared { "yes" } else { "no" }.to_owned())),
        ("used by", (!used_by.is_empty()).then(|| used_by.join(", "))),
    ];
    let state = state.into_iter().filter_map(|(name, value)| Some((name, value?)));
    let rows =
        state.chain(it.spec.keys()).chain(it.next.clone().map(|next| ("to delete it", next)));
    let rows = rows.map(|(name, value)| format!("  {name:<19} {value}"));
    [headline(it)].into_iter().chain(rows).collect()
}

/// A resource's status and its reason in one line.
pub fn headline(it: &ResourceView) -> String {
    format!("{}: {}: {}", it.id, it.status.as_str(), it.reason)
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
        is_served.then(|| format!("service {name}: {place}"))
    };
    resources.iter().filter_map(line).collect()
}
