//! Explains a slot: the rule that applies, the facts it read, the blockers, and the next deadline.
//!
//! The summary is the rule's own text and the facts come from the same state, so an explanation
//! cannot contradict the decision. Front ends format the timestamps.

use alloc::{
    string::{String, ToString},
    vec::Vec,
};
use core::fmt;

use super::{
    blockers::Blocker,
    inputs::{ExplainInputs, Known},
    probes,
    reason::{Reason, Rule, reason_of},
};
use crate::{
    desired::{ClusterShape, ProbeKind},
    effect::{ActionKind, CommandKind},
    hold::{Hold, HoldCode},
    id::{AttemptOrdinal, LogicalNodeId},
    observed::{
        AttemptSide, ClusterState, DeleteReason, Failing, GroupState, HookFacts, Hooked, NodeStage,
        next_due,
    },
    reconcile::{
        pass::{Pass, decide},
        resources::gate,
        wait::Wait,
    },
    redact::Redacted,
    time::Timestamp,
};

/// The full explanation of a slot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Explanation {
    /// The slot.
    pub slot: LogicalNodeId,
    /// The name of the rule that applies; see [`Rule::name`].
    pub rung: &'static str,
    /// The reason, in one line.
    pub line: String,
    /// The facts that the rule read. Their names appear in JSON and do not change.
    pub facts: Vec<(&'static str, Known)>,
    /// The things that block the slot.
    pub blockers: Vec<Blocker>,
    /// The time at which the decision changes by itself, if it does.
    pub due: Option<Timestamp>,
}

/// Explains a slot. `reason` must come from a pass on the same state; `None` means that the slot is
/// steady.
///
/// A reason does not carry its [`Wait`], so this takes another pass for a slot that has one. Use
/// [`Pass::explain`] to explain many slots.
pub fn explain(
    slot: &LogicalNodeId,
    reason: Option<&Reason>,
    observed: &ClusterState,
    desired: &ClusterShape,
    now: Timestamp,
) -> Explanation {
    let waits = reason.filter(|reason| reason.rung.is_wait());
    let pass = waits.map(|_| decide(observed, desired, now)).unwrap_or_default();
    let wait = waits.and_then(|reason| pass.waits.behind(slot, &reason.rung));
    explain_present(slot, reason, wait, observed, desired, now)
}

impl Pass {
    /// Explains both attempts of a slot. The pass must have been decided on the same state.
    pub fn explain(
        &self,
        slot: &LogicalNodeId,
        observed: &ClusterState,
        desired: &ClusterShape,
        now: Timestamp,
    ) -> Explanation {
        let reason = reason_of(&self.plan.reasons, slot);
        let wait = self.waits.of(slot, AttemptSide::Present);
        let mut explanation = explain_present(slot, reason, wait, observed, desired, now);
        if let Some(reason) = reason_of(&self.plan.second_reasons, slot) {
            let wait = self.waits.of(slot, AttemptSide::Second);
            explanation.add_second(reason, wait, observed, desired);
        }
        explanation
    }
}

fn explain_present(
    slot: &LogicalNodeId,
    reason: Option<&Reason>,
    wait: Option<&Wait>,
    observed: &ClusterState,
    desired: &ClusterShape,
    now: Timestamp,
) -> Explanation {
    let record = observed.record(slot).map(AsRef::as_ref);
    let steady = Reason { rung: record.map_or(Rule::Steady, Rule::at_rest), until: None };
    let reason = reason.unwrap_or(&steady);
    let inputs = ExplainInputs::of(slot, AttemptSide::Present, observed, desired);
    let mut facts = inputs.common();
    inputs.rule_facts(&reason.rung, &mut facts);
    facts.extend(
        crate::placement::facts(observed, desired, slot).map(|(name, it)| (name, Known::Text(it))),
    );
    let next_timer = record.and_then(|record| next_due(record, now));
    Explanation {
        slot: slot.clone(),
        rung: reason.rung.name(),
        line: reason.to_string(),
        facts,
        blockers: inputs.blockers(&reason.rung, wait),
        due: reason.until.or(next_timer),
    }
}

