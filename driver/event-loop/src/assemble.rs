//! Assembles the event loop from a store and providers.

use std::{collections::BTreeMap, sync::Arc};

use checkpoint::{
    local::this_machine,
    model::{owner::OwnerClaim, recovered::Recovered},
    store::Store,
};
use driver_controller::{
    Controller, Setup,
    backend::ProviderGuards,
    options::{Options, StartMode},
};
use driver_mailbox::message::{Message, Occasion};
use driver_planner::{capacity, plan::secrets, providers::ProviderInfo, state::Mode};
use executor_dispatch::{
    Dispatcher, FenceReader, Settings,
    supply::{SupplyGate, Verifier},
};
use executor_plugin::{Provider, ResourceDirectory};
use reconciler_core::{
    cost::Ledger,
    id::{Fence, ProviderName},
    resource::ResourceRecord,
    tree::CollectTree as _,
};
use tokio::sync::mpsc;

use crate::{
    EventLoop,
    context::Context,
    fact_queue::FactQueue,
    feature::Features,
    journal_writer::JournalWriter,
    resources::{handlers::Handlers, runner::ResourceRunner},
    work_state::WorkState,
};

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

pub fn claim(options: &Options) -> OwnerClaim {
    OwnerClaim {
        run: options.uuid,
        name: options.run.clone(),
        pid: std::process::id(),
        started: (options.clock)(),
        host: host(),
        machine: this_machine(),
    }
}

pub fn store_wake(mailbox: &mpsc::UnboundedSender<Message>) -> StoreWake {
    let mailbox = mailbox.clone();
    Box::new(move || drop(mailbox.send(Message::Committed)))
}

/// Builds an event loop that has no feature yet.
pub fn assemble(
    options: &Options,
    backends: Backends,
    guards: ProviderGuards,
    mailbox: mpsc::UnboundedSender<Message>,
    inbox: mpsc::UnboundedReceiver<Message>,
) -> EventLoop {
    let Backends { mut store, recovered, fence, providers } = backends;
    secrets::expect(&recovered, &options.secrets);
    let resources = store.resources().map(|store| store.recovered_resources()).unwrap_or_default();
    let ledger = store.resources().map(|store| store.recovered_ledger()).unwrap_or_default();
    let info = ProviderInfo::new(options, &providers, guards);
    let controller = controller(options, recovered, resources, ledger, info);
    let directory = ResourceDirectory::default();
    directory.replace(controller.cluster().resources().cloned());
    directory.set_shape(Arc::clone(controller.shape()));
    let handlers = Handlers::new(options, &providers, &directory);
    let verifier =
        Verifier::new(providers.clone(), options.base_dir.clone(), Arc::clone(&options.clock));
    let dispatcher = dispatcher(options, providers, Arc::clone(&fence), mailbox.clone());
    dispatcher.set_services(handlers.services().clone());
    let sender = mailbox.clone();
    let report = move |verdicts| drop(sender.send(Message::Verified(Occasion::Effect, verdicts)));
    dispatcher.add_preflight(Arc::new(SupplyGate::new(
        verifier.clone(),
        directory.clone(),
        report,
    )));
    let services = handlers.services().clone();
    let work = WorkState::new(options, dispatcher.access().providers(), services, mailbox.clone());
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
        features: Features::default(),
        mailbox,
        clock: Arc::clone(&options.clock),
        paths: options.paths.clone(),
    };
    EventLoop::new(options, cx, runner, inbox)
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
