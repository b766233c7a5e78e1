//! The requests of a checkout to `levelhead serve-driver`. Both sides are the same binary.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
};

use driver_config::{delivered::SecretValues, run_variables::StoredVariables};
use driver_relocation::keys::KeyChanges;
use executor_remote::link::{Route, Target};
use executor_secret::variables::RunVariables;
use reconciler_core::{
    desired::ClusterShape,
    id::{Fence, Generation, RunName, Uuid},
    run_record::Expulsions,
    time::Timestamp,
};
use serde::{Deserialize, Serialize};

use crate::{
    journal::{Place, Standing},
    remote_command::{NewSets, RemoteCommand, Typed},
};

/// The first request. The response is a `Greeting`.
#[derive(Serialize, Deserialize)]
pub struct Hello {
    /// Levelhead's directory on the server.
    pub(crate) root: PathBuf,
    pub(crate) run: RunName,
    /// Identifies the binary.
    pub(crate) build: String,
    pub(crate) person: String,
    pub typed: Typed,
    /// The checkout's `RUST_LOG`. It is not a variable there, so that a driver does not inherit it.
    pub log_filter: Option<String>,
    pub is_quiet: bool,
    /// True for a verb that changes no node.
    pub(crate) only_reads: bool,
    /// True for a verb that sends code or a journal, and so cannot work on a full disk.
    pub(crate) needs_disk: bool,
}

/// The state of the run on a server.
#[derive(Serialize, Deserialize)]
pub(crate) struct Greeting {
    /// Equal for all addresses that lead to the same directory.
    pub(crate) id: String,
    pub(crate) standing: Standing,
    /// The shape in the journal, or else that of the last file.
    #[serde(default, deserialize_with = "executor_util::json::via_bytes")]
    pub(crate) live: Option<ClusterShape>,
    /// The UUID for a new run whose file declares none.
    pub(crate) new_uuid: Uuid,
    pub(crate) has_file: bool,
    /// The hosts of a run that is down, which therefore lack its key.
    pub(crate) locked_out: Vec<Target>,
    /// The directory of this remote command.
    #[serde(rename = "visit")]
    pub(crate) command_dir: PathBuf,
    /// The directory of the cluster file.
    pub(crate) project: PathBuf,
    /// The directory for the files of the command line.
    pub(crate) files: PathBuf,
    /// The directory with the run's key, SSH config and host keys.
    pub(crate) ssh: PathBuf,
    /// The machine that the run came from, while that has not been cleared.
    pub(crate) came_from: Option<Place>,
    pub(crate) role: Role,
    /// True if the journal here is a copy of one in etcd.
    pub(crate) is_in_etcd: bool,
    /// True if nothing was applied, or if `down` has finished.
    pub(crate) is_down: bool,
    /// The servers that the last `up` has given a driver of a run in etcd, this one included.
    pub(crate) drivers: Vec<Place>,
    pub(crate) lost: Vec<LostServer>,
    /// Set while a recovered run may lack secrets.
    pub(crate) lost_secrets: Option<driver_config::fingerprints::Fingerprints>,
    pub(crate) variables: KnownVariables,
}

/// A server that had the run before a recovery.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct LostServer {
    pub(crate) target: Target,
    pub(crate) since: Timestamp,
    /// The generation of the copy from which the run was recovered.
    #[serde(default)]
    pub(crate) copied: Option<Generation>,
}

/// The end of a server that has returned after a recovery.
#[derive(Serialize, Deserialize)]
pub(crate) struct Retirement {
    /// The place that has the run now.
    pub(crate) successor: Place,
    /// The server's own address.
    pub(crate) own: Target,
    /// False if it is no host of the run any more.
    pub(crate) is_listed: bool,
    pub(crate) known: KnownNodes,
}

/// The response to [`Request::ListNodes`]. A returned server removes its other nodes.
#[derive(Serialize, Deserialize)]
pub(crate) struct KnownNodes {
    pub(crate) fence: Fence,
    pub(crate) attempts: Vec<Uuid>,
}

/// The driver on a server.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Role {
    Leader,
    Standby,
    Stopped,
}

/// The run's variables on a server. It has no `Debug`.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct KnownVariables {
    /// Their id in the journal.
    pub(crate) id: Option<String>,
    pub(crate) stored: StoredVariables,
    /// True if they have been through a deploy that succeeded.
    #[serde(default)]
    pub(crate) is_seeded: bool,
    /// Those of the last `up`, which may have failed.
    pub(crate) offered: Option<RunVariables>,
    /// Set if this server lacks the newest version: the variables in it that no env file has.
    pub(crate) lost: Option<BTreeSet<String>>,
}

/// The response to [`Request::Foresee`].
#[derive(Serialize, Deserialize)]
pub(crate) struct Forecast {
    /// True if the deploy restarts the driver, which a standby would take for its end.
    pub(crate) restarts_driver: bool,
    pub(crate) sets: NewSets,
}

/// A file that the driver reads or runs.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct NamedFile {
    /// Relative to the cluster file. For a standby, it is relative to the run's directory.
    pub(crate) path: PathBuf,
    pub(crate) digest: String,
    pub(crate) is_executable: bool,
}

/// The response to [`Request::PutNamed`].
#[derive(Serialize, Deserialize)]
pub(crate) struct WantedFiles {
    /// The positions in the request of the files that differ.
    pub(crate) positions: Vec<usize>,
}

