//! The optional call `logs`, which returns an attempt's output page by page.

use std::time::{Duration, SystemTime};

use executor_output::micros;
use executor_plugin::{AccessError, ChunkStart, LogChunk, LogRequest, LogSender, NodeRef};
use serde::{Deserialize, Serialize};

use super::{
    plugin::ExecPlugin,
    request::{Call, Request},
};

/// The number of `logs` calls that run at once.
pub(super) const CALLS_MAX: usize = 8;
/// The interval between calls while following.
const PERIOD: Duration = Duration::from_secs(2);

/// The fields of the request that say which lines are wanted.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Wanted {
    #[serde(skip_serializing_if = "Option::is_none")]
    tail: Option<usize>,
    #[serde(skip_serializing_if = "Option::is_none")]
    since_us: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    cursor: Option<String>,
}

#[derive(Deserialize)]
struct Page {
    lines: Vec<Line>,
    cursor: Option<String>,
}

#[derive(Deserialize)]
struct Line {
    text: String,
    time_us: Option<i64>,
    stream: Option<String>,
}

impl ExecPlugin {
    /// Follows the request's attempts until the program no longer finds them.
    pub(super) async fn send_logs(
        &self,
        request: &LogRequest,
        sink: &LogSender,
    ) -> Result<(), AccessError> {
        let Some(calls) = &self.log_calls else { return Err(AccessError::Unsupported) };
        let first = Wanted { tail: request.tail, since_us: request.since, cursor: None };
        let attempts = request.attempts.iter().filter(|_| !request.previous);
        let mut open: Vec<_> = attempts.map(|node| (node, first.clone())).collect();
        while !open.is_empty() {
            let (mut has_more, mut still_open) = (false, Vec::new());
            for (node, wanted) in open {
                let permit = calls.acquire().await;
                let Some(page) = self.page(node, wanted.clone()).await? else { continue };
                drop(permit);
                let is_end = page.lines.is_empty() || page.cursor == wanted.cursor;
                has_more |= !is_end;
                let start =
                    if wanted.cursor.is_none() { ChunkStart::Cut } else { ChunkStart::Continues };
                send(node, page.lines, start, sink).await;
                let cursor = page.cursor.filter(|_| request.follow || !is_end);
                still_open.extend(
                    cursor
                        .map(|it| (node, Wanted { tail: None, since_us: None, cursor: Some(it) })),
                );
            }
            open = still_open;
            if sink.is_closed() {
                break;
            }
            if request.follow && !has_more {
                drop(sink.send(LogChunk::caught_up()).await);
                tokio::time::sleep(PERIOD).await;
            }
        }
        Ok(())
    }

    /// Returns `None` if the attempt is gone.
    async fn page(&self, node: &NodeRef, wanted: Wanted) -> Result<Option<Page>, AccessError> {
        let of = &node.request;
        let request = Request {
            lease: Some(&node.lease),
            workload: node.workload.as_ref(),
            logs: Some(wanted),
            ..Request::of_attempt(Call::Logs, of.run, &of.slot, of.attempt)
        };
        let invalid =
            |error| AccessError::failed(format_args!("invalid response to `logs`: {error}"));
        let found = self.find(request).await.map_err(AccessError::Failed)?;
        found.map(serde_json::from_value).transpose().map_err(invalid)
    }
}

async fn send(node: &NodeRef, lines: Vec<Line>, mut start: ChunkStart, sink: &LogSender) {
    let attempt = node.request.attempt.ordinal.get().try_into().unwrap_or(u32::MAX);
    let (now, place) = (micros(SystemTime::now()), node.lease.id.as_str());
    let exists = LogChunk::new(attempt, "stdout", 0, Vec::new());
    let chunks = lines.into_iter().map(|Line { text, time_us, stream }| {
        let stream = if stream.as_deref() == Some("stderr") { "stderr" } else { "stdout" };
        let chunk =
            LogChunk::new(attempt, stream, time_us.unwrap_or(now), (text + "\n").into_bytes());
        LogChunk { start: std::mem::take(&mut start), ..chunk }
    });
    for chunk in [exists].into_iter().chain(chunks) {
        drop(sink.send(LogChunk { place: place.to_owned(), ..chunk }).await);
    }
}
