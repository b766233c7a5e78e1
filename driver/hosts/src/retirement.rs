//! Removes the nodes that only the journal of a returned server knows. Their data stays.
//!
//! The run's driver cannot reach that server's own providers, and a driver there would act on an
//! outdated shape. So this takes the old journal as a driver would, and runs only one kind of work.

use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};

use checkpoint::{
    model::event::{EventWrite, Subject},
    sqlite::Journal,
    store::{Commit, ResourceStore as _, StoreError},
};
use driver_controller::{
    backend::{Holdings, ProviderGuards, Providers},
    options::Options,
};
use driver_event_loop::{
    assemble::claim,
    journal_writer::JournalWriter,
    providers::{StartError, build_provider},
};
use driver_work::{Basis, Driver, Due, Failure, Mark, Runner, Task, Wake, Work};
use executor_plugin::{EffectContext, Provider, permit::Permit};
use reconciler_core::{
    effect::{CommandKind, idempotency_key},
    id::{Fence, LogicalNodeId, OperationId, PassNumber, StepId, Uuid},
    observed::NodeRecord,
    redact::Redacted,
    time::Timestamp,
};
use tokio::{
    sync::Notify,
    time::{timeout, timeout_at},
};

/// The time for one call, beside the node's `stop_grace`.
const CALL_TIME_MAX: Duration = Duration::from_secs(30);
/// A person waits for these tries. The next `up` makes further ones.
const TRIES_MAX: u32 = 3;
const RETRY: Duration = Duration::from_secs(1);

/// The nodes on this machine that the run's new server does not know.
pub struct Leftovers<'a> {
    /// The name of this machine among the hosts.
    pub host: &'a str,
    /// The attempts that the new server has here.
    pub kept: &'a [Uuid],
    /// The new server's fence.
    pub fence: Fence,
}

#[derive(Debug, thiserror::Error)]
pub enum RetireError {
    #[error(transparent)]
    Start(#[from] StartError),
    #[error("cannot write the old journal")]
    Journal(#[from] StoreError),
    #[error("{}", .0.join("; "))]
    NodesRemain(Vec<String>),
}

impl Leftovers<'_> {
    /// Removes them. It fails while a driver runs, and is safe to repeat.
    pub async fn remove(&self, options: Options) -> Result<(), RetireError> {
        let woken = Arc::new(Notify::new());
        let waker = Arc::clone(&woken);
        let wake: Wake = Arc::new(move || waker.notify_one());
        let mut server = self.open(options, Arc::clone(&wake))?;
        let mut runner = Runner::new(wake);
        runner.register::<RemoveNode>();
        loop {
            runner.fold_results(&mut server);
            server.journal.flush();
            server.journal.settle()?;
            if server.nodes.is_empty() && server.journal.is_idle() {
                break;
            }
            runner.start_due(&mut server);
            match runner.next_at() {
                Some(at) => timeout_at(at, woken.notified()).await.unwrap_or_default(),
                None => woken.notified().await,
            }
        }
        for provider in server.providers.values() {
            provider.close().await;
        }
        if server.failures.is_empty() {
            Ok(())
        } else {
            Err(RetireError::NodesRemain(server.failures))
        }
    }

    fn open(&self, options: Options, wake: Wake) -> Result<OldServer, StartError> {
        let (journal, recovered) =
            Journal::open(options.paths.dir(), &claim(&options), Box::new(move || wake()))?;
        let local = options.machine_local();
        let mut nodes: Vec<_> = recovered.records.iter().flat_map(NodeRecord::attempts).collect();
        nodes.retain(|node| {
            node.spec.site() == Some(self.host) || local.contains(&node.spec.provider)
        });
        nodes
            .retain(|node| node.stage.lease().is_some() && !self.kept.contains(&node.attempt.uuid));
        let mut providers = Providers::new();
        for (name, decl) in options.all_providers() {
            if nodes.iter().any(|node| node.spec.provider == name) {
                providers.insert(name.clone(), build_provider(&options, &name, &decl)?);
            }
        }
        let holdings =
            Holdings { nodes: &recovered.records, resources: &journal.recovered_resources() };
        ProviderGuards::guard(&options, &mut providers, holdings, false);

        // The host may have seen the new server's fence already, and must go on accepting that.
        let own = recovered.fence;
        let fence = own.max(self.fence);
        let stored = journal.fence_reader();
        let current = Arc::new(move || if stored() == own { fence } else { fence.next() });
        let journal = JournalWriter::new(Box::new(journal), fence, current);
        let mut server =
            OldServer { options, journal, providers, nodes: BTreeMap::new(), failures: Vec::new() };
        for node in nodes {
            server
                .record(&node.slot, "removing it, because the run was recovered on another server");
            server.nodes.insert(node.attempt.uuid, Leftover { node: node.clone(), tries: 0 });
        }
        Ok(server)
    }
}

struct Leftover {
    node: NodeRecord,
    tries: u32,
}

struct OldServer {
    options: Options,
    journal: JournalWriter,
    providers: Providers,
    /// The attempts that have tries left.
    nodes: BTreeMap<Uuid, Leftover>,
    failures: Vec<String>,
}

impl OldServer {
    fn record(&mut self, slot: &LogicalNodeId, text: &str) {
        let at = self.now();
        let event = EventWrite {
            subject: Subject::Slot(slot.clone()),
            kind: "retirement".into(),
            text: Redacted::new(text),
            at,
            pass: PassNumber::default(),
        };
        self.journal.submit(
            Commit { at, events: vec![event], ..Commit::default() },
            Vec::new(),
            Vec::new(),
        );
    }
}

impl Driver for OldServer {
    fn now(&self) -> Timestamp {
        (self.options.clock)()
    }

