//! `logs --grep -C`: selects the lines that match, and those around them in the same log.

use std::collections::{BTreeMap, VecDeque};

use driver_protocol::{LogBatch, LogRun};
use executor_logs::without_colours;
use reconciler_core::id::LogicalNodeId;
use regex::Regex;

/// The most logs that are tracked. Only following through many restarts reaches it.
const LOGS_MAX: usize = 65_536;

pub(super) struct Surroundings {
    pattern: Regex,
    lines: usize,
    /// True if `--` marks the lines that are left out between two matches.
    separates: bool,
    /// By attempt first, so that the oldest is dropped at the limit.
    logs: BTreeMap<(u32, LogicalNodeId, String), Log>,
}

#[derive(Default)]
struct Log {
    /// The latest lines that were not shown, with their times.
    before: VecDeque<(i64, String)>,
    /// The number of lines still to show after a match. `None` before the first match.
    after: Option<usize>,
    has_gap: bool,
}

impl Surroundings {
    pub(super) const fn new(pattern: Regex, lines: usize, separates: bool) -> Self {
        Self { pattern, lines, separates, logs: BTreeMap::new() }
    }

    pub(super) fn select(&mut self, batch: &LogBatch) -> LogBatch {
        let mut shown = Vec::new();
        for run in batch.runs() {
            if self.logs.len() > LOGS_MAX {
                self.logs.pop_first();
            }
            let origin = run.origin().as_ref();
            let key = (origin.attempt, origin.slot.clone(), origin.stream.clone());
            let log = self.logs.entry(key).or_default();
            let mut show = |time, line: &str| shown.push(LogRun::new(origin.clone(), time, line));
            for line in run.text().split_inclusive('\n') {
                if self.pattern.is_match(&without_colours(line.trim_end_matches('\n'))) {
                    if std::mem::take(&mut log.has_gap) && log.after.is_some() && self.separates {
                        show(log.before.front().map_or(run.time(), |(time, _)| *time), "--");
                    }
                    log.before.drain(..).for_each(|(time, line)| show(time, &line));
                    show(run.time(), line);
                    log.after = Some(self.lines);
                } else if let Some(left @ 1..) = log.after {
                    show(run.time(), line);
                    log.after = Some(left - 1);
                } else {
                    log.before.push_back((run.time(), line.to_owned()));
                    if log.before.len() > self.lines {
                        log.before.pop_front();
                        log.has_gap = true;
                    }
                }
            }
        }
        LogBatch::new(shown, batch.notices().to_vec())
    }
}