/// The snapshots that one side offers, or those of them that the other side wants.
#[derive(Serialize, Deserialize)]
pub(crate) struct Snapshots {
    pub(crate) ids: Vec<String>,
}

/// The response to [`Request::GetArgument`].
#[derive(Serialize, Deserialize)]
pub(crate) enum OutputFile {
    NotWritten,
    Follows,
}

/// The response to [`Request::Pin`].
#[derive(Serialize, Deserialize)]
pub(crate) struct Pinned {
    pub(crate) public_key: String,
}

/// The response to [`Request::Finish`].
#[derive(Serialize, Deserialize)]
pub(crate) struct Finished {
    pub(crate) has_run: bool,
    /// True if the remote command has made its file that of the run.
    pub(crate) is_committed: bool,
    /// True if the command has ended because the run's variables changed while it was prepared.
    pub(crate) is_outdated: bool,
    pub(crate) public_key: String,
    pub(crate) changes: KeyChanges,
    /// The expelled hosts of a run that is down, and so has no driver to tell them.
    pub(crate) expelled: Expulsions,
}

/// Precedes the backup of a journal that moves.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Parcel {
    /// The private keys, by their names in the state directory.
    pub(crate) keys: BTreeMap<String, Vec<u8>>,
    /// The snapshots of the releases.
    pub(crate) snapshots: Vec<String>,
    /// The secrets of the releases, which the checkout may lack.
    pub(crate) secrets: SecretValues,
    pub(crate) variables: Option<StoredVariables>,
}

#[derive(Serialize, Deserialize)]
pub(crate) enum Request {
    /// Responds with a new [`Greeting`].
    Greet,
    /// The checkout sends snapshots.
    PutCode,
    /// The server sends these snapshots.
    GetCode { ids: Vec<String> },
    /// The checkout sends this built image.
    PutImage(String),
    /// The checkout sends the changes of this input of a job.
    PutInput(String),
    /// Fails unless the server has it.
    RequireInput(String),
    /// Responds with [`WantedFiles`], which the checkout then sends.
    PutNamed(Vec<NamedFile>),
    /// The checkout sends the file of the command line that has this absolute path.
    PutArgument(PathBuf),
    /// Makes room for such a file, which the command writes.
    ExpectArgument(PathBuf),
    /// Responds with [`OutputFile`].
    GetArgument(PathBuf),
    /// Records how to reach hosts, and responds with [`Pinned`].
    Pin { routes: Vec<Route>, replaces: bool },
    /// Checks that the run's key logs in to these hosts.
    Check(Vec<Target>),
    /// Lets the command switch the driver to this binary once its plan is confirmed.
    AllowUpgrade,
    /// Begins an empty journal that may take over nodes which were created under `fence`.
    BeginAbove { uuid: Uuid, fence: Fence },
    /// Stores what the command needs.
    Prepare(Box<RemoteCommand>),
    /// Signals the command.
    Signal(i32),
    /// Starts or retires the driver after the command, and responds with [`Finished`].
    Finish,
    /// Records the changes that were made.
    Changed(KeyChanges),
    /// Checks that the run can leave this server.
    MayLeave,
    /// Responds with a description of each folder of archives that a move leaves behind.
    ListArchives,
    /// Keeps the other open remote commands from moving the run. One may still have a request under way,
    /// although its checkout is gone.
    Supersede,
    /// Stops the driver. The server sends a [`Parcel`] and the backup.
    Leave(Place),
    /// Clears away a run that has arrived elsewhere.
    Left,
    /// Cancels a move that has not arrived.
    Stay,
    /// Takes the run from this machine. The checkout sends a [`Parcel`] and the backup.
    Arrive(Place),
    /// Records that the machine which the run came from has been cleared.
    Settled,
    /// Responds with the [`Lineage`](driver_relocation::steps::directory::Lineage) of the journal.
    GetLineage,
    /// Starts the driver of a recovered journal with the file and the secrets of this remote command.
    Resume { is_whole: bool },
    /// This host sends the keys and the backup that it keeps for the driver of the run.
    GetCopy(Uuid),
    /// The checkout sends those, and they become the run. With `is_preview`, only this remote command sees it.
    Recover { is_preview: bool },
    /// Stops the driver for good, and removes its keys and secrets. The run is at this place now.
    Retire(Place),
    /// The same for a lost server that has returned, which also removes the nodes that only it knows.
    RetireReturned(Retirement),
    /// Responds with the [`KnownNodes`] that the journal has on this host.
    ListNodes(Target),
    /// Records the servers that the run was recovered from, and that may return.
    SetLost(Vec<LostServer>),
    /// Stops the driver until the remote command ends.
    Pause,
    /// Stops the driver.
    Stop,
    /// Starts the driver, unless it runs.
    Start,
    /// Responds with a [`Forecast`] of the prepared deploy.
    Foresee,
    /// Stores sets of secrets and variables on a standby.
    PutSets(NewSets),
    /// Records that the file of `env export` has reached the checkout.
    Exported,
    /// Records the servers that have a driver of the run.
    SetDrivers(Vec<Place>),
    /// Deletes the run's SSH key, so that the next [`Request::Pin`] makes another.
    DropKey,
    /// Responds with a [`NamedFile`] for each file of the leader that a standby needs.
    ListShared,
    /// The leader sends the file that has this path in the list.
    GetShared(PathBuf),
    /// Responds with [`WantedFiles`], which the checkout then sends. The server stands by with them.
    StandBy(Vec<NamedFile>),
}
