//! Displays lifecycle stages as letters, short names, a five-step track and a ribbon.
//!
//! A ribbon is a node's recent history, with one stage letter per pass.

use driver_protocol::{NodeView, released};
use reconciler_core::{observed::StageName, time::Timestamp};

/// The ribbon letter of a stage. A destroyed attempt shows as failed, since both await a new
/// attempt.
pub const fn letter(stage: StageName) -> char {
    match stage {
        StageName::New | StageName::LeaseRequested => 'N',
        StageName::LeaseCreated => 'L',
        StageName::EndpointKnown => 'E',
        StageName::BootstrapRunning | StageName::SwactorJoined => 'B',
        StageName::HandedOff => 'H',
        StageName::Dormant => 'd',
        StageName::Failed | StageName::Destroyed => 'F',
    }
}

/// The name of a stage, shortened to at most nine columns.
pub const fn word(stage: StageName) -> &'static str {
    match stage {
        StageName::New => "new",
        StageName::LeaseRequested => "requested",
        StageName::LeaseCreated => "created",
        StageName::EndpointKnown => "endpoint",
        StageName::BootstrapRunning => "starting",
        StageName::SwactorJoined => "joined",
        StageName::HandedOff => "running",
        StageName::Dormant => "stable",
        StageName::Failed => "FAILED",
        StageName::Destroyed => "destroyed",
    }
}

/// The full name of a ribbon letter.
pub const fn letter_name(letter: char) -> &'static str {
    match letter {
        '.' => "absent",
        'N' => "new",
        'L' => "lease-created",
        'E' => "endpoint-known",
        'B' => "starting",
        'H' => "running",
        'd' => "stable",
        'F' => "failed",
        '?' => "held",
        'X' => "deleting",
        _ => "unknown",
    }
}

/// The state of one step of a stage track.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Place {
    /// The step is complete.
    Done,
    /// The node is at this step.
    Current,
    /// The step has not been reached.
    Ahead,
    /// The node failed or is being deleted at this step.
    Broken,
    /// The node is held at this step.
    Held,
}

/// The facts of a node that its stage is displayed from.
#[derive(Clone, Copy)]
pub struct Shown {
    stage: StageName,
    reached: StageName,
    is_held: bool,
    is_deleting: bool,
    failures: u32,
    due: Option<Timestamp>,
}

impl Shown {
    pub const fn of(node: &NodeView) -> Self {
        let NodeView { stage, reached, hold, deleting, failures, due, .. } = *node;
        Self { stage, reached, is_held: hold.is_some(), is_deleting: deleting, failures, due }
    }

    const fn of_released(node: &released::NodeView) -> Self {
        let released::NodeView { stage, reached, hold, deleting, failures, due, .. } = *node;
        Self { stage, reached, is_held: hold.is_some(), is_deleting: deleting, failures, due }
    }

    pub const fn word(self) -> &'static str {
        if self.is_held {
            "HOLD"
        } else if self.is_deleting {
            "DELETING"
        } else {
            word(self.stage)
        }
    }

    pub const fn letter(self) -> char {
        if self.is_held {
            '?'
        } else if self.is_deleting {
            'X'
        } else {
            letter(self.stage)
        }
    }

    pub fn track(self) -> [Place; 5] {
        let far = step_index(self.stage).or_else(|| step_index(self.reached)).unwrap_or(0);
        let here = if self.is_held {
            Place::Held
        } else if self.is_deleting || self.stage == StageName::Failed {
            Place::Broken
        } else if self.stage == StageName::Destroyed {
            return [Place::Ahead; 5];
        } else if self.stage == StageName::Dormant {
            Place::Done
        } else {
            Place::Current
        };
        std::array::from_fn(|at| match at.cmp(&far) {
            std::cmp::Ordering::Less => Place::Done,
            std::cmp::Ordering::Equal => here,
            std::cmp::Ordering::Greater => Place::Ahead,
        })
    }

    pub fn retry_at(self) -> Option<Timestamp> {
        let failed = matches!(self.stage, StageName::Failed | StageName::Destroyed);
        self.due.filter(|_| failed && self.failures > 0)
    }
}

/// `HOLD` if the node is held, else `DELETING` if it is being deleted, else its short stage name.
pub const fn word_of(node: &released::NodeView) -> &'static str {
    Shown::of_released(node).word()
}

/// Like [`word_of`], but with the full stage name.
pub const fn name_of(node: &released::NodeView) -> &'static str {
    if node.hold.is_some() || node.deleting { word_of(node) } else { node.stage.as_str() }
}

/// The node's current ribbon letter.
pub const fn letter_of(node: &released::NodeView) -> char {
    Shown::of_released(node).letter()
}

/// The node's stage track. The steps are New, Lease, Endpoint, Bootstrap and Handoff.
pub fn track(node: &released::NodeView) -> [Place; 5] {
    Shown::of_released(node).track()
}

