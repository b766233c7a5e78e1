//! Output that comes in pieces, cleaned by value and by key. It goes on in whole lines, so that no border between two
//! pieces parts a key from its value.

use reconciler_core::redact::output_line;

use super::stream::Cleaner;

/// Bytes of a line that are held while its end is awaited; what comes beyond them is left out.
const LINE_MAX: usize = 1 << 20;

/// Takes output in pieces, and gives it back in lines that may be shown.
#[derive(Debug)]
pub struct Lines {
    values: Cleaner,
    begun: String,
}

impl Lines {
    pub(crate) const fn new(values: Cleaner) -> Self {
        Self { values, begun: String::new() }
    }

    /// Takes notice that something may be missing before the next piece.
    pub(crate) const fn cut(&mut self) {
        self.values.cut();
    }

    /// Takes the next piece; gives the lines that are whole by now.
    pub fn push(&mut self, piece: &[u8]) -> String {
        let text = self.values.push(piece);
        self.whole(&text)
    }

    /// Gives what is left.
    pub fn finish(&mut self) -> String {
        let text = self.values.finish();
        self.whole(&text) + &output_line(&std::mem::take(&mut self.begun))
    }

    fn whole(&mut self, text: &str) -> String {
        let mut out = String::new();
        for part in text.split_inclusive('\n') {
            if self.begun.len() < LINE_MAX {
                self.begun.push_str(part.trim_end_matches('\n'));
            }
            if part.ends_with('\n') {
                out.push_str(&output_line(self.begun.trim_end_matches('\r')));
                out.push('\n');
                self.begun.clear();
            }
        }
        out
    }
}

#[cfg(test)]
mod tests {
    use crate::secret::Secrets;

    #[test]
    fn no_border_parts_a_key_from_its_value() {
        let text = b"\ta  password=one b\r\nAuthorization: Bearer two";
        for border in 0..text.len() {
            let mut lines = Secrets::default().cleaner();
            let out = lines.push(&text[..border]) + &lines.push(&text[border..]) + &lines.finish();
            assert_eq!(out, "\ta  password=[redacted] b\nAuthorization: Bearer [redacted]");
        }
    }
}
