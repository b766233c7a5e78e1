//! Finds the exit status that a command's shell writes after the command's output.
//!
//! The API server reports success for every stream that ends without a status, so its word is not
//! enough. The report is the last output, so it also proves that none was lost.

use uuid::Uuid;

/// Starts a report. Text rarely has this byte, so output is rarely held back.
const START: u8 = 0x1e;
/// The length of the status, which is padded with zeros.
const DIGITS: usize = 3;

/// Separates one command's report from its output.
pub(super) struct ExitReport {
    /// [`START`] and a random word.
    mark: Vec<u8>,
    /// The end of the output so far, which may be the start of the report.
    held: Vec<u8>,
    /// The number of bytes of `held` that were passed on all the same.
    released: usize,
    code: Option<i32>,
}

impl ExitReport {
    pub(super) fn new(word: Uuid) -> Self {
        let mark = [&[START], word.to_string().as_bytes()].concat();
        Self { mark, held: Vec::new(), released: 0, code: None }
    }

    /// The shell command that reports the value of `status`.
    pub(super) fn command(&self, status: &str) -> String {
        let word = String::from_utf8_lossy(&self.mark[1..]);
        format!("printf '\\{START:03o}%s%0{DIGITS}d' {word} {status}")
    }

    pub(super) const fn code(&self) -> Option<i32> {
        self.code
    }

    pub(super) const fn is_holding(&self) -> bool {
        self.held.len() > self.released
    }

    /// Takes the next bytes of the stream, and returns those that are the command's output.
    pub(super) fn filter(&mut self, bytes: Vec<u8>) -> Vec<u8> {
        if self.code.is_some() {
            return bytes;
        }
        let mut all =
            if self.held.is_empty() { bytes } else { [&self.held[..], &bytes[..]].concat() };
        let may_be_report =
            |at: &usize| all[*at..].iter().zip(&self.mark).all(|(found, own)| found == own);
        let at = memchr::memchr_iter(START, &all).find(may_be_report).unwrap_or(all.len());
        self.held = all.split_off(at);
        let before = self.released.min(at);
        all.drain(..before);
        self.released -= before;
        let length = self.mark.len() + DIGITS;
        if let Some(digits) = self.held.get(self.mark.len()..length) {
            self.code = str::from_utf8(digits).ok().and_then(|text| text.parse().ok());
            all.extend(self.held.drain(..).skip(length));
            self.released = 0;
        }
        all
    }

    /// Gives up the bytes that are held back. A report that they start is still found.
    pub(super) fn release(&mut self) -> Vec<u8> {
        self.held[std::mem::replace(&mut self.released, self.held.len())..].to_vec()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WORD: Uuid = Uuid::from_bytes([7; 16]);

    fn report(code: &str) -> Vec<u8> {
        [&[START], WORD.to_string().as_bytes(), code.as_bytes()].concat()
    }

    #[test]
    fn report_is_removed_wherever_the_stream_is_split() {
        let stream = [&b"out\x1e\x1e07 put\x1e"[..], &report("007"), b"late"].concat();
        for size in 1..=stream.len() {
            let mut reader = ExitReport::new(WORD);
            let output: Vec<_> =
                stream.chunks(size).flat_map(|piece| reader.filter(piece.to_vec())).collect();
            assert_eq!(output, b"out\x1e\x1e07 put\x1elate", "{size}");
            assert_eq!((reader.code(), reader.is_holding()), (Some(7), false), "{size}");
        }
    }

    #[test]
    fn released_bytes_are_passed_on_once() {
        let mut reader = ExitReport::new(WORD);
        assert_eq!(reader.filter(b"a\x1e".to_vec()), b"a");
        assert_eq!((reader.release(), reader.release()), (vec![START], Vec::new()));
        assert_eq!(reader.filter(b"b".to_vec()), b"b");
        assert_eq!(reader.filter(report("25")), b"");
        assert_eq!(reader.code(), None);
        assert_eq!((reader.filter(b"5".to_vec()), reader.code()), (Vec::new(), Some(255)));
    }
}
