//! The architectures of a file's machines, which decide the binaries and images that a deploy needs.
//!
//! A host that does not respond is left out. The driver checks both again before it uses a host.

use std::{
    collections::{BTreeMap, BTreeSet},
    env::consts,
    io,
    sync::OnceLock,
    thread,
    time::Duration,
};

use executor_plugin::{ProviderEnv, platform::Review};
use executor_remote::link::{Link, NoBinary, SshOptions, Target};
use executor_secret::Secrets;
use executor_util::task::SpawnBoxed as _;
use reconciler_core::{
    desired::{ClusterShape, Location, RunNodeGroupSpec},
    id::{GroupId, ProviderName},
};
use tokio::{task::JoinSet, time::timeout};
use tui_session::{
    context::Context,
    output::exit::{Exit, Failure},
};
use tui_text::command_hint::quoted;

/// The architecture that the `vast` provider rents.
const RENTED: &str = "x86_64";
/// The longest that a silent host delays a command.
const PATIENCE: Duration = Duration::from_secs(3);
/// The wait for a host that was never seen, if an image must be built for it.
const BUILD_PATIENCE: Duration = Duration::from_secs(15);

struct Host {
    /// `None` for the server of `[driver] host`, where the built-in providers run.
    location: Option<Location>,
    name: String,
    options: SshOptions,
    link: Link,
}

pub(crate) struct Machines<'a> {
    context: &'a Context,
    hosts: Vec<Host>,
    clusters: OnceLock<BTreeMap<ProviderName, Review>>,
}

impl<'a> Machines<'a> {
    /// Contacts no host, and knows what earlier connections have found.
    pub(crate) fn of(context: &'a Context) -> Self {
        let server = context.config.resolved.as_ref().and_then(|file| file.driver.host.as_ref());
        let host = |location: Option<Location>, name: &str, target, options: &SshOptions| {
            // With the directory of the command's other links, they share one login.
            let state_dir = match &location {
                Some(location) if server.is_none() => context.paths.provider(&location.provider),
                Some(_) | None => context.paths.dir().to_owned(),
            };
            let env = ProviderEnv {
                state_dir,
                base_dir: context.base_dir(),
                secrets: Secrets::default(),
            };
            let link = Link::new(target, options, &env);
            Host { location, name: name.to_owned(), options: options.clone(), link }
        };
        let mut hosts = Vec::new();
        let mut server_target = server.and_then(|address| address.parse().ok());
        for (provider, decl) in &context.loaded.providers {
            if decl.kind != "ssh" {
                continue;
            }
            let options = SshOptions::of(&decl.options);
            for (name, target) in Target::listed(&decl.options) {
                if server == Some(&name) {
                    server_target = Some(target.clone());
                }
                let location = Location::new(provider.clone(), Some(name.clone()));
                hosts.push(host(Some(location), &name, target, &options));
            }
        }
        if let Some((name, target)) = server.zip(server_target) {
            hosts.push(host(None, name, target, &SshOptions::default()));
        }
        Self { context, hosts, clusters: OnceLock::new() }
    }

    /// Asks the clusters at the first call.
    pub(crate) fn clusters(&self) -> &BTreeMap<ProviderName, Review> {
        self.clusters.get_or_init(|| crate::clusters::review(self.context))
    }

    /// The hosts of the `ssh` providers. The command has reached the driver's server already.
    fn listed(&self) -> impl Iterator<Item = &Host> {
        self.hosts.iter().filter(|host| host.location.is_some())
    }

    /// Asks the hosts that are new. A host may have been replaced, so it is also asked before its
    /// architecture decides a build or a refusal.
    pub(crate) fn survey(&self) -> io::Result<()> {
        let mut asked = Vec::new();
        for host in self.listed() {
            let gets_image = self.built_groups().any(|group| self.may_run(group, host));
            let patience = match host.link.known_machine() {
                None if gets_image => BUILD_PATIENCE,
                Some(_) if !gets_image && self.require_for(host).is_ok() => continue,
                Some(_) | None => PATIENCE,
            };
            asked.push((host.link.clone(), patience));
        }
        if asked.is_empty() {
            return Ok(());
        }
        let ask_all = async {
            let mut calls = JoinSet::new();
            for (link, patience) in asked {
                calls.spawn_boxed(async move { timeout(patience, link.ask_machine()).await });
            }
            calls.join_all().await;
        };
        block_on(ask_all)
    }

    /// Refuses a file with a host or a rented machine for which there is no binary.
    pub(crate) fn require_binaries(&self) -> Result<(), Failure> {
        // A host that is lost must not block a deploy to the others.
        let mut responding = self.listed().filter(|host| host.link.machine().is_some());
        responding.try_for_each(|host| self.require_for(host))?;
        let loaded = &self.context.loaded;
        for (name, decl) in loaded.providers.iter().filter(|(_, decl)| decl.kind == "vast") {
            if loaded.shape.groups().any(|group| providers_of(&loaded.shape, group).contains(name))
            {
                let subject = format!("a machine of provider `{name}`");
                self.require(&subject, RENTED, &SshOptions::of(&decl.options))?;
            }
        }
        Ok(())
    }

    fn require_for(&self, host: &Host) -> Result<(), Failure> {
        let Some(machine) = host.link.known_machine() else { return Ok(()) };
        self.require(&format!("host {}", host.name), &machine, &host.options)
    }

    fn require(&self, subject: &str, machine: &str, options: &SshOptions) -> Result<(), Failure> {
        match options.binary_for(machine, &self.context.base_dir()) {
            // The path may be one of the driver's server, so the driver reports it.
            Ok(_) | Err(NoBinary::Unreadable { .. }) => Ok(()),
            Err(error) => Err(no_binary(subject, machine, &error)),
        }
    }

