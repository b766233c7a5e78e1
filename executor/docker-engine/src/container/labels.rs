//! The names and labels that identify a container.
//!
//! Labels name the attempt, but an image that is committed from a container passes them on to
//! unrelated containers. Ownership is therefore proven only by the journaled id or the derived
//! name.

use std::{
    collections::{BTreeMap, HashMap},
    net::IpAddr,
};

use reconciler_model::{
    effect::{LeaseRevision, NodeRequest},
    id::{AttemptId, AttemptOrdinal, Fence, IdempotencyKey, LogicalNodeId, Uuid},
};

use super::{node_data::NodeData, port_pair::PortPair};

/// The labels by which other programs find the containers of a Compose project and service.
pub const COMPOSE_PROJECT: &str = "com.docker.compose.project";
pub const COMPOSE_SERVICE: &str = "com.docker.compose.service";

pub const RUN: &str = "levelhead.run";
pub const PROVIDER: &str = "levelhead.provider";
pub const SLOT: &str = "levelhead.slot";
pub const ATTEMPT: &str = "levelhead.attempt";
pub const ORDINAL: &str = "levelhead.ordinal";
pub const FENCE: &str = "levelhead.fence";
pub const ROLE: &str = "levelhead.role";
/// The idempotency key of the request that created the container.
pub const KEY: &str = "levelhead.key";
pub(crate) const REVISION: &str = "levelhead.revision";
/// The image name, as configured.
pub const IMAGE: &str = "levelhead.image";
pub const PORTS: &str = "levelhead.ports";
/// The provider's `publish` at creation, on a node that publishes ports on the engine's machine.
pub const PUBLISH: &str = "levelhead.publish";
/// The mounts that were declared at creation, one per line.
pub const MOUNTS: &str = "levelhead.mounts";
/// Set on a node with volumes that are removed with it.
pub const VOLUMES: &str = "levelhead.volumes";
/// On a container, the slot volumes that it mounts. On a slot volume, the data set that it is part
/// of.
pub const DATA: &str = "levelhead.data";
/// Set on a node whose group uses its health check, if it has one.
pub const HEALTH: &str = "levelhead.health";
/// The secret files and configs that are copied into a node, one per line.
pub const FILES: &str = "levelhead.files";
/// The hook point, on the container of a hook.
pub const HOOK: &str = "levelhead.hook";

pub type Labels = HashMap<String, String>;

/// The purpose of a container.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    Node,
    Verify,
    Hook,
}

impl Role {
    const ALL: [Self; 3] = [Self::Node, Self::Verify, Self::Hook];

    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Node => "node",
            Self::Verify => "verify",
            Self::Hook => "hook",
        }
    }
}

/// The identity of a container, read from its labels.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity {
    pub run: Uuid,
    pub provider: String,
    pub slot: LogicalNodeId,
    pub attempt: AttemptId,
    pub fence: Fence,
    pub role: Role,
    pub key: Option<IdempotencyKey>,
    pub revision: Option<LeaseRevision>,
    pub ports: BTreeMap<String, PortPair>,
    /// The address of the ports that name none. `None` before release 0.1.5.
    pub publish: Option<IpAddr>,
    pub mounts: Option<String>,
    /// True if the engine runs a health check that the group uses.
    pub is_checked: bool,
    /// `None` on a container made by release 0.1.
    pub data: Option<NodeData>,
}

impl Identity {
    /// Parses the labels of a container. The error names the label that is missing or invalid.
    pub fn read(labels: &Labels) -> Result<Self, String> {
        let text =
            |name: &str| labels.get(name).ok_or_else(|| format!("the label {name} is missing"));
        let invalid = |name: &str| format!("the label {name} is invalid");
        let role = text(ROLE)?;
        let ordinal: u64 = text(ORDINAL)?.parse().map_err(|_invalid| invalid(ORDINAL))?;
        let fence: u64 = text(FENCE)?.parse().map_err(|_invalid| invalid(FENCE))?;
        let ports = labels.get(PORTS).map_or(Ok(BTreeMap::new()), |text| {
            serde_json::from_str(text).map_err(|_invalid| invalid(PORTS))
        })?;
        let key = labels.get(KEY).map(|text| text.parse().map_err(|_invalid| invalid(KEY)));
        let revision =
            labels.get(REVISION).map(|text| text.parse().map_err(|_invalid| invalid(REVISION)));
        let publish =
            labels.get(PUBLISH).map(|text| text.parse().map_err(|_invalid| invalid(PUBLISH)));
        let data = labels
            .get(DATA)
            .map(|text| serde_json::from_str(text).map_err(|_invalid| invalid(DATA)));
        Ok(Self {
            run: text(RUN)?.parse().map_err(|_invalid| invalid(RUN))?,
            provider: text(PROVIDER)?.clone(),
            slot: text(SLOT)?.parse().map_err(|_invalid| invalid(SLOT))?,
            attempt: AttemptId {
                ordinal: AttemptOrdinal::new(ordinal),
                uuid: text(ATTEMPT)?.parse().map_err(|_invalid| invalid(ATTEMPT))?,
            },
            fence: Fence::new(fence),
            role: Role::ALL
                .into_iter()
                .find(|known| known.as_str() == role)
                .ok_or_else(|| invalid(ROLE))?,
            key: key.transpose()?,
            revision: revision.transpose()?,
            ports,
            publish: publish.transpose()?,
            mounts: labels.get(MOUNTS).cloned(),
            is_checked: labels.get(HEALTH).is_some_and(|value| value == "true"),
            data: data.transpose()?,
        })
    }

