//! One host as the driver knows it, and the steps that all calls to it share.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    sync::{Arc, Mutex, OnceLock},
    time::{Duration, Instant},
};

use executor_kit::unique::unique_name;
use executor_plugin::{
    Capabilities, EffectContext, Fencing, ProviderEnv, ProviderOptions, ResourceDirectory,
    SessionSink, StageSink,
};
use executor_util::mutex::locked;
use reconciler_model::{
    desired::JoinMode,
    effect::{Certainty, EffectFailure, FailureClass, NodeRequest},
    id::{AttemptId, GroupId, LogicalNodeId, ResourceId, Uuid},
    observed::{GpuSurvey, LeaseFacts, LeaseId, ProviderMetadata},
    redact::Redacted,
    time::Millis,
    tree::CollectTree as _,
};
use serde::de::DeserializeOwned;
use sha2::{Digest as _, Sha256};
use tokio::sync::{RwLock, watch};

use super::{
    connector::Connector,
    operator,
    record::{Record, StoredRecord},
    session::{CallError, Session, finish},
};
use crate::{
    link::{Link, LinkErrorKind},
    wire::{
        calls::{
            Call, Context, Effect, Hello, IDENTITY_FACT, Query, RUN_FACT, Supplies, not_begun,
        },
        peer::parse,
    },
};

/// How often `[retention]` is applied to the output on a host.
const PRUNE_PERIOD: Duration = Duration::from_mins(1);

/// The providers to run on a host.
#[derive(Clone, Debug, Default)]
pub struct RemoteOptions {
    /// The options of its `process` provider.
    pub process: ProviderOptions,
    /// The options of its `docker` provider. With `None`, every node is a process, and its shape is
    /// taken to describe the machine.
    pub docker: Option<ProviderOptions>,
    /// True if others can log in with the same file, so that the host must admit only one journal.
    pub is_shared: bool,
}

/// A [`Provider`](executor_plugin::Provider) on one host, which connects and reconnects by itself.
///
/// Addresses are as they are seen on the host. Without a connection nothing is absent: an effect
/// that was sent is ambiguous, and inspections and listings are unknown.
#[derive(Clone)]
pub struct RemoteProvider(pub(super) Arc<Host>);

pub(super) struct Host {
    pub(super) name: String,
    pub(super) env: ProviderEnv,
    pub(super) capabilities: Capabilities,
    pub(super) connector: Connector,
    pub(super) record: StoredRecord,
    pub(super) resources: OnceLock<ResourceDirectory>,
    /// Creates share this. The record is removed only while there is none, and was none since the
    /// listing began.
    pub(super) creating: RwLock<()>,
    pub(super) creates: Mutex<u64>,
    /// Destroys share this, so that the last of them can be told.
    pub(super) destroying: RwLock<()>,
    is_shared: bool,
    /// The attempt that serves each slot, which the host must know before it destroys another.
    pub(super) serving: Mutex<BTreeMap<LogicalNodeId, AttemptId>>,
    /// The leases that were told to stop, until a list of standing orders lacks them. `None` unless the
    /// driver gives such orders.
    pub(super) stopped: Mutex<Option<BTreeSet<LeaseId>>>,
    pub(super) agent_addresses: Mutex<BTreeMap<Uuid, String>>,
    /// Ends the watches, which would keep the session open.
    pub(super) is_closed: watch::Sender<bool>,
    pub(super) uploading: tokio::sync::Mutex<()>,
    /// The age to which archived output was last pruned, and when.
    pruned: Mutex<Option<(Millis, Instant)>>,
}

impl RemoteProvider {
    /// The host `name`, behind `link`. Nothing is opened before the first call.
    pub fn new(link: Link, name: &str, env: &ProviderEnv, options: RemoteOptions) -> Self {
        let capabilities = Self::capabilities_of("ssh", options.docker.is_some());
        let leaf = leaf(&provider_name(env), name);
        let documents = link.documents().folder("hosts");
        let record = StoredRecord { documents, name: format!("{leaf}.json") };
        let hello = Hello {
            run: Uuid::from_bytes([0; 16]),
            host: name.to_owned(),
            dir: String::new(),
            leaf,
            process: options.process,
            docker: options.docker,
            connection: (unique_name(), 0),
            operator: options.is_shared.then(|| operator::of(link.documents())),
            frees: false,
        };
        Self(Arc::new(Host {
            name: name.to_owned(),
            env: env.clone(),
            capabilities,
            connector: Connector::new(link, hello),
            record,
            resources: OnceLock::new(),
            creating: RwLock::default(),
            creates: Mutex::default(),
            destroying: RwLock::default(),
            is_shared: options.is_shared,
            serving: Mutex::default(),
            stopped: Mutex::default(),
            agent_addresses: Mutex::default(),
            is_closed: watch::Sender::new(false),
            uploading: tokio::sync::Mutex::default(),
            pruned: Mutex::default(),
        }))
    }

