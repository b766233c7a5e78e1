//! Displays a lifecycle stage as dots and a word.
//!
//! A ribbon is a node's recent history in a snapshot, with one letter per pass. The console reads it
//! to show an earlier pass. The functions that draw a ribbon or a five-step track are public API.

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

/// The name of a stage, in at most nine columns.
pub const fn word(stage: StageName) -> &'static str {
    stage.word()
}

/// The full name of a ribbon letter.
pub const fn letter_name(letter: char) -> &'static str {
    match letter {
        '.' => "absent",
        'N' => "new",
        'L' => "leased",
        'E' => "located",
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

/// One dot for each stage from new to stable. A node that has failed stays at the stage that it has
/// `reached`, and `mark` replaces the dot there.
pub fn dots(stage: StageName, reached: StageName, mark: Option<Place>) -> [Place; 8] {
    let here = match (mark, stage) {
        (Some(mark), _) => mark,
        (None, StageName::Destroyed) => return [Place::Ahead; 8],
        (None, StageName::Failed) => Place::Broken,
        (None, StageName::Dormant) => Place::Done,
        (None, _) => Place::Current,
    };

    let last = if stage > StageName::Dormant { reached } else { stage };
    let index = StageName::ALL.iter().take(8).position(|known| *known == last);
    places(index.unwrap_or(0), here)
}

fn places<const N: usize>(index: usize, here: Place) -> [Place; N] {
    std::array::from_fn(|at| match at.cmp(&index) {
        std::cmp::Ordering::Less => Place::Done,
        std::cmp::Ordering::Equal => here,
        std::cmp::Ordering::Greater => Place::Ahead,
    })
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
        places(far, here)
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
