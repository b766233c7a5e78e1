//! Takes a run out of a state directory, and puts it into another.
//!
//! A move has three steps, and each leaves exactly one journal that a driver may use:
//!
//! 1. [`leave`] marks the old directory, which keeps drivers out, and makes a backup.
//! 2. [`arrive`] restores the backup in the new directory, in one atomic step.
//! 3. [`clear`] sets the old journal aside. The mark stays, and leads to the new directory.

use std::{
    collections::BTreeMap,
    fs, io,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    sync::Arc,
    time::Duration,
};

use checkpoint::{
    etcd,
    local::{paths::StatePaths, this_machine},
    read_journal,
    sqlite::maintenance::{
        backup,
        restore::{Replacement, Source},
    },
};
use driver_client::Offline;
use driver_config::delivered::SecretValues;
use driver_controller::system_clock;
use driver_relocation::steps::directory::{Directory, Lineage};
use executor_gateway::protocol::{Member, Request};
use executor_proxy::service::Services;
use executor_util::atomic_file::{if_found, write_private};
use reconciler_core::{
    desired::ClusterShape,
    id::{Fence, ResourceName, Uuid},
    observed::{ClusterState, NodeRecord},
    release,
    run_record::Expulsions,
};
use serde::{Deserialize, Serialize};
use tracing::debug;

use crate::{
    code,
    error::{MoveError, Outcome, cannot},
    failure::{Exit, Failure, chain},
    front_end::{Context, Control},
    messages::Parcel,
    remote_command::moved_path,
};

pub(crate) use driver_relocation::place::Place;

/// How long the proxies of the old machine may take to stop.
const STOP_TIMEOUT: Duration = Duration::from_secs(5);
const POLL_PERIOD: Duration = Duration::from_millis(20);

/// The name of this machine.
pub(crate) fn host_name() -> String {
    rustix::system::uname().nodename().to_string_lossy().into_owned()
}

/// Identifies the directory `dir` of this machine. Clones of a disk image may share their id.
pub(crate) fn id(dir: &Path) -> String {
    format!("{} {} {}", this_machine(), host_name(), dir.display())
}

/// What a state directory has of its run.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Standing {
    /// True if it has a journal to which something was applied, or one that cannot be read.
    pub(crate) has_run: bool,
    /// The place that the run has gone to or, with `has_run`, is on its way to.
    pub(crate) moved_to: Option<Place>,
    /// The fence of a journal that is on its way. Each arrival raises it.
    pub(crate) fence: Fence,
}

impl Standing {
    pub(crate) fn of(paths: &StatePaths) -> Outcome<Self> {
        let moved_to: Option<Place> = read_json(&moved_path(paths))?;
        let has_run = has_journal(paths) && !is_blank(paths);
        let fence = if moved_to.is_some() { fence_of(paths) } else { Fence::default() };
        Ok(Self { has_run, moved_to, fence })
    }

    pub(crate) const fn directory(&self) -> Directory {
        Directory { has_run: self.has_run, is_marked: self.moved_to.is_some(), fence: self.fence }
    }

    /// True if a driver may run there.
    pub(crate) const fn is_home(&self) -> bool {
        self.directory().is_home()
    }
}

pub(crate) fn lineage(paths: &StatePaths) -> Lineage {
    Lineage {
        id: executor_remote::journal_id(&driver_documents::of(paths)),
        fence: fence_of(paths),
    }
}

/// True if the directory has a copy of a journal in etcd.
pub(crate) fn is_in_etcd(paths: &StatePaths) -> bool {
    matches!(etcd::location(paths.dir()), Ok(etcd::Location::Etcd(_)))
}

pub(crate) fn has_journal(paths: &StatePaths) -> bool {
    paths.journal().exists() || paths.next_journal().exists()
}

/// `None` if nothing was applied. An unreadable journal is reported by whatever needs it next.
pub(crate) fn live_shape(dir: &Path) -> Option<Arc<ClusterShape>> {
    match read_journal(dir).and_then(|journal| journal.shape()) {
        Ok(row) => row.map(|row| row.shape).filter(|shape| !shape.is_blank()),
        Err(error) => {
            debug!(%error, "cannot read the live shape");
            None
        }
    }
}

