//! Asks the hosts of a file what they lack, before anything is built for them.

use std::{collections::BTreeMap, io, net::SocketAddr, path::Path, sync::Arc, time::Duration};

use checkpoint::local::paths::StatePaths;
use driver_config::Resolved;
pub use driver_doctor::server_gaps::{Findings, RUN};
use driver_doctor::{
    firewall::{self, Opening},
    server_gaps::{Facts, Gap, Needs, SURVEY},
};
use executor_plugin::{ProviderEnv, ProviderOptions};
use executor_proxy::service::listed_groups;
use executor_remote::link::{Link, SshOptions, Target};
use executor_secret::Secrets;
use executor_source::{Snapshot, Store};
use executor_util::task::SpawnBoxed as _;
use reconciler_core::{
    desired::{ClusterShape, Location, RunNodeGroupSpec},
    id::GroupId,
    tree::CollectTree as _,
};
use tokio::{sync::OnceCell, task::JoinSet, time::timeout};
use tui_session::{
    context::Context,
    output::{
        exit::{Exit, Failure},
        print,
    },
};

use crate::{
    machines::{block_on, may_run_at},
    runtimes::{self, Wanted},
};

/// The longest that a silent host delays `up` and `doctor`.
const PATIENCE: Duration = Duration::from_secs(8);

#[derive(Clone)]
pub struct Server {
    pub name: String,
    pub link: Link,
    location: Location,
    needs: Needs,
    /// True if its provider has `packages`. An earlier file may work in ways that the survey misses.
    is_described: bool,
    runtimes: Vec<Wanted>,
    /// All hosts of the file, including this one.
    peers: Arc<[Peer]>,
}

struct Peer {
    location: Location,
    link: Link,
    /// Its `peer_address`. Without one, `ssh` is asked for its host name once a firewall needs that.
    address: OnceCell<String>,
}

impl Server {
    /// The hosts of the `ssh` providers that need anything.
    pub fn all(file: &Resolved, base_dir: &Path, paths: &StatePaths) -> Vec<Self> {
        let shape = &file.loaded.shape;
        let wanted = runtimes::wanted(shape, base_dir);
        let mut all = Vec::new();
        let mut peers = Vec::new();
        for (provider, decl) in file.loaded.providers.iter().filter(|(_, decl)| decl.kind == "ssh")
        {
            // With the directory of the command's other links, they share one login.
            let state_dir = if file.driver.host.is_some() {
                paths.dir().to_owned()
            } else {
                paths.provider(provider)
            };
            let env = ProviderEnv {
                state_dir,
                base_dir: base_dir.to_owned(),
                secrets: Secrets::default(),
            };
            let entries = decl.options.get("hosts").and_then(|list| list.as_array());
            for ((name, target), entry) in
                Target::listed(&decl.options).zip(entries.into_iter().flatten())
            {
                let location = Location::new(provider.clone(), Some(name.clone()));
                let needs = needs_of(file, &decl.options, &location);
                let link = Link::new(target, &SshOptions::of(&decl.options), &env);
                let address = entry["peer_address"]
                    .as_str()
                    .map(|text| text.trim_matches(['[', ']']).to_owned());
                peers.push(Peer {
                    location: location.clone(),
                    link: link.clone(),
                    address: OnceCell::new_with(address),
                });

                let runs_here = |name: &GroupId| {
                    shape.group(name).is_some_and(|group| may_run_at(shape, group, &location))
                };
                let mut runtimes = wanted.clone();
                runtimes.retain(|wanted| wanted.groups.iter().any(runs_here));
                all.push(Self {
                    name,
                    link,
                    location,
                    needs,
                    is_described: decl.options.contains_key("packages"),
                    runtimes,
                    peers: Arc::default(),
                });
            }
        }

        let peers = Arc::<[Peer]>::from(peers);
        let has_traffic = shape.run_settings().ingress.is_some()
            || shape.groups().any(|group| calls_others(group));
        for server in &mut all {
            server.needs.has_peers = has_traffic && peers.len() > 1;
            server.peers = Arc::clone(&peers);
        }
        all.retain(Self::needs_anything);
        all
    }

