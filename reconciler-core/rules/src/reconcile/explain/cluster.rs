//! Explains why a run has not converged, and whether it will do so without an operator.
//!
//! The answer is derived from the decisions of a pass. A slot progresses by itself if it has a next
//! step, or waits for a timer or a response. A slot that waits for other nodes progresses if any of
//! them does. If nothing progresses, the run is stuck and further waiting is pointless.

use alloc::{string::String, vec::Vec};
use core::fmt;

use super::blockers::LIST_ORPHANS;
use super::{
    converged::group_converged,
    reason::{Reason, Rule, reason_of},
};
use crate::{
    desired::{ClusterShape, ProbeKind, RunNodeGroupSpec},
    hold::Hold,
    id::{GroupId, LogicalNodeId, ProviderName},
    limits,
    observed::{ClusterState, Freeze, GroupState, MissingProof, NodeRecord},
    placement::misplaced,
    reconcile::rollout::neighbours,
    reconcile::{
        dependencies::lacks,
        node::probes,
        pass::{Pass, ReconcilePlan, decide},
        rollout::{
            budget::unproven,
            caution::{Caution, is_unproven},
        },
        wait::{Wait, Waits},
    },
    time::Timestamp,
};

/// The party that must act before something progresses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WaitsFor {
    /// No one: it progresses by itself, now or when its timer fires.
    Itself,
    /// Other nodes, in this group or another.
    Others,
    /// An operator.
    Person,
}

/// The reason that part of a run has not converged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Why {
    /// The rule that applies to the slots.
    Rung(Rule),
    /// A hold on the whole group.
    Hold(Hold),
    /// This provider has resources of the group that no record accounts for.
    Orphan(ProviderName),
    /// This provider cannot be listed, so the state of the group is unknown.
    Unobserved(ProviderName),
}

impl Why {
    /// The text that follows the name of a provider with orphans.
    pub const ORPHANS: &str = "has orphaned resources; see `levelhead orphans list`";
}

/// Slots of one group that have not converged for the same reason, or a problem of the group
/// itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outstanding {
    /// The group.
    pub group: GroupId,
    /// The first of the slots, or `None` for the group itself.
    pub slot: Option<LogicalNodeId>,
    /// The number of slots or orphans.
    pub count: u32,
    /// The reason.
    pub why: Why,
    /// The party that must act.
    pub waits_for: WaitsFor,
    /// The command that resolves it, if there is one.
    pub way_out: Option<String>,
}

/// Everything that keeps a run from converging. Empty if it has converged.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Outlook {
    /// The open items, sorted by group and slot.
    pub outstanding: Vec<Outstanding>,
}

impl Outlook {
    /// True if the run has not converged and nothing will progress until an operator acts.
    ///
    /// A provider that cannot be listed is ignored, because the next listing may succeed.
    pub fn is_stuck(&self) -> bool {
        let observed = |one: &&Outstanding| !matches!(one.why, Why::Unobserved(_));
        let mut all = self.outstanding.iter().filter(observed).peekable();
        all.peek().is_some() && all.all(|one| one.waits_for != WaitsFor::Itself)
    }
}

/// Lists the reasons that the run has not converged. `plan` must have been decided on the same
/// state at the same time.
///
/// The cost is linear in the groups for a converged run, and otherwise in the plan's reasons. A
/// plan does not carry its waits, so this takes another pass if it has any; [`Pass::outlook`] does
/// not.
pub fn outlook(
    observed: &ClusterState,
    desired: &ClusterShape,
    plan: &ReconcilePlan,
    now: Timestamp,
) -> Outlook {
    let mut reasons = plan.reasons.iter().chain(&plan.second_reasons);
    let has_waits = reasons.any(|(_, reason)| reason.rung.is_wait());
    let waits = if has_waits { decide(observed, desired, now).waits } else { Waits::default() };
    outlook_with(observed, desired, plan, &waits, now)
}

