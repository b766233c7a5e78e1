//! The calls that a host serves. They may hold secrets, so none has `Debug`.

use std::{
    io,
    path::PathBuf,
    time::{Duration, Instant},
};

use executor_agent_api::join_token::Ticket;
use executor_plugin::{
    EffectContext, ExecCall, LogRequest, NodeRef, ProbeCall, ProviderOptions, Replaced, SlotData,
    StartRequest, WantedMount,
    journal_copy::{CopyInfo, CopyOutcome},
};
use executor_secret::Shipped;
use executor_volume::Volume;
use reconciler_model::{
    desired::{HookPoint, NodeSpec},
    effect::{Certainty, EffectFailure, FailureClass, HookRun, NodeRequest},
    id::{
        AttemptId, Fence, GroupId, IdempotencyKey, LogicalNodeId, OperationId, RunName, StepId,
        Uuid,
    },
    image::StoredImage,
    observed::{Endpoint, LeaseFacts, LeaseId, ProviderMetadata},
    redact::Redacted,
    resource::ResourceRecord,
    standing_order::Order,
    time::Millis,
};
use serde::{Deserialize, Serialize};

/// The prefix of the entries that a host adds to the metadata of leases and volumes.
pub const FACT_PREFIX: &str = "ssh.";
/// The host's name.
pub const HOST_FACT: &str = "site";
/// The identity of the run's directory on the host.
pub const IDENTITY_FACT: &str = "ssh.identity";
/// The run and the group, for the calls that get only a lease.
pub const RUN_FACT: &str = "ssh.run";
pub const GROUP_FACT: &str = "ssh.group";
/// Present if the lease is a container.
pub const CONTAINER_FACT: &str = "ssh.container";

/// The name of the host that has `lease`.
pub fn host_of(lease: &LeaseFacts) -> Option<&str> {
    lease.handle.get(HOST_FACT)
}

/// The first call on a channel.
#[derive(Clone, Serialize, Deserialize)]
pub struct Hello {
    #[doc(hidden)]
    pub run: Uuid,
    #[doc(hidden)]
    pub host: String,
    /// The absolute path of the directory of all runs.
    #[doc(hidden)]
    pub dir: String,
    /// The name of the provider's directory within that of the run.
    #[doc(hidden)]
    pub leaf: String,
    #[doc(hidden)]
    pub process: ProviderOptions,
    /// The options of the `docker` provider. `None` if every node is a process.
    #[doc(hidden)]
    pub docker: Option<ProviderOptions>,
    /// Identifies the client, and counts its connections.
    #[doc(hidden)]
    pub connection: (String, u64),
    /// `None` on a rented machine, which only the journal that rented it knows.
    #[serde(default)]
    pub operator: Option<Operator>,
    /// Ends the hold of any other journal first.
    #[serde(default)]
    pub frees: bool,
}

/// The journal that a client works for. A host serves one journal of a run at a time.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Operator {
    /// The journal's id. `None` before its first driver has started.
    pub journal: Option<String>,
    /// The user, the machine and the state directory, for messages.
    pub place: String,
}

/// The response to [`Hello`].
#[derive(Default, Serialize, Deserialize)]
pub struct Welcome {
    /// The identity of the provider's directory, if that exists.
    #[doc(hidden)]
    pub identity: Option<String>,
    #[doc(hidden)]
    pub directory: String,
    #[doc(hidden)]
    pub boot: String,
    /// Set if another journal holds the run. The host then serves no call.
    #[serde(default)]
    pub held_by: Option<Operator>,
    /// False up to version 0.1.4, which lacks [`VolumeCall::RestoreFrom`] and the calls that came with it.
    #[serde(default)]
    pub streams_restores: bool,
}

/// A call, with everything that the host cannot look up itself.
#[derive(Serialize, Deserialize)]
pub struct Request {
    pub call: Call,
    pub supplies: Supplies,
}

#[derive(Default, Serialize, Deserialize)]
pub struct Supplies {
    pub secrets: Vec<Shipped>,
    pub ticket: Option<Ticket>,
    pub volumes: Vec<ResourceRecord>,
    pub stop_grace: Option<(GroupId, Millis)>,
    /// The length of the group's longest chain of dependencies.
    #[serde(default)]
    pub depth: u32,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mounts: Option<Vec<WantedMount>>,
}

/// A standing order, with everything that its host needs to carry it out alone.
#[derive(Serialize, Deserialize)]
pub struct SuppliedOrder {
    pub order: Order,
    pub supplies: Supplies,
}