fn is_blank(paths: &StatePaths) -> bool {
    match read_journal(paths.dir()).and_then(|journal| journal.shape()) {
        Ok(shape) => shape.is_none(),
        Err(error) => {
            debug!(%error, "a journal that cannot be read counts as a run");
            false
        }
    }
}

fn fence_of(paths: &StatePaths) -> Fence {
    match read_journal(paths.dir()).and_then(|journal| journal.owner()) {
        Ok(owner) => owner.map(|owner| owner.fence).unwrap_or_default(),
        Err(error) => {
            debug!(%error, "the directory that the run has left has no fence");
            Fence::default()
        }
    }
}

/// `None` if there is no file.
pub(crate) fn read_json<T: serde::de::DeserializeOwned>(path: &Path) -> Outcome<Option<T>> {
    let failed = cannot(format!("read {}", path.display()));
    let Some(bytes) = if_found(fs::read(path)).map_err(&failed)? else { return Ok(None) };
    match serde_json::from_slice(&bytes) {
        Ok(value) => Ok(Some(value)),
        Err(_may_quote_a_secret) => Err(failed(io::Error::other("it is damaged"))),
    }
}

/// Leaves a file alone that has this content, so that commands work on a full disk.
pub(crate) fn write_json(path: &Path, value: &impl Serialize) -> Outcome {
    let write = || {
        let content = serde_json::to_vec(value)?;
        if fs::read(path).is_ok_and(|old| old == content) {
            Ok(())
        } else {
            write_private(path, &content)
        }
    };
    write().map_err(cannot(format!("write {}", path.display())))
}

pub(crate) fn remove(path: &Path) -> Outcome {
    if_found(fs::remove_file(path)).map(drop).map_err(cannot(format!("remove {}", path.display())))
}

/// The file with the place that a run has come from, until that has been cleared.
pub(crate) fn came_from_path(paths: &StatePaths) -> PathBuf {
    paths.dir().join("came-from.json")
}

fn has_lease(record: &NodeRecord) -> bool {
    record.stage.lease().is_some() || record.under_way().is_some()
}

/// True if nothing was applied, or if `down` has finished. A journal that cannot be read is not.
pub(crate) fn is_down(paths: &StatePaths) -> bool {
    if !has_journal(paths) {
        return true;
    }
    let found = read_journal(paths.dir()).and_then(|mut reader| reader.recovered_with_resources());
    let (journal, resources) = match found {
        Ok(found) => found,
        Err(error) => {
            debug!(%error, "a journal that cannot be read does not count as down");
            return false;
        }
    };
    journal.shape.is_none_or(|row| row.shape.origin().down || row.shape.is_blank())
        && !journal.records.iter().any(has_lease)
        && resources.iter().all(|resource| resource.holds_data() || resource.is_gone())
}

/// True if the newest release is a deploy that has failed and waits for a person.
pub(crate) fn is_deploy_held(paths: &StatePaths) -> bool {
    let Ok(offline) = Offline::open(paths) else { return false };
    let Some((run, uuid)) = offline.identity() else { return false };
    let snapshot = offline.published(&run, uuid, system_clock()());
    let live = snapshot.shape();
    live.origin().releases.list.last().is_some_and(|newest| {
        newest.is_plain_deploy()
            && release::outcome(newest, snapshot.cluster(), live) == release::Outcome::Held
    })
}

