//! Starts a driver: opens the journal with its lock and fence, builds the providers, and assembles
//! the event loop.

use std::{collections::BTreeMap, path::PathBuf, sync::Arc};

use checkpoint::{
    etcd::{EtcdError, Leadership},
    local::{paths::StatePaths, this_machine},
    model::{owner::OwnerClaim, recovered::Recovered},
    sqlite::Journal,
    store::{OpenError, ResourceStore, Store},
};
use driver_api::Listen;
use driver_config::Inputs;
use driver_controller::{
    Controller, Setup,
    backend::{Holdings, ProviderGuards, Providers, is_confirmed_gone, unbuilt_provider},
    options::{Options, StartMode},
};
use driver_mailbox::{
    handle::Handle,
    message::{Message, Occasion},
};
use driver_planner::{capacity, plan::secrets, providers::ProviderInfo, state::Mode};
use driver_sections::ProviderDecl;
use executor_dispatch::{
    Dispatcher, FenceReader, Settings,
    supply::{SupplyGate, Verifier},
};
use executor_plugin::{BuildError, Preflight, Provider, ResourceDirectory};
use executor_util::documents::Attachment;
use reconciler_core::{
    cost::Ledger,
    id::{Fence, ProviderName},
    resource::ResourceRecord,
    tree::CollectTree as _,
};
use tokio::sync::mpsc;

use crate::{
    context::Context,
    election::{
        succession::{HandedOver, Succession},
        term::Term,
    },
    event_loop::{DriveError, Ended, EventLoop},
    fact_queue::FactQueue,
    journal_writer::JournalWriter,
    resources::{handlers::Handlers, runner::ResourceRunner},
    shared::run::Shared,
    traces::tracer::Tracer,
    work::driver::WorkState,
};

/// The reason that a driver could not start. No node was changed.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The journal could not be opened.
    #[error(transparent)]
    Journal(#[from] OpenError),
    /// A provider could not be built.
    #[error("cannot set up provider `{name}`")]
    Provider {
        /// The provider's name.
        name: ProviderName,
        /// The cause.
        #[source]
        source: BuildError,
    },
    /// The registry has no factory for a provider's kind.
    #[error("provider `{name}` has kind `{kind}`, which this build does not support")]
    UnknownKind {
        /// The provider's name.
        name: ProviderName,
        /// The unknown kind.
        kind: String,
    },
}

