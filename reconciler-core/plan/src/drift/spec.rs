//! Compares a node's spec with the declared one.
//!
//! Variables and commands are named but not shown, because they may contain secrets.

use alloc::{collections::BTreeSet, string::String, vec::Vec};

use super::{
    detail::Value,
    kind::{Drift, DriftKind, DriftSubject},
};
use crate::{
    desired::{DesiredNodeShape, NodeSpec},
    id::LogicalNodeId,
    observed::{ClusterState, NodeRecord, ProviderMetadata},
    util::tree::CollectTree as _,
};

pub(super) fn differences(
    slot: &LogicalNodeId,
    wanted: &NodeSpec,
    present: &NodeSpec,
    out: &mut Vec<Drift>,
) {
    let subject = DriftSubject::Slot(slot.clone());
    let mut add = |kind, both: (Value, Value), reason| {
        out.push(Drift::new(subject.clone(), kind, both, reason));
    };
    if wanted.shape.image != present.shape.image {
        let both = (text(wanted.shape.image.as_deref()), text(present.shape.image.as_deref()));
        add(DriftKind::Image, both, "the node was created from a different image");
    }
    let ports = (names(&wanted.boot.ports), names(&present.boot.ports));
    if ports.0 != ports.1 {
        let both = set_difference(&ports.0, &ports.1);
        add(DriftKind::Ports, both, "the node was created with different ports");
    }
    let others = other_parts(wanted, present);
    if !others.is_empty() {
        let both = ("the declared spec".into(), Value::different(&others));
        add(
            DriftKind::Revision,
            both,
            "the node was created from a different revision of its group",
        );
    }
}

/// Reports declared ports that the node's endpoint lacks.
pub(super) fn unreached_ports(
    slot: &LogicalNodeId,
    wanted: &NodeSpec,
    reached: &[&str],
) -> Option<Drift> {
    let wanted = names(&wanted.boot.ports);
    let reached: BTreeSet<&str> = reached.iter().copied().collect_tree();
    if wanted.is_subset(&reached) {
        return None;
    }
    let both = set_difference(&wanted, &reached);
    let subject = DriftSubject::Slot(slot.clone());
    Some(Drift::new(
        subject,
        DriftKind::Ports,
        both,
        "the provider did not allocate every declared port",
    ))
}

/// Reports a difference between a node's mounts and those that its provider now gives new nodes.
pub(super) fn mounts(observed: &ClusterState, record: &NodeRecord) -> Option<Drift> {
    let present =
        record.stage.lease()?.handle.get(ProviderMetadata::MOUNTS)?.lines().collect_tree();
    let wanted = names(observed.mounts().get(&record.spec.provider)?);
    (wanted != present).then(|| {
        let subject = DriftSubject::Slot(record.slot.clone());
        let reason =
            "the node was created with different mounts, and keeps them until it is replaced";
        Drift::new(subject, DriftKind::Mounts, set_difference(&wanted, &present), reason)
    })
}

fn names(all: &[String]) -> BTreeSet<&str> {
    all.iter().map(String::as_str).collect_tree()
}

/// The items that only `wanted` has, and those that only `present` has.
fn set_difference(wanted: &BTreeSet<&str>, present: &BTreeSet<&str>) -> (Value, Value) {
    let only = |a: &BTreeSet<&str>, b: &BTreeSet<&str>| {
        let only: Vec<&str> = a.difference(b).copied().collect();
        if only.is_empty() {
            Value::reworded("no others", "nothing more")
        } else {
            only.join(",").into()
        }
    };
    (only(wanted, present), only(present, wanted))
}

fn text(value: Option<&str>) -> Value {
    value.unwrap_or("none").into()
}

/// The names of the fields that differ, apart from the image and the ports.
fn other_parts<'a>(wanted: &'a NodeSpec, present: &'a NodeSpec) -> Vec<&'a str> {
    // No rest pattern, so that a new field cannot be forgotten here.
    let NodeSpec { role, provider, shape, boot, join } = wanted;
    let DesiredNodeShape { image: _, cpu_millis, memory_mib, disk_gib, gpus, labels: _ } = shape;
    let crate::desired::BootSpec { command, env, secret_env, workdir, ports: _, verify } = boot;
    let parts = [
        ("role", *role != present.role),
        ("provider", *provider != present.provider),
        ("cpus", *cpu_millis != present.shape.cpu_millis),
        ("memory", *memory_mib != present.shape.memory_mib),
        ("disk", *disk_gib != present.shape.disk_gib),
        ("gpus", *gpus != present.shape.gpus),
        ("labels", !wanted.declared_labels().eq(present.declared_labels())),
        ("command", *command != present.boot.command),
        ("env", *env != present.boot.env),
        ("secret-env", *secret_env != present.boot.secret_env),
        ("workdir", *workdir != present.boot.workdir),
        ("verify", *verify != present.boot.verify),
        ("join", *join != present.join),
    ];
    let settings =
        [wanted, present].map(|spec| spec.stored_settings().collect_tree::<BTreeSet<_>>());
    let [wanted, present] = &settings;
    let settings: BTreeSet<_> =
        wanted.symmetric_difference(present).map(|(key, _)| *key).collect_tree();
    parts
        .into_iter()
        .filter(|(_, differs)| *differs)
        .map(|(name, _)| name)
        .chain(settings)
        .collect()
}
