//! Finds the service groups that have no ready node because something has failed.

use alloc::{format, string::String};

use super::{ProblemKind, Survey};
use crate::{
    desired::GroupKind, id::GroupId, observed::NodeRecord, reconcile::serving_without_ssh,
};

impl Survey<'_> {
    pub(super) fn add_services(&mut self) {
        for group in self.desired.groups() {
            let name = &group.group;
            let should_serve = group.policy.kind == GroupKind::Service
                && group.count_on() > 0
                && !group.spec.is_one_off();
            if !should_serve
                || self.desired.groups_behind(name).iter().any(|group| self.serves(group))
            {
                continue;
            }
            match self.cause(name) {
                Some(cause) => {
                    self.add(ProblemKind::ServiceDown, name.as_str(), Some(name), &cause);
                }
                // Its nodes are starting, as in a deploy.
                None => self.keep(ProblemKind::ServiceDown, name.as_str()),
            }
        }
    }

    fn serves(&self, group: &GroupId) -> bool {
        let gateways = self.observed.gateways();
        self.observed.group(group).is_some_and(|seen| seen.ready() > 0)
            || serving_without_ssh(self.observed, group)
                .any(|node| gateways.of_node(&node.spec).is_some())
    }

    fn cause(&self, group: &GroupId) -> Option<String> {
        let seen = self.observed.group(group)?;
        if let Some(hold) = seen.hold() {
            return Some(format!("it is on hold ({})", hold.code.as_str()));
        }
        seen.records().find_map(|node| Some(format!("{} {}", node.slot, trouble(node)?)))
    }
}

fn trouble(node: &NodeRecord) -> Option<&'static str> {
    if node.outage().is_some() || !node.left_behind().is_empty() {
        Some("has lost its host")
    } else if node.hold.is_some() {
        Some("is on hold")
    } else if node.deletion.is_none() && node.is_unready() && !node.is_stopping() {
        Some("fails its readiness probe")
    } else if node.backoff.failures > 0 {
        Some("has failed, and is being restarted")
    } else {
        None
    }
}
