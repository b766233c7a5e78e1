//! Declares hooks: user commands that run on a node before or after its workload starts or stops.
//!
//! Hooks are part of the policy. Changing one replaces no node, and applies to the next start or
//! stop on the declared revision. A hook's effects cannot be rolled back.

use alloc::{string::String, vec::Vec};

use serde::{Deserialize, Serialize};

use crate::{canonical::Canon, limits, time::Millis};

/// When a hook runs. Points are ordered as they occur in a session.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HookPoint {
    /// On the lease, before the workload starts.
    PreStart,
    /// Once the workload runs, before it counts as joined.
    PostStart,
    /// While the workload still runs, before it gets its stop signal.
    PreStop,
    /// After the workload has stopped, while the lease still exists.
    PostStop,
}

impl HookPoint {
    /// All four, in the order of a session.
    pub const ALL: [Self; 4] = [Self::PreStart, Self::PostStart, Self::PreStop, Self::PostStop];

    /// The name in messages and requests. The config file spells it with an underscore.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::PreStart => "pre-start",
            Self::PostStart => "post-start",
            Self::PreStop => "pre-stop",
            Self::PostStop => "post-stop",
        }
    }

    /// Whether the hook belongs to a start, so that its failure fails the attempt.
    ///
    /// A stop continues even if its hook fails.
    pub const fn is_of_start(self) -> bool {
        matches!(self, Self::PreStart | Self::PostStart)
    }
}

/// One declared hook.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hook {
    /// Program and arguments; no shell is involved.
    pub argv: Vec<String>,
    /// The time after which the hook is killed and counts as failed.
    pub timeout: Millis,
}

impl Hook {
    /// The timeout of the effect: the hook's own, plus time for the provider to kill it and report.
    pub const fn effect_timeout(&self) -> Millis {
        Millis::new(self.timeout.get().saturating_add(limits::HOOK_REPORT.get()))
    }
}

/// The hooks of a group, at most one per point.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Hooks {
    /// Before each start.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pre_start: Option<Hook>,
    /// After each start.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub post_start: Option<Hook>,
    /// Before each stop.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pre_stop: Option<Hook>,
    /// After each stop.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub post_stop: Option<Hook>,
}

impl Hooks {
    /// The hook that runs at `point`, if one is declared.
    pub const fn at(&self, point: HookPoint) -> Option<&Hook> {
        match point {
            HookPoint::PreStart => self.pre_start.as_ref(),
            HookPoint::PostStart => self.post_start.as_ref(),
            HookPoint::PreStop => self.pre_stop.as_ref(),
            HookPoint::PostStop => self.post_stop.as_ref(),
        }
    }

    /// The declared hooks, in the order of a session.
    pub fn declared(&self) -> impl Iterator<Item = (HookPoint, &Hook)> {
        HookPoint::ALL.into_iter().filter_map(|point| Some((point, self.at(point)?)))
    }

    /// Whether no hook is declared.
    pub const fn is_empty(&self) -> bool {
        let Self { pre_start, post_start, pre_stop, post_stop } = self;
        pre_start.is_none() && post_start.is_none() && pre_stop.is_none() && post_stop.is_none()
    }

    /// The hooks as a canonical value.
    pub(super) fn canon(&self) -> Canon {
        Canon::object(self.declared().map(|(point, hook)| {
            let argv = Canon::list(hook.argv.iter().map(|arg| Canon::text(arg)));
            let timeout = Canon::num(hook.timeout.get());
            (point.as_str(), Canon::object([("argv", argv), ("timeout-ms", timeout)]))
        }))
    }
}
