//! Asks the gateways on behalf of a person: before a plan, and for the access log.

use std::{collections::BTreeMap, time::Duration};

use driver_protocol::{
    Refusal, RefusalCode, RefusalKind,
    query::{AccessLine, AccessLog, AccessPage},
    refusal::refuse,
};
use executor_gateway::protocol::{Obstacle, Reply, Request};
use reconciler_core::desired::{ClusterShape, Tls};
use tokio::{task::JoinSet, time::timeout};

use crate::{
    certificates::own_files,
    layout::{ingress_of, routed},
    machine::{Machine, Providers},
};

/// How long a host may take. One that is down must not stop a plan.
const ASK_MAX: Duration = Duration::from_secs(20);

/// Sends each machine of the ingress its request at once.
async fn ask(
    shape: &ClusterShape,
    providers: &Providers,
    request: impl Fn(&Machine) -> Request,
) -> Vec<(Machine, Result<Reply, String>)> {
    let mut calls = JoinSet::new();
    for machine in shape.run_settings().ingress.iter().flat_map(Machine::of_ingress) {
        let (providers, run, request) = (providers.clone(), shape.uuid, request(&machine));
        calls.spawn(async move {
            let reply = timeout(ASK_MAX, machine.send(&providers, run, &request)).await;
            (machine, reply.unwrap_or_else(|_elapsed| Err("it does not respond".to_owned())))
        });
    }
    let mut replies = calls.join_all().await;
    replies.sort_by(|one, other| one.0.cmp(&other.0));
    replies
}

/// Refuses a change from `base` to `target` whose new domains, ports or certificates cannot be used.
pub async fn check(
    base: &ClusterShape,
    target: &ClusterShape,
    providers: &Providers,
) -> Result<(), Refusal> {
    check_native(target, providers)?;
    let up = |shape: &ClusterShape| ingress_of(shape, providers).filter(|_| !shape.origin().down);
    let (before, Some(ingress)) = (up(base), up(target)) else { return Ok(()) };
    for (name, _, http) in routed(target, providers) {
        let is_known = before.is_some() && routed(base, providers).any(|(.., known)| known == http);
        let Tls::Files { cert, key } = &http.tls else { continue };
        for domain in http.domains.iter().filter(|_| !is_known) {
            if let Err(why) = own_files(cert, key, domain) {
                let refusal = refuse(RefusalKind::Invalid, format!("service `{name}`: {why}"));
                return Err(refusal
                    .with_hint("correct `tls`, or remove it to get an automatic certificate"));
            }
        }
    }
    let hosts =
        |shape: &ClusterShape| shape.run_settings().ingress.as_ref().map(|it| it.hosts.clone());
    if before.as_ref() == Some(&ingress) && hosts(base) == hosts(target) {
        return Ok(());
    }
    let request = |_: &Machine| Request::Check(target.uuid, Box::new(ingress.clone()));
    let mut obstacles = Vec::new();
    for (machine, reply) in ask(target, providers, request).await {
        let Ok(Reply::Refused(obstacle)) = reply else { continue };
        // A service's own proxy gives up such a port in this change.
        let is_own = |port| {
            machine == Machine::Driver && base.services().any(|(_, it)| it.listen.port() == port)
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

/// Refuses the files of a certificate for a service that its provider serves.
fn check_native(target: &ClusterShape, providers: &Providers) -> Result<(), Refusal> {
    let mut with_files = target.services().filter(|(_, spec)| {
        spec.http.as_ref().is_some_and(|http| matches!(http.tls, Tls::Files { .. }))
    });
    let found =
        with_files.find(|(name, _)| routed(target, providers).all(|(other, ..)| other != *name));
    let Some((name, _)) = found.filter(|_| !target.origin().down) else { return Ok(()) };
    let text = format!("service `{name}` is an Ingress, which reads its certificate from a Secret");
    let hint = "remove `tls`, and create the Secret that docs/providers/kubernetes.md names";
    Err(refuse(RefusalKind::Invalid, text).with_hint(hint))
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
    let request = |machine: &Machine| {
        let after = cursor.get(&machine.name()).copied().unwrap_or(query.since);
        Request::AccessLog { run: shape.uuid, after, limit: query.limit }
    };
    let mut page = AccessPage::default();
    for (machine, reply) in ask(shape, providers, request).await {
        match reply {
            Ok(Reply::AccessLog(lines)) => {
                cursor.extend(lines.last().map(|last| (machine.name(), last.at)));
                let host = if let Machine::Host(_, site) = machine { Some(site) } else { None };
                let line = |it: executor_gateway::protocol::Access| AccessLine {
                    time: it.at,
                    host: host.clone(),
                    service: it.service,
                    text: it.text,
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
