//! What keeps a run from being as it should be, and whether it comes to that by itself or needs a person (P6, P7).
//!
//! Read from the decisions on the same state: what the decider does next, or waits for a time or an answer to do,
//! moves by itself; what waits for other nodes moves if any of them does. Where nothing moves, waiting is over.

use alloc::{string::String, vec::Vec};
use core::fmt;

use super::{
    converged::group_converged,
    reason::{Reason, Rule},
};
use crate::{
    desired::{ClusterShape, ProbeKind, RunNodeGroupSpec},
    hold::Hold,
    id::{GroupId, LogicalNodeId, ProviderName},
    limits,
    observed::{ClusterState, Freeze, GroupState, NodeRecord, ProviderState},
    reconcile::{dependencies::lacks, node::probes, pass::ReconcilePlan, rollout::budget::young},
    time::Timestamp,
};

/// Whom something waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WaitsFor {
    /// Nobody: it moves by itself, now or at its time.
    Itself,
    /// Other nodes, of its group or of others.
    Others,
    /// A person.
    Person,
}

/// Why something is not as it should be.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Why {
    /// The rung on which slots stand.
    Rung(Rule),
    /// The hold of the whole group.
    Hold(Hold),
    /// A provider holds things of the group that no record accounts for.
    Orphan(ProviderName),
    /// The provider cannot be observed, so nothing is claimed of the group.
    Unobserved(ProviderName),
}

impl Why {
    /// What is said of a provider that holds orphans.
    pub const ORPHANS: &str = "holds what no record accounts for; end it there by hand";
}

/// Slots of one group that stand where they are for one reason, or the group itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outstanding {
    /// The group.
    pub group: GroupId,
    /// The first of the slots; none where it is about the group itself.
    pub slot: Option<LogicalNodeId>,
    /// How many slots, or things.
    pub count: u32,
    /// Why.
    pub why: Why,
    /// Whom it waits for.
    pub waits_for: WaitsFor,
    /// The command that leads on, where there is one.
    pub way_out: Option<String>,
}

/// What keeps a run from being as it should be; nothing if it is.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Outlook {
    /// In the order of the groups.
    pub outstanding: Vec<Outstanding>,
}

impl Outlook {
    /// True if something is not as it should be, and nothing of it moves before a person acts.
    ///
    /// What a provider does not show moves nothing; where that is all that is missing, the next listing may tell.
    pub fn is_stuck(&self) -> bool {
        let told = |one: &&Outstanding| !matches!(one.why, Why::Unobserved(_));
        let mut all = self.outstanding.iter().filter(told).peekable();
        all.peek().is_some() && all.all(|one| one.waits_for != WaitsFor::Itself)
    }
}

/// Says what is not as it should be; `plan` is what was decided on the same state at the same time.
///
/// Costs the number of groups where the run is as it should be, else that of the reasons.
pub fn outlook(
    observed: &ClusterState,
    desired: &ClusterShape,
    plan: &ReconcilePlan,
    now: Timestamp,
) -> Outlook {
    let mut outlook = Outlook::default();
    let declared = desired.groups().map(|spec| &spec.group);
    let gone = observed.groups().map(|(name, _)| name);
    let gone = gone.filter(|name| desired.group(name).is_none());
    for name in declared.chain(gone) {
        let seen = observed.group(name).map(AsRef::as_ref);
        let wanted = desired.group(name).map(AsRef::as_ref);
        let sight = Group { name, seen, wanted, observed, desired, now };
        outlook.outstanding.extend(sight.outstanding(plan));
    }
    outlook.outstanding.sort_by(|a, b| (&a.group, &a.slot).cmp(&(&b.group, &b.slot)));
    outlook
}

/// One group as it is looked at.
struct Group<'a> {
    name: &'a GroupId,
    seen: Option<&'a GroupState>,
    wanted: Option<&'a RunNodeGroupSpec>,
    observed: &'a ClusterState,
    desired: &'a ClusterShape,
    now: Timestamp,
}

