//! How a node's workload is started and stopped.

use alloc::{
    borrow::ToOwned,
    string::{String, ToString},
};

use crate::desired::{GroupKind, NodeSpec, Policy, StopSignal};

/// How a node's workload is started and stopped. Changing any of these replaces the node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct NodeSettings {
    /// The signal for a graceful shutdown. `None` is SIGTERM, or the image's `STOPSIGNAL`.
    pub stop_signal: Option<StopSignal>,
    /// The processes that get the stop signal. `None` is the provider's default.
    pub stop_target: Option<StopTarget>,
    /// True if standard input stays open instead of being at end of file.
    pub open_stdin: bool,
    /// The account that runs the workload: `USER` or `USER:GROUP`, each a name or a number.
    pub user: Option<String>,
    /// True if a service that exits with status 0 is complete, and is not restarted.
    pub completes: bool,
}

/// The processes that get the stop signal. SIGKILL after the grace period always goes to all of
/// them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum StopTarget {
    /// The main process and the rest of its process group.
    Group,
    /// The main process only, which then stops its own children.
    Main,
}

impl StopTarget {
    /// The word in the config file.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Group => "group",
            Self::Main => "main",
        }
    }

    /// Reads the word in the config file.
    pub fn parse(word: &str) -> Option<Self> {
        [Self::Group, Self::Main].into_iter().find(|target| target.as_str() == word)
    }
}

impl NodeSpec {
    /// The key of [`NodeSettings::completes`] among the [stored settings](Self::stored_settings).
    #[doc(hidden)]
    pub const COMPLETES: &str = "completes";

    /// True if an exit with status 0 completes a node of this spec under `policy`.
    #[doc(hidden)]
    pub fn may_complete(&self, policy: &Policy) -> bool {
        policy.kind == GroupKind::Job || self.setting(Self::COMPLETES).is_some()
    }

    /// True if the workload has a terminal. Processes and containers store that in the same way.
    #[doc(hidden)]
    pub fn has_terminal(&self) -> bool {
        self.setting("tty").is_some()
    }

    /// The settings that are stored in this spec.
    pub fn settings(&self) -> NodeSettings {
        let get = |key: &str| self.setting(key);
        NodeSettings {
            stop_signal: get("stop_signal").and_then(StopSignal::parse),
            stop_target: get("stop_target").and_then(StopTarget::parse),
            open_stdin: get("stdin") == Some("open"),
            user: get("user").map(ToOwned::to_owned),
            completes: get(Self::COMPLETES).is_some(),
        }
    }

    /// The same spec with `settings` in place of its own.
    #[must_use]
    pub fn with_settings(mut self, settings: &NodeSettings) -> Self {
        let NodeSettings { stop_signal, stop_target, open_stdin, user, completes } = settings;
        let values = [
            ("stop_signal", stop_signal.map(|signal| signal.to_string())),
            ("stop_target", stop_target.map(|target| target.as_str().to_owned())),
            ("stdin", open_stdin.then(|| "open".to_owned())),
            ("user", user.clone()),
            (Self::COMPLETES, completes.then(|| "true".to_owned())),
        ];
        for (key, value) in values {
            self.set_setting(key, value);
        }
        self
    }
}
