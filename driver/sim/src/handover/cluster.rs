//! The drivers of one run, of which the leader asks the real rule once a second.

use reconciler_core::{
    leadership::{Obstacles, Standby, Tenure, Verdict},
    time::{Millis, Timestamp},
};

use super::{
    checker::{CHECK_MAX, Checker},
    faults::{Fault, Faults},
    invariants::{ABLE_DRIVER_LEADS, History, NO_FLAPPING, REPLACED_WITHIN},
};
use crate::scenario::{event::Broken, rng::Rng};

/// A seeded bug in the way that a driver uses the handover rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HandoverDefect {
    /// A successor is not told how many handovers came before it.
    StreakForgotten,
    /// A leader forgets between two decisions since when a standby has been better.
    WaitForgotten,
}

impl HandoverDefect {
    /// The invariant that it violates.
    pub const fn invariant(self) -> &'static str {
        match self {
            Self::StreakForgotten => NO_FLAPPING,
            Self::WaitForgotten => ABLE_DRIVER_LEADS,
        }
    }
}

/// Simulates two to four drivers whose faults change for a while. Returns the most handovers in a
/// row, or the first violation.
pub fn play_handovers(seed: u64, defect: Option<HandoverDefect>) -> Result<u32, Broken> {
    let (mut faults, mut history) = (Faults::new(seed), History::default());
    let mut cluster = Cluster::new(seed, faults.of.len(), defect);
    let (mut most, mut now, mut quiet_since) = (0, 0, faults.last_change_by);
    while now <= quiet_since + REPLACED_WITHIN + 1 {
        let leader = cluster.leader;
        let has_changed = faults.step(leader, now);
        history.stepped((&faults.of, has_changed), leader, now)?;
        cluster.step(&faults.of, now);
        if cluster.leader != leader {
            history.handed_over(
                [leader, cluster.leader].map(|it| faults.of[it]),
                cluster.lease,
                now,
            )?;
            (most, quiet_since) = (most.max(history.in_a_row()), quiet_since.max(now));
        }
        now += 1;
    }
    Ok(most)
}

const fn time(seconds: u64) -> Timestamp {
    Timestamp::from_millis(seconds * 1_000)
}

struct Cluster {
    defect: Option<HandoverDefect>,
    /// In seconds.
    lease: u64,
    checkers: Vec<Checker>,
    leader: usize,
    tenure: Tenure,
    /// The obstacles that the leader has reported.
    reported: Obstacles,
    /// The leader needs a check that began after this time.
    recheck_after: Option<u64>,
}

impl Cluster {
    fn new(seed: u64, drivers: usize, defect: Option<HandoverDefect>) -> Self {
        let mut rng = Rng::new(seed, "drivers");
        let checkers = (0..drivers).map(|_| Checker::new(rng.between(1, CHECK_MAX))).collect();
        let lease = *rng.pick(&[2, 10, 30]);
        let (tenure, reported) =
            (Tenure::new(Millis::from_secs(lease), 0, time(0)), Obstacles::new());
        Self { defect, lease, checkers, leader: 0, tenure, reported, recheck_after: None }
    }

    fn step(&mut self, faults: &[Fault], now: u64) {
        for (index, (checker, fault)) in self.checkers.iter_mut().zip(faults).enumerate() {
            let seen = (*fault, &self.reported);
            if index == self.leader {
                // A leader meets a new fault in its work, but only a check shows that one is over.
                let is_asked = |began| self.recheck_after.is_some_and(|after| began <= after);
                checker.step(seen, |it| !it.fault.includes(*fault) || is_asked(it.began), now);
            } else {
                checker.step(seen, |it| it.occasion != self.reported, now);
            }
        }
        self.decide(now);
    }

    fn decide(&mut self, now: u64) {
        let Some(own) = &self.checkers[self.leader].latest else { return };
        if self.reported != own.obstacles {
            self.reported.clone_from(&own.obstacles);
        }
        let others = self.checkers.iter().enumerate().filter(|(index, _)| *index != self.leader);
        let (indices, standbys): (Vec<_>, Vec<_>) = others
            .filter_map(|(index, checker)| Some((index, checker.latest.as_ref()?)))
            .map(|(index, it)| {
                (index, Standby { obstacles: &it.obstacles, compared_with: &it.occasion })
            })
            .unzip();
        let (tenure, verdict) =
            self.tenure.decide((&own.obstacles, time(own.began)), &standbys, time(now));
        if self.defect != Some(HandoverDefect::WaitForgotten) {
            self.tenure = tenure;
        }
        match verdict {
            Verdict::Stay => {}
            Verdict::CheckAgain => self.recheck_after = Some(own.began),
            Verdict::HandOver { to, streak } => self.hand_over(indices[to], streak, now),
        }
    }

    fn hand_over(&mut self, successor: usize, streak: u32, now: u64) {
        let streak = if self.defect == Some(HandoverDefect::StreakForgotten) { 0 } else { streak };
        self.checkers[self.leader].reset();
        self.checkers[successor].reset();
        self.tenure = Tenure::new(Millis::from_secs(self.lease), streak, time(now));
        (self.leader, self.reported, self.recheck_after) = (successor, Obstacles::new(), None);
    }
}
