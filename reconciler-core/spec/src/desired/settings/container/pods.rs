//! Decides which groups Kubernetes can heal without a driver, and which of their edits replace Pods.

use alloc::{
    borrow::ToOwned as _,
    format,
    string::{String, ToString as _},
    sync::Arc,
    vec::Vec,
};

use crate::{
    desired::{
        ClusterShape, GroupKind, JoinMode, NodeSpec, Probe, ProbeCheck, ProbeKind, ProbeOptions,
        RestartPolicy, RunNodeGroupSpec,
    },
    id::GroupId,
};

const KUBERNETES: &str = "kubernetes";
const BUDGET: &str = "disruption_budget";

/// A setting that would lose its meaning if Kubernetes restarted the node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NeedsDriver {
    /// `restart.when`, `restart.attempts` or a deadline of the Pod.
    Restart,
    /// A hook or a `verify` command.
    Hooks,
    /// A host name of its own.
    HostName,
    /// `join.mode = "agent"`.
    Agent,
    /// `together`.
    Together,
    /// A readiness probe that a kubelet cannot run.
    Readiness,
}

impl core::fmt::Display for NeedsDriver {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.write_str(match self {
            Self::Restart => "always restarts a container, whatever its limits say",
            Self::Hooks => "runs no hooks and no `verify` commands",
            Self::HostName => "sets the host name itself",
            Self::Agent => "cannot make an agent join",
            Self::Together => "cannot restart nodes `together`",
            Self::Readiness => "cannot run this readiness probe",
        })
    }
}

/// A kubelet gets the liveness probe only if a failure of it may restart the node.
fn restarts_on_liveness(group: &RunNodeGroupSpec) -> bool {
    let probes = &group.policy.probes;
    probes.liveness.is_some() && probes.budget.restarts > 0
}

impl ClusterShape {
    /// True if `group` may have nodes on a cluster, whether the file or a migration has put it there.
    #[doc(hidden)]
    pub fn is_on_cluster(&self, group: &GroupId) -> bool {
        let Some(RunNodeGroupSpec { spec, .. }) = self.group(group).map(Arc::as_ref) else {
            return false;
        };

        let providers = self.placement().providers_of(group, spec);
        providers.iter().any(|name| self.origin().clusters.contains(name))
    }

    /// The shape of a file, with a new revision for each group whose Pods in `live` would otherwise be
    /// probed, restarted or evicted by outdated terms.
    ///
    /// A Pod's probes and grace period cannot change. As an update, a wrong probe is also rolled back while
    /// old Pods serve, so the same goes for the probes of bare Pods.
    #[must_use]
    pub(in crate::desired) fn with_pod_settings_deployed(self, live: &Self) -> Self {
        let mut edited = Vec::new();
        for old in live.groups().filter(|old| self.is_on_cluster(&old.group)) {
            let Some(new) = self.group(&old.group) else { continue };
            if new.revision != old.revision || old.policy.kind == GroupKind::Job {
                continue;
            }

            let has_same_probes = ProbeKind::ALL
                .into_iter()
                .all(|kind| self.declared_probe(new, kind) == live.declared_probe(old, kind));
            let changes_form = live.needs_driver(old).is_some() != self.needs_driver(new).is_some();
            // Pods that began before the default for data keep their grace period.
            let gets_default = new.spec.declares_data()
                && old.policy.stop_grace == crate::limits::STOP_GRACE_DEFAULT
                && new.policy.stop_grace == new.policy.stop_grace_with_data();
            let needs_more_grace = new.policy.stop_grace > old.policy.stop_grace && !gets_default;
            let has_same_restarts = restarts_on_liveness(new) == restarts_on_liveness(old);
            if !has_same_probes || changes_form || needs_more_grace || !has_same_restarts {
                edited.push(&old.group);
            }
        }

        if edited.is_empty() { self } else { self.redeployed_after(live, edited) }
    }

