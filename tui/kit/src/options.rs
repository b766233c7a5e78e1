//! Startup options, and detection of colour and Unicode support from the environment.

use tui_text::command_hint::CommandHints;

use super::keymap::Keymap;

/// Startup options of the console.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub struct Options {
    /// Draw with ASCII characters only.
    pub ascii: bool,
    /// The colour palette.
    pub color: Color,
    /// Disable all changes.
    pub read_only: bool,
    /// True if the driver runs in this process and exits with it.
    pub embedded: bool,
    /// The offset of local time from UTC, in seconds.
    pub offset: i32,
    /// The user's identity, such as `op:alice`.
    pub who: String,
    /// The location of the run, used to complete suggested commands.
    pub place: CommandHints,
    /// The key bindings.
    pub keys: Keymap,
    /// Use synchronized output, so that the terminal shows each frame atomically.
    pub sync: bool,
}

/// A colour palette.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Color {
    /// Bold, reverse and underline only.
    Mono,
    /// The terminal's 16 ANSI colours on its default background.
    Sixteen,
    /// A palette for red-green colour blindness: blue is healthy and yellow is failing.
    Blind,
}

impl Color {
    /// Chooses a palette from `NO_COLOR`, `CLICOLOR_FORCE` and `TERM`, in that order of precedence.
    pub fn from_env(no_color: Option<&str>, forced: Option<&str>, term: Option<&str>) -> Self {
        if no_color.is_some_and(|value| !value.is_empty()) {
            return Self::Mono;
        }
        let forced = forced.is_some_and(|value| !value.is_empty() && value != "0");
        let plain = term.is_none_or(|term| term.is_empty() || term.ends_with("-m"));
        if plain && !forced { Self::Mono } else { Self::Sixteen }
    }
}

/// True if the locale calls for ASCII glyphs.
///
/// `values` holds `LC_ALL`, `LC_CTYPE` and `LANG`; the first that is set counts. ASCII is used if
/// it is not UTF-8, or is a CJK locale, where box lines and circles may be two columns wide.
pub fn ascii_from_locale(values: [Option<&str>; 3]) -> bool {
    let Some(locale) = values.into_iter().flatten().find(|value| !value.is_empty()) else {
        return true;
    };
    let locale = locale.to_ascii_lowercase();
    let utf8 = locale.contains("utf-8") || locale.contains("utf8");
    !utf8 || ["zh", "ja", "ko"].iter().any(|wide| locale.starts_with(wide))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_empty_no_color_does_not_count() {
        assert_eq!(Color::from_env(Some(""), None, Some("xterm")), Color::Sixteen);
        assert_eq!(Color::from_env(Some("1"), None, Some("xterm")), Color::Mono);
        assert_eq!(Color::from_env(None, None, None), Color::Mono);
    }

    #[test]
    fn only_no_color_overrides_forced_colours() {
        assert_eq!(Color::from_env(None, Some("1"), Some("vt220-m")), Color::Sixteen);
        assert_eq!(Color::from_env(None, Some("0"), Some("vt220-m")), Color::Mono);
        assert_eq!(Color::from_env(Some("1"), Some("1"), Some("xterm")), Color::Mono);
    }

    #[test]
    fn glyphs_follow_the_first_locale_that_is_set() {
        assert!(!ascii_from_locale([None, Some(""), Some("de_DE.UTF-8")]));
        assert!(ascii_from_locale([Some("C"), None, Some("de_DE.UTF-8")]));
        assert!(ascii_from_locale([None, None, None]));
        assert!(ascii_from_locale([None, None, Some("ja_JP.UTF-8")]));
    }
}
