//! `GET /v1/logs`: streams the merged output of nodes.

use std::{borrow::Cow, time::Duration};

use axum::{
    body::{Body, Bytes},
    extract::{Query, State, rejection::QueryRejection},
    http::header,
    response::{IntoResponse as _, Response},
};
use driver_protocol::{RefusalKind, refusal::refuse};
use executor_logs::{LogBatch, LogQuery, LogReader};
use executor_util::task::{self, spawn_blocking};
use http_body_util::channel::{Channel, Sender};
use tokio::{sync::Semaphore, time::timeout};

use super::{response::Refused, serve::Api};
use crate::log_wire::{LogMessage, LogParameters};

/// Limits the open streams, because each has a thread.
static STREAMS: Semaphore = Semaphore::const_new(64);
/// The heartbeat interval, which lets both sides notice a broken connection.
const ALIVE_PERIOD: Duration = Duration::from_secs(1);

pub(super) async fn logs(
    State(api): State<Api>,
    query: Result<Query<LogParameters>, QueryRejection>,
) -> Result<Response, Refused> {
    let Query(query) = query.map_err(|bad| refuse(RefusalKind::Invalid, bad.body_text()))?;
    let permit = STREAMS.try_acquire();
    let permit = permit.map_err(|_none| refuse(RefusalKind::Busy, "too many open log streams"))?;
    let mut reader = api.handle.logs(LogQuery::from(query))?;
    let (mut sender, body) = Channel::<Bytes>::new(1);
    #[expect(
        clippy::disallowed_methods,
        reason = "the task ends with its connection or the driver"
    )]
    task::spawn(async move {
        let is_sent = forward(&mut reader, &mut sender).await.is_some();
        if is_sent && api.handle.published().has_changed().is_ok() {
            drop(sender.send_data(encode([LogMessage::End])).await);
        }
        // Dropping the reader waits for its thread, which the event loop must not do.
        drop(spawn_blocking(move || drop((reader, permit))));
    });
    Ok(([(header::CONTENT_TYPE, "application/x-ndjson")], Body::new(body)).into_response())
}

/// Returns `None` if the client has disconnected.
async fn forward(reader: &mut LogReader, sender: &mut Sender<Bytes>) -> Option<()> {
    loop {
        let bytes = match timeout(ALIVE_PERIOD, reader.next()).await {
            Ok(Some(batch)) => spawn_blocking(move || lines(&batch)).await.ok()?,
            Ok(None) => return Some(()),
            Err(_silent) => encode([LogMessage::Alive]),
        };
        sender.send_data(bytes).await.ok()?;
    }
}

fn lines(batch: &LogBatch) -> Bytes {
    let notices = batch.notices().iter().map(|it| LogMessage::Notice(Cow::Borrowed(it)));
    encode(notices.chain(batch.runs().iter().map(|run| LogMessage::Lines {
        time: run.time(),
        origin: Cow::Borrowed(run.origin().as_ref()),
        text: Cow::Borrowed(run.text()),
    })))
}

fn encode<'a>(messages: impl IntoIterator<Item = LogMessage<'a>>) -> Bytes {
    let mut bytes = Vec::new();
    for message in messages {
        // These types always serialize.
        drop(serde_json::to_writer(&mut bytes, &message));
        bytes.push(b'\n');
    }
    bytes.into()
}
