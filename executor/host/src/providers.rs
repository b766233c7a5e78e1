//! The providers on a host, and the translation of leases and specs for them.

use std::{
    fs, io,
    os::unix::fs::PermissionsExt as _,
    path::PathBuf,
    sync::{Arc, OnceLock},
};

use executor_agent_api::join_token::Grants;
use executor_plugin::{
    NodeRef, Provider, ProviderEnv, ProviderFactory, ProviderOptions, ResourceDirectory,
};
use executor_process::ProcessFactory;
use executor_remote::wire::{
    calls::{
        CONTAINER_FACT, FACT_PREFIX, GROUP_FACT, HOST_FACT, Hello, IDENTITY_FACT, RUN_FACT,
        Supplies,
    },
    frame::Refusal,
};
use executor_secret::Secrets;
use executor_source::{Store, Trees};
use executor_volume::create_private_dir;
use reconciler_model::{
    desired::{DesiredNodeShape, NodeSpec},
    effect::{Listing, NodeRequest},
    id::LogicalNodeId,
    observed::{LeaseFacts, ProviderMetadata},
    tree::CollectTree as _,
};

use super::{
    directory::Directory,
    hold::Hold,
    orders::files::{OrderFiles, Stop},
};

/// The factory of the provider that runs containers on a host, if this build has one.
pub fn containers() -> Option<&'static dyn ProviderFactory> {
    let all: &[&'static dyn ProviderFactory] = &[
        #[cfg(feature = "docker")]
        &executor_docker::DockerFactory,
    ];
    all.first().copied()
}

/// The factory of the provider that runs a host's processes.
pub fn processes() -> &'static dyn ProviderFactory {
    &ProcessFactory
}

/// The state of one connection.
pub(super) struct Host {
    pub(super) hello: Hello,
    pub(super) directory: Directory,
    pub(super) hold: Hold,
    pub(super) orders: OrderFiles,
    /// Set once this connection has arranged for a stop without a driver.
    pub(super) is_stoppable: tokio::sync::OnceCell<()>,
    pub(super) snapshots: Store,
    /// The directories of `boot.files`, and those of `boot.source`.
    pub(super) files: Trees,
    pub(super) sources: Trees,
    processes: Runner,
    containers: Option<Runner>,
    secrets: Secrets,
    grants: Arc<Grants>,
    resources: ResourceDirectory,
}

/// One of a host's providers, which is built on first use.
pub(super) struct Runner {
    pub(super) factory: &'static dyn ProviderFactory,
    pub(super) options: ProviderOptions,
    pub(super) env: ProviderEnv,
    resources: ResourceDirectory,
    built: OnceLock<Result<Arc<dyn Provider>, String>>,
}

impl Runner {
    pub(super) fn provider(&self) -> io::Result<&dyn Provider> {
        let built = self.built.get_or_init(|| {
            let built = self.factory.build(&self.options, &self.env).map_err(|it| it.to_string());
            built.inspect(|provider| provider.set_resources(self.resources.clone()))
        });
        built.as_deref().map_err(|why| io::Error::other(why.clone()))
    }

    pub(super) fn runs_containers(&self) -> bool {
        self.factory.runs_containers()
    }
}

fn home() -> io::Result<PathBuf> {
    std::env::home_dir().map_or_else(std::env::current_dir, Ok)
}

/// The provider's directory.
pub(super) fn root_of(hello: &Hello) -> io::Result<PathBuf> {
    Ok(home()?.join(&hello.dir).join(hello.run.to_string()).join(&hello.leaf))
}

