//! Compares a command's output with the lines that a page shows for it.
//!
//! `...` in a page stands for any text, and alone on a line for any number of lines. Lines of
//! progress are not compared, since a faster machine prints fewer of them.

use std::sync::LazyLock;

use regex::Regex;

const GAP: &str = "...";

/// The values that differ between two correct runs, each with the word that replaces it.
const VARYING: [(&str, &str); 15] = [
    (r"\b[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}\b", "UUID"),
    (r"\d{4}-\d\d-\d\d[T ]\d\d:\d\d(:\d\d)?(\.\d+)?|\d{8}T\d{6}", "TIME"),
    (r"\b(Mon|Tue|Wed|Thu|Fri|Sat|Sun) TIME [A-Z]+", "TIME"),
    (r"\b[0-9a-f]{7,}\b", "HASH"),
    (r"\b\d+(\.\d+)?(ms|s|m|h|d)( ?\d+(ms|s|m|h))*\b", "DURATION"),
    (r"\b\d+(\.\d+)? ?(B|[KMG]i?B?|bytes)\b", "SIZE"),
    // The files of a database depend on its version.
    (r"\d{3,} files", "MANY files"),
    // `status --all` has the driver's pid after a short UUID.
    (r"\b(pid|process|pass|HASH) +\d+\b", "$1 NUMBER"),
    (r":\d{5}\b", ":PORT"),
    (r"\$\d+\.\d+ spent", "AMOUNT spent"),
    (r"ready; waiting for the stable interval \(DURATION left\)", "steady"),
    // A node's row in `status` has its stage, its attempt and its pid.
    (r"\b(running|stable)( +\d+ )", "STAGE$2"),
    (r"(STAGE +\d+) +\d+ ", "$1 PID "),
    // In the access log, any server and node may have answered.
    (r"^web@web\d(.*) HTTP/\S+ (.*) web-\d$", "SERVER $1 $2 NODE"),
    // A longer value widens its column.
    (r" +", " "),
];

fn without_varying_values(line: &str) -> String {
    static PATTERNS: LazyLock<[(Regex, &str); VARYING.len()]> =
        LazyLock::new(|| VARYING.map(|(pattern, word)| (Regex::new(pattern).unwrap(), word)));
    let mut line = line.trim_end().to_owned();
    for (pattern, word) in &*PATTERNS {
        line = pattern.replace_all(&line, *word).into_owned();
    }
    line
}

/// The lines of `output`, without those that only a slow machine adds: waits, and a second plan.
pub(super) fn lines(output: &str) -> Vec<&str> {
    let mut lines = Vec::new();
    let mut printed = output.trim_end().lines().map(str::trim_end);
    while let Some(line) = printed.next() {
        if line.ends_with("applying this plan instead:") {
            printed.find(|line| line.starts_with("plan "));
        } else if !is_wait(line) {
            lines.push(line);
        }
    }
    lines
}

fn is_wait(line: &str) -> bool {
    const PATTERN: &str = r"^(waiting for |[\w-]+( on \S+)?: (preparing the code|sent \d))";
    static WAIT: LazyLock<Regex> = LazyLock::new(|| Regex::new(PATTERN).unwrap());
    WAIT.is_match(line)
}

fn is_progress(line: &str) -> bool {
    static PROGRESS: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r"^[\w-]+: (\d+/\d+ |run \d+ has started)").unwrap());
    PROGRESS.is_match(line)
}

fn without_progress<'a>(lines: &[&'a str]) -> Vec<&'a str> {
    lines.iter().copied().filter(|line| !is_progress(line)).collect()
}

fn line_matches(shown: &str, printed: &str) -> bool {
    let parts: Vec<_> = without_varying_values(shown).split(GAP).map(regex::escape).collect();
    let pattern = Regex::new(&format!("^{}$", parts.join(".*"))).unwrap();
    pattern.is_match(&without_varying_values(printed))
}

#[derive(Clone, Copy)]
pub(super) enum Order {
    AsShown,
    Any,
}

pub(super) fn matches(shown: &[&str], printed: &[&str], order: Order) -> bool {
    let shown = without_progress(shown);
    let printed = without_progress(printed);
    match order {
        Order::AsShown => lines_match(&shown, &printed),
        Order::Any => lines_match_in_any_order(&shown, printed),
    }
}

