//! The answers that visitors got from each revision of a service, by page.
//!
//! A gateway keeps one [`Pages`] for each service, and sends the driver its [`Figures`] while an update is
//! judged. They are not journaled: the gateways outlive a driver, and a new one asks them again.
//!
//! A page is compared with itself. One that the old revision has not answered counts once, among the
//! pages of its pattern: `/items/7` stands for `/items/#`. So a thousand broken items weigh a lot, and
//! a crawler that repeats one unknown page does not.
#![allow(missing_docs, reason = "internal")]

use alloc::{
    collections::{BTreeMap, VecDeque},
    string::String,
};

use serde::{Deserialize, Serialize};

use super::answers::{Baseline, Period, Tally, Update};
use crate::{
    id::RevisionDigest,
    time::{Millis, Timestamp},
};

/// The pages that are remembered of a revision, and counted in a span.
const PAGES_MAX: usize = 256;
const REVISIONS_MAX: usize = 4;
/// The spans that are kept, so that old successes cannot hide new errors.
const SPANS_MAX: usize = 8;
const SPAN_REQUESTS: u32 = 1_000;
/// How much longer than the old revision took a visitor must have waited, for that to be an error.
const PATIENCE: u64 = 900;
/// The time in which nodes reconnect to a dependency that is back.
const RECOVERY: Millis = Millis::from_secs(5);
/// The bytes of a failing path that are kept.
const PATH_MAX: usize = 80;

/// The comparison that the driver asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Judging {
    pub update: Update,
    pub prior: RevisionDigest,
    /// Since when all of the group's dependencies are up. `None` while one is down.
    pub steady_since: Option<Timestamp>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// Any deliberate answer, also a refusal, after this time.
    Served(Millis),
    Failed,
    /// 400 or 404.
    Missing,
    /// The visitor left after this time.
    Abandoned(Millis),
}

/// An application behind the nodes of a service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Backend {
    /// The comparison for its last update.
    pub judging: Option<Judging>,
    /// The revision that the answers count for. `None` while it or the web server changes.
    pub revision: Option<RevisionDigest>,
}

/// One request to one node.
#[derive(Clone, Copy, Debug)]
pub struct PageVisit<'a> {
    pub method: &'a str,
    pub host: &'a str,
    pub path: &'a str,
    /// True if `sticky` chose the node. Crawlers keep no cookies, so such visitors are compared apart.
    pub is_pinned: bool,
    pub outcome: Outcome,
}

/// A hash of a page, or of a pattern.
pub type PageId = u32;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PageCounts {
    #[serde(skip_serializing_if = "Period::is_empty")]
    pub free: Period,
    #[serde(skip_serializing_if = "Period::is_empty")]
    pub pinned: Period,
    /// The times that new nodes lacked it, although old ones had it.
    pub missing: u32,
}

/// A time in which the same nodes had the traffic.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Span {
    pub pages: BTreeMap<PageId, PageCounts>,
    pub has_old_nodes: bool,
    /// True if a dependency may have been down.
    pub is_disturbed: bool,
    requests: u32,
}

/// The statuses of the gateway's own requests for the front page.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FrontPage {
    pub old: Option<u16>,
    pub new: Option<u16>,
    /// The checks that new nodes have failed.
    pub failures: u32,
}

/// The evidence about one update of one service, at one gateway.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Figures {
    pub judging: Judging,
    /// Oldest first.
    pub spans: VecDeque<Span>,
    pub has_new_nodes: bool,
    pub has_overlapped: bool,
    /// The last answers of the old revision.
    pub old: BTreeMap<PageId, Tally>,
    /// The number of pages that it is known to have.
    pub old_pages: usize,
    /// True if it ended with errors on pages that used to work, as in an outage.
    pub was_failing: bool,
    pub front: FrontPage,
    /// A path of each page that new nodes have failed.
    pub paths: BTreeMap<PageId, String>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Page {
    answers: Baseline,
    /// The longest recent wait, in milliseconds.
    slowest: u64,
    /// True while these are the answers of an earlier revision, because nobody has asked this one.
    is_inherited: bool,
    /// True for a pattern of which a page has worked.
    has_worked: bool,
}

#[derive(Clone, Debug, Default)]
struct History {
    pages: BTreeMap<PageId, Page>,
    /// The last answers for pages that mostly work.
    reliable: Baseline,
    front: Option<u16>,
}