    fn needs_anything(&self) -> bool {
        self.needs != Needs::default() || !self.runtimes.is_empty()
    }

    pub async fn survey(&self) -> io::Result<Findings> {
        let arguments = self.needs.arguments();
        let arguments: Vec<_> = arguments.iter().map(String::as_str).collect();
        let script = runtimes::survey(&self.runtimes) + SURVEY;
        let mut output = self.link.script(&script, &arguments).await?;
        if self.needs.meets_firewall(&Facts::of(&output)) {
            output += &self.survey_firewall().await?;
        }

        let facts = Facts::of(&output);
        let mut found = self.needs.findings(&facts);
        found.warnings.extend(runtimes::mismatches(&self.runtimes, &facts));
        Ok(found)
    }

    async fn survey_firewall(&self) -> io::Result<String> {
        let mut addresses = Vec::new();
        for peer in self.peers.iter() {
            if self.needs.has_peers && peer.location != self.location {
                addresses.push(peer.address.get_or_init(|| peer.link.host_name()).await.as_str());
            }
        }
        self.link.script(firewall::SURVEY, &addresses).await
    }

    pub fn warn(&self, warning: &str) {
        print::notes(&format!("warning: {}: {warning}", self.name));
    }
}

fn needs_of(file: &Resolved, options: &ProviderOptions, location: &Location) -> Needs {
    let shape = &file.loaded.shape;
    let packages = options.get("packages").and_then(|list| list.as_array()).into_iter().flatten();
    let drives = file
        .driver
        .host
        .iter()
        .chain(&file.driver.standby)
        .any(|host| Some(host) == location.site.as_ref());
    // The driver's server passes built images on.
    let relays_images = drives && file.builds.values().any(|build| build.push.is_none());
    Needs {
        packages: packages.filter_map(|name| name.as_str().map(str::to_owned)).collect_tree(),
        docker: (relays_images || has_containers(shape, location))
            && !options.contains_key("docker.host"),
        port: low_port(shape, location, drives),
        lingering: drives,
        openings: openings(shape, location, drives),
        has_peers: false,
    }
}

fn calls_others(group: &RunNodeGroupSpec) -> bool {
    !group.spec.services_used().is_empty() || listed_groups(&group.spec).next().is_some()
}

fn openings(shape: &ClusterShape, location: &Location, drives: bool) -> Vec<Opening> {
    let public = ingress_at(shape, location, drives)
        .into_iter()
        .filter(|address| !address.ip().is_loopback());
    let mut all: Vec<_> = public.map(|address| Opening::Port(address.port())).collect();

    for group in shape.groups() {
        if group.spec.shape.image.is_some()
            && calls_others(group)
            && may_run_at(shape, group, location)
        {
            all.push(Opening::DefaultBridge);
            all.extend(group.spec.container().service_names.map(|_| Opening::OtherBridges));
        }
    }
    all
}

fn has_containers(shape: &ClusterShape, location: &Location) -> bool {
    shape
        .groups()
        .any(|group| group.spec.shape.image.is_some() && may_run_at(shape, group, location))
}

/// The addresses on which the host serves domains.
fn ingress_at(shape: &ClusterShape, location: &Location, drives: bool) -> Vec<SocketAddr> {
    let Some(ingress) = &shape.run_settings().ingress else { return Vec::new() };
    let listens = ingress.hosts.contains(location) || (drives && ingress.hosts.is_empty());
    if listens { vec![ingress.http, ingress.https] } else { Vec::new() }
}

fn low_port(shape: &ClusterShape, location: &Location, drives: bool) -> Option<u16> {
    ingress_at(shape, location, drives)
        .iter()
        .map(SocketAddr::port)
        .min()
        .filter(|port| *port < 1_024)
}