    /// The features of a provider whose nodes run on hosts.
    pub fn capabilities_of(kind: &'static str, images: bool) -> Capabilities {
        let (resources, hooks, probes, agents, secrets) = (true, true, true, true, true);
        let (fencing, least) = (Fencing::Enforced, Capabilities::new(kind));
        Capabilities { fencing, images, resources, hooks, probes, agents, secrets, ..least }
    }

    /// Connects, unless the host is known to be down.
    pub async fn connect(&self, run: Uuid) -> Result<(), EffectFailure> {
        self.0.session(run, None).await.map(drop)
    }

    /// Delivers an encoded request to the host's gateway.
    pub async fn ask_gateway(&self, run: Uuid, request: String) -> Result<String, Redacted> {
        let session = self.0.connector.session(run).await.map_err(|error| error.why())?;
        let reply = session.call(Call::Gateway(request), Supplies::default()).await;
        reply.map_err(|error| self.0.failure(error).message)
    }

    /// Looks for the GPUs of the host.
    pub async fn survey_gpus(&self, run: Uuid) -> GpuSurvey {
        let survey = async {
            self.unreachable().map_or(Ok(()), Err)?;
            let session = self.0.connector.session(run).await.map_err(|error| error.why())?;
            let reply = session.call(Call::Query(Query::Gpus), Supplies::default()).await;
            reply.map_err(|error| self.0.failure(error).message)
        };
        survey.await.unwrap_or_else(GpuSurvey::Failed)
    }

    /// The memory of each GPU. `None` if the host does not answer, which its survey reports.
    pub async fn gpu_memory(
        &self,
        run: Uuid,
        listed: Option<Vec<u32>>,
    ) -> Option<std::collections::BTreeMap<u32, reconciler_model::observed::DeviceMemory>> {
        if self.unreachable().is_some() {
            return None;
        }
        let session = self.0.connector.session(run).await.ok()?;
        session.call(Call::Query(Query::GpuMemory(listed)), Supplies::default()).await.ok()
    }

    /// The reason why the host cannot be used at present, if that is known.
    pub fn unreachable(&self) -> Option<Redacted> {
        match self.0.connector.current()? {
            Ok(session) => self.0.check_identity(&session, None).err().map(|it| it.message),
            Err(error) => Some(error.why()),
        }
    }

    /// True while the outcome of an attempt to connect is open.
    pub fn is_connecting(&self) -> bool {
        self.0.connector.current().is_none()
    }

    /// Says who holds the run on the host, if that is another journal.
    pub fn held(&self) -> Option<Redacted> {
        let error = self.0.connector.current()?.err()?;
        (error.kind == LinkErrorKind::Held).then(|| error.why())
    }

    /// Ends the hold of another journal.
    pub async fn free(&self) -> Result<(), Redacted> {
        self.0.connector.free().await.map_err(|error| error.why())
    }

    /// False if no lease was created on the host since it was last seen to have none.
    pub fn may_have_leases(&self) -> bool {
        !matches!(self.0.record.read(), Ok(None))
    }

    /// Accepts the host as it is now, if it responds: the leases that it no longer has are gone.
    pub fn confirm(&self) -> io::Result<()> {
        let Some(Ok(session)) = self.0.connector.current() else { return Ok(()) };
        self.0.record.write(&Record { identity: session.identity.get().cloned(), confirmed: true })
    }

    /// Drops the records of a provider's hosts other than `declared`, so that a new machine can have the
    /// address of a former one. A lease that is left there still names its own directory.
    pub fn forget_all_but(declared: &[&Self]) {
        let Some(first) = declared.first() else { return };
        let kept: BTreeSet<_> =
            declared.iter().map(|host| host.0.record.name.clone()).collect_tree();
        let removal = first.0.record.documents.submit(move |documents| {
            let mut former = documents.list()?;
            former.retain(|record| !kept.contains(&record.name));
            former.iter().try_for_each(|record| documents.remove(&record.name))
        });
        removal.detach();
    }

    /// True if the host responds, but is not the one that had the leases.
    pub fn has_changed(&self) -> bool {
        matches!(self.0.connector.current(), Some(Ok(_))) && self.unreachable().is_some()
    }

    /// Sets the driver's address as the agent of `attempt` has to use it.
    pub(crate) fn set_agent_address(&self, attempt: Uuid, address: String) {
        locked(&self.0.agent_addresses).insert(attempt, address);
    }

    /// Disconnects from a machine that was destroyed, and forgets it.
    pub fn discard(&self) {
        self.0.connector.stop();
        self.0.record.remove().detach();
    }
}

