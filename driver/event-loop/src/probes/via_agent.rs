//! Runs probes through a node's agent. The driver keeps the schedule, and the results count like
//! any others. If the agent is not connected, the result is unknown.

use std::{sync::Arc, time::Duration};

use driver_mailbox::agent::AgentCommand;
use executor_agent::protocol::{Answer, ProbeRequest, ToAgent};
use reconciler_core::{
    desired::{Probe, ProbeCheck, ProbeKind, ProbeOptions},
    id::{AttemptId, LogicalNodeId, SessionId, Uuid},
    observed::ProbeAnswer,
    redact::Redacted,
};
use tokio::time::Instant;

use super::{
    run::{Probes, is_pod, probing},
    schedule::ProbeTarget,
};
use crate::{
    agents::{messages::ProbeEvent, registry::Agents},
    context::Context,
};

/// The time that a result may take in addition to the probe's own timeout.
const RESULT_MARGIN: Duration = Duration::from_secs(10);

/// A probe that an agent is running.
#[derive(Clone, Debug)]
pub(super) struct AgentProbe {
    slot: LogicalNodeId,
    attempt: AttemptId,
    session: SessionId,
    kind: ProbeKind,
    probe: Arc<Probe>,
}

impl Probes {
    pub(crate) fn handle_agent_event(&mut self, cx: &mut Context, event: ProbeEvent) {
        match event {
            ProbeEvent::Answer { attempt, id, answer } => {
                self.handle_answer(cx, attempt, id, answer);
            }
            ProbeEvent::Disconnected(attempt) => self.expire_probes_of(cx, attempt),
        }
    }

    /// When the next probe that an agent is running times out.
    pub(crate) fn next_timeout(&self) -> Option<Instant> {
        self.pending.next_at()
    }

    /// Extends those timeouts after the driver was paused.
    pub(crate) fn postpone(&mut self, by: Duration) {
        self.pending.postpone(by);
    }

    /// Asks the agent to run a probe. `options` are present if it needs more than [`ToAgent::Ask`].
    pub(super) fn probe_via_agent(
        &mut self,
        cx: &mut Context,
        agents: &Agents,
        target: ProbeTarget,
        options: Option<Arc<ProbeOptions>>,
    ) {
        let ProbeTarget { slot, attempt, kind } = target;
        let record = cx.controller.cluster().record(&slot);
        let Some(record) = record.and_then(|record| record.of_attempt(attempt)) else { return };
        let probe = record.policy.probes.of(kind);
        let Some((probe, session)) = probe.zip(record.stage.session()) else { return };
        let probe = Arc::clone(probe);
        let time = Duration::from_millis(probe.timeout.get());
        let until = Instant::now() + time + RESULT_MARGIN;
        let uuid = attempt.uuid;
        let agent = agents.connection(uuid, session);
        let mut check = probe.check.clone();
        let is_filled = match (&mut check, cx.dispatcher.services()) {
            (ProbeCheck::Exec { argv }, Some(services)) => {
                services.fill_probe(&record.request(cx.controller.shape().uuid), argv)
            }
            _ => true,
        };
        let pending = AgentProbe { slot, attempt, session, kind, probe };
        if !is_filled {
            let why = Redacted::new("an address in its command is not known yet");
            return self.report(cx, pending, ProbeAnswer::Unknown(why));
        }
        let Some(agent) = agent else { return self.report_unknown(cx, pending) };
        let id = self.next_request_id;
        self.next_request_id = id.wrapping_add(1);
        let timeout_ms = pending.probe.timeout.get();
        agent.send(match options.map(Arc::unwrap_or_clone) {
            Some(options) => AgentCommand::Probe(ProbeRequest::new(id, check, options, timeout_ms)),
            None => AgentCommand::Send(ToAgent::Ask { id, check, timeout_ms }),
        });
        self.pending.insert((uuid, id), until, pending);
    }

    fn handle_answer(&mut self, cx: &mut Context, attempt: Uuid, id: u64, answer: Answer) {
        let Some((_, pending)) = self.pending.remove(&(attempt, id)) else { return };
        let group = &pending.slot.group;
        let redact = |text: &str| cx.controller.providers().secrets().last_lines(group, text);
        let answer = match answer {
            Answer::Passed => ProbeAnswer::Passed,
            Answer::Failed(text) => ProbeAnswer::Failed(redact(&text)),
            Answer::Unknown(text) => ProbeAnswer::Unknown(redact(&text)),
        };
        self.report(cx, pending, answer);
    }

    /// Reports the probes that timed out as unknown.
    pub(crate) fn expire_agent_probes(&mut self, cx: &mut Context, now: Instant) {
        for pending in self.pending.take_due(now) {
            self.report_unknown(cx, pending);
        }
    }

    /// Reports the probes of a disconnected agent as unknown.
    fn expire_probes_of(&mut self, cx: &mut Context, gone: Uuid) {
        for (_, pending) in self.pending.take_range((gone, 0)..=(gone, u64::MAX)) {
            self.report_unknown(cx, pending);
        }
    }

    fn report_unknown(&mut self, cx: &mut Context, pending: AgentProbe) {
        let why = Redacted::new("its agent is not responding");
        self.report(cx, pending, ProbeAnswer::Unknown(why));
    }

    fn report(&mut self, cx: &mut Context, pending: AgentProbe, answer: ProbeAnswer) {
        let AgentProbe { slot, attempt, session, kind, probe } = pending;
        let target = ProbeTarget { slot, attempt, kind };

        let record = cx.controller.cluster().record(&target.slot);
        let node = record.and_then(|record| record.of_attempt(attempt));
        let pod = node.filter(|node| is_pod(node));
        match pod.and_then(|pod| probing(cx.controller.shape(), &target, pod)) {
            Some(probing) if probing.session == session && probing.probe == probe => {
                cx.dispatcher.report_with_verdict(probing, answer);
            }
            _ => self.handle_result(cx, target.slot, attempt, session, kind, probe, answer),
        }
    }
}
