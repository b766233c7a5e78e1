//! Sends the output of a slot: that of its Pods, and that which was saved from earlier ones.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use executor_logs::{SlotFiles, identity};
use executor_output::Archive;
use executor_plugin::{AccessError, ChunkStart, LogChunk, LogRequest, LogSender};
use executor_secret::redact::log_tail::{TAIL_LINES, clean};
use futures_util::{StreamExt as _, stream::FuturesUnordered};
use reconciler_model::{id::AttemptOrdinal, redact::Redacted};
use tokio::time::{sleep, timeout};

use super::archive::Capture;
use crate::{
    api::{
        client::{Lines, PODS},
        error::ApiError,
        objects::Pod,
    },
    context::Cluster,
    lease::identity::Identity,
    names,
    pod::state::Run,
};

/// After this much silence, a followed Pod has sent all that it has.
const QUIET: Duration = Duration::from_millis(50);
/// The pause before a stream that has ended is opened again.
const REOPEN_PAUSE: Duration = Duration::from_secs(1);
/// A short timeout, so that reading the output does not delay the report of an exit.
const TAIL_TIME: Duration = Duration::from_secs(3);

pub(super) async fn open(
    cluster: &Cluster,
    pod: &str,
    container: &str,
    query: &str,
) -> Result<Lines, ApiError> {
    cluster
        .api
        .lines(&format!("{PODS}/{pod}/log?container={container}&timestamps=true&{query}"))
        .await
}

/// Splits the kubelet's timestamp, in nanoseconds, from a line.
pub(super) fn timed(line: &[u8]) -> Option<(i64, &[u8])> {
    let (time, text) = line.split_at(memchr::memchr(b' ', line)?);
    let time: jiff::Timestamp = str::from_utf8(time).ok()?.parse().ok()?;
    Some((time.as_nanosecond().try_into().ok()?, text.get(1..)?))
}

/// The last lines of a container, redacted. Empty if they cannot be read.
pub(crate) async fn tail(cluster: &Cluster, pod: &str, container: &str) -> Redacted {
    last_lines(cluster, pod, container, "").await
}

/// The same for the workload that the kubelet has since restarted.
pub(crate) async fn tail_before_restart(cluster: &Cluster, pod: &str) -> Redacted {
    last_lines(cluster, pod, names::NODE, "&previous=true").await
}

async fn last_lines(cluster: &Cluster, pod: &str, container: &str, query: &str) -> Redacted {
    let read = async {
        let query = format!("tailLines={}{query}", TAIL_LINES * 2);
        let (mut lines, mut bytes) =
            (open(cluster, pod, container, &query).await.ok()?, Vec::new());
        while let Some(line) = lines.next().await.ok()? {
            bytes.extend_from_slice(timed(&line).map(|(_, text)| text).unwrap_or_default());
        }
        Some(bytes)
    };
    let bytes = timeout(TAIL_TIME, read).await.ok().flatten().unwrap_or_default();
    clean(&cluster.env.secrets.cleaned(&String::from_utf8_lossy(&bytes)), true)
}

pub(crate) async fn send(
    cluster: &Cluster,
    request: &LogRequest,
    sink: &LogSender,
) -> Result<(), AccessError> {
    let current: Vec<_> =
        request.attempts.iter().map(|it| number(it.request.attempt.ordinal)).collect();
    // The files have the output of these Pods.
    let mut seen = BTreeSet::new();
    let listed = if request.previous { Ok(()) } else { cluster.pods(request.run).listed().await };
    let label = names::label(&request.slot.to_string());
    if !request.previous {
        let pods = cluster.pods(request.run).slot(&label).borrow().live.clone();
        let saved = pods.iter().filter(|pod| Capture::is_saved(cluster, pod));
        seen.extend(saved.map(|pod| pod.metadata.uid.clone()));
    }
    let saved = Archive::new(&cluster.env.state_dir, &request.slot).paths().into_iter();
    // A current attempt has saved output too: that of its hooks, and from before a restart.
    let (own, earlier): (Vec<_>, Vec<_>) =
        saved.partition(|path| current.contains(&identity(path).0));
    let mut files = SlotFiles::default();
    files.add_saved(&earlier, !current.is_empty(), request);
    if !request.previous {
        files.add(&own, true, request.tail, request.since);
    }
    files.send(request.by_source, sink).await?;
    if request.previous {
        return Ok(());
    }
    listed.map_err(AccessError::failed)?;
    let mut slot = cluster.pods(request.run).slot(&label);
    let (mut streams, mut tail) = (FuturesUnordered::new(), request.tail);
    loop {
        let mut pods = slot.borrow_and_update().live.clone();
        seen.retain(|uid| pods.iter().any(|pod| pod.metadata.uid == *uid));
        pods.retain(|pod| pod.is_node() && pod.run(names::NODE) != Run::Waiting);
        for pod in pods.into_iter().filter(|pod| seen.insert(pod.metadata.uid.clone())) {
            streams.push(Reader::new(cluster, request, pod, tail).send(sink));
        }
        tail = None;
        if !request.follow {
            while streams.next().await.transpose().map_err(AccessError::failed)?.is_some() {}
            return Ok(());
        }
        if streams.is_empty() {
            drop(sink.send(LogChunk::caught_up()).await);
        }
        tokio::select! {
            () = sink.closed() => return Ok(()),
            _ = slot.changed() => {}
            Some(ended) = streams.next() => ended.map_err(AccessError::failed)?,
        }
    }
}