    fn mark(&mut self, basis: Basis) -> Option<Mark> {
        Some(self.journal.mark(basis))
    }

    fn permit(&self, mark: Mark) -> Option<Permit> {
        self.journal.permit(mark)
    }

    fn redact(&self, text: &str) -> String {
        self.options.secrets.cleaned(text)
    }
}

struct RemoveNode;

impl Work<OldServer> for RemoveNode {
    type Key = Uuid;
    type Item = ();
    type Output = ();
    type Error = Redacted;

    const NAME: &'static str = "retirement";
    const BASIS: Basis = Basis::Records;
    const RUNNING_MAX: usize = 8;
    const TIME_MAX: Option<Duration> = None;

    fn due(server: &OldServer) -> Vec<Due<Uuid, ()>> {
        server.nodes.keys().map(|attempt| Due::now(*attempt, ())).collect()
    }

    fn start(
        server: &mut OldServer,
        attempt: &Uuid,
        (): &(),
        permit: Permit,
    ) -> Option<Task<(), Redacted>> {
        let node = server.nodes.get(attempt)?.node.clone();
        let provider = server.providers.get(&node.spec.provider).cloned();
        let run = server.options.uuid;
        Some(Box::pin(async move {
            let provider = provider.ok_or_else(|| Redacted::new("its provider is not declared"))?;
            remove(&permit, provider.as_ref(), run, &node).await
        }))
    }

    fn fold(
        server: &mut OldServer,
        attempt: &Uuid,
        (): &(),
        result: Result<(), Failure<Redacted>>,
    ) -> Duration {
        let Some(Leftover { node, tries }) = server.nodes.remove(attempt) else { return RETRY };
        match result {
            Ok(()) => server.record(&node.slot, "removed"),
            Err(_logged) if tries + 1 < TRIES_MAX => {
                server.nodes.insert(*attempt, Leftover { node, tries: tries + 1 });
            }
            Err(failure) => {
                let text = server.redact(&format!("{} may still run: {failure}", node.slot));
                server.record(&node.slot, &text);
                server.failures.push(text);
            }
        }
        RETRY
    }
}

async fn remove(
    permit: &Permit,
    provider: &dyn Provider,
    run: Uuid,
    node: &NodeRecord,
) -> Result<(), Redacted> {
    let Some(lease) = node.stage.lease() else { return Ok(()) };
    let grace = Duration::from_millis(node.policy.stop_grace.get());
    let limit = grace + CALL_TIME_MAX;
    if let Some(workload) = node.stage.workload() {
        let stop = effect(permit, run, node, CommandKind::CancelBootstrap, limit)?;
        let stopped =
            timeout(limit, provider.cancel_bootstrap(&stop, lease, workload, grace)).await;
        if !matches!(stopped, Ok(Ok(()))) {
            tracing::debug!(?stopped, slot = %node.slot, "cannot stop a node in order");
        }
    }
    let destroy = effect(permit, run, node, CommandKind::DestroyLease, limit)?;
    match timeout(limit, provider.destroy_lease(&destroy, lease)).await {
        Ok(destroyed) => destroyed.map_err(|failure| failure.message),
        Err(_elapsed) => Err(Redacted::new("its provider does not respond")),
    }
}

/// Like all work beside the steps, the effect belongs to no operation.
fn effect(
    permit: &Permit,
    run: Uuid,
    node: &NodeRecord,
    kind: CommandKind,
    limit: Duration,
) -> Result<EffectContext, Redacted> {
    permit.check()?;
    Ok(EffectContext {
        run,
        slot: node.slot.clone(),
        attempt: node.attempt,
        operation: OperationId::default(),
        step: StepId::default(),
        key: idempotency_key(node.attempt.uuid, kind, "retired"),
        fence: permit.fence(),
        deadline: Instant::now() + limit,
    })
}
