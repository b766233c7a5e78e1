//! Reads the state of a Pod's container, and the cause of its failure.

use reconciler_model::{effect::ExitStatus, observed::ProviderMetadata, redact::Redacted};

use crate::{
    api::objects::{Condition, ContainerStatus, Pod, StateDetail},
    config::options::Options,
    names,
};

/// The reasons for waiting that only a new attempt can end. A first failed pull is not among them.
const HOPELESS: [&str; 5] = [
    "ImagePullBackOff",
    "ErrImageNeverPull",
    "InvalidImageName",
    "CreateContainerConfigError",
    "CreateContainerError",
];

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Run {
    Waiting,
    Running,
    Ended { status: ExitStatus, cause: Option<String> },
}

impl Pod {
    pub(crate) fn is_node(&self) -> bool {
        self.metadata.labels.role == names::NODE
    }

    pub(crate) const fn is_deleted(&self) -> bool {
        self.metadata.deletion_timestamp.is_some()
    }

    /// True while something else, such as a queue, keeps the scheduler from this Pod.
    pub(crate) fn is_gated(&self) -> bool {
        !self.spec.scheduling_gates.is_empty()
    }

    /// True if the kubelet restarts and probes it, and a set replaces it once its node has joined.
    pub(crate) const fn heals(&self) -> bool {
        !self.metadata.annotations.healing.is_empty()
    }

    /// True if such a Pod does not run, through no fault of its program or its settings.
    pub(crate) fn is_between_machines(&self) -> bool {
        if !self.heals() {
            return false;
        }

        // The kubelet gives that reason if it lacks memory or disk, which the program may have used up.
        let is_moved = self.disruption().is_some() && self.status.reason != "Evicted";
        is_moved || self.run(names::NODE) == Run::Waiting
    }

    pub(crate) fn restarts(&self) -> u32 {
        self.container(names::NODE).map_or(0, |container| container.restart_count)
    }

    /// The metadata of the workload that this Pod is.
    pub(crate) fn handle(&self) -> ProviderMetadata {
        let handle = ProviderMetadata::new([("uid".to_owned(), self.metadata.uid.clone())].into());
        if !self.heals() {
            return handle;
        }
        handle.with_mark(ProviderMetadata::SELF_HEALING, true).with_host_restarts(self.restarts())
    }

    /// The reason why Kubernetes sends this Pod no traffic, if it does not.
    pub(crate) fn unready(&self) -> Option<String> {
        if let Some(why) = self.disruption().or_else(|| self.trouble()) {
            return Some(why);
        }
        if self.condition("Ready", "True").is_some() {
            return None;
        }

        let why = self.condition("Ready", "False").map_or("it is starting", |ready| &ready.message);
        Some(format!("Kubernetes does not count its Pod as ready: {why}"))
    }

    /// True if only a readiness gate keeps this Pod from being ready.
    pub(crate) fn awaits_readiness_gate(&self) -> bool {
        let unready = self.condition("Ready", "False");
        unready.is_some_and(|condition| condition.reason == "ReadinessGatesNotReady")
    }

    pub(crate) fn container(&self, name: &str) -> Option<&ContainerStatus> {
        let mut all =
            self.status.container_statuses.iter().chain(&self.status.ephemeral_container_statuses);
        all.find(|it| it.name == name)
    }

    pub(crate) fn run(&self, container: &str) -> Run {
        if let Some(ContainerStatus { state, last_state, .. }) = self.container(container) {
            // After a crash, a container waits for the kubelet's backoff.
            let last = state.waiting.as_ref().and(last_state.terminated.as_ref());
            if let Some(end) = state.terminated.as_ref().or(last) {
                return self.ended(end);
            }
        }
        if matches!(self.status.phase.as_str(), "Failed" | "Succeeded") {
            return Run::Ended { status: ExitStatus::Unknown, cause: self.disruption() };
        }

        let runs = self.container(container).is_some_and(|status| status.state.running.is_some());
        if runs { Run::Running } else { Run::Waiting }
    }

    /// The state of a cached Pod's workload. It has also ended if the kubelet has restarted it under
    /// this driver's watch, or if a set has made a Pod that cannot start.
    pub(crate) fn outcome(&self) -> Run {
        let last = self.container(names::NODE).and_then(|node| node.last_state.terminated.as_ref());
        match (self.run(names::NODE), last, self.blocked(names::NODE)) {
            (Run::Running, Some(end), _) if self.restarts() > self.earlier_restarts => {
                self.ended(end)
            }
            (Run::Waiting, _, Some((why, true))) => {
                Run::Ended { status: ExitStatus::Unknown, cause: Some(why) }
            }
            (run, ..) => run,
        }
    }