fn number(ordinal: AttemptOrdinal) -> u32 {
    ordinal.get().try_into().unwrap_or(u32::MAX)
}

/// Reads the output of one Pod.
struct Reader<'a> {
    cluster: &'a Cluster,
    request: &'a LogRequest,
    pod: Arc<Pod>,
    tail: Option<usize>,
    /// The time of the first line that is wanted, in nanoseconds.
    since: Option<i64>,
    /// The next chunk, without its bytes.
    next: LogChunk,
}

impl<'a> Reader<'a> {
    fn new(
        cluster: &'a Cluster,
        request: &'a LogRequest,
        pod: Arc<Pod>,
        tail: Option<usize>,
    ) -> Self {
        let ordinal = Identity::of(&pod.metadata).map_or(0, |identity| number(identity.ordinal));
        // The kubelet merges both streams.
        let mut next = LogChunk::new(ordinal, "stdout", 0, Vec::new());
        next.place = format!("pod {}", pod.metadata.name);
        if tail.is_some() || request.since.is_some() {
            next.start = ChunkStart::Cut;
        }
        let since = request.since.map(|micros| micros.saturating_mul(1_000));
        Self { cluster, request, pod, tail, since, next }
    }

    /// Continues after a broken connection, for as long as the Pod runs.
    async fn send(mut self, sink: &LogSender) -> Result<(), ApiError> {
        let slot = self.cluster.pods(self.request.run).slot(&self.pod.metadata.labels.slot);
        let mut now = Some(Arc::clone(&self.pod));
        while let Some(pod) = now {
            let may_write = pod.heals() || pod.run(names::NODE) == Run::Running;
            let follow = self.request.follow && may_write;
            let has_more = match self.read(follow, sink).await {
                // The log has ended, or its container is gone.
                Err(ApiError::NotFound(_) | ApiError::Refused { code: 400, .. }) | Ok(()) => follow,
                Err(error) if !self.request.follow || error.has_code(403) => return Err(error),
                Err(_) => true,
            };
            if !has_more || sink.send(LogChunk::caught_up()).await.is_err() {
                break;
            }
            sleep(REOPEN_PAUSE).await;
            now = slot.borrow().find(&pod.metadata.uid);
        }
        drop(sink.send(LogChunk { is_last: true, ..self.next }).await);
        Ok(())
    }

    async fn read(&mut self, follow: bool, sink: &LogSender) -> Result<(), ApiError> {
        let since =
            self.since.and_then(|nanos| jiff::Timestamp::from_second(nanos / 1_000_000_000).ok());
        let since = since.map(|time| format!("&sinceTime={time}")).unwrap_or_default();
        let tail = self.tail.map(|lines| format!("&tailLines={lines}")).unwrap_or_default();
        let query = format!("follow={follow}{since}{tail}");
        let mut lines = open(self.cluster, &self.pod.metadata.name, names::NODE, &query).await?;
        let from = self.since;
        loop {
            let line = match timeout(QUIET, lines.next()).await {
                Ok(line) => line,
                Err(_quiet) => {
                    if follow {
                        drop(sink.send(LogChunk::caught_up()).await);
                    }
                    lines.next().await
                }
            };
            let Some(line) = line? else { return Ok(()) };
            let wanted = timed(&line).filter(|(time, _)| from.is_none_or(|from| *time >= from));
            let Some((time, text)) = wanted else { continue };
            (self.tail, self.since, self.next.time) =
                (None, self.since.max(Some(time + 1)), time / 1_000);
            let chunk = LogChunk { bytes: text.to_vec(), ..self.next.clone() };
            self.next.start = ChunkStart::Continues;
            if sink.send(chunk).await.is_err() {
                return Ok(());
            }
        }
    }
}
