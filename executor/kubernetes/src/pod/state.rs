//! Reads the state of a Pod's container, and the cause of its failure.

use reconciler_core::{effect::ExitStatus, observed::ProviderMetadata, redact::Redacted};

use crate::{
    api::objects::{Condition, ContainerStatus, Pod},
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

    /// The metadata of the workload that this Pod is.
    pub(crate) fn handle(&self) -> ProviderMetadata {
        ProviderMetadata::new([("uid".to_owned(), self.metadata.uid.clone())].into())
    }

    pub(crate) fn container(&self, name: &str) -> Option<&ContainerStatus> {
        let mut all =
            self.status.container_statuses.iter().chain(&self.status.ephemeral_container_statuses);
        all.find(|it| it.name == name)
    }

    pub(crate) fn run(&self, container: &str) -> Run {
        let state = self.container(container).map(|it| &it.state);
        if let Some(end) = state.and_then(|state| state.terminated.as_ref()) {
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
            return Run::Ended { status, cause };
        }
        if matches!(self.status.phase.as_str(), "Failed" | "Succeeded") {
            return Run::Ended { status: ExitStatus::Unknown, cause: self.disruption() };
        }
        if state.is_some_and(|state| state.running.is_some()) { Run::Running } else { Run::Waiting }
    }

    /// The reason why the cluster or a person ends this Pod.
    pub(crate) fn disruption(&self) -> Option<String> {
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
        let condition = self.condition("PodScheduled", "False")?;
        let cause = condition.message.split(" preemption:").next().unwrap_or_default();
        let cause = cause.trim_end_matches([' ', ',', '.']);
        Some(format!("the pod cannot be scheduled ({}): {cause}", condition.reason))
    }

    /// The error that keeps a container from starting, and whether waiting is pointless.
    pub(crate) fn blocked(&self, container: &str) -> Option<(String, bool)> {
        let waiting = self.container(container)?.state.waiting.as_ref()?;
        let reason = waiting.reason.as_str();
        let what = match reason {
            "" | "ContainerCreating" | "PodInitializing" => return None,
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
            && self
                .condition("Ready", "False")
                .is_some_and(|it| it.reason != "ReadinessGatesNotReady");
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
