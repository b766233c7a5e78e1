//! Converts a scenario's groups into a cluster shape.

use std::sync::Arc;

use reconciler_core::{
    desired::{
        Amount, BootSpec, ClusterShape, DesiredNodeShape, JoinMode, NetworkAttachment, NetworkSpec,
        NodeSpec, Policy, Probe, ProbeCheck, Probes, Reclaim, ResourceSpec, RestartPolicy,
        RunNodeGroupSpec, ShapeError, UpdatePolicy, VolumeAccess, VolumeMount, VolumeSpec,
    },
    id::{Generation, ResourceName, RunName, Uuid},
    time::Millis,
};

use super::model::Group;

/// The run UUID of every scenario.
pub(crate) const RUN: Uuid = Uuid::from_bytes([0x51; 16]);
/// The wall clock at the start, in milliseconds. It leaves room for backward jumps.
pub(crate) const START_TIME_MS: u64 = 1_000_000_000;

/// The limit on effects in flight. It is below most fleet sizes, so that some effects have to
/// queue.
pub(crate) const PARALLELISM: u32 = 4;

/// The names of the simulated providers.
pub(crate) const PROVIDER_NAMES: [&str; 2] = ["strict", "lax"];

/// A group with this name uses a volume and a network, which depend on its revision.
pub(crate) const ATTACHED_GROUP: &str = "app";
/// Stopping this subject takes the run down.
pub(crate) const RUN_SUBJECT: &str = "the run";
/// Stopping this subject takes the run down and deletes its volumes.
pub(crate) const VOLUMES_SUBJECT: &str = "the run and its volumes";

pub(crate) fn run_name() -> RunName {
    "sim".parse().expect("a valid run name")
}

/// The digest of a version of the watched file.
pub(crate) fn digest(version: u64) -> String {
    format!("content {version}")
}

fn policy(group: &Group) -> Policy {
    let after = group.after.iter();
    let after = after.filter_map(|(on, condition)| Some((on.parse().ok()?, *condition)));
    Policy {
        restart: RestartPolicy { attempts: 4, ..RestartPolicy::default() },
        stable: Millis::from_secs(5),
        kind: group.kind,
        after: after.collect(),
        update: UpdatePolicy { max_surge: Amount::Nodes(group.surge), ..UpdatePolicy::default() },
        probes: if group.probed { probes() } else { Probes::default() },
        ..Policy::default()
    }
}

/// Probes that are fast enough for a scenario of a few minutes.
fn probes() -> Probes {
    let check = ProbeCheck::Exec { argv: vec!["ask".to_owned()] };
    let every = |seconds, failures| {
        let interval = Millis::from_secs(seconds);
        Some(Arc::new(Probe { interval, failures, ..Probe::new(check.clone()) }))
    };
    Probes {
        startup: every(2, 5),
        liveness: every(5, 3),
        readiness: every(3, 2),
        ..Probes::default()
    }
}

/// Returns the node spec of a group at a revision.
pub(crate) fn spec(group: &Group, revision: u32) -> NodeSpec {
    let command = vec!["serve".to_owned(), format!("--revision={revision}")];
    let spec = NodeSpec {
        role: "worker".to_owned(),
        provider: group.provider.parse().unwrap_or_else(|_| "strict".parse().expect("a name")),
        shape: DesiredNodeShape::default(),
        boot: BootSpec { command, ..BootSpec::default() },
        join: JoinMode::None,
    };
    if group.name != ATTACHED_GROUP {
        return spec;
    }
    let name = |name: &str| name.parse::<ResourceName>().expect("a valid resource name");
    let network = name(if revision.is_multiple_of(2) { "even" } else { "odd" });
    let volume = (revision != 3).then(|| VolumeMount::new(name("data"), None));
    spec.with_network_attachments(&[NetworkAttachment::new(network)])
        .with_volume_mounts(volume.as_slice())
}

/// Builds a shape that declares exactly the resources that its groups use. The volume is reclaimed
/// if it was last declared with the network `even`.
fn declaring(
    generation: Generation,
    groups: Vec<RunNodeGroupSpec>,
) -> Result<ClusterShape, ShapeError> {
    let specs: Vec<_> = groups.iter().map(|group| Arc::clone(&group.spec)).collect();
    let mut shape = ClusterShape::new(run_name(), RUN, generation, groups)?;
    for spec in specs {
        let mut volume = VolumeSpec::new(spec.provider.clone());
        volume.access = VolumeAccess::Shared;
        for network in spec.network_attachments() {
            if network.name.as_str() == "even" {
                volume.reclaim = Reclaim::Delete;
            }
            let declared = ResourceSpec::Network(NetworkSpec::new(spec.provider.clone()));
            shape = shape.with_resource(network.name, declared);
        }
        for mount in spec.volume_mounts() {
            shape = shape.with_resource(mount.name, ResourceSpec::Volume(volume.clone()));
        }
    }
    Ok(shape)
}

/// The first shape of a scenario without a setup. An odd seed turns `deploy.atomic` off.
pub(crate) fn shape(groups: &[Group], seed: u64) -> Result<ClusterShape, ShapeError> {
    let specs = groups.iter().filter_map(|group| {
        let name = group.name.parse().ok()?;
        Some(RunNodeGroupSpec::new(name, group.count, spec(group, 0), policy(group)))
    });
    let shape = declaring(Generation::new(1), specs.collect())?;

    let mut settings = shape.run_settings().clone();
    settings.atomic_off = !seed.is_multiple_of(2);
    Ok(shape.with_run_settings(settings))
}

/// Returns `shape` with one group replaced by the result of `change`.
pub(crate) fn changed(
    shape: &ClusterShape,
    group: &str,
    change: impl Fn(&RunNodeGroupSpec) -> RunNodeGroupSpec,
) -> Result<ClusterShape, ShapeError> {
    let specs = shape.groups().map(|spec| {
        if spec.group.as_str() == group { change(spec) } else { RunNodeGroupSpec::clone(spec) }
    });
    Ok(declaring(shape.generation, specs.collect())?
        .with_run_settings(shape.run_settings().clone()))
}
