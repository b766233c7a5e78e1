//! Keeps the recent output of a terminal, and prepares it for a person who attaches.

use std::collections::VecDeque;

use executor_plugin::{ChunkStart, LogChunk};
use executor_secret::Secrets;
use reconciler_model::effect::NodeRequest;

use crate::{LogRun, filter_once};

/// The bytes of earlier output that a terminal keeps.
pub const RECENT_MAX: usize = 8 * 1024;
/// The lines of earlier output that are shown first. They fit a terminal of the traditional height.
const REPLAYED_LINES: usize = 20;

/// Appends `bytes`, and drops the oldest beyond `max`.
pub fn keep_last(queue: &mut VecDeque<u8>, bytes: &[u8], max: usize) {
    let (_, bytes) = bytes.split_at(bytes.len().saturating_sub(max));
    queue.drain(..(queue.len() + bytes.len()).saturating_sub(max));
    queue.extend(bytes);
}

/// The last lines, filtered as `logs` does. An old query in raw output would make the person's
/// terminal type its answer. An unfinished line, such as a prompt, stays unfinished.
pub fn replay(recent: Vec<u8>, request: &NodeRequest, secrets: &Secrets) -> String {
    if secrets.of(request.revision).resolve(&request.spec.boot).is_err() {
        return "[levelhead] Earlier output is withheld, because a secret cannot be read.\r\n"
            .into();
    }
    let is_finished = recent.ends_with(b"\n");
    let is_cut = recent.len() >= RECENT_MAX;
    let mut chunk = LogChunk::new(0, "stdout", 0, recent);
    if is_cut {
        chunk.start = ChunkStart::Cut;
    }
    let runs = filter_once(request.slot.clone(), chunk, secrets.clone());
    let lines: Vec<&str> = runs.iter().map(LogRun::text).flat_map(str::lines).collect();
    // A line that was cut may have lost the key that marks its secret.
    let first = lines.len().saturating_sub(REPLAYED_LINES).max(usize::from(is_cut));
    let text = lines.get(first..).unwrap_or_default().join("\r\n");
    if is_finished { text + "\r\n" } else { text }
}
