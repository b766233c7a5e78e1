//! Asks the gateways on behalf of a person: before a plan, and for the access log.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use driver_protocol::{
    Refusal, RefusalCode, RefusalKind,
    query::{AccessLine, AccessLog, AccessPage},
    refusal::refuse,
};
use executor_gateway::protocol::{Obstacle, Reply};
use futures_util::future::join_all;
use reconciler_core::{
    desired::{ClusterShape, HttpOptions, NativeIngress, Tls},
    gateways::{has_gateway, is_on_cluster},
    observed::gateways::GatewayFact,
    time::Timestamp,
    tree::CollectTree as _,
};
use tokio::time::timeout;

use crate::{
    certificates::read_files,
    layout::{ingress_of, is_cluster, routed},
    machine::{CallError, Client, Machine, Providers, ingress_machines, member_name},
    tables::obstacle_of,
};

/// How long a host may take. One that is down must not stop a plan.
const ASK_MAX: Duration = Duration::from_secs(20);

/// Calls all machines of the ingress at once.
async fn ask<F: Future<Output = Result<Reply, CallError>>>(
    shape: &ClusterShape,
    providers: &Providers,
    call: impl Fn(Client) -> F,
) -> BTreeMap<Machine, Result<Reply, CallError>> {
    let mut calls = Vec::new();
    for machine in shape.run_settings().ingress.iter().flat_map(ingress_machines) {
        let client =
            Client { machine: machine.clone(), run: shape.uuid, providers: providers.clone() };
        let reply = timeout(ASK_MAX, call(client));
        calls.push(async move { (machine, reply.await.unwrap_or(Err(CallError::Silent))) });
    }
    join_all(calls).await.into_iter().collect_tree()
}

/// Refuses a change from `base` to `target` whose new domains, ports or certificates cannot be used.
pub async fn check(
    base: &ClusterShape,
    target: &ClusterShape,
    providers: &Providers,
    now: Timestamp,
) -> Result<(), Refusal> {
    if target.origin().down {
        return Ok(());
    }
    check_native(base, target, providers)?;
    let Some(ingress) = ingress_of(target, providers) else { return Ok(()) };
    let before = if base.origin().down { None } else { ingress_of(base, providers) };
    for (name, _, http) in routed(target, providers) {
        let is_known = before.is_some() && routed(base, providers).any(|(.., known)| known == http);
        let Tls::Files { cert, key } = &http.tls else { continue };
        if is_known {
            continue;
        }
        for domain in http.names() {
            let read = read_files(cert, key, domain).await;
            if let Err(why) = read.and_then(|certificate| certificate.check_at(now)) {
                let refusal = refuse(RefusalKind::Invalid, format!("service `{name}`: {why}"));
                return Err(refusal
                    .with_hint("correct `tls`, or remove it to get an automatic certificate"));
            }
        }
    }
    let hosts = |shape: &ClusterShape| {
        shape.run_settings().ingress.as_ref().map(|ingress| ingress.hosts.clone())
    };
    if before.as_ref() == Some(&ingress) && hosts(base) == hosts(target) {
        return Ok(());
    }
    let ingress = &ingress;
    let request = |client: Client| async move { client.check(ingress.clone()).await };
    let mut obstacles = Vec::new();
    for (machine, reply) in ask(target, providers, request).await {
        let obstacle = match reply {
            Ok(Reply::Refused(obstacle)) => obstacle,
            Ok(_) => continue,
            Err(error) => {
                tracing::debug!(%error, "cannot check the ingress on {machine}");
                continue;
            }
        };
        // A service's own proxy gives up such a port in this change.
        let is_own = |port| {
            machine == Machine::Driver
                && base.services().any(|(_, spec)| spec.listen.port() == port)
        };
        if matches!(obstacle, Obstacle::CannotBind { address, .. } if is_own(address.port())) {
            continue;
        }
        obstacles.push((machine, obstacle));
    }
    let Some((_, first)) = obstacles.first() else { return Ok(()) };
    let alike = obstacles.iter().filter(|(_, obstacle)| obstacle == first);
    let machines: Vec<_> = alike.map(|(machine, _)| machine.to_string()).collect();
    let (what, advice) = first.explain(&machines.join(" and "));
    Err(refuse(RefusalKind::Forbidden, what).with_code(RefusalCode::PortInUse).with_hint(advice))
}