impl Pass {
    /// Lists the reasons that the run has not converged. The pass must have been decided on the
    /// same state at the same time.
    pub fn outlook(
        &self,
        observed: &ClusterState,
        desired: &ClusterShape,
        now: Timestamp,
    ) -> Outlook {
        outlook_with(observed, desired, &self.plan, &self.waits, now)
    }
}

fn outlook_with(
    observed: &ClusterState,
    desired: &ClusterShape,
    plan: &ReconcilePlan,
    waits: &Waits,
    now: Timestamp,
) -> Outlook {
    let mut outlook = Outlook::default();
    let declared = desired.groups().map(|spec| &spec.group);
    let gone = observed.groups().map(|(name, _)| name);
    let gone = gone.filter(|name| desired.group(name).is_none());
    for name in declared.chain(gone).filter(|name| !observed.is_on_schedule(desired, name)) {
        let seen = observed.group(name).map(AsRef::as_ref);
        let wanted = desired.group(name).map(AsRef::as_ref);
        let group = Group { name, seen, wanted, observed, desired, waits, now };
        outlook.outstanding.extend(group.outstanding(plan));
    }
    outlook.outstanding.sort_by(|a, b| (&a.group, &a.slot).cmp(&(&b.group, &b.slot)));
    outlook
}

/// The observed and desired state of one group.
struct Group<'a> {
    name: &'a GroupId,
    seen: Option<&'a GroupState>,
    wanted: Option<&'a RunNodeGroupSpec>,
    observed: &'a ClusterState,
    desired: &'a ClusterShape,
    waits: &'a Waits,
    now: Timestamp,
}

