//! Finds the commands that a message suggests.

const READS: [&str; 8] =
    ["doctor", "events", "explain", "history", "logs", "plan", "status", "validate"];
const PLANS: [&str; 10] =
    ["recovery", "restart", "resume", "rm", "rollback", "run", "scale", "start", "stop", "update"];
/// A line with one of these suggests a command for later.
const CONDITIONS: [&str; 5] = ["after", "once", "then", "wait", "when"];

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Advice {
    /// The arguments of `levelhead`, without a confirmation.
    pub(super) line: String,
    pub(super) kind: Kind,
    pub(super) is_for_later: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// Changes nothing.
    Read,
    /// Deploys the working copy.
    Up,
    /// Any other change that has a plan.
    Change,
    /// Ends a hold, and has no dry run.
    Release,
}

/// The complete commands on the `next:`, `outstanding:` and `to …:` lines of `output`.
pub(super) fn find(output: &str) -> Vec<Advice> {
    let mut found = Vec::new();
    for (label, text) in output.lines().filter_map(|line| line.trim().split_once(": ")) {
        if !matches!(label, "next" | "outstanding") && !label.starts_with("to ") {
            continue;
        }
        let is_for_later = text.split([' ', ',']).any(|word| CONDITIONS.contains(&word));
        let commands = text.split('`').filter_map(|part| part.strip_prefix("levelhead "));
        found.extend(commands.filter_map(|command| parse(command, is_for_later)));
    }
    found
}

/// Returns `None` for a command that has a placeholder, never ends, or is not part of a walk.
fn parse(command: &str, is_for_later: bool) -> Option<Advice> {
    let mut words = Vec::new();
    let mut typed = command.split_whitespace();
    while let Some(word) = typed.next() {
        match word {
            "--yes" => {}
            "--confirm" => _ = typed.next(),
            "--follow" | "--watch" => return None,
            _ if word.contains(|letter: char| letter.is_ascii_uppercase()) => return None,
            _ => words.push(word),
        }
    }
    let kind = match words[..] {
        ["recovery"] | ["recovery", "show", ..] => Kind::Read,
        ["up", ..] => Kind::Up,
        ["release", ..] => Kind::Release,
        [verb, ..] if READS.contains(&verb) => Kind::Read,
        [verb, ..] if PLANS.contains(&verb) => Kind::Change,
        _ => return None,
    };
    Some(Advice { line: words.join(" "), kind, is_for_later })
}

#[cfg(test)]
mod tests {
    use super::{Advice, Kind, find};

    #[test]
    fn only_complete_suggestions_are_found() {
        let output = "note: `levelhead status` is only mentioned\n\
                      next: levelhead logs web-0\n\
                      to undo it: `levelhead rollback --confirm 12ab` or `levelhead scale web=N`\n\
                      next: fix it, then run `levelhead release web-0 --yes`\n";
        let advice =
            |line: &str, kind, is_for_later| Advice { line: line.into(), kind, is_for_later };
        let expected = [
            advice("logs web-0", Kind::Read, false),
            advice("rollback", Kind::Change, false),
            advice("release web-0", Kind::Release, true),
        ];
        assert_eq!(find(output), expected);
    }
}
