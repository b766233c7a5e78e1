//! One step of a plan: its action, precondition, postcondition and inverse.

use alloc::string::{String, ToString};
use core::{fmt, str::FromStr};

use super::{
    graph::predecessors::After,
    key::{KeyRef, StepKey},
};
use crate::{
    desired::HookPoint,
    effect::{ActionKind, CommandKind, idempotency::session_key},
    id::{AttemptId, IdError, IdempotencyKey, LogicalNodeId, RevisionDigest, SessionId},
    observed::{NodeRecord, StageName},
    time::Millis,
};

/// Precedes the name of the hook in a condition. It is part of the plan hash.
const HOOK_DONE: &str = ", done ";

/// The state of an attempt that a step requires or produces.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Condition {
    /// The stage.
    pub stage: StageName,
    /// True if the attempt has a lease.
    pub lease: bool,
    /// True if its workload may be running.
    pub workload: bool,
    /// The last hook that ran on it, if any.
    pub hook: Option<HookPoint>,
}

impl Condition {
    /// The current condition of `record`.
    pub fn of(record: &NodeRecord) -> Self {
        let stage = &record.stage;
        Self {
            stage: stage.name().as_planned(),
            lease: stage.lease().is_some(),
            workload: stage.has_workload(),
            hook: record.hooks.passed.map(|mark| mark.point),
        }
    }

    pub(super) fn push(self, out: &mut String) {
        out.push_str(self.stage.as_str());
        out.push_str(match (self.lease, self.workload) {
            (true, true) => ", lease, workload",
            (true, false) => ", lease, no workload",
            (false, true) => ", no lease, workload",
            (false, false) => ", no lease, no workload",
        });
        if let Some(hook) = self.hook {
            out.push_str(HOOK_DONE);
            out.push_str(hook.as_str());
        }
    }
}

impl fmt::Display for Condition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut text = String::new();
        self.push(&mut text);
        f.pad(&text)
    }
}

impl FromStr for Condition {
    type Err = IdError;
    fn from_str(text: &str) -> Result<Self, IdError> {
        // tidy: reads the stored format of a condition
        let rule = "it must be `STAGE, [no] lease, [no] workload[, done HOOK]`";
        let bad = || IdError { what: "condition", text: text.to_string(), rule };
        let (text, hook) = match text.split_once(HOOK_DONE) {
            Some((rest, name)) => {
                let hook = HookPoint::ALL.into_iter().find(|known| known.as_str() == name);
                (rest, Some(hook.ok_or_else(bad)?))
            }
            None => (text, None),
        };
        let (stage, rest) = text.split_once(", ").ok_or_else(bad)?;
        let (lease, workload) = match rest {
            "lease, workload" => (true, true),
            "lease, no workload" => (true, false),
            "no lease, workload" => (false, true),
            "no lease, no workload" => (false, false),
            _ => return Err(bad()),
        };
        let stage = StageName::ALL.into_iter().find(|known| known.as_str() == stage);
        Ok(Self { stage: stage.ok_or_else(bad)?, lease, workload, hook })
    }
}

/// One step in the graph of a plan.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlanStep {
    /// The slot.
    pub slot: LogicalNodeId,
    /// The attempt that the step acts on.
    pub attempt: AttemptId,
    /// The action.
    pub action: ActionKind,
    /// How often the plan has already applied this action to the attempt.
    pub repeat: u8,
    /// Keys of the steps that must have succeeded first, sorted.
    pub after: After,
    /// The precondition. No other effect may be in flight for the attempt.
    pub requires: Condition,
    /// The postcondition.
    pub brings: Condition,
    /// The time limit.
    pub timeout: Millis,
    /// The command that undoes the step, if there is one.
    pub inverse: Option<CommandKind>,
    /// The attempt's revision, which is a key of the plan's `specs`.
    pub revision: RevisionDigest,
    /// The bootstrap session that the step applies to, if any.
    pub session: Option<SessionId>,
}

impl PlanStep {
    /// The step's key, unique within the plan.
    pub fn key(&self) -> StepKey {
        let (slot, ordinal, action, repeat) = self.key_parts();
        StepKey { slot: slot.clone(), ordinal, action, repeat }
    }

    pub(super) const fn key_parts(&self) -> KeyRef<'_> {
        (&self.slot, self.attempt.ordinal, self.action, self.repeat)
    }

    /// The key by which a provider recognises a repeated request. It is derived from the attempt,
    /// the action and the session.
    pub fn idempotency_key(&self) -> IdempotencyKey {
        session_key(self.attempt.uuid, self.action, self.session)
    }
}

/// True if the previous step, `before`, already waited for the same steps of other groups.
pub(super) const fn shares_dependencies(before: ActionKind, kind: ActionKind) -> bool {
    match kind {
        ActionKind::Command(CommandKind::StartBootstrap)
        | ActionKind::Hook(HookPoint::PreStart) => matches!(
            before,
            ActionKind::Command(CommandKind::CreateLease | CommandKind::LookupEndpoint)
                | ActionKind::Hook(HookPoint::PreStart)
        ),
        ActionKind::Command(CommandKind::CancelBootstrap) => {
            matches!(before, ActionKind::Hook(HookPoint::PreStop))
        }
        ActionKind::Command(
            CommandKind::CreateLease
            | CommandKind::LookupEndpoint
            | CommandKind::BootstrapConvergenceObserved
            | CommandKind::DestroyLease,
        )
        | ActionKind::Hook(HookPoint::PostStart | HookPoint::PreStop | HookPoint::PostStop) => {
            false
        }
    }
}
