//! The output of one slot: its provider's call, and the lines that wait to be merged.

use std::{
    collections::VecDeque,
    sync::Arc,
    task::{Context, Poll},
    time::{Duration, Instant, SystemTime},
};

use executor_output::micros;
use executor_plugin::{AccessError, BoxFuture, ChunkStart, LogChunk, LogRequest};
use tokio::sync::mpsc;

use super::{
    batch::{LogNotice, LogNoticeKind, LogOrigin, LogRun},
    filter::{Filter, Rules},
    source::{LogSlot, LogSource},
};

/// While following, other slots wait this long for a silent one.
const PATIENCE: Duration = Duration::from_secs(1);
/// While following, a line without a line break is shown after this much silence.
const PAUSE: Duration = Duration::from_secs(1);
/// The delay before a call that failed is repeated.
const RETRY: Duration = Duration::from_secs(2);
/// The number of chunks without a line after which other work gets a turn.
const FRUITLESS_MAX: u32 = 16;
/// The number of unfinished logs of a slot that are remembered.
const FILTERS_MAX: usize = 64;

pub(super) struct Feed {
    pub(super) wanted: LogSlot,
    /// When the slot was found to be removed.
    pub(super) removed: Option<Instant>,
    pub(super) ready: VecDeque<LogRun>,
    request: LogRequest,
    call: Option<BoxFuture<'static, Result<(), AccessError>>>,
    chunks: Option<mpsc::Receiver<LogChunk>>,
    filters: Vec<Filter>,
    /// When the provider last sent a line. `None` once it has caught up.
    busy_since: Option<Instant>,
    /// The time of the latest line, if the provider has sent anything.
    latest: Option<i64>,
    /// Why the output is not being read, and since when.
    problem: Option<(String, Instant)>,
}

impl Feed {
    pub(super) const fn new(wanted: LogSlot, request: LogRequest) -> Self {
        Self {
            wanted,
            removed: None,
            ready: VecDeque::new(),
            request,
            call: None,
            chunks: None,
            filters: Vec::new(),
            busy_since: None,
            latest: None,
            problem: None,
        }
    }

    /// Calls the provider, unless the output must be withheld.
    pub(super) fn start(&mut self, source: &dyn LogSource, notices: &mut Vec<LogNotice>) {
        if !self.withhold(source, notices) {
            let (sink, chunks) = mpsc::channel(1);
            self.request.attempts.clone_from(&self.wanted.attempts);
            self.call = Some(source.read(&self.wanted.provider, self.request.clone(), sink));
            (self.chunks, self.busy_since) = (Some(chunks), Some(Instant::now()));
        }
    }

    /// Calls the provider again if it has failed, or if it has ended before a new attempt.
    pub(super) fn resume(&mut self, source: &dyn LogSource, notices: &mut Vec<LogNotice>) {
        if self.withhold(source, notices) || !self.is_done() {
            return;
        }
        let newest = |of: &[executor_plugin::NodeRef]| {
            of.iter()
                .map(|it| (it.request.attempt.ordinal, it.workload.clone()))
                .max_by_key(|it| it.0)
        };
        let is_replaced = newest(&self.wanted.attempts) != newest(&self.request.attempts);
        if is_replaced || self.problem.as_ref().is_some_and(|(_, at)| at.elapsed() > RETRY) {
            if let Some(latest) = self.latest {
                (self.request.tail, self.request.since) = (None, Some(latest.saturating_add(1)));
            }
            self.start(source, notices);
        }
    }

    fn withhold(&mut self, source: &dyn LogSource, notices: &mut Vec<LogNotice>) -> bool {
        let slot = &self.wanted.slot;
        let Some(why) = source.secrets().withheld(&slot.group) else { return false };
        let text =
            format!("the output of {slot} may contain a secret that cannot be redacted: {why}");
        (self.call, self.chunks) = (None, None);
        self.report(LogNoticeKind::Withheld, text, notices);
        true
    }

    /// Reports a problem, unless it is the one that was reported last.
    fn report(&mut self, kind: LogNoticeKind, text: String, notices: &mut Vec<LogNotice>) {
        let before = self.problem.replace((text.clone(), Instant::now()));
        if before.is_none_or(|(known, _)| known != text) {
            notices.push(LogNotice { slot: self.wanted.slot.clone(), kind, text });
        }
    }

    pub(super) fn is_done(&self) -> bool {
        self.chunks.is_none() && self.ready.is_empty()
    }

    /// True if the next line is not known, and may be older than those of other slots.
    pub(super) fn is_awaited(&self) -> bool {
        self.ready.is_empty()
            && self.chunks.is_some()
            && (!self.request.follow || self.busy_since.is_some_and(|at| at.elapsed() < PATIENCE))
    }

