//! A one-word summary of a node's state, like the STATUS column of `kubectl get pods`.

use std::fmt;

use driver_protocol::{EventView, NodeView};
use reconciler_core::{
    desired::HookPoint,
    effect::{ActionKind, CommandKind},
    hold::HoldCode,
    observed::StageName,
};

/// The status of a node, as shown to people. JSON output has the underlying stage instead.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum NodeStatus {
    /// The workload has not been started: the node waits for a lease or a dependency.
    Pending,
    /// The workload is starting.
    Starting,
    /// The workload is running and ready.
    Running,
    /// The workload is running, but its readiness probe does not pass.
    NotReady,
    /// The workload exited successfully, and is not started again.
    Completed,
    /// The node was stopped on request.
    Stopped,
    /// The node failed and will be retried automatically.
    Backoff,
    /// The node failed, and no driver is running to retry it.
    Failed,
    /// Nothing happens to the node until an operator releases a hold.
    Held,
    /// The workload is being stopped, or the node is being deleted.
    Terminating,
    /// The node's host cannot be reached, so its state is unknown.
    Unreachable,
}

impl NodeStatus {
    pub const ALL: [Self; 11] = [
        Self::Pending,
        Self::Starting,
        Self::Running,
        Self::NotReady,
        Self::Completed,
        Self::Stopped,
        Self::Backoff,
        Self::Failed,
        Self::Held,
        Self::Terminating,
        Self::Unreachable,
    ];

    /// Derives the status of `node`.
    pub fn of(node: &NodeView) -> Self {
        let status = Self::with_a_driver(node);
        if status != Self::Backoff || !node.unsupervised {
            return status;
        }
        match node.stage {
            // The retry of a crash loop is still running.
            StageName::BootstrapRunning | StageName::SwactorJoined => Self::Starting,
            StageName::HandedOff | StageName::Dormant => Self::NotReady,
            StageName::New
            | StageName::LeaseRequested
            | StageName::LeaseCreated
            | StageName::EndpointKnown
            | StageName::Failed
            | StageName::Destroyed => Self::Failed,
        }
    }

    /// True for a held node that is not retried at its `due` time, but gives up its machine then.
    pub fn keeps_machine(node: &NodeView) -> bool {
        node.stage == StageName::Failed
            && node.lease.is_some()
            && node.due.is_some()
            && node.blocked_by == Some(HoldCode::CrashLoop)
    }

    fn with_a_driver(node: &NodeView) -> Self {
        if node.is_unreachable() {
            return Self::Unreachable;
        }
        match node.hold {
            Some(HoldCode::CrashLoop) if is_blocked(node) || Self::keeps_machine(node) => {
                return Self::Held;
            }
            Some(HoldCode::CrashLoop) if !node.ready && !node.completed => return Self::Backoff,
            Some(HoldCode::CrashLoop) | None => {}
            Some(_) => return Self::Held,
        }
        if node.completed {
            return Self::Completed;
        }
        if node.deleting || is_stopping(node) {
            return Self::Terminating;
        }
        match node.stage {
            StageName::HandedOff | StageName::Dormant if node.ready => Self::Running,
            StageName::HandedOff | StageName::Dormant => Self::NotReady,
            StageName::BootstrapRunning | StageName::SwactorJoined => Self::Starting,
            StageName::Failed | StageName::Destroyed if is_blocked(node) => Self::Held,
            StageName::Failed => Self::Backoff,
            StageName::Destroyed if node.failures > 0 => Self::Backoff,
            // The last run of a scheduled job has failed, and nothing is retried.
            StageName::Destroyed
                if node.last_error.is_some() && node.due.is_none() && !node.off =>
            {
                Self::Failed
            }
            StageName::New
            | StageName::LeaseRequested
            | StageName::LeaseCreated
            | StageName::EndpointKnown
            | StageName::Destroyed => Self::without_workload(node),
        }
    }

    fn without_workload(node: &NodeView) -> Self {
        match node.pending {
            _ if node.off => Self::Stopped,
            Some(
                ActionKind::Command(CommandKind::StartBootstrap)
                | ActionKind::Hook(HookPoint::PreStart),
            ) => Self::Starting,
            // A provider call failed and is retried at `due`.
            None if node.last_error.is_some() && node.due.is_some() => Self::Backoff,
            Some(_) | None => Self::Pending,
        }
    }

    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Pending => "Pending",
            Self::Starting => "Starting",
            Self::Running => "Running",
            Self::NotReady => "NotReady",
            Self::Completed => "Completed",
            Self::Stopped => "Stopped",
            Self::Backoff => "Backoff",
            Self::Failed => "Failed",
            Self::Held => "Held",
            Self::Terminating => "Terminating",
            Self::Unreachable => "Unreachable",
        }
    }
}

impl fmt::Display for NodeStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

