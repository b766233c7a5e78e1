//! Assigns GPUs to the attempts that share a machine.
//!
//! An attempt gets its devices in the last step before its lease is requested, so one that waits
//! for a dependency takes none. They are stored in its spec, and are free again once it is
//! confirmed gone or has completed.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    format,
    string::{String, ToString},
    vec::Vec,
};

use crate::{
    desired::{ClusterShape, GroupKind, Location, NodeSpec, RunNodeGroupSpec},
    id::{GroupId, LogicalNodeId, ProviderName},
    observed::{ClusterState, DeviceMemory, GpuSurvey, NodeRecord},
    redact::Redacted,
    util::tree::CollectTree as _,
};

/// The most devices that are derived from a `capacity`.
const DEVICES_MAX: u32 = 1_024;
/// The number of other nodes that a wait names.
const NAMED: usize = 4;

/// The GPUs at one location.
pub(super) enum Devices<'a> {
    /// Its provider picks them.
    Unmanaged,
    Listed(Vec<u32>),
    /// They are not known, for this reason.
    Unknown(&'a str),
}

impl<'a> Devices<'a> {
    pub(super) fn at(observed: &'a ClusterState, shape: &ClusterShape, at: &Location) -> Self {
        let Some(provider) = observed.gpus().get(&at.provider) else { return Self::Unmanaged };
        let capacity = match shape.placement().site(at) {
            Some(site) => site.capacity.and_then(|capacity| capacity.gpus),
            None => provider.capacity,
        };
        let has_gpus =
            |survey: &GpuSurvey| matches!(survey, GpuSurvey::Found(devices) if !devices.is_empty());
        match (provider.surveys.get(&at.site), capacity) {
            (Some(GpuSurvey::Found(devices)), _) => Self::Listed(devices.clone()),
            (Some(_), Some(count)) => {
                Self::Listed((0..DEVICES_MAX).take_while(|n| u64::from(*n) < count).collect())
            }
            (Some(GpuSurvey::Failed(why)), None) => Self::Unknown(why.as_str()),
            // Beside hosts with `nvidia-smi`, one without it has no GPUs.
            (Some(_), None) if provider.surveys.values().any(has_gpus) => Self::Listed(Vec::new()),
            (None, _) if !observed.is_dry_run() => Self::Unknown("it has not been asked yet"),
            (None, _) | (Some(GpuSurvey::Unsupported), None) => Self::Unmanaged,
        }
    }
}

/// True if new nodes of `group` are assigned GPUs at any of its locations.
pub fn assigns_gpus(
    observed: &ClusterState,
    shape: &ClusterShape,
    group: &RunNodeGroupSpec,
) -> bool {
    let placement = shape.placement();
    group.spec.shape.gpus.is_some()
        && placement
            .providers_of(&group.group, &group.spec)
            .iter()
            .flat_map(|provider| placement.locations(provider))
            .any(|at| !matches!(Devices::at(observed, shape, &at), Devices::Unmanaged))
}

/// The GPUs that finished jobs have given back at `at`, although their records are still there.
pub(super) fn returned(observed: &ClusterState, shape: &ClusterShape, at: &Location) -> u64 {
    let groups = shape.groups().filter(|group| group.spec.shape.gpus.is_some());
    let records =
        groups.filter_map(|group| observed.group(&group.group)).flat_map(|seen| seen.records());
    let finished = records.filter(|record| {
        let LogicalNodeId { group, index } = &record.slot;
        let is_between_runs =
            shape.schedule(group).is_some() && observed.open_run(shape, group, *index).is_none();
        (record.is_completed() || is_between_runs) && record.spec.location().as_ref() == Some(at)
    });
    finished.filter_map(|record| record.spec.shape.gpus).map(u64::from).sum()
}

/// Identifies a machine across providers, so that its processes and containers share no device.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Machine {
    Local,
    Host(String),
    Backend(ProviderName),
}

impl Machine {
    fn of(observed: &ClusterState, spec: &NodeSpec) -> Self {
        let is_local =
            observed.gpus().get(&spec.provider).is_some_and(|provider| provider.is_local);
        match spec.site() {
            Some(site) => Self::Host(site.into()),
            None if is_local => Self::Local,
            None => Self::Backend(spec.provider.clone()),
        }
    }
}

/// The devices in use on each machine, including those that this pass has assigned.
pub(super) struct Holders(BTreeMap<Machine, Vec<(u32, LogicalNodeId)>>);

impl Holders {
    /// Takes time proportional to the number of nodes.
    pub(super) fn of(observed: &ClusterState) -> Self {
        let mut holders: BTreeMap<_, Vec<_>> = BTreeMap::new();
        let records = observed.groups().flat_map(|(_, group)| group.records());
        let attempts = records.flat_map(|record| record.attempts().chain(record.left_behind()));
        for attempt in attempts.filter(|attempt| attempt.spec.shape.gpus.is_some()) {
            let held = held_by(attempt).into_iter().map(|device| (device, attempt.slot.clone()));
            holders.entry(Machine::of(observed, &attempt.spec)).or_default().extend(held);
        }
        Self(holders)
    }

