//! Asking workloads through their agents: the driver says when, the agent asks, and what came of it is counted as
//! anybody's answer is. An agent that is not there is no answer.

use std::{sync::Arc, time::Duration};

use executor::agent::protocol::{Answer, ProbeRequest, ToAgent};
use reconciler_core::{
    desired::{Probe, ProbeKind, ProbeOptions},
    id::{AttemptId, LogicalNodeId, SessionId, Uuid},
    observed::ProbeAnswer,
    redact::Redacted,
};
use tokio::time::Instant;

use super::{run::Probes, schedule::Place};
use crate::{
    mailbox::agent::AgentCommand,
    runtime::{
        agents::{messages::ProbeEvent, registry::Agents},
        context::Context,
    },
};

/// How much longer than its own time an answer of an agent may take on its way.
const ANSWER_MARGIN: Duration = Duration::from_secs(10);

/// A question that an agent was given.
#[derive(Clone, Debug)]
pub(super) struct Asked {
    slot: LogicalNodeId,
    attempt: AttemptId,
    session: SessionId,
    kind: ProbeKind,
    probe: Arc<Probe>,
}

impl Probes {
    pub(crate) fn handle_agent_event(&mut self, cx: &mut Context, event: ProbeEvent) {
        match event {
            ProbeEvent::Answer { attempt, id, answer } => self.answered(cx, attempt, id, answer),
            ProbeEvent::Disconnected(attempt) => self.give_up_questions_to(cx, attempt),
        }
    }

    /// When the next probe that an agent is running times out.
    pub(crate) fn next_timeout(&self) -> Option<Instant> {
        self.asked.next_at()
    }

    /// Extends those timeouts after the driver was paused.
    pub(crate) fn postpone(&mut self, by: Duration) {
        self.asked.postpone(by);
    }

    /// Has the agent at `place` run a probe. `options` are present if the probe needs more than [`ToAgent::Ask`].
    pub(super) fn ask_agent(
        &mut self,
        cx: &mut Context,
        agents: &Agents,
        place: Place,
        options: Option<Arc<ProbeOptions>>,
    ) {
        let Place { slot, attempt, kind } = place;
        let record = cx.controller.cluster().record(&slot);
        let Some(record) = record.and_then(|record| record.of_attempt(attempt)) else { return };
        let probe = record.policy.probes.of(kind);
        let Some((probe, session)) = probe.zip(record.stage.session()) else { return };
        let probe = Arc::clone(probe);
        let time = Duration::from_millis(probe.timeout.get());
        let until = Instant::now() + time + ANSWER_MARGIN;
        let uuid = attempt.uuid;
        let seat = agents.connection(uuid, session);
        let asked = Asked { slot, attempt, session, kind, probe };
        let Some(seat) = seat else { return self.unanswered(cx, asked) };
        let id = self.next_question;
        self.next_question = id.wrapping_add(1);
        let (check, timeout_ms) = (asked.probe.check.clone(), asked.probe.timeout.get());
        seat.say(match options.map(Arc::unwrap_or_clone) {
            Some(options) => AgentCommand::Probe(ProbeRequest::new(id, check, options, timeout_ms)),
            None => AgentCommand::Send(ToAgent::Ask { id, check, timeout_ms }),
        });
        self.asked.insert((uuid, id), until, asked);
    }

    /// Takes an answer of the agent of `attempt`.
    fn answered(&mut self, cx: &mut Context, attempt: Uuid, id: u64, answer: Answer) {
        let Some((_, asked)) = self.asked.remove(&(attempt, id)) else { return };
        let group = &asked.slot.group;
        let said = |text: &str| cx.controller.providers().secrets().last_lines(group, text);
        let answer = match answer {
            Answer::Passed => ProbeAnswer::Passed,
            Answer::Failed(text) => ProbeAnswer::Failed(said(&text)),
            Answer::Unknown(text) => ProbeAnswer::Unknown(said(&text)),
        };
        self.counted(cx, asked, answer);
    }

    /// Gives up the questions to which no answer came in time.
    pub(crate) fn give_up_questions(&mut self, cx: &mut Context, now: Instant) {
        for asked in self.asked.take_due(now) {
            self.unanswered(cx, asked);
        }
    }

    /// Gives up the questions to the agent of `gone`, which is not there any more.
    fn give_up_questions_to(&mut self, cx: &mut Context, gone: Uuid) {
        for (_, asked) in self.asked.take_range((gone, 0)..=(gone, u64::MAX)) {
            self.unanswered(cx, asked);
        }
    }

    fn unanswered(&mut self, cx: &mut Context, asked: Asked) {
        let why = Redacted::new("its agent is not heard of");
        self.counted(cx, asked, ProbeAnswer::Unknown(why));
    }

    fn counted(&mut self, cx: &mut Context, asked: Asked, answer: ProbeAnswer) {
        let Asked { slot, attempt, session, kind, probe } = asked;
        self.take_answer(cx, (slot, attempt), (session, kind, probe), answer);
    }
}
