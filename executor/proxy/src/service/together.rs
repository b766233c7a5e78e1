//! Tells the nodes of a group with `together` their rank, and where they reach each other directly.

use std::{net::Ipv4Addr, sync::Arc};

use executor_kit::{
    interfaces::{FIRST_ADDRESS_VAR, INTERFACE_VARS},
    probe::{authority, is_loopback},
};
use executor_plugin::NodeRef;
use executor_util::placeholder::{Address, find};
use reconciler_model::{
    effect::NodeRequest,
    id::{LogicalNodeId, PlanHash},
    observed::{Endpoint, NodeRecord},
    tree::CollectTree as _,
};

use super::{
    addresses::name_of,
    routes::{Services, View},
};

/// The first of the 256 ports on which a first node may wait for the others. `torchrun` uses it too.
const FIRST_PORT: u16 = 29_500;

impl Services {
    /// Adds the variables, and fills `{nodes:…}` for the node's own group where it would use tunnels.
    pub(super) async fn fill_together(
        &self,
        view: &View,
        request: &mut NodeRequest,
        argv: &mut [String],
    ) {
        let name = request.slot.group.clone();
        let Some(size) = view.desired.group(&name).map(|group| group.count) else { return };
        let slot = |index| LogicalNodeId::new(name.clone(), index);
        let (is_remote, mut peers) = (self.tunnels(request).is_some(), Vec::new());
        for record in (0..size).map(|index| view.observed.record(&slot(index))) {
            peers.push(match record {
                Some(record) if is_remote => self.direct(record, request).await,
                record => record.and_then(|it| it.stage.endpoint().cloned()),
            });
        }
        let first = match peers.first().and_then(Option::as_ref) {
            _ if !is_remote && !request.spec.network_attachments().is_empty() => {
                Some(name_of(view, request, &slot(0)))
            }
            Some(first) => Some(first.host.to_string()),
            None => (!is_remote).then(|| Ipv4Addr::LOCALHOST.to_string()),
        };
        let variables = variables(request, size, first.as_deref());
        let boot = &mut Arc::make_mut(&mut request.spec).boot;
        for (name, value) in
            variables.into_iter().filter(|(it, _)| !boot.secret_env.contains_key(*it))
        {
            boot.env.entry(name.to_owned()).or_insert(value);
        }
        let list = |port: Option<&str>| {
            let port = port.or(boot.ports.first().map(String::as_str))?;
            let address = |peer: &Option<Endpoint>| {
                Some(authority(&peer.as_ref()?.host, *peer.as_ref()?.ports.get(port)?))
            };
            Some(peers.iter().map(address).collect::<Option<Vec<_>>>()?.join(","))
        };
        let verify = boot.verify.iter_mut().flat_map(|command| &mut command.argv);
        let texts = boot.command.iter_mut().chain(boot.env.values_mut()).chain(verify).chain(argv);
        for text in texts.filter(|_| is_remote) {
            let own = find(text).filter(|found| !found.doubled).filter_map(|found| {
                let Address::Nodes(group, port) = found.address()? else { return None };
                Some((list(port).filter(|_| group == name.as_str())?, found.span))
            });
            for (value, span) in own.collect::<Vec<_>>().into_iter().rev() {
                text.replace_range(span, &value);
            }
        }
    }

    /// The address of the host or the machine of `record`, with the ports that are known so far.
    async fn direct(&self, record: &NodeRecord, from: &NodeRequest) -> Option<Endpoint> {
        let abilities = self.0.providers.get(&record.spec.provider)?.abilities();
        let Some(gateways) = abilities.gateways else {
            return abilities.machines?.peer_endpoint(&NodeRef::of(record, from.run)?);
        };
        let host = gateways.peer_address(record.spec.site()?).await?.into();
        let leased = record.stage.lease().zip(record.stage.endpoint());
        let on_host = |(lease, seen)| {
            gateways
                .on_host(record.attempt.uuid, lease, seen)
                .unwrap_or_else(|| Endpoint::clone(seen))
        };
        let fixed = |name: &String| Some((name.clone(), record.spec.port(name).port?));
        let declared = || Arc::new(record.spec.boot.ports.iter().filter_map(fixed).collect_tree());
        Some(Endpoint { host, ports: leased.map(on_host).map_or_else(declared, |it| it.ports) })
    }
}

/// `torchrun` reads each of its flags from a variable that starts with `PET_`.
fn variables(request: &NodeRequest, size: u32, first: Option<&str>) -> Vec<(&'static str, String)> {
    // Two groups on one host should not meet on one port.
    let digest = PlanHash::of(format!("{} {}", request.run, request.slot.group).as_bytes());
    let port = FIRST_PORT + u16::from(digest.as_bytes()[0]);
    let table: [(&[&str], _); 6] = [
        (&["LEVELHEAD_RANK", "PET_NODE_RANK", "NODE_RANK"], Some(request.slot.index.to_string())),
        (&["LEVELHEAD_SIZE", "PET_NNODES"], Some(size.to_string())),
        (&[FIRST_ADDRESS_VAR, "PET_MASTER_ADDR", "MASTER_ADDR"], first.map(str::to_owned)),
        (&["LEVELHEAD_FIRST_PORT", "PET_MASTER_PORT", "MASTER_PORT"], Some(port.to_string())),
        (&["PET_NPROC_PER_NODE"], request.spec.shape.gpus.map(|gpus| gpus.max(1).to_string())),
        (&INTERFACE_VARS, first.is_some_and(is_loopback).then(|| "lo".to_owned())),
    ];
    let each = table
        .iter()
        .flat_map(|(names, value)| names.iter().filter_map(|name| Some((*name, value.clone()?))));
    each.collect()
}