/// The time a failed node will be retried, if one is scheduled.
pub fn retry_at(node: &released::NodeView) -> Option<Timestamp> {
    Shown::of_released(node).retry_at()
}

const fn step_index(stage: StageName) -> Option<usize> {
    match stage {
        StageName::New | StageName::LeaseRequested => Some(0),
        StageName::LeaseCreated => Some(1),
        StageName::EndpointKnown => Some(2),
        StageName::BootstrapRunning | StageName::SwactorJoined => Some(3),
        StageName::HandedOff | StageName::Dormant => Some(4),
        StageName::Failed | StageName::Destroyed => None,
    }
}

/// True if `to` may follow `from` in a ribbon: they are equal, or one legal transition apart.
///
/// Besides moving forward, any node may fail, be held or be deleted. A deletion ends in `F` or `.`,
/// a cancelled session returns to the endpoint stage, a finished job goes from bootstrap to
/// dormant, and a released hold may continue at any stage.
pub fn legal(from: char, to: char) -> bool {
    next(from).is_some_and(|letters| from == to || letters.contains(to))
}

/// Like [`legal`], for the slot as a whole.
///
/// A ready replacement takes over from a stable node. A job may finish before its start is reported,
/// and rests as `d` from the removal of one attempt to the next.
#[doc(hidden)]
pub fn is_one_step(from: char, to: char, is_job: bool) -> bool {
    match (from, to) {
        ('d', 'H') => true,
        ('L' | 'E' | 'X', 'd') | ('d', 'N' | '.') => is_job,
        _ => legal(from, to),
    }
}

/// The other letters that may follow `letter`, or `None` if it is not a ribbon letter.
const fn next(letter: char) -> Option<&'static str> {
    match letter {
        '.' => Some("N?"),
        'N' => Some("LF?X"),
        'L' => Some("EBF?X"),
        'E' => Some("BF?X"),
        'B' => Some("HdEF?X"),
        'H' => Some("dEF?X"),
        'd' => Some("EF?X"),
        'F' => Some("N.?X"),
        'X' => Some("F.?"),
        '?' => Some(".NLEBHdFX"),
        _ => None,
    }
}

/// The last `width` letters of a ribbon, padded on the left with `.`. The flag is true for letters
/// that are part of an illegal transition.
pub fn ribbon(letters: &str, width: usize) -> Vec<(char, bool)> {
    checked_ribbon(letters, width, legal)
}

/// Like [`ribbon`], with another rule for the transitions.
#[doc(hidden)]
pub fn checked_ribbon(
    letters: &str,
    width: usize,
    legal: impl Fn(char, char) -> bool,
) -> Vec<(char, bool)> {
    let all: Vec<char> = letters.chars().collect();
    let cut = all.len().saturating_sub(width);
    let tail = all.get(cut..).unwrap_or_default();
    let broken = |at: usize| {
        tail.get(at..at.saturating_add(2))
            .is_some_and(|pair| matches!(pair, [a, b] if !legal(*a, *b)))
    };
    let fill = std::iter::repeat_n(('.', false), width.saturating_sub(tail.len()));
    let shown = tail.iter().enumerate().map(|(at, c)| {
        let bad = broken(at) || at.checked_sub(1).is_some_and(broken);
        (*c, bad)
    });
    fill.chain(shown).collect()
}

/// Shortens a ribbon to `width` letters without losing a step, by leaving out repeated letters.
///
/// The time before the first step goes first, then the wait after the last, and then the longest waits.
pub fn condensed(letters: &str, width: usize) -> String {
    let letters: Vec<char> = letters.chars().collect();
    let mut runs: Vec<&[char]> = letters.chunk_by(|left, right| left == right).collect();
    let last = runs.len().saturating_sub(1);
    for _ in width..letters.len() {
        let is_long = |at: &usize| runs.get(*at).is_some_and(|run| run.len() > 1);
        let longest = (0..runs.len()).max_by_key(|at| runs.get(*at).map(|run| run.len()));
        let chosen = [0, last].into_iter().chain(longest).find(is_long);
        let Some(run) = chosen.and_then(|at| runs.get_mut(at)) else { break };
        *run = run.get(1..).unwrap_or_default();
    }
    let kept = runs.concat();
    kept.iter().skip(kept.len().saturating_sub(width)).collect()
}

#[cfg(test)]
mod tests {
    use super::condensed;

    #[test]
    fn a_condensed_ribbon_keeps_every_step() {
        for (letters, width, expected) in [
            ("..NLBH", 8, "..NLBH"),
            ("......NNLBBBHHHHHHHHHHHH", 8, ".NNLBBBH"),
            ("..NNLBBBBBBBBBBBBBBBBBHddd", 8, ".NNLBBHd"),
            ("NLBFNLBFNLBF", 8, "NLBFNLBF"),
            ("dddddddddddd", 8, "dddddddd"),
            ("", 8, ""),
        ] {
            assert_eq!(condensed(letters, width), expected);
        }
    }
}
