//! Builds providers from their sections of the config file.

use std::{collections::BTreeMap, path::PathBuf, sync::Arc, time::Duration};

use executor_secret::Secrets;
use reconciler_model::{
    cost::Money,
    desired::{NodeSpec, RunNodeGroupSpec},
    id::{LogicalNodeId, Uuid},
    observed::NodeOptions,
    redact::Redacted,
};

use super::{
    capabilities::Capabilities,
    data::DataStore,
    provider::{BoxFuture, Provider},
};
use crate::offer::Offer;

/// The options of a provider, by key. The members of nested tables have dotted keys.
pub type ProviderOptions = BTreeMap<String, serde_json::Value>;

/// The directories and secrets that a provider works with.
#[derive(Clone, Debug)]
pub struct ProviderEnv {
    /// The provider's private directory within the run's state. The provider creates it.
    pub state_dir: PathBuf,
    /// The directory of the config file, against which relative paths are resolved.
    pub base_dir: PathBuf,
    /// Resolves the secrets of nodes and redacts them from text.
    pub secrets: Secrets,
}

/// A request for the output of a slot.
#[derive(Clone, Copy, Debug)]
pub struct OutputRequest<'a> {
    /// The provider's options.
    pub options: &'a ProviderOptions,
    /// The provider's directories and secrets.
    pub place: &'a ProviderEnv,
    /// The run.
    pub run: Uuid,
    /// The slot whose output is wanted.
    pub slot: &'a LogicalNodeId,
    /// The number of most recent lines to return from each source.
    pub lines: usize,
    /// True to keep streaming new output.
    pub follow: bool,
}

/// Receives chunks of output, each with the name of its source. The bytes are not redacted.
pub type OutputSink<'a> = &'a mut (dyn FnMut(&str, &[u8]) + Send);

/// A validation error in one option.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OptionProblem {
    /// The option's key, or an empty string if a required option is missing.
    pub key: String,
    /// The error, as a lower-case fragment.
    pub message: String,
    /// How to fix it.
    pub hint: Option<String>,
}

/// The reason why a provider could not be built.
#[derive(Debug, thiserror::Error)]
pub enum BuildError {
    /// The options are invalid.
    #[error("invalid options: {0}")]
    Options(String),
    /// The provider's state directory could not be used.
    #[error("cannot use {path}")]
    Place {
        /// The directory.
        path: PathBuf,
        /// The underlying error.
        #[source]
        source: std::io::Error,
    },
}

/// Validates options and builds providers of one kind.
pub trait ProviderFactory: Send + Sync {
    /// The kind, as written in `provider.NAME.kind`.
    fn kind(&self) -> &'static str;

    /// The capabilities of a provider with these options.
    fn capabilities(&self, options: &ProviderOptions) -> Capabilities;

    /// Returns every problem with `options`.
    fn validate(&self, options: &ProviderOptions) -> Vec<OptionProblem>;

    /// The options whose default is different in a version 2 file.
    fn version_2_defaults(&self) -> ProviderOptions {
        ProviderOptions::new()
    }

