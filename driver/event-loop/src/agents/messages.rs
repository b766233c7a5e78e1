//! Opens and closes the agent listener, and turns the agents' messages into facts.

use std::sync::Arc;

use checkpoint::store::Ticket;
use driver_mailbox::agent::{AgentCommand, AgentEvent, ListenError, ListenRequest, Listening};
use driver_protocol::{OutputView, Refusal, RefusalKind, refusal::refuse};
use executor_agent::protocol::{Answer, FromAgent, ToAgent};
use reconciler_core::{
    desired::JoinMode,
    fold::Fact,
    id::{LogicalNodeId, Uuid},
    observed::{AgentNews, NodeRecord},
};
use tokio::{sync::oneshot, time::Instant};

use super::registry::{
    AgentConnection, Agents, Disconnected, JOIN_WAIT, LISTEN_RETRY, LISTEN_WAIT, LOST_AFTER,
    ListenerState, SEQ_BASE,
};
use crate::context::Context;

/// An agent event that concerns the probes which agents run.
pub(crate) enum ProbeEvent {
    Answer { attempt: Uuid, id: u64, answer: Answer },
    Disconnected(Uuid),
}

impl Agents {
    /// True if a group joins through agents, or still has a node that does.
    fn needs_listener(&mut self, cx: &Context) -> bool {
        let shape = cx.controller.shape();
        if let Some((generation, is_needed)) = self.needed_in
            && generation == shape.generation
        {
            return is_needed;
        }

        let is_declared = shape.groups().any(|group| group.spec.join == JoinMode::Agent);
        if !is_declared {
            let records = cx.controller.cluster().groups().flat_map(|(_, group)| group.records());
            let mut attempts = records.flat_map(|record| record.attempts());
            // This is not cached, because the last such node goes within the generation.
            if attempts.any(|one| one.spec.join == JoinMode::Agent) {
                return true;
            }
        }
        self.needed_in = Some((shape.generation, is_declared));
        is_declared
    }

    /// Closes the listener once the last agent has disconnected.
    fn stop_listener(&mut self, now: Instant) {
        if matches!(self.listener, ListenerState::Running) && self.connected.is_empty() {
            tracing::info!("no longer listening for agents");
            self.keep_open = None;
            self.listener = ListenerState::Stopped(now);
        }
    }

    fn start_listener(&mut self, cx: &Context, now: Instant) {
        if !matches!(self.listener, ListenerState::Stopped(until) if until <= now) {
            return;
        }
        let (Some(config), Some(listen_requests)) = (&self.config, &self.listen_requests) else {
            return;
        };

        let (keep_open, is_wanted) = oneshot::channel();
        let request = ListenRequest {
            run: cx.controller.shape().uuid,
            config: config.clone(),
            identity: self.identity.clone(),
            is_wanted,
        };
        self.keep_open = Some(keep_open);
        self.listener = match listen_requests.send(request) {
            Ok(()) => ListenerState::Starting(now + LISTEN_WAIT),
            // The API server has ended because the driver is stopping.
            Err(_gone) => ListenerState::Stopped(now + LISTEN_RETRY),
        };
    }

    fn handle_listening(&mut self, cx: &Context, result: Result<Listening, ListenError>) {
        match result {
            Ok(Listening { grants, address }) => {
                tracing::info!(%address, "listening for agents");
                cx.controller.providers().secrets().open_to_agents(Arc::clone(&grants));
                self.listener = ListenerState::Running;
            }
            Err(error) => {
                let cause = std::error::Error::source(&error).map(ToString::to_string);
                tracing::error!(%error, cause, "agents cannot join");
                self.listener = ListenerState::Stopped(Instant::now() + LISTEN_RETRY);
            }
        }
    }

    /// Handles an event from the listener. Returns it if it concerns a probe.
    pub(crate) fn handle_agent_event(
        &mut self,
        cx: &mut Context,
        event: AgentEvent,
    ) -> Option<ProbeEvent> {
        match event {
            AgentEvent::Listening(result) => self.handle_listening(cx, result),
            AgentEvent::Join(request) => {
                self.handle_join_request(cx, request, Instant::now() + JOIN_WAIT);
            }
            AgentEvent::Frame { attempt, connection, frame } => {
                return self.handle_frame(cx, attempt, connection, frame);
            }
            AgentEvent::Disconnected { attempt, connection } => {
                self.current_connection(attempt, connection)?;
                let AgentConnection { slot, attempt, session, .. } =
                    self.connected.remove(&attempt)?;
                let lost_at = Instant::now() + LOST_AFTER;
                self.disconnected.insert(
                    attempt.uuid,
                    lost_at,
                    Disconnected { slot, attempt, session },
                );
                return Some(ProbeEvent::Disconnected(attempt.uuid));
            }
        }
        None
    }

