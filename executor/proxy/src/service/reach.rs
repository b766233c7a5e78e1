//! Finds out which nodes a standby's machine can reach at their journaled endpoints.
//!
//! A loopback address means something else on each machine. It is used only through a tunnel that
//! is open here, or if this machine's own provider has the node.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    sync::Arc,
    time::Duration,
};

use executor_plugin::{INDIRECT_PORTS, NodeRef, Provider};
use executor_util::task::SpawnBoxed as _;
use reconciler_model::{
    effect::Inspection,
    id::{GroupId, ProviderName, Uuid},
    observed::{ClusterState, Endpoint, NodeRecord},
    routing::serving,
    tree::CollectTree as _,
};
use tokio::{
    task::JoinSet,
    time::{Instant, timeout},
};

/// The first and the longest pause after a failed check. Hosts ban repeated failed logins.
const PAUSES: [Duration; 2] = [Duration::from_secs(2), Duration::from_secs(30)];
const CHECK_TIMEOUT: Duration = Duration::from_secs(30);

struct Target {
    node: NodeRef,
    is_reached: bool,
    /// When it is checked again. `None` during a check, and if the result is final.
    due: Option<Instant>,
    pause: Duration,
    problem: Option<String>,
}

/// The nodes whose endpoints depend on the machine.
pub(super) struct Reach {
    providers: BTreeMap<ProviderName, Arc<dyn Provider>>,
    nodes: BTreeMap<Uuid, Target>,
    checks: JoinSet<(Uuid, Result<(), String>)>,
    releases: JoinSet<()>,
}

impl Reach {
    pub(super) fn new(providers: BTreeMap<ProviderName, Arc<dyn Provider>>) -> Self {
        Self { providers, nodes: BTreeMap::new(), checks: JoinSet::new(), releases: JoinSet::new() }
    }

    /// Starts to track the serving nodes of `groups`, and closes the tunnels of those that are gone.
    pub(super) fn track(&mut self, run: Uuid, observed: &ClusterState, groups: &BTreeSet<GroupId>) {
        let nodes = groups.iter().flat_map(|group| serving(observed, group));
        for (record, _) in nodes.filter(|(record, endpoint)| depends_on_machine(record, endpoint)) {
            let Some(node) = NodeRef::of(record, run) else { continue };
            if let Some(known) = self.nodes.get_mut(&record.attempt.uuid) {
                known.node = node;
                continue;
            }
            let (due, pause) = (Some(Instant::now()), PAUSES[0]);
            let new = Target { node, is_reached: false, due, pause, problem: None };
            self.nodes.insert(record.attempt.uuid, new);
        }
        self.nodes.retain(|_, Target { node, .. }| {
            let record = observed.record(&node.request.slot);
            let exists = record.is_some_and(|it| it.of_attempt(node.request.attempt).is_some());
            if let Some(provider) =
                self.providers.get(&node.request.spec.provider).filter(|_| !exists)
            {
                let (provider, node) = (Arc::clone(provider), node.clone());
                self.releases.spawn_boxed(async move {
                    if let Some(tunnels) = provider.tunnels() {
                        tunnels.release(&node).await;
                    }
                });
            }
            exists
        });
    }

    /// Starts the checks that are due and takes the finished ones. Returns the attempts that must
    /// get no traffic.
    pub(super) fn unreachable(&mut self) -> BTreeSet<Uuid> {
        while self.releases.try_join_next().is_some() {}
        while let Some(Ok((attempt, result))) = self.checks.try_join_next() {
            self.note(attempt, result);
        }
        let now = Instant::now();
        for (&attempt, known) in &mut self.nodes {
            if known.due.take_if(|due| *due <= now).is_some() {
                let provider = self.providers.get(&known.node.request.spec.provider).cloned();
                let checked = timeout(CHECK_TIMEOUT, check(provider, known.node.clone()));
                let late = |_| Err("its provider does not respond".to_owned());
                self.checks
                    .spawn_boxed(async move { (attempt, checked.await.unwrap_or_else(late)) });
            }
        }
        self.nodes
            .iter()
            .filter(|(_, it)| !it.is_reached)
            .map(|(attempt, _)| *attempt)
            .collect_tree()
    }

    /// True while the first check of a node of `group` has no result.
    pub(super) fn is_checking(&self, group: &GroupId) -> bool {
        let is_new = |it: &&Target| !it.is_reached && it.problem.is_none();
        self.nodes.values().filter(is_new).any(|it| it.node.request.slot.group == *group)
    }

    fn note(&mut self, attempt: Uuid, result: Result<(), String>) {
        let Some(known) = self.nodes.get_mut(&attempt) else { return };
        let request = &known.node.request;
        let provider = self.providers.get(&request.spec.provider);
        let is_tunnelled = provider.is_some_and(|it| it.tunnels().is_some());
        let problem = result.err();
        if let Some(why) = problem.as_ref().filter(|_| problem != known.problem) {
            tracing::warn!(slot = %request.slot, "this standby sends the node no traffic: {why}");
        }
        known.is_reached = problem.is_none();
        known.pause = if known.is_reached { PAUSES[0] } else { known.pause };
        known.due = (is_tunnelled || !known.is_reached).then(|| Instant::now() + known.pause);
        known.pause = PAUSES[1].min(known.pause * 2);
        known.problem = problem;
    }

    /// Ends the checks and the providers' connections. Tunnels stay open.
    pub(super) async fn close(&mut self) {
        self.checks.shutdown().await;
        while self.releases.join_next().await.is_some() {}
        for provider in self.providers.values() {
            provider.close().await;
        }
    }
}

fn depends_on_machine(record: &NodeRecord, endpoint: &Endpoint) -> bool {
    let is_loopback = endpoint.host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback());
    let is_indirect =
        record.stage.lease().is_some_and(|it| it.handle.get(INDIRECT_PORTS).is_some());
    is_loopback || is_indirect || &*endpoint.host == "localhost"
}

async fn check(provider: Option<Arc<dyn Provider>>, node: NodeRef) -> Result<(), String> {
    let NodeRef { request, lease, .. } = &node;
    let name = &request.spec.provider;
    let provider = provider.ok_or_else(|| {
        format!("provider `{name}` is not in this machine's file; add it and restart the driver")
    })?;
    if lease.handle.get(INDIRECT_PORTS).is_some() {
        return Err(format!("provider `{name}` forwards its ports to the leader's machine only"));
    }
    if let Some(tunnels) = provider.tunnels() {
        return tunnels.reach(&node).await.map_err(|why| why.to_string());
    }
    match provider.inspect(request.run, &request.slot, request.attempt, Some(lease)).await {
        Inspection::Present { .. } => Ok(()),
        Inspection::Absent => Err("it listens on the loopback address of another machine".into()),
        Inspection::Unknown { why } => {
            Err(format!("it has a loopback address, and cannot be found on this machine: {why}"))
        }
    }
}
