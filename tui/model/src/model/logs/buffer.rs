//! The most recent lines of a log, limited in number and size.

use std::collections::VecDeque;

use ratatui::style::{Color, Style};
use reconciler_core::{id::LogicalNodeId, time::Timestamp};
use tui_kit::style::ansi::Styled;

use super::record::Record;

const LINES_MAX: usize = 10_000;
const BYTES_MAX: usize = 4 << 20;

#[derive(Clone, Debug)]
#[doc(hidden)]
pub struct Line {
    pub at: Option<Timestamp>,
    /// The node that wrote the line, or `None` for a request or a note from Levelhead.
    pub slot: Option<LogicalNodeId>,
    pub content: Styled,
    /// Set if the line is a JSON object with a message.
    record: Option<Box<Record>>,
}

impl Line {
    pub fn note(text: &str) -> Self {
        Self {
            at: None,
            slot: None,
            content: Styled::parse(&format!("--- {text} ---")),
            record: None,
        }
    }

    /// A line of an access log. The result comes first, so that a long path cannot hide it, and is
    /// red for a status from 500.
    pub fn request(at: Timestamp, text: &str) -> Self {
        let words: Vec<_> = text.splitn(8, ' ').collect();
        let mut content = Styled::default();
        if let [client, method, target, protocol, status, size, time, node] = words[..] {
            let style =
                if status.starts_with('5') { Style::new().fg(Color::Red) } else { Style::new() };
            let line =
                format!("{status} {time:>6} {node} {method} {target} {protocol} {size} {client}");
            content.append(style, &line);
        } else {
            content.append(Style::new(), text);
        }
        Self { at: Some(at), slot: None, content, record: None }
    }

    pub const fn is_note(&self) -> bool {
        self.slot.is_none() && self.at.is_none()
    }

    pub fn output(at: Option<Timestamp>, slot: LogicalNodeId, text: &str) -> Self {
        Self {
            at,
            slot: Some(slot),
            content: Styled::parse(text),
            record: Record::parse(text).map(Box::new),
        }
    }

    /// The text to display. With `raw`, JSON stays as it was written.
    pub fn shown(&self, raw: bool) -> &Styled {
        self.record.as_ref().filter(|_| !raw).map_or(&self.content, |record| &record.content)
    }

    /// The time to display beside [`Self::shown`].
    pub fn time(&self, raw: bool) -> Option<Timestamp> {
        self.record.as_ref().filter(|_| !raw).and_then(|record| record.at).or(self.at)
    }

    fn size(&self) -> usize {
        self.content.size() + self.record.as_ref().map_or(0, |record| record.content.size())
    }
}

/// Lines are numbered from 0, and keep their number when older ones are dropped.
#[derive(Clone, Debug, Default)]
#[doc(hidden)]
pub struct Buffer {
    lines: VecDeque<Line>,
    bytes: usize,
    dropped: usize,
    longest_name: usize,
    has_json: bool,
}

impl Buffer {
    pub fn push(&mut self, line: Line) {
        if let Some(slot) = &line.slot {
            let digits = slot.index.checked_ilog10().unwrap_or(0) as usize + 1;
            self.longest_name = self.longest_name.max(slot.group.as_str().len() + 1 + digits);
        }
        self.has_json |= line.record.is_some();
        self.bytes += line.size();
        self.lines.push_back(line);
        while (self.lines.len() > LINES_MAX || self.bytes > BYTES_MAX)
            && let Some(oldest) = self.lines.pop_front()
        {
            self.bytes -= oldest.size();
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

    pub const fn dropped(&self) -> usize {
        self.dropped
    }

    /// The length of the longest node name that was seen.
    pub(crate) const fn longest_name(&self) -> usize {
        self.longest_name
    }

    pub(crate) const fn has_json(&self) -> bool {
        self.has_json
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

#[cfg(test)]
mod tests {
    use super::{Color, Line, Timestamp};

    #[test]
    fn a_request_starts_with_its_result_and_is_red_if_the_server_failed() {
        let shown = |text| {
            let content = Line::request(Timestamp::ZERO, text).content;
            (content.text().to_owned(), content.style_at(0).fg)
        };
        assert_eq!(
            shown("10.0.0.7 GET shop.test/cart HTTP/1.1 500 0B 2ms web-0"),
            (
                "500    2ms web-0 GET shop.test/cart HTTP/1.1 0B 10.0.0.7".to_owned(),
                Some(Color::Red)
            )
        );
        assert_eq!(shown("10.0.0.7 GET shop.test/500 HTTP/1.1 404 500B 2ms web-0").1, None);
        assert_eq!(shown("another format"), ("another format".to_owned(), None));
    }
}
