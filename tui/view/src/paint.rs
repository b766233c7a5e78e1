//! Drawing primitives. All of them sanitise text and clip it to their area.

use ratatui::{
    buffer::Buffer,
    layout::Rect,
    style::{Color, Style},
    widgets::{Block, Widget},
};
use tui_kit::style::{
    glyphs::Glyphs,
    palette::{Palette, Role},
    text,
};
use tui_model::model::Model;

/// The console's palette and glyphs.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Theme {
    pub(super) palette: Palette,
    pub(super) glyphs: Glyphs,
}

impl Theme {
    pub(super) const fn of(model: &Model) -> Self {
        Self { palette: model.palette(), glyphs: model.glyphs() }
    }

    pub(super) const fn style(&self, role: Role) -> Style {
        self.palette.of(role)
    }

    /// Sanitises untrusted text.
    pub(super) fn clean(&self, text: &str) -> String {
        text::clean(text, self.glyphs.ascii)
    }
}

/// A line of styled spans.
#[derive(Clone, Debug, Default)]
pub(crate) struct Line(pub(super) Vec<(Role, String)>);

impl Line {
    /// Creates a line with one span.
    pub(super) fn of(role: Role, text: impl Into<String>) -> Self {
        Self(vec![(role, text.into())])
    }

    pub(super) fn width(&self) -> usize {
        self.0.iter().map(|(_, span)| text::columns(span)).sum()
    }

    /// The text without its styles.
    pub(super) fn text(&self) -> String {
        self.0.iter().map(|(_, span)| span.as_str()).collect()
    }

    /// Appends a span.
    pub(super) fn and(mut self, role: Role, text: impl Into<String>) -> Self {
        self.0.push((role, text.into()));
        self
    }
}

/// Writes text along one row from left to right, clipping at its end.
pub(crate) struct Pen<'a> {
    buf: &'a mut Buffer,
    theme: Theme,
    row: Rect,
    x: u16,
}

impl<'a> Pen<'a> {
    /// Starts at row `at` of `area`. Returns `None` if the area has no such row.
    pub(super) fn new(buf: &'a mut Buffer, theme: Theme, area: Rect, at: usize) -> Option<Self> {
        let area = area.intersection(buf.area);
        let down = u16::try_from(at).ok().filter(|at| *at < area.height)?;
        let row = Rect { y: area.y.saturating_add(down), height: 1, ..area };
        Some(Self { buf, theme, row, x: row.x })
    }

    pub(super) fn clean(&self, text: &str) -> String {
        self.theme.clean(text)
    }

    /// The number of columns remaining.
    pub(super) fn room(&self) -> usize {
        usize::from(self.row.right().saturating_sub(self.x))
    }

    /// Writes text, truncated at the end of the row.
    pub(super) fn put(&mut self, role: Role, content: &str) {
        self.styled(self.theme.style(role), content);
    }

    pub(super) fn styled(&mut self, style: Style, content: &str) {
        let shown = text::fit(&self.theme.clean(content), self.room());
        let (x, _) = self.buf.set_stringn(self.x, self.row.y, shown, self.room(), style);
        self.x = x;
    }

    /// Writes a left-aligned cell of `width` columns, followed by a space.
    pub(super) fn cell(&mut self, role: Role, content: &str, width: usize) {
        let shown = text::cell(&self.theme.clean(content), width);
        self.put(role, &shown);
        self.put(Role::Plain, " ");
    }

    /// Writes a right-aligned cell of `width` columns, followed by a space.
    pub(super) fn number(&mut self, role: Role, content: &str, width: usize) {
        let shown = text::right(&self.theme.clean(content), width);
        self.put(role, &shown);
        self.put(Role::Plain, " ");
    }

    pub(super) fn line(&mut self, line: &Line) {
        for (role, content) in &line.0 {
            self.put(*role, content);
        }
    }

    /// Writes a line, and then spaces up to `width` columns and one more.
    pub(super) fn padded(&mut self, line: &Line, width: usize) {
        self.line(line);
        let missing = width.saturating_add(1).saturating_sub(line.width());
        self.put(Role::Plain, &" ".repeat(missing.min(self.room())));
    }

    /// Applies a style to the whole row, in place of its colours.
    pub(super) fn cover(&mut self, role: Role) {
        self.buf.set_style(self.row, Style::new().fg(Color::Reset).patch(self.theme.style(role)));
    }
}

/// Draws lines from the top of an area, as many as fit.
pub(super) fn lines(buf: &mut Buffer, theme: Theme, area: Rect, lines: &[Line]) {
    for (at, line) in lines.iter().enumerate().take(usize::from(area.height)) {
        if let Some(mut pen) = Pen::new(buf, theme, area, at) {
            pen.line(line);
        }
    }
}

/// Draws a border with a title.
pub(super) fn frame(buf: &mut Buffer, theme: Theme, area: Rect, title: &str) {
    let area = area.intersection(buf.area);
    if area.is_empty() {
        return;
    }
    let room = usize::from(area.width).saturating_sub(4);
    let title = text::fit(&theme.clean(title), room);
    Block::bordered()
        .border_set(theme.glyphs.frame)
        .border_style(theme.style(Role::Focus))
        .title(title)
        .title_style(theme.style(Role::Focus))
        .render(area, buf);
}

/// Draws a horizontal line with a title on the first row of `area`.
pub(super) fn rule(buf: &mut Buffer, theme: Theme, area: Rect, role: Role, title: &str) {
    let Some(mut pen) = Pen::new(buf, theme, area, 0) else { return };
    let dash = theme.glyphs.frame.horizontal_top;

    pen.put(Role::Faint, dash);
    pen.put(role, &format!(" {title} "));
    pen.put(Role::Faint, &dash.repeat(pen.room()));
}

/// Marks in the last column that there is more above or below the rows which follow the first of
/// `area`.
pub(super) fn scroll_marks(
    buf: &mut Buffer,
    theme: Theme,
    area: Rect,
    (above, below): (bool, bool),
) {
    let (up, down) = if theme.glyphs.ascii { ("^", "v") } else { ("▲", "▼") };
    let edge = area.right().saturating_sub(1);
    let marks =
        [(above, up, area.y.saturating_add(1)), (below, down, area.bottom().saturating_sub(1))];

    for (is_shown, mark, y) in marks {
        if is_shown {
            lines(buf, theme, Rect::new(edge, y, 1, 1), &[Line::of(Role::Busy, mark)]);
        }
    }
}

/// Clears an area.
pub(super) fn blank(buf: &mut Buffer, area: Rect) {
    ratatui::widgets::Clear.render(area.intersection(buf.area), buf);
}