impl Explanation {
    /// Adds the reason and the blockers of the slot's surge attempt.
    pub fn add_beside(&mut self, reason: &Reason, observed: &ClusterState, desired: &ClusterShape) {
        // Of the waits that a surge attempt can have, only that for a resource adds to a blocker.
        let second =
            observed.record(&self.slot).and_then(|record| record.side(AttemptSide::Second));
        let wait = second.and_then(|second| gate::awaited(observed, desired, &second.spec));
        let wait = wait.filter(|wait| Rule::from(wait) == reason.rung);
        self.add_second(reason, wait.as_ref(), observed, desired);
    }

    fn add_second(
        &mut self,
        reason: &Reason,
        wait: Option<&Wait>,
        observed: &ClusterState,
        desired: &ClusterShape,
    ) {
        self.facts.push(("beside because", text(reason)));
        if let (Rule::Observing, Some(end)) = (&reason.rung, reason.until) {
            self.facts.push(("observed until", Known::At(end)));
            // A slot that waits for its candidate is not affected by either attempt becoming
            // stable.
            if self.rung == Rule::AwaitCandidate(AttemptOrdinal::default()).name() {
                self.due = Some(end);
            }
        }
        let inputs = ExplainInputs::of(&self.slot, AttemptSide::Second, observed, desired);
        let mut more = inputs.blockers(&reason.rung, wait);
        more.retain(|blocker| !self.blockers.contains(blocker));
        self.blockers.append(&mut more);
    }
}

