//! Sends the output of a slot's containers with the engine's timestamps, and follows it.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};

use bollard::{container::LogOutput, errors::Error, query_parameters::LogsOptions};
use executor_docker_engine::{
    Engine,
    container::{labels, listed::ListedContainer},
    error::EngineError,
};
use executor_logs::{SlotFiles, identity};
use executor_output::Archive;
use executor_plugin::{AccessError, ChunkStart, LogChunk, LogRequest, LogSender};
use futures_util::{StreamExt as _, stream::FuturesUnordered};
use reconciler_model::tree::CollectTree as _;

use super::archive::file_name;
use crate::context::DockerContext;

/// The interval between listings while no container is being followed, and while one is.
const PERIODS: (Duration, Duration) = (Duration::from_millis(500), Duration::from_secs(3));
/// After this much silence, a followed container has sent all that it has.
const QUIET: Duration = Duration::from_millis(20);

/// The part of a container's log that is wanted.
#[derive(Clone, Copy)]
struct Start {
    tail: Option<usize>,
    /// In nanoseconds since the Unix epoch.
    since: Option<i128>,
}

/// Serves `request` from the engine, and from the archive for containers that were removed.
pub(crate) async fn send(
    provider: &DockerContext,
    request: &LogRequest,
    sink: &LogSender,
) -> Result<(), AccessError> {
    let archive = Archive::new(&provider.env.state_dir, &request.slot);
    let mut all = if request.previous { Vec::new() } else { list(provider, request).await? };
    let (mut files, mut saved) = (SlotFiles::default(), archive.paths());
    let mut seen: BTreeSet<_> = saved.iter().map(|path| identity(path).0).collect_tree();
    saved.retain(|path| all.iter().all(|one| ordinal(one) != identity(path).0));
    files.add_saved(&saved, !all.is_empty(), request);
    files.send(request.by_source, sink).await?;
    let since = request.since.map(|since| i128::from(since) * 1_000);
    let mut fresh = Start { tail: request.tail, since };
    // Where each container's log continues, or `None` while it is being read.
    let mut starts: BTreeMap<String, Option<Start>> = BTreeMap::new();
    let mut followed = FuturesUnordered::new();
    loop {
        starts.retain(|id, start| start.is_none() || all.iter().any(|one| one.id == *id));
        for one in all {
            let place = starts.entry(one.id.clone()).or_insert(Some(fresh));
            let Some(start) = place.take() else { continue };
            if one.runs {
                seen.insert(ordinal(&one));
            }
            if request.follow && one.runs {
                followed
                    .push(async move { (stream(provider, &one, start, true, sink).await, one.id) });
            } else {
                let read = stream(provider, &one, start, false, sink);
                let next = beside(read, &mut followed, &mut starts).await?;
                seen.extend((next.since != start.since).then(|| ordinal(&one)));
                starts.insert(one.id, Some(next));
            }
        }
        if !request.follow
            || (followed.is_empty() && sink.send(LogChunk::caught_up()).await.is_err())
        {
            return Ok(());
        }
        fresh.tail = None;
        if followed.is_empty() {
            tokio::time::sleep(PERIODS.0).await;
        } else if let Ok(Some((next, id))) = tokio::time::timeout(PERIODS.1, followed.next()).await
        {
            starts.insert(id, Some(next?));
        }
        all = list(provider, request).await?;
        // An attempt may have come and gone between two listings.
        let is_listed = |attempt| all.iter().any(|one| ordinal(one) == attempt);
        let mut missed = archive.paths();
        missed.retain(|path| !seen.contains(&identity(path).0) && !is_listed(identity(path).0));
        seen.extend(missed.iter().map(|path| identity(path).0));
        if !missed.is_empty() {
            files = SlotFiles::default();
            files.add(&missed, true, None, request.since);
            beside(files.send(false, sink), &mut followed, &mut starts).await?;
        }
    }
}

/// Runs `work` without pausing the followed containers, one of which may hold the place in the sink.
async fn beside<T>(
    work: impl Future<Output = Result<T, AccessError>>,
    followed: &mut FuturesUnordered<impl Future<Output = (Result<Start, AccessError>, String)>>,
    starts: &mut BTreeMap<String, Option<Start>>,
) -> Result<T, AccessError> {
    let mut work = Box::pin(work);
    loop {
        tokio::select! {
            done = &mut work => return done,
            Some((next, id)) = followed.next() => starts.insert(id, Some(next?)),
        };
    }
}

