//! Gives the deployed code other variables, and repeats the setups that used a changed secret.

use alloc::{
    collections::BTreeMap,
    string::{String, ToString as _},
    sync::Arc,
    vec::Vec,
};

use serde::{Deserialize, Serialize};

use super::{BootEdit, ReleaseNote, Values, runs_at_deploy};
use crate::{
    desired::{ClusterShape, GroupKind, NodeSpec, RunNodeGroupSpec},
    id::GroupId,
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

/// The same generation with `specs`, which differ only in their variables.
pub fn with_variables(shape: &ClusterShape, specs: Vec<(GroupId, Arc<NodeSpec>)>) -> ClusterShape {
    let mut next = shape.with_specs(specs).at_generation(shape.generation);
    // A revision that the run has never had comes without the options of its probes.
    for name in shape.groups().map(|group| &group.group) {
        next = next.with_settings(name, shape.settings(name).cloned().unwrap_or_default());
    }
    next
}

fn uses_rotated(spec: &NodeSpec, values: &Values) -> bool {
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
/// Their setup is repeated only if it `has_other_secrets` than those that it ran with.
pub fn restarted(
    live: &ClusterShape,
    groups: &[GroupId],
    has_other_secrets: impl Fn(&NodeSpec) -> bool,
) -> ClusterShape {
    with_new_setups(live, &live.restarted_rolling(groups), |group| {
        groups.contains(&group.group) && has_other_secrets(&group.spec)
    })
}

/// `next`, the successor of `live`, with a new setup for each group that `needs_one`.
pub fn with_new_setups(
    live: &ClusterShape,
    next: &ClusterShape,
    needs_one: impl Fn(&RunNodeGroupSpec) -> bool,
) -> ClusterShape {
    let mark = live.requested_generation().to_string();
    next.with_code(|group| {
        let spec = NodeSpec::clone(&group.spec);
        if needs_one(group) { spec.with_setup_values(Some(&mark)) } else { spec }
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
