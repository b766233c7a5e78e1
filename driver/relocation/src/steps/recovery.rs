//! Brings the run of a lost server to a new one, from the copies of its journal on the hosts.

use reconciler_core::id::Fence;
pub use reconciler_core::run_record::LOST_STARTS_MAX;

use super::directory::Directory;

#[derive(Clone, Copy, Debug)]
pub struct Observed {
    pub consent: Consent,
    /// The new server's directory, as this command sees it.
    pub destination: Directory,
    /// True if the lost server is known, and the new one has no note of it yet.
    pub lacks_note: bool,
    /// The number of copies on the hosts.
    pub copies: usize,
    /// The number of those that this command has tried, from the newest on.
    pub tried: usize,
}

/// The permission that the person has given.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Consent {
    /// The command only plans.
    Preview,
    /// The command applies a plan that was made before the loss.
    SavedPlan,
    NotAsked,
    Declined,
    Given,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    Ask,
    /// Have the new server remember the lost one, so that it is retired if it returns.
    NoteLost,
    /// Make the copy at this position the new server's journal, above [`fence_of_hosts`].
    Install(usize),
    /// Like `Install`, in a directory that only this command sees.
    Preview(usize),
    /// The journal is in place. An ordinary deploy adopts the nodes that it does not know.
    Deploy,
    /// There is no copy. End the lost journal's hold on the hosts, and deploy with a new one.
    DeployWithoutJournal,
    Refuse(Refusal),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    SavedPlan,
    NotConfirmed,
    NoUsableCopy,
}

pub const fn next_step(observed: Observed) -> Step {
    let Observed { consent, destination, lacks_note, copies, tried } = observed;
    match consent {
        Consent::SavedPlan => Step::Refuse(Refusal::SavedPlan),
        Consent::NotAsked => Step::Ask,
        Consent::Declined => Step::Refuse(Refusal::NotConfirmed),
        // Once the journal is in place, a later command no longer sees a loss.
        Consent::Given if lacks_note => Step::NoteLost,
        Consent::Given | Consent::Preview if destination.is_home() => Step::Deploy,
        Consent::Given if copies == 0 => Step::DeployWithoutJournal,
        // The hosts show their nodes to no other journal before they are freed.
        Consent::Preview if copies == 0 => Step::Refuse(Refusal::NotConfirmed),
        Consent::Given if tried < copies => Step::Install(tried),
        Consent::Preview if tried < copies => Step::Preview(tried),
        Consent::Given | Consent::Preview => Step::Refuse(Refusal::NoUsableCopy),
    }
}

/// The highest fence that the hosts may have seen since a copy with the fence `copied` was made.
pub const fn fence_of_hosts(copied: Fence) -> Fence {
    Fence::new(copied.get().saturating_add(LOST_STARTS_MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_journal_needs_consent_and_never_replaces_damaged_copies() {
        let destination = Directory { has_run: false, is_marked: false, fence: Fence::default() };
        for (consent, copies, expected) in [
            (Consent::Given, 0, Step::DeployWithoutJournal),
            (Consent::Given, 2, Step::Refuse(Refusal::NoUsableCopy)),
            (Consent::NotAsked, 0, Step::Ask),
            (Consent::Preview, 0, Step::Refuse(Refusal::NotConfirmed)),
            (Consent::SavedPlan, 0, Step::Refuse(Refusal::SavedPlan)),
        ] {
            let observed =
                Observed { consent, destination, lacks_note: false, copies, tried: copies };
            assert_eq!(next_step(observed), expected, "{observed:?}");
        }
    }
}