    fn built_groups(&self) -> impl Iterator<Item = &RunNodeGroupSpec> {
        let names = self.context.config.resolved.iter().flat_map(|file| file.builds.keys());
        let groups = names.filter_map(|name| Some(self.context.loaded.shape.group(name)?.as_ref()));
        groups.filter(|group| group.spec.container().platform.is_none())
    }

    /// The platform to build the image of `group` for, unless the builder's own will do.
    pub(crate) fn platform(&self, group: &RunNodeGroupSpec) -> Result<Option<String>, Failure> {
        if let Some(named) = group.spec.container().platform {
            return Ok(Some(named));
        }
        if let Some(review) = self.clusters().get(&group.spec.provider) {
            return Ok(crate::clusters::platform(review, group));
        }
        let provider = self.context.loaded.providers.get(&group.spec.provider);
        if provider.is_some_and(|provider| provider.kind == "vast") {
            return Ok(Some(platform_of(RENTED)));
        }
        let mut hosts: Vec<_> =
            self.hosts.iter().filter(|host| self.may_run(group, host)).collect();
        if hosts.iter().any(|host| !self.is_closed(host)) {
            hosts.retain(|host| !self.is_closed(host));
        }
        let mut by_machine = BTreeMap::<String, BTreeSet<&str>>::new();
        for host in hosts {
            if let Some(machine) = host.link.known_machine() {
                by_machine.entry(machine).or_default().insert(&host.name);
            }
        }
        // Without `--platform`, images keep the ids that earlier versions have built.
        if by_machine.keys().all(|machine| machine == consts::ARCH) {
            return Ok(None);
        }
        let option = |key| provider?.options.get(key)?.as_str();
        if let Some(emulated) = option("docker.platform").or_else(|| option("platform")) {
            return Ok(Some(emulated.to_owned()));
        }
        if by_machine.len() > 1 {
            return Err(mixed_hosts(&group.group, &by_machine));
        }
        Ok(by_machine.keys().next().map(|machine| platform_of(machine)))
    }

    /// True if `host` is cordoned or drained.
    fn is_closed(&self, host: &Host) -> bool {
        let Some(live) = self.context.config.applied() else { return false };
        host.location.as_ref().is_some_and(|location| live.placement().mark(location).is_some())
    }

    /// True if the providers, required labels and volumes of `group` allow `host`.
    fn may_run(&self, group: &RunNodeGroupSpec, host: &Host) -> bool {
        let loaded = &self.context.loaded;
        let providers = providers_of(&loaded.shape, group);
        let Some(location) = &host.location else {
            let mut declared = providers.iter().filter_map(|name| loaded.providers.get(name));
            return declared
                .any(|decl| decl.kind == "docker" && !decl.options.contains_key("host"));
        };
        may_run_at(&loaded.shape, group, location)
    }
}

pub(crate) fn may_run_at(
    shape: &ClusterShape,
    group: &RunNodeGroupSpec,
    location: &Location,
) -> bool {
    let placement = shape.placement();
    let rules = placement.groups.get(&group.group);
    let has_labels = rules.iter().flat_map(|rules| &rules.require).all(|(key, allowed)| {
        allowed.iter().any(|value| placement.label(location, key) == Some(value))
    });
    let mounts = group.spec.volume_mounts();
    let mut homes = mounts.iter().filter_map(|mount| shape.volume(&mount.name)?.site.as_deref());
    providers_of(shape, group).contains(&location.provider)
        && has_labels
        && homes.all(|home| Some(home) == location.site.as_deref())
}

/// Runs `future` on a thread of its own. The caller may be inside a runtime, where another cannot run.
pub(crate) fn block_on<T: Send + 'static>(
    future: impl Future<Output = T> + Send + 'static,
) -> io::Result<T> {
    let running = thread::Builder::new().spawn(|| {
        Ok(tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(future))
    })?;
    running.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

fn providers_of<'a>(shape: &'a ClusterShape, group: &'a RunNodeGroupSpec) -> &'a [ProviderName] {
    shape.placement().providers_of(&group.group, &group.spec)
}

/// Turns a name of `uname -m` into that of images.
pub(crate) fn platform_of(machine: &str) -> String {
    let architecture = match machine {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        "armv7l" => "arm/v7",
        "i686" => "386",
        same => same,
    };
    format!("linux/{architecture}")
}

fn mixed_hosts(group: &GroupId, by_machine: &BTreeMap<String, BTreeSet<&str>>) -> Failure {
    let message = format!(
        "`shape.build` makes one image, but `{group}` may run on several architectures; nothing \
         was changed"
    );
    let details = by_machine.iter().map(|(machine, hosts)| {
        let hosts: Vec<_> = hosts.iter().map(|host| format!("\"{host}\"")).collect();
        format!("for {machine}: placement.require.host = [{}]", hosts.join(", "))
    });
    Failure { details: details.collect(), ..Failure::new(Exit::Refused, message) }
        .hint("add one of these settings to the group, or use a multi-platform `shape.image`")
}

/// The refusal for `subject`, whose architecture is `machine`.
pub fn no_binary(subject: &str, machine: &str, error: &NoBinary) -> Failure {
    let message = format!("{subject} is {machine}, but {error}; nothing was changed");
    let refusal = Failure::new(Exit::Refused, message);
    match error {
        NoBinary::Packaged { prefix, .. } => {
            let advice = "Install a package of Levelhead, or build the binary in the checkout that \
                          this program was built from.";
            Failure { details: vec![advice.to_owned()], ..refusal }
                .hint(format!("cargo xtask dist --hosts {}", quoted(prefix)))
        }
        NoBinary::NotPackaged | NoBinary::Unreadable { .. } => {
            refusal.hint(format!("set the provider's `binary` to a static build for {machine}"))
        }
    }
}
