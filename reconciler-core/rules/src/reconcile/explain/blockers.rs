//! Lists the things that block a slot, with the command that resolves each where there is one.

use alloc::{
    format,
    string::{String, ToString},
    vec,
    vec::Vec,
};
use core::fmt;

use super::{inputs::ExplainInputs, reason::Rule};
use crate::{
    hold::Hold,
    id::{LogicalNodeId, ProviderName},
    observed::GroupState,
    reconcile::{dependencies::Lack, wait::Wait},
};

/// The command that shows what can be done with an orphan.
pub(super) const LIST_ORPHANS: &str = "levelhead orphans list";

/// Something that must happen before a slot can progress.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Blocker {
    /// A description for display.
    pub what: String,
    /// The command that resolves it, if an operator has to act.
    pub way_out: Option<String>,
}

impl Blocker {
    const fn only(what: String) -> Self {
        Self { what, way_out: None }
    }
}

impl fmt::Display for Blocker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { what, way_out } = self;
        match way_out {
            Some(command) => write!(f, "{what}; {command}"),
            None => f.write_str(what),
        }
    }
}

impl Rule {
    /// True if the wait has no deadline. Unrelated timers, such as the stable interval, may still
    /// fire.
    pub const fn is_open_ended(&self) -> bool {
        matches!(
            self,
            Self::UpdatePaused
                | Self::Working
                | Self::GroupHeld(_)
                | Self::Gate(_)
                | Self::Retry { tries: 0, .. }
                | Self::Overshoot { .. }
                | Self::Occupied(..)
                | Self::AwaitTurn { .. }
                | Self::AwaitCandidate(_)
        )
    }

    /// The command that unblocks a slot under this rule, if there is one.
    pub(crate) fn way_out(&self, slot: &LogicalNodeId, wait: Option<&Wait>) -> Option<String> {
        if let Some(Wait::Inspection(unsettled)) = wait
            && unsettled.needs_person
        {
            return Some(format!("levelhead recovery resume {}", unsettled.operation));
        }
        match self {
            Self::GroupHeld(_) => Some(Hold::way_out(slot.group.as_str())),
            Self::Held(..) => Some(Hold::way_out(&slot.to_string())),
            Self::UpdatePaused => Some(format!("levelhead update {} --resume", slot.group)),
            Self::Off => Some(format!("levelhead start {slot}")),
            Self::Gate(lacks) => start_command(lacks),
            Self::Retry { .. } if matches!(wait, Some(Wait::Host(_))) => {
                Some("levelhead host list".into())
            }
            Self::Steady
            | Self::Step(_)
            | Self::Insert
            | Self::BeginDelete(_)
            | Self::MarkDestroyed
            | Self::Restart
            | Self::Settle
            | Self::Rest
            | Self::Expire
            | Self::TimeOut
            | Self::Retune
            | Self::Reap
            | Self::EffectPending(_)
            | Self::Ambiguous(_)
            | Self::Backoff { .. }
            | Self::Retry { .. }
            | Self::ProviderPaused
            | Self::Parallelism
            | Self::Overshoot { .. }
            | Self::Occupied(..)
            | Self::Dependents(_)
            | Self::Turn { .. }
            | Self::Working
            | Self::Completed
            | Self::AwaitEndpoint
            | Self::Settling
            | Self::Stabilising
            | Self::AwaitAgent
            | Self::AwaitProbe(..)
            | Self::GiveUp(_)
            | Self::AwaitTurn { .. }
            | Self::AwaitOthersGone { .. }
            | Self::AwaitCandidate(_)
            | Self::AwaitSecondGone(_)
            | Self::Candidate
            | Self::Observing
            | Self::Verifying
            | Self::Promote
            | Self::CameBack(_) => None,
        }
    }
}

/// The command that starts the dependencies that are stopped.
fn start_command(lacks: &[Lack]) -> Option<String> {
    let off: Vec<&str> =
        lacks.iter().filter(|lack| lack.off > 0).map(|lack| lack.group.as_str()).collect();
    (!off.is_empty()).then(|| format!("levelhead start {}", off.join(" ")))
}