/// Refuses a run that has nodes or data on this machine, which another driver could not reach.
pub(crate) fn check_may_leave(context: &Context) -> Outcome {
    context.migrate_journal()?;
    let found = read_journal(context.paths().dir())
        .and_then(|mut reader| reader.recovered_with_resources());
    let (journal, resources) = found.map_err(|error| Failure::new(Exit::Journal, chain(&error)))?;
    let local = context.options().machine_local();
    let nodes = journal
        .records
        .iter()
        .filter(|node| has_lease(node) && local.contains(&node.spec.provider));
    let nodes: Vec<_> = nodes.map(|record| record.slot.to_string()).collect();
    if !nodes.is_empty() {
        return Err(MoveError::LocalNodes { machine: host_name(), nodes }.into());
    }

    let volumes = resources.iter().filter(|resource| resource.holds_data() && !resource.is_gone());
    let volumes =
        volumes.filter(|volume| volume.spec.provider().is_some_and(|name| local.contains(name)));
    let mut data: Vec<_> = volumes.map(|record| record.id.to_string()).collect();
    for provider in &local {
        let slots = entries(&context.paths().provider(provider).join("data"));
        let used = slots.filter(|slot| entries(&slot.path()).next().is_some());
        data.extend(used.map(|slot| format!("the data of {}", slot.file_name().display())));
    }
    if !data.is_empty() {
        return Err(MoveError::LocalData { machine: host_name(), data }.into());
    }
    Ok(())
}

/// Describes the snapshots and the scheduled backups that are on this machine.
pub(crate) fn archives(context: &Context) -> Vec<String> {
    let mut found = Vec::new();
    for provider in entries(&context.paths().providers()) {
        for volume in entries(&provider.path().join("snapshots")) {
            let count = entries(&volume.path()).count();
            if count > 0 {
                found.push(format!(
                    "{count} snapshot(s) of volume `{}`, in {}",
                    volume.file_name().display(),
                    volume.path().display()
                ));
            }
        }
    }
    let live = live_shape(context.paths().dir());
    for (volume, backup) in live.iter().flat_map(|shape| &shape.run_settings().backups) {
        let to = Path::new(&backup.to);
        let dir = match (to.strip_prefix("~"), std::env::home_dir()) {
            (Ok(rest), Some(home)) => home.join(rest),
            _ => context.base_dir().join(to),
        };
        if backup.host.is_none() && entries(&dir).next().is_some() {
            found.push(format!("the backups of volume `{volume}`, in {}", dir.display()));
        }
    }
    found
}

fn entries(dir: &Path) -> impl Iterator<Item = fs::DirEntry> + use<> {
    dir.read_dir().into_iter().flatten().flatten()
}

/// Stops the driver for good, and writes the journal to the new file `backup`.
pub(crate) async fn leave(context: &Context, to: &Place, backup: &Path) -> Outcome<Parcel> {
    let dir = context.paths().dir();
    let mark = moved_path(context.paths());
    if mark.exists() {
        return Err(MoveError::AlreadyLeaving.into());
    }
    context.control(Control::Retire).await?;
    // The journal of an earlier release can be migrated only now, and only without the mark.
    check_may_leave(context)?;
    write_json(&mark, to)?;
    if context.is_driven()? {
        remove(&mark)?;
        return Err(MoveError::DriverStarted.into());
    }
    let failed = cannot("back up the journal");
    let more = driver_documents::supplement(dir, || None).map_err(&failed)?;
    backup::make_with(dir, backup, system_clock()(), &more.writes)
        .map_err(|error| context.backup_failure(error))?;
    let live = live_shape(dir);
    let specs = || live.iter().flat_map(|shape| code::specs(shape));
    let kept = SecretValues::kept_in(&context.base_dir()).map_err(&failed)?;
    let keys = driver_documents::keys::of_driver(dir).map_err(&failed)?;
    Ok(Parcel {
        secrets: kept
            .unwrap_or_else(|| SecretValues::read(code::secrets(specs()), &context.base_dir())),
        keys,
        variables: None,
        snapshots: code::snapshots(specs()),
    })
}

/// Makes `backup` the journal of `paths`.
pub(crate) fn arrive(paths: &StatePaths, from: &Place, parcel: &Parcel, backup: &Path) -> Outcome {
    if Standing::of(paths)?.is_home() {
        return Err(MoveError::Occupied(paths.dir().to_owned()).into());
    }
    write_json(&came_from_path(paths), from)?;
    install(paths, &parcel.keys, backup, Fence::default())
}

