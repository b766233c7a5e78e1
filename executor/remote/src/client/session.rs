//! One connection to the process on a host.

use std::{
    collections::BTreeSet,
    io,
    sync::{Arc, Mutex, OnceLock},
    time::Duration,
};

use executor_util::task;
use reconciler_model::id::GroupId;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::{
    io::{AsyncBufReadExt as _, AsyncReadExt as _, BufReader},
    process::ChildStderr,
    task::JoinHandle,
    time::timeout,
};

use super::operator;
use crate::{
    link::{Link, LinkError, LinkErrorKind},
    wire::{
        calls::{Call, Hello, Request, Supplies, Welcome},
        frame::{Refusal, expect_greeting},
        peer::{Ends, Incoming, Peer, Receiver, lost, parse},
    },
};

/// The hidden verb that runs the process on the host.
const VERB: &str = "serve-host";
/// The time for the host's shell and Levelhead to start, after the login.
const START_TIMEOUT: Duration = Duration::from_secs(20);
/// The silence after which the connection counts as lost.
const PATIENCE: Duration = Duration::from_secs(15);

pub(super) struct Session {
    pub(super) peer: Arc<Peer>,
    /// The identity of the provider's directory on the host, once that exists.
    pub(super) identity: OnceLock<String>,
    pub(super) directory: String,
    pub(super) boot: String,
    pub(super) streams_restores: bool,
    /// The groups whose secrets the host has received.
    pub(super) introduced: Mutex<BTreeSet<GroupId>>,
    /// Whether the run is held for this journal, if that is known.
    pub(super) holds: Mutex<Option<bool>>,
}

/// Moves the frames of a session, and returns why it ended. Dropping it closes the channel.
pub(super) struct Pump(pub(super) JoinHandle<io::Error>, Arc<Peer>);

impl Drop for Pump {
    fn drop(&mut self) {
        self.0.abort();
        self.1.close();
    }
}

/// Why a call has no result.
pub(super) enum CallError {
    NotSent(io::Error),
    NeedsFiles,
    /// The call may have had an effect.
    Failed(io::Error),
}

impl From<io::Error> for CallError {
    fn from(error: io::Error) -> Self {
        Self::Failed(error)
    }
}

impl From<CallError> for io::Error {
    fn from(error: CallError) -> Self {
        match error {
            CallError::NotSent(error) | CallError::Failed(error) => error,
            CallError::NeedsFiles => Self::other("the node's code is missing there"),
        }
    }
}

impl Session {
    pub(super) async fn open(link: &Link, mut hello: Hello) -> Result<(Self, Pump), LinkError> {
        let mut child = link.start_binary(VERB).await?;
        hello.dir = format!("{}/runs", link.root().await?);
        hello.operator = hello.operator.map(|_earlier| operator::of(link.documents()));
        let host = hello.host.clone();

        let last_error = task::spawn(last_line(child.stderr.take()));
        let start = async move {
            let (from, to) = child.stdout.take().zip(child.stdin.take()).ok_or_else(lost)?;
            let mut from = BufReader::new(from);
            if !expect_greeting(&mut from).await? {
                let advice = "set the provider's `binary` to a build of this version";
                tracing::warn!(host = %hello.host, "the host runs another Levelhead; {advice}");
            }
            let (peer, outbox) = Peer::new();
            let (mut ends, pumped) = (peer.call(&hello)?, Arc::clone(&peer));
            let task = task::spawn(async move {
                let _ssh = child;
                pumped.run((from, to), outbox, Some(PATIENCE), |_, _| ()).await
            });
            let pump = Pump(task, Arc::clone(&peer));
            let Welcome { identity, directory, boot, held_by, streams_restores } =
                finish(&mut ends.receiver, |_, _| ()).await?;
            let identity = identity.map_or_else(OnceLock::new, OnceLock::from);
            let (introduced, holds) = Default::default();
            let session =
                Self { peer, identity, directory, boot, streams_restores, introduced, holds };
            Ok((session, pump, held_by))
        };
        let error: io::Error = match timeout(START_TIMEOUT, start).await {
            Ok(Ok((session, pump, None))) => return Ok((session, pump)),
            Ok(Ok((_, _, Some(other)))) => {
                let message =
                    format!("on host {host}, this run is held by another journal: {}", other.place);
                return Err(LinkError { kind: LinkErrorKind::Held, message });
            }
            Ok(Err(error)) => error,
            Err(_elapsed) => io::Error::other("Levelhead did not start there in time"),
        };
        let said = timeout(Duration::from_secs(1), last_error).await.ok().and_then(Result::ok);
        let said = said.flatten().map(|line| format!(" ({line})")).unwrap_or_default();
        Err(LinkError::unreachable(format!("cannot use {}: {error}{said}", link.target())))
    }

    pub(super) fn begin(&self, call: Call, supplies: Supplies) -> Result<Ends, CallError> {
        self.peer.call(&Request { call, supplies }).map_err(CallError::NotSent)
    }

    /// Makes a call that has no stream.
    pub(super) async fn call<T: DeserializeOwned>(
        &self,
        call: Call,
        supplies: Supplies,
    ) -> Result<T, CallError> {
        finish(&mut self.begin(call, supplies)?.receiver, |_, _| ()).await
    }
}

/// Waits for the result of a call, and passes its items to `on_item`.
pub(super) async fn finish<T: DeserializeOwned>(
    receiver: &mut Receiver,
    mut on_item: impl FnMut(Value, Vec<u8>),
) -> Result<T, CallError> {
    loop {
        match receiver.next().await? {
            Incoming::Item(item, payload) => on_item(item, payload),
            Incoming::End(result) => return result_of(result),
        }
    }
}

pub(super) fn result_of<T: DeserializeOwned>(end: Result<Value, Refusal>) -> Result<T, CallError> {
    match end {
        Ok(value) => Ok(parse(value)?),
        Err(Refusal::NeedsFiles) => Err(CallError::NeedsFiles),
        Err(Refusal::Failed(why)) => Err(io::Error::other(why).into()),
    }
}

/// Drains standard error, and returns its last line.
async fn last_line(stderr: Option<ChildStderr>) -> Option<String> {
    let (mut stderr, mut line, mut last) = (BufReader::new(stderr?), Vec::new(), None);
    while (&mut stderr).take(1_024).read_until(b'\n', &mut line).await.is_ok_and(|read| read > 0) {
        let text = String::from_utf8_lossy(&line).trim().to_owned();
        last = Some(text).filter(|text| !text.is_empty()).or(last);
        line.clear();
    }
    last
}