/// The bounded memory of one service.
#[derive(Clone, Debug, Default)]
pub struct Pages {
    /// The revision that served last is first.
    histories: VecDeque<(RevisionDigest, History)>,
    figures: Option<Figures>,
    /// The end of the recovery from a dependency's outage.
    calm_at: Timestamp,
}

/// FNV-1a.
fn hash<'a>(parts: impl IntoIterator<Item = &'a str>) -> PageId {
    let mut hash: u32 = 0x811c_9dc5;
    for part in parts {
        for byte in part.bytes().chain([0]) {
            hash = (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193);
        }
    }
    hash
}

impl PageVisit<'_> {
    fn page(&self) -> PageId {
        hash([self.method, self.host, self.path])
    }

    /// Pages at the top, such as `/cart` and `/feed`, have nothing in common.
    fn pattern(&self) -> Option<PageId> {
        let (folder, name) = self.path.trim_matches('/').rsplit_once('/')?;
        let is_id = |segment: &str| segment.bytes().any(|byte| byte.is_ascii_digit());
        let segments = folder.split('/').map(|segment| if is_id(segment) { "#" } else { segment });
        let is_action = folder.rsplit('/').next().is_some_and(is_id)
            && name.bytes().all(|byte| byte.is_ascii_alphabetic());
        let name = if is_action {
            name
        } else if is_id(name) {
            "#"
        } else {
            "*"
        };
        Some(hash(segments.chain([name, self.method])))
    }

    /// The path for messages. A long one loses whole segments, so that no secret is cut in two.
    pub fn shown_path(&self) -> String {
        let mut shown = String::new();
        for segment in self.path.split_inclusive('/') {
            if shown.len().saturating_add(segment.len()) > PATH_MAX {
                shown.push_str("...");
                break;
            }
            shown.extend(segment.chars().map(|c| if c.is_ascii_graphic() { c } else { '?' }));
        }
        shown
    }
}

impl FrontPage {
    const fn is_lost(status: u16) -> bool {
        matches!(status, 400 | 404 | 500..)
    }

    /// True if old nodes have a front page, and new ones have not shown one yet.
    pub fn is_awaited(self) -> bool {
        self.old.is_some_and(|status| status < 400) && !self.has_passed()
    }

    pub fn has_passed(self) -> bool {
        self.new.is_some_and(|status| !Self::is_lost(status))
    }
}

impl History {
    /// The start of its successor. A release that nobody visits must not leave the next without a comparison.
    fn inherited(&self) -> Self {
        let mut pages = self.pages.clone();
        for page in pages.values_mut() {
            page.is_inherited = true;
            page.has_worked = false;
        }
        Self { pages, ..Self::default() }
    }

    fn add(&mut self, id: PageId, outcome: Outcome, is_error: Option<bool>) {
        if self.pages.len() >= PAGES_MAX && !self.pages.contains_key(&id) {
            // Pages that are seen once must leave room for those that are seen often.
            let mut ranked: alloc::vec::Vec<_> = self
                .pages
                .iter()
                .map(|(id, page)| (!page.is_inherited, page.answers.tally().requests, *id))
                .collect();
            ranked.sort_unstable();
            for (.., rare) in ranked.iter().take(PAGES_MAX / 4) {
                self.pages.remove(rare);
            }
        }
        let page = self.pages.entry(id).or_default();
        if page.is_inherited && is_error.is_some() {
            *page = Page::default();
        }
        if let Outcome::Served(waited) | Outcome::Abandoned(waited) = outcome {
            page.slowest = waited.get().max(page.slowest.saturating_sub(page.slowest / 16));
        }
        let Some(is_error) = is_error else { return };
        let before = page.answers.tally();
        page.answers.add(is_error);
        if before.errors.saturating_mul(4) < before.requests {
            self.reliable.add(is_error);
        }
    }
}

impl Figures {
    fn new(judging: Judging) -> Self {
        Self {
            judging,
            spans: VecDeque::new(),
            has_new_nodes: false,
            has_overlapped: false,
            old: BTreeMap::new(),
            old_pages: 0,
            was_failing: false,
            front: FrontPage::default(),
            paths: BTreeMap::new(),
        }
    }

