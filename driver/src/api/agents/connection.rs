//! The talk with one agent: who it is, what it says, and what it is told, for as long as both sides live.

use std::{io, time::Duration};

use executor::agent::{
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

use crate::{
    api::server::limits::{HANDSHAKE_TIME, HEAD_TIME},
    mailbox::{
        agent::{AgentCommand, AgentEvent, JoinRejection, JoinRequest},
        message::Message,
    },
};

/// A connection is closed after this long without a frame: three heartbeats.
const SILENCE: Duration = Duration::from_secs(15);

/// Tells the driver that a connection is over, however it ends.
struct Ends {
    inbox: mpsc::UnboundedSender<Message>,
    attempt: Uuid,
    connection: u64,
}

impl Drop for Ends {
    fn drop(&mut self) {
        let Self { attempt, connection, .. } = *self;
        // A driver that is gone does not want to know.
        drop(self.inbox.send(Message::Agent(AgentEvent::Disconnected { attempt, connection })));
    }
}

/// Talks with one agent to the end.
pub(super) async fn talk(
    stream: TcpStream,
    acceptor: &TlsAcceptor,
    grants: &Grants,
    (inbox, connection): (mpsc::UnboundedSender<Message>, u64),
) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let stream = timeout(HANDSHAKE_TIME, acceptor.accept(stream)).await??;
    let (read, mut write) = tokio::io::split(stream);
    let mut frames = Frames::new(read);
    let greeting = timeout(HEAD_TIME, frames.next::<Greeting>()).await??;
    let (to, said) = mpsc::unbounded_channel();
    let attempt = greeting.hello.attempt;
    let turned = match asked(greeting, grants, &inbox, (connection, to)).await {
        Ok(welcome) => {
            let ends = Ends { inbox, attempt, connection };
            send(&mut write, &ToAgent::Welcome(welcome)).await?;
            return go_on(&mut frames, &mut write, said, &ends).await;
        }
        Err(turned) => turned,
    };
    let JoinRejection { why, again } = turned;
    send(&mut write, &ToAgent::Refused { why: why.to_owned(), again }).await
}

/// Asks the driver whether the agent is let in.
async fn asked(
    greeting: Greeting,
    grants: &Grants,
    inbox: &mpsc::UnboundedSender<Message>,
    (connection, to): (u64, mpsc::UnboundedSender<AgentCommand>),
) -> Result<Welcome, JoinRejection> {
    let Greeting { hello, probe_options, .. } = greeting;
    let never = |why| JoinRejection { why, again: false };
    if hello.version != VERSION {
        return Err(never("it speaks another version of the protocol"));
    }
    if !grants.knows(&hello) {
        tracing::warn!(slot = %hello.slot, attempt = %hello.attempt, "an agent showed a token that is not good");
        return Err(never("the token is not good"));
    }
    let (answer, reply) = oneshot::channel();
    let seal = hello.seal();
    let Hello { slot, attempt, session, .. } = hello;
    let knock = JoinRequest { slot, attempt, seal, session, connection, probe_options, to, answer };
    let stops = || JoinRejection { why: "the driver stops", again: true };
    inbox.send(Message::Agent(AgentEvent::Join(knock))).map_err(|_gone| stops())?;
    reply.await.unwrap_or_else(|_gone| Err(stops()))
}

/// Passes on what is said, either way, until one side is gone or silent.
async fn go_on<R, W>(
    frames: &mut Frames<R>,
    write: &mut W,
    mut said: mpsc::UnboundedReceiver<AgentCommand>,
    ends: &Ends,
) -> io::Result<()>
where
    R: tokio::io::AsyncRead + Unpin,
    W: tokio::io::AsyncWrite + Unpin,
{
    let Ends { inbox, attempt, connection } = ends;
    let (attempt, connection) = (*attempt, *connection);
    let mut silent_at = Instant::now() + SILENCE;
    loop {
        let frame = tokio::select! {
            heard = timeout_at(silent_at, frames.next::<FromAgent>()) => {
                let heard = heard??;
                silent_at = Instant::now() + SILENCE;
                if heard == FromAgent::Beat {
                    ToAgent::Beat
                } else {
                    let heard = AgentEvent::Frame { attempt, connection, frame: heard };
                    if inbox.send(Message::Agent(heard)).is_err() {
                        return Ok(());
                    }
                    continue;
                }
            }
            said = said.recv() => match said {
                Some(AgentCommand::Send(frame)) => frame,
                Some(AgentCommand::Probe(request)) => {
                    timeout(SILENCE, send(write, &request)).await??;
                    continue;
                }
                Some(AgentCommand::AckExit(written)) => match written.await {
                    Ok(Ok(())) => ToAgent::Taken,
                    Ok(Err(_)) | Err(_) => return Ok(()),
                },
                // Another connection of the same agent took its place.
                None => return Ok(()),
            },
        };
        timeout(SILENCE.max(Duration::from_secs(1)), send(write, &frame)).await??;
    }
}
