//! The ASCII and Unicode glyph sets.

use ratatui::symbols::border;

use super::stage::Place;

#[derive(Clone, Copy, Debug)]
pub struct Glyphs {
    /// Stands between an old and a new value.
    pub arrow: &'static str,
    /// The border of a popup.
    pub frame: border::Set<'static>,
    /// True if only ASCII may be drawn.
    pub ascii: bool,
}

const ASCII_FRAME: border::Set<'static> = border::Set {
    top_left: "+",
    top_right: "+",
    bottom_left: "+",
    bottom_right: "+",
    vertical_left: "|",
    vertical_right: "|",
    horizontal_top: "-",
    horizontal_bottom: "-",
};

impl Glyphs {
    pub const fn new(ascii: bool) -> Self {
        if ascii {
            Self { arrow: "->", frame: ASCII_FRAME, ascii }
        } else {
            Self { arrow: "\u{2192}", frame: border::PLAIN, ascii }
        }
    }

    /// The glyph for the dot of one stage.
    pub const fn step(&self, step: Place) -> char {
        match (self.ascii, step) {
            (true, Place::Done) => '#',
            (true, Place::Current) => '@',
            (true, Place::Ahead) => '.',
            (true, Place::Broken) => 'X',
            (false, Place::Done) => '\u{25cf}',
            (false, Place::Current) => '\u{25c9}',
            (false, Place::Ahead) => '\u{25cb}',
            (false, Place::Broken) => '\u{2717}',
            (_, Place::Held) => '?',
        }
    }
}
