//! Tracks which workloads of a group operators have stopped or asked to restart.
//!
//! This is not part of the spec, so it never replaces a node.

use alloc::{collections::BTreeSet, vec::Vec};

use serde::{Deserialize, Serialize};

use crate::{canonical::Canon, util::tree::CollectTree as _};

/// Which workloads of a group should run, and how many restarts have been requested.
///
/// The restart count is called the *round*. A workload that started in an earlier round is
/// restarted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DesiredRunState {
    /// The whole group is stopped.
    off: bool,
    /// Individually stopped slots.
    off_slots: BTreeSet<u32>,
    /// The round of the whole group.
    round: u32,
    /// `(index, round)` for slots with a higher round than the group's, sorted by index.
    rounds: Vec<(u32, u32)>,
}

impl DesiredRunState {
    /// A state in which the whole group is stopped.
    pub fn switched_off() -> Self {
        Self { off: true, ..Self::default() }
    }

    /// Whether nothing is stopped and no restart was ever requested.
    #[inline]
    pub fn is_plain(&self) -> bool {
        !self.off && self.off_slots.is_empty() && self.round == 0 && self.rounds.is_empty()
    }

    /// Whether the workload of slot `index` should be stopped.
    #[inline]
    pub fn is_off(&self, index: u32) -> bool {
        self.off || (!self.off_slots.is_empty() && self.off_slots.contains(&index))
    }

    /// Whether the whole group should be stopped.
    pub const fn is_all_off(&self) -> bool {
        self.off
    }

    /// The individually stopped slots below `count`. Empty if the whole group is stopped.
    pub fn off_slots(&self, count: u32) -> impl Iterator<Item = u32> {
        self.off_slots.range(..count).copied()
    }

    /// How many of the first `count` slots should be stopped.
    pub fn off_count(&self, count: u32) -> u32 {
        if self.off {
            return count;
        }
        u32::try_from(self.off_slots(count).count()).unwrap_or(u32::MAX)
    }

    /// The desired round of slot `index`.
    pub fn round(&self, index: u32) -> u32 {
        if self.rounds.is_empty() {
            return self.round;
        }
        self.search(index)
            .ok()
            .and_then(|at| self.rounds.get(at))
            .map_or(0, |(_, n)| *n)
            .max(self.round)
    }

    /// The lowest desired round of any slot in the group.
    pub const fn least_round(&self) -> u32 {
        self.round
    }

    /// `(index, round)` for each slot that was restarted individually.
    pub fn slot_rounds(&self) -> impl Iterator<Item = (u32, u32)> {
        self.rounds.iter().copied()
    }

    /// Returns the state with the whole group stopped (`off`) or running.
    #[must_use]
    pub fn switched(&self, off: bool) -> Self {
        Self { off, off_slots: BTreeSet::new(), ..self.clone() }
    }

    /// Returns the state with one of `count` slots stopped (`off`) or running.
    #[must_use]
    pub fn switched_slot(&self, index: u32, off: bool, count: u32) -> Self {
        let mut next = self.clone();
        if self.off && !off {
            next.off = false;
            next.off_slots = (0..count).collect_tree();
        }
        if off && !next.off {
            next.off_slots.insert(index);
        } else {
            next.off_slots.remove(&index);
        }
        next
    }

    /// Returns the state with a restart requested for the whole group.
    #[must_use]
    pub fn restarted(&self) -> Self {
        let most = self.rounds.iter().fold(self.round, |most, (_, round)| most.max(*round));
        Self { round: most.saturating_add(1), rounds: Vec::new(), ..self.clone() }
    }

    /// Returns the state with a restart requested for one slot.
    #[must_use]
    pub fn restarted_slot(&self, index: u32) -> Self {
        let mut next = self.clone();
        let round = (index, self.round(index).saturating_add(1));
        match self.search(index) {
            Ok(at) => next.rounds.iter_mut().skip(at).take(1).for_each(|known| *known = round),
            Err(at) => next.rounds.insert(at, round),
        }
        next
    }

    /// A state in which every workload runs, in `round`.
    #[doc(hidden)]
    #[inline]
    pub fn in_round(round: u32) -> Self {
        Self { round, ..Self::default() }
    }

    fn search(&self, index: u32) -> Result<usize, usize> {
        self.rounds.binary_search_by_key(&index, |(index, _)| *index)
    }

    /// Returns the state with the rounds of `live`, so that applying a config file restarts
    /// nothing.
    #[must_use]
    pub fn with_rounds_of(&self, live: &Self) -> Self {
        Self { round: live.round, rounds: live.rounds.clone(), ..self.clone() }
    }

    /// The state as a canonical value, which enters the plan hash.
    pub fn canon(&self) -> Canon {
        let rounds = self.rounds.iter().map(|(index, round)| {
            Canon::list([Canon::num((*index).into()), Canon::num((*round).into())])
        });
        Canon::object([
            ("off", Canon::Bool(self.off)),
            ("off-slots", Canon::list(self.off_slots.iter().map(|i| Canon::num((*i).into())))),
            ("round", Canon::num(self.round.into())),
            ("rounds", Canon::list(rounds)),
        ])
    }
}
