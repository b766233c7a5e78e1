//! Finds the services that a deploy replaces because their nodes have old secrets or options.

use alloc::{collections::BTreeSet, vec::Vec};

use super::options::{outdated_options, staying};
use crate::{
    desired::{ApplyOptions, ClusterShape, GroupKind, RunNodeGroupSpec, SecretRef},
    id::GroupId,
    observed::{ClusterState, NodeRecord},
};

/// A service whose nodes were started with something that a new node would not get.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub struct OutdatedService<'a> {
    /// The group.
    pub group: &'a GroupId,
    /// The secrets that have another value now.
    pub secrets: BTreeSet<SecretRef>,
    /// The names of the provider's options that have.
    pub options: BTreeSet<&'a str>,
}

/// Lists the services of `desired` whose nodes would stay with old secrets or options, in name order.
/// `request` has the options of the deploy, and `live` is the shape before it.
///
/// A job is never listed, because a replacement would end its work or repeat it.
#[doc(hidden)]
pub fn outdated_services<'a>(
    observed: &'a ClusterState,
    live: &ClusterShape,
    desired: &ClusterShape,
    request: &ApplyOptions,
) -> Vec<OutdatedService<'a>> {
    let with_options = outdated_options(observed, desired);
    let mut found = Vec::new();
    for (group, state) in observed.groups() {
        let Some(wanted) = desired.group(group) else { continue };
        if wanted.policy.kind != GroupKind::Service {
            continue;
        }

        // A stopped workload gets the present secrets at its next start.
        let mut secrets = BTreeSet::new();
        for node in
            state.records().filter(|node| staying(node, wanted) && node.stage.has_workload())
        {
            secrets.extend(changed_secrets(node, wanted, live, request));
        }

        let options = with_options.iter().find(|outdated| outdated.group == group);
        let options = options.map(|outdated| outdated.names.clone()).unwrap_or_default();
        if !secrets.is_empty() || !options.is_empty() {
            found.push(OutdatedService { group, secrets, options });
        }
    }
    found
}

fn changed_secrets(
    node: &NodeRecord,
    wanted: &RunNodeGroupSpec,
    live: &ClusterShape,
    request: &ApplyOptions,
) -> Vec<SecretRef> {
    let brought = &request.release.values;
    let on_trial = live.origin().releases.values.on_trial.get(&wanted.revision);

    // An earlier deploy to the server has brought the same set, and these are its new nodes.
    if brought.secrets.is_some() && on_trial == Some(&brought.secrets) {
        return Vec::new();
    }

    let recorded = request.changed_secrets.get(&(node.slot.clone(), node.revision));
    let is_changed = |secret: &&SecretRef| {
        let is_rotated = brought.secrets.is_some() && brought.rotated.contains(*secret);
        is_rotated || recorded.is_some_and(|changed| changed.contains(*secret))
    };
    wanted.spec.all_secrets().secret_env.values().filter(is_changed).cloned().collect()
}
