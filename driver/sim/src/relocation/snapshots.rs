//! Simulates a driver's server that returns with an earlier disk, another address or another clock.
//!
//! The comparison of the journal with a copy is real. The journal, the host with the copy, and the
//! recovery are simulated.

use driver_relocation::steps::{
    recovery::fence_of_hosts,
    reversion::{OwnJournal, Survivor},
};
use executor_plugin::journal_copy::{CopyInfo, EventMark};
use reconciler_core::{
    id::{Fence, Generation, Uuid},
    time::Timestamp,
};

use crate::scenario::{event::Broken, rng::Rng};

const STEPS: u64 = 60;
const NEWEST_KEPT: &str = "return-keeps-the-newest-journal";
const NO_FALSE_ALARM: &str = "only-an-earlier-disk-is-reported";
const NOT_LOCKED_OUT: &str = "returned-driver-is-accepted";

/// A seeded bug in what the driver compares, or in how it recovers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SnapshotDefect {
    /// Only fences and generations are compared.
    EventsIgnored,
    /// A journal that the user has restored counts as an earlier disk.
    RestoreIgnored,
    FenceNotRaised,
}

impl SnapshotDefect {
    pub const ALL: [Self; 3] = [Self::EventsIgnored, Self::RestoreIgnored, Self::FenceNotRaised];

    /// The invariant that it violates.
    pub const fn invariant(self) -> &'static str {
        match self {
            Self::EventsIgnored => NEWEST_KEPT,
            Self::RestoreIgnored => NO_FALSE_ALARM,
            Self::FenceNotRaised => NOT_LOCKED_OUT,
        }
    }
}

#[derive(Clone)]
struct Simulation {
    journal: OwnJournal,
    /// The host's copy, with its content.
    copy: Option<(CopyInfo, OwnJournal)>,
    is_host_reachable: bool,
    snapshot: Option<OwnJournal>,
    /// True from the moment at which the disk lost something that the copy has, until that is noticed.
    is_behind: bool,
    /// True if the user has deployed or restored the journal since then.
    is_overruled: bool,
    now: u64,
    defect: Option<SnapshotDefect>,
}

/// Returns the number of recoveries, or the first violation.
pub fn play_snapshots(seed: u64, defect: Option<SnapshotDefect>) -> Result<u64, Broken> {
    let mut rng = Rng::new(seed, "snapshots");
    let mut sim = Simulation::new(defect);
    let mut recoveries = 0;

    for _ in 0..STEPS {
        sim.now += rng.between(10, 1_000);
        match rng.below(10) {
            0 | 1 => sim.deploy(),
            2 => sim.add_event(),
            3 => sim.restart(),
            4 => sim.is_host_reachable = !sim.is_host_reachable,
            5 if !sim.is_behind => sim.snapshot = Some(sim.journal.clone()),
            6 => sim.rewind(*rng.pick(&[0, 3_600_000])),
            7 => sim.restore_backup(),
            8 if !sim.is_behind && sim.is_host_reachable => sim.change_address(),
            _ => sim.try_earlier_clock(rng.between(1, 500_000))?,
        }
        sim.now += 1;
        recoveries += u64::from(sim.offer_copy()?);
    }
    Ok(recoveries)
}

impl Simulation {
    fn new(defect: Option<SnapshotDefect>) -> Self {
        let now = 1_000_000;
        let journal = OwnJournal {
            server: "deploy@web1".to_owned(),
            fence: Fence::new(1),
            generation: Generation::new(1),
            changed_at: Timestamp::from_millis(now),
            restored_at: None,
            events: vec![EventMark { number: 1, at: Timestamp::from_millis(now) }],
        };
        Self {
            journal,
            copy: None,
            is_host_reachable: true,
            snapshot: None,
            is_behind: false,
            is_overruled: false,
            now,
            defect,
        }
    }

    const fn time(&self) -> Timestamp {
        Timestamp::from_millis(self.now)
    }

    fn add_event(&mut self) {
        let number = self.journal.events.last().map_or(1, |last| last.number + 1);
        self.journal.events.push(EventMark { number, at: self.time() });
    }

    fn deploy(&mut self) {
        self.journal.generation = self.journal.generation.next();
        self.journal.changed_at = self.time();
        self.is_overruled = self.is_behind;
        self.add_event();
    }

