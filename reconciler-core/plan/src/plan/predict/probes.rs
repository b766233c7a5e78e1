//! Predicts probes and agents for a dry run: every probe passes and every agent joins.

use alloc::{sync::Arc, vec::Vec};

use crate::{
    desired::{ClusterShape, JoinMode, Probe, ProbeKind, RunNodeGroupSpec},
    fold::Fact,
    id::AgentSeal,
    observed::{
        AgentNews, ClusterState, NodeRecord, ProbeAnswer, ProbeVerdict, SessionStage, Slots,
    },
};

/// True if a node of `slots` may wait for an agent or a probe, now or under `target`.
pub(crate) fn any_awaits(state: &ClusterState, target: &ClusterShape, slots: &Slots) -> bool {
    let by_agent = |join: JoinMode| join == JoinMode::Agent;
    let wanted =
        |group: &RunNodeGroupSpec| by_agent(group.spec.join) || !group.policy.probes.is_empty();
    // An outdated node keeps the probes of its own revision.
    let known = |one: &NodeRecord| by_agent(one.spec.join) || !one.policy.probes.is_empty();
    target.groups().any(|group| wanted(group))
        || state.records_of(slots).any(|record| record.attempts().any(known))
}

/// True if an attempt of the slot waits for its agent, or has an active probe that is not passing.
pub(crate) fn awaits_agent_or_probe(record: &NodeRecord) -> bool {
    let active = |one: &NodeRecord| !one.policy.probes.is_empty() && awaited(one).next().is_some();
    record.attempts().any(|one| one.awaits_agent() || active(one))
}

/// The facts that make awaited agents join and active probes pass.
pub(crate) fn success_facts(state: &ClusterState, slots: &Slots) -> Vec<Fact> {
    let attempts = state.records_of(slots).flat_map(|record| record.attempts());
    attempts
        .flat_map(|one| {
            joins(one).into_iter().chain(awaited(one).flat_map(|probe| pass(one, probe)))
        })
        .collect()
}

/// The facts of an awaited agent that joins and reports its workload as running.
fn joins(record: &NodeRecord) -> Vec<Fact> {
    let Some(session) = record.stage.session().filter(|_| record.awaits_agent()) else {
        return Vec::new();
    };
    let (slot, attempt) = (record.slot.clone(), record.attempt);
    let news = AgentNews::Joined(AgentSeal::from_bytes([0; 32]));
    let known = record.agent.as_ref().is_some_and(|agent| agent.session == session);
    let joined = Fact::Agent { slot: slot.clone(), attempt, session, news };
    let (seq, stage) = (u64::MAX, SessionStage::Converged);
    let runs = Fact::Session { slot, attempt, session, seq, stage };
    (!known).then_some(joined).into_iter().chain([runs]).collect()
}

/// The active probes that are not passing yet. None if the attempt is held or about to fail.
fn awaited(record: &NodeRecord) -> impl Iterator<Item = (ProbeKind, &Arc<Probe>)> {
    let is_pending = |kind: ProbeKind| record.verdict(kind) != ProbeVerdict::Passing;
    let active = record.probes().filter(move |(kind, ..)| is_pending(*kind));
    let active = active.filter(|_| record.gives_up().is_none() && record.blocking_hold().is_none());
    active.map(|(kind, probe, _)| (kind, probe))
}

/// As many successes as the probe still needs to pass.
fn pass<'a>(
    record: &'a NodeRecord,
    (kind, probe): (ProbeKind, &'a Arc<Probe>),
) -> impl Iterator<Item = Fact> + 'a {
    let had = record.probe_status(kind).map_or(0, |trial| trial.passes);
    let session = record.stage.session();
    session.into_iter().flat_map(move |session| {
        (had..probe.successes).map(move |_| Fact::Probed {
            slot: record.slot.clone(),
            attempt: record.attempt,
            session,
            kind,
            probe: Arc::clone(probe),
            answer: ProbeAnswer::Passed,
        })
    })
}