    /// The address of each port on the engine's machine, unless all are loopback addresses.
    pub fn published(&self) -> Option<String> {
        let publish = self.publish?;
        let addresses: Vec<_> =
            self.ports.iter().map(|(name, pair)| (name, pair.on_host(publish))).collect();
        if addresses.iter().all(|(_, address)| address.ip().is_loopback()) {
            return None;
        }

        let texts: Vec<_> =
            addresses.iter().map(|(name, address)| format!("{name}={address}")).collect();
        Some(texts.join(" "))
    }

    /// True if `name` is a name that this provider would give the container.
    pub fn derives(&self, name: &str) -> bool {
        let rest = name.strip_prefix(&node_name(&self.slot, self.attempt.uuid));
        rest.is_some_and(|rest| match self.role {
            Role::Node => rest.is_empty(),
            Role::Verify => rest.starts_with("-verify-"),
            Role::Hook => rest.starts_with("-hook-"),
        })
    }

    /// True if the container belongs to this attempt.
    pub fn is_of(&self, run: Uuid, slot: &LogicalNodeId, attempt: Uuid) -> bool {
        self.run == run && self.slot == *slot && self.attempt.uuid == attempt
    }
}

/// The labels of all containers and volumes of an attempt.
pub fn of_attempt(request: &NodeRequest, provider: &str, fence: Fence) -> Labels {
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

/// The engine filter that matches these labels.
pub fn filter<const N: usize>(labels: [(&str, String); N]) -> HashMap<String, Vec<String>> {
    let labels = labels.map(|(name, value)| format!("{name}={value}"));
    HashMap::from([("label".to_owned(), labels.to_vec())])
}

/// The name of an attempt's container. It is deterministic, so a second create conflicts.
pub fn node_name(slot: &LogicalNodeId, attempt: Uuid) -> String {
    format!("levelhead-{slot}-{attempt}")
}

/// The name of the container for one hook request.
pub fn hook_name(slot: &LogicalNodeId, attempt: Uuid, key: IdempotencyKey) -> String {
    format!("levelhead-{slot}-{attempt}-hook-{}", key.short())
}

/// A name for the container of a verify command. It includes the time, so it cannot conflict with
/// an earlier try.
pub fn verify_name(slot: &LogicalNodeId, attempt: Uuid) -> String {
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

    #[test]
    fn a_missing_or_invalid_label_is_an_error() {
        let identity = Identity::read(&labels()).unwrap();
        assert!(identity.is_of(identity.run, &"web-3".parse().unwrap(), identity.attempt.uuid));
        assert!(!identity.is_of(identity.run, &"web-4".parse().unwrap(), identity.attempt.uuid));
        assert_eq!((identity.fence.get(), identity.ports["http"].outside), (9, 20_001));
        for name in [RUN, PROVIDER, SLOT, ATTEMPT, ORDINAL, FENCE, ROLE] {
            let mut lacking = labels();
            lacking.remove(name);
            assert!(Identity::read(&lacking).unwrap_err().contains(name), "{name}");
        }
        for name in [RUN, SLOT, ATTEMPT, ORDINAL, FENCE, ROLE, PORTS, KEY, REVISION] {
            let mut invalid = labels();
            invalid.insert(name.to_owned(), "?!".to_owned());
            assert!(Identity::read(&invalid).unwrap_err().contains(name), "{name}");
        }
    }
}