    fn restart(&mut self) {
        self.journal.fence = self.journal.fence.next();
        self.add_event();
    }

    fn rewind(&mut self, clock_ahead_by: u64) {
        let Some(snapshot) = self.snapshot.clone().filter(|_| !self.is_behind) else { return };
        self.is_behind = self.copy.as_ref().is_some_and(|(copy, _)| {
            let was_given_up = snapshot.restored_at.is_some_and(|at| at > copy.made_at);
            !was_given_up && copy.last_event.is_some_and(|event| !snapshot.events.contains(&event))
        });
        self.is_overruled = false;
        self.journal = snapshot;
        self.now += clock_ahead_by;
        self.restart();
    }

    /// The user restores the journal of the snapshot on purpose.
    fn restore_backup(&mut self) {
        let Some(backup) = self.snapshot.clone().filter(|_| !self.is_behind) else { return };
        self.journal = OwnJournal {
            fence: self.journal.fence.next(),
            restored_at: Some(self.time()),
            ..backup
        };
        self.restart();
        // A later snapshot of the disk has this decision.
        self.snapshot = None;
    }

    /// `up` gives the server its new address. An earlier snapshot would need that `up` too.
    fn change_address(&mut self) {
        self.journal.server = format!("deploy@{}", self.now);
        if let Some(snapshot) = &mut self.snapshot {
            snapshot.server.clone_from(&self.journal.server);
        }
        self.restart();
    }

    /// A correction of the clock, on a server that is up to date, must look like no snapshot.
    fn try_earlier_clock(&self, step: u64) -> Result<(), Broken> {
        if self.is_behind || !self.is_host_reachable {
            return Ok(());
        }
        let mut corrected = self.clone();
        corrected.now -= step;
        corrected.restart();
        corrected.offer_copy().map(drop)
    }

    /// Returns true if the driver had to recover first.
    fn offer_copy(&mut self) -> Result<bool, Broken> {
        if !self.is_host_reachable {
            return Ok(false);
        }

        let mut has_recovered = false;
        if let Some((copy, content)) = self.copy.take() {
            let survivor = self.compare(&copy);
            let expected = if self.is_overruled { Survivor::OwnJournal } else { Survivor::Copy };
            self.require(NO_FALSE_ALARM, self.is_behind || survivor.is_none())?;
            self.require(NEWEST_KEPT, !self.is_behind || survivor == Some(expected))?;

            if let Some(survivor) = survivor {
                self.recover(survivor, content);
                has_recovered = true;
            }
            self.require(NOT_LOCKED_OUT, self.journal.fence >= copy.fence)?;
        }

        self.now += 1;
        let copy = CopyInfo {
            run: "shop".parse().expect("the name is valid"),
            uuid: Uuid::from_bytes([1; 16]),
            server: Some(self.journal.server.clone()),
            fence: self.journal.fence,
            generation: self.journal.generation,
            made_at: self.time(),
            last_event: self.journal.events.last().copied(),
        };
        self.copy = Some((copy, self.journal.clone()));
        Ok(has_recovered)
    }

    fn compare(&self, copy: &CopyInfo) -> Option<Survivor> {
        let mut journal = self.journal.clone();
        let mut copy = copy.clone();
        match self.defect {
            Some(SnapshotDefect::EventsIgnored) => copy.last_event = None,
            Some(SnapshotDefect::RestoreIgnored) => journal.restored_at = None,
            Some(SnapshotDefect::FenceNotRaised) | None => {}
        }
        journal.compare(&copy).map(|reverted| reverted.continues_with)
    }

    fn recover(&mut self, survivor: Survivor, copy: OwnJournal) {
        let fence = match self.defect {
            Some(SnapshotDefect::FenceNotRaised) => self.journal.fence,
            _ => fence_of_hosts(copy.fence),
        };
        if survivor == Survivor::Copy {
            self.journal = copy;
        }
        self.journal.fence = fence;
        self.journal.restored_at = Some(self.time());
        self.is_behind = false;
        self.restart();
    }

    fn require(&self, law: &'static str, holds: bool) -> Result<(), Broken> {
        if holds {
            return Ok(());
        }
        Err(Broken { law, why: format!("the journal is {:?}", self.journal), at: self.now })
    }
}
