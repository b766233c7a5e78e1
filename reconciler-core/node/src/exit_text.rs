//! Words the exit of a workload for people. No decision depends on the output that it quotes.

use crate::{
    effect::ExitStatus,
    record::{NodeRecord, NodeStage},
    redact::Redacted,
};
use alloc::{format, string::String};

/// Describes an exit, as a phrase that follows the name of the process.
pub(crate) fn describe_exit(status: &ExitStatus) -> String {
    match status {
        ExitStatus::Code(code) => format!("exited with status {code}"),
        ExitStatus::Signal(signal) => format!("was killed by signal {signal}"),
        ExitStatus::Unknown => String::from("is gone; its exit status is unknown"),
    }
}

/// The failure message for the exit of a workload.
pub(crate) fn of_workload(record: &NodeRecord, status: &ExitStatus, tail: &Redacted) -> Redacted {
    let hint = input_hint(record, status, tail).unwrap_or_default();

    // Status 0 reads as a success, so say why it is a failure.
    let is_unwanted = *status == ExitStatus::Code(0) && !record.may_complete();
    let objection = if is_unwanted { ", but should keep running" } else { "" };

    with_output(&format!("the workload {}{objection}{hint}", describe_exit(status)), tail)
}

/// Advice for a workload that may have exited because its input is closed, as asset watchers and
/// debuggers do. It is short, because a long tail leaves little room in a message.
fn input_hint(record: &NodeRecord, status: &ExitStatus, tail: &Redacted) -> Option<&'static str> {
    if record.spec.has_terminal() || record.spec.settings().open_stdin {
        return None;
    }
    // tidy: reads the tracebacks of Python
    if tail.as_str().contains("BdbQuit") {
        return Some(" (a debugger needs boot.tty = true)");
    }
    let was_stable = matches!(record.stage, NodeStage::Dormant { .. });
    let quit_early = *status == ExitStatus::Code(0) && !was_stable;
    let may_need_input = quit_early || tail.as_str().contains("EOF when reading a line");
    (may_need_input && !record.may_complete())
        .then_some(" (if it reads input, set boot.stdin = \"open\")")
}

/// Appends the last lines of output, if there are any, to the message `what`.
pub(crate) fn with_output(what: &str, tail: &Redacted) -> Redacted {
    if tail.as_str().trim().is_empty() {
        return Redacted::new(what);
    }
    match repeated_part(tail.as_str()) {
        Some(part) => Redacted::new(&format!("{what}; last output (repeated): {part}")),
        None => Redacted::new(&format!("{what}; last output: {tail}")),
    }
}

/// The words that `text` repeats from start to end, as the log of a restarted workload does.
fn repeated_part(text: &str) -> Option<String> {
    let words: alloc::vec::Vec<_> = text.split_whitespace().collect();
    let repeats =
        |period: &usize| words.iter().zip(words.iter().skip(*period)).all(|(a, b)| a == b);
    let period =
        (1..=words.len().div_ceil(2)).filter(|period| *period < words.len()).find(repeats)?;
    let last = words.rchunks(period).next()?.join(" ");
    // Three words such as "a b a" are no repetition, unless the middle one separates lines.
    let part = last.trim_start_matches("| ");
    (words.len() >= period.saturating_mul(2) || part.len() < last.len()).then(|| part.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repeated_output_is_quoted_once() {
        for text in
            ["no file x no file x no file x", "x no file x no file x", "no file x | no file x"]
        {
            assert_eq!(repeated_part(text).as_deref(), Some("no file x"), "{text}");
        }
        for text in ["", "x", "a b a", "no file x no file y"] {
            assert_eq!(repeated_part(text), None, "{text}");
        }
    }
}
