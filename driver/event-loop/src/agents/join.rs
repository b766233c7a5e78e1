//! Handles join requests. An agent is checked against its node's record, and is welcomed only once
//! its seal is in the journal.
//!
//! If the welcome went out earlier and the driver crashed, the next driver would not know which
//! agent used the token first, and could welcome a second one.

use checkpoint::store::Ticket;
use driver_controller::clock::millis;
use driver_mailbox::agent::{JoinRejection, JoinRequest};
use executor_agent::protocol::Welcome;
use reconciler_core::{
    fold::Fact,
    id::{LogicalNodeId, SessionId, Uuid},
    observed::{Admission, AgentNews, NodeRecord},
};
use tokio::time::Instant;

use super::registry::{AgentConnection, Agents, HEARTBEAT};
use crate::context::Context;

/// Another agent is joining with the same token.
const OCCUPIED: JoinRejection =
    JoinRejection { why: "another agent is joining with the same token", again: true };
/// The journal rejected the commit with the agent's seal.
const UNWRITTEN: JoinRejection =
    JoinRejection { why: "the driver could not write the join to its journal", again: true };

impl Agents {
    /// Accepts or rejects an agent. If that cannot be decided yet, the request waits until `until`.
    pub(super) fn handle_join_request(
        &mut self,
        cx: &mut Context,
        request: JoinRequest,
        until: Instant,
    ) {
        let occupied = self.joining.contains_key(&request.attempt);
        match if occupied { Err(OCCUPIED) } else { self.admission(cx, &request) } {
            Ok(welcome) if is_sealed(cx, &request, welcome.session) => {
                // An agent that reconnects no longer counts as lost.
                report_joined(cx, &request, welcome.session);
                self.register(cx, request, welcome);
            }
            Ok(welcome) => self.begin_join(cx, request, welcome.session),
            Err(JoinRejection { again: true, .. }) if Instant::now() < until => {
                self.waiting.insert((request.slot.clone(), request.connection), until, request);
            }
            Err(rejection) => reject(request, rejection),
        }
    }

    /// Retries the requests that wait for the record of `slot` to change.
    pub(crate) fn retry_waiting(&mut self, cx: &mut Context, slot: &LogicalNodeId) {
        if self.waiting.next_at().is_none() {
            return;
        }
        let range = (slot.clone(), 0)..=(slot.clone(), u64::MAX);
        for (until, request) in self.waiting.take_range(range) {
            self.handle_join_request(cx, request, until);
        }
    }

    /// Decides the requests that have waited until their deadline.
    pub(super) fn expire_waiting(&mut self, cx: &mut Context, now: Instant) {
        for request in self.waiting.take_due(now) {
            self.handle_join_request(cx, request, now);
        }
    }

    /// Records that the last pass folded the seals of the joining agents, and that `ticket`
    /// journals them.
    pub(crate) fn note_pass(&mut self, cx: &mut Context, ticket: Option<Ticket>) {
        for attempt in std::mem::take(&mut self.unfolded) {
            let Some(request) = self.joining.get(&attempt) else { continue };
            let record = attempt_of(cx, request);
            let is_folded = record.is_some_and(|one| {
                one.agent.as_ref().is_some_and(|agent| {
                    agent.seal == request.seal && one.stage.session() == Some(agent.session)
                })
            });
            match ticket.filter(|_| is_folded) {
                Some(ticket) => self.uncommitted.push_back((ticket, attempt)),
                None => self.finish_join(cx, attempt, false),
            }
        }
    }

    /// Welcomes the agents whose seals were in the commit of `ticket`. If the journal rejected it,
    /// asks them to retry.
    pub(crate) fn note_commit_result(
        &mut self,
        cx: &mut Context,
        ticket: Ticket,
        is_durable: bool,
    ) {
        while self.uncommitted.front().is_some_and(|(waits, _)| *waits <= ticket) {
            let Some((_, attempt)) = self.uncommitted.pop_front() else { return };
            self.finish_join(cx, attempt, is_durable);
        }
    }

