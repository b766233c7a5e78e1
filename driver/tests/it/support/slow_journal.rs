//! A journal whose writes can be blocked, to simulate a disk that hangs.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
};

use checkpoint::{
    model::owner::OwnerClaim,
    sqlite::Journal,
    store::{Commit, Committed, Store, Ticket},
};
use driver::{Backends, Driver, Options, start_on};
use executor::plugin::ProviderEnv;
use reconciler_core::id::PlanHash;

type Wake = Arc<Mutex<Box<dyn Fn() + Send>>>;

/// Blocks and unblocks the journal's writes.
#[derive(Clone, Default)]
pub(crate) struct WriteGate(Arc<GateState>);

#[derive(Default)]
struct GateState {
    closed: AtomicBool,
    held_intents: AtomicUsize,
    wake: Mutex<Option<Wake>>,
}

impl WriteGate {
    /// Blocks all further writes.
    pub(crate) fn close(&self) {
        self.0.closed.store(true, Ordering::SeqCst);
    }

    /// Lets queued and further writes through.
    pub(crate) fn open(&self) {
        self.0.closed.store(false, Ordering::SeqCst);
        if let Some(wake) = &*self.0.wake.lock().unwrap() {
            wake.lock().unwrap()();
        }
    }

    /// The number of blocked commits that contain intents.
    pub(crate) fn held_intents(&self) -> usize {
        self.0.held_intents.load(Ordering::SeqCst)
    }

    /// Starts a driver whose journal is controlled by this gate.
    pub(crate) fn driver(&self, options: Options) -> Driver {
        let driver = start_on(options, |options, wake| {
            let claim = OwnerClaim {
                run: options.uuid,
                name: options.run.clone(),
                pid: std::process::id(),
                started: (options.clock)(),
                host: "here".to_owned(),
                machine: checkpoint::local::this_machine(),
            };
            let wake: Wake = Arc::new(Mutex::new(wake));
            *self.0.wake.lock().unwrap() = Some(Arc::clone(&wake));
            let wake = Box::new(move || wake.lock().unwrap()());
            let (journal, recovered) = Journal::open(options.paths.dir(), &claim, wake)?;
            let fence = journal.fence_reader();
            let providers = options.providers.iter().map(|(name, decl)| {
                let provider_env = ProviderEnv {
                    state_dir: options.paths.provider(name),
                    base_dir: options.base_dir.clone(),
                    secrets: options.secrets.clone(),
                };
                let factory = options.catalogue.get(&decl.kind).unwrap();
                (name.clone(), factory.build(&decl.options, &provider_env).unwrap())
            });
            let providers: BTreeMap<_, _> = providers.collect();
            let store = GatedJournal {
                journal,
                gate: self.clone(),
                held: VecDeque::new(),
                submitted: 0,
                answered: 0,
            };
            Ok::<_, checkpoint::store::OpenError>(Backends {
                store: Box::new(store),
                recovered,
                fence,
                providers,
            })
        });
        driver.unwrap()
    }
}

/// Wraps the journal. It issues its own tickets, because blocked commits have none yet.
struct GatedJournal {
    journal: Journal,
    gate: WriteGate,
    held: VecDeque<Commit>,
    submitted: u64,
    answered: u64,
}

impl GatedJournal {
    fn forward(&mut self) {
        if !self.gate.0.closed.load(Ordering::SeqCst) {
            for commit in self.held.drain(..) {
                self.journal.submit(commit);
            }
        }
        let held_intents = self.held.iter().filter(|commit| !commit.intents.is_empty()).count();
        self.gate.0.held_intents.store(held_intents, Ordering::SeqCst);
    }
}

impl Store for GatedJournal {
    fn submit(&mut self, commit: Commit) -> Ticket {
        self.held.push_back(commit);
        self.forward();
        self.submitted += 1;
        Ticket(self.submitted)
    }

    fn flush(&mut self) {
        self.forward();
        self.journal.flush();
    }

    fn poll(&mut self) -> Option<Committed> {
        self.forward();
        let committed = self.journal.poll()?;
        self.answered += 1;
        Some(Committed { ticket: Ticket(self.answered), ..committed })
    }

    fn is_used(&self, hash: &PlanHash) -> bool {
        self.journal.is_used(hash)
    }
}