impl Group<'_> {
    fn outstanding(&self, plan: &ReconcilePlan) -> Vec<Outstanding> {
        let mut rows: Vec<Outstanding> = self.unobserved().into_iter().collect();
        let on_trial = self.wanted.is_some() && is_unproven(self.observed, self.desired, self.name);
        let both = self.wanted.zip(self.seen);
        let moves =
            both.is_some_and(|(it, seen)| misplaced(self.desired, it, seen).next().is_some());
        if group_converged(self.seen, self.wanted) && !on_trial && !moves {
            return rows;
        }
        let hold = self.seen.and_then(GroupState::hold);
        rows.extend(hold.map(|hold| Outstanding {
            way_out: Some(Hold::way_out(self.name.as_str())),
            ..self.about(Why::Hold(hold.clone()), WaitsFor::Person, 1)
        }));
        let quiet = |slot: &LogicalNodeId| reason_of(&plan.reasons, slot).is_none();
        let surges = self.of_group(&plan.second_reasons).filter(|(slot, _)| quiet(slot));
        for (slot, reason) in self.of_group(&plan.reasons).chain(surges) {
            let kept =
                self.still_crashing(slot).or_else(|| self.stopped_and_outdated(slot, &reason.rung));
            let rule = kept.as_ref().unwrap_or(&reason.rung);
            let second = reason_of(&plan.second_reasons, slot).map(|second| &second.rung);
            let second = second.filter(|second| self.represents_slot(slot, second, rule));
            let rule = second.unwrap_or(rule);
            self.add(&mut rows, slot, self.stalled(slot, rule).as_ref().unwrap_or(rule));
        }
        let records = self.seen.into_iter().flat_map(GroupState::records);
        for record in records.filter(|record| record.is_working() && quiet(&record.slot)) {
            self.add(&mut rows, &record.slot, &Rule::Working);
        }
        if on_trial {
            self.add_awaited_probes(&mut rows);
            let caution = Caution::of(self.observed, self.desired, self.name, self.now);
            let is_stuck = rows.iter().all(|row| row.waits_for != WaitsFor::Itself);
            if rows.is_empty() || (is_stuck && hold.is_none() && caution.trial_ends().is_some()) {
                rows.push(self.about(Why::Rung(Rule::Observing), WaitsFor::Itself, 1));
            }
        }
        if let Some(pages) = neighbours::frozen_pages(self.observed, self.desired, self.name)
            && self.wanted.is_some_and(|wanted| {
                neighbours::keeps_old_nodes(self.observed, self.desired, wanted, self.now)
            })
        {
            let paused = self.about(Why::Rung(Rule::UpdatePaused), WaitsFor::Person, 1);
            let way_out = Some(alloc::format!("levelhead resume {pages}"));
            rows.retain(|row| row.waits_for == WaitsFor::Person);
            rows.push(Outstanding { way_out, ..paused });
        }
        let orphans = self.seen.into_iter().flat_map(GroupState::orphans);
        let taking = orphans.filter(|(_, owned)| !owned.site.spent);
        let mut orphans: Vec<&ProviderName> = taking.map(|(name, _)| name).collect();
        orphans.sort_unstable();
        for same in orphans.chunk_by(|a, b| a == b) {
            let count = u32::try_from(same.len()).unwrap_or(u32::MAX);
            let why = same.first().map(|name| Why::Orphan((*name).clone()));
            let row = why.map(|why| self.about(why, WaitsFor::Person, count));
            rows.extend(row.map(|row| Outstanding { way_out: Some(LIST_ORPHANS.into()), ..row }));
        }
        if plan.rollouts.iter().any(|(group, _)| group == self.name) {
            // A change to the update has been decided and not yet folded.
            for row in &mut rows {
                row.waits_for = WaitsFor::Itself;
            }
        }
        rows
    }

    /// Reports a slot as held while it waits to retry a step that three tries did not resolve.
    fn stalled(&self, slot: &LogicalNodeId, rule: &Rule) -> Option<Rule> {
        let retries = matches!(rule, Rule::Ambiguous(_) | Rule::Retry { .. });
        let record = self.seen.filter(|_| retries)?.record(slot.index)?;
        let hold = record.attempts().find_map(NodeRecord::stalled)?;
        Some(Rule::Held(hold.code, hold.text.clone()))
    }

    /// True if the slot is reported by its surge attempt: that one progresses, or is all that the
    /// current attempt waits for.
    fn represents_slot(&self, slot: &LogicalNodeId, second: &Rule, present: &Rule) -> bool {
        let awaited = matches!(present, Rule::AwaitCandidate(_) | Rule::AwaitSecondGone(_));
        let party = self.waits_for(slot, second).filter(|_| !matches!(second, Rule::GroupHeld(_)));
        party.is_some_and(|party| {
            party == WaitsFor::Itself || awaited || self.waits_for(slot, present).is_none()
        })
    }

    /// Adds otherwise idle nodes with a probe that the update is waiting for.
    fn add_awaited_probes(&self, rows: &mut Vec<Outstanding>) {
        let target = self.observed.rollout(self.name).map(|rollout| rollout.target);
        let records = self.seen.into_iter().flat_map(GroupState::records);
        for record in records.filter(|one| Some(one.revision) == target) {
            if record.hold.is_some() || record.is_working() {
                continue;
            }

            if record.is_liveness_pending() {
                self.add(rows, &record.slot, &probes::awaited(record, ProbeKind::Liveness));
            } else if record.is_ready()
                && let Some(MissingProof::Pass(kind)) = self.observed.missing_proof(record)
            {
                self.add(rows, &record.slot, &probes::awaited(record, kind));
            }
        }
    }

    /// The hold of a slot that is being retried, if this driver has seen it fail.
    ///
    /// Only the first retry under a driver is waited for. In a large group some retry is always in
    /// progress, and a command that waited for each would never report the crash loop.
    fn still_crashing(&self, slot: &LogicalNodeId) -> Option<Rule> {
        let record = self.seen.filter(|seen| seen.held() > 0)?.record(slot.index)?;
        let retries = record.retries.as_deref().filter(|retries| retries.running)?;
        let known = retries.failed_at >= self.observed.resumed_at() && record.deletion.is_none();
        let hold = record.crash_loop().filter(|_| known)?;
        Some(Rule::Held(hold.code, hold.text.clone()))
    }

    /// The rule that keeps a stopped node at an outdated revision: a paused update or a dependency.
    fn stopped_and_outdated(&self, slot: &LogicalNodeId, rule: &Rule) -> Option<Rule> {
        let record = self.seen?.record(slot.index).filter(|_| matches!(rule, Rule::Off))?;
        let wanted = self.wanted.filter(|wanted| wanted.revision != record.revision)?;
        if self.observed.freeze(self.name, wanted.revision) == Some(Freeze::Paused) {
            return Some(Rule::UpdatePaused);
        }
        let lacks = lacks(self.observed, self.desired, wanted);
        (!lacks.is_empty()).then_some(Rule::Gate(lacks))
    }

    fn unobserved(&self) -> Option<Outstanding> {
        let spec = self.wanted.filter(|spec| spec.count > 0)?;
        let provider = super::converged::blind_provider(self.observed, spec, self.seen)?;
        Some(self.about(Why::Unobserved(provider.clone()), WaitsFor::Itself, 1))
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

    fn add(&self, rows: &mut Vec<Outstanding>, slot: &LogicalNodeId, rule: &Rule) {
        // A group hold has its own row.
        let Some(waits_for) =
            self.waits_for(slot, rule).filter(|_| !matches!(rule, Rule::GroupHeld(_)))
        else {
            return;
        };
        let same = |row: &Outstanding| matches!(&row.why, Why::Rung(known) if known == rule);
        let alike =
            |row: &Outstanding| matches!(&row.why, Why::Rung(known) if known.name() == rule.name());
        let full = rows.len() >= limits::OUTSTANDING_MAX;
        let at =
            rows.iter().position(same).or_else(|| rows.iter().position(alike).filter(|_| full));
        if let Some(row) = at.and_then(|at| rows.get_mut(at)) {
            row.count = row.count.saturating_add(1);
            return;
        }
        rows.push(Outstanding {
            slot: Some(slot.clone()),
            way_out: rule.way_out(slot, self.waits.behind(slot, rule)),
            ..self.about(Why::Rung(rule.clone()), waits_for, 1)
        });
    }

    /// The party that a slot under `rule` waits for, or `None` if it has converged.
    fn waits_for(&self, slot: &LogicalNodeId, rule: &Rule) -> Option<WaitsFor> {
        let wait = self.waits.behind(slot, rule);
        if wait.is_some_and(Wait::ends_by_itself) {
            return Some(WaitsFor::Itself);
        }
        if matches!(wait, Some(Wait::Inspection(_))) {
            return Some(WaitsFor::Person);
        }
        match rule {
            Rule::Steady | Rule::Stabilising | Rule::Off | Rule::Completed => None,
            Rule::Held(..) | Rule::GroupHeld(_) | Rule::UpdatePaused | Rule::Occupied(..) => {
                Some(WaitsFor::Person)
            }
            Rule::AwaitTurn { .. } if self.observes() => Some(WaitsFor::Itself),
            // Only the update's deadline limits these probes, and it does not run during a hold.
            Rule::AwaitProbe(ProbeKind::Readiness | ProbeKind::Liveness, ..) if self.is_held() => {
                Some(WaitsFor::Person)
            }
            Rule::Gate(_)
            | Rule::Retry { tries: 0, .. }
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

    /// True while a node of the desired revision is still under observation.
    fn observes(&self) -> bool {
        let Some((seen, wanted)) = self.seen.zip(self.wanted) else { return false };

        // The observation of a judged update lasts until its requests have been counted.
        let caution = Caution::of(self.observed, self.desired, self.name, self.now);
        unproven(self.observed, seen, wanted, caution.observed_until(self.now)) > 0
    }
}

impl fmt::Display for Why {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Rung(rule) => rule.fmt(f),
            Self::Hold(hold) => write!(f, "{}: {}", hold.code.as_str(), hold.text),
            Self::Orphan(provider) => {
                write!(f, "{provider} {}", Self::ORPHANS)
            }
            Self::Unobserved(provider) => write!(f, "cannot list the nodes of provider {provider}"),
        }
    }
}
