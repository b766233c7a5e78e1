//! Letting agents in: who shows a token is judged by the record, and welcomed once its seal is on disk.
//!
//! A welcome that went out before that could be followed by a second one: a driver that dies in between leaves nothing
//! that tells its successor who showed the token first.

use checkpoint::store::Ticket;
use executor::agent::protocol::Welcome;
use reconciler_core::{
    fold::Fact,
    id::{LogicalNodeId, SessionId, Uuid},
    observed::{Admission, AgentNews, NodeRecord},
};
use tokio::time::Instant;

use super::registry::{Agents, HEARTBEAT, Seat};
use crate::{
    mailbox::agent::{JoinRejection, JoinRequest},
    runtime::context::Context,
    util::clock::millis,
};

/// Why one waits whose token another shows at this moment.
const OCCUPIED: JoinRejection = JoinRejection { why: "another agent is being let in", again: true };
/// Why one is to come back whose seal was not written down.
const UNWRITTEN: JoinRejection = JoinRejection { why: "it could not be written down", again: true };

impl Agents {
    /// Lets an agent in or turns it away; has it wait where that cannot be said yet, until `until` at most.
    pub(super) fn judge(&mut self, cx: &mut Context, knock: JoinRequest, until: Instant) {
        let occupied = self.entering.contains_key(&knock.attempt);
        match if occupied { Err(OCCUPIED) } else { self.admission(cx, &knock) } {
            Ok(welcome) if is_sealed(cx, &knock, welcome.session) => {
                // One that comes back is not lost any more.
                tell_joined(cx, &knock, welcome.session);
                self.register(cx, knock, welcome);
            }
            Ok(welcome) => self.enter(cx, knock, welcome.session),
            Err(JoinRejection { again: true, .. }) if Instant::now() < until => {
                self.waiting.insert((knock.slot.clone(), knock.connection), until, knock);
            }
            Err(turned) => turn_away(knock, turned),
        }
    }

    /// Judges those anew that wait for what becomes of `slot`.
    pub(crate) fn judge_waiting(&mut self, cx: &mut Context, slot: &LogicalNodeId) {
        if self.waiting.next_at().is_none() {
            return;
        }
        let range = (slot.clone(), 0)..=(slot.clone(), u64::MAX);
        for (until, knock) in self.waiting.take_range(range) {
            self.judge(cx, knock, until);
        }
    }

    /// Turns those away who waited long enough.
    pub(super) fn end_waiting(&mut self, cx: &mut Context, now: Instant) {
        for knock in self.waiting.take_due(now) {
            self.judge(cx, knock, now);
        }
    }

    /// Notes that the pass that ran last folded the seals of those who enter, and that `ticket` writes them down.
    pub(crate) fn note_entering(&mut self, cx: &mut Context, ticket: Option<Ticket>) {
        for attempt in std::mem::take(&mut self.unfolded) {
            let Some(knock) = self.entering.get(&attempt) else { continue };
            let record = attempt_of(cx, knock);
            let is_folded = record.is_some_and(|one| {
                one.agent.as_ref().is_some_and(|agent| {
                    agent.seal == knock.seal && one.stage.session() == Some(agent.session)
                })
            });
            match ticket.filter(|_| is_folded) {
                Some(ticket) => self.unanswered.push_back((ticket, attempt)),
                None => self.end_entering(cx, attempt, false),
            }
        }
    }

    /// Lets those in whose seals are on disk with `ticket`; those whose seals the journal refused come back.
    pub(crate) fn settle_entering(&mut self, cx: &mut Context, ticket: Ticket, is_kept: bool) {
        while self.unanswered.front().is_some_and(|(waits, _)| *waits <= ticket) {
            let Some((_, attempt)) = self.unanswered.pop_front() else { return };
            self.end_entering(cx, attempt, is_kept);
        }
    }

