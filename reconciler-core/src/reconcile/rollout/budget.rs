//! The budget of an update: which nodes of a group may give way now, and which wait (D10, C10).
//!
//! Computed once per group and pass from counts that the folds keep. The slots are walked only while something
//! may give way, so an update costs one walk per node that is replaced. A node that does not serve costs no
//! availability: it gives way at once and is never waited for.

use alloc::vec::Vec;

use crate::{
    desired::{RunNodeGroupSpec, UpdateMode},
    hold::forbids_everything,
    observed::{Freeze, GroupState, NodeRecord},
    reconcile::{dependencies::Passage, explain::reason::Rule},
    time::Timestamp,
};

/// What one group may do for its update in this pass.
#[derive(Clone, Debug, Default)]
pub(crate) struct Budget {
    /// Indices whose node may go now, though it serves; sorted.
    replace: Vec<u32>,
    /// Indices that may get a candidate beside their node; sorted.
    beside: Vec<u32>,
    mode: UpdateMode,
    /// Nodes of another revision that are not gone yet.
    left: u32,
    unavailable: u32,
    unavailable_max: u32,
    surge: u32,
    surge_max: u32,
    freeze: Option<Freeze>,
    /// True if every node stays at its revision, also one that is lost.
    keeps: bool,
    /// True if who goes now would not be followed.
    unfollowed: bool,
    /// Indices whose name something has that no record accounts for, so that they alone would not be; sorted.
    occupied: Vec<u32>,
}

/// How a node of another revision gives way.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Turn {
    /// It goes, and its successor follows.
    Goes,
    /// Its successor comes up beside it first.
    Beside,
    /// Others come first.
    Waits,
}

impl Budget {
    /// The budget of a group of which nodes are of another revision.
    pub(crate) fn of(
        state: &GroupState,
        wanted: &RunNodeGroupSpec,
        freeze: Option<Freeze>,
        passage: Passage,
        unfollowed: bool,
        now: Timestamp,
    ) -> Self {
        let (_, left) = state.outdated(wanted.revision);
        let (count, update) = (wanted.count, &wanted.policy.update);
        // What is declared off is missed by nobody.
        let to_serve = count.saturating_sub(wanted.power.off_count(count));
        let mut budget = Self {
            mode: update.mode,
            left,
            unavailable: to_serve.saturating_sub(state.ready_within(count)),
            unavailable_max: update.unavailable(count),
            surge: state.seconds(),
            surge_max: update.surge(count),
            freeze,
            keeps: freeze.is_some() || passage.keeps_old(wanted),
            unfollowed,
            occupied: state.squatted().collect(),
            ..Self::default()
        };
        if freeze.is_none() && state.hold().is_none() {
            match update.mode {
                UpdateMode::Rolling if !passage.is_behind() => budget.grant(state, wanted, now),
                UpdateMode::Recreate if left == 0 => budget.begin_anew(state, wanted),
                UpdateMode::Rolling | UpdateMode::Recreate => {}
            }
        }
        budget
    }

    /// Picks the next nodes, the lowest indices first.
    fn grant(&mut self, state: &GroupState, wanted: &RunNodeGroupSpec, now: Timestamp) {
        let mut may_add = self.surge_max.saturating_sub(self.surge);
        let mut may_take = self.unavailable_max.saturating_sub(self.unavailable);
        if may_add == 0 && may_take == 0 {
            return;
        }
        may_take = may_take.saturating_sub(young(state, wanted, now));
        if self.unfollowed {
            may_take = 0;
        }
        let records = state.others(wanted.revision);
        for record in records.take_while(|record| record.slot.index < wanted.count) {
            if may_add == 0 && may_take == 0 {
                return;
            }
            let occupied = self.occupied.binary_search(&record.slot.index).is_ok();
            if occupied || !gives_way(record) {
                continue;
            }
            if let Some(left) = may_add.checked_sub(1) {
                may_add = left;
                self.beside.push(record.slot.index);
            } else if let Some(left) = may_take.checked_sub(1) {
                may_take = left;
                self.replace.push(record.slot.index);
            }
        }
    }

    /// Every old node is gone: all successors begin together.
    fn begin_anew(&mut self, state: &GroupState, wanted: &RunNodeGroupSpec) {
        let records = state.records().take_while(|record| record.slot.index < wanted.count);
        let outdated = records.filter(|record| record.revision != wanted.revision);
        self.replace = outdated.map(|record| record.slot.index).collect();
    }

    /// True if a node that serves gives way in this pass.
    pub(crate) fn moves(&self) -> bool {
        self.mode == UpdateMode::Rolling && self.turns().next().is_some()
    }

    /// The indices that have a turn now.
    pub(crate) fn turns(&self) -> impl Iterator<Item = u32> {
        self.replace.iter().chain(&self.beside).copied()
    }

    /// How a node of another revision gives way; in a slot that is `off` nothing is started, so nothing has to follow.
    pub(crate) fn turn(&self, record: &NodeRecord, off: bool) -> Turn {
        let index = record.slot.index;
        if self.keeps {
            return Turn::Waits;
        }
        let beside = self.beside.binary_search(&index).is_ok();
        let stays = self.unfollowed || self.occupied.binary_search(&index).is_ok();
        let missed = if off { record.may_run() } else { record.may_own() };
        if stays && missed && !beside {
            return Turn::Waits;
        }
        if self.mode == UpdateMode::Recreate {
            return Turn::Goes;
        }
        if beside {
            return if off { Turn::Goes } else { Turn::Beside };
        }
        let serves = record.is_ready() || record.second.is_some();
        if !serves || self.replace.binary_search(&index).is_ok() { Turn::Goes } else { Turn::Waits }
    }

    /// Why a successor waits although nothing is left of its predecessor.
    pub(crate) fn awaits_others(&self) -> Option<Rule> {
        let waits = !self.keeps && self.mode == UpdateMode::Recreate && self.left > 0;
        waits.then_some(Rule::AwaitOthersGone { left: self.left })
    }

    /// Why a node of another revision still serves.
    pub(crate) const fn waits(&self) -> Rule {
        if let Some(freeze) = self.freeze {
            return Rule::of_freeze(freeze);
        }
        Rule::AwaitTurn {
            unavailable: self.unavailable,
            unavailable_max: self.unavailable_max,
            surge: self.surge,
            surge_max: self.surge_max,
        }
    }
}

/// True for a node that serves and stands alone in its slot.
fn gives_way(record: &NodeRecord) -> bool {
    record.is_ready()
        && record.second.is_none()
        && record.hold.as_ref().is_none_or(|hold| !forbids_everything(hold.code))
}

/// How many ready nodes of the wanted revision have not proved themselves yet; they count as missing.
pub(crate) fn young(state: &GroupState, wanted: &RunNodeGroupSpec, now: Timestamp) -> u32 {
    let observation = wanted.policy.update.observation;
    let on_trial = state.on_trial_at(wanted.revision);
    if observation.get() == 0 {
        return on_trial;
    }
    let new = state.newly_ready(observation, now).take_while(|it| it.slot.index < wanted.count);
    let observed = new.filter(|it| it.revision == wanted.revision && !it.is_on_trial()).count();
    on_trial.saturating_add(u32::try_from(observed).unwrap_or(u32::MAX))
}
