//! The options of a driver, and their builder.

use std::{collections::BTreeMap, path::PathBuf, sync::Arc, time::Duration};

use checkpoint::local::paths::StatePaths;
use driver_config::{AgentListenConfig, parse::version::FileVersion};
use driver_sections::{ProviderDecl, ProviderRegistry, provider};
use executor_plugin::{
    BuildError, Capabilities, OptionProblem, Provider, ProviderEnv, ProviderFactory,
    ProviderOptions,
};
use executor_secret::Secrets;
use executor_util::documents::Documents;
use reconciler_core::{
    desired::ClusterShape,
    id::{ProviderName, RunName, Uuid},
    limits,
    tree::CollectTree as _,
};

use crate::clock::{Clock, system_clock};

/// Whether a new driver acts at once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StartMode {
    /// It reconciles towards the live shape at once.
    Driving,
    /// It only observes until a plan is confirmed.
    Waiting,
}

/// The parts of a config file that a running driver can reload.
#[derive(Clone, Debug)]
pub struct Content {
    /// The declared shape.
    pub shape: ClusterShape,
    /// The declared providers. A reload is refused if they have changed.
    pub providers: BTreeMap<ProviderName, ProviderDecl>,
    /// The digest of the file's bytes.
    pub digest: String,
    /// True if changes are applied without an operator's confirmation.
    pub auto: bool,
}

/// Reads the config file. An error is a one-line message for the user.
pub type Load = Arc<dyn Fn() -> Result<Content, String> + Send + Sync>;

/// A config file that a driver watches and reloads.
#[derive(Clone)]
pub struct ConfigWatch {
    /// The path to watch.
    pub path: PathBuf,
    /// Reads the file.
    pub load: Load,
}

/// The configuration of a driver. See [`Options::builder`] for the defaults.
#[derive(Clone)]
pub struct Options {
    /// The run's state directory.
    pub paths: StatePaths,
    /// The run's name.
    pub run: RunName,
    /// The run's UUID.
    pub uuid: Uuid,
    /// The declared providers.
    pub providers: BTreeMap<ProviderName, ProviderDecl>,
    /// The factories that build those providers.
    pub catalogue: ProviderRegistry,
    /// The directory against which providers resolve relative paths.
    pub base_dir: PathBuf,
    /// The secrets of nodes. Providers share them.
    pub secrets: Secrets,
    /// The maximum number of effects in flight.
    pub parallelism: u32,
    /// The minimum time between two passes.
    pub pace: Duration,
    /// The address for agents. With `None`, no agent can join.
    pub agents: Option<AgentListenConfig>,
    /// The config file to watch.
    pub follow: Option<ConfigWatch>,
    /// Whether the driver acts at once.
    pub begin: StartMode,
    /// The source of wall-clock time.
    pub clock: Clock,
}

impl Options {
    /// Starts building the options for the run `run`, with its state in the directory `state_dir`.
    ///
    /// Use the same `uuid` each time: it identifies the run's journal and its nodes.
    pub fn builder(run: RunName, uuid: Uuid, state_dir: impl Into<PathBuf>) -> OptionsBuilder {
        let base_dir = PathBuf::from(".");
        OptionsBuilder {
            instances: BTreeMap::new(),
            options: Self {
                paths: StatePaths::new(state_dir.into()),
                run,
                uuid,
                providers: BTreeMap::new(),
                catalogue: ProviderRegistry::new([]),
                secrets: Secrets::new(base_dir.clone()),
                base_dir,
                parallelism: limits::PARALLELISM_DEFAULT,
                pace: Duration::ZERO,
                agents: None,
                follow: None,
                begin: StartMode::Driving,
                clock: system_clock(),
            },
        }
    }
}

/// Builds [`Options`]. Created by [`Options::builder`].
///
/// By default a driver starts reconciling at once, uses the system clock, watches no config file
/// and accepts no agents. The fields of the result are public, so they can still be changed.
#[derive(Clone)]
#[must_use]
pub struct OptionsBuilder {
    options: Options,
    instances: BTreeMap<String, Arc<dyn Provider>>,
}

impl OptionsBuilder {
    /// Adds a provider that the program has built itself. Groups refer to it by `name`.
    pub fn provider(mut self, name: ProviderName, provider: impl Provider + 'static) -> Self {
        self.instances.insert(name.to_string(), Arc::new(provider));
        let options = [(Instances::KEY.to_owned(), name.as_str().into())].into();
        let decl = ProviderDecl { kind: Instances::KIND.to_owned(), options, capacity: None };
        self.providers([(name, decl)])
    }

    /// Sets the factories for [`providers`](Self::providers). The default has none.
    pub fn registry(mut self, registry: ProviderRegistry) -> Self {
        self.options.catalogue = registry;
        self
    }

