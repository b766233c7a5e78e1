//! A spec and a policy as records and steps have them in the journal: without the parts that nobody set.
//!
//! A record is written with each step of its node, and in full these two would be most of it. What is left out is part of
//! the journal's form: a test holds it still, and another default needs a migration.

use alloc::{collections::BTreeMap, string::String, sync::Arc, vec::Vec};

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{
    dependency::Gates,
    group::{BootSpec, DesiredNodeShape, JoinMode, NodeSpec, VerifyCommand},
    hooks::Hooks,
    policy::{GroupKind, Policy, RestartPolicy, Timeouts},
    probe::Probes,
    secret::SecretRef,
    update::UpdatePolicy,
};
use crate::{id::ProviderName, time::Millis};

/// True for what is left out.
pub(crate) fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// What has a terse form; this module is named in `#[serde(with)]` of a field that shares one.
pub(crate) trait Terse: Sized {
    fn write<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error>;
    fn read<'de, D: Deserializer<'de>>(from: D) -> Result<Self, D::Error>;
}

pub(crate) fn serialize<S: Serializer>(value: &Arc<impl Terse>, to: S) -> Result<S::Ok, S::Error> {
    value.write(to)
}

pub(crate) fn deserialize<'de, D: Deserializer<'de>, T: Terse>(
    from: D,
) -> Result<Arc<T>, D::Error> {
    T::read(from).map(Arc::new)
}

impl Terse for Policy {
    fn write<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        TersePolicy::serialize(self, to)
    }

    fn read<'de, D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        TersePolicy::deserialize(from)
    }
}

impl Terse for NodeSpec {
    fn write<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        TerseSpec::serialize(self, to)
    }

    fn read<'de, D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        TerseSpec::deserialize(from)
    }
}

#[derive(Serialize, Deserialize)]
#[serde(remote = "Policy")]
struct TersePolicy {
    settle: Millis,
    stable: Millis,
    stop_grace: Millis,
    #[serde(default, skip_serializing_if = "is_default")]
    restart: RestartPolicy,
    #[serde(default, skip_serializing_if = "is_default")]
    timeouts: Timeouts,
    #[serde(default, skip_serializing_if = "is_default")]
    max_lost_per_pass: Option<u32>,
    #[serde(default, skip_serializing_if = "is_default")]
    kind: GroupKind,
    #[serde(default, skip_serializing_if = "is_default")]
    after: Gates,
    #[serde(default, skip_serializing_if = "is_default")]
    update: UpdatePolicy,
    #[serde(default, skip_serializing_if = "is_default")]
    hooks: Hooks,
    #[serde(default, skip_serializing_if = "is_default")]
    probes: Probes,
}

#[derive(Serialize, Deserialize)]
#[serde(remote = "NodeSpec")]
struct TerseSpec {
    role: String,
    provider: ProviderName,
    #[serde(default, skip_serializing_if = "is_default")]
    shape: DesiredNodeShape,
    #[serde(with = "TerseBoot")]
    boot: BootSpec,
    #[serde(default, skip_serializing_if = "is_default")]
    join: JoinMode,
}

#[derive(Serialize, Deserialize)]
#[serde(remote = "BootSpec")]
struct TerseBoot {
    command: Vec<String>,
    #[serde(default, skip_serializing_if = "is_default")]
    env: BTreeMap<String, String>,
    #[serde(default, skip_serializing_if = "is_default")]
    secret_env: BTreeMap<String, SecretRef>,
    #[serde(default, skip_serializing_if = "is_default")]
    workdir: Option<String>,
    #[serde(default, skip_serializing_if = "is_default")]
    ports: Vec<String>,
    #[serde(default, skip_serializing_if = "is_default")]
    verify: Vec<VerifyCommand>,
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json, value::Serializer};

    use super::*;

    /// Both forms are read as the same, and the terse one is written.
    fn means<T: Terse + Serialize>(terse: &Value, full: &Value) {
        assert_eq!(&serde_json::to_value(T::read(terse).unwrap()).unwrap(), full);
        assert_eq!(&T::read(full).unwrap().write(Serializer).unwrap(), terse);
    }

    /// C13: a newer program reads a record as it was meant.
    #[test]
    fn what_is_left_out_never_changes() {
        let policy = json!({
            "settle": 1, "stable": 2, "stop_grace": 3,
            "restart": { "attempts": 5, "initial": 1_000, "cap": 60_000, "jitter_percent": 20 },
            "timeouts": { "create": 120_000, "endpoint": 300_000, "bootstrap": 300_000,
                "cancel": 120_000, "destroy": 120_000 },
            "max_lost_per_pass": null, "kind": "service", "after": {},
            "update": { "mode": "rolling", "max_surge": { "nodes": 0 },
                "max_unavailable": { "nodes": 1 }, "progress_deadline": 300_000,
                "observation": 0, "on_failure": "rollback" },
        });
        means::<Policy>(&json!({ "settle": 1, "stable": 2, "stop_grace": 3 }), &policy);
        let spec = json!({
            "role": "web", "provider": "process", "join": "none",
            "shape": { "image": null, "cpu_millis": null, "memory_mib": null, "disk_gib": null,
                "gpus": null, "labels": {} },
            "boot": { "command": ["a"], "env": {}, "workdir": null, "ports": [], "verify": [] },
        });
        let terse = json!({ "role": "web", "provider": "process", "boot": { "command": ["a"] } });
        means::<NodeSpec>(&terse, &spec);
    }
}
