//! Says that a running node without output may be holding it in a buffer.

use std::{collections::BTreeSet, pin::pin, time::Duration};

use driver_client::Offline;
use driver_protocol::{LogBatch, LogQuery};
use reconciler_core::{desired::NodeSpec, id::LogicalNodeId};
use tokio::time::{Instant, timeout_at};
use tui_session::{context::Context, output::print};

/// How long `--follow` waits for output before it gives the hint.
const PATIENCE: Duration = Duration::from_secs(3);
/// The starts of the names of programs that are known to buffer.
const BUFFERING: [&str; 4] = ["python", "ruby", "perl", "bundle"];

/// Tracks the nodes whose standard output was shown.
pub(super) struct Silence<'a> {
    context: &'a Context,
    subjects: Vec<String>,
    /// False once the hint was given, or if a filter could explain the silence.
    is_pending: bool,
    explain_at: Option<Instant>,
    has_lines: bool,
    with_stdout: BTreeSet<LogicalNodeId>,
}

impl<'a> Silence<'a> {
    pub(super) fn new(context: &'a Context, query: &LogQuery) -> Self {
        let is_filtered = query.grep.is_some()
            || query.since.is_some()
            || query.previous
            || query.tail == Some(0);
        Self {
            context,
            subjects: query.subjects.clone(),
            is_pending: !is_filtered && !context.global.json && context.remote.is_none(),
            explain_at: query.follow.then(|| Instant::now() + PATIENCE),
            has_lines: false,
            with_stdout: BTreeSet::new(),
        }
    }

    pub(super) fn note(&mut self, batch: &LogBatch) {
        if !self.is_pending {
            return;
        }
        for run in batch.runs() {
            let origin = run.origin();
            self.has_lines = true;
            if origin.stream != "stderr" && !self.with_stdout.contains(&origin.slot) {
                self.with_stdout.insert(origin.slot.clone());
            }
        }
    }

    /// Awaits `next`, and gives the hint meanwhile if that falls due.
    pub(super) async fn during<T>(&mut self, next: impl Future<Output = T>) -> T {
        let mut next = pin!(next);
        if self.is_pending
            && let Some(deadline) = self.explain_at
        {
            match timeout_at(deadline, &mut next).await {
                Ok(value) => return value,
                Err(_silent) => self.explain(),
            }
        }
        next.await
    }

    /// Prints the hint once. Beside other output, only a program that is known to buffer gets it.
    pub(super) fn explain(&mut self) {
        let is_suspect =
            |spec: &NodeSpec| may_buffer(spec) && (!self.has_lines || is_known_to_buffer(spec));
        if !std::mem::take(&mut self.is_pending)
            || print::is_stdout_closed()
            || !self.context.loaded.shape.groups().any(|group| is_suspect(&group.spec))
        {
            return;
        }
        let Ok(offline) = Offline::open(&self.context.paths) else { return };
        let records = offline.records();
        let silent = records.iter().find(|record| {
            let slot = &record.slot;
            let names =
                |subject: &String| subject == slot.group.as_str() || *subject == slot.to_string();
            (self.subjects.is_empty() || self.subjects.iter().any(names))
                && record.running_since().is_some()
                && !self.with_stdout.contains(slot)
                && is_suspect(&record.spec)
        });
        if let Some(record) = silent {
            print::note(format!(
                "{} is running, and may buffer its output because it has no terminal; \
                 set `boot.tty = true`, or for Python `boot.env.PYTHONUNBUFFERED = \"1\"`",
                record.slot
            ));
        }
    }
}

/// True for a program whose output is most likely delayed.
pub fn buffers(spec: &NodeSpec) -> bool {
    may_buffer(spec) && is_known_to_buffer(spec)
}

fn may_buffer(spec: &NodeSpec) -> bool {
    !spec.has_terminal() && !spec.boot.env.contains_key("PYTHONUNBUFFERED")
}

fn is_known_to_buffer(spec: &NodeSpec) -> bool {
    let words = || spec.boot.command.iter().flat_map(|argument| argument.split([' ', '/']));
    words().any(|word| BUFFERING.iter().any(|name| word.starts_with(name)))
        && words().all(|word| word != "-u")
}
