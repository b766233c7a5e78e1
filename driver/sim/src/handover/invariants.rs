//! The invariants of handovers. They read the real faults, and keep their own count of handovers.

use super::{
    checker::{CHECK_MAX, PERIOD},
    faults::Fault,
};
use crate::scenario::event::Broken;

pub(super) const NO_FLAPPING: &str = "lead-does-not-flap";
pub(super) const ABLE_DRIVER_LEADS: &str = "able-driver-leads";

/// The documented longest wait before a handover, in seconds.
const WAIT_MAX: u64 = 600;
/// The documented length of a term that ends a row of handovers, in seconds.
const CALM: u64 = 3_600;
/// The time after which every driver has seen a change, in seconds.
const NOTICED: u64 = PERIOD + 2 * CHECK_MAX;
/// The time within which a leader must have handed over, in seconds. A check of the standbys comes before
/// the wait, and one of the leader after it.
pub(super) const REPLACED_WITHIN: u64 = NOTICED + WAIT_MAX + 4 * CHECK_MAX;

/// The history of the lead. All times are in seconds.
#[derive(Default)]
pub(super) struct History {
    term_began: u64,
    /// True if the leader's disk has failed during this term.
    lost_disk: bool,
    /// The number of handovers in a row that led to this term.
    in_a_row: u32,
    changed_at: u64,
}

fn broken(law: &'static str, why: String, now: u64) -> Result<(), Broken> {
    Err(Broken { law, why, at: now * 1_000 })
}

impl History {
    /// Once the faults stop changing, no standby stays more able than the leader for long.
    pub(super) fn stepped(
        &mut self,
        (faults, has_changed): (&[Fault], bool),
        leader: usize,
        now: u64,
    ) -> Result<(), Broken> {
        self.lost_disk |= faults[leader] == Fault::DISK;
        if has_changed {
            self.changed_at = now;
        }
        let waited = now - self.changed_at.max(self.term_began);
        match faults.iter().position(|fault| fault.is_less_than(faults[leader])) {
            Some(able) if waited > REPLACED_WITHIN => {
                let why = format!("driver {able} has been more able than {leader} for {waited} s");
                broken(ABLE_DRIVER_LEADS, why, now)
            }
            Some(_) | None => Ok(()),
        }
    }

    /// Each term in a row lasts four times as long as the one before had to, unless the leader's disk
    /// fails. Once the faults stop changing, the lead moves only to a driver that can do more.
    pub(super) fn handed_over(
        &mut self,
        [from, to]: [Fault; 2],
        lease: u64,
        now: u64,
    ) -> Result<(), Broken> {
        let term = now - self.term_began;
        let before = if term < CALM { self.in_a_row } else { 0 };
        let backoff = (0..before).fold(lease, |wait, _| WAIT_MAX.min(wait * 4));
        let shortest = if self.lost_disk { lease } else { backoff };
        if term < shortest {
            let why = format!("the term after {before} handovers lasted {term} s of {shortest} s");
            return broken(NO_FLAPPING, why, now);
        }
        if now - self.changed_at > NOTICED && !to.is_less_than(from) {
            return broken(NO_FLAPPING, "the successor can do no more than the leader".into(), now);
        }
        (self.term_began, self.lost_disk, self.in_a_row) = (now, false, before + 1);
        Ok(())
    }

    pub(super) const fn in_a_row(&self) -> u32 {
        self.in_a_row
    }
}
