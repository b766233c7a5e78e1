//! Serves a connection from the gateway of another host. `peer` describes the protocol.

use std::{io, str::Split, sync::Arc, time::Duration};

use reconciler_model::id::Uuid;
use rustls::server::Acceptor;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _, copy_bidirectional_with_sizes},
    net::TcpStream,
    time::timeout,
};
use tokio_rustls::{LazyConfigAcceptor, server::TlsStream};

use crate::{
    expelled, node_stream::NodeStream, peer::ACCEPTED, protocol::Member, share::Share,
    state::Shared,
};

/// How long a caller may take to prove who it is and to say what it wants.
const GREETING_MAX: Duration = Duration::from_secs(5);
/// How long a heartbeat may be missing.
const SILENCE_MAX: Duration = Duration::from_secs(30);
const LINE_MAX: usize = 256;
/// The buffer of each direction.
const BUFFER: usize = 32 * 1024;

fn refused() -> io::Error {
    io::ErrorKind::PermissionDenied.into()
}

struct Greeting {
    stream: TlsStream<TcpStream>,
    run: Uuid,
    /// Empty for a gateway of an earlier release.
    caller: Vec<u8>,
    line: String,
}

pub(crate) async fn serve(stream: TcpStream, shared: Arc<Shared>) -> io::Result<()> {
    let Greeting { mut stream, run, caller, line } =
        timeout(GREETING_MAX, Box::pin(greet(stream, &shared))).await??;
    let mut words = line.split(' ');
    let member = Member { run, name: words.next().unwrap_or_default().to_owned() };
    let share = shared.share(&member).ok_or_else(refused)?;
    let mut list = share.expelled.subscribe();
    let told = expelled::notice_for(&list.borrow(), run, &caller);
    if let Some(notice) = &told {
        timeout(GREETING_MAX, expelled::tell(&mut stream, notice)).await??;
    }
    // A connection can outlast the outage in which its node was given up.
    let is_new =
        |list: &_| expelled::notice_for(list, run, &caller).is_some_and(|new| Some(new) != told);
    tokio::select! {
        ended = Box::pin(pass_on(stream, words, share, &shared)) => ended,
        true = async { list.wait_for(is_new).await.is_ok() } => Err(refused()),
    }
}

async fn pass_on(
    mut stream: TlsStream<TcpStream>,
    mut words: Split<'_, char>,
    share: Arc<Share>,
    shared: &Shared,
) -> io::Result<()> {
    let Some(attempt) = words.next() else {
        drop(share);
        return tokio::select! {
            ended = echo(stream) => ended,
            () = shared.until_retired() => Ok(()),
        };
    };
    let named = attempt.parse().ok().zip(words.next().and_then(|port| port.parse().ok()));
    let node = named.and_then(|(attempt, port)| share.inlet(attempt, port)).ok_or_else(refused)?;
    drop(share);
    let upstream = node.connect().await.inspect_err(|error| node.note_refusal(error))?;
    let mut upstream = NodeStream::new(upstream, None);
    stream.write_u8(ACCEPTED).await?;
    stream.flush().await?;
    let copied = copy_bidirectional_with_sizes(&mut stream, &mut upstream, BUFFER, BUFFER).await;
    copied.map(drop).inspect_err(|_| upstream.inner.reset_on_close())
}

/// The server name selects the run, whose certificate the caller must have.
async fn greet(stream: TcpStream, shared: &Shared) -> io::Result<Greeting> {
    let begun = LazyConfigAcceptor::new(Acceptor::default(), stream).await?;
    let run = begun
        .client_hello()
        .server_name()
        .and_then(|name| name.parse().ok())
        .ok_or_else(refused)?;
    let caller =
        begun.client_hello().alpn().and_then(|mut names| names.next()).unwrap_or_default().to_vec();
    let config = shared.find(run, Share::acceptor).ok_or_else(refused)?;
    let (mut stream, mut line) = (begun.into_stream(config).await?, String::new());
    while line.len() < LINE_MAX {
        match stream.read_u8().await? {
            b'\n' => return Ok(Greeting { stream, run, caller, line }),
            byte => line.push(byte.into()),
        }
    }
    Err(refused())
}

async fn echo(mut stream: TlsStream<TcpStream>) -> io::Result<()> {
    loop {
        stream.write_u8(ACCEPTED).await?;
        stream.flush().await?;
        timeout(SILENCE_MAX, stream.read_u8()).await??;
    }
}