    fn begin_span(&mut self, has_old_nodes: bool, is_disturbed: bool) {
        self.spans.retain(|span| span.requests > 0);
        if self.spans.len() >= SPANS_MAX {
            self.spans.pop_front();
            self.paths.retain(|id, _| self.spans.iter().any(|span| span.pages.contains_key(id)));
        }
        self.spans.push_back(Span { has_old_nodes, is_disturbed, ..Span::default() });
    }

    fn counts(&mut self, id: PageId, is_disturbed: bool) -> Option<&mut PageCounts> {
        let last = self.spans.back()?;
        if last.requests >= SPAN_REQUESTS
            || last.pages.len() >= PAGES_MAX
            || last.is_disturbed != is_disturbed
        {
            self.begin_span(last.has_old_nodes, is_disturbed);
        }
        let span = self.spans.back_mut()?;
        span.requests = span.requests.saturating_add(1);
        Some(span.pages.entry(id).or_default())
    }
}

impl Pages {
    fn history(&self, of: RevisionDigest) -> Option<&History> {
        self.histories.iter().find(|(revision, _)| *revision == of).map(|(_, history)| history)
    }

    fn history_mut(&mut self, of: RevisionDigest) -> Option<&mut History> {
        self.histories.iter_mut().find(|(revision, _)| *revision == of).map(|(_, history)| history)
    }

    fn page(&self, revision: RevisionDigest, id: PageId) -> Option<&Page> {
        self.history(revision)?.pages.get(&id)
    }

    fn judging(&self) -> Option<Judging> {
        self.figures.as_ref().map(|figures| figures.judging)
    }

    fn is_disturbed(&self, now: Timestamp) -> bool {
        now < self.calm_at || self.judging().is_some_and(|judging| judging.steady_since.is_none())
    }

    /// Takes note of other nodes, whose revisions are `serving`, or of another comparison.
    pub fn follow(&mut self, judging: Option<Judging>, serving: &[RevisionDigest], now: Timestamp) {
        let subject = |judging: Judging| (judging.update, judging.prior);
        if self.judging().map(subject) != judging.map(subject) {
            self.figures = judging.map(Figures::new);
            if let Some(Judging { update, prior, .. }) = judging {
                self.histories.retain(|(revision, _)| *revision != update.target);
                let start = self.history(prior).map(History::inherited);
                self.histories.push_front((update.target, start.unwrap_or_default()));
            }
        }
        for revision in judging.iter().map(|judging| &judging.prior).chain(serving) {
            let known = self.histories.iter().position(|(known, _)| known == revision);
            let history = known.and_then(|at| self.histories.remove(at));
            self.histories.push_front(history.unwrap_or((*revision, History::default())));
        }
        self.histories.truncate(REVISIONS_MAX);
        let (Some(judging), Some(figures)) = (judging, &mut self.figures) else { return };
        if figures.judging.steady_since != judging.steady_since {
            // The driver learns of an outage only after it has begun.
            figures.spans.iter_mut().for_each(|span| span.is_disturbed = true);
            figures.front.failures = 0;
            self.calm_at = now.after(RECOVERY);
        }
        figures.judging = judging;
        figures.has_new_nodes = serving.contains(&judging.update.target);
        figures.has_overlapped |= figures.has_new_nodes && serving.contains(&judging.prior);
        figures.begin_span(serving.contains(&judging.prior), false);
    }

    /// True if a visitor who left after `waited` has waited longer than the page used to take.
    pub fn was_too_slow(
        &self,
        revision: RevisionDigest,
        visit: &PageVisit<'_>,
        waited: Millis,
    ) -> bool {
        let old = self.judging().map_or(revision, |judging| judging.prior);
        let page = visit.page();
        let is_own = self.page(revision, page).is_some_and(|known| !known.is_inherited);
        let pattern = if is_own { None } else { visit.pattern() };
        let known = self.page(old, page).or_else(|| self.page(old, pattern?));
        waited.get() > known.map_or(0, |page| page.slowest).saturating_add(PATIENCE)
    }

