//! Converts a line of node output, with its colour sequences, to text and terminal styles.

use std::ops::Range;

use ratatui::style::{Color, Modifier, Style};
use unicode_width::UnicodeWidthChar as _;

use super::text;

/// Longer lines are cut to this many bytes.
const LINE_MAX: usize = 8 << 10;
const TAB_STOP: usize = 8;

/// The sixteen ANSI colours, in the order of their codes.
const COLOURS: [Color; 16] = [
    Color::Black,
    Color::Red,
    Color::Green,
    Color::Yellow,
    Color::Blue,
    Color::Magenta,
    Color::Cyan,
    Color::Gray,
    Color::DarkGray,
    Color::LightRed,
    Color::LightGreen,
    Color::LightYellow,
    Color::LightBlue,
    Color::LightMagenta,
    Color::LightCyan,
    Color::White,
];

/// Sanitised text with styles.
#[derive(Clone, Debug, Default)]
#[doc(hidden)]
pub struct Styled {
    text: String,
    /// Each change of style, with the byte offset at which it applies.
    changes: Vec<(usize, Style)>,
}

impl Styled {
    /// Interprets colour sequences, expands tabs, and drops all other control characters.
    pub fn parse(raw: &str) -> Self {
        let text = String::with_capacity(raw.len().min(LINE_MAX));
        let mut styled = Self { text, changes: Vec::new() };
        let mut parts = raw.split("\u{1b}[");
        styled.push(parts.next().unwrap_or_default());
        let mut style = Style::new();
        for part in parts {
            let end = part.find(|c: char| !matches!(c, '0'..='9' | ';' | ':'));
            let (codes, rest) = part.split_at(end.unwrap_or(part.len()));
            let Some(rest) = rest.strip_prefix('m') else {
                styled.push(part);
                continue;
            };
            style = restyled(style, codes);
            styled.changes.pop_if(|(at, _)| *at == styled.text.len());
            styled.changes.push((styled.text.len(), style));
            styled.push(rest);
        }
        styled
    }

    /// Appends text in one style, and interprets no sequence in it.
    #[doc(hidden)]
    pub fn append(&mut self, style: Style, raw: &str) {
        if self.style_at(self.text.len()) != style {
            self.changes.push((self.text.len(), style));
        }
        self.push(raw);
    }

    fn push(&mut self, raw: &str) {
        for c in raw.chars() {
            if self.text.len() >= LINE_MAX {
                if !self.text.ends_with('~') {
                    self.text.push('~');
                }
                return;
            }
            match c {
                ' '..='~' => self.text.push(c),
                '\t' => {
                    let spaces = TAB_STOP - self.text.len() % TAB_STOP;
                    self.text.extend(std::iter::repeat_n(' ', spaces));
                }
                _ => self.text.extend(text::plain(c, false)),
            }
        }
    }

    pub fn text(&self) -> &str {
        &self.text
    }

    /// The bytes that the text and its styles occupy.
    #[doc(hidden)]
    pub fn size(&self) -> usize {
        self.text.capacity() + self.changes.capacity() * size_of::<(usize, Style)>()
    }

    /// The style of the character at byte offset `at`.
    #[doc(hidden)]
    pub fn style_at(&self, at: usize) -> Style {
        let after = self.changes.partition_point(|(from, _)| *from <= at);
        after.checked_sub(1).and_then(|last| self.changes.get(last)).map_or(Style::new(), |it| it.1)
    }

    /// Splits the text into at least one row of at most `width` columns.
    #[doc(hidden)]
    pub fn rows(&self, width: usize) -> Vec<Range<usize>> {
        let (mut rows, mut start, mut used) = (Vec::new(), 0, 0);
        for (at, c) in self.text.char_indices() {
            let columns = c.width().unwrap_or(0);
            if used > 0 && used + columns > width {
                rows.push(start..at);
                (start, used) = (at, 0);
            }
            used += columns;
        }
        rows.push(start..self.text.len());
        rows
    }
}

/// Applies the parameters of one SGR sequence.
fn restyled(mut style: Style, codes: &str) -> Style {
    // The form with colons has an empty field for the colour space.
    let codes = codes.replace("::", ":");
    let mut codes = codes.split([';', ':']).map(|code| code.parse::<u8>().unwrap_or(0));
    let colour = |index: u8| COLOURS.get(usize::from(index)).copied();
    while let Some(code) = codes.next() {
        match code {
            0 => style = Style::new(),
            1 => style.add_modifier |= Modifier::BOLD,
            2 => style.add_modifier |= Modifier::DIM,
            3 => style.add_modifier |= Modifier::ITALIC,
            4 => style.add_modifier |= Modifier::UNDERLINED,
            7 => style.add_modifier |= Modifier::REVERSED,
            22 => style.add_modifier -= Modifier::BOLD | Modifier::DIM,
            23 => style.add_modifier -= Modifier::ITALIC,
            24 => style.add_modifier -= Modifier::UNDERLINED,
            27 => style.add_modifier -= Modifier::REVERSED,
            30..=37 => style.fg = colour(code - 30),
            38 => style.fg = extended(&mut codes),
            39 => style.fg = None,
            40..=47 => style.bg = colour(code - 40),
            48 => style.bg = extended(&mut codes),
            49 => style.bg = None,
            90..=97 => style.fg = colour(code - 82),
            100..=107 => style.bg = colour(code - 92),
            _ => {}
        }
    }
    style
}

/// Reads an indexed or RGB colour.
fn extended(codes: &mut impl Iterator<Item = u8>) -> Option<Color> {
    match codes.next()? {
        5 => Some(Color::Indexed(codes.next()?)),
        2 => Some(Color::Rgb(codes.next()?, codes.next()?, codes.next()?)),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn colours_become_styles_and_nothing_else_survives() {
        let line = Styled::parse("a\u{1b}[1;31mb\u{1b}[38;5;9mc\u{1b}[m\td\u{7}\u{1b}[2J\u{202e}");
        assert_eq!(line.text(), "abc     d2J");
        let colours = [0, 1, 2, 3].map(|at| line.style_at(at).fg);
        assert_eq!(colours, [None, Some(Color::Red), Some(Color::Indexed(9)), None]);
        assert_eq!(Styled::parse("日本語").rows(5), [0..6, 6..9]);
        assert!(Styled::parse(&"\u{1b}[31mx".repeat(100_000)).size() < 1 << 20);
    }
}