impl Group<'_> {
    fn outstanding(&self, plan: &ReconcilePlan) -> Vec<Outstanding> {
        let mut rows: Vec<Outstanding> = self.unobserved().into_iter().collect();
        let on_trial = self.wanted.is_some() && self.observed.is_on_trial(self.name);
        if group_converged(self.seen, self.wanted) && !on_trial {
            return rows;
        }
        let hold = self.seen.and_then(GroupState::hold);
        rows.extend(hold.map(|hold| Outstanding {
            way_out: Some(Hold::way_out(self.name.as_str())),
            ..self.about(Why::Hold(hold.clone()), WaitsFor::Person, 1)
        }));
        let quiet = |slot: &LogicalNodeId| of(&plan.reasons, slot).is_none();
        let beside = self.of_group(&plan.second_reasons).filter(|(slot, _)| quiet(slot));
        for (slot, reason) in self.of_group(&plan.reasons).chain(beside) {
            let kept =
                self.still_crashing(slot).or_else(|| self.rests_outdated(slot, &reason.rung));
            let rung = kept.as_ref().unwrap_or(&reason.rung);
            let second = of(&plan.second_reasons, slot).map(|second| &second.rung);
            let second = second.filter(|second| self.speaks_for(second, rung));
            let rung = second.unwrap_or(rung);
            self.add(&mut rows, slot, self.stalled(slot, rung).as_ref().unwrap_or(rung));
        }
        let records = self.seen.into_iter().flat_map(GroupState::records);
        for record in records.filter(|record| record.is_working() && quiet(&record.slot)) {
            self.add(&mut rows, &record.slot, &Rule::Working);
        }
        if on_trial {
            self.add_trials(&mut rows);
            if rows.is_empty() {
                rows.push(self.about(Why::Rung(Rule::Observing), WaitsFor::Itself, 1));
            }
        }
        let orphans = self.seen.into_iter().flat_map(GroupState::orphans);
        let taking = orphans.filter(|(_, owned)| !owned.site.spent);
        let mut orphans: Vec<&ProviderName> = taking.map(|(name, _)| name).collect();
        orphans.sort_unstable();
        for same in orphans.chunk_by(|a, b| a == b) {
            let count = u32::try_from(same.len()).unwrap_or(u32::MAX);
            let whose = same.first().map(|name| Why::Orphan((*name).clone()));
            rows.extend(whose.map(|why| self.about(why, WaitsFor::Person, count)));
        }
        if plan.rollouts.iter().any(|(group, _)| group == self.name) {
            // What becomes of the update is decided, and not folded yet.
            for row in &mut rows {
                row.waits_for = WaitsFor::Itself;
            }
        }
        rows
    }

    /// Reports a slot as held while it waits to retry a step that three tries did not resolve.
    fn stalled(&self, slot: &LogicalNodeId, rung: &Rule) -> Option<Rule> {
        let retries = matches!(rung, Rule::Ambiguous(_) | Rule::Retry { .. });
        let record = self.seen.filter(|_| retries)?.record(slot.index)?;
        let hold = record.attempts().find_map(NodeRecord::stalled)?;
        Some(Rule::Held(hold.code, hold.text.clone()))
    }

    /// A slot is told once: by its second attempt where that moves, or is all that the present one lacks.
    fn speaks_for(&self, second: &Rule, present: &Rule) -> bool {
        let awaited = matches!(present, Rule::AwaitCandidate(_) | Rule::AwaitSecondGone(_));
        let told = self.waits_for(second).filter(|_| !matches!(second, Rule::GroupHeld(_)));
        told.is_some_and(|whom| {
            whom == WaitsFor::Itself || awaited || self.waits_for(present).is_none()
        })
    }

    /// The nodes that ask for nothing themselves, and whose liveness probe their update waits for.
    fn add_trials(&self, rows: &mut Vec<Outstanding>) {
        let target = self.observed.rollout(self.name).map(|rollout| rollout.target);
        let records = self.seen.into_iter().flat_map(GroupState::records);
        for record in records.filter(|one| Some(one.revision) == target && one.is_on_trial()) {
            if record.hold.is_none() && !record.is_working() {
                self.add(rows, &record.slot, &probes::awaited(record, ProbeKind::Liveness));
            }
        }
    }

    /// The hold of a slot that is being retried, if this driver has seen it fail.
    ///
    /// Only the first retry under a driver is waited for. In a large group some retry is always in progress, and a
    /// command that waited for each would never report the crash loop.
    fn still_crashing(&self, slot: &LogicalNodeId) -> Option<Rule> {
        let record = self.seen.filter(|seen| seen.held() > 0)?.record(slot.index)?;
        let retries = record.retries.as_deref().filter(|retries| retries.running)?;
        let known = retries.failed_at >= self.observed.resumed_at && record.deletion.is_none();
        let hold = record.crash_loop().filter(|_| known)?;
        Some(Rule::Held(hold.code, hold.text.clone()))
    }

    /// What keeps a node that rests as it is to at another revision: a pause of its update, or a gate.
    fn rests_outdated(&self, slot: &LogicalNodeId, rung: &Rule) -> Option<Rule> {
        let record = self.seen?.record(slot.index).filter(|_| matches!(rung, Rule::Off))?;
        let wanted = self.wanted.filter(|wanted| wanted.revision != record.revision)?;
        if self.observed.freeze(self.name, wanted.revision) == Some(Freeze::Paused) {
            return Some(Rule::UpdatePaused);
        }
        let lacks = lacks(self.observed, self.desired, wanted);
        (!lacks.is_empty()).then_some(Rule::Gate(lacks))
    }

    fn unobserved(&self) -> Option<Outstanding> {
        let spec = self.wanted.filter(|spec| spec.count > 0)?;
        let provider = &spec.spec.provider;
        let blind = self.observed.providers().get(provider).is_some_and(ProviderState::is_blind);
        blind.then(|| self.about(Why::Unobserved(provider.clone()), WaitsFor::Itself, 1))
    }

    fn about(&self, why: Why, waits_for: WaitsFor, count: u32) -> Outstanding {
        let group = self.name.clone();
        Outstanding { group, slot: None, count, why, waits_for, way_out: None }
    }

    fn of_group<'p>(
        &self,
        reasons: &'p [(LogicalNodeId, Reason)],
    ) -> impl Iterator<Item = &'p (LogicalNodeId, Reason)> {
        let first = reasons.partition_point(|(slot, _)| slot.group < *self.name);
        let after = reasons.partition_point(|(slot, _)| slot.group <= *self.name);
        reasons.get(first..after).into_iter().flatten()
    }

    fn add(&self, rows: &mut Vec<Outstanding>, slot: &LogicalNodeId, rung: &Rule) {
        // The hold of the group stands for itself.
        let Some(waits_for) = self.waits_for(rung).filter(|_| !matches!(rung, Rule::GroupHeld(_)))
        else {
            return;
        };
        let same = |row: &Outstanding| matches!(&row.why, Why::Rung(known) if known == rung);
        let alike =
            |row: &Outstanding| matches!(&row.why, Why::Rung(known) if known.name() == rung.name());
        let full = rows.len() >= limits::OUTSTANDING_MAX;
        let at =
            rows.iter().position(same).or_else(|| rows.iter().position(alike).filter(|_| full));
        if let Some(row) = at.and_then(|at| rows.get_mut(at)) {
            row.count = row.count.saturating_add(1);
            return;
        }
        rows.push(Outstanding {
            slot: Some(slot.clone()),
            way_out: rung.way_out(slot),
            ..self.about(Why::Rung(rung.clone()), waits_for, 1)
        });
    }

    /// Whom a slot on `rung` waits for; nobody asks that of one that is as it should be.
    fn waits_for(&self, rung: &Rule) -> Option<WaitsFor> {
        match rung {
            Rule::Steady | Rule::Stabilising | Rule::Off | Rule::Completed => None,
            Rule::Held(..) | Rule::GroupHeld(_) | Rule::UpdatePaused | Rule::Occupied(..) => {
                Some(WaitsFor::Person)
            }
            Rule::AwaitTurn { .. } if self.observes() => Some(WaitsFor::Itself),
            // These have no deadline but that of the update, which does not run under a hold.
            Rule::AwaitProbe(ProbeKind::Readiness | ProbeKind::Liveness, ..) if self.is_held() => {
                Some(WaitsFor::Person)
            }
            Rule::Gate(_)
            | Rule::Dependents(_)
            | Rule::Turn { .. }
            | Rule::Overshoot { .. }
            | Rule::AwaitTurn { .. }
            | Rule::AwaitOthersGone { .. }
            | Rule::AwaitCandidate(_)
            | Rule::AwaitSecondGone(_) => Some(WaitsFor::Others),
            Rule::Step(_)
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
            | Rule::EffectPending(_)
            | Rule::Ambiguous(_)
            | Rule::Backoff { .. }
            | Rule::Retry { .. }
            | Rule::ProviderPaused
            | Rule::Parallelism
            | Rule::AwaitEndpoint
            | Rule::Settling
            | Rule::AwaitAgent
            | Rule::AwaitProbe(..)
            | Rule::GiveUp(_)
            | Rule::Working
            | Rule::Candidate
            | Rule::Observing
            | Rule::Verifying
            | Rule::Promote
            | Rule::CameBack(_) => Some(WaitsFor::Itself),
        }
    }

    fn is_held(&self) -> bool {
        self.seen.and_then(GroupState::hold).is_some()
    }

    /// True while a node of the wanted revision has yet to prove itself.
    fn observes(&self) -> bool {
        self.seen.zip(self.wanted).is_some_and(|(seen, wanted)| young(seen, wanted, self.now) > 0)
    }
}

/// The reason of one slot among `reasons`, which are in the order of the slots.
fn of<'p>(reasons: &'p [(LogicalNodeId, Reason)], slot: &LogicalNodeId) -> Option<&'p Reason> {
    let at = reasons.binary_search_by(|(known, _)| known.cmp(slot)).ok()?;
    reasons.get(at).map(|(_, reason)| reason)
}

impl fmt::Display for Why {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Rung(rung) => rung.fmt(f),
            Self::Hold(hold) => write!(f, "{}: {}", hold.code.as_str(), hold.text),
            Self::Orphan(provider) => {
                write!(f, "{provider} {}", Self::ORPHANS)
            }
            Self::Unobserved(provider) => write!(f, "{provider} cannot be observed"),
        }
    }
}
