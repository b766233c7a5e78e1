//! Finds the error of a Python program in output that goes on after it.
//!
//! `torchrun` follows the traceback of a worker with its own and a table. Trackers print their summaries.

/// A launcher raises these because a worker has failed.
const OF_LAUNCHERS: [&str; 3] = ["ChildFailedError", "SignalException", "CalledProcessError"];
/// A rank fails with these because another one has.
const OF_PEERS: [&str; 4] = [
    "Connection closed by peer",
    "Connection reset by peer",
    "DistBackendError",
    "DistNetworkError",
];
/// The lines of a message that are kept after its first.
const MESSAGE_LINES: usize = 2;

/// The number of `lines` up to the end of the error that has ended the program, or else that of all.
pub(super) fn end_of_cause(lines: &[&str]) -> usize {
    let has_any = |at: &usize, words: &[&str]| words.iter().any(|word| lines[*at].contains(word));
    let mut errors = exceptions(lines);
    let Some(last) = errors.last().copied() else { return lines.len() };
    if !has_any(&last, &OF_LAUNCHERS) {
        // A program that has printed anything else since may have survived that error.
        let is_summary =
            |line: &&str| line.starts_with("wandb:") || line.contains("destroy_process_group");
        return lines.len()
            - lines[last..].iter().rev().take_while(|line| is_summary(line)).count();
    }
    while errors.pop_if(|at| has_any(at, &OF_LAUNCHERS)).is_some() {}
    // Earlier errors of a launcher are from earlier starts.
    let of_workers = || errors.iter().rev().take_while(|at| !has_any(at, &OF_LAUNCHERS));
    let cause = of_workers().find(|at| !has_any(at, &OF_PEERS)).or_else(|| of_workers().next());
    let Some(cause) = cause else { return lines.len() };
    let message = lines[cause + 1..].iter().take(MESSAGE_LINES);
    cause + 1 + message.take_while(|line| line.starts_with(char::is_whitespace)).count()
}

/// The positions of the lines that end a traceback. The lines of several ranks may be mixed.
fn exceptions(lines: &[&str]) -> Vec<usize> {
    // tidy: reads the tracebacks of Python
    let mut open = Vec::new();
    let mut found = Vec::new();
    for (at, line) in lines.iter().enumerate() {
        let (rank, text) = match line.split_once("]: ") {
            Some((rank, text)) if rank.starts_with("[rank") => (rank, text),
            Some(_) | None => ("", *line),
        };
        if text.starts_with("  File \"") {
            open.push(rank);
        } else if open.contains(&rank) && names_exception(text) {
            open.retain(|known| *known != rank);
            found.push(at);
        }
    }
    found
}

/// True for `KeyError: 'x'` and `torch.OutOfMemoryError`.
fn names_exception(text: &str) -> bool {
    let name = text.split(':').next().unwrap_or(text).trim_end();
    let class = name.rsplit('.').next().unwrap_or(name);
    name.chars().all(|c| c.is_alphanumeric() || "._".contains(c))
        && class.starts_with(char::is_uppercase)
}

#[cfg(test)]
mod tests {
    fn last_line(text: &str) -> &str {
        let lines: Vec<_> = text.lines().collect();
        lines[super::end_of_cause(&lines) - 1]
    }

    #[test]
    fn the_error_of_a_worker_comes_before_those_of_its_peers_and_its_launcher() {
        let launcher = "E1231 api.py:882] failed (exitcode: 1)\nTraceback (most recent call last):\n  \
                        File \"run.py\", line 9, in main\n    run(args)\n\
                        torch.distributed.elastic.multiprocessing.errors.ChildFailedError: \n\
                        ======\ntrain.py FAILED\nFailures:\n  <NO_OTHER_FAILURES>\n";
        let workers = "[rank1]:   File \"train.py\", line 3\n[rank0]:   File \"train.py\", line 5\n\
                       [rank1]: KeyError: 'lr'\n[rank0]: RuntimeError: Connection closed by peer\n";
        assert_eq!(last_line(&format!("{workers}{launcher}")), "[rank1]: KeyError: 'lr'");
        let killed_later = format!("{workers}{launcher}{launcher}");
        assert!(last_line(&killed_later).contains("KeyError"), "a launcher may start another one");
        assert_eq!(last_line(launcher), "  <NO_OTHER_FAILURES>");
    }

    #[test]
    fn only_summaries_are_left_out_after_an_error() {
        let error = "  File \"train.py\", line 3\nValueError: no data\n";
        assert_eq!(last_line(&format!("{error}wandb: Synced 5 files\n")), "ValueError: no data");
        assert_eq!(last_line(&format!("{error}giving up\n")), "giving up");
    }
}
