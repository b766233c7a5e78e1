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
use futures_util::StreamExt as _;
use reconciler_core::{desired::HookPoint, id::LogicalNodeId};

use crate::{
    output::Archive,
    plugin::EffectContext,
    provider::docker::{
        context::{DockerContext, ListedContainer},
        lease::{labels, labels::Role},
    },
    secret::Secrets,
};

/// The longest time that reading may delay the removal.
const READ_TIMEOUT: Duration = Duration::from_secs(20);
/// The engine needs more than 64 bytes for a line and keeps two files, so it has fewer lines than
/// the limit over this.
const BYTES_PER_LINE: u64 = 32;

/// The end of one container's output.
struct Tail {
    bytes: VecDeque<u8>,
    /// True if earlier output was dropped.
    is_cut: bool,
}

/// Archives the output of the node and the hooks among `containers`. A failure is logged and does
/// not stop the removal.
pub(in crate::provider::docker) async fn archive(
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
    let written = tokio::task::spawn_blocking(move || {
        let fill = |dir: &Path| {
            files.into_iter().try_for_each(|(name, tail)| write(&dir.join(name), tail, &secrets))
        };
        archive.add(ordinal, fill)
    });
    if let Err(error) = written.await.unwrap_or_else(|panic| Err(io::Error::other(panic))) {
        tracing::warn!(%error, slot = %ctx.slot, "cannot keep the output of a container");
    }
}

/// Deletes the archived output of a slot that no longer exists.
pub(in crate::provider::docker) fn forget(provider: &DockerContext, slot: &LogicalNodeId) {
    if let Err(error) = Archive::new(&provider.env.state_dir, slot).remove() {
        tracing::warn!(%error, %slot, "cannot remove the output of previous attempts");
    }
}

fn file_name(container: &ListedContainer) -> Option<String> {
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
    let options = LogsOptions { stdout: true, stderr: true, tail, ..LogsOptions::default() };
    let max = usize::try_from(max).unwrap_or(usize::MAX);
    let mut kept = Tail { bytes: VecDeque::new(), is_cut: false };
    let tail = &mut kept;
    let read = |client: bollard::Docker| async move {
        let mut pieces = std::pin::pin!(client.logs(&container.id, Some(options)));
        while let Some(piece) = pieces.next().await {
            tail.bytes.extend(piece?.into_bytes().as_ref());
            let surplus = tail.bytes.len().saturating_sub(max);
            tail.bytes.drain(..surplus);
            tail.is_cut |= surplus > 0;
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

/// Writes `tail` without the secrets that are known, readable by its owner alone.
fn write(path: &Path, mut tail: Tail, secrets: &Secrets) -> io::Result<()> {
    let mut cleaner = secrets.cleaner();
    let mut bytes: &[u8] = tail.bytes.make_contiguous();
    if tail.is_cut {
        // The first line is incomplete, and may have lost the key that marks a secret. One long
        // line is kept.
        let end = bytes.trim_ascii_end().iter().position(|byte| *byte == b'\n');
        bytes = bytes.get(end.map_or(0, |end| end + 1)..).unwrap_or_default();
        cleaner.cut();
    }
    let text = cleaner.push(bytes) + &cleaner.finish();
    OpenOptions::new()
        .write(true)
        .create(true)
        .truncate(true)
        .mode(0o600)
        .open(path)?
        .write_all(text.as_bytes())
}
