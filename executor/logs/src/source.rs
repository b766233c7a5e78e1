//! What to read, and where from.

use executor_plugin::{AccessError, BoxFuture, LogRequest, LogSender, NodeRef};
use executor_secret::Secrets;
use reconciler_model::id::{LogicalNodeId, ProviderName, Uuid};

/// A request for the output of nodes. The default is all current output of all nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct LogQuery {
    /// Groups and slots. Empty for all.
    pub subjects: Vec<String>,
    /// The number of lines to start with, from the end of each log. `None` for all.
    pub tail: Option<usize>,
    /// Skips output from before this time, in microseconds since the Unix epoch.
    pub since: Option<i64>,
    /// True to keep reading, also from new and replaced nodes.
    pub follow: bool,
    /// True for the output of finished attempts instead of the current ones.
    pub previous: bool,
    /// Keeps only the lines that match this regular expression.
    pub grep: Option<String>,
    /// True to read the log files of a slot one after the other instead of merging them.
    pub by_source: bool,
}

/// A slot whose output is wanted.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct LogSlot {
    /// The slot.
    pub slot: LogicalNodeId,
    /// A provider that may have output of it.
    pub provider: ProviderName,
    /// Its attempts that have a lease there.
    pub attempts: Vec<NodeRef>,
}

impl LogSlot {
    /// A slot without a lease.
    pub const fn new(slot: LogicalNodeId, provider: ProviderName) -> Self {
        Self { slot, provider, attempts: Vec::new() }
    }
}

/// The run whose output is read. Its methods may block.
pub trait LogSource: Send + 'static {
    /// The run.
    fn run(&self) -> Uuid;

    /// The secrets to redact.
    fn secrets(&self) -> &Secrets;

    /// The wanted slots. After the first call, `None` if they have not changed.
    fn slots(&mut self) -> Option<Vec<LogSlot>>;

    /// True once the run can no longer be read, which ends the stream.
    fn is_closed(&self) -> bool;

    /// Reads the output of one slot, as [`ProvisionPlugin::logs`](executor_plugin::ProvisionPlugin::logs)
    /// does.
    fn read(
        &self,
        provider: &ProviderName,
        request: LogRequest,
        sink: LogSender,
    ) -> BoxFuture<'static, Result<(), AccessError>>;
}
