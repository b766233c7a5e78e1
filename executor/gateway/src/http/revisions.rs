//! Follows the revisions of a service's nodes, and counts their answers for the driver to judge.
//!
//! The last node of a revision stays for a few seconds after its last answer, for the assets of that page.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, LazyLock, Mutex},
    time::Duration,
};

use executor_proxy::parts::{Hold, Node, Pool, Table};
use executor_util::mutex::locked;
use reconciler_model::{
    id::{GroupId, RevisionDigest, Uuid},
    observed::{
        answers::Answers,
        pages::{Figures, Outcome, PageVisit, Pages},
    },
    time::Timestamp,
};
use tokio::time::Instant;

use crate::protocol::{FrontRequest, Lineup};

/// How long the last node of a revision stays after that revision's last answer.
const STAY: Duration = Duration::from_secs(5);
/// The same if its successor cannot start before it has stopped, since visitors wait meanwhile.
const STAY_ALONE: Duration = Duration::from_secs(1);

/// The time since the first call.
fn timestamp(now: Instant) -> Timestamp {
    static START: LazyLock<Instant> = LazyLock::new(Instant::now);
    Timestamp::from_millis(now.duration_since(*START).as_millis().try_into().unwrap_or_default())
}

#[derive(Default)]
pub(crate) struct Revisions(Mutex<State>);

#[derive(Default)]
struct State {
    lineup: Lineup,
    /// The revisions in the table.
    serving: Vec<RevisionDigest>,
    /// The nodes that have left the table and still run.
    leaving: Vec<Arc<Node>>,
    answered_at: BTreeMap<RevisionDigest, Instant>,
    answers: Answers,
    pages: Pages,
    backend_pages: BTreeMap<GroupId, Pages>,
    /// Numbers the rounds of checks of the front page.
    round: u64,
}

impl State {
    fn revision_of(&self, node: &Node) -> Option<RevisionDigest> {
        self.lineup.revisions.get(&node.route.attempt).copied()
    }

    fn target(&self) -> Option<RevisionDigest> {
        self.lineup
            .update
            .or(self.lineup.judging.map(|judging| judging.update))
            .map(|update| update.target)
    }

    fn follow_backends(&mut self, lineup: &Lineup) {
        self.backend_pages.retain(|group, _| lineup.backends.contains_key(group));
        for (group, backend) in &lineup.backends {
            if self.lineup.backends.get(group) != Some(backend) {
                let pages = self.backend_pages.entry(group.clone()).or_default();
                pages.follow(
                    backend.judging,
                    backend.revision.as_slice(),
                    timestamp(Instant::now()),
                );
            }
        }
    }

    fn withheld(&self) -> Vec<Uuid> {
        if let Some(kept) = self.lineup.only_with_assets {
            let others = self.lineup.revisions.iter().filter(|(_, revision)| **revision != kept);
            return others.map(|(attempt, _)| *attempt).collect();
        }
        let awaits_front = self.lineup.front_page.is_some() && self.pages.front().is_awaited();
        if !self.lineup.awaits_assets && !awaits_front {
            return Vec::new();
        }
        let new =
            self.lineup.revisions.iter().filter(|(_, revision)| Some(**revision) == self.target());
        new.map(|(attempt, _)| *attempt).collect()
    }
}

impl Revisions {
    /// Call it before `pool` gets `table`. Returns a round of checks of the front page, if one is due.
    pub(crate) fn follow(&self, lineup: Lineup, pool: &Pool, table: &Table) -> Option<u64> {
        pool.set_random(lineup.update.is_some());
        let before = pool.nodes();
        let state = &mut *locked(&self.0);
        let is_listed =
            |node: &Node| table.nodes.iter().any(|new| new.attempt == node.route.attempt);
        let has_same_nodes =
            before.len() == table.nodes.len() && before.iter().all(|node| is_listed(node));
        let revisions = table.nodes.iter().filter_map(|route| lineup.revisions.get(&route.attempt));
        state.serving = revisions.copied().collect();
        if !has_same_nodes || lineup.update != state.lineup.update {
            state.answers.begin_period(lineup.update, &state.serving);
        }
        let has_other_front = lineup.front_page != state.lineup.front_page;
        let has_changed = !has_same_nodes || lineup.judging != state.lineup.judging;
        if has_changed {
            state.pages.follow(lineup.judging, &state.serving, timestamp(Instant::now()));
        }
        if has_other_front {
            state.pages.forget_front();
        }
        state.leaving.extend(before);
        state
            .leaving
            .retain(|node| lineup.stopping.contains(&node.route.attempt) && !is_listed(node));
        state.answered_at.retain(|known, _| lineup.revisions.values().any(|new| new == known));
        state.follow_backends(&lineup);
        state.lineup = lineup;
        pool.withhold(state.withheld());
        if !has_changed && !has_other_front {
            return None;
        }
        state.round += 1;
        Some(state.round)
    }

    pub(super) fn revision_of(&self, node: &Node) -> Option<RevisionDigest> {
        locked(&self.0).revision_of(node)
    }