    fn ended(&self, end: &StateDetail) -> Run {
        let (disruption, reason) = (self.disruption(), end.reason.as_str());
        let status = match end.exit_code {
            // A job that handles SIGTERM has not done its work, and the kubelet makes up a code
            // for a container that it has lost.
            0 if disruption.is_some() => ExitStatus::Unknown,
            _ if reason == "ContainerStatusUnknown" => ExitStatus::Unknown,
            code @ 129..=192 => ExitStatus::Signal(code - 128),
            code => ExitStatus::Code(code),
        };
        let cause = match reason {
            "OOMKilled" => Some("it ran out of memory (OOMKilled)".to_owned()),
            "" | "Completed" | "Error" => disruption,
            _ => disruption.or_else(|| Some(format!("{reason}: {}", end.message))),
        };
        Run::Ended { status, cause }
    }

    /// The reason why the cluster or a person ends this Pod.
    pub(crate) fn disruption(&self) -> Option<String> {
        if !self.metadata.annotations.finished.is_empty() {
            return None;
        }

        let (reason, message) = match self.condition("DisruptionTarget", "True") {
            _ if !self.status.reason.is_empty() => (&self.status.reason, &self.status.message),
            Some(condition) => (&condition.reason, &condition.message),
            None => return self.is_deleted().then(|| "the pod was deleted".to_owned()),
        };
        let is_eviction = reason == "Evicted" || self.status.reason.is_empty();
        let verb = if is_eviction { "evicted" } else { "ended by its node" };
        Some(format!("the pod was {verb} ({reason}): {}", message.trim()))
    }

    /// The scheduler's reason for not placing this Pod.
    pub(crate) fn unschedulable(&self) -> Option<String> {
        // tidy: reads the messages of Kubernetes
        let condition = self.condition("PodScheduled", "False")?;
        if self.is_gated() {
            let gates: Vec<_> = self.spec.scheduling_gates.iter().map(|gate| &*gate.name).collect();
            return Some(format!("the pod waits behind the scheduling gate {}", gates.join(", ")));
        }
        // The condition outlasts the last gate by a moment.
        if condition.reason == "SchedulingGated" {
            return None;
        }
        let cause = condition.message.split(" preemption:").next().unwrap_or_default();
        let cause = cause.trim_end_matches([' ', ',', '.']);
        Some(format!("the pod cannot be scheduled ({}): {cause}", condition.reason))
    }

    /// The error that keeps a container from starting, and whether waiting is pointless.
    pub(crate) fn blocked(&self, container: &str) -> Option<(String, bool)> {
        // tidy: reads the messages of Kubernetes
        let waiting = self.container(container)?.state.waiting.as_ref()?;
        let reason = waiting.reason.as_str();
        let what = match reason {
            "" | "ContainerCreating" | "PodInitializing" => return None,
            _ if waiting.message.contains(crate::workload::room::KEY) => return None,
            "CrashLoopBackOff" => "the program keeps exiting",
            _ if reason.contains("Image") => "the image cannot be pulled",
            _ => "the container cannot be created",
        };
        Some((format!("{what} ({reason}): {}", waiting.message), HOPELESS.contains(&reason)))
    }

    /// A condition that the user should see while it lasts.
    pub(crate) fn trouble(&self) -> Option<String> {
        let container = self.container(names::NODE);
        // The control plane withdraws the Pod's readiness, and only the kubelet the container's.
        let is_silent = container.is_some_and(|it| it.ready)
            && self.condition("ContainersReady", "True").is_some()
            && self.condition("Ready", "False").is_some()
            && !self.awaits_readiness_gate();
        if is_silent {
            let node = &self.spec.node_name;
            return Some(format!(
                "node {node} does not report, so the pod may or may not be running"
            ));
        }
        self.unschedulable().or_else(|| Some(self.blocked(names::NODE)?.0))
    }

    /// True if `force_delete_after` has passed since the end of the Pod's grace period.
    pub(crate) fn may_be_forced(&self, options: &Options) -> bool {
        let due = || {
            let end: jiff::Timestamp = self.metadata.deletion_timestamp.as_ref()?.parse().ok()?;
            end.checked_add(options.force_delete_after?).ok()
        };
        due().is_some_and(|due| due <= jiff::Timestamp::now())
    }

