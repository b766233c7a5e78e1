//! How the nodes of a group are managed. Changing a policy never replaces a node.

use alloc::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{Gates, Hooks, Probes, UpdatePolicy};
use crate::{canonical::Canon, limits, time::Millis};

/// The time limits of effects and stages.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timeouts {
    /// Creating a lease.
    pub create: Millis,
    /// Waiting for an endpoint, counted from the creation of the lease.
    pub endpoint: Millis,
    /// The whole bootstrap, verify commands included.
    pub bootstrap: Millis,
    /// Cancelling a bootstrap or workload; longer than the stop grace.
    pub cancel: Millis,
    /// Destroying a lease.
    pub destroy: Millis,
}

impl Default for Timeouts {
    fn default() -> Self {
        Self {
            create: limits::EFFECT_TIMEOUT,
            endpoint: limits::ENDPOINT_TIMEOUT,
            bootstrap: limits::BOOTSTRAP_TIMEOUT,
            cancel: limits::EFFECT_TIMEOUT,
            destroy: limits::EFFECT_TIMEOUT,
        }
    }
}

/// How failed nodes are restarted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestartPolicy {
    /// The number of consecutive failures, without reaching `Dormant`, that causes a crash-loop
    /// hold.
    pub attempts: u32,
    /// The first backoff delay.
    pub initial: Millis,
    /// The longest backoff delay.
    pub cap: Millis,
    /// The most that jitter may shorten a delay, in percent from 0 to 50.
    pub jitter_percent: u32,
}

impl Default for RestartPolicy {
    fn default() -> Self {
        Self {
            attempts: limits::RESTART_ATTEMPTS_DEFAULT,
            initial: limits::BACKOFF_INITIAL,
            cap: limits::BACKOFF_CAP,
            jitter_percent: limits::BACKOFF_JITTER_PERCENT,
        }
    }
}

/// Whether a group's workloads are expected to exit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum GroupKind {
    /// The workload should run indefinitely, so it is restarted if it exits.
    #[default]
    Service,
    /// The workload should exit. Status 0 completes its node.
    Job,
}

impl GroupKind {
    /// The name in the config file.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Service => "service",
            Self::Job => "job",
        }
    }
}

/// How a group's nodes are managed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Policy {
    /// How failed nodes are restarted.
    pub restart: RestartPolicy,
    /// The time limits of effects and stages.
    pub timeouts: Timeouts,
    /// How long a workload must run before it counts as joined (join mode `none`).
    pub settle: Millis,
    /// How long a node must be ready before its failure count is reset.
    pub stable: Millis,
    /// The time between the stop signal and SIGKILL.
    pub stop_grace: Millis,
    /// The most nodes that may go missing at once without proof.
    ///
    /// The default is a fifth of the group, and at least one.
    pub max_lost_per_pass: Option<u32>,
    /// Whether the workloads are expected to exit.
    #[serde(default)]
    pub kind: GroupKind,
    /// The dependencies that must be met before a node gets a lease or starts.
    #[serde(default)]
    pub after: Gates,
    /// How nodes are replaced when the revision changes.
    #[serde(default)]
    pub update: UpdatePolicy,
    /// Commands that run before and after starts and stops.
    #[serde(default, skip_serializing_if = "Hooks::is_empty")]
    pub hooks: Hooks,
    /// Health checks of the running workload.
    #[serde(default, skip_serializing_if = "Probes::is_empty")]
    pub probes: Probes,
}

impl Default for Policy {
    fn default() -> Self {
        Self {
            restart: RestartPolicy::default(),
            timeouts: Timeouts::default(),
            settle: limits::SETTLE_DEFAULT,
            stable: limits::STABLE_DEFAULT,
            stop_grace: limits::STOP_GRACE_DEFAULT,
            max_lost_per_pass: None,
            kind: GroupKind::default(),
            after: Gates::new(),
            update: UpdatePolicy::default(),
            hooks: Hooks::default(),
            probes: Probes::default(),
        }
    }
}