    /// Declares providers, such as those of a loaded config file.
    pub fn providers(
        mut self,
        providers: impl IntoIterator<Item = (ProviderName, ProviderDecl)>,
    ) -> Self {
        self.options.providers.extend(providers);
        self
    }

    /// Sets the directory against which providers and secrets resolve relative paths. The default
    /// is the working directory.
    pub fn base_dir(mut self, dir: impl Into<PathBuf>) -> Self {
        self.options.base_dir = dir.into();
        self.options.secrets = Secrets::new(self.options.base_dir.clone());
        self
    }

    /// Sets the maximum number of effects in flight.
    pub const fn parallelism(mut self, parallelism: u32) -> Self {
        self.options.parallelism = parallelism;
        self
    }

    /// Accepts agents on the given address.
    pub fn agents(mut self, agents: AgentListenConfig) -> Self {
        self.options.agents = Some(agents);
        self
    }

    /// Watches a config file and reloads it when it changes.
    pub fn watch(mut self, file: ConfigWatch) -> Self {
        self.options.follow = Some(file);
        self
    }

    /// Sets whether the driver reconciles at once or waits for a confirmed plan.
    pub const fn start_mode(mut self, mode: StartMode) -> Self {
        self.options.begin = mode;
        self
    }

    /// Replaces the system clock.
    pub fn clock(mut self, clock: Clock) -> Self {
        self.options.clock = clock;
        self
    }

    /// Returns the options.
    pub fn build(self) -> Options {
        let Self { mut options, instances } = self;
        if !instances.is_empty() {
            let registry = &options.catalogue;
            let factories = registry.kinds().filter_map(|kind| registry.get(kind).cloned());
            let instances: Arc<dyn ProviderFactory> = Arc::new(Instances(instances));
            options.catalogue = ProviderRegistry::new(factories.chain([instances]));
        }
        options
    }
}

/// A factory that returns the providers which were passed to [`OptionsBuilder::provider`].
struct Instances(BTreeMap<String, Arc<dyn Provider>>);

impl Instances {
    const KIND: &str = "embedded";
    /// The option that names the provider.
    const KEY: &str = "name";

    fn get(&self, options: &ProviderOptions) -> Option<&Arc<dyn Provider>> {
        self.0.get(options.get(Self::KEY)?.as_str()?)
    }
}

impl ProviderFactory for Instances {
    fn kind(&self) -> &'static str {
        Self::KIND
    }

    fn capabilities(&self, options: &ProviderOptions) -> Capabilities {
        self.get(options).map_or(Capabilities::new(Self::KIND), |it| it.capabilities().clone())
    }

    fn validate(&self, _options: &ProviderOptions) -> Vec<OptionProblem> {
        Vec::new()
    }

    fn build(
        &self,
        options: &ProviderOptions,
        _env: &ProviderEnv,
    ) -> Result<Arc<dyn Provider>, BuildError> {
        let missing = || BuildError::Options("no provider of this name was added".to_owned());
        self.get(options).cloned().ok_or_else(missing)
    }
}

impl Options {
    /// The run's documents.
    #[doc(hidden)]
    pub fn documents(&self) -> Documents {
        driver_documents::of(&self.paths)
    }

    /// The environment of the provider `name`, through which it reaches its documents too.
    #[doc(hidden)]
    pub fn provider_env(&self, name: &ProviderName) -> ProviderEnv {
        drop(self.documents());
        let (state_dir, base_dir) = (self.paths.provider(name), self.base_dir.clone());
        ProviderEnv { state_dir, base_dir, secrets: self.secrets.clone() }
    }

    /// The built-in provider for containers, if the run does not declare it. A driver keeps it ready
    /// for nodes in the journal and for groups that a later file adds, and otherwise never calls it.
    #[doc(hidden)]
    pub fn standby(&self) -> Option<(ProviderName, ProviderDecl)> {
        let built_in = provider::containers(FileVersion::V2, &self.catalogue);
        built_in.filter(|(name, _)| !self.providers.contains_key(name))
    }

    /// The providers whose nodes run on this machine.
    #[doc(hidden)]
    pub fn machine_local(&self) -> Vec<ProviderName> {
        let is_local = |(name, decl): &(ProviderName, ProviderDecl)| {
            let env = self.provider_env(name);
            let factory = self.catalogue.get(&decl.kind);
            factory.is_some_and(|factory| factory.is_machine_local(&decl.options, &env))
        };
        self.all_providers().into_iter().filter(is_local).map(|(name, _)| name).collect()
    }

    /// The declared providers and the standby one.
    #[doc(hidden)]
    pub fn all_providers(&self) -> BTreeMap<ProviderName, ProviderDecl> {
        self.providers.clone().into_iter().chain(self.standby()).collect_tree()
    }
}