#[derive(Serialize, Deserialize)]
pub enum Call {
    /// Only delivers its supplies.
    Nothing,
    /// Creates the provider's directory, and returns its identity.
    Claim,
    /// Holds the run for the client's journal, or frees it.
    Hold(bool),
    Effect(Context, Box<Effect>),
    Resource(Box<ResourceStep>),
    Query(Query),
    Stream(Stream),
    Serves(LogicalNodeId, AttemptId),
    Forget(LogicalNodeId, Fence),
    DeleteData(Vec<SlotData>),
    RemoveImage(Box<StoredImage>),
    /// An encoded request to the host's gateway.
    Gateway(String),
    /// Replaces the host's standing orders.
    GiveOrders(Fence, Vec<SuppliedOrder>),
    /// Keeps the host from carrying them out. Returns false if it has none under this fence.
    RenewOrders(Fence),
    /// Deletes the provider's directory.
    Wipe,
    /// Finishes the providers' background work.
    Close,
}

#[derive(Clone, Serialize, Deserialize)]
pub enum Effect {
    Create(NodeRequest),
    Lookup(LeaseFacts),
    Start(StartRequest),
    Stop(LeaseFacts, ProviderMetadata, Duration),
    Complete(LeaseFacts, ProviderMetadata),
    Hook(HookRun),
    Destroy(LeaseFacts),
}

impl Effect {
    pub const fn request(&self) -> Option<&NodeRequest> {
        match self {
            Self::Create(request)
            | Self::Start(StartRequest { request, .. })
            | Self::Hook(HookRun { request, .. }) => Some(request),
            Self::Lookup(_) | Self::Stop(..) | Self::Complete(..) | Self::Destroy(_) => None,
        }
    }

    /// The lease on which this effect stops the workload. That ends its standing order.
    pub fn stopped_lease(&self) -> Option<&LeaseId> {
        match self {
            Self::Stop(lease, ..) | Self::Destroy(lease) => Some(&lease.id),
            Self::Hook(run) if run.point == HookPoint::PreStop => Some(&run.lease.id),
            Self::Create(_)
            | Self::Lookup(_)
            | Self::Start(_)
            | Self::Complete(..)
            | Self::Hook(_) => None,
        }
    }

    pub const fn lease(&self) -> Option<&LeaseFacts> {
        match self {
            Self::Create(_) => None,
            Self::Lookup(lease)
            | Self::Start(StartRequest { lease, .. })
            | Self::Stop(lease, ..)
            | Self::Complete(lease, _)
            | Self::Hook(HookRun { lease, .. })
            | Self::Destroy(lease) => Some(lease),
        }
    }
}

/// A call that changes nothing, and is abandoned when its caller stops waiting.
#[derive(Serialize, Deserialize)]
pub enum Query {
    /// Those of these directories whose relays do not run.
    DeadRelays(Vec<String>),
    /// True if this name or IP address leads to the host.
    HasAddress(String),
    List,
    Inspect(LogicalNodeId, AttemptId, Option<LeaseFacts>),
    Watch(LeaseFacts, ProviderMetadata),
    Probe(Box<ProbeCall>),
    PortAddress(LeaseFacts, Endpoint, u16),
    HostAddress(Box<NodeSpec>),
    LastLines(LeaseFacts),
    Usage(Vec<NodeRef>),
    Gpus,
    /// With the devices that the file lists for the host.
    GpuMemory(Option<Vec<u32>>),
    Warnings,
    Written(Vec<Replaced>),
    Listeners(LeaseFacts, ProviderMetadata),
    /// Measures the disks of the run's directory, and of these paths.
    Disks(Vec<PathBuf>),
    /// Returns [`this_machine`].
    Machine,
    ListData,
    ListImages,
    /// Deletes the archived output of attempts that ended longer ago than this.
    PruneOutput(Millis),
    InspectVolume(Box<ResourceRecord>, RunName),
}

/// A call that moves bulk data.
#[derive(Serialize, Deserialize)]
pub enum Stream {
    Logs(LogRequest),
    Exec(Box<ExecCall>),
    /// Stores the snapshot with this id. If the host lacks it, it sends one item, and the exchange
    /// of [`code`](super::code) follows.
    Snapshot(String),
    /// Loads this image, with the exchange of [`code`](super::code).
    Image(String),
    /// The host sends each stage.
    Prepare {
        #[serde(flatten)]
        request: Box<executor_plugin::Preparation>,
        /// Version 0.1.2 neither sends nor reads it.
        #[serde(default)]
        fence: Option<Fence>,
    },
    Volume(Box<Volume>, Option<LogicalNodeId>, VolumeCall),
    /// Concerns a backup that the host keeps.
    Archive(PathBuf, ArchiveCall),
    /// The host sends a [`CopyReply`]. If it wants the copy, it gets the ids of the snapshots that
    /// follow, those snapshots, the keys and the backup.
    JournalCopy(Box<CopyOffer>),
    /// The host sends whether it has the snapshot with this id, and then the snapshot.
    FetchSnapshot(String),
}

