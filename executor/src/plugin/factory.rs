//! How a provider is made from its section of the desired-state file.

use std::{collections::BTreeMap, path::PathBuf, sync::Arc};

use reconciler_core::{
    desired::RunNodeGroupSpec,
    id::{LogicalNodeId, Uuid},
    redact::Redacted,
};

use super::{
    capabilities::Capabilities,
    data::DataStore,
    provider::{BoxFuture, Provider},
};
use crate::secret::Secrets;

/// A provider's own settings, as neutral values by key; nested tables have dotted keys.
pub type ProviderOptions = BTreeMap<String, serde_json::Value>;

/// Where a provider may keep things, and where relative paths start.
#[derive(Clone, Debug)]
pub struct ProviderEnv {
    /// A private directory of its own within the run's state; made by the provider.
    pub state_dir: PathBuf,
    /// The directory of the desired-state file.
    pub base_dir: PathBuf,
    /// The secrets of nodes, and what keeps them out of texts.
    pub secrets: Secrets,
}

/// What is asked of the output of a slot.
#[derive(Clone, Copy, Debug)]
pub struct OutputRequest<'a> {
    /// The provider's own settings.
    pub options: &'a ProviderOptions,
    /// Its place.
    pub place: &'a ProviderEnv,
    /// The run.
    pub run: Uuid,
    /// Whose output.
    pub slot: &'a LogicalNodeId,
    /// How many last lines of each source, at first.
    pub lines: usize,
    /// Whether to go on with what is still to come.
    pub follow: bool,
}

/// Takes pieces of output, each with the name of its source; the bytes are the workload's own, secrets included.
pub type OutputSink<'a> = &'a mut (dyn FnMut(&str, &[u8]) + Send);

/// What is wrong with one option.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OptionProblem {
    /// The option's key; empty if one is missing.
    pub key: String,
    /// What is wrong, as a lower-case fragment.
    pub message: String,
    /// What to do.
    pub hint: Option<String>,
}

/// Why a provider could not be made.
#[derive(Debug, thiserror::Error)]
pub enum BuildError {
    /// Its options are not valid; validation would have said so.
    #[error("the options are not valid: {0}")]
    Options(String),
    /// Its place could not be used.
    #[error("cannot use {path}")]
    Place {
        /// Which path.
        path: PathBuf,
        /// Why.
        #[source]
        source: std::io::Error,
    },
}

/// Makes the providers of one kind.
pub trait ProviderFactory: Send + Sync {
    /// The kind, as written in `provider.NAME.kind`.
    fn kind(&self) -> &'static str;

    /// What providers with these options can do.
    fn capabilities(&self, options: &ProviderOptions) -> Capabilities;

    /// Everything that is wrong with `options`, all at once.
    fn validate(&self, options: &ProviderOptions) -> Vec<OptionProblem>;

    /// True if a service in a crash loop may be retried without limit.
    ///
    /// The default is false, which suits a provider that rents a machine for each attempt.
    fn allows_unlimited_retries(&self, _options: &ProviderOptions) -> bool {
        false
    }

    /// Returns the reasons why `group` cannot run with `options`, each at a key of the group.
    ///
    /// `loopback` is true if agents are told to connect to the driver at a loopback address.
    fn validate_group(
        &self,
        options: &ProviderOptions,
        group: &RunNodeGroupSpec,
        loopback: bool,
    ) -> Vec<OptionProblem> {
        self.misfits(options, group, loopback)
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

    /// What a node of `group` needs for itself alone, each in words that are equal where the thing is the same.
    fn claims(&self, _options: &ProviderOptions, _group: &RunNodeGroupSpec) -> Vec<String> {
        Vec::new()
    }

    /// The address of the backend and the setting that chose it, or the reason why there is none. `doctor` shows it.
    fn address(&self, _options: &ProviderOptions, _place: &ProviderEnv) -> Option<String> {
        None
    }

    /// Adapts `options` to the nodes of the conformance suite, and may replace `once`: a hook
    /// command that succeeds only the first time that it runs on a node.
    fn configure_for_conformance(&self, options: &mut ProviderOptions, once: &mut Vec<String>) {
        self.fit_to_battery(options, once);
    }

    /// The name of [`configure_for_conformance`](Self::configure_for_conformance) in release 0.1.
    #[doc(hidden)]
    fn fit_to_battery(&self, _options: &mut ProviderOptions, _once: &mut Vec<String>) {}

    /// Where the output of a slot's attempts stands on this machine, the oldest first; nothing where the provider
    /// keeps it elsewhere.
    fn log_paths(&self, _place: &ProviderEnv, _slot: &LogicalNodeId) -> Vec<PathBuf> {
        Vec::new()
    }

    /// The output files of a slot's previous attempts, oldest first, one directory per attempt.
    fn previous_log_paths(&self, place: &ProviderEnv, slot: &LogicalNodeId) -> Vec<PathBuf> {
        crate::output::Archive::new(&place.state_dir, slot).paths()
    }

    /// Hands the output of a slot's attempts to `sink`, the oldest first, where the provider keeps it elsewhere than
    /// on this machine; with `follow` it goes on until it is dropped.
    ///
    /// # Errors
    /// Says why the output cannot be had.
    fn output<'a>(
        &'a self,
        _ask: OutputRequest<'a>,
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
        _place: &ProviderEnv,
        _run: Uuid,
    ) -> Result<Option<Box<dyn DataStore>>, BuildError> {
        Ok(None)
    }

    /// Makes a provider.
    ///
    /// # Errors
    /// Fails if the options are not valid or its place cannot be used.
    fn build(
        &self,
        options: &ProviderOptions,
        place: &ProviderEnv,
    ) -> Result<Arc<dyn Provider>, BuildError>;
}