    fn finish_join(&mut self, cx: &mut Context, attempt: Uuid, is_durable: bool) {
        let Some(request) = self.joining.remove(&attempt) else { return };
        let slot = request.slot.clone();
        if is_durable {
            match self.admission(cx, &request) {
                Ok(welcome) => self.register(cx, request, welcome),
                Err(rejection) => reject(request, rejection),
            }
        } else {
            // The seal is already folded. It must be journaled before any agent is accepted with
            // it.
            cx.controller.mark_unwritten(slot.clone());
            reject(request, UNWRITTEN);
        }
        self.retry_waiting(cx, &slot);
    }

    fn admission(&self, cx: &Context, request: &JoinRequest) -> Result<Welcome, JoinRejection> {
        let gone = JoinRejection { why: "the agent's attempt no longer exists", again: false };
        let record = attempt_of(cx, request).ok_or(gone)?;
        let connected =
            self.connected.get(&request.attempt).map(|agent| (agent.session, agent.seal));
        match record.admits(request.seal, request.session, connected) {
            Admission::Welcome(session) => Ok(Welcome {
                session,
                fence: cx.controller.fence(),
                heartbeat_ms: millis(HEARTBEAT).get(),
                // The provider sends SIGKILL after the full grace period, so leave time to report
                // the exit.
                grace_ms: record.policy.stop_grace.get().saturating_mul(9) / 10,
            }),
            Admission::Later => {
                Err(JoinRejection { why: "the node is still starting", again: true })
            }
            Admission::Refused(why) => Err(JoinRejection { why, again: false }),
        }
    }

    /// Starts to journal the agent's seal. The welcome follows once that is durable.
    fn begin_join(&mut self, cx: &mut Context, request: JoinRequest, session: SessionId) {
        if report_joined(cx, &request, session) {
            self.unfolded.push(request.attempt);
            self.joining.insert(request.attempt, request);
        }
    }

    fn register(&mut self, cx: &Context, request: JoinRequest, welcome: Welcome) {
        let Some(attempt) = attempt_of(cx, &request).map(|record| record.attempt) else { return };
        let session = welcome.session;
        let JoinRequest { slot, seal, connection, probe_options, to, answer, .. } = request;
        if answer.send(Ok(welcome)).is_err() {
            return;
        }
        self.disconnected.remove(&attempt.uuid);
        let agent = AgentConnection {
            slot,
            attempt,
            session,
            seal,
            connection,
            probe_options,
            to,
            output: Vec::new(),
        };
        self.connected.insert(attempt.uuid, agent);
    }
}

fn reject(request: JoinRequest, rejection: JoinRejection) {
    tracing::info!(slot = %request.slot, attempt = %request.attempt, why = rejection.why, "rejected an agent");
    // Sending fails only if the agent has disconnected.
    drop(request.answer.send(Err(rejection)));
}

fn attempt_of<'a>(cx: &'a Context, request: &JoinRequest) -> Option<&'a NodeRecord> {
    let record = cx.controller.cluster().record(&request.slot)?;
    record.attempts().find(|one| one.attempt.uuid == request.attempt)
}

/// True if the agent's seal is folded and journaled.
fn is_sealed(cx: &Context, request: &JoinRequest, session: SessionId) -> bool {
    let agent = attempt_of(cx, request).and_then(|record| record.agent.as_ref());
    let is_known = agent.is_some_and(|one| one.session == session && one.seal == request.seal);
    is_known && !cx.controller.recorder().is_unwritten(&request.slot)
}

/// Queues the fact that the agent has joined. Returns false if its attempt is gone.
fn report_joined(cx: &mut Context, request: &JoinRequest, session: SessionId) -> bool {
    let Some(attempt) = attempt_of(cx, request).map(|record| record.attempt) else {
        return false;
    };
    let news = AgentNews::Joined(request.seal);
    cx.facts.push(Fact::Agent { slot: request.slot.clone(), attempt, session, news });
    cx.facts.set_trigger("agent");
    true
}
