//! Reads the output of rented machines, and keeps the end of it when one is destroyed.

use std::{fs, path::PathBuf, time::Duration};

use executor_plugin::{AccessError, LogChunk, LogRequest, LogSender, Provider as _};
use executor_util::{atomic_file::write_private, task::spawn_blocking};
use reconciler_model::id::LogicalNodeId;
use tokio::sync::mpsc;

use super::{machine::Machine, machines::Machines};

/// The number of lines that are kept of each stream, and the number that even a slow link has the time for.
const LINES: usize = 100_000;
const LINES_FIRST: usize = 1_000;
/// A machine costs money, so its destruction or its next node waits no longer for anything that needs SSH.
pub(super) const SAVE_TIME_MAX: Duration = Duration::from_secs(5);

fn path(machines: &Machines, slot: &LogicalNodeId) -> PathBuf {
    machines.env.state_dir.join(executor_output::OF_MACHINES).join(format!("{slot}.json"))
}

/// Saves the last lines of a machine's output in place of those of the slot's previous machine.
pub(super) async fn save(machines: &Machines, machine: &Machine) {
    if save_last(machines, machine, LINES_FIRST).await >= LINES_FIRST {
        save_last(machines, machine, LINES).await;
    }
}

/// Returns the number of lines that it has saved.
async fn save_last(machines: &Machines, machine: &Machine, lines: usize) -> usize {
    let (record, connection) = (&machine.record, &machine.connection);
    let request = LogRequest::new(record.run, record.slot.clone(), Vec::new());
    let request = LogRequest { tail: Some(lines), ..request };
    let ((sink, mut received), mut chunks) = (mpsc::channel::<LogChunk>(16), Vec::new());
    let collect = async {
        while let Some(chunk) = received.recv().await {
            chunks.push(LogChunk { place: format!("{} (ended)", record.lease), ..chunk });
        }
    };
    let (sent, ()) = tokio::join!(connection.provider.logs(&request, sink), collect);
    if sent.is_err() && lines > LINES_FIRST {
        return 0;
    }
    if chunks.iter().any(|chunk| !chunk.bytes.is_empty()) {
        let json = serde_json::to_vec(&chunks).unwrap_or_default();
        let path = path(machines, &record.slot);
        if let Ok(Err(error)) = spawn_blocking(move || write_private(&path, &json)).await {
            tracing::warn!(%error, slot = %record.slot, "cannot keep the output of a machine");
        }
    }
    chunks.iter().map(|chunk| chunk.bytes.split(|byte| *byte == b'\n').count()).sum()
}

pub(super) fn remove(machines: &Machines, slot: &LogicalNodeId) {
    drop(fs::remove_file(path(machines, slot)));
}

/// Sends the output of a slot's machines, oldest first.
pub(super) async fn send(
    machines: &Machines,
    request: &LogRequest,
    sink: LogSender,
) -> Result<(), AccessError> {
    let mut nodes: Vec<_> = request.attempts.iter().filter_map(|it| machines.of_node(it)).collect();
    nodes.sort_by_key(|(machine, _)| machine.record.attempt.ordinal);
    // A follower with `since` has seen the saved output already.
    let is_resumed = request.follow && request.since.is_some();
    if request.previous || (nodes.is_empty() && !is_resumed) {
        let saved = fs::read(path(machines, &request.slot)).unwrap_or_default();
        for chunk in serde_json::from_slice::<Vec<LogChunk>>(&saved).unwrap_or_default() {
            drop(sink.send(chunk).await);
        }
    }
    if request.previous {
        return Ok(());
    }
    for (machine, node) in nodes {
        let one = LogRequest { attempts: vec![node], ..request.clone() };
        let sent = machine.connection.provider.logs(&one, sink.clone()).await;
        // Following a machine ends when it is destroyed.
        if machines.get(machine.record.attempt.uuid).is_some() {
            sent?;
        }
    }
    Ok(())
}