fn lines_match_in_any_order(shown: &[&str], mut printed: Vec<&str>) -> bool {
    for line in shown.iter().filter(|line| **line != GAP) {
        let Some(found) = printed.iter().position(|new| line_matches(line, new)) else {
            return false;
        };
        printed.remove(found);
    }
    printed.is_empty() || shown.contains(&GAP)
}

fn lines_match(shown: &[&str], printed: &[&str]) -> bool {
    match (shown, printed) {
        ([GAP, rest @ ..], _) => {
            (0..=printed.len()).any(|skip| lines_match(rest, &printed[skip..]))
        }
        ([line, rest @ ..], [first, later @ ..]) => {
            line_matches(line, first) && lines_match(rest, later)
        }
        _ => shown.is_empty() && printed.is_empty(),
    }
}

/// The new output for a page, with the same parts left out as in `shown`.
///
/// The lines that still match divide both texts into stretches, which are rewritten one by one.
pub(super) fn rewrite<'a>(shown: &[&'a str], mut printed: &[&'a str]) -> Vec<&'a str> {
    let mut lines = Vec::new();
    let mut stretch_start = 0;
    for (index, line) in shown.iter().copied().enumerate() {
        if line.is_empty() || line == GAP || is_progress(line) {
            continue;
        }
        let Some(found) = printed.iter().position(|new| line_matches(line, new)) else { continue };
        lines.extend(rewrite_stretch(&shown[stretch_start..index], &printed[..found]));
        lines.push(if line.contains(GAP) { line } else { printed[found] });
        printed = &printed[found + 1..];
        stretch_start = index + 1;
    }
    lines.extend(rewrite_stretch(&shown[stretch_start..], printed));
    lines
}

/// Keeps as many lines before and after a gap as the page had.
fn rewrite_stretch<'a>(shown: &[&str], printed: &[&'a str]) -> Vec<&'a str> {
    let before = shown.iter().position(|line| *line == GAP);
    let after = shown.iter().rev().position(|line| *line == GAP);
    match (before, after) {
        (Some(before), Some(after)) if before + after <= printed.len() => {
            [&printed[..before], &[GAP], &printed[printed.len() - after..]].concat()
        }
        _ => printed.to_vec(),
    }
}

#[test]
fn hashes_times_and_ports_may_differ_but_counts_and_words_may_not() {
    let shown = "web-0  2 of 2  7d55e239b30d  127.0.0.1:41234  1m 5s  2027-01-03 05:40:04";
    let later = "web-0 2 of 2 5a164af9deaf 127.0.0.1:39001 0.4s 2027-02-11 17:00:59";
    assert!(line_matches(shown, later));
    for (old, new) in [("2 of", "1 of"), ("web-0", "web-1"), (":39001", ":8000"), (" 0.4s", "")] {
        assert!(!line_matches(shown, &later.replace(old, new)), "{new}");
    }
}

#[test]
fn only_a_gap_leaves_out_lines_other_than_progress() {
    let printed = ["one", "two and more", "web: 1/2 ready", "three"];
    for order in [Order::AsShown, Order::Any] {
        assert!(matches(&["one", "two ...", "three"], &printed, order));
        assert!(matches(&[GAP, "three"], &printed, order));
        assert!(!matches(&["one", "three"], &printed, order));
        assert!(!matches(&["one", GAP, "three", "four"], &printed, order));
    }
    assert!(!matches(&[GAP, "two ..."], &printed, Order::AsShown));
    assert!(matches(&["three", "one", GAP], &printed, Order::Any));
}

#[test]
fn waits_and_a_second_plan_are_dropped() {
    let output =
        "plan 1\nchanged; applying this plan instead:\n+ web\nplan 2\nwaiting for web\nend\n";
    assert_eq!(lines(output), ["plan 1", "end"]);
}

#[test]
fn rewritten_output_keeps_its_gaps() {
    let printed = ["start", "added", "plan", "step", "step", "new end", "see more"];
    assert_eq!(
        rewrite(&["start", "plan", GAP, "old end", "see ..."], &printed),
        ["start", "added", "plan", GAP, "new end", "see ..."]
    );
    assert_eq!(rewrite(&["?"], &printed), printed);
}