/// The reason that an elected driver could not start. No node was changed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum LeadError {
    /// The journal could not be opened.
    #[error(transparent)]
    Etcd(#[from] EtcdError),
    /// A provider could not be built.
    #[error(transparent)]
    Start(#[from] StartError),
}

/// A driver that owns its run and is ready to [`run`](Self::run).
pub struct Driver {
    paths: StatePaths,
    event_loop: EventLoop,
    listen: Option<Listen>,
    /// Set if the journal is in etcd.
    term: Option<Term>,
    /// Set if it is in a file. Documents are written through it until this is dropped.
    documents: Option<Attachment>,
}

impl Driver {
    /// Returns a handle to the driver. Its requests are answered once the driver runs.
    pub fn handle(&self) -> Handle {
        self.event_loop.handle()
    }

    /// Also serves the API on the network.
    #[must_use]
    pub fn listening(self, listen: Listen) -> Self {
        Self { listen: Some(listen), ..self }
    }

    /// Watches the cluster file at `path` with its overlays and env files, instead of
    /// [`Options::follow`]. It is loaded with `inputs` until a file with other inputs is confirmed.
    /// With [`StartMode::Waiting`], the file is not read before the first confirmation.
    #[must_use]
    pub fn watching(mut self, path: PathBuf, inputs: Inputs) -> Self {
        self.event_loop.watch(path, inputs);
        self
    }

    /// Accepts a plan that the previous driver made under `fence`.
    #[must_use]
    #[doc(hidden)]
    pub const fn planning_under(mut self, fence: Fence) -> Self {
        self.event_loop.plan_under(fence);
        self
    }

    /// Lets a leader in etcd stop and give the lead to a standby, on request or because that one
    /// can do more. It then sets `handed_over`.
    #[must_use]
    #[doc(hidden)]
    pub fn handing_over(mut self, options: Options, handed_over: &HandedOver) -> Self {
        if let Some(term) = &mut self.term {
            let (leadership, handle) = (term.leadership.clone(), self.event_loop.handle());
            let succession = Succession::new(leadership, handle, options, handed_over.clone());
            term.succession = Some(Box::new(succession));
        }
        self
    }

    /// Adds a check that every effect must pass. Under a `[supply]` policy, each image must also
    /// pass its [`check_image`](Preflight::check_image), in plans too.
    #[must_use]
    pub fn with_preflight(self, check: Arc<dyn Preflight>) -> Self {
        self.event_loop.add_preflight(check);
        self
    }

    /// Applies the config file again if the run was last taken down, even if the file is unchanged.
    #[must_use]
    pub fn reapplying_after_down(mut self) -> Self {
        self.event_loop.forget_file_if_down();
        self
    }

    /// Makes every change of the config file wait for a confirmation, as `confirm = "manual"` does.
    /// With [`StartMode::Driving`], a run that has never existed still starts.
    #[must_use]
    #[doc(hidden)]
    pub const fn asking_before_reloads(mut self) -> Self {
        self.event_loop.ask_before_reloads();
        self
    }

    /// The event loop and its mailbox, for the simulator.
    #[cfg(feature = "sim")]
    #[doc(hidden)]
    pub fn into_parts(self) -> (EventLoop, mpsc::UnboundedSender<Message>) {
        let mailbox = self.event_loop.mailbox();
        (self.event_loop, mailbox)
    }

    /// Supervises the run and serves the control socket until [`Handle::stop`] is called.
    ///
    /// # Errors
    /// A driver that another one has replaced, or that loses its lease, fails with
    /// [`StoreError::Fenced`](checkpoint::store::StoreError::Fenced). If the journal cannot be
    /// written, a driver that watches a config file pauses until it can, and any other fails.
    ///
    /// # Cancel safety
    /// Dropping the future is like killing the driver. The next one recovers from the journal.
    pub async fn run(self) -> Result<Ended, DriveError> {
        let _documents = self.documents;
        let driving = Box::pin(self.event_loop.run_served(self.paths, self.listen));
        match self.term {
            Some(term) => term.run(driving).await,
            None => driving.await,
        }
    }
}

/// Builds the providers of a run, each tied to the backend of its leases and resources.
pub(crate) fn build_providers(
    options: &Options,
    holdings: Holdings<'_>,
    may_write: bool,
) -> Result<(Providers, ProviderGuards), StartError> {
    let mut providers = build_unguarded(options)?;
    // Without a driver every provider is listed, and no later file can need the standby one.
    if let Some((name, _)) =
        options.standby().filter(|(name, _)| !may_write && !holdings.uses(name))
    {
        providers.remove(&name);
    }
    let backends = ProviderGuards::guard(options, &mut providers, holdings, may_write);
    Ok((providers, backends))
}

/// Builds the providers without checking which backend they point to.
pub(crate) fn build_unguarded(options: &Options) -> Result<Providers, StartError> {
    let build =
        |(name, decl): (&ProviderName, _)| Ok((name.clone(), build_provider(options, name, decl)?));
    // A run that may not need the standby provider must not fail because of it.
    let standby = options.standby().and_then(|(name, decl)| {
        build_provider(options, &name, &decl).ok().map(|provider| Ok((name, provider)))
    });
    options.providers.iter().map(build).chain(standby).collect()
}

/// Builds one provider of a run.
pub(crate) fn build_provider(
    options: &Options,
    name: &ProviderName,
    decl: &ProviderDecl,
) -> Result<Arc<dyn Provider>, StartError> {
    let factory = options
        .catalogue
        .get(&decl.kind)
        .ok_or_else(|| StartError::UnknownKind { name: name.clone(), kind: decl.kind.clone() })?;
    let provider = factory.build(&decl.options, &options.provider_env(name));
    match provider.map_err(|source| StartError::Provider { name: name.clone(), source }) {
        Err(error) if is_confirmed_gone(options, name) => stand_in(options, decl, error),
        built => built,
    }
}

/// Builds the provider `name` alone, if it is declared. With `may_be_gone`, one that cannot be built
/// counts as unreachable.
pub(crate) fn build_to_confirm(
    options: &Options,
    name: &ProviderName,
    may_be_gone: bool,
) -> Result<Providers, StartError> {
    let Some(decl) = options.providers.get(name) else { return build_unguarded(options) };
    let provider = match build_provider(options, name, decl) {
        Err(error) if may_be_gone => stand_in(options, decl, error),
        built => built,
    };
    Ok([(name.clone(), provider?)].into())
}

fn stand_in(
    options: &Options,
    decl: &ProviderDecl,
    error: StartError,
) -> Result<Arc<dyn Provider>, StartError> {
    let Some(factory) = options.catalogue.get(&decl.kind) else { return Err(error) };
    Ok(unbuilt_provider(factory.capabilities(&decl.options), &error.to_string()))
}

/// The store and providers that a driver runs on.
pub struct Backends {
    /// Stores the journal.
    pub store: Box<dyn Store>,
    /// The contents of the journal at startup.
    pub recovered: Recovered,
    /// Reads the fence that is currently in force.
    pub fence: FenceReader,
    /// The providers, by name.
    pub providers: BTreeMap<ProviderName, Arc<dyn Provider>>,
}

/// Notifies the driver that its store has the result of a commit.
pub type StoreWake = Box<dyn Fn() + Send>;

/// Takes ownership of the run, and returns its driver.
///
/// # Errors
/// Fails if another driver owns the run, if the journal is damaged or belongs to another run, or if
/// a provider cannot be built.
pub fn start(options: Options) -> Result<Driver, StartError> {
    let (mailbox, inbox) = mpsc::unbounded_channel();
    let opened = Journal::open(options.paths.dir(), &claim(&options), store_wake(&mailbox))?;
    let documents = driver_documents::own(&options.paths, &opened.0).map_err(|error| {
        OpenError::Io { path: options.paths.journal(), source: Box::new(error) }
    })?;
    Ok(Driver { documents: Some(documents), ..on_journal(options, opened, (mailbox, inbox))? })
}

/// Like [`start`], for the elected leader of a run in etcd. [`Candidate`](crate::Candidate) holds
/// the election. The call blocks while it reads from etcd.
///
/// # Errors
/// Fails like [`start`], and if etcd is unavailable or the leadership has ended.
pub fn start_leading(options: Options, leadership: Leadership) -> Result<Driver, LeadError> {
    let (mailbox, inbox) = mpsc::unbounded_channel();
    let (journal, recovered) = leadership.open_journal(&claim(&options), store_wake(&mailbox))?;
    let fences = (recovered.fence, journal.fence_reader());
    let sharing = Shared::new(leadership.cluster(), &options).lead(&leadership, &journal)?;
    let mut driver = on_journal(options, (journal, recovered), (mailbox, inbox))?;
    driver.event_loop.lead(leadership.cluster());
    driver.event_loop.watch_store(leadership.cluster().clone());
    Ok(Driver {
        term: Some(Term { _sharing: sharing, leadership, fences, succession: None }),
        ..driver
    })
}

pub(crate) fn claim(options: &Options) -> OwnerClaim {
    OwnerClaim {
        run: options.uuid,
        name: options.run.clone(),
        pid: std::process::id(),
        started: (options.clock)(),
        host: host(),
        machine: this_machine(),
    }
}

fn on_journal(
    options: Options,
    (journal, recovered): (Journal, Recovered),
    (mailbox, inbox): (mpsc::UnboundedSender<Message>, mpsc::UnboundedReceiver<Message>),
) -> Result<Driver, StartError> {
    let holdings =
        Holdings { nodes: &recovered.records, resources: &journal.recovered_resources() };
    let (providers, guards) = build_providers(&options, holdings, true)?;
    let fence = journal.fence_reader();
    let tracer = Tracer::from_env(&options, &recovered.open_operations);
    let backends = Backends { store: Box::new(journal), recovered, fence, providers };
    let mut driver = assemble(options, backends, guards, mailbox, inbox);
    if let Some(tracer) = tracer {
        driver.event_loop.trace_with(tracer);
    }
    Ok(driver)
}

/// Like [`start`], but with the store and providers that `make` returns instead of the journal on
/// disk and the declared providers.
///
/// # Errors
/// Fails if `make` does.
pub fn start_on<E>(
    options: Options,
    make: impl FnOnce(&Options, StoreWake) -> Result<Backends, E>,
) -> Result<Driver, E> {
    let (mailbox, inbox) = mpsc::unbounded_channel();
    let backends = make(&options, store_wake(&mailbox))?;
    Ok(assemble(options, backends, ProviderGuards::default(), mailbox, inbox))
}

fn store_wake(mailbox: &mpsc::UnboundedSender<Message>) -> StoreWake {
    let mailbox = mailbox.clone();
    Box::new(move || drop(mailbox.send(Message::Committed)))
}

fn assemble(
    options: Options,
    backends: Backends,
    guards: ProviderGuards,
    mailbox: mpsc::UnboundedSender<Message>,
    inbox: mpsc::UnboundedReceiver<Message>,
) -> Driver {
    let Backends { mut store, recovered, fence, providers } = backends;
    secrets::expect(&recovered, &options.secrets);
    let resources = store.resources().map(|store| store.recovered_resources()).unwrap_or_default();
    let ledger = store.resources().map(|store| store.recovered_ledger()).unwrap_or_default();
    let info = ProviderInfo::new(&options, &providers, guards);
    let controller = controller(&options, recovered, resources, ledger, info);
    let directory = ResourceDirectory::default();
    directory.replace(controller.cluster().resources().cloned());
    directory.set_shape(Arc::clone(controller.shape()));
    let handlers = Handlers::new(&options, &providers, &directory);
    let verifier =
        Verifier::new(providers.clone(), options.base_dir.clone(), Arc::clone(&options.clock));
    let dispatcher = dispatcher(&options, providers, Arc::clone(&fence), mailbox.clone());
    dispatcher.set_services(handlers.services().clone());
    let sender = mailbox.clone();
    let report = move |verdicts| drop(sender.send(Message::Verified(Occasion::Effect, verdicts)));
    dispatcher.add_preflight(Arc::new(SupplyGate::new(
        verifier.clone(),
        directory.clone(),
        report,
    )));
    let services = handlers.services().clone();
    let work = WorkState::new(&options, dispatcher.access().providers(), services, mailbox.clone());
    let journal = JournalWriter::new(store, controller.fence(), Arc::clone(&fence));
    let runner = ResourceRunner::new(handlers, fence);
    let cx = Context {
        controller,
        work,
        directory,
        secrets: options.secrets.clone(),
        dispatcher,
        verifier,
        journal,
        facts: FactQueue::default(),
        notifications: crate::notifications::Notifications::default(),
        mailbox,
        clock: Arc::clone(&options.clock),
        paths: options.paths.clone(),
    };
    Driver {
        event_loop: EventLoop::new(&options, cx, runner, inbox),
        paths: options.paths,
        listen: None,
        term: None,
        documents: None,
    }
}

/// Builds a dispatcher that checks `fence` before each effect, and reports to `inbox`.
fn dispatcher(
    options: &Options,
    providers: BTreeMap<ProviderName, Arc<dyn Provider>>,
    fence: FenceReader,
    inbox: mpsc::UnboundedSender<Message>,
) -> Dispatcher {
    let parallelism = usize::try_from(options.parallelism).unwrap_or(1);
    Dispatcher::new(
        Settings {
            run: options.uuid,
            parallelism,
            secrets: options.secrets.clone(),
            metered: capacity::declared(&options.providers).into_keys().collect_tree(),
            now: Arc::clone(&options.clock),
        },
        providers,
        fence,
        Arc::new(move |report| drop(inbox.send(Message::Report(report)))),
    )
}

fn controller(
    options: &Options,
    recovered: Recovered,
    resources: Vec<ResourceRecord>,
    ledger: Ledger,
    providers: ProviderInfo,
) -> Controller {
    // A driver that waits for a confirmation gets a plan that was made before it started, under the
    // previous fence. A driver that reconciles at once makes plans under its own.
    let before = recovered.previous_owner.as_ref().map_or(Fence::default(), |owner| owner.fence);
    let (mode, plan_fence) = match options.begin {
        StartMode::Driving => (Mode::Driving, recovered.fence),
        StartMode::Waiting => (Mode::ObserveOnly, before),
    };
    let setup = Setup { run: options.run.clone(), uuid: options.uuid, providers, plan_fence, mode };
    Controller::restore(setup, (recovered, resources, ledger), true, (options.clock)())
}

fn host() -> String {
    rustix::system::uname().nodename().to_string_lossy().into_owned()
}
