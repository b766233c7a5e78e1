//! The client side of `GET /v1/logs`.

use std::{collections::BTreeMap, io};

use driver_protocol::Refusal;
use driver_protocol::RefusalCode;
use executor_logs::{LogBatch, LogQuery, LogRun};
use http_body_util::BodyExt as _;
use hyper::body::Incoming;
use reconciler_core::id::LogicalNodeId;
use tokio::time::timeout;

use super::{
    error::{CallError, RequestError},
    http::Client,
    transport::timed_out,
    watch::SILENCE_MAX,
};
use crate::log_wire::{self, LogMessage};

/// The output of nodes, from a driver in another process.
#[derive(Debug)]
pub struct RemoteLogs {
    client: Client,
    /// `None` once the stream has ended.
    body: Option<Incoming>,
    /// The start of a message whose end has not arrived.
    buffer: Vec<u8>,
    /// The query to repeat at the next leader.
    query: LogQuery,
    /// True from a failover until the next leader's stream is open.
    is_lost: bool,
    /// The time of the newest line of each slot.
    newest: BTreeMap<LogicalNodeId, i64>,
    /// The same at the last failover. The next leader's lines up to these times are repeats.
    shown: BTreeMap<LogicalNodeId, i64>,
}

impl Client {
    #[doc(hidden)]
    pub async fn logs(&self, query: &LogQuery) -> Result<RemoteLogs, CallError> {
        match self.stream(&log_wire::path(query)).await {
            Ok((client, body)) => Ok(RemoteLogs {
                client,
                body: Some(body),
                buffer: Vec::new(),
                query: query.clone(),
                is_lost: false,
                newest: BTreeMap::new(),
                shown: BTreeMap::new(),
            }),
            Err(RequestError::Refused(refusal)) if refusal.code == RefusalCode::NoRoute => {
                let message = "the driver is too old to serve logs".to_owned();
                let hint = Some("restart the driver with this version".to_owned());
                Err(Refusal { message, hint, ..refusal }.into())
            }
            Err(error) => Err(error.into()),
        }
    }
}

impl RemoteLogs {
    /// Returns the next lines. Dropping the future loses nothing. An error ends the stream,
    /// except that one which follows continues at the next leader.
    pub async fn next(&mut self) -> Result<Option<LogBatch>, CallError> {
        loop {
            if self.is_lost {
                let opened = self.client.stream(&log_wire::path(&self.query)).await;
                self.is_lost = false;
                let (leader, body) = opened?;
                (self.client, self.body) = (leader, Some(body));
            }
            let batch = self.read().await;
            let Err(error) = &batch else { return batch };
            self.body = None;
            if !self.client.lost_connection(error) || !self.query.follow {
                return batch;
            }
            self.buffer.clear();
            (self.is_lost, self.shown) = (true, self.newest.clone());
            if let Some(oldest) = self.shown.values().min() {
                (self.query.since, self.query.tail) = (Some(*oldest), None);
            }
        }
    }

    async fn read(&mut self) -> Result<Option<LogBatch>, CallError> {
        while let Some(body) = &mut self.body {
            let frame = self.client.while_leading(timeout(SILENCE_MAX, body.frame())).await?;
            let Some(frame) = frame.map_err(|_late| timed_out(self.client.target()))? else {
                let source =
                    io::Error::new(io::ErrorKind::ConnectionAborted, "the driver has stopped");
                return Err(CallError::Socket { place: self.client.target().to_string(), source });
            };
            let bytes = frame.map_err(CallError::Broken)?.into_data().unwrap_or_default();
            let end = bytes.iter().rposition(|byte| *byte == b'\n').map_or(0, |at| at + 1);
            let (complete, rest) = bytes.split_at(end);
            if complete.is_empty() {
                self.buffer.extend_from_slice(rest);
                continue;
            }
            let mut messages = std::mem::replace(&mut self.buffer, rest.to_vec());
            messages.extend_from_slice(complete);
            let batch = self.parse(&messages)?;
            if !batch.is_empty() {
                return Ok(Some(batch));
            }
        }
        Ok(None)
    }

    fn parse(&mut self, messages: &[u8]) -> Result<LogBatch, CallError> {
        let (mut runs, mut notices) = (Vec::new(), Vec::new());
        for message in serde_json::Deserializer::from_slice(messages).into_iter() {
            match message.map_err(CallError::Answer)? {
                LogMessage::Lines { time, origin, .. }
                    if self.shown.get(&origin.slot).is_some_and(|shown| time <= *shown) => {}
                LogMessage::Lines { time, origin, text } => {
                    let newest = self.newest.entry(origin.slot.clone()).or_insert(time);
                    *newest = time.max(*newest);
                    runs.push(LogRun::new(origin.into_owned(), time, &text));
                }
                LogMessage::Notice(notice) => notices.push(notice.into_owned()),
                LogMessage::End => self.body = None,
                LogMessage::Alive => {}
            }
        }
        Ok(LogBatch::new(runs, notices))
    }
}
