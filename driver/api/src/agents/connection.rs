//! Handles one agent connection: authenticates it, then relays frames between the agent and the
//! event loop.

use std::{io, time::Duration};

use driver_mailbox::{
    agent::{AgentCommand, AgentEvent, JoinRejection, JoinRequest},
    message::Message,
};
use executor_agent::{
    Grants,
    protocol::{Frames, FromAgent, Greeting, Hello, ToAgent, VERSION, Welcome, send},
};
use reconciler_core::id::Uuid;
use tokio::{
    net::TcpStream,
    sync::{mpsc, oneshot},
    time::{Instant, timeout, timeout_at},
};
use tokio_rustls::TlsAcceptor;

use crate::server::limits::{HANDSHAKE_TIME, HEAD_TIME};

/// A connection is closed after this long without a frame: three heartbeats.
const SILENCE: Duration = Duration::from_secs(15);

/// Reports the disconnect to the event loop when dropped, however the connection ends.
struct DisconnectGuard {
    inbox: mpsc::UnboundedSender<Message>,
    attempt: Uuid,
    connection: u64,
}

impl Drop for DisconnectGuard {
    fn drop(&mut self) {
        let Self { attempt, connection, .. } = *self;
        // Sending fails only if the driver has stopped.
        drop(self.inbox.send(Message::Agent(AgentEvent::Disconnected { attempt, connection })));
    }
}

/// Serves one agent connection until it closes.
pub(super) async fn serve_agent(
    stream: TcpStream,
    acceptor: &TlsAcceptor,
    grants: &Grants,
    inbox: mpsc::UnboundedSender<Message>,
    connection: u64,
) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let stream = timeout(HANDSHAKE_TIME, acceptor.accept(stream)).await??;
    let (read, mut write) = tokio::io::split(stream);
    let mut frames = Frames::new(read);
    let greeting = timeout(HEAD_TIME, frames.next::<Greeting>()).await??;
    let (to, commands) = mpsc::unbounded_channel();
    let attempt = greeting.hello.attempt;
    let rejection = match request_join(greeting, grants, &inbox, connection, to).await {
        Ok(welcome) => {
            let guard = DisconnectGuard { inbox, attempt, connection };
            send(&mut write, &ToAgent::Welcome(welcome)).await?;
            return relay(&mut frames, &mut write, commands, &guard).await;
        }
        Err(rejection) => rejection,
    };
    let JoinRejection { why, again } = rejection;
    send(&mut write, &ToAgent::Refused { why: why.to_owned(), again }).await
}

/// Checks the agent's protocol version and token, then asks the event loop to admit it.
async fn request_join(
    greeting: Greeting,
    grants: &Grants,
    inbox: &mpsc::UnboundedSender<Message>,
    connection: u64,
    to: mpsc::UnboundedSender<AgentCommand>,
) -> Result<Welcome, JoinRejection> {
    let Greeting { hello, probe_options, .. } = greeting;
    let permanent = |why| JoinRejection { why, again: false };
    if hello.version != VERSION {
        return Err(permanent("the agent's protocol version is not supported"));
    }
    if !grants.knows(&hello) {
        tracing::warn!(slot = %hello.slot, attempt = %hello.attempt, "rejected an agent: its token is invalid");
        return Err(permanent("the token is invalid"));
    }
    let (answer, reply) = oneshot::channel();
    let seal = hello.seal();
    let Hello { slot, attempt, session, .. } = hello;
    let request =
        JoinRequest { slot, attempt, seal, session, connection, probe_options, to, answer };
    let stopping = || JoinRejection { why: "the driver is shutting down", again: true };
    inbox.send(Message::Agent(AgentEvent::Join(request))).map_err(|_gone| stopping())?;
    reply.await.unwrap_or_else(|_gone| Err(stopping()))
}

/// Relays frames in both directions until one side closes or times out.
async fn relay<R, W>(
    frames: &mut Frames<R>,
    write: &mut W,
    mut commands: mpsc::UnboundedReceiver<AgentCommand>,
    guard: &DisconnectGuard,
) -> io::Result<()>
where
    R: tokio::io::AsyncRead + Unpin,
    W: tokio::io::AsyncWrite + Unpin,
{
    let DisconnectGuard { inbox, attempt, connection } = guard;
    let (attempt, connection) = (*attempt, *connection);
    let mut deadline = Instant::now() + SILENCE;
    loop {
        let frame = tokio::select! {
            received = timeout_at(deadline, frames.next::<FromAgent>()) => {
                let received = received??;
                deadline = Instant::now() + SILENCE;
                if received == FromAgent::Beat {
                    ToAgent::Beat
                } else {
                    let event = AgentEvent::Frame { attempt, connection, frame: received };
                    if inbox.send(Message::Agent(event)).is_err() {
                        return Ok(());
                    }
                    continue;
                }
            }
            command = commands.recv() => match command {
                Some(AgentCommand::Send(frame)) => frame,
                Some(AgentCommand::Probe(request)) => {
                    timeout(SILENCE, send(write, &request)).await??;
                    continue;
                }
                Some(AgentCommand::AckExit(written)) => match written.await {
                    Ok(Ok(())) => ToAgent::Taken,
                    Ok(Err(_)) | Err(_) => return Ok(()),
                },
                // A newer connection from the same agent replaced this one.
                None => return Ok(()),
            },
        };
        timeout(SILENCE.max(Duration::from_secs(1)), send(write, &frame)).await??;
    }
}
