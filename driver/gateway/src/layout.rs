//! Derives from the state of a run which machines need a gateway, and the tables of each.
//!
//! A host needs one if it is in the ingress, if a node there uses an address, or if another host uses
//! the address of a node there.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::{Ipv4Addr, SocketAddr},
};

use executor_gateway::protocol::{self, FrontRequest, Lineup, Login, Options, Rule};
use executor_proxy::{
    parts::{Route, Table},
    service::{Services, View, listed_groups, port_of},
};
use reconciler_core::{
    desired::{ClusterShape, HttpRoute, ServiceSpec, Tls},
    gateways::has_gateway,
    id::{GroupId, ProviderName, ResourceId, ResourceName, Uuid},
    observed::NodeRecord,
    reconcile::{awaits_assets, backends, judging, only_with_assets, serving_without_ssh},
    time::Millis,
    tree::CollectTree as _,
};

use crate::machine::{Machine, Providers, access, host_of, ingress_machines, member_name};

/// The time in which Docker closes a connection to a published port that nothing listens behind.
const RELAY_MS: u64 = 100;

/// The routes of one gateway. A route's `via` is the name of a machine in `peers`.
#[derive(Clone, Default, PartialEq)]
pub(crate) struct Needs {
    pub(crate) pools: BTreeMap<String, Table>,
    pub(crate) outlets: BTreeMap<SocketAddr, String>,
    pub(crate) inlets: BTreeMap<(Uuid, u16), Route>,
    /// The hosts that it connects to, each with the services that have nodes there.
    pub(crate) peers: BTreeMap<Machine, BTreeSet<String>>,
    /// For a host of the ingress, by service.
    pub(crate) detours: BTreeMap<String, Detour>,
    pub(crate) ingress: Option<protocol::Ingress>,
    pub(crate) lineups: BTreeMap<String, Lineup>,
}

/// The way from a host to a service through the driver's machine.
#[derive(Clone, PartialEq)]
pub(crate) struct Detour {
    /// The address of the service there.
    pub(crate) target: SocketAddr,
    /// True if its nodes are not on hosts.
    pub(crate) is_only_way: bool,
}

pub(crate) struct Layout<'a> {
    view: &'a View,
    services: &'a Services,
    providers: &'a Providers,
    machines: BTreeMap<Machine, Needs>,
}

/// The services that gateways serve domains for.
pub(crate) fn routed<'a>(
    shape: &'a ClusterShape,
    providers: &'a Providers,
) -> impl Iterator<Item = (&'a ResourceName, &'a ServiceSpec, &'a HttpRoute)> {
    shape.services().filter_map(|(name, spec)| {
        let http = spec.http.as_ref()?;
        has_gateway(shape, name, &|provider| is_cluster(providers, provider))
            .then_some((name, spec, http))
    })
}

/// The ingress of a run without certificates and logins, if it has any domain.
pub(crate) fn ingress_of(shape: &ClusterShape, providers: &Providers) -> Option<protocol::Ingress> {
    let settings = shape.run_settings().ingress.as_ref()?;
    let mut ingress = protocol::Ingress {
        http: settings.http,
        https: settings.https,
        trusted_proxies: settings.trusted_proxies.clone(),
        trusted_headers: settings.trusted_headers.clone(),
        hides_localhost: settings.hides_localhost,
        rules: Vec::new(),
        protected_rules: Vec::new(),
        options: BTreeMap::new(),
        certificates: BTreeMap::new(),
        challenges: BTreeMap::new(),
        expiries: BTreeMap::new(),
        still_plain: BTreeSet::new(),
    };
    for (name, spec, http) in routed(shape, providers) {
        let options = options_of(spec, http, shape.uuid);
        let rules =
            if options.login.is_some() { &mut ingress.protected_rules } else { &mut ingress.rules };
        for domain in http.names() {
            let is_redirected = http.options.redirect_from.contains(domain);
            rules.push(Rule {
                domain: domain.clone(),
                path: http.path.clone(),
                service: name.to_string(),
                has_tls: http.tls != Tls::Off,
                redirect_to: if is_redirected { http.main_domain().cloned() } else { None },
            });
        }
        ingress.options.insert(name.to_string(), options);
    }
    (!ingress.options.is_empty()).then_some(ingress)
}

fn options_of(spec: &ServiceSpec, http: &HttpRoute, run: Uuid) -> Options {
    let declared = &http.options;
    Options {
        login: declared.basic_auth.is_some().then_some(Login { salt: run, digest: None }),
        sticky: declared.sticky,
        strip_path: declared.strip_path,
        buffer: declared.buffer,
        max_body: declared.max_body,
        response_timeout_ms: declared.response_timeout.map(Millis::get),
        idle_timeout_ms: spec.idle_timeout.map(Millis::get),
        error_pages: declared.error_pages.clone(),
    }
}