    /// Reads until there is a line, or the provider has to wait.
    pub(super) fn fill(
        &mut self,
        cx: &mut Context<'_>,
        rules: &mut Rules,
        notices: &mut Vec<LogNotice>,
    ) {
        for _ in 0..FRUITLESS_MAX {
            let Some(chunks) = self.chunks.as_mut().filter(|_| self.ready.is_empty()) else {
                return;
            };
            let result = self.call.as_mut().map(|call| call.as_mut().poll(cx));
            let received = chunks.poll_recv(cx);
            if let Some(Poll::Ready(result)) = result {
                self.call = None;
                chunks.close();
                self.note_end(result, rules, notices);
            }
            match received {
                Poll::Ready(Some(chunk)) => self.take(chunk, rules, notices),
                Poll::Ready(None) | Poll::Pending if self.call.is_some() => {
                    return self.show_unfinished(rules);
                }
                Poll::Ready(None) | Poll::Pending => return self.finish(rules, notices),
            }
        }
        cx.waker().wake_by_ref();
    }

    fn show_unfinished(&mut self, rules: &Rules) {
        if self.request.follow {
            // A removed slot is about to be dropped.
            let pause = if self.removed.is_some() { Duration::ZERO } else { PAUSE };
            for filter in &mut self.filters {
                filter.show_unfinished(pause, rules, &mut self.ready);
            }
            self.drop_earlier_lines();
        }
    }

    fn note_end(
        &mut self,
        result: Result<(), AccessError>,
        rules: &Rules,
        notices: &mut Vec<LogNotice>,
    ) {
        match result {
            Ok(()) => self.problem = None,
            Err(why) => {
                let text = format!("cannot read the output of {}: {why}", self.wanted.slot);
                self.report(LogNoticeKind::Failed, rules.secrets.cleaned(&text), notices);
            }
        }
    }

    fn finish(&mut self, rules: &mut Rules, notices: &mut Vec<LogNotice>) {
        self.chunks = None;
        for mut filter in self.filters.drain(..) {
            filter.finish(rules, &mut self.ready);
        }
        self.drop_earlier_lines();
        if self.latest.is_none() && self.problem.is_none() && !self.request.follow {
            let of = if self.request.previous { " of a previous attempt" } else { "" };
            let text = format!("{} has no output{of}", self.wanted.slot);
            self.report(LogNoticeKind::Missing, text, notices);
        }
    }

    /// A log is read from the start of a line, so an old one without a line end is read again.
    fn drop_earlier_lines(&mut self) {
        if let Some(since) = self.request.since {
            self.ready.retain(|run| run.time >= since);
        }
    }

    fn take(&mut self, mut chunk: LogChunk, rules: &mut Rules, notices: &mut Vec<LogNotice>) {
        if chunk.is_caught_up() {
            self.busy_since = None;
            // With `tail`, there may have been no line to resume after.
            self.latest.get_or_insert_with(|| micros(SystemTime::now()));
            return;
        }
        self.busy_since.get_or_insert_with(Instant::now);
        let time = chunk.later.last().map_or(chunk.time, |(_, time)| *time);
        self.latest = self.latest.max(Some(time));
        let slot = &self.wanted.slot;
        if chunk.start == ChunkStart::Lost {
            let text = format!("{slot}: lines were rotated away unread");
            notices.push(LogNotice { slot: slot.clone(), kind: LogNoticeKind::Skipped, text });
        }
        let (attempt, is_last) = (chunk.attempt, chunk.is_last);
        let (stream, place) = (std::mem::take(&mut chunk.stream), std::mem::take(&mut chunk.place));
        let is_same = |it: &Filter| it.origin.attempt == attempt && it.origin.stream == stream;
        let known = self.filters.iter().position(is_same).map(|at| self.filters.remove(at));
        let origin = || LogOrigin {
            slot: slot.clone(),
            attempt,
            stream: stream.clone(),
            place: place.clone(),
        };
        let mut filter = known.unwrap_or_else(|| Filter::new(origin()));
        if filter.origin.place != place {
            filter.origin = Arc::new(origin());
        }
        filter.push(chunk, rules, &mut self.ready);
        self.drop_earlier_lines();
        // Output that yields no lines must not hold up other slots for ever.
        if !self.ready.is_empty() {
            self.busy_since = Some(Instant::now());
        }
        if !is_last {
            self.filters.push(filter);
        }
        if self.filters.len() > FILTERS_MAX {
            self.filters.remove(0).finish(rules, &mut self.ready);
        }
    }
}
