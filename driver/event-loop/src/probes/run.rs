//! Runs probes between passes, and turns their results into facts.
//!
//! A result that changes nothing is dropped here, so that a healthy fleet causes no passes.

use std::sync::Arc;

use driver_mailbox::attach::is_attached;
use driver_operations::rollback::Check;
use executor_dispatch::{Detail, Probing};
use executor_plugin::{BECOMING_READY, INDIRECT_PORTS};
use executor_util::deadline_map::DeadlineMap;
use reconciler_core::{
    data_task,
    desired::{ClusterShape, Probe, ProbeCheck, ProbeKind, ProbeOptions},
    fold::Fact,
    id::{AttemptId, LogicalNodeId, SessionId, Uuid},
    observed::{AttemptSide, ClusterState, NodeRecord, ProbeAnswer},
    redact::Redacted,
    time::{Millis, Timestamp},
};
use tokio::time::Instant;

use super::{
    schedule::{ProbeSchedule, ProbeTarget},
    via_agent::AgentProbe,
};
use crate::{agents::registry::Agents, context::Context};

/// The shortest delay before a probe is repeated ahead of its interval.
const EARLY_RETRY_MIN: Millis = Millis::new(100);

/// Most programs have opened their port by then, so an ordinary start costs no search for it.
const LISTENERS_AFTER: Millis = Millis::new(3_000);

type Workload = (LogicalNodeId, AttemptId, SessionId);

/// Schedules probes, and runs them through the dispatcher or an agent.
pub(crate) struct Probes {
    schedule: ProbeSchedule,
    /// Workloads that have not joined yet, by the time at which to fetch their last output.
    pub(super) joining: DeadlineMap<(LogicalNodeId, AttemptSide), Workload>,
    /// Probes that agents are running, by attempt and request id.
    pub(super) pending: DeadlineMap<(Uuid, u64), AgentProbe>,
    pub(super) next_request_id: u64,
}

impl Probes {
    pub(crate) fn new() -> Self {
        Self {
            schedule: ProbeSchedule::default(),
            joining: DeadlineMap::new(),
            pending: DeadlineMap::new(),
            next_request_id: 1,
        }
    }

    /// Updates the schedules after the record of `slot` changed or was removed.
    pub(crate) fn track(&mut self, cluster: &ClusterState, slot: &LogicalNodeId, now: Timestamp) {
        let record = cluster.record(slot).map(AsRef::as_ref);
        self.schedule.note(slot, record, now);
        self.schedule_log_tail(slot, record, now);
    }

    /// When the next probe or output fetch is due.
    pub(crate) fn next_at(&self) -> Option<Instant> {
        self.schedule.next_at().into_iter().chain(self.joining.next_at()).min()
    }

    /// The probes without whose result the run has not converged.
    pub(crate) fn unconfirmed(&self) -> Vec<Check> {
        let targets = self.schedule.unconfirmed().cloned();
        targets
            .map(|ProbeTarget { slot, attempt, kind }| Check { slot, attempt, probe: Some(kind) })
            .collect()
    }

    /// Ignores failures of the probes in progress, because the driver was paused while they ran.
    pub(crate) fn mark_interrupted(&mut self) {
        self.schedule.mark_interrupted();
    }

    /// Runs the probes and output fetches that are due.
    pub(crate) fn run_due(&mut self, cx: &mut Context, agents: &Agents) {
        for target in self.schedule.take_due(Instant::now()) {
            if awaits_count(cx, &target) {
                self.schedule.put_off(&target, EARLY_RETRY_MIN);
            } else {
                self.run_probe(cx, agents, target);
            }
        }
        self.fetch_log_tails(cx);
    }

    /// Runs a probe as soon as possible, and folds its result even if that is the same as the last.
    pub(crate) fn run_for_proof(&mut self, target: &ProbeTarget) {
        self.schedule.await_result(target);
    }

