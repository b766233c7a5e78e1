//! Turns the warnings and the changed options of providers into drift for `status`, `explain` and `plan`.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use driver_protocol::DriftView;
use executor_plugin::Warning;
use reconciler_core::{
    desired::ClusterShape,
    drift::{DriftKind, OutdatedOptions, Repair, Severity, outdated_options},
    id::{GroupId, ProviderName},
    observed::{ClusterState, NodeRecord},
};

/// The latest warnings of each provider.
pub type Warnings = Arc<BTreeMap<ProviderName, Vec<Warning>>>;

/// Shows the warnings that still apply and the outdated options of nodes, given the `wanted` shape.
///
/// A warning about a group is dropped if the node is about to be replaced or removed anyway.
pub fn as_drift<'a>(
    warnings: impl IntoIterator<Item = &'a Warning>,
    cluster: &ClusterState,
    live: &ClusterShape,
    wanted: &ClusterShape,
) -> Vec<DriftView> {
    let subject = |warning: &Warning| {
        if warning.written.is_some() {
            return None;
        }
        let has_lease =
            |one: &&NodeRecord| one.stage.lease().is_some_and(|it| it.id == warning.lease);
        let record = cluster.record(&warning.slot)?.attempts().find(has_lease)?;
        if warning.kind == DriftKind::Unhealthy {
            return record.stage.workload().map(|_| warning.slot.to_string());
        }
        let group = wanted.wanted(&warning.slot)?;
        (group.revision == record.revision).then(|| group.group.to_string())
    };
    let mut seen = BTreeSet::new();
    let mut drift: Vec<DriftView> = warnings
        .into_iter()
        .filter_map(|warning| Some((subject(warning)?, warning)))
        .filter(|(subject, warning)| seen.insert((subject.clone(), warning.kind)))
        .map(|(subject, Warning { kind, reason, expected, found, slot, .. })| DriftView {
            subject,
            kind: *kind,
            severity: Severity::Warning,
            repair: Repair::Person,
            expected: expected.clone(),
            found: found.clone(),
            reason: moved_tag(live, &slot.group)
                .filter(|_| *kind == DriftKind::Image)
                .unwrap_or(reason)
                .to_owned(),
            detail: format!("desired={expected};observed={found}"),
            way_out: None,
        })
        .chain(outdated_options(cluster, wanted).iter().map(options_drift))
        .collect();
    drift.sort_by(|a, b| (&a.subject, a.kind).cmp(&(&b.subject, b.kind)));
    drift
}

/// Values are not shown, because only their digests are recorded.
fn options_drift(OutdatedOptions { group, names, nodes }: &OutdatedOptions<'_>) -> DriftView {
    let names = names.iter().copied().collect::<Vec<_>>().join(", ");
    let command = format!("levelhead restart --rolling {group}");
    let subject = if *nodes == 1 { "1 node was".to_owned() } else { format!("{nodes} nodes were") };
    DriftView {
        subject: group.to_string(),
        kind: DriftKind::Revision,
        severity: Severity::Warning,
        repair: Repair::Person,
        expected: "the declared options".to_owned(),
        found: format!("different {names}"),
        reason: format!(
            "{subject} started with other options; run `{command}` to apply the new ones"
        ),
        detail: format!("desired=the declared options;observed=other {names}"),
        way_out: Some(command),
    }
}

/// The advice for a moved tag, if `up` would roll it out.
fn moved_tag(live: &ClusterShape, group: &GroupId) -> Option<&'static str> {
    let has_failed = live.failed_updates().any(|(failed, _)| failed == group);
    live.origin().follows_image(group).then_some(if has_failed {
        "the tag names another image, and the last update failed; rebuild or retag it before the next `levelhead up`"
    } else {
        "the tag now names another image; `levelhead up` rolls it out"
    })
}
