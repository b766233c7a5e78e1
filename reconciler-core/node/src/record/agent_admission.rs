//! Decides whether an agent may join a node.
//!
//! A token alone does not identify an agent. The first agent to present it in a session is
//! accepted, and later connections must come from that same agent.

use crate::{
    desired::JoinMode,
    effect::CommandKind,
    id::{AgentSeal, SessionId},
    record::{facts::SessionStage, node::NodeRecord, stage::NodeStage},
    time::Timestamp,
};

/// The response to an agent that presents the token of an attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Admission {
    /// The agent is accepted for this session.
    Welcome(SessionId),
    /// The workload is still being started, so the agent should try again.
    Later,
    /// The agent is rejected for this reason.
    Refused(&'static str),
}

impl NodeRecord {
    /// Decides whether to accept an agent with `seal` that presents this attempt's token.
    ///
    /// `resumed` is the session that the agent claims to have joined before. `connected` is an
    /// agent that was already accepted but may not have been folded into the record yet.
    pub fn admits(
        &self,
        seal: AgentSeal,
        resumed: Option<SessionId>,
        connected: Option<(SessionId, AgentSeal)>,
    ) -> Admission {
        if self.spec.join != JoinMode::Agent {
            return Admission::Refused("the node is not configured to join through an agent");
        }
        let Some(session) = self.stage.session() else {
            if resumed.is_none() && self.is_under_way(CommandKind::StartBootstrap) {
                return Admission::Later;
            }
            return Admission::Refused("the attempt has no workload");
        };
        let folded = self.agent.as_ref().map(|agent| (agent.session, agent.seal));
        let known = folded.into_iter().chain(connected).find(|(of, _)| *of == session);
        match (known, resumed) {
            (Some((_, used_by)), _) if used_by != seal => {
                Admission::Refused("the token was used by another agent")
            }
            // A higher number comes from a lost journal; the workload was adopted under this
            // session.
            (_, Some(before)) if before < session => {
                Admission::Refused("the agent's session has ended")
            }
            (None, None) if self.deletion.is_some() => {
                Admission::Refused("the attempt is being deleted")
            }
            (Some(_) | None, _) => Admission::Welcome(session),
        }
    }

    /// Whether the node is waiting for its agent to join or to report the workload running.
    pub fn awaits_agent(&self) -> bool {
        let NodeStage::BootstrapRunning { session, .. } = &self.stage else { return false };
        let joined = self.agent.as_ref().is_some_and(|agent| agent.session == session.id);
        let runs = joined && session.stage == SessionStage::Converged;
        self.spec.join == JoinMode::Agent && !runs && self.deletion.is_none()
    }

    /// Whether contact with the agent of the current workload has been lost.
    pub fn misses_agent(&self) -> bool {
        let lost = self.agent.as_ref().filter(|agent| agent.lost_since.is_some());
        lost.is_some_and(|agent| Some(agent.session) == self.stage.session())
    }

    /// Whether the node joins through an agent that does not count as lost.
    #[doc(hidden)]
    pub fn has_agent(&self) -> bool {
        self.spec.join == JoinMode::Agent && !self.misses_agent()
    }

    /// The session and join deadline of a starting workload whose log tail has not been fetched
    /// yet.
    pub fn awaits_log_tail(&self) -> Option<(SessionId, Timestamp)> {
        let NodeStage::BootstrapRunning { session, .. } = &self.stage else { return None };
        let until = self.since.after(self.policy.timeouts.bootstrap);
        let needed = self.deletion.is_none() && self.said.is_none();
        needed.then_some((session.id, until))
    }
}
