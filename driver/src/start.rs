//! Taking a run: the journal with its lock and fence, the providers, and the loop around them.

use std::{collections::BTreeMap, sync::Arc};

use checkpoint::{
    local::{paths::StatePaths, this_machine},
    model::{owner::OwnerClaim, recovered::Recovered},
    sqlite::Journal,
    store::{OpenError, Store},
};
use executor::{
    dispatch::{Dispatcher, FenceReader, Settings},
    plugin::{BuildError, Provider, ProviderEnv},
};
use reconciler_core::{
    id::{Fence, ProviderName},
    observed::NodeRecord,
};
use tokio::sync::mpsc;

use crate::{
    api::Listen,
    backend::{ProviderGuards, Providers},
    config::ProviderDecl,
    controller::{
        Controller, Setup, capacity, plan::secrets, providers::ProviderInfo, state::Mode,
    },
    mailbox::{handle::Handle, message::Message},
    options::{Options, StartMode},
    runtime::{
        context::Context,
        event_loop::{DriveError, Ended, EventLoop},
        fact_queue::FactQueue,
        journal_writer::JournalWriter,
    },
};

/// Why a run could not be taken; nothing was changed.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The journal could not be opened.
    #[error(transparent)]
    Journal(#[from] OpenError),
    /// A provider could not be made.
    #[error("provider `{name}` cannot be used")]
    Provider {
        /// Which.
        name: ProviderName,
        /// Why.
        #[source]
        source: BuildError,
    },
    /// A provider is of a kind that this build does not have.
    #[error("provider `{name}` is of kind `{kind}`, which this build does not have")]
    UnknownKind {
        /// Which.
        name: ProviderName,
        /// Its kind.
        kind: String,
    },
}

/// A driver that took its run and is about to work.
pub struct Driver {
    paths: StatePaths,
    looping: EventLoop,
    listen: Option<Listen>,
}

impl Driver {
    /// The way to ask it for things; answered once it runs.
    pub fn handle(&self) -> Handle {
        self.looping.handle()
    }

    /// The same driver, which serves its API on the network as well.
    #[must_use]
    pub fn listening(self, listen: Listen) -> Self {
        Self { listen: Some(listen), ..self }
    }

    /// The same driver, which applies its file again if the run was last taken down.
    #[must_use]
    pub fn reapplying_after_down(mut self) -> Self {
        self.looping.forget_file_if_down();
        self
    }

    /// The loop itself and the way into it, for who steps it on simulated time.
    #[cfg(feature = "sim")]
    pub(crate) fn into_parts(self) -> (EventLoop, mpsc::UnboundedSender<Message>) {
        let mailbox = self.looping.mailbox();
        (self.looping, mailbox)
    }

    /// Drives until told to stop; serves the control socket meanwhile.
    ///
    /// # Errors
    /// Fails when the journal does.
    ///
    /// # Cancel safety
    /// Dropping the future is like killing the driver: the journal makes the next start safe.
    pub async fn run(self) -> Result<Ended, DriveError> {
        self.looping.run_served(self.paths, self.listen).await
    }
}

/// Builds the providers of a run, each tied to the backend of its leases in `records`.
pub(crate) fn build_providers(
    options: &Options,
    records: &[NodeRecord],
    may_write: bool,
) -> Result<(Providers, ProviderGuards), StartError> {
    let mut providers = build_unguarded(options)?;
    let backends = ProviderGuards::guard(options, &mut providers, records, may_write);
    Ok((providers, backends))
}

/// Builds providers that believe whatever backend they point to.
pub(crate) fn build_unguarded(options: &Options) -> Result<Providers, StartError> {
    let build =
        |(name, decl): (&ProviderName, _)| Ok((name.clone(), build_provider(options, name, decl)?));
    options.providers.iter().map(build).collect()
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
    let place = ProviderEnv {
        state_dir: options.paths.provider(name),
        base_dir: options.base_dir.clone(),
        secrets: options.secrets.clone(),
    };
    let provider = factory.build(&decl.options, &place);
    provider.map_err(|source| StartError::Provider { name: name.clone(), source })
}

