//! Checks etcd's members, a cluster's resources, and each host's tunnels and relays, and journals that list when it changes.

use std::{io, sync::Arc, time::Duration};

use checkpoint::{etcd::Cluster, store::Commit};
use driver_event_loop::{
    EventLoop,
    context::Context,
    resources::defects::{self, is_defect},
};
use driver_gateway::Hub;
use driver_work::{Basis, Due, Failure, Task, Work};
use executor_plugin::{Provider, permit::Permit};
use executor_util::task::spawn_blocking;
use futures_util::future::{join, join_all};
use reconciler_core::{
    id::Uuid,
    observed::gateways::Machine,
    redact::Redacted,
    run_record::{RunFact, Support, SupportKind},
};

const PERIOD: Duration = Duration::from_secs(5);
/// By then the gateways have reported which hosts they reach.
const FIRST_AFTER: Duration = Duration::from_secs(5);

/// A host that the driver reaches.
struct Host {
    name: String,
    provider: Arc<dyn Provider>,
}

pub fn register(event_loop: &mut EventLoop) {
    event_loop.work.register::<CheckSupports>();
}

struct CheckSupports;

impl Work<Context> for CheckSupports {
    type Key = &'static str;
    type Item = ();
    type Output = Vec<Support>;
    type Error = io::Error;

    const NAME: &'static str = "check of etcd, tunnels and relays";
    const BASIS: Basis = Basis::Shape;
    const TIME_MAX: Option<Duration> = Some(Duration::from_mins(2));
    const FIRST_AFTER: Duration = FIRST_AFTER;

    fn is_active(cx: &Context) -> bool {
        cx.work.is_supervising
            && (cx.work.etcd.is_some()
                || clusters(cx).next().is_some()
                || !cx.controller.shape().placement().pools.is_empty())
    }

    fn due(_: &Context) -> Vec<Due<Self::Key, ()>> {
        vec![Due::now("supports", ())]
    }

    fn start(
        cx: &mut Context,
        _: &Self::Key,
        (): &(),
        permit: Permit,
    ) -> Option<Task<Vec<Support>, io::Error>> {
        let outages = cx.controller.cluster().outages();
        let mut hosts = Vec::new();
        let mut found = Vec::new();
        for (name, host) in driver_planner::hosts::declared(cx.controller.shape())
            .filter(|host| !outages.contains_key(host))
        {
            for service in
                cx.features.get::<Hub>().tunnelled(&Machine::Host(name.clone(), host.to_owned()))
            {
                found.push(Support {
                    kind: SupportKind::Tunnel { service },
                    host: Some(host.to_owned()),
                    trouble: None,
                });
            }
            let provider = cx.work.providers.get(name).cloned();
            hosts.extend(provider.map(|provider| Host { name: host.to_owned(), provider }));
        }
        let etcd = cx.work.etcd.clone();
        let clusters: Vec<_> = clusters(cx).cloned().collect();
        let mut earlier = cx.controller.cluster().run_record().supports.clone();
        earlier.retain(is_defect);
        let run = cx.controller.shape().uuid;
        Some(Box::pin(async move {
            let mut members = Vec::new();
            if let Some(etcd) = &etcd {
                members.extend(
                    etcd.settings()
                        .endpoints
                        .iter()
                        .map(|endpoint| member(etcd, endpoint, &hosts, run)),
                );
            }
            let relays: Vec<_> = hosts.iter().map(|host| relays(host, &permit, run)).collect();
            let (members, relays) = join(join_all(members), join_all(relays)).await;
            found.extend(members.into_iter().chain(relays.into_iter().flatten()));
            found.extend(defects_of(&clusters).await.unwrap_or(earlier));
            Ok(found)
        }))
    }

    fn fold(
        cx: &mut Context,
        _: &Self::Key,
        (): &(),
        result: Result<Vec<Support>, Failure<io::Error>>,
    ) -> Duration {
        let Ok(found) = result else { return PERIOD };
        // The words of an error vary from one try to the next.
        let summary = |support: &Support| {
            (
                support.kind.clone(),
                support.host.clone(),
                support.trouble.is_some(),
                is_defect(support).then(|| support.trouble.clone()),
            )
        };
        if found.iter().map(summary).ne(cx
            .controller
            .cluster()
            .run_record()
            .supports
            .iter()
            .map(summary))
        {
            cx.controller.cluster.fold_run_record(RunFact::Supports(found));
            cx.submit(Commit { at: cx.now(), ..Commit::default() });
            cx.work.has_news = true;
        }
        PERIOD
    }
}

async fn relays(host: &Host, permit: &Permit, run: Uuid) -> Option<Support> {
    let repaired = host.provider.sites()?.repair_relays(permit, &host.name, run).await?;
    Some(Support {
        kind: SupportKind::Relays,
        host: Some(host.name.clone()),
        trouble: repaired.err(),
    })
}

async fn member(etcd: &Cluster, endpoint: &str, hosts: &[Host], run: Uuid) -> Support {
    let mut settings = etcd.settings().clone();
    settings.endpoints = vec![endpoint.to_owned()];
    let dir = etcd.paths().dir().to_owned();
    let read = spawn_blocking(move || Cluster::new(settings, run, &dir)?.failovers()).await;
    let trouble = match read {
        Ok(read) => read.err().map(|error| Redacted::new(&error.to_string())),
        Err(crash) => Some(Redacted::new(&crash.to_string())),
    };
    let authority = endpoint.rsplit("://").next().unwrap_or_default().trim_end_matches('/');
    let address =
        authority.rsplit_once(':').map_or(authority, |(name, _port)| name).trim_matches(['[', ']']);
    let mut owners = Vec::new();
    for host in hosts {
        if let Some(sites) = host.provider.sites()
            && sites.has_address(&host.name, run, address).await == Some(true)
        {
            owners.push(host.name.clone());
        }
    }
    owners.dedup();
    // Every host has the loopback address.
    let host = if owners.len() == 1 { owners.pop() } else { None };
    Support { kind: SupportKind::EtcdMember { endpoint: endpoint.to_owned() }, host, trouble }
}

fn clusters(cx: &Context) -> impl Iterator<Item = &Arc<dyn Provider>> {
    cx.work.providers.values().filter(|provider| provider.abilities().services.is_some())
}

async fn defects_of(clusters: &[Arc<dyn Provider>]) -> Option<Vec<Support>> {
    let mut found = Vec::new();
    for cluster in clusters {
        found.extend(defects::of(cluster.as_ref()).await?);
    }
    Some(found)
}
