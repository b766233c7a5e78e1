//! Merges the feeds of slots by time, and keeps them in step with the fleet.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BinaryHeap, binary_heap::PeekMut},
    task::{Context, Poll},
    time::{Duration, Instant, SystemTime},
};

use executor_output::micros;
use executor_plugin::LogRequest;
use reconciler_model::tree::CollectTree as _;
use regex::Regex;

use super::{
    batch::{LogBatch, LogNotice},
    feed::Feed,
    filter::Rules,
    source::{LogQuery, LogSlot, LogSource},
};

/// A batch ends once it has this much text.
const BATCH_BYTES: usize = 128 * 1024;
/// A removed slot is read for this much longer, for its last lines.
const LINGER: Duration = Duration::from_secs(1);

pub(super) struct Merge {
    source: Box<dyn LogSource>,
    query: LogQuery,
    /// When the stream began.
    began: i64,
    rules: Rules,
    feeds: Vec<Feed>,
    notices: Vec<LogNotice>,
}

impl Merge {
    pub(super) fn new(
        mut source: Box<dyn LogSource>,
        query: LogQuery,
        grep: Option<Regex>,
    ) -> Self {
        let rules = Rules { secrets: source.secrets().clone(), grep, scratch: Vec::new() };
        let (began, slots) = (micros(SystemTime::now()), source.slots());
        let mut merge =
            Self { source, query, began, rules, feeds: Vec::new(), notices: Vec::new() };
        for wanted in slots.into_iter().flatten() {
            merge.add(wanted, merge.query.tail, merge.query.since);
        }
        merge
    }

    pub(super) fn is_closed(&self) -> bool {
        self.source.is_closed()
    }

    fn add(&mut self, wanted: LogSlot, tail: Option<usize>, since: Option<i64>) {
        let LogQuery { follow, previous, by_source, .. } = self.query;
        let all = LogRequest::new(self.source.run(), wanted.slot.clone(), Vec::new());
        let mut feed =
            Feed::new(wanted, LogRequest { tail, since, follow, previous, by_source, ..all });
        feed.start(self.source.as_ref(), &mut self.notices);
        self.feeds.push(feed);
    }

    /// While following, picks up new slots and attempts, and drops removed ones.
    pub(super) fn refresh(&mut self) {
        if !self.query.follow {
            return;
        }
        if let Some(slots) = self.source.slots() {
            let key = |it: &LogSlot| (it.slot.clone(), it.provider.clone());
            let mut slots: BTreeMap<_, _> =
                slots.into_iter().map(|slot| (key(&slot), slot)).collect_tree();
            for feed in &mut self.feeds {
                match slots.remove(&key(&feed.wanted)) {
                    Some(wanted) => (feed.wanted, feed.removed) = (wanted, None),
                    None => feed.removed = feed.removed.or_else(|| Some(Instant::now())),
                }
            }
            for wanted in slots.into_values() {
                self.add(wanted, None, self.query.since.max(Some(self.began)));
            }
        }
        self.feeds
            .retain(|it| !it.ready.is_empty() || it.removed.is_none_or(|at| at.elapsed() < LINGER));
        for feed in &mut self.feeds {
            feed.resume(self.source.as_ref(), &mut self.notices);
        }
    }

    /// Returns the next lines, or `None` after the last.
    pub(super) fn poll_batch(&mut self, cx: &mut Context<'_>) -> Poll<Option<LogBatch>> {
        let Self { feeds, rules, notices, .. } = self;
        for feed in &mut *feeds {
            feed.fill(cx, rules, notices);
        }
        let mut heads = BinaryHeap::new();
        if !feeds.iter().any(Feed::is_awaited) {
            let head = |(at, feed): (usize, &Feed)| Some(Reverse((feed.ready.front()?.time, at)));
            heads = feeds.iter().enumerate().filter_map(head).collect();
        }
        let (mut runs, mut bytes) = (Vec::new(), 0);
        while bytes < BATCH_BYTES
            && let Some(mut oldest) = heads.peek_mut()
            && let Some(feed) = feeds.get_mut(oldest.0.1)
            && let Some(run) = feed.ready.pop_front()
        {
            bytes += run.range.len();
            runs.push(run);
            if feed.ready.is_empty() {
                feed.fill(cx, rules, notices);
            }
            match feed.ready.front() {
                Some(next) => oldest.0.0 = next.time,
                None if feed.is_awaited() => break,
                None => drop(PeekMut::pop(oldest)),
            }
        }
        let batch = LogBatch { runs, notices: std::mem::take(notices) };
        if !batch.is_empty() {
            Poll::Ready(Some(batch))
        } else if !self.query.follow && feeds.iter().all(Feed::is_done) {
            Poll::Ready(None)
        } else {
            Poll::Pending
        }
    }
}
