//! Messages between the event loop and the listener that agents connect to.

use std::{io, net::SocketAddr, path::PathBuf, sync::Arc};

use executor::agent::{
    Grants,
    protocol::{FromAgent, ProbeRequest, ToAgent, Welcome},
};
use reconciler_core::id::{AgentSeal, LogicalNodeId, SessionId, Uuid};
use tokio::sync::{mpsc, oneshot};
use tokio_rustls::rustls;

use crate::{config::sections::agent::AgentListenConfig, view::Refusal};

/// An event from the agent listener or one of its connections.
#[derive(Debug)]
pub(crate) enum AgentEvent {
    /// The result of a [`ListenRequest`].
    Listening(Result<Listening, ListenError>),
    /// An agent with a valid token asks to join.
    Join(JoinRequest),
    /// A joined agent sent a frame.
    Frame { attempt: Uuid, connection: u64, frame: FromAgent },
    /// The connection of a joined agent closed.
    Disconnected { attempt: Uuid, connection: u64 },
}

/// An agent's request to join.
#[derive(Debug)]
pub(crate) struct JoinRequest {
    /// The slot that the agent claims.
    pub(crate) slot: LogicalNodeId,
    /// The attempt that its token belongs to.
    pub(crate) attempt: Uuid,
    /// Distinguishes this agent from others that have the same token.
    pub(crate) seal: AgentSeal,
    /// The session that it claims to have joined before.
    pub(crate) session: Option<SessionId>,
    pub(crate) connection: u64,
    /// True if the agent supports probe options.
    pub(crate) probe_options: bool,
    /// Sends commands to the agent.
    pub(crate) to: mpsc::UnboundedSender<AgentCommand>,
    pub(crate) answer: oneshot::Sender<Result<Welcome, JoinRejection>>,
}

/// The reason that an agent may not join.
#[derive(Clone, Copy, Debug)]
pub(crate) struct JoinRejection {
    pub(crate) why: &'static str,
    /// True if a retry may succeed.
    pub(crate) again: bool,
}

/// An instruction to the task that serves an agent's connection.
#[derive(Debug)]
pub(crate) enum AgentCommand {
    /// Send this frame.
    Send(ToAgent),
    /// Request a probe with options.
    Probe(ProbeRequest),
    /// Acknowledge the workload's exit once it is in the journal.
    AckExit(oneshot::Receiver<Result<(), Refusal>>),
}

/// Asks the API server to start listening for agents.
#[derive(Debug)]
pub(crate) struct ListenRequest {
    pub(crate) run: Uuid,
    pub(crate) config: AgentListenConfig,
    /// The file with the listener's key and certificate.
    pub(crate) identity: PathBuf,
}

/// A listener that accepts agents.
#[derive(Debug)]
pub(crate) struct Listening {
    /// Issues and verifies join tokens.
    pub(crate) grants: Arc<Grants>,
    pub(crate) address: SocketAddr,
}

/// The agent listener could not be started. Nodes without agents are not affected.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ListenError {
    #[error("cannot read or create the agent listener's identity file {}", path.display())]
    Identity {
        path: PathBuf,
        #[source]
        source: io::Error,
    },
    #[error("the agent listener's key or certificate is invalid")]
    Tls(#[from] rustls::Error),
    #[error("starting the agent listener was interrupted")]
    Broken(#[source] io::Error),
    #[error("cannot listen for agents on {address}")]
    Bind {
        address: SocketAddr,
        #[source]
        source: io::Error,
    },
}
