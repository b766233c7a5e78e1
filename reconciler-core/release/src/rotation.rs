//! Gives the deployed code other variables, and repeats the setups that used a changed secret.

use alloc::{
    collections::BTreeMap,
    string::{String, ToString as _},
    sync::Arc,
    vec::Vec,
};

use serde::{Deserialize, Serialize};

use super::{BootEdit, Kind, ReleaseNote, Values, runs_at_deploy};
use crate::{
    desired::{ClusterShape, GroupKind, NodeSpec, RunNodeGroupSpec},
    id::{GroupId, RevisionDigest},
};

/// The request of `env set` or `env unset`. It has no value of a secret.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct VariablesEdit {
    pub groups: BTreeMap<GroupId, BootEdit>,
    pub note: ReleaseNote,
}

impl VariablesEdit {
    /// The next generation of `live`. A job such as a migration stays, because it would run again.
    pub fn applied_to(&self, live: &ClusterShape) -> ClusterShape {
        let values = &self.note.values;
        let mut specs = Vec::new();
        let mut restarted = Vec::new();
        for group in live
            .groups()
            .filter(|group| !group.spec.is_one_off() && !runs_at_deploy(live, &group.group))
        {
            let mut spec = NodeSpec::clone(&group.spec);
            if let Some(edit) = self.groups.get(&group.group) {
                edit.apply(&mut spec);
            }
            if group.policy.kind == GroupKind::Service
                && group.count > 0
                && uses_rotated(&spec, values)
            {
                restarted.push(group.group.clone());
            }
            specs.push((group.group.clone(), Arc::new(spec)));
        }
        let next = with_variables(live, specs);
        with_setups_repeated(live, &next.restarted_rolling(&restarted), values)
    }
}

/// The `target` of a rollback, in which the old code keeps the later changes of `env`.
///
/// Those belong to the run. Without them, old code would lose a new password, or write to a database
/// that has moved.
pub fn with_later_variables(live: &ClusterShape, target: &ClusterShape) -> ClusterShape {
    let mut specs = Vec::new();
    for group in target.groups() {
        let name = &group.group;
        if live.group(name).is_none_or(|present| present.revision != group.revision)
            && let Some(spec) = with_later_edits(live, name, group.revision, &group.spec)
        {
            specs.push((name.clone(), Arc::new(spec)));
        }
    }
    if specs.is_empty() { target.clone() } else { with_variables(target, specs) }
}

/// The kept revision that [`with_later_variables`] has made `group` of, if no deploy had that result.
pub fn restored_revision(live: &ClusterShape, group: &RunNodeGroupSpec) -> Option<RevisionDigest> {
    let releases = &live.origin().releases;
    let mut deploys = releases.list.iter().filter(|release| release.kind == Kind::Deploy);
    if deploys.any(|release| {
        release.groups.get(&group.group).is_some_and(|step| step.to == group.revision)
    }) {
        return None;
    }
    let mut kept = releases
        .kept
        .iter()
        .filter(|kept| kept.group == group.group && kept.revision != group.revision);
    let found = kept.find(|kept| {
        with_later_edits(live, &kept.group, kept.revision, &kept.spec).as_ref() == Some(&group.spec)
    })?;
    Some(releases.deployed_revision(&group.group, found.revision))
}

/// `None` if nothing changes, or if the person can only mean to undo those edits.
fn with_later_edits(
    live: &ClusterShape,
    name: &GroupId,
    revision: RevisionDigest,
    spec: &NodeSpec,
) -> Option<NodeSpec> {
    let releases = &live.origin().releases;
    let steps: Vec<_> = releases
        .list
        .iter()
        .filter_map(|release| Some((release, release.groups.get(name)?)))
        .collect();
    let later = steps.get(steps.iter().rposition(|(_, step)| step.from == Some(revision))?..)?;
    if later.iter().all(|(release, _)| release.refresh.is_some()) {
        return None;
    }
    let mut edited = spec.clone();
    for (_, step) in later {
        if let Some(edit) = &step.variables
            && !releases.is_on_trial(step)
        {
            edit.apply(&mut edited);
        }
    }
    (edited != *spec).then_some(edited)
}

/// The same generation with `specs`, which differ only in their variables.
fn with_variables(shape: &ClusterShape, specs: Vec<(GroupId, Arc<NodeSpec>)>) -> ClusterShape {
    let mut next = shape.with_specs(specs).at_generation(shape.generation);
    // A revision that the run has never had comes without the options of its probes.
    for name in shape.groups().map(|group| &group.group) {
        next = next.with_settings(name, shape.settings(name).cloned().unwrap_or_default());
    }
    next
}

pub(super) fn uses_rotated(spec: &NodeSpec, values: &Values) -> bool {
    spec.all_secrets().secret_env.values().any(|secret| values.rotated.contains(secret))
}

/// `target` with a new setup for each group that may have built a rotated secret into its files.
pub fn with_setups_repeated(
    live: &ClusterShape,
    target: &ClusterShape,
    values: &Values,
) -> ClusterShape {
    if values.rotated.is_empty() {
        return target.clone();
    }
    let set = values.secrets.as_ref().or(live.origin().releases.values.current.secrets.as_ref());
    target.with_code(|group| {
        let spec = NodeSpec::clone(&group.spec);
        let is_same = live.group(&group.group).is_some_and(|old| old.revision == group.revision);
        let would_run_again =
            is_same && (runs_at_deploy(target, &group.group) || spec.is_one_off());
        if would_run_again || !spec.setup_secrets().any(|secret| values.rotated.contains(secret)) {
            return spec;
        }
        spec.with_setup_values(set.map(String::as_str))
    })
}

/// The next generation of `live`, in which an update replaces the nodes of `groups`.
///
/// Only a server knows whether a secret has changed, so any other driver repeats each setup that gets one.
pub fn restarted(live: &ClusterShape, groups: &[GroupId]) -> ClusterShape {
    let releases = &live.origin().releases;
    let is_on_server = releases.values.current.secrets.is_some();
    let mark = live.requested_generation().to_string();
    live.restarted_rolling(groups).with_code(|group| {
        let spec = NodeSpec::clone(&group.spec);
        let repeats =
            !is_on_server && groups.contains(&group.group) && spec.setup_secrets().next().is_some();
        if repeats { spec.with_setup_values(Some(&mark)) } else { spec }
    })
}

/// The variables of `spec` whose secrets may have changed since release `number`.
pub fn newer_secrets<'a>(live: &ClusterShape, spec: &'a NodeSpec, number: u64) -> Vec<&'a str> {
    let values = &live.origin().releases.values;
    let is_unknown = values.current.variables.is_none();
    let newer = spec.boot.secret_env.iter().filter(|(_, secret)| {
        is_unknown || values.changed_in.get(secret).is_some_and(|first| *first > number)
    });
    newer.map(|(name, _)| name.as_str()).collect()
}