    fn end_entering(&mut self, cx: &mut Context, attempt: Uuid, is_kept: bool) {
        let Some(knock) = self.entering.remove(&attempt) else { return };
        let slot = knock.slot.clone();
        if is_kept {
            match self.admission(cx, &knock) {
                Ok(welcome) => self.register(cx, knock, welcome),
                Err(turned) => turn_away(knock, turned),
            }
        } else {
            // What is folded is to be written still before anybody is let in by it.
            cx.controller.mark_unwritten(slot.clone());
            turn_away(knock, UNWRITTEN);
        }
        self.judge_waiting(cx, &slot);
    }

    fn admission(&self, cx: &Context, knock: &JoinRequest) -> Result<Welcome, JoinRejection> {
        let gone = JoinRejection { why: "there is no such attempt", again: false };
        let record = attempt_of(cx, knock).ok_or(gone)?;
        let seated = self.seats.get(&knock.attempt).map(|seat| (seat.session, seat.seal));
        match record.admits(knock.seal, knock.session, seated) {
            Admission::Welcome(session) => Ok(Welcome {
                session,
                fence: cx.controller.fence(),
                heartbeat_ms: millis(HEARTBEAT).get(),
                // Its provider ends it by force after the whole grace: its end is told before that.
                grace_ms: record.policy.stop_grace.get().saturating_mul(9) / 10,
            }),
            Admission::Later => {
                Err(JoinRejection { why: "its start is still under way", again: true })
            }
            Admission::Refused(why) => Err(JoinRejection { why, again: false }),
        }
    }

    /// Has its seal written down first.
    fn enter(&mut self, cx: &mut Context, knock: JoinRequest, session: SessionId) {
        if tell_joined(cx, &knock, session) {
            self.unfolded.push(knock.attempt);
            self.entering.insert(knock.attempt, knock);
        }
    }

    fn register(&mut self, cx: &Context, knock: JoinRequest, welcome: Welcome) {
        let Some(attempt) = attempt_of(cx, &knock).map(|record| record.attempt) else { return };
        let session = welcome.session;
        let JoinRequest { slot, seal, connection, probe_options, to, answer, .. } = knock;
        if answer.send(Ok(welcome)).is_err() {
            return;
        }
        self.missed.remove(&attempt.uuid);
        let seat = Seat {
            slot,
            attempt,
            session,
            seal,
            connection,
            probe_options,
            to,
            output: Vec::new(),
        };
        self.seats.insert(attempt.uuid, seat);
    }
}

fn turn_away(knock: JoinRequest, turned: JoinRejection) {
    tracing::info!(slot = %knock.slot, attempt = %knock.attempt, why = turned.why, "an agent was turned away");
    // One that went away meanwhile needs no answer.
    drop(knock.answer.send(Err(turned)));
}

fn attempt_of<'a>(cx: &'a Context, knock: &JoinRequest) -> Option<&'a NodeRecord> {
    let record = cx.controller.cluster().record(&knock.slot)?;
    record.attempts().find(|one| one.attempt.uuid == knock.attempt)
}

/// True if the journal has its seal: nobody enters for its attempt, and what is folded is written.
fn is_sealed(cx: &Context, knock: &JoinRequest, session: SessionId) -> bool {
    let agent = attempt_of(cx, knock).and_then(|record| record.agent.as_ref());
    let is_known = agent.is_some_and(|one| one.session == session && one.seal == knock.seal);
    is_known && !cx.controller.recorder().is_unwritten(&knock.slot)
}

/// Folds that it joined, with the next pass.
fn tell_joined(cx: &mut Context, knock: &JoinRequest, session: SessionId) -> bool {
    let Some(attempt) = attempt_of(cx, knock).map(|record| record.attempt) else {
        return false;
    };
    let news = AgentNews::Joined(knock.seal);
    cx.facts.push(Fact::Agent { slot: knock.slot.clone(), attempt, session, news });
    cx.facts.set_trigger("agent");
    true
}
