//! Judges an application by the answers of the web server in front of it, such as PHP-FPM behind nginx.
//!
//! A gateway cannot see which node of the application has answered. So answers count only while one
//! revision has all of its nodes, and the verdict comes after the update.

use alloc::{collections::BTreeMap, vec::Vec};

use super::errors::judging;
use crate::{
    desired::{ClusterShape, RunNodeGroupSpec},
    id::GroupId,
    observed::{ClusterState, pages::Backend},
};

fn has_domains(desired: &ClusterShape, group: &GroupId) -> bool {
    desired.services().any(|(_, service)| service.group == *group && service.http.is_some())
}

/// The groups whose visitors judge `group`. A database has the same callers, so it takes `max_errors`.
fn fronts<'a>(desired: &'a ClusterShape, group: &GroupId) -> Vec<&'a GroupId> {
    if desired.settings(group).is_none_or(|own| own.max_errors.is_none())
        || has_domains(desired, group)
    {
        return Vec::new();
    }
    let callers = desired.groups().filter(|other| other.policy.after.contains_key(group));
    callers.map(|caller| &caller.group).filter(|caller| has_domains(desired, caller)).collect()
}

/// True if gateways count answers for `group`.
pub fn has_visitors(desired: &ClusterShape, group: &GroupId) -> bool {
    has_domains(desired, group) || !fronts(desired, group).is_empty()
}

fn is_settled(observed: &ClusterState, wanted: &RunNodeGroupSpec) -> bool {
    observed.rollout(&wanted.group).is_none()
        && observed.group(&wanted.group).is_some_and(|seen| {
            seen.outdated(wanted.revision).0 == 0 && !seen.is_behind(&wanted.power)
        })
}

/// The applications that the visitors of `front` judge.
pub fn backends(
    observed: &ClusterState,
    desired: &ClusterShape,
    front: &GroupId,
) -> BTreeMap<GroupId, Backend> {
    let mut found = BTreeMap::new();
    let Some(server) = desired.group(front) else { return found };
    for called in server.policy.after.keys().filter_map(|name| desired.group(name)) {
        if fronts(desired, &called.group).contains(&front) {
            let counts = is_settled(observed, called) && is_settled(observed, server);
            let judging = judging(observed, desired, &called.group);
            found.insert(
                called.group.clone(),
                Backend { judging, revision: counts.then_some(called.revision) },
            );
        }
    }
    found
}
