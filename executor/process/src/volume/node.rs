//! Gives a process its volumes, and finds the processes that have one.

use std::{
    collections::BTreeMap,
    fs,
    io::{self, ErrorKind},
    path::{Path, PathBuf},
};

use executor_kit::{template::VolumePaths, volumes};
use executor_os::{table::command_line, tag::Role};
use executor_util::atomic_file;
use executor_volume::{Lock, VolumeUser, backend::Part};
use reconciler_model::{
    desired::NodeSpec,
    id::{LogicalNodeId, Uuid},
    tree::CollectTree as _,
};

use crate::{
    context::ProcessContext,
    data::runs_as_other_user,
    error::Problem,
    lease::{
        files::{LeaseDir, lease_name},
        owners::owners,
    },
    os::identity::{Liveness, liveness},
    tree::{Member, ProcessTable, Tree},
};

/// The file of a lease that says, for each of its volumes, whether it writes to it.
const MOUNTS_FILE: &str = "volumes.json";

/// The volumes of a process that is being started. No restore begins until this is dropped.
#[derive(Default)]
pub(crate) struct Attached {
    pub(crate) paths: VolumePaths,
    /// The directories that belong to the node's user: all but the external ones.
    pub(crate) owned: Vec<PathBuf>,
    _locks: Vec<Lock>,
}

/// Checks the volumes of a node and returns their paths. `lease` is `None` before it is created.
pub(crate) fn attach(
    provider: &ProcessContext,
    run: Uuid,
    slot: &LogicalNodeId,
    spec: &NodeSpec,
    lease: Option<&LeaseDir>,
) -> Result<Attached, Problem> {
    let mounted = provider.volumes.mounted(run, spec)?;
    if mounted.is_empty() {
        return Ok(Attached::default());
    }
    if runs_as_other_user(spec) {
        mounted.iter().try_for_each(|(_, volume)| provider.directories.expose(volume))?;
    }
    let locks = volumes::attach(&provider.volumes.store, &mounted, slot, lease.is_none())?;
    let (mut paths, mut owned) = (VolumePaths::new(), Vec::new());
    for (mount, volume) in &mounted {
        let path = provider.directories.path(volume.part(slot));
        let path = fs::canonicalize(&path).map_err(Problem::io("find", path))?;
        paths.insert(mount.name.to_string(), path.to_string_lossy().into_owned());
        owned.extend((!volume.spec.external).then_some(path));
    }
    if let Some(lease) = lease.filter(|lease| read_mounts(lease).is_err()) {
        let writes: BTreeMap<_, _> =
            mounted.iter().map(|(it, _)| (&it.name, !it.read_only)).collect_tree();
        // A probe may overlap the lease's destruction, so this must not create its directory.
        serde_json::to_vec(&writes)
            .map_err(Into::into)
            .and_then(|json| atomic_file::replace_unsynced(&lease.file(MOUNTS_FILE), &json))
            .map_err(Problem::io("write", lease.file(MOUNTS_FILE)))?;
    }
    Ok(Attached { paths, owned, _locks: locks })
}

fn read_mounts(lease: &LeaseDir) -> io::Result<BTreeMap<String, bool>> {
    Ok(serde_json::from_slice(&fs::read(lease.file(MOUNTS_FILE))?)?)
}

/// A lease that was given a volume.
struct Holder {
    slot: LogicalNodeId,
    attempt: Uuid,
    dir: LeaseDir,
    /// `None` if a power loss has torn its list of volumes.
    writes: Option<bool>,
}

fn holders(state_dir: &Path, part: Part<'_>) -> Result<Vec<Holder>, Problem> {
    let leases = owners(state_dir)?;
    if let Some(unreadable) = leases.bad.into_iter().next() {
        return Err(Problem::Invalid(unreadable));
    }

    let mut holders = Vec::new();
    for owner in leases.readable.iter().filter(|it| part.slot.is_none_or(|slot| *slot == it.slot)) {
        let dir = LeaseDir::new(state_dir.join(lease_name(&owner.slot, owner.ordinal)));
        let writes = match read_mounts(&dir) {
            Ok(mounts) => {
                let Some(writes) = mounts.get(part.volume.name.as_str()) else { continue };
                Some(*writes)
            }
            Err(error) if error.kind() == ErrorKind::NotFound => continue,
            Err(error)
                if matches!(error.kind(), ErrorKind::InvalidData | ErrorKind::UnexpectedEof) =>
            {
                None
            }
            Err(error) => return Err(Problem::io("read", dir.file(MOUNTS_FILE))(error)),
        };
        holders.push(Holder { slot: owner.slot.clone(), attempt: owner.attempt, dir, writes });
    }
    Ok(holders)
}

/// The nodes that were given `part`. A node runs while any of its processes does, hooks included.
pub(super) fn users(state_dir: &Path, part: Part<'_>) -> Result<Vec<VolumeUser>, Problem> {
    let table = ProcessTable::default();
    let mut users = Vec::new();
    for Holder { slot, attempt, dir, writes } in holders(state_dir, part)? {
        let workload = dir.started()?.map(|it| liveness(&it.process, attempt)).transpose()?;
        let running = matches!(workload, Some(Liveness::Running(_)))
            || !Tree::new(&table, &dir, attempt, None).members()?.iter().all(is_forward);
        if writes.is_none() && !running {
            tracing::debug!(
                lease = dir.name(),
                "ignoring the torn list of a stopped node's volumes"
            );
            continue;
        }
        users.push(VolumeUser {
            name: slot.to_string(),
            is_node: true,
            writes: writes.unwrap_or(true),
            running,
            non_exhaustive: (),
        });
    }
    Ok(users)
}

/// The processes of the nodes that may write to `part`, each after its parent.
pub(super) fn writing_processes(state_dir: &Path, part: Part<'_>) -> Result<Vec<Member>, Problem> {
    let table = ProcessTable::default();
    let mut processes = Vec::new();
    for holder in holders(state_dir, part)?.iter().filter(|holder| holder.writes != Some(false)) {
        let mut tree = Tree::new(&table, &holder.dir, holder.attempt, None);

        // With the portable back end, a process that has cleared its environment has no mark.
        if let Some(started) = holder.dir.started()?
            && let Some(pid) = started.process.pid()
            && matches!(liveness(&started.process, holder.attempt)?, Liveness::Running(_))
        {
            tree.add_main(pid, started.process.start);
        }
        processes.extend(tree.members()?.into_iter().filter(|member| !is_forward(member)));
    }
    Ok(processes)
}

/// A port forward outlives the workload, but opens no file of a volume.
fn is_forward(member: &Member) -> bool {
    let line = command_line(member.pid).unwrap_or_default();
    let arguments = line.split(|byte| *byte == 0).skip(1).take(2);
    member.role == Role::EXEC && arguments.eq(["on-node", "forward"].map(str::as_bytes))
}
