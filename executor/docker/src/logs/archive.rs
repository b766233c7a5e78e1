//! Copies the output of an attempt's containers to the state directory before they are removed.

use std::{
    collections::VecDeque,
    fs::OpenOptions,
    io::{self, Write as _},
    os::unix::fs::OpenOptionsExt as _,
    path::Path,
    time::{Duration, Instant},
};

use bollard::query_parameters::LogsOptions;
use executor_docker_engine::container::{labels, labels::Role, listed::ListedContainer};
use executor_logs::filter_once;
use executor_output::{Archive, time_entry, times_file};
use executor_plugin::{ChunkStart, EffectContext, LogChunk};
use executor_secret::Secrets;
use executor_util::task::spawn_blocking;
use futures_util::StreamExt as _;
use reconciler_model::{desired::HookPoint, id::LogicalNodeId};

use crate::context::DockerContext;

/// The longest time that reading may delay the removal.
const READ_TIMEOUT: Duration = Duration::from_secs(20);
/// The engine needs more than 64 bytes for a line and keeps two files, so it has fewer lines than
/// the limit over this.
const BYTES_PER_LINE: u64 = 32;

/// The end of one container's output.
struct Tail {
    bytes: VecDeque<u8>,
    /// The end of each message, counted from the start of the output, and its time.
    messages: VecDeque<(usize, i64)>,
    /// The number of bytes of earlier output that were dropped.
    dropped: usize,
}

/// Archives the output of the node and the hooks among `containers`. A failure is logged and does
/// not stop the removal.
pub(crate) async fn archive(
    provider: &DockerContext,
    ctx: &EffectContext,
    containers: &[ListedContainer],
) {
    let now = Instant::now();
    let limit = now + READ_TIMEOUT.min(ctx.deadline.saturating_duration_since(now) / 2);
    let mut files = Vec::new();
    // The node is the last of the containers, and its output matters most.
    for container in containers.iter().rev() {
        let Some(name) = file_name(container) else { continue };
        let tail = read(provider, container, limit).await;
        if !tail.bytes.is_empty() {
            files.push((name, tail));
        }
    }
    if files.is_empty() {
        return;
    }
    let archive = Archive::new(&provider.env.state_dir, &ctx.slot);
    let (ordinal, secrets) = (ctx.attempt.ordinal, provider.env.secrets.clone());
    let slot = ctx.slot.clone();
    let written = spawn_blocking(move || {
        let fill = |dir: &Path| {
            files
                .into_iter()
                .try_for_each(|(name, tail)| write(&dir.join(name), tail, &slot, &secrets))
        };
        archive.add(ordinal, fill)
    });
    if let Err(error) = written.await.unwrap_or_else(|panic| Err(io::Error::other(panic))) {
        tracing::warn!(%error, slot = %ctx.slot, "cannot keep the output of a container");
    }
}

/// Deletes the archived output of a slot that no longer exists.
pub(crate) fn forget(provider: &DockerContext, slot: &LogicalNodeId) {
    if let Err(error) = Archive::new(&provider.env.state_dir, slot).remove() {
        tracing::warn!(%error, %slot, "cannot remove the output of previous attempts");
    }
}

pub(super) fn file_name(container: &ListedContainer) -> Option<String> {
    if container.is(Role::Node) {
        return Some("output.log".to_owned());
    }
    let label = container.labels.get(labels::HOOK)?;
    let point = HookPoint::ALL.into_iter().find(|point| point.as_str() == label)?;
    Some(format!("{}.log", point.as_str()))
}

/// Reads the last `log_max_bytes` of both streams, in the order in which they were written.
async fn read(provider: &DockerContext, container: &ListedContainer, limit: Instant) -> Tail {
    let max = provider.log_limit.bytes();
    let tail = (max / BYTES_PER_LINE).min(i32::MAX.unsigned_abs().into()).to_string();
    let options = LogsOptions {
        stdout: true,
        stderr: true,
        timestamps: true,
        tail,
        ..LogsOptions::default()
    };
    let max = usize::try_from(max).unwrap_or(usize::MAX);
    let mut kept = Tail { bytes: VecDeque::new(), messages: VecDeque::new(), dropped: 0 };
    let tail = &mut kept;
    let read = |client: bollard::Docker| async move {
        let mut pieces = std::pin::pin!(client.logs(&container.id, Some(options)));
        while let Some(piece) = pieces.next().await {
            let piece = piece?;
            let (time, text) = super::follow::timed(piece.as_ref());
            tail.bytes.extend(text);
            let time = time.and_then(|nanos| i64::try_from(nanos / 1_000).ok()).unwrap_or(0);
            tail.messages.push_back((tail.dropped + tail.bytes.len(), time));
            let surplus = tail.bytes.len().saturating_sub(max);
            tail.bytes.drain(..surplus);
            tail.dropped += surplus;
            while tail.messages.front().is_some_and(|(end, _)| *end <= tail.dropped) {
                tail.messages.pop_front();
            }
        }
        Ok(())
    };
    match provider.engine.call(limit, read).await {
        Err(error) if !error.is_absence() => {
            tracing::warn!(%error, container = container.name, "cannot read all output of a container");
        }
        Ok(()) | Err(_) => {}
    }
    kept
}

/// Writes `tail` without the secrets that are known, and its times.
fn write(path: &Path, tail: Tail, slot: &LogicalNodeId, secrets: &Secrets) -> io::Result<()> {
    let (mut chunk, mut cut) = (LogChunk::new(0, "", 0, tail.bytes.into()), 0);
    if tail.dropped > 0 {
        // The first line is incomplete, and may have lost the key that marks a secret. One long
        // line is kept.
        cut = memchr::memchr(b'\n', chunk.bytes.trim_ascii_end()).map_or(0, |end| end + 1);
        chunk.bytes.drain(..cut);
        chunk.start = ChunkStart::Cut;
    }
    let mut from = 0;
    for (end, time) in tail.messages {
        chunk.later.push((from, time));
        from = end.saturating_sub(tail.dropped + cut);
    }
    let (mut text, mut times) = (String::new(), Vec::new());
    for run in filter_once(slot.clone(), chunk, secrets.clone()) {
        times.extend(time_entry(text.len() as u64, run.time()));
        text.push_str(run.text());
    }
    write_private(&times_file(path), &times)?;
    write_private(path, text.as_bytes())
}

fn write_private(path: &Path, bytes: &[u8]) -> io::Result<()> {
    OpenOptions::new()
        .write(true)
        .create(true)
        .truncate(true)
        .mode(0o600)
        .open(path)?
        .write_all(bytes)
}
