//! Declares probes: periodic checks that a workload has started, is alive, and is ready.
//!
//! Probes are part of the policy. Changing one replaces no node, and applies from the next check.

use alloc::{string::String, sync::Arc, vec::Vec};

use serde::{Deserialize, Serialize};

use crate::{canonical::Canon, limits, time::Millis};

/// [`Probe`] cannot gain a field, so a delay that is of no use to a file marks the default probe.
const SERVED_PORT_MARK: Millis = Millis::new(1);

/// The purpose of a probe. Kinds are ordered as a starting node waits for them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ProbeKind {
    /// Checks that the workload has started. Other probes wait for it, and a failure ends the
    /// attempt.
    Startup,
    /// Checks that the workload is alive. A failure replaces the node, within the liveness budget.
    Liveness,
    /// Checks that the workload can serve. A failure makes the node unready, but never stops it.
    Readiness,
}

impl ProbeKind {
    /// Every kind, in order.
    pub const ALL: [Self; 3] = [Self::Startup, Self::Liveness, Self::Readiness];

    /// The name in the config file, in messages and in fixtures.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Startup => "startup",
            Self::Liveness => "liveness",
            Self::Readiness => "readiness",
        }
    }
}

/// The check that a probe performs.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub enum ProbeCheck {
    /// Runs a command on the node, without a shell. Status 0 passes.
    Exec {
        /// Program and arguments.
        argv: Vec<String>,
    },
    /// Sends an HTTP request to a port of the node. By default, a status of 200 to 299 passes.
    Http {
        /// The name of the port.
        port: String,
        /// The request path, with its leading slash.
        path: String,
    },
    /// Connects to a port of the node. An established connection passes.
    Tcp {
        /// The name of the port.
        port: String,
    },
}

/// One declared probe.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Probe {
    /// The check to perform.
    pub check: ProbeCheck,
    /// The delay before the first check, counted from the start or from when the startup probe
    /// passed.
    pub initial_delay: Millis,
    /// The time between checks.
    pub interval: Millis,
    /// The time after which a check counts as failed.
    pub timeout: Millis,
    /// The number of consecutive successes that make the probe pass.
    pub successes: u32,
    /// The number of consecutive failures that make the probe fail.
    pub failures: u32,
}

impl Probe {
    /// Creates a probe with the default timing and thresholds.
    pub const fn new(check: ProbeCheck) -> Self {
        Self {
            check,
            initial_delay: Millis::ZERO,
            interval: limits::PROBE_INTERVAL,
            timeout: limits::PROBE_TIMEOUT,
            successes: limits::PROBE_SUCCESSES,
            failures: limits::PROBE_FAILURES,
        }
    }

    /// The readiness probe of a group behind a service that declares none. A node with a health check
    /// follows that instead.
    #[doc(hidden)]
    pub const fn of_served_port(port: String) -> Self {
        let mut probe = Self::new(ProbeCheck::Tcp { port });
        probe.initial_delay = SERVED_PORT_MARK;
        probe
    }

    /// True for [`Self::of_served_port`].
    #[doc(hidden)]
    pub fn is_of_served_port(&self) -> bool {
        matches!(self.check, ProbeCheck::Tcp { .. }) && self.initial_delay == SERVED_PORT_MARK
    }

    /// True for a probe that is a default, and not in the file.
    #[doc(hidden)]
    pub fn is_implied(&self) -> bool {
        self.is_engine_health() || self.is_of_served_port()
    }

    fn canon(&self) -> Canon {
        let check = match &self.check {
            ProbeCheck::Exec { argv } => {
                let argv = Canon::list(argv.iter().map(|arg| Canon::text(arg)));
                Canon::object([("exec", argv)])
            }
            ProbeCheck::Http { port, path } => {
                Canon::object([("http", Canon::text(path)), ("port", Canon::text(port))])
            }
            ProbeCheck::Tcp { port } => Canon::object([("tcp", Canon::text(port))]),
        };
        Canon::object([
            ("check", check),
            ("initial-delay-ms", Canon::num(self.initial_delay.get())),
            ("interval-ms", Canon::num(self.interval.get())),
            ("timeout-ms", Canon::num(self.timeout.get())),
            ("successes", Canon::num(self.successes.into())),
            ("failures", Canon::num(self.failures.into())),
        ])
    }
}

/// Limits how often a slot's node is replaced because its liveness probe failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LivenessBudget {
    /// The number of replacements allowed within the window.
    pub restarts: u32,
    /// The length of the sliding window.
    pub window: Millis,
}

impl Default for LivenessBudget {
    fn default() -> Self {
        Self { restarts: limits::LIVENESS_RESTARTS, window: limits::LIVENESS_WINDOW }
    }
}

/// The probes of a group, at most one per kind.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Probes {
    /// The startup probe.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub startup: Option<Arc<Probe>>,
    /// The liveness probe.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub liveness: Option<Arc<Probe>>,
    /// The readiness probe.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub readiness: Option<Arc<Probe>>,
    /// The limit on replacements caused by the liveness probe.
    pub budget: LivenessBudget,
}

impl Probes {
    /// The probe of `kind`, if one is declared.
    pub const fn of(&self, kind: ProbeKind) -> Option<&Arc<Probe>> {
        match kind {
            ProbeKind::Startup => self.startup.as_ref(),
            ProbeKind::Liveness => self.liveness.as_ref(),
            ProbeKind::Readiness => self.readiness.as_ref(),
        }
    }

    /// The declared probes, in the order of their kinds.
    pub fn declared(&self) -> impl Iterator<Item = (ProbeKind, &Arc<Probe>)> {
        ProbeKind::ALL.into_iter().filter_map(|kind| Some((kind, self.of(kind)?)))
    }

    /// Whether no probe is declared.
    pub const fn is_empty(&self) -> bool {
        self.startup.is_none() && self.liveness.is_none() && self.readiness.is_none()
    }

    /// The probes as a canonical value.
    pub(super) fn canon(&self) -> Canon {
        let budget = [
            ("liveness-restarts", Canon::num(self.budget.restarts.into())),
            ("liveness-window-ms", Canon::num(self.budget.window.get())),
        ];
        let probes = self.declared().map(|(kind, probe)| (kind.as_str(), probe.canon()));
        Canon::object(probes.chain(budget))
    }
}