    /// Runs one probe now.
    pub(crate) fn run_probe(&mut self, cx: &mut Context, agents: &Agents, target: ProbeTarget) {
        let record = cx.controller.cluster().record(&target.slot);
        let record = record.and_then(|record| record.of_attempt(target.attempt));
        // The change that removed this attempt also removes its probes from the schedule.
        let Some(record) = record else { return };
        let options = probe_options(cx.controller.shape(), record, target.kind);
        // An agent of release 0.1 knows no options, so the driver runs such a probe itself.
        let capable = options.is_none() || agents.supports_probe_options(target.attempt.uuid);
        let probe = record.policy.probes.of(target.kind);
        let capable = capable && !probe.is_some_and(|probe| follows_backend(record, probe));
        // If the agent is lost, the node may be hanging, so probe it directly.
        if record.has_agent() && capable {
            self.probe_via_agent(cx, agents, target, options);
        } else if let Some(probing) = probing(cx.controller.shape(), &target, record) {
            let detail = detail(record, &probing, cx.now());
            let secrets = cx.controller.providers().secrets();
            cx.dispatcher.probe_in_detail(probing, options, secrets, detail);
        }
    }

    /// Probes a node that starts behind a service more often, because connections may be waiting
    /// for it. The delay grows with the node's age until it reaches the probe's interval.
    fn retry_early(&mut self, cx: &Context, target: &ProbeTarget) {
        let record = cx.controller.cluster().record(&target.slot);
        let Some(record) = record.and_then(|it| it.of_attempt(target.attempt)) else { return };
        if !record.passes(target.kind)
            && cx.controller.shape().is_behind_service(&target.slot.group)
        {
            self.schedule.hasten(target, early_retry_delay(record.since, cx.now()));
        }
    }

    /// Ends the wait for a probe on which convergence depends. If the probe could not run, as before
    /// its agent has reconnected, it is repeated soon.
    fn confirm(
        &mut self,
        cx: &mut Context,
        target: &ProbeTarget,
        probe: &Probe,
        answer: &ProbeAnswer,
    ) {
        let Some(since) = self.schedule.unconfirmed_since(target) else { return };
        let record = cx.controller.cluster().record(&target.slot);
        let node = record.and_then(|record| record.of_attempt(target.attempt));

        if node.is_some_and(|node| node.is_confirmed_by(target.kind, answer)) {
            self.schedule.confirm(target, probe);
            cx.facts.request_pass();
        } else if matches!(answer, ProbeAnswer::Unknown(_)) {
            self.schedule.hasten(target, early_retry_delay(since, cx.now()));
        }
    }

    /// A node that a backup has paused fails its probes, which says nothing about its health.
    fn unless_paused(
        &mut self,
        cx: &Context,
        target: &ProbeTarget,
        answer: ProbeAnswer,
    ) -> ProbeAnswer {
        let Some(failing_for) = self.schedule.failing_for(target, &answer, cx.now()) else {
            return answer;
        };

        let cluster = cx.controller.cluster();
        let node =
            cluster.record(&target.slot).and_then(|record| record.of_attempt(target.attempt));
        if let Some(node) = node
            && !is_pod(node)
            && data_task::may_be_paused(cluster, cx.controller.shape(), node, failing_for)
        {
            return ProbeAnswer::Unknown(Redacted::new("a copy of its volume may have paused it"));
        }
        answer
    }

    /// Handles a probe result, and queues it as a fact if it changes anything or is awaited.
    pub(crate) fn handle_result(
        &mut self,
        cx: &mut Context,
        slot: LogicalNodeId,
        attempt: AttemptId,
        session: SessionId,
        kind: ProbeKind,
        probe: Arc<Probe>,
        answer: ProbeAnswer,
    ) {
        let target = ProbeTarget { slot, attempt, kind };
        let answer = unless_attached(cx, &target, answer);
        let answer = self.unless_paused(cx, &target, answer);
        let trusted = self.schedule.handle_answer(&target, session, &probe);
        let is_awaited = self.schedule.take_awaited(&target);
        if is_awaited && !trusted {
            // The result may be from before the pause, so it proves nothing.
            return self.schedule.await_result(&target);
        }
        self.confirm(cx, &target, &probe, &answer);
        if kind == ProbeKind::Readiness && answer != ProbeAnswer::Passed {
            self.retry_early(cx, &target);
        }
        let check = Check { slot: target.slot, attempt, probe: Some(kind) };
        if cx.controller.note_probe(&check, &probe, &answer, cx.now()) {
            cx.facts.request_pass();
        }
        let record =
            cx.controller.cluster().record(&check.slot).and_then(|it| it.of_attempt(attempt));
        let is_new = record.is_some_and(|record| {
            !record.probe_status(kind).is_some_and(|trial| trial.is_unchanged_by(&answer))
        });
        if (is_new || is_awaited) && (trusted || answer == ProbeAnswer::Passed) {
            cx.facts.set_trigger("probe");
            cx.facts.push(Fact::Probed { slot: check.slot, attempt, session, kind, probe, answer });
        }
    }
}

