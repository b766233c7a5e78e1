//! Minimizes a failing scenario by removing parts while it still violates the same invariant.

use super::{model::Scenario, script::Script};
use crate::run::play;

/// The maximum number of simulations. A few hundred are enough for any generated scenario.
const RUNS_MAX: usize = 400;

/// Returns the smallest scenario found that violates the same invariant, or a copy of `scenario` if
/// it violates none.
pub fn shrink(scenario: &Scenario) -> Scenario {
    Script::from(scenario.clone()).shrunk().scenario
}

impl Script {
    /// Like [`shrink`], for a script.
    #[must_use]
    pub fn shrunk(self) -> Self {
        let Some(law) = play(&self).broken.map(|broken| broken.law) else { return self };
        let mut shrinker = Shrinker { law, best: self, left: RUNS_MAX };
        shrinker.inputs();
        shrinker.groups();
        shrinker.counts();
        shrinker.inputs();
        shrinker.best
    }
}

struct Shrinker {
    law: &'static str,
    best: Script,
    left: usize,
}

impl Shrinker {
    /// Keeps `smaller` if it violates the same invariant.
    fn offer(&mut self, smaller: Script) -> bool {
        if self.left == 0 {
            return false;
        }
        self.left -= 1;
        let breaks = play(&smaller).broken.is_some_and(|broken| broken.law == self.law);
        if breaks {
            self.best = smaller;
        }
        breaks
    }

    fn inputs(&mut self) {
        self.ranges(|script| &mut script.scenario.inputs);
        self.ranges(|script| &mut script.actions);
    }

    /// Removes ranges of a list, longest first.
    fn ranges<T>(&mut self, list: fn(&mut Script) -> &mut Vec<T>) {
        let mut width = list(&mut self.best).len().div_ceil(2);
        while width > 0 {
            let mut at = 0;
            while at < list(&mut self.best).len() {
                let mut smaller = self.best.clone();
                let end = (at + width).min(list(&mut smaller).len());
                list(&mut smaller).drain(at..end);
                if !self.offer(smaller) {
                    at += width;
                }
            }
            width /= 2;
        }
    }

    fn groups(&mut self) {
        let mut at = 0;
        while at < self.best.scenario.groups.len() {
            let mut smaller = self.best.clone();
            let gone = smaller.scenario.groups.remove(at);
            for group in &mut smaller.scenario.groups {
                group.after = group.after.take().filter(|(on, _)| *on != gone.name);
            }
            if !self.offer(smaller) {
                at += 1;
            }
        }
    }

    fn counts(&mut self) {
        for at in 0..self.best.scenario.groups.len() {
            while self.best.scenario.groups[at].count > 1 {
                let mut smaller = self.best.clone();
                smaller.scenario.groups[at].count -= 1;
                if !self.offer(smaller) {
                    break;
                }
            }
        }
    }
}