    /// The options that a file writes as durations, such as `"5m"`. They arrive as `"300000ms"`.
    fn duration_options(&self) -> &'static [&'static str] {
        &[]
    }

    /// The limit on concurrent effects unless the file sets one. With `None`, the provider shares
    /// the run's pool.
    fn default_parallelism(&self, _options: &ProviderOptions) -> Option<u32> {
        None
    }

    /// The sites that nodes are placed on. Empty if the provider chooses a machine itself.
    fn sites(&self, _options: &ProviderOptions) -> Vec<super::SiteDecl> {
        Vec::new()
    }

    /// True if leases may cost money. A file with such a provider must declare its `uuid`.
    fn rents_machines(&self, _options: &ProviderOptions) -> bool {
        false
    }

    /// The highest hourly price that a lease for `spec` can have, if that is known in advance.
    fn max_price(&self, _options: &ProviderOptions, _spec: &NodeSpec) -> Option<Money> {
        None
    }

    /// The machines for rent that match `spec`, in the order in which they would be tried. `None`
    /// if providers of this kind have no offers.
    ///
    /// If the provider [rents machines](Self::rents_machines), the default builds one and asks its
    /// [`Offers`](super::Offers).
    fn offers<'a>(
        &'a self,
        options: &'a ProviderOptions,
        env: &'a ProviderEnv,
        spec: &'a NodeSpec,
    ) -> Option<BoxFuture<'a, Result<Vec<Offer>, Redacted>>> {
        let provider = self.rents_machines(options).then(|| self.build(options, env))?.ok()?;
        provider.abilities().offers?;
        Some(Box::pin(async move {
            let Some(offers) = provider.abilities().offers else { return Ok(Vec::new()) };
            offers.search(spec).await
        }))
    }

    /// The longest that a machine may take to boot, if that is long. The default time limits of
    /// groups on the provider then allow for it.
    fn boot_time(&self, _options: &ProviderOptions) -> Option<Duration> {
        None
    }

    /// True if slot data is destroyed with the lease. Plans then say so.
    fn loses_data_with_lease(&self, _options: &ProviderOptions) -> bool {
        false
    }

    /// True if nodes are containers, which have container settings and join networks.
    fn runs_containers(&self) -> bool {
        false
    }

    /// True if Levelhead itself runs the workloads on other machines. A node is then like a local
    /// process, unless it has an image and the provider [runs containers](Self::runs_containers).
    fn runs_on_hosts(&self, _options: &ProviderOptions) -> bool {
        false
    }

    /// True if a service in a crash loop may be retried without limit.
    ///
    /// The default is false, which suits a provider that rents a machine for each attempt.
    fn allows_unlimited_retries(&self, _options: &ProviderOptions) -> bool {
        false
    }

    /// Returns the reasons why `group` cannot run with `options`, each at a key of the group.
    ///
    /// `loopback` is true if agents connect to the driver at a loopback address.
    fn validate_group(
        &self,
        options: &ProviderOptions,
        group: &RunNodeGroupSpec,
        loopback: bool,
    ) -> Vec<OptionProblem> {
        self.misfits(options, group, loopback)
    }

    /// Returns the reasons why this process could not start the nodes of a valid `group`, such as a
    /// missing permission. It is called where a plan is made, and not where a file is read, because
    /// a driver may have other permissions than the command that talks to it.
    fn validate_for_driver(
        &self,
        _options: &ProviderOptions,
        _group: &RunNodeGroupSpec,
    ) -> Vec<OptionProblem> {
        Vec::new()
    }

    /// The name of [`validate_group`](Self::validate_group) in release 0.1.
    #[doc(hidden)]
    fn misfits(
        &self,
        _options: &ProviderOptions,
        _group: &RunNodeGroupSpec,
        _loopback: bool,
    ) -> Vec<OptionProblem> {
        Vec::new()
    }

    /// The options that shape a node of `spec`, each with its effective value. A node that has
    /// other values is reported as drift. An option that `spec` overrides or does not use is left
    /// out, and so is one that only affects the driver, such as a timeout or a credential.
    #[doc(hidden)]
    fn node_options(&self, _options: &ProviderOptions, _spec: &NodeSpec) -> NodeOptions {
        NodeOptions::default()
    }

    /// The resources that a node of `group` needs exclusively, such as a fixed port. The same
    /// resource must always get the same description.
    fn claims(&self, _options: &ProviderOptions, _group: &RunNodeGroupSpec) -> Vec<String> {
        Vec::new()
    }

    /// The address of the backend and the setting that chose it, or the reason why there is none.
    /// `doctor` shows it.
    fn address(&self, _options: &ProviderOptions, _env: &ProviderEnv) -> Option<String> {
        None
    }

    /// True if the nodes run on the driver's own machine, so that a driver on another machine
    /// cannot reach them.
    fn is_machine_local(&self, _options: &ProviderOptions, _env: &ProviderEnv) -> bool {
        false
    }

    /// True if the provider creates a private key, which the drivers of a run must share.
    fn keeps_private_key(&self) -> bool {
        false
    }

    /// Adapts `options` to the nodes of the conformance suite, and may replace `once`: a hook
    /// command that succeeds only the first time that it runs on a node.
    fn configure_for_conformance(&self, options: &mut ProviderOptions, once: &mut Vec<String>) {
        self.fit_to_battery(options, once);
    }

    /// The name of [`configure_for_conformance`](Self::configure_for_conformance) in release 0.1.
    #[doc(hidden)]
    fn fit_to_battery(&self, _options: &mut ProviderOptions, _once: &mut Vec<String>) {}

    /// The local log files of a slot's attempts, oldest first. Empty if the provider keeps output
    /// elsewhere.
    fn log_paths(&self, _env: &ProviderEnv, _slot: &LogicalNodeId) -> Vec<PathBuf> {
        Vec::new()
    }

    /// The output files of a slot's previous attempts, oldest first, one directory per attempt.
    fn previous_log_paths(&self, env: &ProviderEnv, slot: &LogicalNodeId) -> Vec<PathBuf> {
        executor_output::Archive::new(&env.state_dir, slot).paths()
    }

    /// Streams the output of a slot's attempts to `sink`, oldest first, for a provider that has no
    /// local log files. With `follow`, it runs until the future is dropped.
    ///
    /// # Errors
    /// Fails if the output cannot be read.
    fn output<'a>(
        &'a self,
        _request: OutputRequest<'a>,
        _sink: OutputSink<'a>,
    ) -> BoxFuture<'a, Result<(), Redacted>> {
        Box::pin(std::future::ready(Ok(())))
    }

    /// True if nodes of `group` may have slot data at providers of this kind.
    fn keeps_data(&self, _group: &RunNodeGroupSpec) -> bool {
        false
    }

    /// Opens the slot data of `run`; `None` if providers of this kind keep none.
    ///
    /// # Errors
    /// Fails if the options are not valid.
    fn data_store(
        &self,
        _options: &ProviderOptions,
        _env: &ProviderEnv,
        _run: Uuid,
    ) -> Result<Option<Box<dyn DataStore>>, BuildError> {
        Ok(None)
    }

    /// True if providers of this kind hold declared volumes.
    fn has_volumes(&self) -> bool {
        false
    }

    /// True if the provider takes the option `log_max_bytes`, so that `[retention.output]` can set it.
    fn limits_output(&self) -> bool {
        false
    }

    /// Opens the provider's declared volumes; `None` if it has none that can be copied.
    ///
    /// # Errors
    /// Fails if the options are not valid.
    fn volume_store(
        &self,
        _options: &ProviderOptions,
        _env: &ProviderEnv,
    ) -> Result<Option<executor_volume::VolumeStore>, BuildError> {
        Ok(None)
    }

    /// True if the provider is a cluster, which serves domains itself and can run the driver.
    #[doc(hidden)]
    fn is_platform(&self) -> bool {
        false
    }

    #[doc(hidden)]
    fn platform(
        &self,
        _options: &ProviderOptions,
        _env: &ProviderEnv,
    ) -> Result<Box<dyn super::platform::Platform>, BuildError> {
        Err(BuildError::Options(format!("a `{}` provider cannot run the driver", self.kind())))
    }

    /// Builds a provider.
    ///
    /// # Errors
    /// Fails if the options are invalid or the state directory cannot be used.
    fn build(
        &self,
        options: &ProviderOptions,
        env: &ProviderEnv,
    ) -> Result<Arc<dyn Provider>, BuildError>;
}
