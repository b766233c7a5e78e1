//! The client's side of a command.

use std::{io, pin::pin, time::Duration};

use axum::body::Body;
use driver_protocol::{ExecRequest, Refusal, RefusalKind, refusal::refuse};
use executor_plugin::{BoxFuture, ExecInput, ExecIo, ExecOutput, ExecStop};
use http_body_util::BodyExt as _;
use hyper::{
    Method, StatusCode,
    header::{self, HeaderValue},
    upgrade::Upgraded,
};
use hyper_util::rt::TokioIo;
use reconciler_core::{effect::ExitStatus, id::LogicalNodeId};
use tokio::{
    io::{AsyncWrite, AsyncWriteExt as _, BufReader},
    sync::mpsc,
    time::timeout,
};

use super::frame::{Frame, PROTOCOL, SLOT_HEADER};
use crate::{CallError, Client, RequestError, client::transport::timed_out};

/// How long the driver may stay silent. It sends a frame every few seconds.
const SILENCE_MAX: Duration = Duration::from_mins(1);
/// How long input that the command does not read may hold up the request to end it.
const STALL_MAX: Duration = Duration::from_secs(2);

/// A pipe takes this much input at once. More can keep the driver from reading the request to end.
const PIPE_BYTES: usize = 1 << 16;
/// How long the end of a command is awaited in that case.
const UNSEEN_STOP_MAX: Duration = Duration::from_secs(15);

/// A command in a node.
///
/// Poll `status` while you read `output`. To end the command early, drop `output` and await
/// `status`.
pub struct ExecSession {
    /// The slot in which it runs.
    pub slot: LogicalNodeId,
    /// Its input. Dropping this closes its standard input.
    pub input: mpsc::Sender<ExecInput>,
    /// Its output.
    pub output: mpsc::Receiver<ExecOutput>,
    /// Runs the command, and resolves to its exit status.
    pub status: BoxFuture<'static, Result<ExitStatus, CallError>>,
    #[doc(hidden)]
    pub stop: ExecStop,
    #[doc(hidden)]
    pub non_exhaustive: (),
}

impl Client {
    #[doc(hidden)]
    pub async fn exec(&self, call: &ExecRequest) -> Result<ExecSession, CallError> {
        let leader = Box::pin(self.find_leader()).await?;
        let opened = timeout(SILENCE_MAX, leader.upgrade(call)).await;
        if call.attach && matches!(opened, Ok(Err(_))) {
            Box::pin(leader.require_attach()).await?;
        }
        let (slot, stream) = opened.map_err(|_late| timed_out(leader.target()))??;
        let (io, input, output) = ExecIo::channels();
        let text = if call.attach {
            format!("lost the connection to the driver, which detaches from {slot}")
        } else {
            format!("lost the connection to the driver, which ends the command in {slot}")
        };
        let hint = Some("`levelhead status` shows whether a driver is running".to_owned());
        let lost = Refusal { hint, ..refuse(RefusalKind::Unavailable, text) };
        let stop = io.stop.clone();
        let status = async move { Ok(relay(stream, io).await.unwrap_or(Err(lost))?) };
        Ok(ExecSession { slot, input, output, status: Box::pin(status), stop, non_exhaustive: () })
    }

    async fn upgrade(&self, call: &ExecRequest) -> Result<(LogicalNodeId, Upgraded), CallError> {
        let body = Body::from(serde_json::to_vec(call).map_err(CallError::Answer)?);
        let mut request = self.request(Method::POST, "/v1/exec", body)?;
        request.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("upgrade"));
        request.headers_mut().insert(header::UPGRADE, HeaderValue::from_static(PROTOCOL));
        let stream = TokioIo::new(self.target().connect().await?);
        let handshake = hyper::client::conn::http1::handshake(stream).await;
        let (mut sender, connection) = handshake.map_err(CallError::Broken)?;
        let reply = async move {
            let response = sender.send_request(request).await.map_err(CallError::Broken)?;
            if response.status() == StatusCode::NOT_FOUND {
                let refusal = refuse(RefusalKind::Unavailable, "the driver is too old for `exec`");
                let hint = Some("restart the driver with this version".to_owned());
                return Err(Refusal { hint, ..refusal }.into());
            }
            if response.status() != StatusCode::SWITCHING_PROTOCOLS {
                let body = response.into_body().collect().await.map_err(CallError::Broken)?;
                return Err(RequestError::refused(&body.to_bytes()).into());
            }
            let slot = response.headers().get(SLOT_HEADER).and_then(|it| it.to_str().ok());
            let slot = serde_json::from_value(slot.into()).map_err(CallError::Answer)?;
            Ok((slot, hyper::upgrade::on(response).await.map_err(CallError::Broken)?))
        };
        // An error of the connection also reaches the reply.
        tokio::join!(reply, connection.with_upgrades()).0
    }
}

async fn relay(stream: Upgraded, io: ExecIo) -> io::Result<Result<ExitStatus, Refusal>> {
    let (reader, writer) = tokio::io::split(TokioIo::new(stream));
    let mut reader = BufReader::new(reader);
    let receive = async {
        loop {
            match timeout(SILENCE_MAX, Frame::read(&mut reader)).await?? {
                Frame::Output(piece) => drop(io.output.send(piece).await),
                Frame::Exited(status) => return Ok(Ok(status)),
                Frame::Failed(refusal) => return Ok(Err(refusal)),
                Frame::Input(_) | Frame::Alive => {}
            }
        }
    };
    tokio::select! {
        ended = receive => ended,
        () = send(writer, io.input, io.stop.requested(&io.output)) => Ok(Ok(ExitStatus::Unknown)),
    }
}

/// Sends the input until `stop`, and then closes this side of the connection. Returns only if unread
/// input is in the way: the driver then notices when the whole connection is closed.
async fn send(
    mut writer: impl AsyncWrite + Unpin,
    mut input: mpsc::Receiver<ExecInput>,
    stop: impl Future<Output = ()>,
) {
    let (mut stop, mut is_open, mut is_stopped) = (pin!(stop), true, false);
    let mut sent = 0_usize;
    while !is_stopped {
        let item = tokio::select! {
            () = &mut stop => break,
            item = input.recv(), if is_open => item,
        };
        is_open = item.is_some();
        if let Some(ExecInput::Stdin(bytes)) = &item {
            sent = sent.saturating_add(bytes.len());
        }
        let frame = Frame::Input(item.unwrap_or(ExecInput::CloseStdin));
        let mut write = pin!(frame.write(&mut writer));
        tokio::select! {
            _written = &mut write => {}
            () = &mut stop => is_stopped = true,
        }
        if is_stopped && timeout(STALL_MAX, write).await.is_err() {
            return;
        }
    }
    drop(writer.shutdown().await);
    if sent > PIPE_BYTES {
        return tokio::time::sleep(UNSEEN_STOP_MAX).await;
    }
    std::future::pending::<()>().await;
}
