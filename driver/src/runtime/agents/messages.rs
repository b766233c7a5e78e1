//! Hearing agents: their door is opened, and what they say turns into facts. Who is let in stands in `admitting`.

use std::sync::Arc;

use checkpoint::store::Ticket;
use executor::agent::protocol::{Answer, FromAgent, ToAgent};
use reconciler_core::{
    desired::JoinMode,
    fold::Fact,
    id::{LogicalNodeId, Uuid},
    observed::{AgentNews, NodeRecord},
};
use tokio::{sync::oneshot, time::Instant};

use super::registry::{
    Agents, DOOR_TIME, Entrance, KNOCK_TIME, MISSED_AFTER, Missed, OPEN_AGAIN, SEQ_BASE, Seat,
};
use crate::{
    mailbox::agent::{AgentCommand, AgentEvent, ListenError, ListenRequest, Listening},
    runtime::context::Context,
    view::{OutputView, Refusal, RefusalKind, refusal::refuse},
};

/// An agent event that concerns the probes which agents run.
pub(crate) enum ProbeEvent {
    Answer { attempt: Uuid, id: u64, answer: Answer },
    Disconnected(Uuid),
}

impl Agents {
    /// Has the door to agents opened once a group joins by them.
    fn open_to_agents(&mut self, cx: &Context, now: Instant) {
        if !matches!(self.entrance, Entrance::Shut(until) if until <= now) {
            return;
        }
        let (Some(place), Some(doors)) = (&self.place, &self.doors) else { return };
        let shape = cx.controller.shape();
        if self.unasked == Some(shape.generation) {
            return;
        }
        if !shape.groups().any(|group| group.spec.join == JoinMode::Agent) {
            self.unasked = Some(shape.generation);
            return;
        }
        let (place, identity) = (place.clone(), self.identity.clone());
        self.entrance = match doors.send(ListenRequest { run: shape.uuid, place, identity }) {
            Ok(()) => Entrance::Opening(now + DOOR_TIME),
            // Nothing is served any more: the driver stops.
            Err(_gone) => Entrance::Shut(now + OPEN_AGAIN),
        };
    }

    fn opened(&mut self, cx: &Context, opened: Result<Listening, ListenError>) {
        match opened {
            Ok(Listening { grants, address }) => {
                tracing::info!(%address, "agents are listened to");
                cx.controller.providers().secrets().open_to_agents(Arc::clone(&grants));
                self.entrance = Entrance::Open;
            }
            Err(error) => {
                let cause = std::error::Error::source(&error).map(ToString::to_string);
                tracing::error!(%error, cause, "agents cannot join");
                self.entrance = Entrance::Shut(Instant::now() + OPEN_AGAIN);
            }
        }
    }

    /// Takes what comes of an agent.
    pub(crate) fn hear(&mut self, cx: &mut Context, event: AgentEvent) -> Option<ProbeEvent> {
        match event {
            AgentEvent::Listening(opened) => self.opened(cx, opened),
            AgentEvent::Join(knock) => self.judge(cx, knock, Instant::now() + KNOCK_TIME),
            AgentEvent::Frame { attempt, connection, frame } => {
                return self.said(cx, attempt, connection, frame);
            }
            AgentEvent::Disconnected { attempt, connection } => {
                self.seat(attempt, connection)?;
                let Seat { slot, attempt, session, .. } = self.seats.remove(&attempt)?;
                let lost_at = Instant::now() + MISSED_AFTER;
                self.missed.insert(attempt.uuid, lost_at, Missed { slot, attempt, session });
                return Some(ProbeEvent::Disconnected(attempt.uuid));
            }
        }
        None
    }

    /// Does what is due about agents; notes who is missed for too long.
    pub(crate) fn attend_agents(&mut self, cx: &mut Context, now: Instant) {
        self.open_to_agents(cx, now);
        self.end_waiting(cx, now);
    }

    /// Reports the agents that have been disconnected for too long as lost.
    pub(crate) fn report_lost(&mut self, cx: &mut Context, now: Instant) {
        for Missed { slot, attempt, session } in self.missed.take_due(now) {
            cx.facts.push(Fact::Agent { slot, attempt, session, news: AgentNews::Lost });
        }
    }

    /// Misses the agents of a record that joined an earlier driver.
    pub(crate) fn miss_agents(&mut self, record: &NodeRecord) {
        let lost_at = Instant::now() + MISSED_AFTER;
        for one in record.attempts() {
            let Some(agent) = &one.agent else { continue };
            if agent.lost_since.is_none() && !self.seats.contains_key(&one.attempt.uuid) {
                let (slot, attempt, session) = (one.slot.clone(), one.attempt, agent.session);
                let missed = Missed { slot, attempt, session };
                self.missed.insert(attempt.uuid, lost_at, missed);
            }
        }
    }

    fn said(
        &mut self,
        cx: &mut Context,
        attempt: Uuid,
        connection: u64,
        said: FromAgent,
    ) -> Option<ProbeEvent> {
        let seat = self.seat(attempt, connection)?;
        let (slot, attempt, session) = (seat.slot.clone(), seat.attempt, seat.session);
        let last = |text: &str| cx.controller.providers().secrets().last_lines(&slot.group, text);
        match said {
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
                    tracing::debug!(%slot, seq, "its workload wrote: {}", last(&text));
                }
                seat.output = cx.controller.providers().secrets().lines(&slot.group, &text);
            }
            FromAgent::Beat => {}
            FromAgent::Exit { seq: _, status, tail } => {
                let tail = last(&tail);
                let record = cx.controller.cluster().record(&slot);
                let record = record.and_then(|record| record.of_attempt(attempt));
                let workload = record.and_then(|one| one.exited_workload(session)).cloned();
                let Some(workload) = workload else {
                    seat.say(AgentCommand::Send(ToAgent::Taken));
                    return None;
                };
                self.leaving.insert(attempt.uuid);
                cx.facts.push(Fact::Exited { slot, attempt, workload, status, tail });
                cx.facts.set_trigger("exit");
            }
            FromAgent::Answer { id, answer } => {
                return Some(ProbeEvent::Answer { attempt: attempt.uuid, id, answer });
            }
        }
        None
    }

    /// What the agent of a slot told last of what its workload wrote.
    pub(crate) fn output(&self, cx: &Context, slot: &LogicalNodeId) -> Result<OutputView, Refusal> {
        let attempts =
            cx.controller.cluster().record(slot).into_iter().flat_map(|one| one.attempts());
        let seats = attempts.filter_map(|one| self.seats.get(&one.attempt.uuid));
        let told = seats.map(|seat| OutputView {
            slot: slot.clone(),
            attempt: seat.attempt.ordinal,
            lines: seat.output.iter().map(ToString::to_string).collect(),
        });
        told.into_iter().next().ok_or_else(|| {
            let message = format!("no agent is heard that tells what `{slot}` writes");
            refuse(RefusalKind::Invalid, message)
        })
    }

    /// Lets those agents go whose end the commit of `ticket` writes down.
    pub(crate) fn release_agents(&mut self, cx: &mut Context, ticket: Ticket) {
        let cluster = cx.controller.cluster();
        self.leaving.retain(|attempt| {
            let Some(seat) = self.seats.get(attempt) else { return false };
            let record = cluster.record(&seat.slot);
            let record = record.and_then(|record| record.of_attempt(seat.attempt));
            if record.is_some_and(|one| one.stage.session() == Some(seat.session)) {
                return true;
            }
            let (answer, written) = oneshot::channel();
            cx.journal.defer(ticket, (), answer);
            seat.say(AgentCommand::AckExit(written));
            false
        });
    }
}