/// Replaces the journal of `paths` with `backup`. Its fence is above `seen`.
pub(crate) fn install(
    paths: &StatePaths,
    keys: &BTreeMap<String, Vec<u8>>,
    backup: &Path,
    seen: Fence,
) -> Outcome {
    driver_hosts::journal_files::install(paths, keys, backup, seen)
        .map_err(cannot("take over the journal"))?;
    remove(&moved_path(paths))
}

/// Begins an empty journal whose fence is above `seen`, unless `paths` has one.
pub(crate) fn begin_above(paths: &StatePaths, run: Uuid, seen: Fence) -> Outcome {
    let failed = cannot("begin a journal");
    executor_volume::create_private_dir(paths.dir()).map_err(&failed)?;
    let now = system_clock()();
    let empty =
        Replacement { dir: paths.dir(), source: Source::Nothing, run: Some(run), seen, now };
    let begun = empty.preview().and_then(|preview| match preview.present {
        Some(_) => Ok(()),
        None => empty.confirm(preview.hash, &mut |_step| ()).map(drop),
    });
    begun.map_err(|error| failed(io::Error::other(chain(&error))))?;
    Ok(())
}

/// Stops the ingress, proxies and tunnels of a run that has arrived elsewhere, and sets its journal aside.
pub(crate) async fn clear(paths: &StatePaths) -> Outcome {
    let journal = read_journal(paths.dir()).and_then(|mut reader| reader.recovered());
    if let Err(error) = &journal {
        debug!(%error, "without the old journal, its proxies and ingress cannot be stopped");
    }
    if let Ok(journal) = journal
        && let Some(row) = journal.shape
    {
        let fence = journal.fence;
        let nothing = ClusterShape::empty(row.shape.run.clone(), row.shape.uuid);
        stop_proxies(paths, nothing, fence.next()).await;
        let member = Member { run: row.shape.uuid, name: Member::DRIVER.to_owned() };
        let own = Request::Remove { member, fence: Some(fence.next()) };
        let removed =
            async { executor_gateway::send(&executor_gateway::local_root()?, &own).await };
        removed.await.map_err(cannot("remove the run from the gateway"))?;
    }
    for provider in entries(&paths.providers()) {
        let dir = provider.path().join("ssh");
        let sockets = entries(&dir).map(|entry| PathBuf::from(entry.file_name()));
        for socket in sockets.filter(|name| name.extension().is_some_and(|kind| kind == "tunnels"))
        {
            let mut ssh = Command::new("ssh");
            ssh.args(["-F", "/dev/null", "-O", "exit", "-S"]).arg(socket).arg("host");
            // Its exit code does not matter: the connection may have ended by itself.
            if let Err(error) = ssh.current_dir(&dir).stdin(Stdio::null()).output() {
                debug!(%error, "cannot run ssh to close a tunnel");
            }
        }
    }
    driver_hosts::journal_files::set_aside(paths).map_err(cannot("set the old journal aside"))
}

async fn stop_proxies(paths: &StatePaths, nothing: ClusterShape, fence: Fence) {
    let dir = paths.services();
    let services = Services::new(dir.clone(), BTreeMap::new());
    services.update(fence, ClusterState::default(), Arc::new(nothing));
    services.stop_strays();
    let names = entries(&dir).filter_map(|entry| entry.file_name().to_str()?.parse().ok());
    let names: Vec<ResourceName> = names.collect();
    let stopped = async {
        loop {
            tokio::time::sleep(POLL_PERIOD).await;
            if !names.iter().any(|name| Services::has_proxy(&dir, name)) {
                return;
            }
        }
    };
    if tokio::time::timeout(STOP_TIMEOUT, stopped).await.is_err() {
        debug!(dir = %dir.display(), "a proxy of the moved run has not stopped in time");
    }
}

pub(crate) fn expelled(paths: &StatePaths) -> Expulsions {
    match read_journal(paths.dir()).and_then(|journal| journal.ledger()) {
        Ok(ledger) => ledger.run_record.map(|record| record.expelled.clone()).unwrap_or_default(),
        Err(error) => {
            debug!(%error, "cannot read the expelled hosts");
            Expulsions::default()
        }
    }
}
