//! The driver's side of a command. The command ends if the connection or the driver does.

use std::{io, sync::Arc, time::Duration};

use axum::{
    Extension, Json,
    extract::{FromRequest as _, Request, State},
    http::{StatusCode, header},
    response::{IntoResponse as _, Response},
    routing::{MethodRouter, post},
};
use driver_mailbox::{exec::Running, handle::Handle};
use driver_protocol::{ExecRequest, RefusalKind, refusal::refuse};
use executor_plugin::{ExecInput, ExecIo, ExecOutput, ExecStop};
use executor_util::task;
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, BufReader},
    sync::{Semaphore, mpsc},
    time::timeout,
};

use super::frame::{Frame, PROTOCOL, SLOT_HEADER};
use crate::{
    security::auth::{Caller, Credential},
    server::{
        accept::Served,
        response::{Refused, body},
        serve::Api,
    },
};

/// The most commands at once per listener. Each costs several file descriptors.
const COMMANDS_MAX: usize = 128;
/// The time between frames on a silent connection. A failed write shows that the client is gone.
const ALIVE_PERIOD: Duration = Duration::from_secs(2);
/// How long a client may take to close the connection after the last frame.
const CLOSE_TIME: Duration = Duration::from_secs(30);

type Ends = (mpsc::Sender<ExecInput>, mpsc::Receiver<ExecOutput>, ExecStop);

/// The route, with its own limit.
pub(crate) fn route() -> MethodRouter<Api> {
    post(exec).layer(Extension(Arc::new(Semaphore::new(COMMANDS_MAX))))
}

async fn exec(
    State(api): State<Api>,
    Extension(limit): Extension<Arc<Semaphore>>,
    caller: Option<Extension<Caller>>,
    mut request: Request,
) -> Result<Response, Refused> {
    let is_asked = request.headers().get(header::UPGRADE).is_some_and(|it| it == PROTOCOL);
    let Some(upgrade) = request.extensions_mut().remove::<OnUpgrade>().filter(|_| is_asked) else {
        let text = format!("this route needs the header `Upgrade: {PROTOCOL}`");
        return Err(refuse(RefusalKind::Invalid, text).into());
    };
    let credential = request.extensions_mut().remove::<Credential>();
    let mut call: ExecRequest = body(Json::from_request(request, &()).await)?;
    if let Some(Extension(Caller(caller))) = caller {
        // The client chooses `who` freely, so prefix it with the authenticated identity.
        call.who = format!("{caller}: {}", call.who);
    }
    let permit = limit.try_acquire_owned().map_err(|_full| {
        refuse(RefusalKind::Busy, format!("{COMMANDS_MAX} commands are already running"))
    })?;
    let (io, input, output) = ExecIo::channels();
    let stop = io.stop.clone();
    let (slot, running) = api.handle.exec(call, io).await?;
    #[expect(clippy::disallowed_methods, reason = "the task ends with its client or the driver")]
    task::spawn(async move {
        if let Err(error) =
            serve(upgrade, running, (input, output, stop), &api.handle, credential).await
        {
            tracing::debug!(%error, "the connection of a command failed");
        }
        drop(permit);
    });
    let slot = slot.to_string();
    let headers = [("connection", "upgrade"), ("upgrade", PROTOCOL), (SLOT_HEADER, slot.as_str())];
    Ok((StatusCode::SWITCHING_PROTOCOLS, headers).into_response())
}

async fn serve(
    upgrade: OnUpgrade,
    running: Running,
    (input, output, stop): Ends,
    handle: &Handle,
    credential: Option<Credential>,
) -> io::Result<()> {
    let upgraded = upgrade.await.map_err(io::Error::other)?.downcast::<TokioIo<Served>>();
    let parts = upgraded.map_err(|_other| io::ErrorKind::Unsupported)?;
    let mut stream = parts.io.into_inner();
    // A pager may stop reading for any time.
    stream.as_mut().set_write_timeout_pinned(None);
    let (reader, mut writer) = tokio::io::split(stream);
    let mut reader = BufReader::new(io::Cursor::new(parts.read_buf).chain(reader));
    let mut published = handle.published();
    let stopped = async { while published.changed().await.is_ok() {} };
    let revoked = async {
        match credential {
            Some(credential) => credential.revoked().await,
            None => std::future::pending().await,
        }
    };
    // A client that has closed its side reads the output until the command has ended.
    let closed = async {
        receive(&mut reader, &input).await;
        if stop.request() {
            std::future::pending::<()>().await;
        }
    };
    // When this ends it drops `output`, which tells the provider to end the command.
    let relay = async {
        tokio::select! {
            sent = send(output, &mut writer) => sent,
            () = closed => Ok(()),
            () = stopped => Err(io::ErrorKind::ConnectionAborted.into()),
            () = revoked => Err(io::ErrorKind::PermissionDenied.into()),
        }
    };
    let (ended, relayed) = tokio::join!(running, relay);
    relayed?;
    ended.map_or_else(Frame::Failed, Frame::Exited).write(&mut writer).await?;
    writer.shutdown().await?;
    // Closing with unread input would reset the connection, and could lose the last output.
    timeout(CLOSE_TIME, tokio::io::copy(&mut reader, &mut tokio::io::sink())).await?.map(drop)
}

async fn send(
    mut output: mpsc::Receiver<ExecOutput>,
    writer: &mut (impl AsyncWrite + Unpin),
) -> io::Result<()> {
    loop {
        match timeout(ALIVE_PERIOD, output.recv()).await {
            Ok(Some(piece)) => Frame::Output(piece).write(writer).await?,
            Ok(None) => return Ok(()),
            Err(_silent) => Frame::Alive.write(writer).await?,
        }
    }
}

async fn receive(reader: &mut (impl AsyncRead + Unpin), input: &mpsc::Sender<ExecInput>) {
    while let Ok(frame) = Frame::read(reader).await {
        if let Frame::Input(item) = frame {
            drop(input.send(item).await);
        }
    }
}
