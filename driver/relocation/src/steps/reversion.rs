//! Decides whether a server has returned with an earlier disk, from a copy of its journal on a host.
//!
//! A copy is made from the journal, so the journal normally has all that the copy has. After the
//! server was restored from its provider's snapshot, it has less.

use executor_plugin::journal_copy::{CopyInfo, EventMark};
use reconciler_core::{
    id::{Fence, Generation},
    time::Timestamp,
};

/// The journal on the driver's server.
#[derive(Clone, Debug)]
pub struct OwnJournal {
    /// The address of that server.
    pub server: String,
    pub fence: Fence,
    pub generation: Generation,
    /// When that generation was written.
    pub changed_at: Timestamp,
    /// When it was last replaced by a backup, if `events` go back that far.
    pub restored_at: Option<Timestamp>,
    /// The latest events, oldest first.
    pub events: Vec<EventMark>,
}

/// The journal's disk has gone back to the time `to`, or somewhat later.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reverted {
    pub to: Timestamp,
    pub continues_with: Survivor,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Survivor {
    Copy,
    /// The user has changed the run since the return, while no host with a copy could be reached.
    OwnJournal,
}

impl OwnJournal {
    /// Returns `None` if the driver may replace `copy`, or if that is the copy of a successor.
    pub fn compare(&self, copy: &CopyInfo) -> Option<Reverted> {
        if copy.server.as_ref() != Some(&self.server) {
            return None;
        }

        // A user who restores a backup means to go back. Only the hosts' fence must not stay ahead.
        let is_restored = self.restored_at.is_some_and(|at| at > copy.made_at);
        let is_ahead = copy.generation > self.generation
            || copy.last_event.is_some_and(|event| self.lacks(event));
        if copy.fence <= self.fence && (is_restored || !is_ahead) {
            return None;
        }

        // Without an earlier event, the copy is older than all that the journal remembers.
        let to = match self.events.iter().rfind(|event| event.at < copy.made_at) {
            Some(event) => event.at,
            None if copy.fence > self.fence => self.changed_at,
            None => return None,
        };
        let is_overruled = is_restored || self.changed_at > copy.made_at;
        let continues_with = if is_overruled { Survivor::OwnJournal } else { Survivor::Copy };
        Some(Reverted { to, continues_with })
    }

    /// An event that is merely absent may have been pruned.
    fn lacks(&self, event: EventMark) -> bool {
        match self.events.iter().find(|own| own.number == event.number) {
            Some(own) => own.at != event.at,
            None => self.events.last().is_some_and(|last| last.number < event.number),
        }
    }
}

/// True if a host that has acknowledged the copy `stored` now has the earlier one `found`.
pub fn has_host_reverted(stored: &CopyInfo, found: &CopyInfo) -> bool {
    let position = |copy: &CopyInfo| (copy.fence, copy.last_event.map(|event| event.number));
    position(found) < position(stored)
}

#[cfg(test)]
mod tests {
    use reconciler_core::id::Uuid;

    use super::*;

    fn event(number: u64, at: u64) -> EventMark {
        EventMark { number, at: Timestamp::from_millis(at) }
    }

    /// It has returned at 900 from a snapshot of 200, and has written an event since.
    fn journal() -> OwnJournal {
        OwnJournal {
            server: "deploy@web1".to_owned(),
            fence: Fence::new(4),
            generation: Generation::new(2),
            changed_at: Timestamp::from_millis(100),
            restored_at: None,
            events: vec![event(7, 100), event(8, 200), event(9, 900)],
        }
    }

    fn copy(fence: u64, generation: u64, last_event: EventMark) -> CopyInfo {
        CopyInfo {
            run: "shop".parse().unwrap(),
            uuid: Uuid::from_bytes([1; 16]),
            server: Some("deploy@web1".to_owned()),
            fence: Fence::new(fence),
            generation: Generation::new(generation),
            made_at: Timestamp::from_millis(last_event.at.as_millis() + 1),
            last_event: Some(last_event),
        }
    }

    fn survivor(journal: &OwnJournal, copy: &CopyInfo) -> Option<Survivor> {
        journal.compare(copy).map(|reverted| reverted.continues_with)
    }

    #[test]
    fn any_copy_with_more_than_the_journal_is_recovered() {
        let of_old_release = CopyInfo { last_event: None, ..copy(3, 3, event(0, 500)) };
        for newer in [
            copy(3, 2, event(9, 500)),
            copy(3, 2, event(30, 500)),
            copy(4, 2, event(9, 500)),
            copy(9, 2, event(30, 500)),
            of_old_release,
        ] {
            let expected =
                Reverted { to: Timestamp::from_millis(200), continues_with: Survivor::Copy };
            assert_eq!(journal().compare(&newer), Some(expected), "{newer:?}");
        }
    }

    #[test]
    fn copies_of_the_journal_and_of_a_successor_are_no_reversion() {
        let of_successor =
            CopyInfo { server: Some("deploy@web2".to_owned()), ..copy(9, 5, event(30, 500)) };
        for other in [
            copy(3, 2, event(8, 200)),
            copy(4, 2, event(9, 900)),
            copy(1, 1, event(2, 10)),
            of_successor,
        ] {
            assert_eq!(journal().compare(&other), None, "{other:?}");
        }
    }

    #[test]
    fn the_users_later_word_is_not_undone() {
        let later = Timestamp::from_millis(950);
        let restored = OwnJournal { restored_at: Some(later), ..journal() };
        let deployed = OwnJournal { changed_at: later, ..journal() };
        let [same_fence, higher_fence] = [3, 9].map(|fence| copy(fence, 5, event(30, 500)));

        assert_eq!(survivor(&restored, &same_fence), None);
        assert_eq!(survivor(&restored, &higher_fence), Some(Survivor::OwnJournal));
        assert_eq!(survivor(&deployed, &same_fence), Some(Survivor::OwnJournal));
    }

    #[test]
    fn a_host_has_reverted_only_if_it_lost_an_acknowledged_copy() {
        let stored = copy(4, 2, event(9, 900));
        assert!(has_host_reverted(&stored, &copy(4, 2, event(8, 200))));
        assert!(!has_host_reverted(&stored, &copy(4, 2, event(10, 50))));
    }
}