impl ExplainInputs<'_> {
    fn rate_limit(&self) -> Vec<Blocker> {
        let provider = self.record.map(|record| &record.spec.provider);
        let limited = provider.map(|provider| format!("the rate limit of provider {provider}"));
        limited.into_iter().map(Blocker::only).collect()
    }

    /// The orphans and terminating nodes that use up the group's count.
    fn capacity_users(&self) -> Vec<Blocker> {
        let orphans = self.state.into_iter().flat_map(GroupState::orphans);
        let named = orphans.filter(|(_, owned)| !owned.site.spent).map(|(provider, owned)| {
            format!("the removal of orphan {} at provider {provider}", owned.description())
        });
        let deleting = self.state.map_or(0, GroupState::deleting);
        let terminating =
            (deleting > 0).then(|| format!("{deleting} terminating node(s) of the group"));
        let named = named.map(|what| Blocker { what, way_out: Some(LIST_ORPHANS.into()) });
        named.chain(terminating.map(Blocker::only)).collect()
    }

    /// The orphan that has the slot's name. An operator must adopt or destroy it.
    fn name_conflicts(&self, provider: &ProviderName) -> Vec<Blocker> {
        let orphan = self.state.zip(self.record).and_then(|(state, one)| state.squatter(one));
        let named = orphan.map(|owned| {
            format!("the adoption or removal of {} at provider {provider}", owned.description())
        });
        named.into_iter().map(|what| Blocker { what, way_out: Some(LIST_ORPHANS.into()) }).collect()
    }

    /// `awaited`, followed by its last failure if it is a resource.
    fn with_failure(&self, awaited: &str, wait: Option<&Wait>) -> String {
        let Some(Wait::Resource { id, .. }) = wait else { return awaited.into() };
        let failure = self.observed.resource(id).and_then(|record| record.failure.as_ref());
        failure.map_or_else(|| awaited.into(), |failure| format!("{awaited}: {}", failure.message))
    }

    /// The things that block the slot under `rule`.
    pub(crate) fn blockers(&self, rule: &Rule, wait: Option<&Wait>) -> Vec<Blocker> {
        let single = |what: String| vec![Blocker { what, way_out: rule.way_out(self.slot, wait) }];
        match rule {
            Rule::GroupHeld(code) => single(format!("{} on the group", code.as_str())),
            Rule::Held(code, _) => single(code.as_str().to_string()),
            Rule::Overshoot { .. } => self.capacity_users(),
            Rule::Occupied(provider, _) => self.name_conflicts(provider),
            Rule::ProviderPaused => self.rate_limit(),
            Rule::Parallelism => single("other steps to finish (parallelism limit reached)".into()),
            Rule::UpdatePaused => single(String::from("the update to be resumed")),
            Rule::EffectPending(command) | Rule::Ambiguous(command) => {
                single(format!("the outcome of {}", command.describe()))
            }
            Rule::Gate(lacks) => lacks
                .iter()
                .map(|lack| Blocker {
                    what: lack.to_string(),
                    way_out: start_command(core::slice::from_ref(lack)),
                })
                .collect(),
            Rule::Dependents(groups) => {
                let named = groups.iter().map(|group| format!("the nodes of {group} to stop"));
                named.map(Blocker::only).collect()
            }
            Rule::Retry { tries: 0, message } => single(self.with_failure(message.as_str(), wait)),
            Rule::Off => single(String::from("a start request")),
            Rule::AwaitAgent => single(String::from("its agent")),
            Rule::AwaitProbe(kind, ..) => single(format!("its {} probe", kind.as_str())),
            Rule::Turn { ready, want } => {
                single(format!("all nodes to be ready ({ready} of {want})"))
            }
            Rule::Steady
            | Rule::Working
            | Rule::Completed
            | Rule::Step(_)
            | Rule::Insert
            | Rule::BeginDelete(_)
            | Rule::MarkDestroyed
            | Rule::Restart
            | Rule::Settle
            | Rule::Rest
            | Rule::Expire
            | Rule::TimeOut
            | Rule::Retune
            | Rule::Reap
            | Rule::Backoff { .. }
            | Rule::Retry { .. }
            | Rule::AwaitEndpoint
            | Rule::Settling
            | Rule::Stabilising
            | Rule::GiveUp(_)
            | Rule::AwaitTurn { .. }
            | Rule::AwaitOthersGone { .. }
            | Rule::AwaitCandidate(_)
            | Rule::AwaitSecondGone(_)
            | Rule::Candidate
            | Rule::Observing
            | Rule::Verifying
            | Rule::Promote
            | Rule::CameBack(_) => Vec::new(),
        }
    }
}