    /// Returns true if the visitor gave up on an answer that was overdue.
    pub(super) fn count(&self, node: &Node, visit: &PageVisit<'_>) -> bool {
        let now = Instant::now();
        let state = &mut *locked(&self.0);
        let Some(revision) = state.revision_of(node) else { return false };
        let was_overdue = matches!(visit.outcome, Outcome::Abandoned(waited)
            if state.pages.was_too_slow(revision, visit, waited));
        state.pages.count(revision, visit, timestamp(now));
        for (group, pages) in &mut state.backend_pages {
            if let Some(revision) =
                state.lineup.backends.get(group).and_then(|backend| backend.revision)
            {
                pages.count(revision, visit, timestamp(now));
            }
        }
        if !matches!(visit.outcome, Outcome::Abandoned(_)) {
            let failed_path = (visit.outcome == Outcome::Failed).then(|| visit.shown_path());
            state.answers.count(revision, failed_path.as_deref());
            state.answered_at.insert(revision, now);
        }
        was_overdue
    }

    pub(crate) fn figures(&self) -> Option<Figures> {
        locked(&self.0).pages.figures()
    }

    pub(crate) fn backend_figures(&self) -> Vec<(GroupId, Figures)> {
        let state = locked(&self.0);
        state
            .backend_pages
            .iter()
            .filter_map(|(group, pages)| Some((group.clone(), pages.figures()?)))
            .collect()
    }

    /// The counts for a driver that asks for no figures.
    pub(crate) fn answers(&self) -> Option<Answers> {
        let state = locked(&self.0);
        (state.lineup.update.is_some() && state.lineup.judging.is_none())
            .then(|| state.answers.clone())
    }

    /// The request for the front page and the nodes that get it, old ones first. `None` if `round` is over.
    pub(super) fn front_checks(
        &self,
        pool: &Pool,
        round: u64,
    ) -> Option<(FrontRequest, Vec<Hold>)> {
        let mut nodes = self.stand_ins(pool, None);
        let state = locked(&self.0);
        if state.round != round || state.pages.front().has_passed() {
            return None;
        }
        nodes.sort_by_key(|hold| state.revision_of(&hold.node) == state.target());
        Some((state.lineup.front_page.clone()?, nodes))
    }

    pub(super) fn note_front(&self, pool: &Pool, node: &Node, status: u16) {
        let mut state = locked(&self.0);
        let Some(revision) = state.revision_of(node) else { return };
        state.pages.note_front(revision, status, timestamp(Instant::now()));
        pool.withhold(state.withheld());
    }

    pub(super) fn awaits_front(&self) -> bool {
        let state = locked(&self.0);
        state.pages.front().is_awaited()
            && state.target().is_some_and(|new| state.serving.contains(&new))
    }

    pub(super) fn is_updating(&self) -> bool {
        locked(&self.0).lineup.update.is_some()
    }

    /// When a node that an update replaces last answered.
    pub(crate) fn last_old_answer(&self) -> Option<Instant> {
        let state = locked(&self.0);
        let target = state.lineup.only_with_assets.or(state.target())?;
        state
            .answered_at
            .iter()
            .filter(|(revision, _)| **revision != target)
            .map(|(_, at)| *at)
            .max()
    }

    pub(crate) fn stream_drain(&self) -> Option<Duration> {
        locked(&self.0).lineup.stream_drain_ms.map(Duration::from_millis)
    }

    /// The time until which visitors may need `attempt` for the assets of their pages. Another service may
    /// have served the `last_page`.
    pub(crate) fn needed_until(
        &self,
        attempt: Uuid,
        last_page: Option<Instant>,
    ) -> Option<Instant> {
        let state = locked(&self.0);
        let node = state.leaving.iter().find(|node| node.route.attempt == attempt)?;
        let revision = state.revision_of(node).filter(|own| !state.serving.contains(own))?;
        let answered_at = state.answered_at.get(&revision).copied().max(last_page)?;
        if !state.serving.is_empty() {
            return Some(answered_at + STAY);
        }
        state.lineup.update.map(|_| answered_at + STAY_ALONE)
    }

    /// One node of each revision other than that of `tried`.
    pub(super) fn stand_ins(&self, pool: &Pool, tried: Option<&Node>) -> Vec<Hold> {
        let mut nodes = pool.nodes();
        let state = locked(&self.0);
        nodes.extend(state.leaving.iter().cloned());
        let mut seen = BTreeSet::from_iter(tried.and_then(|node| state.revision_of(node)));
        nodes.retain(|node| {
            !node.is_cut_off() && state.revision_of(node).is_some_and(|own| seen.insert(own))
        });
        nodes.into_iter().map(Hold::of).collect()
    }

    /// True while an update has taken the last node out of the table, and that still runs.
    pub(super) fn is_between_nodes(&self) -> bool {
        let state = locked(&self.0);
        state.serving.is_empty() && !state.leaving.is_empty() && state.lineup.update.is_some()
    }
}