/// What a driver stands on.
pub struct Backends {
    /// Where its journal goes.
    pub store: Box<dyn Store>,
    /// What the journal held.
    pub recovered: Recovered,
    /// Reads the fence that is in force now.
    pub fence: FenceReader,
    /// The providers that it works with.
    pub providers: BTreeMap<ProviderName, Arc<dyn Provider>>,
}

/// Tells the driver that its store has an answer.
pub type StoreWake = Box<dyn Fn() + Send>;

/// Takes the run.
///
/// # Errors
/// Refuses a run that another driver has, a journal that is damaged or of another run, and providers that cannot
/// be made.
pub fn start(options: Options) -> Result<Driver, StartError> {
    let (mailbox, inbox) = mpsc::unbounded_channel();
    let claim = OwnerClaim {
        run: options.uuid,
        name: options.run.clone(),
        pid: std::process::id(),
        started: (options.clock)(),
        host: host(),
        machine: this_machine(),
    };
    let (journal, recovered) = Journal::open(options.paths.dir(), &claim, store_wake(&mailbox))?;
    let (providers, guards) = build_providers(&options, &recovered.records, true)?;
    let fence = journal.fence_reader();
    let backends = Backends { store: Box::new(journal), recovered, fence, providers };
    Ok(assemble(options, backends, guards, (mailbox, inbox)))
}

/// Makes a driver on the ground that `make` gives, in place of the journal on disk and the providers declared.
///
/// # Errors
/// Fails if `make` does.
pub fn start_on<E>(
    options: Options,
    make: impl FnOnce(&Options, StoreWake) -> Result<Backends, E>,
) -> Result<Driver, E> {
    let (mailbox, inbox) = mpsc::unbounded_channel();
    let backends = make(&options, store_wake(&mailbox))?;
    Ok(assemble(options, backends, ProviderGuards::default(), (mailbox, inbox)))
}

fn store_wake(mailbox: &mpsc::UnboundedSender<Message>) -> StoreWake {
    let mailbox = mailbox.clone();
    Box::new(move || drop(mailbox.send(Message::Committed)))
}

fn assemble(
    options: Options,
    backends: Backends,
    guards: ProviderGuards,
    (mailbox, inbox): (mpsc::UnboundedSender<Message>, mpsc::UnboundedReceiver<Message>),
) -> Driver {
    let Backends { store, recovered, fence, providers } = backends;
    secrets::expect(&recovered, &options.secrets);
    let cx = Context {
        controller: controller(
            &options,
            recovered,
            ProviderInfo::new(&options, &providers, guards),
        ),
        dispatcher: dispatcher(&options, providers, fence, mailbox.clone()),
        journal: JournalWriter::new(store),
        facts: FactQueue::default(),
        mailbox,
        clock: Arc::clone(&options.clock),
    };
    Driver { looping: EventLoop::new(&options, cx, inbox), paths: options.paths, listen: None }
}

/// Carries effects under what `fence` says, and reports into `inbox`.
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
            metered: capacity::declared(&options.providers).into_keys().collect(),
            now: Arc::clone(&options.clock),
        },
        providers,
        fence,
        Arc::new(move |report| drop(inbox.send(Message::Report(report)))),
    )
}

fn controller(options: &Options, recovered: Recovered, providers: ProviderInfo) -> Controller {
    // A driver that waits for one plan binds it to the fence that was durable when the plan was made, which is
    // the one before its own; a driver that stays makes its plans under its own.
    let before = recovered.previous_owner.as_ref().map_or(Fence::default(), |owner| owner.fence);
    let (mode, plan_fence) = match options.begin {
        StartMode::Driving => (Mode::Driving, recovered.fence),
        StartMode::Waiting => (Mode::ObserveOnly, before),
    };
    let setup = Setup { run: options.run.clone(), uuid: options.uuid, providers, plan_fence, mode };
    Controller::restore(setup, recovered, true, (options.clock)())
}

fn host() -> String {
    rustix::system::uname().nodename().to_string_lossy().into_owned()
}