    /// Opens or closes the listener as needed, and times out join requests.
    pub(crate) fn poll(&mut self, cx: &mut Context, now: Instant) {
        if self.needs_listener(cx) {
            self.start_listener(cx, now);
        } else {
            self.stop_listener(now);
        }
        self.expire_waiting(cx, now);
    }

    /// Reports the agents that have been disconnected for too long as lost.
    pub(crate) fn report_lost(&mut self, cx: &mut Context, now: Instant) {
        for Disconnected { slot, attempt, session } in self.disconnected.take_due(now) {
            cx.facts.push(Fact::Agent { slot, attempt, session, news: AgentNews::Lost });
        }
    }

    /// Starts the reconnect timeout for the agents of `record` that joined an earlier driver.
    pub(crate) fn await_reconnect(&mut self, record: &NodeRecord) {
        let lost_at = Instant::now() + LOST_AFTER;
        for one in record.attempts() {
            let Some(agent) = &one.agent else { continue };
            if agent.lost_since.is_none() && !self.connected.contains_key(&one.attempt.uuid) {
                let (slot, attempt, session) = (one.slot.clone(), one.attempt, agent.session);
                let disconnected = Disconnected { slot, attempt, session };
                self.disconnected.insert(attempt.uuid, lost_at, disconnected);
            }
        }
    }

    fn handle_frame(
        &mut self,
        cx: &mut Context,
        attempt: Uuid,
        connection: u64,
        frame: FromAgent,
    ) -> Option<ProbeEvent> {
        let agent = self.current_connection(attempt, connection)?;
        let (slot, attempt, session) = (agent.slot.clone(), agent.attempt, agent.session);
        let last = |text: &str| cx.controller.providers().secrets().last_lines(&slot.group, text);
        match frame {
            FromAgent::Stage { seq, stage, line } => {
                if let Some(line) = line {
                    tracing::info!(%slot, ?stage, "{}", last(&line));
                }
                let seq = SEQ_BASE.saturating_add(seq);
                cx.facts.push(Fact::Session { slot, attempt, session, seq, stage });
                cx.facts.set_trigger("agent");
            }
            FromAgent::Tail { seq, text } => {
                if tracing::enabled!(tracing::Level::DEBUG) {
                    tracing::debug!(%slot, seq, "workload output: {}", last(&text));
                }
                agent.output = cx.controller.providers().secrets().lines(&slot.group, &text);
            }
            FromAgent::Beat => {}
            FromAgent::Exit { seq: _, status, tail } => {
                let tail = last(&tail);
                let record = cx.controller.cluster().record(&slot);
                let record = record.and_then(|record| record.of_attempt(attempt));
                let workload = record.and_then(|one| one.exited_workload(session)).cloned();
                let Some(workload) = workload else {
                    agent.send(AgentCommand::Send(ToAgent::Taken));
                    return None;
                };
                self.exiting.insert(attempt.uuid);
                cx.facts.push(Fact::Exited { slot, attempt, workload, status, tail });
                cx.facts.set_trigger("exit");
            }
            FromAgent::Answer { id, answer } => {
                return Some(ProbeEvent::Answer { attempt: attempt.uuid, id, answer });
            }
        }
        None
    }

    /// The last output that the agent of `slot` reported.
    pub(crate) fn output(&self, cx: &Context, slot: &LogicalNodeId) -> Result<OutputView, Refusal> {
        let attempts =
            cx.controller.cluster().record(slot).into_iter().flat_map(|one| one.attempts());
        let connected = attempts.filter_map(|one| self.connected.get(&one.attempt.uuid));
        let views = connected.map(|agent| OutputView {
            slot: slot.clone(),
            attempt: agent.attempt.ordinal,
            lines: agent.output.iter().map(ToString::to_string).collect(),
        });
        views.into_iter().next().ok_or_else(|| {
            let message = format!("cannot get the output of `{slot}`: its agent is not connected");
            refuse(RefusalKind::Invalid, message)
        })
    }

    /// Acknowledges each exit that the commit of `ticket` journals, once that commit is durable.
    pub(crate) fn acknowledge_exits(&mut self, cx: &mut Context, ticket: Ticket) {
        let cluster = cx.controller.cluster();
        self.exiting.retain(|attempt| {
            let Some(agent) = self.connected.get(attempt) else { return false };
            let record = cluster.record(&agent.slot);
            let record = record.and_then(|record| record.of_attempt(agent.attempt));
            if record.is_some_and(|one| one.stage.session() == Some(agent.session)) {
                return true;
            }
            let (answer, written) = oneshot::channel();
            cx.journal.defer(ticket, (), answer);
            agent.send(AgentCommand::AckExit(written));
            false
        });
    }
}