/// Surveys all `servers` at once. The results are in the order of their names.
pub fn survey_all(
    servers: Vec<Server>,
    patience: Duration,
) -> Result<Vec<(Server, io::Result<Findings>)>, Failure> {
    let asked = block_on(async move {
        let mut calls = JoinSet::new();
        for server in servers {
            calls.spawn_boxed(async move {
                let found = timeout(patience, server.survey())
                    .await
                    .unwrap_or_else(|late| Err(late.into()));
                (server, found)
            });
        }
        calls.join_all().await
    });
    let mut all = asked.map_err(|error| Failure::internal("cannot contact the hosts", &error))?;
    all.sort_by(|(one, _), (other, _)| one.name.cmp(&other.name));
    Ok(all)
}

/// Names all gaps of the hosts that answer. Fails if one is certain to stop a deploy.
/// `setup` is the command that closes them.
pub fn check(servers: Vec<Server>, setup: &str) -> Result<(), Failure> {
    let mut details = Vec::new();
    let mut is_certain = false;
    let mut matters = false;
    for (server, found) in survey_all(servers, PATIENCE)? {
        // The command itself reports a host that cannot be reached.
        let Ok(found) = found else { continue };
        for warning in &found.warnings {
            server.warn(warning);
        }

        // A login can often turn on lingering by itself, which `up` tries.
        for gap in found.gaps.iter().filter(|gap| !matches!(gap, Gap::Lingering | Gap::OrderlyStop))
        {
            matters = true;
            // A firewall may let the traffic in by a rule that the survey does not see.
            let blocks = !matches!(gap, Gap::Firewall(_));
            is_certain |= blocks && server.is_described && !found.commands.is_empty();
        }
        details.extend(found.gaps.iter().map(|gap| format!("{}: {gap}", server.name)));
    }
    if is_certain {
        let failure =
            Failure::new(Exit::Unavailable, "the servers are not prepared; nothing was changed");
        return Err(Failure { details, ..failure }.hint(format!("run `{setup}`")));
    }
    if matters {
        for line in details {
            print::note(format!("warning: {line}; see `{setup}`"));
        }
    }
    Ok(())
}

/// Checks the hosts of which the file asks something new, so that a routine deploy does not wait.
/// `taken` has the snapshot of each folder of `boot.source`.
pub(crate) fn check_before_deploy(
    context: &Context,
    store: &Store,
    taken: &BTreeMap<String, Snapshot>,
) -> Result<(), Failure> {
    let Some(file) = &context.config.resolved else { return Ok(()) };
    let mut servers = Server::all(file, &context.base_dir(), &context.paths);
    if let Some(live) = context.config.applied().filter(|live| !live.origin().down) {
        let has_new_tools = file.loaded.shape.groups().any(|group| {
            live.group(&group.group).is_none_or(|old| {
                old.spec.shape.image.is_some() != group.spec.shape.image.is_some()
                    || old.spec.source().map(|source| source.install)
                        != group.spec.source().map(|source| source.install)
            })
        });
        // All hosts have the same declarations, so each is compared once.
        let mut changed = BTreeMap::new();
        for Server { location, needs, runtimes, .. } in &mut servers {
            if has_new_tools
                || needs.port != low_port(live, location, needs.lingering)
                || !live.placement().locations(&location.provider).contains(location)
            {
                continue;
            }

            // The run works there already, so only warnings are left.
            let earlier = openings(live, location, needs.lingering);
            needs.openings.retain(|opening| !earlier.contains(opening));
            *needs = Needs { openings: needs.openings.clone(), ..Needs::default() };
            runtimes.retain(|wanted| {
                let key = (wanted.groups.clone(), wanted.runtime);
                *changed.entry(key).or_insert_with(|| wanted.differs_from(live, store, taken))
            });
        }
        servers.retain(Server::needs_anything);
    }
    if servers.is_empty() { Ok(()) } else { check(servers, &context.command("host setup")) }
}