    fn condition(&self, name: &str, status: &str) -> Option<&Condition> {
        self.status.conditions.iter().find(|it| it.r#type == name && it.status == status)
    }
}

/// The last lines of output, after the cause of the exit.
pub(crate) fn with_cause(cause: Option<&str>, output: &Redacted) -> Redacted {
    match cause {
        Some(cause) => Redacted::new(format!("[{cause}] {output}").trim_end()),
        None => output.clone(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn pod(status: &Value) -> Pod {
        serde_json::from_value(json!({"spec": {"nodeName": "n1"}, "status": status})).unwrap()
    }

    fn in_state(state: &Value) -> Pod {
        pod(&json!({"containerStatuses": [{"name": "node", "state": state}]}))
    }

    fn terminated(code: i32, reason: &str) -> Pod {
        in_state(&json!({"terminated": {"exitCode": code, "reason": reason, "message": "why"}}))
    }

    fn ended(status: ExitStatus, cause: Option<&str>) -> Run {
        Run::Ended { status, cause: cause.map(str::to_owned) }
    }

    #[test]
    fn the_state_of_the_container_gives_the_exit_status_and_its_cause() {
        let out_of_memory = Some("it ran out of memory (OOMKilled)");
        for (pod, expected) in [
            (pod(&json!({"phase": "Pending"})), Run::Waiting),
            (in_state(&json!({"running": {}})), Run::Running),
            (terminated(0, "Completed"), ended(ExitStatus::Code(0), None)),
            (terminated(3, "Error"), ended(ExitStatus::Code(3), None)),
            (terminated(128, "StartError"), ended(ExitStatus::Code(128), Some("StartError: why"))),
            (terminated(137, "OOMKilled"), ended(ExitStatus::Signal(9), out_of_memory)),
            (
                terminated(137, "ContainerStatusUnknown"),
                ended(ExitStatus::Unknown, Some("ContainerStatusUnknown: why")),
            ),
            (pod(&json!({"phase": "Failed"})), ended(ExitStatus::Unknown, None)),
        ] {
            assert_eq!(pod.run("node"), expected);
        }
    }

    #[test]
    fn a_clean_exit_of_a_disrupted_pod_is_not_a_success() {
        let mut pod = terminated(0, "Completed");
        pod.metadata.deletion_timestamp = Some("2020-01-01T00:00:00Z".to_owned());
        assert_eq!(pod.run("node"), ended(ExitStatus::Unknown, Some("the pod was deleted")));

        let drained = json!([{"type": "DisruptionTarget", "status": "True", "reason": "Drain", "message": "bye"}]);
        pod.status.conditions = serde_json::from_value(drained).unwrap();
        assert_eq!(
            pod.run("node"),
            ended(ExitStatus::Unknown, Some("the pod was evicted (Drain): bye"))
        );

        (pod.status.reason, pod.status.message) = ("Shutdown".to_owned(), "off ".to_owned());
        assert_eq!(pod.disruption().unwrap(), "the pod was ended by its node (Shutdown): off");
    }

    #[test]
    fn only_some_reasons_for_waiting_are_hopeless() {
        let blocked = |reason| {
            in_state(&json!({"waiting": {"reason": reason, "message": "why"}})).blocked("node")
        };
        assert_eq!(blocked("ContainerCreating"), None);
        for (reason, what, is_hopeless) in [
            ("ErrImagePull", "the image cannot be pulled", false),
            ("ImagePullBackOff", "the image cannot be pulled", true),
            ("CreateContainerConfigError", "the container cannot be created", true),
        ] {
            assert_eq!(blocked(reason), Some((format!("{what} ({reason}): why"), is_hopeless)));
        }
    }

    #[test]
    fn an_unschedulable_pod_and_a_silent_node_are_troubles() {
        let message = "0/1 nodes are available: 1 Insufficient cpu. preemption: no victims";
        let condition = json!({"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": message});
        assert_eq!(
            pod(&json!({"conditions": [condition]})).trouble().unwrap(),
            "the pod cannot be scheduled (Unschedulable): 0/1 nodes are available: 1 Insufficient cpu"
        );

        let unready = |reason: &str| {
            let conditions = json!([
                {"type": "ContainersReady", "status": "True"},
                {"type": "Ready", "status": "False", "reason": reason},
            ]);
            let containers = json!([{"name": "node", "ready": true}]);
            pod(&json!({"conditions": conditions, "containerStatuses": containers})).trouble()
        };
        assert!(unready("").unwrap().starts_with("node n1 does not report"));
        assert_eq!(unready("ReadinessGatesNotReady"), None);
    }

    #[test]
    fn a_deletion_is_forced_only_with_the_option_and_after_its_delay() {
        let read = |given| crate::config::options::read(&executor_testing::options(&given)).0;
        let (patient, forcing) =
            (read(json!({})), read(json!({"force_delete_after": "3600000ms"})));
        let mut pod = Pod::default();
        assert!(!pod.may_be_forced(&forcing));
        pod.metadata.deletion_timestamp = Some(jiff::Timestamp::now().to_string());
        assert!(!pod.may_be_forced(&forcing));
        pod.metadata.deletion_timestamp = Some("2020-01-01T00:00:00Z".to_owned());
        assert!(pod.may_be_forced(&forcing) && !pod.may_be_forced(&patient));
    }
}
