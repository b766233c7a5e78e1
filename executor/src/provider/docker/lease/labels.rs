//! Names and labels: what says of a container whose it is (C12, D11).
//!
//! Labels say which attempt a container is of. An image that is committed from it hands them on to containers of
//! anybody's, so it takes the journaled id or the name that is derived here to prove that it is ours (C4).

use std::collections::{BTreeMap, HashMap};

use reconciler_core::{
    effect::{LeaseRevision, NodeRequest},
    id::{AttemptId, AttemptOrdinal, Fence, IdempotencyKey, LogicalNodeId, Uuid},
};

use super::ports::PortPair;
use crate::provider::docker::data::NodeData;

pub(crate) const RUN: &str = "levelhead.run";
pub(crate) const PROVIDER: &str = "levelhead.provider";
pub(crate) const SLOT: &str = "levelhead.slot";
pub(crate) const ATTEMPT: &str = "levelhead.attempt";
pub(crate) const ORDINAL: &str = "levelhead.ordinal";
pub(crate) const FENCE: &str = "levelhead.fence";
pub(crate) const ROLE: &str = "levelhead.role";
/// The key of the request that made it.
pub(crate) const KEY: &str = "levelhead.key";
pub(crate) const REVISION: &str = "levelhead.revision";
/// The image by the name that the operator gave it.
pub(crate) const IMAGE: &str = "levelhead.image";
pub(crate) const PORTS: &str = "levelhead.ports";
/// The mounts that were declared when it was made, a line each.
pub(crate) const MOUNTS: &str = "levelhead.mounts";
/// Stands on a node that has volumes of its own, which go with it.
pub(crate) const VOLUMES: &str = "levelhead.volumes";
/// On a container, the slot volumes that it mounts. On a slot volume, the data set that it is part of.
pub(crate) const DATA: &str = "levelhead.data";
/// Which hook, on the container of one.
pub(crate) const HOOK: &str = "levelhead.hook";

pub(crate) type Labels = HashMap<String, String>;

/// What a container is there for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    /// It is the node.
    Node,
    /// It ran, or runs, a verify command.
    Verify,
    /// It ran, or runs, a hook.
    Hook,
}

impl Role {
    const ALL: [Self; 3] = [Self::Node, Self::Verify, Self::Hook];

    pub(crate) const fn as_str(self) -> &'static str {
        match self {
            Self::Node => "node",
            Self::Verify => "verify",
            Self::Hook => "hook",
        }
    }
}

/// Whose a container is, by its labels.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Mark {
    pub(crate) run: Uuid,
    pub(crate) provider: String,
    pub(crate) slot: LogicalNodeId,
    pub(crate) attempt: AttemptId,
    pub(crate) fence: Fence,
    pub(crate) role: Role,
    pub(crate) key: Option<IdempotencyKey>,
    pub(crate) revision: Option<LeaseRevision>,
    pub(crate) ports: BTreeMap<String, PortPair>,
    pub(crate) mounts: Option<String>,
    /// `None` on a container made by release 0.1.
    pub(crate) data: Option<NodeData>,
}

impl Mark {
    /// Reads the labels of a container; says which of them makes no sense.
    pub(crate) fn read(labels: &Labels) -> Result<Self, String> {
        let text =
            |name: &str| labels.get(name).ok_or_else(|| format!("it lacks the label {name}"));
        let odd = |name: &str| format!("its label {name} makes no sense");
        let role = text(ROLE)?;
        let ordinal: u64 = text(ORDINAL)?.parse().map_err(|_odd| odd(ORDINAL))?;
        let fence: u64 = text(FENCE)?.parse().map_err(|_odd| odd(FENCE))?;
        let ports = labels.get(PORTS).map_or(Ok(BTreeMap::new()), |text| {
            serde_json::from_str(text).map_err(|_odd| odd(PORTS))
        })?;
        let key = labels.get(KEY).map(|text| text.parse().map_err(|_odd| odd(KEY)));
        let revision = labels.get(REVISION).map(|text| text.parse().map_err(|_odd| odd(REVISION)));
        let data =
            labels.get(DATA).map(|text| serde_json::from_str(text).map_err(|_odd| odd(DATA)));
        Ok(Self {
            run: text(RUN)?.parse().map_err(|_odd| odd(RUN))?,
            provider: text(PROVIDER)?.clone(),
            slot: text(SLOT)?.parse().map_err(|_odd| odd(SLOT))?,
            attempt: AttemptId {
                ordinal: AttemptOrdinal::new(ordinal),
                uuid: text(ATTEMPT)?.parse().map_err(|_odd| odd(ATTEMPT))?,
            },
            fence: Fence::new(fence),
            role: Role::ALL
                .into_iter()
                .find(|known| known.as_str() == role)
                .ok_or_else(|| odd(ROLE))?,
            key: key.transpose()?,
            revision: revision.transpose()?,
            ports,
            mounts: labels.get(MOUNTS).cloned(),
            data: data.transpose()?,
        })
    }