impl Host {
    pub(super) fn new(hello: Hello, hold: Hold) -> io::Result<Self> {
        let (home, root) = (home()?, root_of(&hello)?);
        let (secrets, resources) = (Secrets::on_host(), ResourceDirectory::default());
        let grants = Arc::new(Grants::delegated(hello.run));
        secrets.open_to_agents(Arc::clone(&grants));
        let runner = |factory: &'static dyn ProviderFactory,
                      options: &ProviderOptions,
                      state_dir: PathBuf| Runner {
            factory,
            options: options.clone(),
            env: ProviderEnv { state_dir, base_dir: home.clone(), secrets: secrets.clone() },
            resources: resources.clone(),
            built: OnceLock::new(),
        };
        // Containers are labelled with the name of their provider's directory.
        let for_containers = root.join("docker").join(&hello.leaf);
        let docker = containers().zip(hello.docker.as_ref());
        Ok(Self {
            processes: runner(&ProcessFactory, &hello.process, root.join("process")),
            containers: docker.map(|(factory, options)| runner(factory, options, for_containers)),
            snapshots: Store::of(&root.join("process")),
            files: Trees::new(root.join("files")),
            sources: Trees::of_sources(&root.join("process")),
            orders: OrderFiles::new(&root),
            is_stoppable: tokio::sync::OnceCell::new(),
            directory: Directory::open(root, hello.connection.clone())?,
            hold,
            hello,
            secrets,
            grants,
            resources,
        })
    }

    pub(super) fn receive(&self, supplies: Supplies) {
        self.secrets.receive(supplies.secrets);
        supplies.ticket.into_iter().for_each(|ticket| self.grants.accept(ticket));
        supplies.volumes.into_iter().for_each(|record| self.resources.insert(record));
        if let Some(mounts) = supplies.mounts {
            self.resources.set_wanted_mounts(mounts);
        }
        if let Some((group, grace)) = supplies.stop_grace {
            self.secrets.add_public_names([group.as_str()]);
            self.resources.set_stop_grace(group, grace);
        }
    }

    /// Records how to stop the node of `lease`, for which `supplies` have come.
    pub(super) fn note_stop(&self, lease: &LeaseFacts, supplies: &Supplies) {
        if let Some((_, grace)) = supplies.stop_grace
            && let Err(error) =
                self.orders.set_stop(&lease.id, Stop { grace, depth: supplies.depth })
        {
            tracing::warn!(%error, "cannot record the grace of a node");
        }
    }

    /// The providers that may have something. A host that never ran a container needs no engine.
    pub(super) fn in_use(&self) -> impl Iterator<Item = &Runner> {
        let is_used = |it: &&Runner| !matches!(it.env.state_dir.try_exists(), Ok(false));
        [&self.processes].into_iter().chain(self.containers.iter().filter(is_used))
    }

    pub(super) fn runner(&self, containers: bool) -> io::Result<&Runner> {
        let runner = if containers { self.containers.as_ref() } else { Some(&self.processes) };
        runner.ok_or_else(|| io::Error::other("this build of Levelhead runs no containers"))
    }

    pub(super) fn runner_of(&self, spec: &NodeSpec) -> io::Result<&Runner> {
        self.runner(spec.shape.image.is_some() && self.hello.docker.is_some())
    }

    /// Makes `runner` one of those in use, before anything is created there.
    pub(super) async fn begin_to_use(&self, runner: &Runner) -> io::Result<()> {
        if !runner.runs_containers() || runner.env.state_dir.exists() {
            return Ok(());
        }
        // Otherwise a missing engine would make every later listing partial.
        if let Listing::Unknown(why) = runner.provider()?.list_owned(self.hello.run).await {
            return Err(io::Error::other(why.to_string()));
        }
        create_private_dir(&runner.env.state_dir)
    }

    /// Adds the entries that say where a lease or a volume is.
    pub(super) fn stamp(&self, handle: &mut ProviderMetadata, more: &[(&str, &str)]) {
        let identity = self.directory.identity().ok().flatten().map(|it| (IDENTITY_FACT, it));
        let ours = [(HOST_FACT, self.hello.host.as_str())].into_iter().chain(identity);
        let all = handle.iter().chain(ours).chain(more.iter().copied());
        *handle =
            ProviderMetadata::new(all.map(|(k, v)| (k.to_owned(), v.to_owned())).collect_tree());
    }

