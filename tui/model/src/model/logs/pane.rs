//! The log pane's lines, scroll position and search.
//!
//! While the user reads older lines, new ones that would push those out of the buffer wait in a
//! second one, so the text never moves.

use std::ops::Range;

use regex::{Regex, RegexBuilder};
use tui_kit::style::text;

use super::{
    buffer::{Buffer, Line},
    source::{Request, Status, Subject},
};
use crate::model::RowId;

/// The width of a time of day and the space after it.
pub const TIME_WIDTH: usize = 9;
const NAME_WIDTH_MAX: usize = 20;

/// A screen row: the number of a line, and the row within it if it wraps.
type Position = (usize, usize);
const END: Position = (usize::MAX, usize::MAX);

/// The part of a line that fills one screen row.
pub struct Row<'a> {
    pub position: Position,
    pub line: &'a Line,
    pub bytes: Range<usize>,
}

#[derive(Clone, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub struct LogPane {
    pub focused: bool,
    pub full_screen: bool,
    pub wraps: bool,
    /// The user's choice. Without one, formatted JSON lines bring up the times.
    pub times: Option<bool>,
    /// Show JSON lines as they were written.
    pub raw: bool,
    /// Show all groups, whatever is selected.
    pub all: bool,
    pub previous: bool,
    /// Hide the lines that do not match the search.
    pub only_matches: bool,
    /// The number of columns scrolled off to the left.
    pub left: usize,
    pub subject: Option<Subject>,
    pub request: Option<Request>,
    pub requests: u64,
    pub status: Status,
    lines: Buffer,
    waiting: Buffer,
    /// The last visible row, or `None` while following.
    bottom: Option<Position>,
    search: String,
    pattern: Option<Regex>,
    /// The line of the current match.
    found: Option<usize>,
}

impl LogPane {
    pub fn clear(&mut self) {
        (self.lines, self.waiting) = Default::default();
        (self.bottom, self.found, self.left, self.status) = (None, None, 0, Status::Loading);
    }

    /// Starts over with the current or the previous attempt.
    pub fn show_attempt(&mut self, previous: bool) {
        self.clear();
        (self.previous, self.request) = (previous, None);
    }

    pub fn add(&mut self, lines: Buffer) {
        if self.is_following() || (self.waiting.total() == 0 && self.lines.has_room_for(&lines)) {
            self.lines.append(lines);
        } else {
            self.waiting.append(lines);
        }
    }

    pub const fn is_following(&self) -> bool {
        self.bottom.is_none()
    }

    pub fn follow(&mut self) {
        (self.bottom, self.found) = (None, None);
        self.lines.append(std::mem::take(&mut self.waiting));
    }

    /// Keeps the visible lines in place.
    pub fn stop_following(&mut self) {
        self.bottom.get_or_insert((self.lines.total().saturating_sub(1), usize::MAX));
    }

    /// The number of lines after the visible ones.
    pub fn lines_below(&self) -> usize {
        let total = self.lines.total() + self.waiting.total();
        self.bottom.map_or(0, |(line, _)| total.saturating_sub(line + 1))
    }

    /// The width of the node names. It is 0 for the logs of a single node.
    pub fn name_width(&self) -> usize {
        let is_one = matches!(self.subject, Some(Subject::Row(RowId::Node(_))));
        if is_one { 0 } else { self.lines.longest_name().min(NAME_WIDTH_MAX) }
    }

    pub const fn formats_json(&self) -> bool {
        !self.raw && self.lines.has_json()
    }

    pub fn shows_times(&self) -> bool {
        let is_access_log = matches!(self.subject, Some(Subject::Access(_)));
        self.times.unwrap_or_else(|| is_access_log || self.formats_json())
    }

    /// Returns whether there is more above, and whether there is more below, the `visible` rows.
    pub fn has_more(&self, visible: &[Row<'_>], width: usize) -> (bool, bool) {
        let above = visible.first().and_then(|row| self.upwards(row.position, width).nth(1));
        let below = visible.last().and_then(|row| self.downwards(row.position, width).next());
        (above.is_some(), below.is_some() || self.waiting.total() > 0)
    }

    /// The width of everything before a line's text.
    pub fn prefix_width(&self) -> usize {
        let name = self.name_width();
        (if self.shows_times() { TIME_WIDTH } else { 0 }) + (if name > 0 { name + 3 } else { 0 })
    }

    /// The lines in a range that the search does not hide.
    pub fn lines(
        &self,
        start: usize,
        end: usize,
    ) -> impl DoubleEndedIterator<Item = (usize, &Line)> {
        let filter = self.pattern.as_ref().filter(|_| self.only_matches);
        let lines = self.lines.between(start, end);
        lines.filter(move |(_, line)| {
            filter.is_none_or(|it| it.is_match(line.shown(self.raw).text()))
        })
    }

    fn rows(
        &self,
        start: usize,
        end: usize,
        width: usize,
    ) -> impl DoubleEndedIterator<Item = Row<'_>> {
        self.lines(start, end).flat_map(move |(number, line)| {
            let whole = || std::iter::once(0..line.shown(self.raw).text().len()).collect();
            let rows = if self.wraps { line.shown(self.raw).rows(width) } else { whole() };
            let rows = rows.into_iter().enumerate();
            rows.map(move |(row, bytes)| Row { position: (number, row), line, bytes })
        })
    }

