//! A one-word summary of a node's state, like the STATUS column of `kubectl get pods`.

use std::fmt;

use driver_protocol::{EventView, NodeView, stage_text};
use reconciler_core::{
    desired::HookPoint,
    effect::{ActionKind, CommandKind, ExitStatus},
    hold::HoldCode,
    observed::StageName,
    time::Timestamp,
};

use crate::quotes::brief;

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

/// The text of an event for people. The event itself names stages as JSON does.
pub fn event_text(event: &EventView) -> String {
    match driver_protocol::legacy::stage_change(event) {
        Some((attempt, from, to)) => format!("{attempt}{}", stage_text(from, to)),
        None => event.text.clone(),
    }
}

/// The cause of a node's failure and what happens next, as in `exit 3; retry in 34s`.
///
/// Returns `None` for a node that is not failing. `left` formats the time until a timestamp.
pub fn failure(node: &NodeView, left: impl Fn(Timestamp) -> String) -> Option<String> {
    let status = NodeStatus::of(node);
    let has_given_up = status == NodeStatus::Held && node.hold == Some(HoldCode::CrashLoop);
    if !has_given_up && !matches!(status, NodeStatus::Backoff | NodeStatus::Failed) {
        return None;
    }

    let cause = match node.exit {
        Some(ExitStatus::Code(0)) => "exited, but should keep running".to_owned(),
        Some(ExitStatus::Code(code)) => format!("exit {code}"),
        Some(ExitStatus::Signal(signal)) => format!("signal {signal}"),
        Some(ExitStatus::Unknown) | None => brief(node.last_error.as_ref()?),
    };

    let next = if has_given_up {
        let noun = if node.failures == 1 { "failure" } else { "failures" };
        format!("held after {} {noun}", node.failures)
    } else if let Some(at) = next_retry(node) {
        if node.unsupervised {
            "no driver to retry it".to_owned()
        } else {
            format!("retry in {}", left(at))
        }
    } else {
        node.bare_reason().to_owned()
    };

    Some(format!("{cause}; {next}"))
}

/// The time of a failing node's next try. Its `due` can also be the deadline of a step, the end of a
/// wait, or a timer of the retry that is running.
pub fn next_retry(node: &NodeView) -> Option<Timestamp> {
    let is_running = (StageName::BootstrapRunning..=StageName::Dormant).contains(&node.stage);
    let is_busy = is_running || node.pending.is_some() || node.wait.is_some();
    if is_busy || NodeStatus::keeps_machine(node) { None } else { node.due }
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
    fn a_failing_node_gives_its_cause_first() {
        let looping = HoldCode::CrashLoop;
        let destroy = ActionKind::Command(CommandKind::DestroyLease);
        let cases = [
            ("destroyed", json!({"due": 34}), "exit 3; retry in 34"),
            ("destroyed", json!({"due": 9, "exit": {"signal": 9}}), "signal 9; retry in 9"),
            (
                "destroyed",
                json!({"due": 9, "exit": {"code": 0}}),
                "exited, but should keep running; retry in 9",
            ),
            ("new", json!({"due": 9, "exit": null, "last_error": "quota"}), "quota; retry in 9"),
            ("destroyed", json!({"due": 9, "unsupervised": true}), "exit 3; no driver to retry it"),
            (
                "destroyed",
                json!({"hold": looping, "blocked_by": looping}),
                "exit 3; held after 2 failures",
            ),
            // These timers are no retries.
            ("failed", json!({"due": 300, "pending": destroy}), "exit 3; the reason"),
            ("bootstrap-running", json!({"due": 1, "hold": looping}), "exit 3; the reason"),
        ];
        let left = |at: Timestamp| at.as_millis().to_string();

        for (stage, fields, expected) in cases {
            let mut all =
                json!({"wait": null, "failures": 2, "exit": {"code": 3}, "reason": "the reason"});
            all.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
            assert_eq!(failure(&node(stage, &all), left).as_deref(), Some(expected), "{fields}");
        }

        let recovered = json!({"ready": true, "hold": looping, "last_error": "quota"});
        assert_eq!(failure(&node("handed-off", &recovered), left), None);
    }

    #[test]
    fn events_have_one_word_for_each_stage() {
        let shown = |text: &str| {
            let event = json!({
                "seq": 1, "at": 0, "pass": 1, "subject": "web-0", "kind": "stage", "text": text,
                "count": 1,
            });
            event_text(&serde_json::from_value(event).unwrap())
        };

        let steps = StageName::ALL.windows(2);
        let words: Vec<_> = steps
            .map(|step| shown(&format!("{} -> {}", step[0].as_str(), step[1].as_str())))
            .collect();
        let track = "leasing leased located starting joined running stable failed destroyed";
        assert_eq!(words.join(" "), track);
        assert_eq!(shown("attempt 2: created in stage new"), "attempt 2: new");
        assert_eq!(shown("dormant -> endpoint-known"), "located (stopped)");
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
