//! The most recent lines of a log, limited in number and size.

use std::collections::VecDeque;

use reconciler_core::{id::LogicalNodeId, time::Timestamp};

use crate::style::ansi::Styled;

const LINES_MAX: usize = 10_000;
const BYTES_MAX: usize = 4 << 20;

#[derive(Clone, Debug)]
#[doc(hidden)]
pub struct Line {
    pub at: Option<Timestamp>,
    /// The node that wrote the line, or `None` for a note from Levelhead.
    pub slot: Option<LogicalNodeId>,
    pub content: Styled,
}

impl Line {
    pub fn note(text: &str) -> Self {
        Self { at: None, slot: None, content: Styled::parse(&format!("--- {text} ---")) }
    }
}

/// Lines are numbered from 0, and keep their number when older ones are dropped.
#[derive(Clone, Debug, Default)]
#[doc(hidden)]
pub struct Buffer {
    lines: VecDeque<Line>,
    bytes: usize,
    dropped: usize,
    highest_index: u32,
}

impl Buffer {
    pub fn push(&mut self, line: Line) {
        let index = line.slot.as_ref().map_or(0, |slot| slot.index);
        self.highest_index = self.highest_index.max(index);
        self.bytes += line.content.size();
        self.lines.push_back(line);
        while (self.lines.len() > LINES_MAX || self.bytes > BYTES_MAX)
            && let Some(oldest) = self.lines.pop_front()
        {
            self.bytes -= oldest.content.size();
            self.dropped += 1;
        }
    }

    pub fn append(&mut self, newer: Self) {
        if newer.dropped > 0 {
            *self = Self { dropped: self.total() + newer.dropped, ..newer };
        } else {
            newer.lines.into_iter().for_each(|line| self.push(line));
        }
    }

    /// True if appending `newer` would drop nothing.
    pub(crate) fn has_room_for(&self, newer: &Self) -> bool {
        self.lines.len() + newer.total() <= LINES_MAX
            && self.bytes + newer.bytes <= BYTES_MAX
            && newer.dropped == 0
    }

    /// The number of lines ever added.
    pub(crate) fn total(&self) -> usize {
        self.dropped + self.lines.len()
    }

    pub(crate) const fn dropped(&self) -> usize {
        self.dropped
    }

    /// The highest slot index that was seen.
    pub(crate) const fn highest_index(&self) -> u32 {
        self.highest_index
    }

    /// The lines with numbers from `start` up to, but not including, `end`.
    pub(crate) fn between(
        &self,
        start: usize,
        end: usize,
    ) -> impl DoubleEndedIterator<Item = (usize, &Line)> {
        let start = start.clamp(self.dropped, self.total());
        let end = end.clamp(start, self.total());
        (start..end).zip(self.lines.range(start - self.dropped..end - self.dropped))
    }
}
