//! Reads logs from a host, and runs a person's command there.

use std::{io, time::Duration};

use executor_plugin::{
    AccessError, ExecCall, ExecInput, ExecIo, ExecOutput, LogChunk, LogRequest, LogSender,
};
use reconciler_model::effect::ExitStatus;

use super::{
    host::Host,
    session::{Session, result_of},
};
use crate::wire::{
    calls::{Call, STOP_COMMAND, Stream, Supplies},
    peer::{Ends, Incoming, parse},
};

const RESUME_DELAY: Duration = Duration::from_millis(200);
/// How long after its grace period the host may take to report that a command has ended.
const END_TIME: Duration = Duration::from_secs(5);

/// Sends the output of a slot. A follower resumes after a lost connection where it stopped.
pub(super) async fn logs(
    host: &Host,
    mut request: LogRequest,
    sink: LogSender,
) -> Result<(), AccessError> {
    let session = host.session(request.run, None).await;
    let mut session = session.map_err(|failure| AccessError::Failed(failure.message))?;
    loop {
        match read_logs(&session, &mut request, &sink).await {
            Ok(result) => return result,
            Err(_) if request.follow && !session.peer.is_open() => {}
            Err(error) => return Err(AccessError::Failed(host.describe(&error))),
        }
        tokio::time::sleep(RESUME_DELAY).await;
        session = tokio::select! {
            session = host.connector.next_session(request.run) => session.map_err(AccessError::failed)?,
            () = sink.closed() => return Ok(()),
        };
    }
}

/// Advances `request` past each chunk that it passes on.
async fn read_logs(
    session: &Session,
    request: &mut LogRequest,
    sink: &LogSender,
) -> io::Result<Result<(), AccessError>> {
    let mut ends =
        session.begin(Call::Stream(Stream::Logs(request.clone())), Supplies::default())?;
    loop {
        let next = tokio::select! {
            next = ends.receiver.next() => next?,
            () = sink.closed() => return Ok(Ok(())),
        };
        let chunk = match next {
            Incoming::Item(chunk, bytes) => LogChunk { bytes, ..parse(chunk)? },
            Incoming::End(end) => return Ok(result_of(end)?),
        };
        if !chunk.bytes.is_empty() {
            let last = chunk.later.last().map_or(chunk.time, |(_, time)| *time);
            (request.since, request.tail) = (request.since.max(last.checked_add(1)), None);
        }
        if sink.send(chunk).await.is_err() {
            return Ok(Ok(()));
        }
    }
}

pub(super) async fn exec(
    host: &Host,
    call: &ExecCall,
    io: ExecIo,
) -> Result<ExitStatus, AccessError> {
    let (node, ExecIo { mut input, output, stop, .. }) = (&call.node, io);
    let session = host.session(node.request.run, Some(&node.lease.handle)).await;
    let session = session.map_err(|failure| AccessError::Failed(failure.message))?;
    let failed = |error: io::Error| AccessError::Failed(host.describe(&error));
    let stream = Call::Stream(Stream::Exec(Box::new(call.clone())));
    let begun = session.begin(stream, host.supplies(Some(&node.request)));
    let Ends { sender, mut receiver, .. } = begun.map_err(|error| failed(error.into()))?;
    let feeding = async {
        while let Some(item) = input.recv().await {
            match item {
                ExecInput::Stdin(bytes) => sender.item((), &bytes).await?,
                ExecInput::CloseStdin | ExecInput::Resize(_) => sender.item(item, &[]).await?,
            }
        }
        sender.item(ExecInput::CloseStdin, &[]).await
    };
    let reading = async {
        loop {
            let item = match receiver.next().await? {
                Incoming::Item(is_error, bytes) if is_error == true => ExecOutput::Stderr(bytes),
                Incoming::Item(_, bytes) => ExecOutput::Stdout(bytes),
                Incoming::End(end) => return Ok::<_, io::Error>(result_of(end)?),
            };
            drop(output.send(item).await);
        }
    };
    // The reader reports a lost connection, after the output that came before it.
    let feeding = async {
        drop(feeding.await);
        std::future::pending::<()>().await;
    };
    // Unread input can hold the request up. Dropping the call then kills the command.
    let ending = async {
        tokio::select! {
            () = stop.requested(&output) => {}
            () = feeding => {}
        }
        let ask = async {
            drop(sender.item(STOP_COMMAND, &[]).await);
            std::future::pending::<()>().await;
        };
        drop(tokio::time::timeout(call.grace.saturating_add(END_TIME), ask).await);
    };
    tokio::select! {
        ended = reading => ended.map_err(failed)?,
        () = ending => Ok(ExitStatus::Unknown),
    }
}