    /// Counts a visit to a node of `revision`.
    pub fn count(&mut self, revision: RevisionDigest, visit: &PageVisit<'_>, now: Timestamp) {
        let page = visit.page();
        let old = self.judging().map_or(revision, |judging| judging.prior);
        let is_own = |known: &Page| !known.is_inherited;
        let pattern =
            if self.page(revision, page).is_some_and(is_own) { None } else { visit.pattern() };
        let is_known = self.page(old, page).is_some();
        let id = if is_known { page } else { pattern.unwrap_or(page) };
        let is_error = match visit.outcome {
            Outcome::Served(_) => Some(false),
            Outcome::Failed => Some(true),
            Outcome::Missing => self.page(old, page).is_some_and(is_own).then_some(true),
            Outcome::Abandoned(waited) => {
                self.was_too_slow(revision, visit, waited).then_some(true)
            }
        };
        if let Some(is_error) = is_error {
            self.compare(revision, id, visit, is_error, now);
        }
        let Some(history) = self.history_mut(revision) else { return };
        if visit.outcome == Outcome::Missing {
            history.pages.remove(&page);
            return;
        }
        for id in [page].into_iter().chain(pattern) {
            history.add(id, visit.outcome, is_error);
        }
        if let Some(pattern) = pattern.and_then(|id| history.pages.get_mut(&id)) {
            pattern.has_worked |= is_error == Some(false);
        }
        // A page that failed and works again has had an outage, even if no probe saw it.
        if let Some(Page { answers, .. }) = history.pages.get(&id)
            && answers.last(8).errors == 0
            && answers.last(16).errors == 8
            && let Some(figures) = &mut self.figures
        {
            figures.spans.iter_mut().for_each(|span| span.is_disturbed = true);
        }
    }

    fn compare(
        &mut self,
        revision: RevisionDigest,
        id: PageId,
        visit: &PageVisit<'_>,
        is_error: bool,
        now: Timestamp,
    ) {
        let is_disturbed = self.is_disturbed(now);
        let Some(figures) = &mut self.figures else { return };
        let is_new = revision == figures.judging.update.target;
        if !is_new && (revision != figures.judging.prior || visit.outcome == Outcome::Missing) {
            return;
        }
        let Some(counts) = figures.counts(id, is_disturbed) else { return };
        if visit.outcome == Outcome::Missing {
            counts.missing = counts.missing.saturating_add(1);
        } else {
            let period = if visit.is_pinned { &mut counts.pinned } else { &mut counts.free };
            let tally = if is_new { &mut period.new } else { &mut period.old };
            *tally = tally.and(Tally { requests: 1, errors: is_error.into() });
        }
        if is_new && is_error {
            figures.paths.entry(id).or_insert_with(|| visit.shown_path());
        }
    }

    /// Notes the status with which a node of `revision` has answered the check of its front page.
    pub fn note_front(&mut self, revision: RevisionDigest, status: u16, now: Timestamp) {
        let is_failure = FrontPage::is_lost(status)
            && self.front().is_awaited()
            && (status < 500 || !self.is_disturbed(now));
        if let Some(history) = self.history_mut(revision) {
            history.front = Some(status);
        }
        if let Some(Figures { judging, front, .. }) = &mut self.figures
            && judging.update.target == revision
            && !front.has_passed()
        {
            front.new = Some(status);
            front.failures = if is_failure { front.failures.saturating_add(1) } else { 0 };
        }
    }

    /// Call it when the service gets another route, to which the known statuses do not apply.
    pub fn forget_front(&mut self) {
        self.histories.iter_mut().for_each(|(_, history)| history.front = None);
    }

    pub fn front(&self) -> FrontPage {
        let Some(figures) = &self.figures else { return FrontPage::default() };
        FrontPage {
            old: self.history(figures.judging.prior).and_then(|old| old.front),
            ..figures.front
        }
    }

    /// `None` unless an update is judged.
    pub fn figures(&self) -> Option<Figures> {
        let mut figures = Figures { front: self.front(), ..self.figures.clone()? };
        let Some(old) = self.history(figures.judging.prior) else { return Some(figures) };
        for (id, page) in &old.pages {
            // If some items work, the others may be ones that never did, as when a crawler guesses.
            let new = self.page(figures.judging.update.target, *id);
            if !new.is_some_and(|pattern| pattern.has_worked) {
                figures.old.insert(*id, page.answers.worst_end());
            }
        }
        figures.old_pages = old.pages.values().filter(|page| !page.is_inherited).count();
        figures.was_failing = old.reliable.last(2).errors == 2 || old.reliable.last(8).errors >= 4;
        Some(figures)
    }
}
