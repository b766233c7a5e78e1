//! Declares guardrails: actions that plans must not take, or that need extra confirmation.
//!
//! The `plan` module checks plans against them.

use alloc::{collections::BTreeSet, string::String};

use serde::{Deserialize, Serialize};

use crate::{canonical::Canon, id::GroupId};

/// An action on a slot that a guardrail can deny.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum GuardedAction {
    /// Create a node.
    Create,
    /// Replace a node with one of another revision.
    Replace,
    /// Destroy a node.
    Destroy,
    /// Stop a workload.
    Stop,
    /// Start a stopped workload.
    Start,
    /// Restart a workload.
    Restart,
}

impl GuardedAction {
    /// Every action.
    pub const ALL: [Self; 6] =
        [Self::Create, Self::Replace, Self::Destroy, Self::Stop, Self::Start, Self::Restart];

    /// Whether the action removes or interrupts a node that may be serving.
    pub const fn takes(self) -> bool {
        match self {
            Self::Replace | Self::Destroy | Self::Stop | Self::Restart => true,
            Self::Create | Self::Start => false,
        }
    }

    /// The name in the config file.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Create => "create",
            Self::Replace => "replace",
            Self::Destroy => "destroy",
            Self::Stop => "stop",
            Self::Start => "start",
            Self::Restart => "restart",
        }
    }
}

/// What an operator must type to confirm a plan. Later variants are stricter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Demand {
    /// The word `yes`.
    Yes,
    /// The name of the group or run.
    Name,
}

impl Demand {
    /// The name in the config file.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Yes => "yes",
            Self::Name => "name",
        }
    }

    /// Whether `typed` confirms a plan for `name`. Typing the name also counts as `yes`.
    pub fn is_met(self, name: &str, typed: Option<&str>) -> bool {
        typed.is_some_and(|typed| match self {
            Self::Yes => typed == Self::Yes.as_str() || typed == name,
            Self::Name => typed == name,
        })
    }
}

/// A restriction on the plans for a group or the whole run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Guardrail {
    /// The group that it applies to, or `None` for the whole run.
    pub group: Option<GroupId>,
    /// The actions that no plan may take.
    pub deny: BTreeSet<GuardedAction>,
    /// The confirmation required for a plan that removes or interrupts a node.
    pub confirm: Option<Demand>,
    /// The most nodes that one plan may destroy.
    pub max_destroy: Option<u32>,
    /// The reason from the config file, shown verbatim.
    pub reason: String,
}

impl Guardrail {
    /// Whether the guardrail applies to `group`.
    pub fn is_about(&self, group: &GroupId) -> bool {
        self.group.as_ref().is_none_or(|own| own == group)
    }

    /// The guardrail as it enters a plan hash.
    #[doc(hidden)]
    pub fn canon(&self) -> Canon {
        Canon::object([
            ("group", self.group.as_ref().map_or(Canon::Null, |it| Canon::text(it.as_str()))),
            ("deny", Canon::list(self.deny.iter().map(|action| Canon::text(action.as_str())))),
            ("confirm", self.confirm.map_or(Canon::Null, |it| Canon::text(it.as_str()))),
            ("max-destroy", self.max_destroy.map_or(Canon::Null, |it| Canon::num(it.into()))),
            ("reason", Canon::text(&self.reason)),
        ])
    }
}