fn front_request(http: &HttpRoute) -> Option<FrontRequest> {
    let domain = http.main_domain().or(http.domains.first())?;
    let is_root = http.options.strip_path || http.path.is_empty();
    Some(FrontRequest {
        host: domain.replace('*', "www"),
        path: if is_root { "/".to_owned() } else { http.path.clone() },
        is_https: http.tls != Tls::Off,
    })
}

impl<'a> Layout<'a> {
    pub(crate) fn of(
        view: &'a View,
        services: &'a Services,
        providers: &'a Providers,
    ) -> BTreeMap<Machine, Needs> {
        let mut layout = Self { view, services, providers, machines: BTreeMap::new() };
        layout.add_ingress();
        // This runs after every pass, so the nodes are read only if a group can use an address.
        let has_addresses = view.desired.services().next().is_some()
            || view.desired.groups().any(|group| listed_groups(&group.spec).next().is_some());
        if has_addresses
            && providers.values().any(|provider| provider.abilities().gateways.is_some())
        {
            layout.add_callers();
        }
        layout.machines
    }

    fn nodes(&self, group: &GroupId) -> impl Iterator<Item = &'a NodeRecord> + use<'a> {
        let view = self.view;
        let groups = view
            .desired
            .groups_behind(group)
            .into_iter()
            .filter_map(|name| view.observed.group(&name));
        let slots = groups.flat_map(|group| group.records());
        slots.flat_map(|slot| slot.attempts())
    }

    fn needs(&mut self, machine: &Machine) -> &mut Needs {
        self.machines.entry(machine.clone()).or_default()
    }

    fn add_ingress(&mut self) {
        let view = self.view;
        let shape = &view.desired;
        let Some(settings) = &shape.run_settings().ingress else { return };
        let Some(ingress) = ingress_of(shape, self.providers) else { return };
        let all: Vec<_> = routed(shape, self.providers).collect();
        if shape.origin().down
            && all.iter().all(|(_, spec, _)| self.nodes(&spec.group).next().is_none())
        {
            return;
        }
        for machine in ingress_machines(settings) {
            for (name, spec, http) in &all {
                let Some(table) = self.table(name) else { continue };
                let lineup = self.lineup(name, spec, http);
                self.needs(&machine).lineups.insert(name.to_string(), lineup);
                if machine == Machine::Driver {
                    self.needs(&machine).pools.insert(name.to_string(), table);
                    continue;
                }
                let is_direct = self.add_service(&machine, name, spec)
                    && !self.nodes(&spec.group).any(|node| self.is_elsewhere(node));
                let needs = self.needs(&machine);
                needs.pools.entry(name.to_string()).or_insert(Table { nodes: Vec::new(), ..table });
                if let Some(target) = view.target(name) {
                    needs
                        .detours
                        .insert(name.to_string(), Detour { target, is_only_way: !is_direct });
                }
            }
            self.needs(&machine).ingress = Some(ingress.clone());
        }
    }

    /// `None` without `max_errors`, and while new nodes may expect a route that waits for their success.
    fn front_page(
        &self,
        name: &ResourceName,
        spec: &ServiceSpec,
        http: &HttpRoute,
    ) -> Option<FrontRequest> {
        let shape = &self.view.desired;
        shape.settings(&spec.group)?.max_errors.filter(|limit| limit.fraction() < 1.0)?;
        let request = front_request(http)?;
        if let Some(pending) = &shape.origin().releases.pending {
            let id = ResourceId::service(name.clone());
            let next = pending.services.get(&id).and_then(|spec| spec.as_service());
            let changes = next.is_some_and(|next| {
                next.group != spec.group
                    || next.http.as_ref().and_then(front_request).as_ref() != Some(&request)
            });
            if changes || pending.removed_resources.contains(&id) {
                return None;
            }
        }
        Some(request)
    }

    fn lineup(&self, name: &ResourceName, spec: &ServiceSpec, http: &HttpRoute) -> Lineup {
        let View { observed, desired, .. } = self.view;
        let group = &spec.group;
        let mut lineup = Lineup {
            update: observed.update_of(group),
            judging: judging(observed, desired, group),
            backends: backends(observed, desired, group),
            front_page: self.front_page(name, spec, http),
            awaits_assets: awaits_assets(observed, desired, group, http),
            only_with_assets: only_with_assets(observed, desired, group),
            ..Lineup::default()
        };
        for node in self.nodes(group).filter(|node| node.stage.is_ready()) {
            lineup.revisions.insert(node.attempt.uuid, node.revision);
            if node.is_stopping() {
                lineup.stopping.insert(node.attempt.uuid);
            }
        }
        lineup
    }

    /// The table of the service's own proxy, in a form that stays equal while its nodes do.
    fn table(&self, name: &ResourceName) -> Option<Table> {
        Some(Table { version: Table::default().version, ..self.services.table(self.view, name)? })
    }

