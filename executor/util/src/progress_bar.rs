//! Recognises a line that is drawn again and again.

/// A line with at least this many carriage returns in it is a progress bar. With fewer, all text is shown.
pub const REDRAWS_MIN: usize = 2;

/// The latest state of a progress bar, or any other line without its line ending.
pub fn last_drawing(line: &str) -> &str {
    let line = line.trim_end_matches('\r');
    if line.matches('\r').nth(REDRAWS_MIN - 1).is_none() {
        return line;
    }
    // A bar that is cleared at its end is overwritten with spaces.
    line.rsplit('\r').find(|drawing| !drawing.trim().is_empty()).unwrap_or_default()
}