    pub(super) fn stamp_lease(&self, lease: &mut LeaseFacts, slot: &LogicalNodeId, by: &Runner) {
        let run = self.hello.run.to_string();
        let mut facts = vec![(RUN_FACT, run.as_str()), (GROUP_FACT, slot.group.as_str())];
        facts.extend(by.runs_containers().then_some((CONTAINER_FACT, "true")));
        self.stamp(&mut lease.handle, &facts);
        lease.fence = self.hold.shown(lease.fence);
    }

    /// Restores `lease` to what its provider returned, and finds that provider.
    pub(super) fn unstamp(&self, lease: &mut LeaseFacts) -> io::Result<&Runner> {
        let runner = self.runner(lease.handle.get(CONTAINER_FACT).is_some());
        let is_added = |name: &str| {
            [HOST_FACT, ProviderMetadata::HOST_RESTARTS].contains(&name)
                || name.starts_with(FACT_PREFIX)
        };
        let own = lease.handle.iter().filter(|(name, _)| !is_added(name));
        let own = own.map(|(name, fact)| (name.to_owned(), fact.to_owned())).collect_tree();
        lease.handle = ProviderMetadata::new(own);
        runner
    }

    /// Adapts a node's spec to this host.
    pub(super) fn localize(&self, request: &mut NodeRequest) -> Result<(), Refusal> {
        let mut spec = NodeSpec::clone(&request.spec);
        if self.hello.docker.is_none() {
            // The shape was used to choose the machine, which the node has to itself.
            spec.shape = DesiredNodeShape { labels: spec.shape.labels, ..Default::default() };
        }
        if spec.shape.image.is_none()
            && spec.settings().user.is_some()
            && let Err(error) = self.let_users_pass()
        {
            tracing::warn!(%error, "cannot let `boot.user` reach Levelhead's directory");
        }
        if let Some(id) = executor_util::boot_files::bundle_id(&spec) {
            if !self.files.is_ready(&id) {
                return Err(Refusal::NeedsFiles);
            }
            spec = spec.with_base_dir(self.files.path(&id).to_string_lossy().into_owned());
        }
        if spec.job_data_dir().is_some()
            && let Some(run) = self.directory.root().parent()
        {
            spec = spec.with_job_data_dir(run.to_string_lossy().into_owned());
        }
        executor_kit::interfaces::add_to(&mut spec.boot.env);
        request.spec = Arc::new(spec);
        Ok(())
    }

    /// Levelhead's directory on the host. Below it are `runs`, the run and the provider.
    pub(super) fn top(&self) -> io::Result<&std::path::Path> {
        Ok(self.directory.root().ancestors().nth(3).ok_or(io::ErrorKind::NotFound)?)
    }

    /// Lets other users reach the binary and `boot.files`, without listing them. A directory that
    /// holds more than Levelhead's files stays as it is.
    fn let_users_pass(&self) -> io::Result<()> {
        let top = self.top()?;
        let mode = fs::metadata(top)?.permissions().mode();
        let is_ours = |entry: io::Result<fs::DirEntry>| {
            entry.is_ok_and(|it| {
                ["bin", "gateway", "runs", "tunnels"].iter().any(|own| it.file_name() == *own)
            })
        };
        if mode & 0o011 != 0o011 && fs::read_dir(top)?.all(is_ours) {
            fs::set_permissions(top, fs::Permissions::from_mode(mode | 0o011))?;
        }
        Ok(())
    }

    /// Adapts a node that is only read, and so needs no files.
    pub(super) fn localize_node(&self, node: &mut NodeRef) -> io::Result<&Runner> {
        drop(self.localize(&mut node.request));
        self.unstamp(&mut node.lease)
    }
}