type Facts = Vec<(&'static str, Known)>;

fn text(value: impl fmt::Display) -> Known {
    Known::Text(value.to_string())
}

fn count(value: impl Into<u64>) -> Known {
    Known::Count(value.into())
}

impl ExplainInputs<'_> {
    /// The facts shared by all rules: whether the slot is desired, and the state of its attempt.
    fn common(&self) -> Facts {
        let wanted = self.group.filter(|group| self.slot.index < group.count);
        let mut facts = alloc::vec![("wanted", text(if wanted.is_some() { "yes" } else { "no" }))];
        let Some(record) = self.record else {
            facts.push(("record", text("none")));
            return facts;
        };
        facts.push(("stage", text(record.stage.name().as_str())));
        facts.push(("since", Known::At(record.since)));
        facts.push(("attempt", count(record.attempt.ordinal.get())));
        facts.push(("revision", text(record.revision.short())));
        if let Some(wanted) = wanted.filter(|wanted| wanted.revision != record.revision) {
            facts.push(("wanted revision", text(wanted.revision.short())));
        }
        if let Some(deletion) = &record.deletion {
            facts.push(("deleting because", text(deletion.reason.as_str())));
            facts.push(("deleting since", Known::At(deletion.since)));
        }
        if let Some(lease) = record.stage.lease() {
            facts.push(("lease", text(&lease.id)));
        }
        if let Some(agent) = &record.agent {
            facts.push(("agent of session", count(agent.session.get())));
            facts.extend(agent.lost_since.map(|at| ("agent not heard since", Known::At(at))));
        }
        facts.extend(probes::facts(record));
        let HookFacts { passed, completed, doubt, stopped: _ } = &record.hooks;
        let hooks =
            [("hook done", passed), ("hook completed", completed), ("hook in doubt", doubt)];
        facts.extend(hooks.iter().filter_map(|(name, mark)| Some((*name, text(mark.as_ref()?)))));
        facts
    }

    /// The facts specific to `rule`.
    fn rule_facts(&self, rule: &Rule, facts: &mut Facts) {
        match rule {
            Rule::Steady
            | Rule::MarkDestroyed
            | Rule::Reap
            | Rule::Completed
            | Rule::Gate(_)
            | Rule::Dependents(_)
            | Rule::BeginDelete(DeleteReason::Replaced) => {}
            Rule::Retune
            | Rule::Off
            | Rule::Turn { .. }
            | Rule::BeginDelete(DeleteReason::Rerun) => self.power(facts),
            Rule::Insert | Rule::BeginDelete(DeleteReason::Undesired) => {
                facts.push(("count", count(self.group.map_or(0, |group| group.count))));
            }
            Rule::Step(kind) => self.step(*kind, facts),
            Rule::BeginDelete(DeleteReason::Failed) => self.failure(facts),
            Rule::Restart | Rule::Backoff { .. } => self.backoff(facts),
            Rule::Settle
            | Rule::Settling
            | Rule::Rest
            | Rule::Stabilising
            | Rule::Working
            | Rule::TimeOut
            | Rule::AwaitEndpoint
            | Rule::AwaitAgent
            | Rule::AwaitProbe(..)
            | Rule::GiveUp(_) => self.times(facts),
            Rule::Expire | Rule::EffectPending(_) => self.pending(facts),
            Rule::Ambiguous(_) => self.ambiguity(facts),
            Rule::GroupHeld(code) => {
                hold(self.state.and_then(GroupState::hold), facts);
                if code.is_of_update() {
                    self.update(facts);
                }
            }
            Rule::Held(code, why) => self.held(*code, why, facts),
            Rule::Retry { .. } => self.retry(facts),
            Rule::ProviderPaused => self.pause(facts),
            Rule::Parallelism => self.provider(facts),
            Rule::Overshoot { .. } => self.room(facts),
            Rule::Occupied(provider, held) => {
                facts.extend([("taken by", text(held)), ("provider", text(provider))]);
            }
            Rule::AwaitTurn { .. }
            | Rule::UpdatePaused
            | Rule::AwaitOthersGone { .. }
            | Rule::AwaitCandidate(_)
            | Rule::AwaitSecondGone(_)
            | Rule::Candidate
            | Rule::Observing
            | Rule::Verifying
            | Rule::Promote
            | Rule::BeginDelete(DeleteReason::Superseded)
            | Rule::CameBack(_) => self.update(facts),
        }
    }

    fn step(&self, kind: ActionKind, facts: &mut Facts) {
        facts.push(("step", text(kind.as_str())));
        if kind == CommandKind::CreateLease {
            self.room(facts);
        }
        self.times(facts);
    }

    /// The record's hold. An inconsistent record has none yet, because this decision creates it.
    fn held(&self, code: HoldCode, why: &Redacted, facts: &mut Facts) {
        let known = self.record.and_then(|record| record.hold.as_ref());
        match known.filter(|known| known.code == code) {
            Some(known) => hold(Some(known), facts),
            None => facts.extend([("hold", text(code.as_str())), ("because", text(why))]),
        }
    }

    /// The requested run state of the workload.
    fn power(&self, facts: &mut Facts) {
        let Some((group, record)) = self.group.zip(self.record) else { return };
        let off = group.power.is_off(self.slot.index);
        facts.push(("power", text(if off { "off" } else { "on" })));
        facts.push(("round", count(record.round)));
        facts.push(("wanted round", count(group.power.round(self.slot.index))));
    }

    /// The state of the group's update and of the slot's surge attempt.
    fn update(&self, facts: &mut Facts) {
        if let Some(rollout) = self.observed.rollout(&self.slot.group) {
            facts.push(("update to", text(rollout.target.short())));
            facts.extend(rollout.deadline.map(|at| ("fails at", Known::At(at))));
            let hooked = rollout.hooked.as_ref();
            facts.extend(hooked.map(|Hooked { slot, point }| {
                ("no way back past", text(format_args!("the {} hook of {slot}", point.as_str())))
            }));
            let failing = rollout.failing.as_ref();
            facts.extend(
                failing.map(|Failing { slot, why }| {
                    ("failed at", text(format_args!("{slot}: {why}")))
                }),
            );
        }
        let second = self.record.and_then(|record| record.side(AttemptSide::Second));
        facts.extend(second.map(|second| ("beside", text(second.stage.name().as_str()))));
    }

    fn room(&self, facts: &mut Facts) {
        let owning = self.state.map_or(0, GroupState::owning);
        let orphans = self.state.map_or(0, GroupState::strays);
        facts.push(("count", count(self.group.map_or(0, |group| group.count))));
        facts.push(("owned with a record", count(owning)));
        facts.push(("owned without one", count(orphans)));
    }

    fn failure(&self, facts: &mut Facts) {
        let Some(NodeStage::Failed { failure, .. }) = self.record.map(|record| &record.stage)
        else {
            return;
        };
        facts.push(("failure", text(&failure.message)));
        facts.push(("failed at", Known::At(failure.at)));
    }

    fn backoff(&self, facts: &mut Facts) {
        let Some(record) = self.record else { return };
        facts.push(("failures", count(record.counted_failures())));
        facts.push(("allowed", count(record.attempt_limit())));
        if let Some(at) = record.backoff.not_before {
            facts.push(("not before", Known::At(at)));
        }
        if let NodeStage::Destroyed { failure: Some(failure), .. } = &record.stage {
            facts.push(("failure", text(&failure.message)));
        }
    }

    /// The timers of the current stage.
    fn times(&self, facts: &mut Facts) {
        let Some(record) = self.record else { return };
        let timeouts = &record.policy.timeouts;
        match &record.stage {
            NodeStage::LeaseCreated { endpoint, probe_at, .. } => {
                if endpoint.is_none() {
                    facts.push(("endpoint", text("not known")));
                    facts.push(("given up at", Known::At(record.since.after(timeouts.endpoint))));
                }
                facts.extend(probe_at.map(|at| ("next look", Known::At(at))));
            }
            NodeStage::BootstrapRunning { session, settle_at, .. } => {
                facts.push(("started", Known::At(session.started_at)));
                // The join time is unknown while the agent or the startup probe is pending.
                if !record.awaits_agent() && record.passes(ProbeKind::Startup) {
                    facts.push(("joined at", Known::At(*settle_at)));
                }
                facts.push(("given up at", Known::At(record.since.after(timeouts.bootstrap))));
            }
            // Neither time applies while the readiness probe fails.
            NodeStage::HandedOff { stable_at, .. } if record.is_ready() => {
                facts.extend(record.ready_since().map(|at| ("ready since", Known::At(at))));
                facts.push(("stable at", Known::At(*stable_at)));
            }
            NodeStage::SwactorJoined { session, .. } => {
                facts.push(("session", count(session.id.get())));
            }
            NodeStage::New
            | NodeStage::LeaseRequested
            | NodeStage::EndpointKnown { .. }
            | NodeStage::HandedOff { .. }
            | NodeStage::Dormant { .. }
            | NodeStage::Failed { .. }
            | NodeStage::Destroyed { .. } => {}
        }
    }

    fn pending(&self, facts: &mut Facts) {
        let Some(pending) = self.record.and_then(|record| record.pending.as_ref()) else { return };
        facts.push(("effect", text(pending.command.as_str())));
        facts.push(("step", count(pending.step.get())));
        facts.push(("answer due", Known::At(pending.deadline)));
    }

    fn ambiguity(&self, facts: &mut Facts) {
        let Some(open) = self.record.and_then(|record| record.ambiguity.as_ref()) else { return };
        facts.push(("effect", text(open.command.as_str())));
        facts.push(("step", count(open.step.get())));
        facts.push(("unknown since", Known::At(open.since)));
        facts.push(("looks in vain", count(open.looks)));
        facts.push(("next look", Known::At(open.look_at)));
    }

    fn retry(&self, facts: &mut Facts) {
        let Some(retry) = self.record.and_then(|record| record.retry.as_ref()) else { return };
        facts.push(("tries", count(retry.tries)));
        facts.push(("last error", text(&retry.message)));
        facts.push(("next try", Known::At(retry.at)));
    }

    fn provider(&self, facts: &mut Facts) {
        if let Some(record) = self.record {
            facts.push(("provider", text(&record.spec.provider)));
        }
    }

    fn pause(&self, facts: &mut Facts) {
        self.provider(facts);
        let name = self.record.map(|record| &record.spec.provider);
        let state = name.and_then(|name| self.observed.providers().get(name));
        let until = state.and_then(|state| state.paused_until);
        facts.extend(until.map(|until| ("paused until", Known::At(until))));
    }
}

fn hold(hold: Option<&Hold>, facts: &mut Facts) {
    let Some(hold) = hold else { return };
    facts.push(("hold", text(hold.code.as_str())));
    facts.push(("because", text(&hold.text)));
    facts.push(("held since", Known::At(hold.since)));
}

impl fmt::Display for Known {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Text(text) => f.write_str(text),
            Self::Count(count) => count.fmt(f),
            Self::At(at) => write!(f, "{} ms", at.as_millis()),
        }
    }
}

impl fmt::Display for Explanation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { slot, rung: rule, line, facts, blockers, due } = self;
        write!(f, "{slot}: {line}\n  rule: {rule}")?;
        for (name, known) in facts {
            write!(f, "\n  {name}: {known}")?;
        }
        for blocker in blockers {
            write!(f, "\n  waits for: {blocker}")?;
        }
        match due {
            Some(at) => write!(f, "\n  due: {}", Known::At(*at)),
            None => Ok(()),
        }
    }
}