    /// True if a container with this mark is given `name` here.
    pub(crate) fn derives(&self, name: &str) -> bool {
        let rest = name.strip_prefix(&node_name(&self.slot, self.attempt.uuid));
        rest.is_some_and(|rest| match self.role {
            Role::Node => rest.is_empty(),
            Role::Verify => rest.starts_with("-verify-"),
            Role::Hook => rest.starts_with("-hook-"),
        })
    }

    /// True if it is of this attempt.
    pub(crate) fn is_of(&self, run: Uuid, slot: &LogicalNodeId, attempt: Uuid) -> bool {
        self.run == run && self.slot == *slot && self.attempt.uuid == attempt
    }
}

/// The labels of everything that is made for one attempt: containers and volumes.
pub(crate) fn of_attempt(request: &NodeRequest, provider: &str, fence: Fence) -> Labels {
    let pairs = [
        (RUN, request.run.to_string()),
        (PROVIDER, provider.to_owned()),
        (SLOT, request.slot.to_string()),
        (ATTEMPT, request.attempt.uuid.to_string()),
        (ORDINAL, request.attempt.ordinal.to_string()),
        (FENCE, fence.to_string()),
        (REVISION, LeaseRevision::new(request.revision).to_string()),
    ];
    pairs.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
}

/// The filter that finds what carries these labels.
pub(crate) fn filter<const N: usize>(labels: [(&str, String); N]) -> HashMap<String, Vec<String>> {
    let labels = labels.map(|(name, value)| format!("{name}={value}"));
    HashMap::from([("label".to_owned(), labels.to_vec())])
}

/// The name of an attempt's container: it derives from the attempt, so that a second creation collides.
pub(crate) fn node_name(slot: &LogicalNodeId, attempt: Uuid) -> String {
    format!("levelhead-{slot}-{attempt}")
}

/// The name of the container of one request of a hook.
pub(crate) fn hook_name(slot: &LogicalNodeId, attempt: Uuid, key: IdempotencyKey) -> String {
    format!("levelhead-{slot}-{attempt}-hook-{}", key.short())
}

/// A name for the container of a verify command, by the time: one that an earlier try left is not in its way.
pub(crate) fn verify_name(slot: &LogicalNodeId, attempt: Uuid) -> String {
    let time = std::time::UNIX_EPOCH.elapsed().unwrap_or_default();
    format!("{}-verify-{:x}", node_name(slot, attempt), time.as_micros())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn labels() -> Labels {
        let pairs = [
            (RUN, "07070707-0707-0707-0707-070707070707"),
            (PROVIDER, "box"),
            (SLOT, "web-3"),
            (ATTEMPT, "01010101-0101-0101-0101-010101010101"),
            (ORDINAL, "4"),
            (FENCE, "9"),
            (ROLE, "node"),
            (PORTS, r#"{"http":{"inside":80,"outside":20001}}"#),
        ];
        pairs.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
    }

    /// C12: identity is run, slot and attempt, and what is garbled is told, never guessed (C17).
    #[test]
    fn what_a_container_says_of_itself_is_read_whole_or_not_at_all() {
        let mark = Mark::read(&labels()).unwrap();
        assert!(mark.is_of(mark.run, &"web-3".parse().unwrap(), mark.attempt.uuid));
        assert!(!mark.is_of(mark.run, &"web-4".parse().unwrap(), mark.attempt.uuid));
        assert_eq!((mark.fence.get(), mark.ports["http"].outside), (9, 20_001));
        for name in [RUN, PROVIDER, SLOT, ATTEMPT, ORDINAL, FENCE, ROLE] {
            let mut lacking = labels();
            lacking.remove(name);
            assert!(Mark::read(&lacking).unwrap_err().contains(name), "{name}");
        }
        for name in [RUN, SLOT, ATTEMPT, ORDINAL, FENCE, ROLE, PORTS, KEY, REVISION] {
            let mut odd = labels();
            odd.insert(name.to_owned(), "?!".to_owned());
            assert!(Mark::read(&odd).unwrap_err().contains(name), "{name}");
        }
    }
}