/// A quarter of the time that has been waited so far.
fn early_retry_delay(since: Timestamp, now: Timestamp) -> Millis {
    Millis::new(now.since(since).get() / 4).max(EARLY_RETRY_MIN)
}

/// A node that is late to get ready, or is about to be given up, is asked where it listens.
fn detail(record: &NodeRecord, probing: &Probing, now: Timestamp) -> Detail {
    if record.is_ready() {
        return Detail::Plain;
    }

    let failures = record.probe_status(probing.kind).map_or(0, |status| status.failures);
    let is_last_try =
        probing.kind != ProbeKind::Readiness && failures + 1 >= probing.probe.failures;
    if is_last_try || now.since(record.since) >= LISTENERS_AFTER {
        Detail::Listeners
    } else {
        Detail::Plain
    }
}

/// A program at a breakpoint fails its probes, which says nothing about its health. Readiness still
/// counts, because it only takes traffic away.
fn unless_attached(cx: &Context, target: &ProbeTarget, answer: ProbeAnswer) -> ProbeAnswer {
    if target.kind == ProbeKind::Readiness || !matches!(answer, ProbeAnswer::Failed(_)) {
        return answer;
    }
    let record = cx.controller.cluster().record(&target.slot);
    let record = record.and_then(|record| record.of_attempt(target.attempt));
    if record.is_some_and(|record| record.spec.has_terminal())
        && is_attached(&cx.paths, &target.slot)
    {
        return ProbeAnswer::Unknown(Redacted::new("somebody is attached to its terminal"));
    }
    answer
}

/// The options of a probe, if it has any or names its port by number.
fn probe_options(
    shape: &ClusterShape,
    record: &NodeRecord,
    kind: ProbeKind,
) -> Option<Arc<ProbeOptions>> {
    let declared = shape.probe_options(&record.slot.group, record.revision, kind);
    declared.cloned().or_else(|| match &record.policy.probes.of(kind)?.check {
        ProbeCheck::Http { port, .. } | ProbeCheck::Tcp { port } => {
            port.parse::<u16>().is_ok().then(Arc::default)
        }
        ProbeCheck::Exec { .. } => None,
    })
}

/// True if the provider answers `probe` from what its backend has reported.
pub(super) fn follows_backend(record: &NodeRecord, probe: &Probe) -> bool {
    let (Some(lease), Some(workload)) = (record.stage.lease(), record.stage.workload()) else {
        return false;
    };
    executor_dispatch::follows_backend(probe, lease, workload)
}

/// True if a cluster routes the node's traffic.
pub(super) fn is_pod(record: &NodeRecord) -> bool {
    record.stage.lease().is_some_and(|lease| lease.handle.get(INDIRECT_PORTS).is_some())
}

/// True while the last result of a Pod's readiness probe is not in its record. The next run would
/// open the Pod to traffic, or keep it closed, by a stale number of passes.
fn awaits_count(cx: &Context, target: &ProbeTarget) -> bool {
    let record = cx.controller.cluster().record(&target.slot);
    let record = record.and_then(|record| record.of_attempt(target.attempt));

    target.kind == ProbeKind::Readiness
        && record.is_some_and(is_pod)
        && cx.facts.has_probe_result(target.attempt, target.kind)
}

/// A Pod is ready only once it gets traffic, so that must begin before its last pass is counted.
fn is_becoming_ready(record: &NodeRecord, probe: &Probe) -> bool {
    let kind = ProbeKind::Readiness;
    if record.passes(kind) {
        return !record.has_just_passed(kind);
    }
    record.probe_status(kind).map_or(0, |status| status.passes) + 1 >= probe.successes
}

pub(super) fn probing(
    shape: &ClusterShape,
    target: &ProbeTarget,
    record: &NodeRecord,
) -> Option<Probing> {
    let probe = record.policy.probes.of(target.kind)?;

    let is_marked =
        target.kind == ProbeKind::Readiness && is_pod(record) && is_becoming_ready(record, probe);
    let workload = record.stage.workload()?.with_mark(BECOMING_READY, is_marked);

    Some(Probing {
        provider: record.spec.provider.clone(),
        request: record.request(shape.uuid),
        lease: record.stage.lease()?.clone(),
        endpoint: record.stage.endpoint()?.clone(),
        session: record.stage.session()?,
        workload,
        kind: target.kind,
        probe: Arc::clone(probe),
    })
}
