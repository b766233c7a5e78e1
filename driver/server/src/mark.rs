//! Separates a command's output from whatever the server's login shell prints first.

use std::io::{self, BufRead, Read as _};

/// Precedes the output of the command.
pub const MARK: &[u8] = b"\nlevelhead-output-begins\n";
/// The most that a login shell may print.
const NOISE_BYTES_MAX: u64 = 1 << 20;

/// Reads up to the end of [`MARK`].
pub fn skip_to_mark(from: &mut impl BufRead) -> io::Result<()> {
    let mut from = from.take(NOISE_BYTES_MAX);
    let mut line = Vec::new();
    while from.read_until(b'\n', &mut line)? > 0 {
        if MARK.strip_prefix(b"\n") == Some(&line) {
            return Ok(());
        }
        line.clear();
    }
    Err(io::Error::other("Levelhead did not start there"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_banner_and_the_mark_are_skipped() {
        let printed = [b"Welcome!\nno newline", MARK, b"output"].concat();
        let mut rest = printed.as_slice();
        skip_to_mark(&mut rest).unwrap();
        assert_eq!(rest, b"output");
        skip_to_mark(&mut rest).unwrap_err();
    }
}