impl Policy {
    /// The default `stop_grace` of a node with data. It leaves half of the `cancel` timeout for the kill.
    #[doc(hidden)]
    pub fn stop_grace_with_data(&self) -> Millis {
        Millis::new(self.timeouts.cancel.get() / 2)
            .clamp(limits::STOP_GRACE_DEFAULT, limits::STOP_GRACE_WITH_DATA)
    }

    /// Raises `stop_grace` to `grace`, and the `cancel` timeout by as much as the stop then needs.
    #[doc(hidden)]
    pub fn lengthen_stop(&mut self, grace: Millis) {
        let needed = grace.get().saturating_add(limits::STOP_GRACE_DEFAULT.get());
        self.stop_grace = self.stop_grace.max(grace);
        self.timeouts.cancel = self.timeouts.cancel.max(Millis::new(needed));
    }

    /// The policy as a canonical value, which enters the plan hash.
    pub fn canon(&self) -> Canon {
        let (restart, timeouts) = (&self.restart, &self.timeouts);
        let lost_max = self.max_lost_per_pass.map_or(Canon::Null, |n| Canon::num(n.into()));
        let after = self.after.iter().map(|(on, c)| (on.as_str(), Canon::text(c.as_str())));
        let members = [
            ("restart-attempts", Canon::num(restart.attempts.into())),
            ("restart-initial-ms", Canon::num(restart.initial.get())),
            ("restart-cap-ms", Canon::num(restart.cap.get())),
            ("restart-jitter-percent", Canon::num(restart.jitter_percent.into())),
            ("timeout-create-ms", Canon::num(timeouts.create.get())),
            ("timeout-endpoint-ms", Canon::num(timeouts.endpoint.get())),
            ("timeout-bootstrap-ms", Canon::num(timeouts.bootstrap.get())),
            ("timeout-cancel-ms", Canon::num(timeouts.cancel.get())),
            ("timeout-destroy-ms", Canon::num(timeouts.destroy.get())),
            ("settle-ms", Canon::num(self.settle.get())),
            ("stable-ms", Canon::num(self.stable.get())),
            ("stop-grace-ms", Canon::num(self.stop_grace.get())),
            ("max-lost-per-pass", lost_max),
            ("kind", Canon::text(self.kind.as_str())),
            ("after", Canon::object(after)),
            ("update", self.update.canon()),
        ];
        // Omitted when empty, so that plans from before these existed keep their hash.
        let hooks = (!self.hooks.is_empty()).then(|| ("hooks", self.hooks.canon()));
        let probes = (!self.probes.is_empty()).then(|| ("probes", self.probes.canon()));
        Canon::object(members.into_iter().chain(hooks).chain(probes))
    }

    /// Returns the policy with the given probes and hooks, which belong to a particular revision.
    #[must_use]
    pub fn with_own(self: &Arc<Self>, probes: &Probes, hooks: &Hooks) -> Arc<Self> {
        if self.probes == *probes && self.hooks == *hooks {
            return Arc::clone(self);
        }
        Arc::new(Self { probes: probes.clone(), hooks: hooks.clone(), ..Self::clone(self) })
    }

    /// How many of `count` nodes may go missing at once before a listing is distrusted.
    pub fn lost_max(&self, count: u32) -> u32 {
        self.max_lost_per_pass.unwrap_or_else(|| share(count, limits::LOST_PERCENT_MAX).max(1))
    }

    /// How many of `count` nodes may appear broken, without proof, within [`limits::MASS_WINDOW`]
    /// before the group is held.
    pub fn mass_max(&self, count: u32) -> u32 {
        share(count, limits::MASS_PERCENT_MAX).max(self.lost_max(count))
    }
}

/// `percent` percent of `count`, rounded down.
fn share(count: u32, percent: u32) -> u32 {
    let share = u64::from(count).saturating_mul(percent.into()) / 100;
    u32::try_from(share).unwrap_or(u32::MAX)
}