async fn list(
    provider: &DockerContext,
    request: &LogRequest,
) -> Result<Vec<ListedContainer>, AccessError> {
    let slot = [(labels::RUN, request.run.to_string()), (labels::SLOT, request.slot.to_string())];
    let deadline: Instant = Engine::inspect_deadline();
    let mut all = provider.engine.list(slot, deadline).await.map_err(AccessError::failed)?;
    all.sort_by_key(|one| (ordinal(one), one.created));
    Ok(all)
}

fn ordinal(container: &ListedContainer) -> u32 {
    container.labels.get(labels::ORDINAL).and_then(|text| text.parse().ok()).unwrap_or(0)
}

/// Splits the engine's timestamp, in nanoseconds, from a message.
pub(super) fn timed(message: &[u8]) -> (Option<i128>, &[u8]) {
    let split = || {
        let (time, text) = message.split_at(memchr::memchr(b' ', message)?);
        let time: jiff::Timestamp = str::from_utf8(time).ok()?.parse().ok()?;
        Some((Some(time.as_nanosecond()), text.get(1..)?))
    };
    split().unwrap_or((None, message))
}

impl Start {
    fn options(self, follow: bool) -> LogsOptions {
        let seconds = |nanos: i128| (nanos.max(0) / 1_000_000_000).try_into().unwrap_or(i32::MAX);
        LogsOptions {
            stdout: true,
            stderr: true,
            timestamps: true,
            follow,
            tail: self.tail.map_or_else(|| "all".to_owned(), |lines| lines.to_string()),
            since: self.since.map_or(0, seconds),
            ..LogsOptions::default()
        }
    }
}

/// Waits for the next message. If it takes longer than `patience`, tells `sink` that it has all.
async fn next_message<S: futures_util::Stream + Unpin>(
    messages: &mut S,
    patience: Duration,
    sink: &LogSender,
) -> Option<S::Item> {
    if let Ok(message) = tokio::time::timeout(patience, messages.next()).await {
        return message;
    }
    drop(sink.send(LogChunk::caught_up()).await);
    messages.next().await
}

/// Sends the log of one container, and returns where it continues.
async fn stream(
    provider: &DockerContext,
    one: &ListedContainer,
    start: Start,
    follow: bool,
    sink: &LogSender,
) -> Result<Start, AccessError> {
    let hook = file_name(one).filter(|name| name != "output.log");
    let chunk = |stream, time: i128, bytes: &[u8]| {
        let stream = hook.as_deref().map_or(stream, |it| it.trim_end_matches(".log"));
        let micros = (time / 1_000).try_into().unwrap_or(0);
        let chunk = LogChunk::new(ordinal(one), stream, micros, bytes.to_vec());
        LogChunk { place: one.name.clone(), ..chunk }
    };
    let client = provider.engine.client().await.map_err(AccessError::failed)?;
    let mut messages = std::pin::pin!(client.logs(&one.id, Some(start.options(follow))));
    let (mut next, mut latest) = (start, 0);
    if start.tail == Some(0) {
        next = Start { tail: None, since: Some(jiff::Timestamp::now().as_nanosecond()) };
    }
    let is_cut = start.tail.is_some() || start.since.is_some();
    let mut begins = [if is_cut { ChunkStart::Cut } else { ChunkStart::Continues }; 2];
    loop {
        // The engine may take a while to send the first message.
        let patience = if latest == 0 { PERIODS.0 } else { QUIET };
        let message = next_message(&mut messages, patience, sink).await;
        let message = match message.transpose() {
            Ok(Some(message)) => message,
            // A container that is being removed must not fail the others.
            Ok(None) | Err(Error::DockerResponseServerError { status_code: 404 | 409, .. }) => {
                break;
            }
            Err(error) => return Err(AccessError::failed(EngineError::from(error))),
        };
        let is_error = matches!(message, LogOutput::StdErr { .. });
        let [out, err] = &mut begins;
        let (stream, begins) = if is_error { ("stderr", err) } else { ("stdout", out) };
        let (time, text) = timed(message.as_ref());
        latest = time.unwrap_or(latest);
        if start.since.is_none_or(|since| latest >= since) {
            next = Start { tail: None, since: next.since.max(Some(latest + 1)) };
            let chunk = LogChunk { start: std::mem::take(begins), ..chunk(stream, latest, text) };
            if sink.send(chunk).await.is_err() {
                break;
            }
        }
    }
    for stream in ["stdout", "stderr"] {
        drop(sink.send(LogChunk { is_last: true, ..chunk(stream, latest, &[]) }).await);
    }
    Ok(next)
}
