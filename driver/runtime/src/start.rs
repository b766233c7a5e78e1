//! Starts a driver: opens the journal with its lock and fence, and wires the event loop.

use std::{
    path::PathBuf,
    sync::{Arc, OnceLock},
};

use checkpoint::{
    etcd::{EtcdError, Leadership},
    local::paths::StatePaths,
    model::recovered::Recovered,
    sqlite::Journal,
    store::{OpenError, ResourceStore as _},
};
use driver_api::Listen;
use driver_config::Inputs;
use driver_controller::{
    backend::{Holdings, ProviderGuards},
    options::Options,
};
use driver_event_loop::{
    DriveError, Ended, EventLoop,
    assemble::{Backends, StoreWake, assemble, claim, store_wake},
    providers::{StartError, build_providers},
    work_state::EarlyEnd,
};
use driver_mailbox::{handle::Handle, message::Message};
use driver_traces::tracer::Tracer;
use executor_plugin::Preflight;
use executor_util::documents::Attachment;
use reconciler_core::id::Fence;
use tokio::sync::mpsc;

use crate::{
    election::{
        succession::{HandedOver, Succession},
        term::Term,
    },
    served,
    shared::Shared,
    wiring,
};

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
    /// With [`StartMode::Waiting`](driver_controller::StartMode::Waiting), the file is not read before the first confirmation.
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
    /// With [`StartMode::Driving`](driver_controller::StartMode::Driving), a run that has never existed still starts.
    #[must_use]
    #[doc(hidden)]
    pub const fn asking_before_reloads(mut self) -> Self {
        self.event_loop.ask_before_reloads();
        self
    }

    /// Tells clients that this driver exits with its command, so that they do not leave the run to it.
    #[must_use]
    #[doc(hidden)]
    pub fn temporary(self) -> Self {
        self.event_loop.mark_temporary();
        self
    }

    /// Makes a change of the watched file wait for a confirmation, unless the file says
    /// `confirm = "auto"`. Call it after [`Self::watching`].
    #[must_use]
    #[doc(hidden)]
    pub const fn following_only_if_auto(mut self) -> Self {
        self.event_loop.follow_only_if_auto();
        self
    }

    /// Is set if the driver has ended because its server comes from a snapshot.
    #[doc(hidden)]
    pub fn early_end(&self) -> Arc<OnceLock<EarlyEnd>> {
        Arc::clone(&self.event_loop.cx.work.early_end)
    }

    /// The event loop and its mailbox, for the simulator.
    #[cfg(feature = "sim")]
    #[doc(hidden)]
    pub fn into_parts(self) -> (EventLoop, mpsc::UnboundedSender<Message>) {
        let mailbox = self.event_loop.cx.mailbox.clone();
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
        let driving = Box::pin(served::run(self.event_loop, self.paths, self.listen));
        match self.term {
            Some(term) => term.run(driving).await,
            None => driving.await,
        }
    }
}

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
    // The standbys have proxies too, which must drain a node before it stops.
    if let Some(services) = driver.event_loop.cx.dispatcher.services() {
        services.also_drain(crate::standby::drains::at_standbys(leadership.cluster()));
    }
    driver.event_loop.watch_store(leadership.cluster().clone());
    Ok(Driver {
        term: Some(Term { _sharing: sharing, leadership, fences, succession: None }),
        ..driver
    })
}

fn on_journal(
    options: Options,
    (journal, recovered): (Journal, Recovered),
    (mailbox, inbox): (mpsc::UnboundedSender<Message>, mpsc::UnboundedReceiver<Message>),
) -> Result<Driver, StartError> {
    options.secrets.own_history(options.paths.dir());
    let holdings =
        Holdings { nodes: &recovered.records, resources: &journal.recovered_resources() };
    let (providers, guards) = build_providers(&options, holdings, true)?;
    let fence = journal.fence_reader();
    let tracer = Tracer::from_env(&options, &recovered.open_operations);
    let backends = Backends { store: Box::new(journal), recovered, fence, providers };
    let mut driver = wired(options, backends, guards, mailbox, inbox);
    if let Some(tracer) = tracer {
        tracer.register(&mut driver.event_loop);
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
    Ok(wired(options, backends, ProviderGuards::default(), mailbox, inbox))
}

fn wired(
    options: Options,
    backends: Backends,
    guards: ProviderGuards,
    mailbox: mpsc::UnboundedSender<Message>,
    inbox: mpsc::UnboundedReceiver<Message>,
) -> Driver {
    let mut event_loop = assemble(&options, backends, guards, mailbox, inbox);
    wiring::register(&mut event_loop);
    Driver { event_loop, paths: options.paths, listen: None, term: None, documents: None }
}