fn provider_name(env: &ProviderEnv) -> String {
    env.state_dir.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

/// A name for the provider's directory on a host that is also valid in the names of containers.
pub fn leaf(provider: &str, host: &str) -> String {
    let plain = |c: char| if c.is_ascii_alphanumeric() { c.to_ascii_lowercase() } else { '-' };
    let readable: String = format!("{provider}-{host}").chars().map(plain).take(32).collect();
    format!("{readable}-{:.6}", hex::encode(Sha256::digest(format!("{provider}/{host}"))))
}

impl Host {
    /// The session, if it reaches the directory in which the thing with `handle` was made.
    pub(super) async fn session(
        &self,
        run: Uuid,
        handle: Option<&ProviderMetadata>,
    ) -> Result<Arc<Session>, EffectFailure> {
        let session = self.connector.session(run).await.map_err(|error| error.failure())?;
        self.check_identity(&session, handle).map(|()| session)
    }

    pub(super) fn check_identity(
        &self,
        session: &Session,
        handle: Option<&ProviderMetadata>,
    ) -> Result<(), EffectFailure> {
        let record = self.record.read().map_err(|error| self.unsent(&error))?.unwrap_or_default();
        let stamped = handle.and_then(|it| it.get(IDENTITY_FACT)).filter(|_| !record.confirmed);
        let mut expected = record.identity.as_deref().into_iter().chain(stamped);
        if expected.all(|expected| session.identity.get().is_some_and(|it| it == expected)) {
            return Ok(());
        }
        let why = format!(
            "host {} is another machine now, or {} was deleted; to use it as an empty server, run \
             `levelhead provider confirm {} --force`",
            self.name,
            session.directory,
            provider_name(&self.env)
        );
        Err(not_begun(FailureClass::Unavailable, why))
    }

    /// The run of `lease`, or else that of the earlier calls.
    pub(super) fn run_of(&self, lease: Option<&LeaseFacts>) -> Result<Uuid, EffectFailure> {
        let stamped = lease.and_then(|lease| lease.handle.get(RUN_FACT)?.parse().ok());
        stamped.or_else(|| self.connector.run()).ok_or_else(|| self.unsent(&"it is not connected"))
    }

    pub(super) fn describe(&self, why: &dyn std::fmt::Display) -> Redacted {
        Redacted::new(&format!("host {}: {why}", self.name))
    }

    pub(super) fn unsent(&self, why: &dyn std::fmt::Display) -> EffectFailure {
        not_begun(FailureClass::Unavailable, self.describe(why))
    }

    pub(super) fn failure(&self, error: CallError) -> EffectFailure {
        let is_sent = matches!(error, CallError::Failed(_));
        let certainty = if is_sent { Certainty::Ambiguous } else { Certainty::Definite };
        EffectFailure { certainty, ..self.unsent(&io::Error::from(error)) }
    }

    /// Creates the provider's directory on the host, and returns its identity.
    pub(super) async fn claim<'s>(&self, session: &'s Session) -> Result<&'s str, EffectFailure> {
        if let Some(identity) = session.identity.get() {
            return Ok(identity);
        }
        let claimed = session.call::<String>(Call::Claim, Supplies::default()).await;
        let identity = claimed.map_err(|error| self.unsent(&io::Error::from(error)))?;
        Ok(session.identity.get_or_init(|| identity))
    }

    /// Whether the run is to have any node. `None` unless this is a driver and the host is shared.
    pub(super) fn is_up(&self) -> Option<bool> {
        let shape = self.resources.get().filter(|_| self.is_shared)?.live_shape()?;
        Some(shape.groups().any(|group| group.count > 0))
    }

    /// Holds the run on the host while it is up, and frees it once it is down and the host is empty.
    /// A failure is left to the next listing.
    pub(super) async fn update_hold(&self, session: &Session, is_empty: bool) {
        let Some(is_up) = self.is_up().filter(|is_up| *is_up || is_empty) else { return };
        if *locked(&session.holds) == Some(is_up) {
            return;
        }
        let pinned = if is_up { operator::pin(&self.record.documents).await } else { Ok(()) };
        let held = session.call::<()>(Call::Hold(is_up), Supplies::default()).await;
        *locked(&session.holds) = (pinned.is_ok() && held.is_ok()).then_some(is_up);
    }

    /// The secrets, the join token and the volumes of a node.
    pub(super) fn supplies(&self, request: Option<&NodeRequest>) -> Supplies {
        let Some(NodeRequest { slot, attempt, spec, revision, .. }) = request else {
            return Supplies::default();
        };
        let (resources, address) =
            (self.resources.get(), locked(&self.agent_addresses).get(&attempt.uuid).cloned());
        let grants = self.env.secrets.grants().filter(|_| spec.join == JoinMode::Agent);
        let volume = |name| Some(Arc::unwrap_or_clone(resources?.get(&ResourceId::volume(name))?));
        let grace = resources.and_then(|all| all.stop_grace(&slot.group));
        Supplies {
            secrets: self.env.secrets.of(*revision).ship(spec),
            ticket: grants.map(|grants| grants.ticket(attempt.uuid, address)),
            volumes: spec.volume_mounts().into_iter().filter_map(|it| volume(it.name)).collect(),
            stop_grace: grace.map(|grace| (slot.group.clone(), grace)),
            depth: resources
                .and_then(ResourceDirectory::live_shape)
                .map_or(0, |shape| reconciler_model::standing_order::depth(&shape, &slot.group)),
            mounts: None,
        }
    }

    /// An effect also gets the desired volumes, to which an old container hands its files.
    fn effect_supplies(&self, group: &GroupId, effect: &Effect) -> Supplies {
        let mut supplies = self.supplies(effect.request());
        let Some(resources) = self.resources.get() else { return supplies };
        let mounts = resources.wanted_mounts();
        for mount in mounts.iter().filter(|mount| mount.group == *group) {
            let record = resources.get(&ResourceId::volume(mount.volume.clone()));
            supplies.volumes.extend(record.map(Arc::unwrap_or_clone));
        }
        Supplies { mounts: Some(mounts), ..supplies }
    }

    /// Sends the secrets of a group that has a node on the host, once per session, so that the host
    /// redacts output before it truncates it. Returns true if there were any to send.
    pub(super) fn introduce(&self, session: &Session, group: &GroupId) -> bool {
        let Some(spec) = self.resources.get().and_then(|all| all.spec(group)) else { return false };
        let mut introduced = locked(&session.introduced);
        let secrets = introduced.insert(group.clone()).then(|| self.env.secrets.ship(&spec));
        secrets.filter(|secrets| !secrets.is_empty()).is_some_and(|secrets| {
            session.begin(Call::Nothing, Supplies { secrets, ..Supplies::default() }).is_ok()
        })
    }

    /// Performs an effect. `sink` receives the reports of a bootstrap session.
    pub(super) async fn effect<T: DeserializeOwned>(
        &self,
        ctx: &EffectContext,
        effect: Effect,
        sink: Option<SessionSink>,
    ) -> Result<T, EffectFailure> {
        let session = self.session(ctx.run, effect.lease().map(|lease| &lease.handle)).await?;
        let identity = self.claim(&session).await?;
        self.update_hold(&session, false).await;
        if effect.lease().is_none() {
            *locked(&self.creates) += 1;
            self.record.bind(identity).await.map_err(|error| self.unsent(&error))?;
        }
        self.note_stop_or_start(&effect);
        let send = || async {
            if let Some(attempt) = locked(&self.serving).get(&ctx.slot).copied() {
                session.begin(Call::Serves(ctx.slot.clone(), attempt), Supplies::default())?;
            }
            let call = Call::Effect(Context::of(ctx), Box::new(effect.clone()));
            let mut ends = session.begin(call, self.effect_supplies(&ctx.slot.group, &effect))?;
            let report = |item, _| sink.iter().zip(parse(item)).for_each(|(sink, it)| sink(it));
            finish(&mut ends.receiver, report).await
        };
        let result = match (send().await, effect.request()) {
            (Err(CallError::NeedsFiles), Some(request)) => {
                self.upload(&session, &request.spec, &(Arc::new(|_| ()) as StageSink)).await?;
                send().await
            }
            (result, _) => result,
        };
        result.map_err(|error| self.failure(error))?
    }

    /// Asks about `lease`, or about the host.
    pub(super) async fn query<T: DeserializeOwned>(
        &self,
        lease: Option<&LeaseFacts>,
        query: Query,
        supplies: Supplies,
    ) -> Result<T, EffectFailure> {
        let session = self.session(self.run_of(lease)?, lease.map(|it| &it.handle)).await?;
        session.call(Call::Query(query), supplies).await.map_err(|error| self.failure(error))
    }

    /// Applies the run's `retention.output.max_age`, if that is due and the host is connected.
    pub(super) async fn prune_output(&self) {
        let shape = self.resources.get().and_then(ResourceDirectory::live_shape);
        let Some(age) = shape.and_then(|it| it.run_settings().retention.output.max_age) else {
            return;
        };
        let Some(Ok(session)) = self.connector.current() else { return };
        let is_recent =
            |(known, at): (Millis, Instant)| known == age && at.elapsed() < PRUNE_PERIOD;
        if locked(&self.pruned).is_some_and(is_recent) {
            return;
        }
        *locked(&self.pruned) = Some((age, Instant::now()));
        let call = Call::Query(Query::PruneOutput(age));
        if let Err(error) = session.call::<()>(call, Supplies::default()).await {
            let why = self.failure(error).message;
            tracing::warn!(host = self.name, "cannot apply [retention] to archived output: {why}");
        }
    }
}
