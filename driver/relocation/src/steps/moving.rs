//! Moves a run's journal from one machine to another. At most one of them can have a driver.

use super::directory::Directory;

#[derive(Clone, Copy, Debug)]
pub struct Observed {
    /// The directory with the [current](super::directory::current) journal.
    pub source: Directory,
    pub destination: Directory,
    pub backup: Backup,
}

/// The backup that this command carries. It is lost with the command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Backup {
    NotMade,
    Held,
    Delivered,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// Remove the mark of an interrupted move from the source. It may name another destination.
    Unmark,
    /// Stop the source's driver, mark its directory, and then back up its journal.
    Leave,
    /// Note the source at the destination, and restore the backup there with a higher fence.
    Arrive,
    /// The run is at the destination. [`next_cleanup`] follows.
    Done,
    Refuse(Refusal),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// The destination has a run of its own.
    Occupied,
    /// Another command has cancelled the move, or has moved the run elsewhere.
    TakenOver,
}

pub const fn next_step(observed: Observed) -> Step {
    let Observed { source, destination, backup } = observed;
    match backup {
        Backup::Delivered if destination.is_home() => Step::Done,
        _ if destination.is_home() => Step::Refuse(Refusal::Occupied),
        Backup::NotMade if source.is_home() => Step::Leave,
        Backup::NotMade if source.has_run => Step::Unmark,
        // Without the mark, a driver may have written more than the backup has.
        Backup::Held if source.has_run && source.is_marked => Step::Arrive,
        Backup::NotMade | Backup::Held | Backup::Delivered => Step::Refuse(Refusal::TakenOver),
    }
}

/// The machine that has the run, after a move.
#[derive(Clone, Copy, Debug)]
pub struct Arrival {
    /// True while it has the note of the machine that the run came from.
    pub names_source: bool,
    /// True once this command has tried to clear that machine.
    pub has_tried_source: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cleanup {
    /// If the source is marked, remove its secrets and proxies, and set its journal aside.
    ClearSource,
    /// Remove the note.
    ForgetSource,
    Done,
}

/// The source may be gone for good, and its mark keeps drivers out, so one whole try is enough.
pub const fn next_cleanup(arrival: Arrival) -> Cleanup {
    if !arrival.names_source {
        Cleanup::Done
    } else if arrival.has_tried_source {
        Cleanup::ForgetSource
    } else {
        Cleanup::ClearSource
    }
}