    /// Fails unless all nodes of `group` can get their devices. Two groups that start together must
    /// not take half each.
    pub(super) fn fit_whole(
        &self,
        run: (&ClusterState, &ClusterShape),
        group: &GroupId,
    ) -> Result<(), Redacted> {
        if self.0.values().flatten().any(|(_, slot)| slot.group == *group) {
            return Ok(());
        }
        let mut trial = Self(self.0.clone());
        let records = run.0.group(group).into_iter().flat_map(|seen| seen.records());
        let mut new = records.filter(|it| it.is_live() && it.spec.assigned_gpus().is_empty());
        new.try_for_each(|record| trial.assign(run, &record.slot, &record.spec).map(drop))
    }

    /// Reserves the devices of a new attempt, or says what it waits for. It gets none if its
    /// provider picks them.
    pub(super) fn assign(
        &mut self,
        (observed, shape): (&ClusterState, &ClusterShape),
        slot: &LogicalNodeId,
        spec: &NodeSpec,
    ) -> Result<Vec<u32>, Redacted> {
        let Some((at, needed)) = spec.location().zip(spec.shape.gpus) else {
            return Ok(Vec::new());
        };
        let all = match Devices::at(observed, shape, &at) {
            Devices::Unmanaged => return Ok(Vec::new()),
            Devices::Unknown(why) => return Err(format!("the GPUs of {at}: {why}").into()),
            Devices::Listed(all) => all,
        };
        let held = self.0.entry(Machine::of(observed, spec)).or_default();
        let users = |device: &u32| held.iter().filter(|(used, _)| used == device).count();
        let shares = |device: &u32| all.iter().filter(|listed| *listed == device).count();
        let mut free = Vec::from_iter(all.iter().copied().collect_tree::<BTreeSet<_>>());
        let total = free.len();
        // A person's command must not wait for ever for the nodes of its own group.
        free.retain(|device| users(device) < shares(device) || spec.is_one_off());
        if free.len() < needed as usize {
            let amounts = format!("{needed} needed, {} of {total} free", free.len());
            return Err(format!("GPUs on {at} ({amounts}{})", used_by(held)).into());
        }

        // Programs outside the run show only in the memory that they use.
        let is_measuring =
            observed.gpus().get(&at.provider).is_some_and(|known| known.is_measuring);
        if is_measuring && !observed.is_dry_run() {
            return Err(format!("the GPUs of {at}: they are being measured").into());
        }

        // Those programs will end, so a plan must not conclude that the job waits for ever.
        if is_job(shape, &slot.group) && !observed.is_dry_run() {
            free.retain(|device| !is_full(memory(observed, &at, *device)));
            if free.len() < needed as usize {
                let amounts = format!("{needed} needed, {} of {total} free", free.len());
                let why = "other programs use over half of the memory of the rest; to share one, list it in `gpus`";
                return Err(format!("GPUs on {at} ({amounts}{}; {why})", used_by(held)).into());
            }
        }

        free.sort_by_key(|device| (users(device), memory(observed, &at, *device).used_mib));
        free.truncate(needed as usize);
        free.sort_unstable();
        held.extend(free.iter().map(|device| (*device, slot.clone())));
        Ok(free)
    }
}

fn is_job(shape: &ClusterShape, group: &GroupId) -> bool {
    shape.group(group).is_some_and(|group| group.policy.kind == GroupKind::Job)
}

fn memory(observed: &ClusterState, at: &Location, device: u32) -> DeviceMemory {
    let site = observed.gpus().get(&at.provider).and_then(|known| known.memory.get(&at.site));
    site.and_then(|devices| devices.get(&device)).copied().unwrap_or_default()
}

/// A job that starts on such a device may run out of memory, or make the other program do so.
fn is_full(memory: DeviceMemory) -> bool {
    !memory.is_listed && memory.total_mib.is_some_and(|total| memory.used_mib > total / 2)
}

/// The number of devices at `at` that programs outside the run keep from the nodes of `group`.
pub(super) fn occupied(
    observed: &ClusterState,
    shape: &ClusterShape,
    (group, spec): (&GroupId, &NodeSpec),
    at: &Location,
) -> u64 {
    if spec.shape.gpus.is_none() || !is_job(shape, group) {
        return 0;
    }
    let Devices::Listed(mut full) = Devices::at(observed, shape, at) else { return 0 };
    full.retain(|device| is_full(memory(observed, at, *device)));
    if full.is_empty() {
        return 0;
    }

    let machine = Machine::of(observed, &spec.at(at));
    let held = Holders::of(observed).0.remove(&machine).unwrap_or_default();
    full.retain(|device| held.iter().all(|(used, _)| used != device));
    full.len() as u64
}

fn held_by(attempt: &NodeRecord) -> Vec<u32> {
    let assigned = attempt.spec.assigned_gpus();
    if attempt.is_destroyed() || attempt.is_completed() {
        Vec::new()
    } else if assigned.is_empty() && attempt.may_own() {
        // Docker and CUDA give the first devices to a node that started without an assignment.
        (0..attempt.spec.shape.gpus.unwrap_or(0).min(DEVICES_MAX)).collect()
    } else {
        assigned
    }
}

fn used_by(held: &[(u32, LogicalNodeId)]) -> String {
    let slots: BTreeSet<_> = held.iter().map(|(_, slot)| slot).collect_tree();
    let names: Vec<_> = slots.iter().take(NAMED).map(ToString::to_string).collect();
    let others = if slots.len() > NAMED { " and others" } else { "" };
    if names.is_empty() { String::new() } else { format!("; used by {}{others}", names.join(", ")) }
}