/// The text of an event for people. A change of stage says what happened to the node.
pub fn event_text(event: &EventView) -> String {
    use StageName as S;
    let Some((attempt, from, to)) = driver_protocol::legacy::stage_change(event) else {
        return event.text.clone();
    };
    let what = match (from, to) {
        (None, S::New) => "added",
        (Some(S::Destroyed), S::New) => "new attempt",
        (Some(S::LeaseRequested), S::New) => "not created",
        (_, S::New) => "cleaned up",
        (_, S::LeaseRequested) => "creating",
        (None | Some(S::New | S::LeaseRequested), S::LeaseCreated | S::EndpointKnown) => "created",
        (Some(S::LeaseCreated), S::EndpointKnown) => "got an address",
        (_, S::LeaseCreated | S::EndpointKnown) => "stopped",
        (_, S::BootstrapRunning) => "starting",
        (_, S::SwactorJoined) => "started",
        (_, S::HandedOff) => "running",
        (Some(S::HandedOff), S::Dormant) => "stable",
        (_, S::Dormant) => "finished",
        (_, S::Failed) => "failed",
        (_, S::Destroyed) => "attempt ended",
    };
    format!("{attempt}{what}")
}

/// True if the node waits on its own or its group's hold, and no retry is scheduled.
const fn is_blocked(node: &NodeView) -> bool {
    node.due.is_none() && node.blocked_by.is_some()
}

const fn is_stopping(node: &NodeView) -> bool {
    matches!(
        node.pending,
        Some(
            ActionKind::Command(CommandKind::CancelBootstrap)
                | ActionKind::Hook(HookPoint::PreStop | HookPoint::PostStop)
        )
    )
}

#[cfg(test)]
mod tests {
    use reconciler_core::{reconcile::Rule, redact::Redacted};
    use serde_json::{Value, json};

    use super::*;

    /// Builds a node from the fields that every driver sends, overridden by `fields`.
    fn node(stage: &str, fields: &Value) -> NodeView {
        let mut node = json!({
            "slot": "web-0", "stage": stage, "reached": stage, "ready": false, "deleting": false,
            "attempt": 1, "since": 0, "failures": 0, "reason": "", "ribbon": "",
        });
        node.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
        serde_json::from_value(node).unwrap()
    }

    #[test]
    fn status_follows_stage_holds_and_pending_step() {
        let looping = HoldCode::CrashLoop;
        let held = Rule::Held(looping, Redacted::new("exit code 1")).to_string();
        let group_held = Rule::GroupHeld(HoldCode::MassUnhealthy).to_string();
        let held_by_0_1 = "held, restart.crash-loop: exit code 1";
        let start = ActionKind::Command(CommandKind::StartBootstrap);
        let stop = ActionKind::Command(CommandKind::CancelBootstrap);
        let cases = [
            ("new", json!({}), "Pending"),
            ("endpoint-known", json!({}), "Pending"),
            ("destroyed", json!({}), "Pending"),
            ("endpoint-known", json!({"pending": start}), "Starting"),
            ("bootstrap-running", json!({"failures": 1}), "Starting"),
            ("swactor-joined", json!({}), "Starting"),
            ("handed-off", json!({"ready": true}), "Running"),
            ("dormant", json!({"ready": true}), "Running"),
            ("dormant", json!({"ready": true, "off": true}), "Running"),
            ("dormant", json!({"ready": true, "hold": looping}), "Running"),
            ("dormant", json!({}), "NotReady"),
            ("dormant", json!({"ready": true, "completed": true}), "Completed"),
            ("endpoint-known", json!({"off": true}), "Stopped"),
            ("failed", json!({"failures": 1}), "Backoff"),
            ("failed", json!({"failures": 1, "wait": null, "unsupervised": true}), "Failed"),
            (
                "swactor-joined",
                json!({"hold": looping, "wait": null, "unsupervised": true}),
                "Starting",
            ),
            ("dormant", json!({"completed": true}), "Completed"),
            ("destroyed", json!({"failures": 2, "due": 9}), "Backoff"),
            ("new", json!({"last_error": "timeout", "due": 9}), "Backoff"),
            ("failed", json!({"hold": looping, "reason": held, "due": 9}), "Backoff"),
            ("bootstrap-running", json!({"hold": looping}), "Backoff"),
            ("failed", json!({"hold": looping, "reason": held}), "Held"),
            ("failed", json!({"hold": looping, "reason": held_by_0_1}), "Held"),
            ("failed", json!({"reason": group_held}), "Held"),
            ("failed", json!({"hold": looping, "wait": null, "blocked_by": looping}), "Held"),
            ("failed", json!({"wait": null, "reason": group_held}), "Backoff"),
            ("dormant", json!({"wait": "host"}), "Unreachable"),
            ("new", json!({"hold": "effect.refused"}), "Held"),
            ("dormant", json!({"hold": "cleanup.refused", "deleting": true}), "Held"),
            ("dormant", json!({"deleting": true}), "Terminating"),
            ("dormant", json!({"ready": true, "pending": stop}), "Terminating"),
        ];
        for (stage, fields, expected) in cases {
            let status = NodeStatus::of(&node(stage, &fields));
            assert_eq!(status.to_string(), expected, "{stage} {fields}");
        }
    }
}