/// Refuses the keys that only gateways have for a service that its provider serves, and the reverse.
fn check_native(
    base: &ClusterShape,
    target: &ClusterShape,
    providers: &Providers,
) -> Result<(), Refusal> {
    for (name, spec) in target.services() {
        let Some(http) = &spec.http else { continue };
        let is_cluster = &|provider: &_| is_cluster(providers, provider);
        let is_native = is_on_cluster(target, name, is_cluster);
        let moves = is_native
            && !base.origin().down
            && has_gateway(base, name, is_cluster)
            && !is_on_cluster(base, name, is_cluster);
        // The table stays if a move is rolled back.
        let is_misplaced = !is_native
            && base.services().all(|known| known != (name, spec))
            && !base.origin().kept_gateways.contains(name);
        let (text, hint) = if moves && http.native.retires_gateway {
            (
                "would lose its gateway before any Pod is ready",
                "deploy without `ingress.gateway = false` first",
            )
        } else if is_misplaced && *http.native != NativeIngress::default() {
            ("is not on Kubernetes, so its `ingress` table has no effect", "remove the table")
        } else if !has_gateway(target, name, is_cluster) && matches!(http.tls, Tls::Files { .. }) {
            (
                "is an Ingress, which reads its certificate from a Secret",
                "remove `tls`, and create the Secret that \
                 docs/reference/providers/kubernetes.md names",
            )
        } else if is_native && *http.options != HttpOptions::default() {
            (
                "is an Ingress, which of the keys for HTTP has only `domains`, `path` and `tls`",
                "remove the others, and configure the controller with `ingress.annotations`",
            )
        } else {
            continue;
        };
        return Err(
            refuse(RefusalKind::Invalid, format!("service `{name}` {text}")).with_hint(hint)
        );
    }
    Ok(())
}

/// The facts about the gateways of the ingress, for a run that has no driver. It asks none if `providers`
/// lacks one that might serve the domains itself.
pub async fn inspect(shape: &ClusterShape, providers: &Providers) -> Vec<(Machine, GatewayFact)> {
    let mut groups = routed(shape, providers).filter_map(|(_, spec, _)| shape.group(&spec.group));
    if shape.origin().down || !groups.any(|group| providers.contains_key(&group.spec.provider)) {
        return Vec::new();
    }
    let mut facts = Vec::new();
    for (machine, reply) in
        ask(shape, providers, |client| async move { client.report().await }).await
    {
        facts.push((machine.clone(), GatewayFact::Wanted { table: 0, is_ingress: true }));
        let obstacle = match reply {
            Ok(Reply::Report(report)) => obstacle_of(&report, &machine),
            Ok(_) => Some("it is not running, and only a driver starts it again".to_owned()),
            Err(error) => {
                tracing::debug!(%error, "cannot ask the gateway on {machine}");
                continue;
            }
        };
        facts.push((
            machine,
            GatewayFact::Delivered { table: 0, routes: BTreeSet::new(), obstacle },
        ));
    }
    facts
}

/// Reads the access logs of all machines of the ingress.
pub async fn access_log(
    shape: &ClusterShape,
    providers: &Providers,
    query: &AccessLog,
) -> AccessPage {
    // The hosts' clocks differ, so the cursor has a time for each.
    let cursor = query.cursor.as_deref().and_then(|text| serde_json::from_str(text).ok());
    let mut cursor: BTreeMap<String, u64> = cursor.unwrap_or_default();
    let request = |client: Client| {
        let after = cursor.get(&member_name(&client.machine)).copied().unwrap_or(query.since);
        async move { client.access_log(after, query.limit).await }
    };
    let mut page = AccessPage::default();
    for (name, _) in shape.services().filter(|(_, service)| service.http.is_some()) {
        if !has_gateway(shape, name, &|provider| is_cluster(providers, provider)) {
            page.problems
                .push(format!("the cluster's ingress controller has the access log of `{name}`"));
        }
    }
    for (machine, reply) in ask(shape, providers, request).await {
        match reply {
            Ok(Reply::AccessLog(lines)) => {
                cursor.extend(lines.last().map(|last| (member_name(&machine), last.at)));
                let host = if let Machine::Host(_, site) = machine { Some(site) } else { None };
                let line = |access: executor_gateway::protocol::Access| AccessLine {
                    time: access.at,
                    host: host.clone(),
                    service: access.service,
                    text: access.text,
                };
                page.lines.extend(lines.into_iter().map(line));
            }
            Ok(_) => {}
            Err(why) => {
                page.problems.push(format!("cannot read the access log of {machine}: {why}"));
            }
        }
    }
    page.lines.sort_by_key(|line| line.time);
    page.cursor = serde_json::to_string(&cursor).unwrap_or_default();
    page
}

/// Ends the ingress that `run` has on the driver's machine, for a driver that was replaced.
pub async fn leave_this_machine(run: reconciler_core::id::Uuid) -> std::io::Result<()> {
    executor_gateway::remove_host(&executor_gateway::local_root()?, run, "").await
}
