//! Folds agent events. A join is recorded; a lost connection is only reported. The output of a
//! session that has not joined is kept for its failure message.

use crate::{
    fold::{node_update::NodeUpdate, verdict::Verdict},
    id::SessionId,
    record::{AgentFacts, AgentNews, EventKind, NodeStage},
    redact::Redacted,
};
use alloc::boxed::Box;

/// Folds an event from the agent of `session`.
pub fn fold_event(f: &mut NodeUpdate<'_>, session: SessionId, news: AgentNews) -> Verdict {
    if f.record.stage.session() != Some(session) {
        return Verdict::Stale;
    }
    let now = f.now;
    let known = f.record.agent.as_deref_mut().filter(|agent| agent.session == session);
    let event = match (known, news) {
        (Some(agent), AgentNews::Joined(seal)) if agent.seal != seal => return Verdict::Illegal,
        (Some(agent), AgentNews::Joined(_) | AgentNews::Back) => {
            agent.lost_since.take().map(|_lost| AgentNews::Back)
        }
        (Some(agent), AgentNews::Lost) => {
            let news = agent.lost_since.is_none();
            agent.lost_since.get_or_insert(now);
            news.then_some(AgentNews::Lost)
        }
        (None, AgentNews::Joined(seal)) => {
            f.record.agent = Some(Box::new(AgentFacts { session, seal, lost_since: None }));
            Some(news)
        }
        (None, AgentNews::Lost | AgentNews::Back) => return Verdict::Stale,
    };
    let Some(event) = event else { return Verdict::Unchanged };
    f.emit(EventKind::Agent(event));
    Verdict::Applied
}

/// Keeps the latest output of a session that has not joined, for a later failure to quote.
pub fn fold_output(f: &mut NodeUpdate<'_>, session: SessionId, tail: Redacted) -> Verdict {
    let NodeStage::BootstrapRunning { session: known, .. } = &f.record.stage else {
        return Verdict::Unchanged;
    };
    if known.id != session {
        return Verdict::Stale;
    }
    if f.record.said.as_deref() == Some(&tail) {
        return Verdict::Unchanged;
    }
    f.record.said = Some(Box::new(tail));
    Verdict::Applied
}