    /// The probe of `kind` with its options, unless it is only a default.
    fn declared_probe<'a>(
        &'a self,
        group: &'a RunNodeGroupSpec,
        kind: ProbeKind,
    ) -> Option<(&'a Arc<Probe>, Option<&'a Arc<ProbeOptions>>)> {
        let probe = group.policy.probes.of(kind).filter(|probe| !probe.is_implied())?;
        Some((probe, self.probe_options(&group.group, group.revision, kind)))
    }

    /// The reason why the nodes of `group` must stay bare Pods, if any.
    #[doc(hidden)]
    pub fn needs_driver(&self, group: &RunNodeGroupSpec) -> Option<NeedsDriver> {
        let RunNodeGroupSpec { spec, policy, .. } = group;
        let container = spec.container();
        let pod = spec.provider_settings(KUBERNETES).find(|(key, _)| *key == "spec");
        let sets =
            |field: &str| pod.is_some_and(|(_, json)| json.contains(&format!("\"{field}\":")));

        let has_limit = policy.restart.attempts != RestartPolicy::default().attempts
            || self.settings(&group.group).is_some_and(|settings| settings.limit_attempts);
        if spec.may_complete(policy) || has_limit || sets("activeDeadlineSeconds") {
            return Some(NeedsDriver::Restart);
        }
        if !policy.hooks.is_empty() || !spec.boot.verify.is_empty() {
            return Some(NeedsDriver::Hooks);
        }
        if container.hostname.is_some() || sets("hostname") || sets("subdomain") {
            return Some(NeedsDriver::HostName);
        }
        if spec.join == JoinMode::Agent {
            return Some(NeedsDriver::Agent);
        }
        if spec.is_together() {
            return Some(NeedsDriver::Together);
        }

        // A container has one readiness probe, and a health check becomes that.
        let is_declared = !policy.probes.readiness.as_ref()?.is_implied();
        let is_checked =
            container.healthcheck.is_some_and(|check| !check.test.is_empty() && !check.is_off());
        if is_declared && (is_checked || !self.kubelet_can_run(group, ProbeKind::Readiness)) {
            return Some(NeedsDriver::Readiness);
        }
        None
    }

    /// False if the probe of `kind` needs something that only a driver has.
    #[doc(hidden)]
    pub fn kubelet_can_run(&self, group: &RunNodeGroupSpec, kind: ProbeKind) -> bool {
        let needs_value = |text: &String| {
            ["{secret:", "{service:", "{nodes:"].iter().any(|start| text.contains(start))
        };

        let Some(probe) = group.policy.probes.of(kind) else { return true };
        if let ProbeCheck::Exec { argv } = &probe.check {
            return !argv.iter().any(needs_value);
        }
        let Some(options) = self.probe_options(&group.group, group.revision, kind) else {
            return true;
        };

        // A kubelet calls the Pod's address, and accepts the statuses from 200 to 399.
        let is_address =
            |host: &String| host == "localhost" || host.parse::<core::net::IpAddr>().is_ok();
        !options.host.as_ref().is_some_and(is_address)
            && !options.headers.values().any(needs_value)
            && options.statuses.iter().all(|(first, last)| *first >= 200 && *last < 400)
    }

    /// The number of the group's Pods that a drain may take at once, or `None` for any number.
    #[doc(hidden)]
    pub fn disruption_budget(&self, group: &RunNodeGroupSpec) -> Option<u32> {
        let edited = self.settings(&group.group).and_then(|settings| settings.edited_budget);
        edited.or_else(|| budget_in(&group.spec)).filter(|budget| *budget > 0)
    }

    /// The shape of a file, in which another disruption budget than in `live` makes no new revision.
    ///
    /// Released revisions include the budget. So a spec keeps the one that it has in `live`, and the
    /// file's goes to the group's settings.
    #[must_use]
    pub(in crate::desired) fn with_budgets_of(mut self, live: &Self) -> Self {
        for old in live.groups() {
            let Some(new) = self.group(&old.group) else { continue };
            let kept = budget_in(&old.spec);
            let wanted = budget_in(&new.spec);
            if kept == wanted {
                continue;
            }

            let mut settings = self.settings(&old.group).cloned().unwrap_or_default();
            settings.edited_budget = Some(wanted.unwrap_or(0));
            self = self.with_settings(&old.group, settings).with_each([&old.group], |group| {
                group.spec = Arc::new(with_budget(&group.spec, kept));
                group.revision = group.spec.revision();
            });
        }
        self
    }
}

fn budget_in(spec: &NodeSpec) -> Option<u32> {
    spec.provider_settings(KUBERNETES).find(|(key, _)| *key == BUDGET)?.1.parse().ok()
}

fn with_budget(spec: &NodeSpec, budget: Option<u32>) -> NodeSpec {
    let others = spec.provider_settings(KUBERNETES).filter(|(key, _)| *key != BUDGET);
    let mut table: Vec<_> = others.map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
    table.extend(budget.map(|budget| (BUDGET.to_owned(), budget.to_string())));
    spec.clone().with_provider_settings(KUBERNETES, table)
}
