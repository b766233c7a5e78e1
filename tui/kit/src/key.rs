//! Keys, and their names in the help screen and the key binding settings.

use std::{fmt, str::FromStr};

use serde::{Deserialize, Serialize};

use super::style::text::clean;

/// A key press. Keys that are not listed here are ignored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Key {
    /// A printable character.
    Char(char),
    /// Ctrl and a letter.
    Ctrl(char),
    /// Enter.
    Enter,
    /// Escape.
    Esc,
    /// Tab.
    Tab,
    /// Shift-Tab.
    BackTab,
    /// Backspace. It can only be bound to erasing.
    Backspace,
    /// Up arrow.
    Up,
    /// Down arrow.
    Down,
    /// Left arrow.
    Left,
    /// Right arrow.
    Right,
    /// Home.
    Home,
    /// End.
    End,
    /// Page Up.
    PageUp,
    /// Page Down.
    PageDown,
}

/// Keys that are written by name.
const NAMED: [(&str, Key); 15] = [
    ("space", Key::Char(' ')),
    ("Enter", Key::Enter),
    ("Esc", Key::Esc),
    ("Tab", Key::Tab),
    ("S-Tab", Key::BackTab),
    ("Backspace", Key::Backspace),
    ("Up", Key::Up),
    ("Down", Key::Down),
    ("Left", Key::Left),
    ("Right", Key::Right),
    ("Home", Key::Home),
    ("End", Key::End),
    ("PgUp", Key::PageUp),
    ("PgDn", Key::PageDown),
    ("shift-tab", Key::BackTab),
];

/// Ctrl combinations that are aliases of other keys, or are used by terminals and multiplexers.
const RESERVED_CTRL: [char; 10] = ['a', 'b', 's', 'q', '\\', 'h', 'i', 'j', 'm', '['];

impl Key {
    /// True if the terminal or a multiplexer intercepts this key.
    pub(crate) fn is_reserved(self) -> bool {
        matches!(self, Self::Ctrl(letter) if RESERVED_CTRL.contains(&letter))
    }
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = match self {
            Self::Ctrl(letter) => return write!(f, "Ctrl-{}", letter.to_ascii_uppercase()),
            Self::Char(' ') => "space",
            Self::Char(c) => return write!(f, "{c}"),
            Self::Enter => "Enter",
            Self::Esc => "Esc",
            Self::Tab => "Tab",
            Self::BackTab => "S-Tab",
            Self::Backspace => "Backspace",
            Self::Up => "Up",
            Self::Down => "Down",
            Self::Left => "Left",
            Self::Right => "Right",
            Self::Home => "Home",
            Self::End => "End",
            Self::PageUp => "PgUp",
            Self::PageDown => "PgDn",
        };
        f.write_str(name)
    }
}

/// The error returned when a string is not a key name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "unknown key; expected a single character, Ctrl- and a letter, space, Enter, Esc, Tab, S-Tab, Backspace, Up, Down, Left, Right, Home, End, PgUp or PgDn"
)]
pub struct UnknownKey;

impl FromStr for Key {
    type Err = UnknownKey;

    fn from_str(text: &str) -> Result<Self, UnknownKey> {
        let mut chars = text.chars();
        if let (Some(c), None) = (chars.next(), chars.next()) {
            // Reject characters that the help screen could not display.
            return if clean(text, false) == text { Ok(Self::Char(c)) } else { Err(UnknownKey) };
        }
        if let Some((_, key)) = NAMED.iter().find(|(name, _)| name.eq_ignore_ascii_case(text)) {
            return Ok(*key);
        }
        let (modifier, letter) = text.split_once('-').ok_or(UnknownKey)?;
        let mut letters = letter.chars();
        match (letters.next(), letters.next()) {
            (Some(letter), None)
                if modifier.eq_ignore_ascii_case("ctrl") && letter.is_ascii_graphic() =>
            {
                Ok(Self::Ctrl(letter.to_ascii_lowercase()))
            }
            _ => Err(UnknownKey),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_names_round_trip() {
        let others = ['x', 'X', '-', '[', '?'].map(Key::Char);
        for key in NAMED.iter().map(|(_, key)| *key).chain(others).chain([Key::Ctrl('r')]) {
            assert_eq!(key.to_string().parse(), Ok(key));
        }
        assert_eq!("ctrl-R".parse(), Ok(Key::Ctrl('r')));
        assert_eq!("SPACE".parse(), Ok(Key::Char(' ')));
        for bad in ["", "xx", "alt-x", "ctrl-", "ctrl-xx", "f12", "\u{1b}", "\u{202e}", "\u{200d}"]
        {
            assert_eq!(bad.parse::<Key>(), Err(UnknownKey), "{bad:?}");
        }
    }
}
