//! Turns the warnings and the changed options of providers into drift for `status`, `explain` and `plan`.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use driver_protocol::DriftView;
use executor_plugin::Warning;
use reconciler_core::{
    desired::{ClusterShape, GroupKind},
    drift::{DriftKind, OutdatedOptions, Repair, Severity, outdated_options},
    id::{GroupId, ProviderName},
    observed::{ClusterState, NodeRecord},
};

/// The latest warnings of each provider.
pub type Warnings = Arc<BTreeMap<ProviderName, Vec<Warning>>>;

/// Shows the warnings that still apply and the outdated options of nodes, given the `wanted` shape.
pub fn as_drift<'a>(
    warnings: impl IntoIterator<Item = &'a Warning>,
    cluster: &ClusterState,
    live: &ClusterShape,
    wanted: &ClusterShape,
) -> Vec<DriftView> {
    let mut drift = Vec::new();

    let mut shown = BTreeSet::new();
    for warning in warnings {
        let Some(subject) = subject_of(warning, cluster, wanted) else {
            continue;
        };

        // Each node of a group has the same warning, and one line is enough.
        if shown.insert((subject.clone(), warning.kind)) {
            drift.push(warning_drift(subject, warning, live));
        }
    }

    drift.extend(
        outdated_options(cluster, wanted).iter().map(|outdated| options_drift(outdated, wanted)),
    );
    drift.sort_by(|a, b| (&a.subject, a.kind).cmp(&(&b.subject, b.kind)));
    drift
}

/// Says that a cluster's objects may not be as declared, because of `cause`.
pub fn of_cluster(
    provider: &ProviderName,
    kind: DriftKind,
    reason: &str,
    cause: &str,
) -> DriftView {
    DriftView {
        subject: provider.to_string(),
        kind,
        severity: Severity::Warning,
        repair: Repair::Person,
        expected: "the declared objects".to_owned(),
        found: cause.to_owned(),
        reason: reason.to_owned(),
        detail: format!("desired=declared;observed={cause}"),
        way_out: None,
    }
}

/// The slot or group that `warning` is about, or `None` if it is not shown as drift.
fn subject_of(warning: &Warning, cluster: &ClusterState, wanted: &ClusterShape) -> Option<String> {
    // Files that a replacement would lose are a note of its plan.
    if warning.written.is_some() {
        return None;
    }

    // The provider may have warned about a node that has since been destroyed.
    let mut attempts = cluster.record(&warning.slot)?.attempts();
    let record = attempts.find(|attempt| has_lease(attempt, warning))?;

    // Health belongs to one node, and matters only while its workload runs.
    if warning.kind == DriftKind::Unhealthy {
        return record.stage.workload().map(|_| warning.slot.to_string());
    }

    // A node that is about to be removed or replaced needs no warning.
    let group = wanted.wanted(&warning.slot)?;
    if group.revision != record.revision {
        return None;
    }
    Some(group.group.to_string())
}

fn has_lease(attempt: &NodeRecord, warning: &Warning) -> bool {
    attempt.stage.lease().is_some_and(|lease| lease.id == warning.lease)
}

fn warning_drift(subject: String, warning: &Warning, live: &ClusterShape) -> DriftView {
    let Warning { kind, reason, expected, found, slot, .. } = warning;

    // The provider cannot know whether `up` follows the tag.
    let advice = if *kind == DriftKind::Image { moved_tag(live, &slot.group) } else { None };

    DriftView {
        subject,
        kind: *kind,
        severity: Severity::Warning,
        repair: Repair::Person,
        expected: expected.clone(),
        found: found.clone(),
        reason: advice.unwrap_or(reason).to_owned(),
        detail: format!("desired={expected};observed={found}"),
        way_out: None,
    }
}

/// Values are not shown, because only their digests are recorded.
fn options_drift(
    OutdatedOptions { group, names, nodes }: &OutdatedOptions<'_>,
    wanted: &ClusterShape,
) -> DriftView {
    let names = names.iter().copied().collect::<Vec<_>>().join(", ");
    let is_service =
        wanted.group(group).is_some_and(|group| group.policy.kind == GroupKind::Service);
    let advice = if is_service {
        "`levelhead up` applies the new ones"
    } else {
        "a job keeps those until it ends"
    };
    let subject = if *nodes == 1 { "1 node was".to_owned() } else { format!("{nodes} nodes were") };

    DriftView {
        subject: group.to_string(),
        kind: DriftKind::Revision,
        severity: Severity::Warning,
        repair: Repair::Person,
        expected: "the declared options".to_owned(),
        found: format!("different {names}"),
        reason: format!("{subject} started with other options; {advice}"),
        detail: format!("desired=the declared options;observed=other {names}"),
        way_out: is_service.then(|| "levelhead up".to_owned()),
    }
}

/// The advice for a moved tag, if `up` would roll it out.
fn moved_tag(live: &ClusterShape, group: &GroupId) -> Option<&'static str> {
    if !live.origin().follows_image(group) {
        return None;
    }

    if live.failed_updates().any(|(failed, _)| failed == group) {
        return Some(
            "the tag names another image, and the last update failed; rebuild or retag it before the next `levelhead up`",
        );
    }
    Some("the tag now names another image; `levelhead up` rolls it out")
}
