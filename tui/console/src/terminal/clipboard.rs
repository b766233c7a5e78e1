//! Copies text with the OSC 52 escape sequence, which works over SSH and needs no external program.

use base64::{Engine as _, engine::general_purpose::STANDARD};

/// The largest text, in bytes, that terminals commonly accept.
pub(crate) const COPY_MAX: usize = 74_994;

/// Builds the escape sequence. Inside tmux it is sent both directly and as a passthrough, because
/// the user's settings decide which of the two works.
pub(crate) fn sequence(text: &str, in_tmux: bool) -> String {
    let plain = format!("\u{1b}]52;c;{}\u{1b}\\", STANDARD.encode(text));
    if !in_tmux {
        return plain;
    }
    let inner = plain.replace('\u{1b}', "\u{1b}\u{1b}");
    format!("{plain}\u{1b}Ptmux;{inner}\u{1b}\\")
}

#[cfg(test)]
mod tests {
    use super::sequence;

    #[test]
    fn no_text_can_end_its_own_sequence() {
        let hostile = sequence("\u{1b}\\\u{7}", false);
        assert_eq!(hostile.matches('\u{1b}').count(), 2);
        assert!(!hostile.contains('\u{7}'));
        assert!(sequence("x", true).contains("\u{1b}Ptmux;\u{1b}\u{1b}]52;c;eA=="));
    }
}
