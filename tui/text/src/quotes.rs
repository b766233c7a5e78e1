//! Shows the output that a message quotes, such as a traceback, on lines of its own.

use std::collections::BTreeSet;

use reconciler_core::redact::LINE_BREAK;

/// The most quotes that are remembered.
const SEEN_MAX: usize = 256;

/// The quotes that were shown in full.
#[derive(Debug, Default)]
pub struct Quotes(BTreeSet<String>);

impl Quotes {
    pub const fn new() -> Self {
        Self(BTreeSet::new())
    }

    /// Breaks `message` into lines. A quote that was shown before is cut to its last line.
    pub fn unfold(&mut self, message: &str) -> String {
        // tidy: reads the line breaks in the quoted output of a workload
        if let Some((quoting, rest)) = message.split_once(&format!(" {LINE_BREAK}; ")) {
            return format!("{}\n  {}", self.unfold(quoting), self.unfold(rest));
        }
        let Some((head, quote)) = message.split_once(LINE_BREAK) else { return message.to_owned() };
        let Some((earlier, last)) = quote.rsplit_once(LINE_BREAK) else {
            return format!("{head}{}", quote.trim_start());
        };
        if self.0.len() >= SEEN_MAX {
            self.0.clear();
        }
        if !self.0.insert(earlier.to_owned()) {
            return format!("{head}... {}", last.trim_start());
        }
        message.split(LINE_BREAK).map(str::trim_end).collect::<Vec<_>>().join("\n    |")
    }
}

/// `message` on one line, with only the last line of the output that it quotes.
pub fn brief(message: &str) -> String {
    let mut quotes = Quotes::new();
    quotes.unfold(message);
    quotes.unfold(message).replace("\n  ", "; ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn traceback_keeps_its_lines_and_is_shown_once() {
        let message = "failed: ↵ Traceback: ↵   File \"a.py\" ↵ KeyError";
        let mut quotes = Quotes::new();
        let whole = "failed:\n    | Traceback:\n    |   File \"a.py\"\n    | KeyError";
        assert_eq!(quotes.unfold(message), whole);
        assert_eq!(quotes.unfold(message), "failed: ... KeyError");
        assert_eq!(quotes.unfold("failed: ↵ once"), "failed: once");
        assert_eq!(quotes.unfold("x: ↵ a ↵ b ↵; fix it"), "x:\n    | a\n    | b\n  fix it");
        assert_eq!(quotes.unfold("failed"), "failed");
        assert_eq!(brief(message), "failed: ... KeyError");
    }
}
