//! What stands in a slot's way, and the command that leads on where a person is needed (P6, P7).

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
    reconcile::dependencies::Lack,
};

/// What has to go or to come before a slot moves.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Blocker {
    /// What it is.
    pub what: String,
    /// The command that leads on, where a person is needed.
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
    /// True where no time ends the wait: what falls due meanwhile, such as a stable interval, is another matter.
    pub const fn is_open_ended(&self) -> bool {
        matches!(
            self,
            Self::UpdatePaused
                | Self::Working
                | Self::GroupHeld(_)
                | Self::Gate(_)
                | Self::Overshoot { .. }
                | Self::Occupied(..)
                | Self::AwaitTurn { .. }
                | Self::AwaitCandidate(_)
        )
    }

    /// The command with which a person leads on a slot that stands here, where there is one.
    pub(crate) fn way_out(&self, slot: &LogicalNodeId) -> Option<String> {
        match self {
            Self::GroupHeld(_) => Some(Hold::way_out(slot.group.as_str())),
            Self::Held(..) => Some(Hold::way_out(&slot.to_string())),
            Self::UpdatePaused => Some(format!("levelhead update {} --resume", slot.group)),
            Self::Off => Some(format!("levelhead start {slot}")),
            Self::Gate(lacks) => switched_on(lacks),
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

/// The command that starts what a gate lacks because it is switched off.
fn switched_on(lacks: &[Lack]) -> Option<String> {
    let off: Vec<&str> =
        lacks.iter().filter(|lack| lack.off > 0).map(|lack| lack.group.as_str()).collect();
    (!off.is_empty()).then(|| format!("levelhead start {}", off.join(" ")))
}

impl ExplainInputs<'_> {
    fn asked_for_pause(&self) -> Vec<Blocker> {
        let provider = self.record.map(|record| &record.spec.provider);
        let asked = provider.map(|provider| format!("{provider} asked for a pause"));
        asked.into_iter().map(Blocker::only).collect()
    }

    /// What takes the places that the slot would need.
    fn takers(&self) -> Vec<Blocker> {
        let orphans = self.state.into_iter().flat_map(GroupState::orphans);
        let named = orphans.filter(|(_, owned)| !owned.site.spent).map(|(provider, owned)| {
            format!("{provider} holds {}, which no record accounts for", owned.told())
        });
        let deleting = self.state.map_or(0, GroupState::deleting);
        let going =
            (deleting > 0).then(|| format!("{deleting} nodes of the group are on their way out"));
        named.chain(going).map(Blocker::only).collect()
    }

    /// What has the name of the slot, and is a person's to end.
    fn squatters(&self, provider: &ProviderName) -> Vec<Blocker> {
        let squatter = self.state.zip(self.record).and_then(|(state, one)| state.squatter(one));
        let named = squatter.map(|owned| {
            format!("a person, who ends {} at {provider} or removes what it left", owned.told())
        });
        named.into_iter().map(Blocker::only).collect()
    }

    /// What has to go or to come before the slot moves.
    pub(crate) fn blockers(&self, rung: &Rule) -> Vec<Blocker> {
        let led = |what: String| vec![Blocker { what, way_out: rung.way_out(self.slot) }];
        match rung {
            Rule::GroupHeld(code) => led(format!("{} on the group", code.as_str())),
            Rule::Held(code, _) => led(code.as_str().to_string()),
            Rule::Overshoot { .. } => self.takers(),
            Rule::Occupied(provider, _) => self.squatters(provider),
            Rule::ProviderPaused => self.asked_for_pause(),
            Rule::Parallelism => {
                led(String::from("as many effects are on their way as are allowed"))
            }
            Rule::UpdatePaused => led(String::from("a pause")),
            Rule::EffectPending(command) | Rule::Ambiguous(command) => {
                led(format!("the outcome of {}", command.as_str()))
            }
            Rule::Gate(lacks) => lacks
                .iter()
                .map(|lack| Blocker {
                    what: lack.to_string(),
                    way_out: switched_on(core::slice::from_ref(lack)),
                })
                .collect(),
            Rule::Dependents(groups) => {
                let named = groups.iter().map(|group| format!("nodes of {group} that go first"));
                named.map(Blocker::only).collect()
            }
            Rule::Off => led(String::from("it is off")),
            Rule::AwaitAgent => led(String::from("its agent")),
            Rule::AwaitProbe(kind, ..) => led(format!("its {} probe", kind.as_str())),
            Rule::Turn { ready, want } => led(format!("{ready} of {want} nodes are ready")),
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
