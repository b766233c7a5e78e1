//! Extracts the last lines of a workload's output, safe to store and show.

use executor_util::progress_bar::last_drawing;
use reconciler_model::redact::{LINE_BREAK, Redacted};

/// Maximum lines in a tail.
pub const TAIL_LINES: usize = 20;
/// The lines to read for a tail. A launcher may have printed many after the error.
pub const TAIL_LINES_READ: usize = 400;
/// Maximum bytes in a tail. It leaves room for a prefix about the exit status within the limit on
/// free text, so that the last line is never truncated.
const TAIL_BYTES: usize = reconciler_model::limits::TEXT_LEN_MAX - 128;

/// The last lines of `text`, from which known secret values must already be removed. `whole` is
/// true if `text` starts at the beginning of the output.
///
/// Lines are redacted and dropped whole, because a cut could separate a secret from the key that
/// marks it. For the same reason, if `whole` is false the first line is dropped, or the first two
/// words if there is only one line.
pub fn clean(text: &str, whole: bool) -> Redacted {
    let text = if whole { text } else { without_truncated_start(text) };
    let mut lines: Vec<&str> = text.lines().map(last_drawing).collect();
    lines.retain(|line| !line.trim().is_empty());
    lines.truncate(super::traceback::end_of_cause(&lines));
    let mut kept: Vec<String> = Vec::new();
    let mut len = 0_usize;
    for line in lines.iter().rev().take(TAIL_LINES) {
        let line = Redacted::new(line.trim_end());
        len = len.saturating_add(line.as_str().len()).saturating_add(LINE_BREAK.len() + 2);
        if len > TAIL_BYTES && !kept.is_empty() {
            break;
        }
        kept.push(line.as_str().to_owned());
    }
    kept.reverse();
    Redacted::from(quote(&kept))
}

/// Joins lines for a message, which has only one, so that they can be shown apart again.
pub fn quote(lines: &[impl AsRef<str>]) -> String {
    if let [line] = lines {
        return line.as_ref().to_owned();
    }
    lines.iter().flat_map(|line| [LINE_BREAK, line.as_ref()]).collect::<Vec<_>>().join(" ")
}

/// Every line of `text`, redacted. See [`clean`] for `whole`.
pub fn lines(text: &str, whole: bool) -> Vec<Redacted> {
    let text = if whole { text } else { without_truncated_start(text) };
    text.lines().map(|line| Redacted::new(line.trim_end())).collect()
}

fn without_truncated_start(text: &str) -> &str {
    match text.trim_end().split_once('\n') {
        Some((_, rest)) => rest,
        None => text.splitn(3, char::is_whitespace).nth(2).unwrap_or_default(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tail_keeps_the_last_lines_and_no_secret_or_escape() {
        let text = "old\nred \u{1b}[31malarm\u{7}\ntoken=abc123 Bearer xyz789\nlast line\n";
        let tail = clean(text, true);
        assert_eq!(
            tail.as_str(),
            "↵ old ↵ red [31malarm ↵ token=[redacted] Bearer [redacted] ↵ last line"
        );
    }

    #[test]
    fn a_truncated_start_is_dropped() {
        assert_eq!(clean("23secret\nnext\n", false).as_str(), "next");
        assert_eq!(clean("earer abc123 rest of it", false).as_str(), "rest of it");
        assert_eq!(clean("noend", false).as_str(), "");
    }

    #[test]
    fn the_last_line_survives_a_long_tail() {
        let text = format!("{}\n{}\nthe end\n", "a".repeat(900), "b".repeat(900));
        assert!(clean(&text, true).as_str().ends_with("the end"));
    }
}
