//! Minimizes a failing scenario by removing parts while it still violates the same invariant.

use super::model::Scenario;
use crate::run::run;

/// The maximum number of simulations. A few hundred are enough for any generated scenario.
const RUNS_MAX: usize = 400;

/// Returns the smallest scenario found that violates the same invariant, or a copy of `scenario` if
/// it violates none.
pub fn shrink(scenario: &Scenario) -> Scenario {
    let Some(law) = run(scenario).broken.map(|broken| broken.law) else { return scenario.clone() };
    let mut shrinker = Shrinker { law, best: scenario.clone(), left: RUNS_MAX };
    shrinker.inputs();
    shrinker.groups();
    shrinker.counts();
    shrinker.inputs();
    shrinker.best
}

struct Shrinker {
    law: &'static str,
    best: Scenario,
    left: usize,
}

impl Shrinker {
    /// Keeps `smaller` if it violates the same invariant.
    fn offer(&mut self, smaller: Scenario) -> bool {
        if self.left == 0 {
            return false;
        }
        self.left -= 1;
        let breaks = run(&smaller).broken.is_some_and(|broken| broken.law == self.law);
        if breaks {
            self.best = smaller;
        }
        breaks
    }

    /// Removes ranges of inputs, longest first.
    fn inputs(&mut self) {
        let mut width = self.best.inputs.len().div_ceil(2);
        while width > 0 {
            let mut at = 0;
            while at < self.best.inputs.len() {
                let mut smaller = self.best.clone();
                let end = (at + width).min(smaller.inputs.len());
                smaller.inputs.drain(at..end);
                if !self.offer(smaller) {
                    at += width;
                }
            }
            width /= 2;
        }
    }

    fn groups(&mut self) {
        let mut at = 0;
        while at < self.best.groups.len() {
            let mut smaller = self.best.clone();
            let gone = smaller.groups.remove(at);
            for group in &mut smaller.groups {
                group.after = group.after.take().filter(|(on, _)| *on != gone.name);
            }
            if !self.offer(smaller) {
                at += 1;
            }
        }
    }

    fn counts(&mut self) {
        for at in 0..self.best.groups.len() {
            while self.best.groups[at].count > 1 {
                let mut smaller = self.best.clone();
                smaller.groups[at].count -= 1;
                if !self.offer(smaller) {
                    break;
                }
            }
        }
    }
}
