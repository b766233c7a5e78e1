//! The kind of a step's action, without its arguments.

use alloc::{format, string::String};

use serde::{Deserialize, Serialize};

use super::manager_command::CommandKind;
use crate::{
    desired::{Hook, HookPoint, Policy},
    limits,
    time::Millis,
};

/// The kind of an action. It is stored and displayed by name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(into = "&'static str", try_from = "String")]
pub enum ActionKind {
    /// A lifecycle command.
    Command(CommandKind),
    /// The hook at this point.
    Hook(HookPoint),
}

impl ActionKind {
    /// Parses the name from [`Self::as_str`].
    pub fn from_name(name: &str) -> Option<Self> {
        let hook = || HookPoint::ALL.into_iter().find(|point| hook_name(*point) == name);
        let command = CommandKind::from_name(name).map(Self::Command);
        command.or_else(|| hook().map(Self::Hook))
    }

    /// The action's time limit under `policy`.
    pub fn timeout(self, policy: &Policy) -> Millis {
        match self {
            Self::Command(command) => command.timeout(policy),
            Self::Hook(point) => {
                // A hook that is no longer declared had at most the maximum timeout.
                policy.hooks.at(point).map_or(limits::HOOK_TIMEOUT_MAX, Hook::effect_timeout)
            }
        }
    }

    /// Says what the action does, for messages.
    pub const fn describe(self) -> &'static str {
        match self {
            Self::Command(CommandKind::CreateLease) => "creating the node",
            Self::Command(CommandKind::LookupEndpoint) => "looking up the node's address",
            Self::Command(CommandKind::StartBootstrap) => "starting the workload",
            Self::Command(CommandKind::BootstrapConvergenceObserved) => "confirming the start",
            Self::Command(CommandKind::CancelBootstrap) => "stopping the workload",
            Self::Command(CommandKind::DestroyLease) => "destroying the node",
            Self::Hook(HookPoint::PreStart) => "running the pre_start hook",
            Self::Hook(HookPoint::PostStart) => "running the post_start hook",
            Self::Hook(HookPoint::PreStop) => "running the pre_stop hook",
            Self::Hook(HookPoint::PostStop) => "running the post_stop hook",
        }
    }

    /// The stable name of the kind.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Command(command) => command.as_str(),
            Self::Hook(point) => hook_name(point),
        }
    }
}

const fn hook_name(point: HookPoint) -> &'static str {
    match point {
        HookPoint::PreStart => "hook-pre-start",
        HookPoint::PostStart => "hook-post-start",
        HookPoint::PreStop => "hook-pre-stop",
        HookPoint::PostStop => "hook-post-stop",
    }
}

impl From<CommandKind> for ActionKind {
    fn from(command: CommandKind) -> Self {
        Self::Command(command)
    }
}

impl PartialEq<CommandKind> for ActionKind {
    #[inline]
    fn eq(&self, command: &CommandKind) -> bool {
        *self == Self::Command(*command)
    }
}

impl From<ActionKind> for &'static str {
    fn from(kind: ActionKind) -> Self {
        kind.as_str()
    }
}

impl TryFrom<String> for ActionKind {
    type Error = String;
    fn try_from(name: String) -> Result<Self, String> {
        Self::from_name(&name).ok_or_else(|| format!("`{name}` is neither a command nor a hook"))
    }
}

/// The command that undoes `action`, if there is one. A hook cannot be undone.
pub const fn inverse(action: ActionKind) -> Option<CommandKind> {
    let ActionKind::Command(command) = action else { return None };
    match command {
        CommandKind::CreateLease => Some(CommandKind::DestroyLease),
        CommandKind::StartBootstrap => Some(CommandKind::CancelBootstrap),
        CommandKind::CancelBootstrap => Some(CommandKind::StartBootstrap),
        CommandKind::DestroyLease => Some(CommandKind::CreateLease),
        CommandKind::LookupEndpoint | CommandKind::BootstrapConvergenceObserved => None,
    }
}
