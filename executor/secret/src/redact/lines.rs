//! Redacts streamed output, both by known value and by key (as in `password=...`).
//!
//! Output is released in whole lines, so that a chunk boundary cannot separate a key from its
//! value.

use reconciler_model::redact::output_line;

use super::stream::Cleaner;

/// Maximum bytes buffered for one line. The rest of a longer line is dropped.
const LINE_MAX: usize = 1 << 20;

/// Takes output in chunks and returns redacted lines.
#[derive(Debug)]
pub struct Lines {
    values: Cleaner,
    partial: String,
}

impl Lines {
    pub(crate) const fn new(values: Cleaner) -> Self {
        Self { values, partial: String::new() }
    }

    /// Notes that output may be missing before the next chunk.
    #[doc(hidden)]
    pub const fn cut(&mut self) {
        self.values.cut();
    }

    /// Adds a chunk, and returns the lines that are now complete.
    pub fn push(&mut self, piece: &[u8]) -> String {
        let text = self.values.push(piece);
        self.complete_lines(&text)
    }

    /// Returns the rest, including an unterminated last line.
    pub fn finish(&mut self) -> String {
        let text = self.values.finish();
        self.complete_lines(&text) + &output_line(&std::mem::take(&mut self.partial))
    }

    fn complete_lines(&mut self, text: &str) -> String {
        let mut out = String::new();
        for part in text.split_inclusive('\n') {
            if self.partial.len() < LINE_MAX {
                self.partial.push_str(part.trim_end_matches('\n'));
            }
            if part.ends_with('\n') {
                out.push_str(&output_line(self.partial.trim_end_matches('\r')));
                out.push('\n');
                self.partial.clear();
            }
        }
        out
    }
}

#[cfg(test)]
mod tests {
    use crate::Secrets;

    #[test]
    fn a_chunk_boundary_does_not_separate_a_key_from_its_value() {
        let text = b"\ta  password=one b\r\nAuthorization: Bearer two";
        for boundary in 0..text.len() {
            let mut lines = Secrets::default().cleaner();
            let out =
                lines.push(&text[..boundary]) + &lines.push(&text[boundary..]) + &lines.finish();
            assert_eq!(out, "\ta  password=[redacted] b\nAuthorization: Bearer [redacted]");
        }
    }
}
