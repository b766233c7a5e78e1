//! Redacts a stream of chunks, including values that span a chunk boundary.

use std::sync::Arc;

use super::matcher::{CUT_MIN, Needles, without};

/// Redacts known values from a stream, and releases text as soon as it is safe.
#[derive(Debug)]
pub struct Cleaner {
    needles: Arc<Needles>,
    /// The start of an incomplete UTF-8 character.
    incomplete: Vec<u8>,
    /// Text that may still turn out to be part of a value.
    text: String,
    /// Bytes of `text` that were already released, because they match too little of a value to hold
    /// back.
    shown: usize,
    /// True if text may be missing before the next chunk.
    is_cut: bool,
}

impl Cleaner {
    pub fn new(needles: Arc<Needles>) -> Self {
        Self { needles, incomplete: Vec::new(), text: String::new(), shown: 0, is_cut: false }
    }

    /// Redacts `needles` from now on.
    pub fn set_needles(&mut self, needles: Arc<Needles>) {
        self.needles = needles;
    }

    /// Notes that text may be missing before the next chunk, which may therefore start inside a
    /// value.
    pub const fn cut(&mut self) {
        self.is_cut = true;
    }

    /// Adds a chunk, and returns the text that is now safe to release.
    pub fn push(&mut self, piece: &[u8]) -> String {
        let boundary = self.text.len();
        self.take(piece);
        let is_cut = self.text.len() > boundary && std::mem::take(&mut self.is_cut);
        let before = if is_cut { self.split_at(boundary) } else { String::new() };
        before + &self.release()
    }

    /// Ends the stream at `boundary` and restarts it there, unless a value continues across it.
    fn split_at(&mut self, boundary: usize) -> String {
        if boundary > 0 {
            let found = self.needles.search(&self.text);
            let crosses =
                found.whole.iter().any(|span| span.start < boundary && boundary < span.end);
            if crosses || found.cut.is_some_and(|(from, _)| from < boundary) {
                return String::new();
            }
        }
        let mut after = self.text.split_off(boundary);
        self.needles.redact_remainder(&mut after);
        let incomplete = std::mem::take(&mut self.incomplete);
        let before = self.finish();
        (self.text, self.incomplete) = (after, incomplete);
        before
    }

    /// Releases the text that can no longer be part of a value.
    fn release(&mut self) -> String {
        if self.needles.is_empty() {
            return std::mem::take(&mut self.text);
        }
        let found = self.needles.search(&self.text);
        let (from, count) = found.cut.unwrap_or((self.text.len(), 0));
        // A partial match holds the text back, unless it is only a few characters long.
        let limit = if count >= CUT_MIN { from } else { self.text.len() };
        let crossing = found.whole.iter().find(|span| span.start < limit && limit < span.end);
        let limit = crossing.map_or(limit, |span| span.start).max(self.shown);
        let mut out = without(&found.whole, &self.text, self.shown..limit);
        let keep = from.min(limit);
        self.text.drain(..keep);
        self.shown = limit - keep;
        if self.text.len() > self.needles.max_span() {
            // No value is this long, so stop waiting for the rest.
            out.push_str(&self.finish());
        }
        out
    }

    /// Returns the remaining text, with a truncated value redacted.
    pub fn finish(&mut self) -> String {
        if !self.incomplete.is_empty() {
            self.incomplete.clear();
            self.text.push(char::REPLACEMENT_CHARACTER);
        }
        let text = std::mem::take(&mut self.text);
        let shown = std::mem::take(&mut self.shown);
        without(&self.needles.final_spans(&text), &text, shown..text.len())
    }

    /// Appends a chunk. Each invalid UTF-8 sequence becomes one replacement character.
    fn take(&mut self, piece: &[u8]) {
        self.incomplete.extend_from_slice(piece);
        let bytes = std::mem::take(&mut self.incomplete);
        let mut chunks = bytes.utf8_chunks().peekable();
        while let Some(chunk) = chunks.next() {
            self.text.push_str(chunk.valid());
            if chunk.invalid().is_empty() {
                continue;
            }
            let last = chunks.peek().is_none();
            let is_incomplete = std::str::from_utf8(chunk.invalid())
                .is_err_and(|error| error.error_len().is_none());
            if last && is_incomplete {
                self.incomplete = chunk.invalid().to_vec();
            } else {
                self.text.push(char::REPLACEMENT_CHARACTER);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use reconciler_model::redact::MARK;

    use super::*;

    fn cleaner() -> Cleaner {
        Cleaner::new(Arc::new(Needles::of(["grün-secret-9", "grün-secret-99-long"])))
    }

    /// Splits the text at every pair of offsets.
    #[test]
    fn a_value_is_redacted_across_chunks() {
        let forms = ["grün-secret-9", "gr%C3%BCn-secret-9", "gr\\u00fcn-secret-9"];
        for form in forms.into_iter().chain(["Z3LDvG4tc2VjcmV0LTk=", "grün-\nsecret-9"]) {
            let text = format!("say {form} and é; go on\n");
            let bytes = text.as_bytes();
            for first in 0..bytes.len() {
                for second in first..bytes.len() {
                    let mut cleaner = cleaner();
                    let pieces = [&bytes[..first], &bytes[first..second], &bytes[second..]];
                    let mut out: String = pieces.map(|piece| cleaner.push(piece)).concat();
                    out.push_str(&cleaner.finish());
                    let (before, after) = out.split_once(MARK).expect("a mark");
                    // Only a prefix too short to count as a match may be shown.
                    assert!(before.len() <= "say gr%C3%BCn".len() + 1, "{out}");
                    assert!(before.starts_with("say "), "{out}");
                    assert!(after.ends_with(" and é; go on\n"), "{first} {second}: {out}");
                }
            }
        }
    }

    /// A cut may lose nothing, part of the value, or everything before it.
    #[test]
    fn no_cut_shows_a_part_of_a_value() {
        for (before, after, want) in [
            ("a grün-sec", "ret-9 b", "a # b"),
            ("a grün-se", "t-99-long b", "a ## b"),
            ("", "n-secret-9 b", "# b"),
            ("", "3%BCn-secret-9 b", "# b"),
            ("a ", "is grün-secret-9 b", "a is # b"),
            ("a ", "b", "a b"),
        ] {
            let mut cleaner = cleaner();
            let out = cleaner.push(before.as_bytes());
            cleaner.cut();
            let out = out + &cleaner.push(after.as_bytes()) + &cleaner.finish();
            assert_eq!(out.replace(MARK, "#"), want);
        }
    }

    #[test]
    fn other_text_passes_through() {
        let mut cleaner = cleaner();
        assert_eq!(cleaner.push(b"nothing g"), "nothing g");
        assert_eq!(cleaner.push("rün ist das Gras\n".as_bytes()), "rün ist das Gras\n");
        assert_eq!(cleaner.push(b"gr\xc3\xbcn-secret"), "", "too much of a value to show");
        assert_eq!(cleaner.push(b" service"), "grün-secret service");
        assert_eq!(cleaner.push(b"\xff\xc3"), "\u{fffd}");
        assert_eq!(cleaner.finish(), "\u{fffd}");
        assert_eq!(cleaner.push(b"gr\xc3\xbcn-secret"), "");
        assert_eq!(cleaner.finish(), MARK, "the end cuts a value off");
    }

    #[test]
    fn a_value_that_another_begins_with_waits_for_the_longer_one() {
        let mut cleaner = cleaner();
        let out = cleaner.push("grün-secret-9".as_bytes()) + &cleaner.push(b"9-long.");
        assert_eq!(out, format!("{MARK}."));
    }
}
