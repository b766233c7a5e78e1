//! The action of a step: one of the six commands, or a hook.

use alloc::boxed::Box;

use serde::{Deserialize, Serialize};

use super::{
    command::NodeManagerCommand, hook::HookRun, idempotency::session_key, kind::ActionKind,
    lease::LeaseFacts, manager_command::CommandKind,
};
use crate::{
    desired::{HookPoint, Policy},
    id::{IdempotencyKey, SessionId, Uuid},
    time::Millis,
};

/// The action of a step, with its arguments.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Action {
    /// A lifecycle command.
    Command(NodeManagerCommand),
    /// A hook.
    Hook(Box<HookRun>),
}

impl Action {
    /// The kind of the action.
    pub const fn kind(&self) -> ActionKind {
        match self {
            Self::Command(command) => ActionKind::Command(command.kind()),
            Self::Hook(run) => ActionKind::Hook(run.point),
        }
    }

    /// True for the steps that stop a running workload: its pre-stop hook and its stop signal.
    pub fn stops_workload(&self) -> bool {
        let kind = self.kind();
        kind == ActionKind::Hook(HookPoint::PreStop) || kind == CommandKind::CancelBootstrap
    }

    /// The action's time limit under `policy`.
    pub fn timeout(&self, policy: &Policy) -> Millis {
        match self {
            Self::Command(command) => command.timeout(policy),
            Self::Hook(run) => run.hook.effect_timeout(),
        }
    }

    /// The session that the action applies to, if any.
    pub const fn session(&self) -> Option<SessionId> {
        match self {
            Self::Command(command) => command.session(),
            Self::Hook(run) => Some(run.session),
        }
    }

    /// The lease that the action applies to, if one exists yet.
    pub const fn lease(&self) -> Option<&LeaseFacts> {
        match self {
            Self::Command(command) => command.lease(),
            Self::Hook(run) => Some(&run.lease),
        }
    }

    /// The key by which a provider recognises a repeat of this request for `attempt`.
    pub fn idempotency_key(&self, attempt: Uuid) -> IdempotencyKey {
        session_key(attempt, self.kind(), self.session())
    }
}

impl From<NodeManagerCommand> for Action {
    fn from(command: NodeManagerCommand) -> Self {
        Self::Command(command)
    }
}