    fn upwards(&self, from: Position, width: usize) -> impl Iterator<Item = Row<'_>> {
        let rows = self.rows(0, from.0.saturating_add(1), width).rev();
        rows.skip_while(move |row| row.position > from)
    }

    fn downwards(&self, after: Position, width: usize) -> impl Iterator<Item = Row<'_>> {
        self.rows(after.0, usize::MAX, width).skip_while(move |row| row.position <= after)
    }

    /// The last visible row. It is never so early that the screen has room for more.
    fn last_row(&self, (width, height): (usize, usize)) -> Position {
        let Some(bottom) = self.bottom else { return END };
        let first_page = self.rows(0, usize::MAX, width).take(height).last();
        first_page.map_or(bottom, |row| row.position.max(bottom))
    }

    /// The rows on a screen of the given columns and rows, from the top.
    pub fn visible(&self, size: (usize, usize)) -> Vec<Row<'_>> {
        let mut rows: Vec<_> = self.upwards(self.last_row(size), size.0).take(size.1).collect();
        rows.reverse();
        rows
    }

    pub fn scroll_up(&mut self, by: usize, size: (usize, usize)) {
        let to = self.upwards(self.last_row(size), size.0).nth(by).map(|row| row.position);
        (self.bottom, self.found) = (Some(to.unwrap_or_default()), None);
        self.bottom = Some(self.last_row(size));
    }

    pub fn scroll_to_top(&mut self, size: (usize, usize)) {
        (self.bottom, self.found) = (Some((0, 0)), None);
        self.bottom = Some(self.last_row(size));
    }

    /// Scrolls down, and follows again at the end. Returns the number of lines that were lost
    /// because too many arrived in the meantime.
    pub fn scroll_down(&mut self, by: usize, size: (usize, usize)) -> usize {
        let (from, mut lost) = (self.last_row(size), 0);
        if self.downwards(from, size.0).nth(by).is_none() {
            lost = self.waiting.dropped();
            self.lines.append(std::mem::take(&mut self.waiting));
        }
        let rows: Vec<_> =
            self.downwards(from, size.0).take(by + 1).map(|it| it.position).collect();
        self.bottom = rows.get(by.saturating_sub(1)).copied().filter(|_| rows.len() > by);
        self.found = None;
        lost
    }

    pub fn search(&self) -> &str {
        &self.search
    }

    pub const fn pattern(&self) -> Option<&Regex> {
        self.pattern.as_ref()
    }

    pub const fn found(&self) -> Option<usize> {
        self.found
    }

    /// Searches for `text`, ignoring case. After `re:` it is a regular expression.
    pub fn set_search(&mut self, text: &str) {
        let pattern = text.strip_prefix("re:").map_or_else(|| regex::escape(text), str::to_owned);
        let built = RegexBuilder::new(&pattern).case_insensitive(true).build();
        self.pattern = built.ok().filter(|_| !pattern.is_empty());
        text.clone_into(&mut self.search);
        self.found = None;
    }

    /// Scrolls to the next older or newer match. Returns false if there is none.
    pub fn seek(&mut self, older: bool, size: (usize, usize)) -> bool {
        let Some(pattern) = &self.pattern else { return false };
        let (width, height) = size;
        let after_screen = self.last_row(size).0.saturating_add(1);
        let find = |(number, line): (usize, &Line)| {
            let content = line.shown(self.raw).text();
            let at = pattern.find(content)?;
            let row =
                line.shown(self.raw).rows(width).iter().rposition(|row| row.start <= at.start())?;
            Some((number, row, text::columns(content.get(..at.end())?)))
        };
        let hit = if older {
            self.lines(0, self.found.unwrap_or(after_screen)).rev().find_map(find)
        } else {
            self.lines(self.found.map_or(after_screen, |it| it + 1), usize::MAX).find_map(find)
        };
        let Some((number, row, column)) = hit else { return false };
        let centred = self.downwards((number, row), width).take(height / 2).last();
        self.bottom = Some(centred.map_or((number, row), |row| row.position));
        self.left = if self.wraps || column < width { 0 } else { column - width / 2 };
        self.found = Some(number);
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SIZE: (usize, usize) = (8, 3);

    fn numbered(numbers: Range<usize>) -> Buffer {
        let mut buffer = Buffer::default();
        numbers.for_each(|number| buffer.push(Line::note(&number.to_string())));
        buffer
    }

    fn shown(pane: &LogPane) -> Vec<Position> {
        pane.visible(SIZE).iter().map(|row| row.position).collect()
    }

    #[test]
    fn a_flood_neither_moves_the_text_nor_grows_the_buffers() {
        let mut pane = LogPane::default();
        pane.add(numbered(0..10));
        pane.scroll_up(2, SIZE);
        (0..5).for_each(|_| pane.add(numbered(0..6_000)));
        assert_eq!(shown(&pane), [(5, 0), (6, 0), (7, 0)]);
        assert_eq!(pane.lines_below(), 30_002);
        pane.follow();
        assert_eq!(shown(&pane).last(), Some(&(30_009, 0)));
        assert_eq!(pane.lines(0, usize::MAX).count(), 10_000);
    }

    #[test]
    fn wrapped_lines_scroll_by_rows() {
        let mut pane = LogPane { wraps: true, ..LogPane::default() };
        pane.add(numbered(0..3));
        assert_eq!(shown(&pane), [(1, 1), (2, 0), (2, 1)]);
        pane.scroll_up(99, SIZE);
        assert_eq!(shown(&pane), [(0, 0), (0, 1), (1, 0)]);
        assert_eq!(pane.has_more(&pane.visible(SIZE), SIZE.0), (false, true));
        pane.scroll_down(2, SIZE);
        assert_eq!(shown(&pane), [(1, 0), (1, 1), (2, 0)]);
        pane.scroll_down(1, SIZE);
        assert!(pane.is_following());
        assert_eq!(pane.has_more(&pane.visible(SIZE), SIZE.0), (true, false));
    }
}
