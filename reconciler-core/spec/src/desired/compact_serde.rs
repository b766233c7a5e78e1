//! Serialises specs and policies for the journal, omitting fields that have their default value.
//!
//! A record is written with every step of its node, and these two would be most of it. The omitted
//! defaults are part of the journal format: a test pins them, and changing one needs a migration.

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

#[doc(hidden)]
pub fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// A type with a compact form. Use this module in `#[serde(with)]` on an `Arc` of such a type.
#[doc(hidden)]
pub trait Compact: Sized {
    fn write<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error>;
    fn read<'de, D: Deserializer<'de>>(from: D) -> Result<Self, D::Error>;
}

#[doc(hidden)]
pub fn serialize<S: Serializer>(value: &Arc<impl Compact>, to: S) -> Result<S::Ok, S::Error> {
    value.write(to)
}

#[doc(hidden)]
pub fn deserialize<'de, D: Deserializer<'de>, T: Compact>(from: D) -> Result<Arc<T>, D::Error> {
    T::read(from).map(Arc::new)
}

impl Compact for Policy {
    fn write<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        CompactPolicy::serialize(self, to)
    }

    fn read<'de, D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        CompactPolicy::deserialize(from)
    }
}

impl Compact for NodeSpec {
    fn write<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        CompactSpec::serialize(self, to)
    }

    fn read<'de, D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        CompactSpec::deserialize(from)
    }
}

#[derive(Serialize, Deserialize)]
#[serde(remote = "Policy")]
struct CompactPolicy {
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
struct CompactSpec {
    role: String,
    provider: ProviderName,
    #[serde(default, skip_serializing_if = "is_default")]
    shape: DesiredNodeShape,
    #[serde(with = "CompactBoot")]
    boot: BootSpec,
    #[serde(default, skip_serializing_if = "is_default")]
    join: JoinMode,
}

#[derive(Serialize, Deserialize)]
#[serde(remote = "BootSpec")]
struct CompactBoot {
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

    /// Asserts that both forms parse to the same value, and that the compact one is written.
    fn assert_equivalent<T: Compact + Serialize>(compact: &Value, full: &Value) {
        assert_eq!(&serde_json::to_value(T::read(compact).unwrap()).unwrap(), full);
        assert_eq!(&T::read(full).unwrap().write(Serializer).unwrap(), compact);
    }

    /// A newer version must read a stored record with the defaults that it was written with.
    #[test]
    fn omitted_defaults_never_change() {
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
        assert_equivalent::<Policy>(&json!({ "settle": 1, "stable": 2, "stop_grace": 3 }), &policy);
        let spec = json!({
            "role": "web", "provider": "process", "join": "none",
            "shape": { "image": null, "cpu_millis": null, "memory_mib": null, "disk_gib": null,
                "gpus": null, "labels": {} },
            "boot": { "command": ["a"], "env": {}, "workdir": null, "ports": [], "verify": [] },
        });
        let compact = json!({ "role": "web", "provider": "process", "boot": { "command": ["a"] } });
        assert_equivalent::<NodeSpec>(&compact, &spec);
    }
}