    fn add_callers(&mut self) {
        let view = self.view;
        let mut services = BTreeSet::new();
        let mut groups = BTreeSet::new();
        for node in view.observed.groups().flat_map(|(name, _)| self.nodes(name)) {
            let Some(machine) = host_of(&node.spec, self.providers) else { continue };
            services
                .extend(node.spec.services_used().into_iter().map(|name| (machine.clone(), name)));
            groups.extend(listed_groups(&node.spec).map(|group| (machine.clone(), group)));
        }
        for (machine, name) in services {
            let Some(spec) = view.service(&name) else { continue };
            let Some(target) = view.target(&name) else { continue };
            if self.add_service(&machine, &name, spec) {
                self.needs(&machine).outlets.insert(target, name.to_string());
            }
        }
        for (machine, group) in groups {
            for node in self.nodes(&group) {
                self.add_node(&machine, node);
            }
        }
    }

    fn is_elsewhere(&self, node: &NodeRecord) -> bool {
        !node.spec.awaits_place() && host_of(&node.spec, self.providers).is_none()
    }

    /// Gives `machine` the pool of a service. False if some of its nodes are not on hosts.
    fn add_service(&mut self, machine: &Machine, name: &ResourceName, spec: &ServiceSpec) -> bool {
        // During a move, the hosts serve alone until a node elsewhere is ready.
        let has_ready = self.nodes(&spec.group).any(NodeRecord::is_ready);
        if self
            .nodes(&spec.group)
            .any(|node| self.is_elsewhere(node) && (node.is_ready() || !has_ready))
        {
            return false;
        }
        let Some(mut table) = self.table(name) else { return false };
        // A request must wait for the first node on the way that will lead to it.
        let group = self.view.desired.group(&spec.group);
        let provider = group.and_then(|group| self.providers.get(&group.spec.provider));
        let has_hosts = provider.is_some_and(|provider| provider.abilities().gateways.is_some());
        if table.is_waking && !has_hosts {
            return false;
        }
        let groups = self.view.desired.groups_behind(&spec.group);
        let cut_off =
            groups.iter().flat_map(|group| serving_without_ssh(&self.view.observed, group));
        let cut_off: BTreeSet<_> = cut_off.map(|node| node.attempt.uuid).collect_tree();
        for other in self.nodes(&spec.group).filter(|node| self.is_elsewhere(node)) {
            table.nodes.retain(|route| route.attempt != other.attempt.uuid);
        }
        // The way to a node is prepared before the node is ready.
        for node in self.nodes(&spec.group) {
            let Some(seen) = port_of(node, Some(&spec.port)) else { continue };
            let Some(mut route) = self.route(machine, node, seen, name.as_str()) else { continue };
            if let Some(listed) =
                table.nodes.iter_mut().find(|listed| listed.attempt == route.attempt)
            {
                route.probed |= listed.probed;
                *listed = route;
            } else if cut_off.contains(&route.attempt) {
                table.nodes.push(route);
            }
        }
        self.needs(machine).pools.insert(name.to_string(), table);
        true
    }

    /// Gives `machine` a pool for each port of a node that `{nodes:…}` may list.
    fn add_node(&mut self, machine: &Machine, node: &NodeRecord) {
        for seen in node.stage.endpoint().iter().flat_map(|endpoint| endpoint.ports.values()) {
            // The others are used directly, without a relay.
            let route = self.route(machine, node, *seen, "").filter(|route| route.via.is_some());
            let Some(route) = route else { continue };
            let name = format!("{} {seen}", node.attempt.uuid);
            let needs = self.needs(machine);
            needs.outlets.insert((Ipv4Addr::LOCALHOST, *seen).into(), name.clone());
            needs.pools.insert(name, Table { nodes: vec![route], ..Table::default() });
        }
    }

    /// The route from `machine` to the port of `node` that the driver sees as `seen`.
    fn route(
        &mut self,
        machine: &Machine,
        node: &NodeRecord,
        seen: u16,
        service: &str,
    ) -> Option<Route> {
        let home = host_of(&node.spec, self.providers)?;
        let endpoint = node.stage.endpoint()?;
        let mut route = Route {
            attempt: node.attempt.uuid,
            name: node.slot.to_string(),
            host: endpoint.host.to_string(),
            port: seen,
            relay_ms: node.spec.shape.image.as_ref().map(|_| RELAY_MS),
            probed: false,
            via: None,
        };
        let (gateways, _) = access(&home, self.providers)?;
        let Some(on_host) = gateways.on_host(route.attempt, node.stage.lease()?, endpoint) else {
            return Some(route);
        };
        let (name, _) = endpoint.ports.iter().find(|(_, port)| **port == seen)?;
        route.host = on_host.host.to_string();
        route.port = *on_host.ports.get(name)?;
        if home == *machine {
            return Some(route);
        }
        self.needs(&home).inlets.insert((route.attempt, route.port), route.clone());
        let services = self.needs(machine).peers.entry(home.clone()).or_default();
        if !service.is_empty() {
            services.insert(service.to_owned());
        }
        Some(Route { relay_ms: None, via: Some(member_name(&home)), ..route })
    }
}

pub(crate) fn is_cluster(providers: &Providers, name: &ProviderName) -> bool {
    providers.get(name).is_some_and(|provider| provider.abilities().services.is_some())
}
