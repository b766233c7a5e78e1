//! Messages between the event loop and the listener that agents connect to.

use std::{io, net::SocketAddr, path::PathBuf, sync::Arc};

use driver_config::AgentListenConfig;
use driver_protocol::Refusal;
use executor_agent::{
    Grants,
    protocol::{FromAgent, ProbeRequest, ToAgent, Welcome},
};
use reconciler_core::id::{AgentSeal, LogicalNodeId, SessionId, Uuid};
use tokio::sync::{mpsc, oneshot};
use tokio_rustls::rustls;

/// An event from the agent listener or one of its connections.
#[derive(Debug)]
pub enum AgentEvent {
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
pub struct JoinRequest {
    /// The slot that the agent claims.
    pub slot: LogicalNodeId,
    /// The attempt that its token belongs to.
    pub attempt: Uuid,
    /// Distinguishes this agent from others that have the same token.
    pub seal: AgentSeal,
    /// The session that it claims to have joined before.
    pub session: Option<SessionId>,
    pub connection: u64,
    /// True if the agent supports probe options.
    pub probe_options: bool,
    /// Sends commands to the agent.
    pub to: mpsc::UnboundedSender<AgentCommand>,
    pub answer: oneshot::Sender<Result<Welcome, JoinRejection>>,
}

/// The reason that an agent may not join.
#[derive(Clone, Copy, Debug)]
pub struct JoinRejection {
    pub why: &'static str,
    /// True if a retry may succeed.
    pub again: bool,
}

/// An instruction to the task that serves an agent's connection.
#[derive(Debug)]
pub enum AgentCommand {
    /// Send this frame.
    Send(ToAgent),
    /// Request a probe with options.
    Probe(ProbeRequest),
    /// Acknowledge the workload's exit once it is in the journal.
    AckExit(oneshot::Receiver<Result<(), Refusal>>),
}

/// Asks the API server to start listening for agents.
#[derive(Debug)]
pub struct ListenRequest {
    pub run: Uuid,
    pub config: AgentListenConfig,
    /// The listener closes when the sender is dropped.
    pub is_wanted: oneshot::Receiver<()>,
    /// The file with the listener's key and certificate.
    pub identity: PathBuf,
}

/// A listener that accepts agents.
#[derive(Debug)]
pub struct Listening {
    /// Issues and verifies join tokens.
    pub grants: Arc<Grants>,
    pub address: SocketAddr,
}

/// The agent listener could not be started. Nodes without agents are not affected.
#[derive(Debug, thiserror::Error)]
pub enum ListenError {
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
