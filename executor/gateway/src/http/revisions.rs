//! Follows the revisions of a service's nodes, and counts their answers for the driver to judge.
//!
//! The last node of a revision stays for a few seconds after its last answer, for the assets of that page.

use std::{
    collections::{BTreeMap, BTreeSet},
    hash::{BuildHasher as _, RandomState},
    sync::{Arc, Mutex, Weak},
    time::Duration,
};

use executor_proxy::parts::{Hold, Node, Pool, Table};
use executor_util::mutex::locked;
use reconciler_model::{
    id::{GroupId, RevisionDigest, Uuid},
    observed::{
        answers::{Draws, Outcome, Ticket},
        pages::{Keys, PATIENCE, PageVisit, Pages, Recheck},
    },
    time::Millis,
};
use tokio::time::Instant;

use super::{access::millis, checks::Lead};
use crate::protocol::{Answers, FrontRequest, Lineup, SentFigures};

/// How long the last node of a revision stays after that revision's last answer.
const STAY: Duration = Duration::from_secs(5);
/// The same if its successor cannot start before it has stopped, since visitors wait meanwhile.
const STAY_ALONE: Duration = Duration::from_secs(1);

/// A request that a new node has not answered yet.
pub(super) struct Pending {
    since: Instant,
    patience: Millis,
    /// True if `sticky` chose the node.
    is_pinned: bool,
}

