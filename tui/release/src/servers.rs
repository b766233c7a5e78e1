//! Asks the hosts of a file what they lack, before anything is built for them.

use std::{io, path::Path, time::Duration};

use checkpoint::local::paths::StatePaths;
use driver_config::Resolved;
pub use driver_doctor::server_gaps::Findings;
use driver_doctor::server_gaps::{Gap, Needs, SURVEY};
use executor_plugin::{ProviderEnv, ProviderOptions};
use executor_remote::link::{Link, SshOptions, Target};
use executor_secret::Secrets;
use executor_util::task::SpawnBoxed as _;
use reconciler_core::{
    desired::{ClusterShape, Location},
    tree::CollectTree as _,
};
use tokio::{task::JoinSet, time::timeout};
use tui_session::{
    context::Context,
    output::{
        exit::{Exit, Failure},
        print,
    },
};

use crate::machines::{block_on, may_run_at};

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
}

impl Server {
    /// The hosts of the `ssh` providers that need anything.
    pub fn all(file: &Resolved, base_dir: &Path, paths: &StatePaths) -> Vec<Self> {
        let mut all = Vec::new();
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
            for (name, target) in Target::listed(&decl.options) {
                let location = Location::new(provider.clone(), Some(name.clone()));
                let needs = needs_of(file, &decl.options, &location);
                let link = Link::new(target, &SshOptions::of(&decl.options), &env);
                all.push(Self {
                    name,
                    link,
                    location,
                    needs,
                    is_described: decl.options.contains_key("packages"),
                });
            }
        }
        all.retain(|server| server.needs != Needs::default());
        all
    }

    pub async fn survey(&self) -> io::Result<Findings> {
        let arguments = self.needs.arguments();
        let arguments: Vec<_> = arguments.iter().map(String::as_str).collect();
        Ok(self.needs.findings(&self.link.script(SURVEY, &arguments).await?))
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
    }
}

fn has_containers(shape: &ClusterShape, location: &Location) -> bool {
    shape
        .groups()
        .any(|group| group.spec.shape.image.is_some() && may_run_at(shape, group, location))
}

fn low_port(shape: &ClusterShape, location: &Location, drives: bool) -> Option<u16> {
    let ingress = shape.run_settings().ingress.as_ref()?;
    let listens = ingress.hosts.contains(location) || (drives && ingress.hosts.is_empty());
    let lowest = ingress.http.port().min(ingress.https.port());
    (listens && lowest < 1_024).then_some(lowest)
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
        // A login can often turn on lingering by itself, which `up` tries.
        let blocks = found.gaps.iter().any(|gap| !matches!(gap, Gap::Lingering | Gap::OrderlyStop));
        matters |= blocks;
        is_certain |= blocks && server.is_described && !found.commands.is_empty();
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
pub(crate) fn check_before_deploy(context: &Context) -> Result<(), Failure> {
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
        servers.retain(|Server { location, needs, .. }| {
            has_new_tools
                || needs.port != low_port(live, location, needs.lingering)
                || !live.placement().locations(&location.provider).contains(location)
        });
    }
    if servers.is_empty() { Ok(()) } else { check(servers, &context.command("host setup")) }
}