#[derive(Serialize, Deserialize)]
pub struct CopyOffer {
    pub info: CopyInfo,
    /// The copy that the driver expects the host to have.
    pub replaces: Option<CopyInfo>,
    /// The driver's [`this_machine`].
    pub machine: String,
    pub snapshots: Vec<String>,
}

#[derive(Serialize, Deserialize)]
pub enum CopyReply {
    /// With the snapshots that the host lacks.
    Wanted(Vec<String>),
    Declined(CopyOutcome),
}

#[derive(Clone, Serialize, Deserialize)]
pub enum ArchiveCall {
    /// The host receives the archive, and then the header to write over its start.
    Keep,
    Find,
    /// The path is that of a directory.
    Newest(executor_volume::Series),
    /// The host sends it.
    Fetch,
    Delete,
    /// The host reads it completely. The slot selects one copy of a per-slot archive.
    Verify(Option<LogicalNodeId>),
}

/// The item that announces an archive which is sent while its volume is read. Its header follows it.
pub const STREAMED: &str = "Streamed";

/// Tells the machine from others until it reboots.
pub fn this_machine() -> io::Result<String> {
    Ok(format!("{}\n{}\n", executor_os::identity::boot_id()?, executor_os::machine::host_name()))
}

/// The item among the input of a command that asks the host to end it.
pub const STOP_COMMAND: &str = "Stop";

#[derive(Clone, Serialize, Deserialize)]
pub enum VolumeCall {
    Report,
    Users,
    /// The host sends an archive. If it has the room, it writes that to its disk first.
    Save,
    /// Like `Save`, and never through the disk.
    Stream,
    /// The restore of versions up to 0.1.4. The host receives an archive, and sends one of the content
    /// that it replaced. An item after the archive cancels the restore.
    Restore,
    /// The host restores its own file `path`, or else asks for the archive with [`RestoreNote`]s. An
    /// item that it has not asked for cancels the restore.
    RestoreFrom {
        path: Option<PathBuf>,
        request: executor_volume::RestoreRequest,
    },
    CheckRoom(Box<executor_volume::Contents>),
    Snapshots,
    DeleteSnapshot(PathBuf),
    /// The host receives a volume that moves to it, from the driver with this fence.
    Receive(Fence),
    /// The host marks its data as an old copy of the volume on the host `current`.
    Seal {
        current: String,
        fence: Fence,
    },
}

/// An item of a host during [`VolumeCall::RestoreFrom`].
#[derive(Serialize, Deserialize)]
pub enum RestoreNote {
    /// It needs the archive, from its start.
    Send,
    /// It has written this many bytes.
    Written(u64),
}

/// Creates or removes a volume.
#[derive(Serialize, Deserialize)]
pub struct ResourceStep {
    pub record: ResourceRecord,
    pub run_name: RunName,
    pub removes: bool,
    pub fence: Fence,
    pub timeout: Duration,
}

/// An [`EffectContext`] with a relative deadline, because the two clocks differ.
#[derive(Serialize, Deserialize)]
pub struct Context {
    slot: LogicalNodeId,
    attempt: AttemptId,
    operation: OperationId,
    step: StepId,
    key: IdempotencyKey,
    fence: Fence,
    timeout: Duration,
}

impl Context {
    pub(crate) fn of(ctx: &EffectContext) -> Self {
        let EffectContext { slot, attempt, operation, step, key, fence, deadline, .. } =
            ctx.clone();
        let timeout = deadline.saturating_duration_since(Instant::now());
        Self { slot, attempt, operation, step, key, fence, timeout }
    }

    pub fn in_run(self, run: Uuid) -> EffectContext {
        let Self { slot, attempt, operation, step, key, fence, timeout } = self;
        let deadline = Instant::now() + timeout;
        EffectContext { run, slot, attempt, operation, step, key, fence, deadline }
    }
}

/// The failure of an effect that was not begun.
pub fn not_begun(class: FailureClass, why: impl std::fmt::Display) -> EffectFailure {
    let message = Redacted::new(&why.to_string());
    EffectFailure { certainty: Certainty::Definite, class, message }
}