impl Pending {
    fn is_overdue(&self) -> bool {
        millis(self.since.elapsed()) >= self.patience
    }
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
    draws: Draws,
    pending: Vec<Weak<Pending>>,
    /// True once a visitor's cookie has kept a new node busy, which may be why that fails others.
    is_steered: bool,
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
                pages.follow(backend.judging, backend.revision.as_slice());
            }
        }
    }

    fn add_pending(&mut self, pending: Pending) -> Arc<Pending> {
        let pending = Arc::new(pending);
        self.pending.retain(|known| known.strong_count() > 0);
        self.pending.push(Arc::downgrade(&pending));
        pending
    }

    fn overdue(&self) -> impl Iterator<Item = Arc<Pending>> {
        self.pending.iter().filter_map(Weak::upgrade).filter(|pending| pending.is_overdue())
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
        state.draws.follow(lineup.update);
        state.is_steered &= lineup.update == state.lineup.update;
        let has_other_front = lineup.front_page != state.lineup.front_page;
        let has_changed = !has_same_nodes || lineup.judging != state.lineup.judging;
        if has_changed {
            state.pages.follow(lineup.judging, &state.serving);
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

    /// Picks the node for a request at random, if old and new nodes serve. The pool's own choice would not
    /// do, since it avoids a node that has just broken a connection, which a visitor can bring about.
    pub(super) fn draw(&self, pool: &Pool, keys: Keys) -> Option<(Uuid, Ticket)> {
        if !self.is_updating() {
            return None;
        }
        let mut nodes = pool.nodes();
        nodes.retain(|node| !node.is_cut_off());

        let state = &mut *locked(&self.0);
        let is_steered = state.is_steered || state.overdue().any(|pending| pending.is_pinned);
        let is_new = |node: &Node| state.revision_of(node) == state.target();
        let new_nodes = nodes.iter().filter(|node| is_new(node)).count();
        if is_steered || new_nodes == 0 || new_nodes == nodes.len() || !state.withheld().is_empty()
        {
            return None;
        }

        let random = usize::try_from(RandomState::new().hash_one(()) >> 32).ok()?;
        let node = &nodes[random % nodes.len()];
        let is_new = is_new(node);
        let chance = new_nodes * 100 / nodes.len();
        let ticket = state.draws.add(chance, state.pages.doubts(keys), is_new)?;
        Some((node.route.attempt, ticket))
    }

    pub(super) fn settle(&self, ticket: Ticket, outcome: Outcome) {
        locked(&self.0).draws.settle(ticket, outcome);
    }

    /// Follows a request to a new node of an open update, until the result is dropped.
    pub(super) fn watch(&self, node: &Node, keys: Keys, is_pinned: bool) -> Option<Arc<Pending>> {
        let state = &mut *locked(&self.0);
        let target = state.lineup.update?.target;
        if state.revision_of(node) != Some(target) {
            return None;
        }

        let patience = if is_pinned { PATIENCE } else { state.pages.patience(target, keys) };
        Some(state.add_pending(Pending { since: Instant::now(), patience, is_pinned }))
    }

    /// True if a visitor who left after `waited` had waited longer than the page used to take.
    pub(super) fn was_overdue(&self, node: &Node, keys: Keys, waited: Millis) -> bool {
        let state = locked(&self.0);
        state.revision_of(node).is_some_and(|own| waited > state.pages.patience(own, keys))
    }

    /// Returns the rechecks that are due. `request` makes the gateway's own request for the same URL.
    pub(super) fn count(
        &self,
        node: &Node,
        visit: &PageVisit<'_>,
        is_pinned: bool,
        request: impl Fn() -> FrontRequest,
    ) -> Vec<Lead> {
        let now = Instant::now();
        let state = &mut *locked(&self.0);
        let Some(revision) = state.revision_of(node) else { return Vec::new() };
        state.is_steered |=
            is_pinned && visit.waited > PATIENCE && state.target() == Some(revision);
        if visit.outcome != Outcome::Abandoned {
            state.answered_at.insert(revision, now);
        }

        // Without `max_errors` there is no front page to ask for, and the gateway sends no request.
        let is_repeatable = visit.is_repeatable && state.lineup.front_page.is_some();
        let mut due = Vec::new();
        if state.pages.count(revision, &PageVisit { is_repeatable, ..*visit }) {
            due.extend(state.pages.judging().map(|judging| (judging.update, None)));
        }
        for (group, pages) in &mut state.backend_pages {
            let backend = state.lineup.backends.get(group).and_then(|backend| backend.revision);
            if backend.is_some_and(|revision| pages.count(revision, visit)) {
                due.extend(pages.judging().map(|judging| (judging.update, Some(group.clone()))));
            }
        }

        let since = now.checked_sub(Duration::from_millis(visit.waited.get())).unwrap_or(now);
        let mut leads = Vec::new();
        for (update, backend) in due {
            let pending = Pending { since, patience: Millis::ZERO, is_pinned: false };
            let pending = state.add_pending(pending);
            leads.push(Lead { request: request(), update, backend, _pending: pending });
        }
        leads
    }

    /// The node that has to answer `lead`, an old one, and the request for the front page.
    pub(super) fn recheck_nodes(
        &self,
        pool: &Pool,
        lead: &Lead,
    ) -> Option<(Hold, Option<Hold>, Option<FrontRequest>)> {
        let nodes = pool.nodes().into_iter().filter(|node| !node.is_cut_off());
        let state = locked(&self.0);
        let (mut new, mut old): (Vec<_>, Vec<_>) = nodes.partition(|node| {
            lead.backend.is_some() || state.revision_of(node) == Some(lead.update.target)
        });
        Some((Hold::of(new.pop()?), old.pop().map(Hold::of), state.lineup.front_page.clone()))
    }

    /// Returns true if the recheck is to be repeated.
    pub(super) fn note_recheck(&self, lead: &Lead, result: Recheck) -> bool {
        let state = &mut *locked(&self.0);
        let pages = match &lead.backend {
            Some(group) => state.backend_pages.get_mut(group),
            None => Some(&mut state.pages),
        };
        pages.is_some_and(|pages| pages.note_recheck(lead.update, result))
    }

    pub(crate) fn figures(&self) -> Option<SentFigures> {
        let state = locked(&self.0);
        let open_for = state.overdue().map(|pending| pending.since.elapsed()).max();
        let figures =
            state.pages.figures(state.draws.samples(), millis(open_for.unwrap_or_default()));
        figures.map(SentFigures::from)
    }

    pub(crate) fn backend_figures(&self) -> Vec<(GroupId, SentFigures)> {
        let state = locked(&self.0);
        let all = state.backend_pages.iter().filter_map(|(group, pages)| {
            Some((group.clone(), pages.figures(&[], Millis::ZERO)?.into()))
        });
        all.collect()
    }

    /// The counts for a driver that asks for no figures.
    pub(crate) fn answers(&self) -> Option<Answers> {
        let state = locked(&self.0);
        if state.lineup.judging.is_some() {
            return None;
        }
        let periods: Vec<_> = state.draws.samples().iter().map(|sample| sample.failed).collect();
        let update = Some(state.lineup.update?);
        Some(Answers { update, has_overlapped: !periods.is_empty(), periods })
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
        state.pages.note_front(revision, status);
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
