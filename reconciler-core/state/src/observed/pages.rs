//! The pages that a new revision of a service fails, and how earlier revisions answered them.
//!
//! A gateway keeps one [`Pages`] for each service, and sends the driver its [`Figures`] while an update is
//! judged. They are not journaled: the gateways outlive a driver, and a new one asks them again.
//!
//! These answers are from different times, and visitors chose them. So they can only make a problem, or
//! have the gateway request a page itself.
#![allow(missing_docs, reason = "internal")]

use alloc::{
    collections::{BTreeMap, VecDeque},
    string::String,
    vec::Vec,
};

use serde::{Deserialize, Serialize};

use super::answers::{Outcome, Period, Sample, Tally, Update};
use crate::{
    id::RevisionDigest,
    time::{Millis, Timestamp},
};

/// The keys that are remembered of a revision.
const RECORDS_MAX: usize = 1_024;
const REVISIONS_MAX: usize = 4;
const FINDINGS_MAX: usize = 64;
/// How much longer than a page used to take a visitor must wait, for its answer to be overdue.
pub const PATIENCE: Millis = Millis::new(900);
/// A page has recovered once it has worked for this many times its usual gap between two faults.
const RECOVERY_GAPS: u64 = 8;
/// The bytes of a failing path that are kept.
const PATH_MAX: usize = 80;
/// Stands for the first request for each page. A thousand broken items weigh a lot there, and a crawler
/// that repeats one broken page does not.
const FIRST_REQUESTS: Key = 0;

/// The comparison that the driver asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Judging {
    pub update: Update,
    pub prior: RevisionDigest,
    /// Since when all of the group's dependencies are up. `None` while one is down.
    pub steady_since: Option<Timestamp>,
    /// True if the gateway's own request for a failing page may roll back without old nodes.
    #[serde(default)]
    pub rechecks: bool,
}

/// An application behind the nodes of a service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Backend {
    /// The comparison for its last update.
    pub judging: Option<Judging>,
    /// The revision that the answers count for. `None` while it or the web server changes.
    pub revision: Option<RevisionDigest>,
}

/// A hash with a secret key, since a query or a header may hold a credential. It never leaves the gateway.
pub type Key = u64;

/// The identities of a request, from the widest to the narrowest.
#[derive(Clone, Copy, Debug)]
pub struct Keys {
    /// Its method, host and path.
    pub page: Key,
    /// The same with its query.
    pub url: Key,
    /// The same with its headers.
    pub request: Key,
}

/// One request to one node.
#[derive(Clone, Copy, Debug)]
pub struct PageVisit<'a> {
    pub keys: Keys,
    pub path: &'a str,
    pub outcome: Outcome,
    pub waited: Millis,
    /// True for a plain `GET`, whose URL the gateway may request itself.
    pub is_repeatable: bool,
}

/// The statuses of the gateway's own requests for the front page.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FrontPage {
    pub old: Option<u16>,
    pub new: Option<u16>,
    /// The checks that new nodes have failed.
    pub failures: u32,
}

/// The result of the gateway's own request for a URL, at a new node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Recheck {
    /// It was answered, or none was made.
    #[default]
    Passed,
    Failed,
    Unanswered,
    /// It got no answer, while an old node served the URL and the new one its front page.
    OnlyOldAnswers,
}

/// A page with which new nodes have trouble. Its counts begin with the first fault.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Finding {
    /// It has no query.
    pub path: String,
    /// The answers of the new revision, and those of the last one that had any.
    pub answers: Period,
    /// The times that new nodes lacked it.
    pub missing: u32,
    /// The visitors who left when its answer was overdue.
    pub gave_up: u32,
    pub recheck: Recheck,
    /// The rechecks that have failed in a row, at least a second apart.
    pub failed_rechecks: u32,
    /// The requests that were served since the last fault.
    #[serde(skip)]
    streak: u32,
}

/// The evidence about one update of one service, at one gateway. One of release 0.1.4 sends only the
/// fields without a default.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Figures {
    pub judging: Judging,
    pub has_new_nodes: bool,
    pub front: FrontPage,
    #[serde(default)]
    pub has_old_nodes: bool,
    /// The requests whose node was drawn at random.
    #[serde(default)]
    pub samples: Vec<Sample>,
    #[serde(default)]
    pub findings: Vec<Finding>,
    /// All answers of the two revisions.
    #[serde(default)]
    pub totals: Period,
    /// The number of pages that an earlier revision has served, and the new one too.
    #[serde(default)]
    pub kept_pages: usize,
    /// The age of the oldest request to a new node whose answer is overdue, or whose URL is rechecked.
    #[serde(default)]
    pub open_for: Millis,
}

#[derive(Clone, Copy, Debug, Default)]
struct Record {
    answers: Tally,
    /// The longest recent wait.
    slowest: Millis,
}

#[derive(Clone, Debug)]
struct History {
    revision: RevisionDigest,
    records: BTreeMap<Key, Record>,
    total: Tally,
    front: Option<u16>,
}

/// The bounded memory of one service.
#[derive(Clone, Debug, Default)]
pub struct Pages {
    /// The revision that served last is first.
    histories: VecDeque<History>,
    judging: Option<Judging>,
    serving: Vec<RevisionDigest>,
    front: FrontPage,
    findings: BTreeMap<Key, Finding>,
    kept: usize,
    /// The URL that the gateway is requesting. There is one at a time, whatever visitors send.
    rechecked: Option<Key>,
}

/// The path for messages. A long one loses whole segments, so that no secret is cut in two.
fn shown_path(path: &str) -> String {
    let mut shown = String::new();
    for segment in path.split_inclusive('/') {
        if shown.len().saturating_add(segment.len()) > PATH_MAX {
            shown.push_str("...");
            break;
        }
        shown.extend(segment.chars().map(|c| if c.is_ascii_graphic() { c } else { '?' }));
    }
    shown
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

impl Finding {
    pub const fn faults(&self) -> u32 {
        self.answers.new.errors.saturating_add(self.missing).saturating_add(self.gave_up)
    }

    /// Returns true if the page has recovered.
    fn count_served(&mut self) -> bool {
        self.answers.new.count(false);
        self.streak = self.streak.saturating_add(1);

        let faults = u64::from(self.faults());
        let served_between = u64::from(self.answers.new.served().saturating_sub(self.streak));
        let length = faults.saturating_add(served_between);
        u64::from(self.streak).saturating_mul(faults) > length.saturating_mul(RECOVERY_GAPS)
    }
}

impl History {
    fn record(&mut self, key: Key) -> &mut Record {
        if self.records.len() >= RECORDS_MAX && !self.records.contains_key(&key) {
            // Requests that are seen once must leave room for those that are seen often.
            let mut ranked: Vec<_> =
                self.records.iter().map(|(key, record)| (record.answers.requests, *key)).collect();
            ranked.sort_unstable();
            for (_, rare) in ranked.iter().take(RECORDS_MAX / 4) {
                self.records.remove(rare);
            }
        }
        self.records.entry(key).or_default()
    }
}

impl Pages {
    fn history(&self, of: RevisionDigest) -> Option<&History> {
        self.histories.iter().find(|history| history.revision == of)
    }

    fn history_mut(&mut self, of: RevisionDigest) -> Option<&mut History> {
        self.histories.iter_mut().find(|history| history.revision == of)
    }

    fn record(&self, revision: RevisionDigest, key: Key) -> Option<Record> {
        self.history(revision)?.records.get(&key).copied()
    }

    /// The answers of the old revision. If nobody has asked that one, those of another that has served
    /// the request: a release without visitors must not leave the next without a comparison.
    fn earlier(&self, key: Key) -> Option<Record> {
        let Judging { update, prior, .. } = self.judging?;
        self.record(prior, key).or_else(|| {
            let others = self.histories.iter().filter(|history| history.revision != update.target);
            let mut records = others.filter_map(|history| history.records.get(&key));
            records.find(|record| record.answers.served() > 0).copied()
        })
    }

    fn earlier_answers(&self, key: Key) -> Tally {
        self.earlier(key).unwrap_or_default().answers
    }

    /// Takes note of the revisions that are `serving`, and of the comparison that the driver asks for.
    pub fn follow(&mut self, judging: Option<Judging>, serving: &[RevisionDigest]) {
        let subject = |judging: Judging| (judging.update, judging.prior);
        if self.judging.map(subject) != judging.map(subject) {
            let mut histories = core::mem::take(&mut self.histories);
            if let Some(Judging { update, prior, .. }) = judging {
                // A second try of a revision is not judged by the errors of the first. After a
                // rollback, its pages are what it is compared with.
                histories
                    .retain(|known| known.revision != update.target || known.revision == prior);
                let restored = histories.iter_mut().find(|known| known.revision == update.target);
                if let Some(restored) = restored {
                    restored.total = Tally::default();
                }
            }
            *self = Self { histories, ..Self::default() };
        }

        // The driver learns of an outage only after it has begun.
        let steady_since = |judging: Judging| judging.steady_since;
        if self.judging.map(steady_since) != judging.map(steady_since) {
            self.findings.clear();
            self.front.failures = 0;
        }

        for revision in judging.iter().map(|judging| &judging.prior).chain(serving).copied() {
            let known = self.histories.iter().position(|history| history.revision == revision);
            let empty = History {
                revision,
                records: BTreeMap::new(),
                total: Tally::default(),
                front: None,
            };
            let history = known.and_then(|at| self.histories.remove(at));
            self.histories.push_front(history.unwrap_or(empty));
        }
        self.histories.truncate(REVISIONS_MAX);
        self.judging = judging;
        self.serving = serving.to_vec();
    }

    /// The wait after which the answer of a node of `revision` is overdue.
    pub fn patience(&self, revision: RevisionDigest, keys: Keys) -> Millis {
        let known = self.earlier(keys.page).or_else(|| self.record(revision, keys.page));
        Millis::new(known.unwrap_or_default().slowest.get().saturating_add(PATIENCE.get()))
    }

    /// True if new nodes have recently had trouble with this page.
    pub fn doubts(&self, keys: Keys) -> bool {
        self.findings.contains_key(&keys.url) || self.findings.contains_key(&keys.page)
    }

    /// Counts a visit to a node of `revision`. Returns true if the gateway is to request that URL itself.
    pub fn count(&mut self, revision: RevisionDigest, visit: &PageVisit<'_>) -> bool {
        let is_first = self.record(revision, visit.keys.page).is_none();
        let is_judged = self.judging.is_some_and(|judging| {
            judging.update.target == revision && judging.steady_since.is_some()
        });

        let needs_recheck = is_judged && self.compare(revision, visit, is_first);
        self.remember(revision, visit, is_first);

        if !needs_recheck || !visit.is_repeatable || self.rechecked.is_some() {
            return false;
        }
        self.rechecked = Some(visit.keys.url);
        true
    }

    fn remember(&mut self, revision: RevisionDigest, visit: &PageVisit<'_>, is_first: bool) {
        let is_error = match visit.outcome {
            Outcome::Served => false,
            Outcome::Failed | Outcome::TimedOut => true,
            Outcome::Missing | Outcome::Abandoned => return,
        };
        let is_compared_with = self
            .judging
            .is_some_and(|judging| judging.update.target != revision || judging.prior == revision);
        let Some(history) = self.history_mut(revision) else { return };
        history.total.count(is_error);

        let Keys { page, url, request } = visit.keys;
        for key in [page, url, request].into_iter().chain(is_first.then_some(FIRST_REQUESTS)) {
            let record = history.record(key);
            // The new release's migration may break the old nodes, which must not excuse the new ones.
            if is_error && is_compared_with && record.answers.served() > 0 {
                continue;
            }
            record.answers.count(is_error);
            let fading = record.slowest.get().saturating_sub(record.slowest.get() / 16);
            record.slowest = visit.waited.max(Millis::new(fading));
        }
    }

    /// Adds a visit to the findings. Returns true if a request of the gateway's own could tell more.
    fn compare(&mut self, revision: RevisionDigest, visit: &PageVisit<'_>, is_first: bool) -> bool {
        let Keys { page, url, request } = visit.keys;
        match visit.outcome {
            Outcome::Served => {
                if is_first && self.earlier_answers(page).served() > 0 {
                    self.kept = self.kept.saturating_add(1);
                }
                for key in [page, url].into_iter().chain(is_first.then_some(FIRST_REQUESTS)) {
                    if self.findings.get_mut(&key).is_some_and(Finding::count_served) {
                        self.findings.remove(&key);
                    }
                }
                false
            }
            Outcome::Missing => {
                if self.earlier_answers(url).served() > 0 {
                    let finding = self.add_fault(url, visit);
                    finding.missing = finding.missing.saturating_add(1);
                }
                false
            }
            Outcome::Failed => {
                self.add_failure(revision, visit, is_first);
                // A header can make any release fail, and a link with a token may work only once.
                self.judging.is_some_and(|judging| judging.rechecks)
                    && self.earlier_answers(request).served() > 1
            }
            Outcome::TimedOut => {
                self.add_failure(revision, visit, is_first);
                self.add_long_wait(revision, visit)
            }
            Outcome::Abandoned => self.add_long_wait(revision, visit),
        }
    }

    fn add_failure(&mut self, revision: RevisionDigest, visit: &PageVisit<'_>, is_first: bool) {
        let Keys { page, url, request } = visit.keys;
        let key = match self.earlier(request).or_else(|| self.earlier(url)) {
            // It fails in every release.
            Some(known) if known.answers.served() == 0 => return,
            Some(_) => url,
            // The page works, and nothing shows that this query ever did.
            None if self.record(revision, page).is_some_and(|own| own.answers.served() > 0) => {
                return;
            }
            None => page,
        };

        for key in [key].into_iter().chain(is_first.then_some(FIRST_REQUESTS)) {
            self.add_fault(key, visit).answers.new.count(true);
        }
    }

    /// Returns true if the URL may hang, and an old node or an earlier answer can show that this is new.
    fn add_long_wait(&mut self, revision: RevisionDigest, visit: &PageVisit<'_>) -> bool {
        if visit.waited <= self.patience(revision, visit.keys) {
            return false;
        }
        let has_old_nodes = self.serving.iter().any(|other| *other != revision);

        let finding = self.add_fault(visit.keys.url, visit);
        finding.gave_up = finding.gave_up.saturating_add(1);
        finding.recheck == Recheck::Passed && (has_old_nodes || finding.answers.old.served() > 0)
    }

    fn add_fault(&mut self, key: Key, visit: &PageVisit<'_>) -> &mut Finding {
        if self.findings.len() >= FINDINGS_MAX && !self.findings.contains_key(&key) {
            let least = self.findings.iter().min_by_key(|(_, finding)| finding.faults());
            if let Some((&least, _)) = least {
                self.findings.remove(&least);
            }
        }

        let old = self.earlier_answers(key);
        let finding = self.findings.entry(key).or_default();
        finding.path = shown_path(visit.path);
        finding.answers.old = old;
        finding.streak = 0;
        finding
    }

    /// Notes the result of the recheck for `update`. Returns true if it is to be repeated.
    pub fn note_recheck(&mut self, update: Update, result: Recheck) -> bool {
        if self.judging.is_none_or(|judging| judging.update != update) {
            return false;
        }
        let Some(key) = self.rechecked.take() else { return false };
        let Some(finding) = self.findings.get_mut(&key) else { return false };

        // A visitor who gives up on purpose must not get around the conditions for a failure.
        let counts = result == Recheck::Failed && finding.gave_up == 0;
        finding.recheck = result;
        finding.failed_rechecks =
            if counts { finding.failed_rechecks.saturating_add(1) } else { 0 };
        self.rechecked = counts.then_some(key);
        counts
    }

    /// Notes the status with which a node of `revision` has answered the check of its front page.
    pub fn note_front(&mut self, revision: RevisionDigest, status: u16) {
        let is_awaited = self.front().is_awaited();
        if let Some(history) = self.history_mut(revision) {
            history.front = Some(status);
        }

        let Some(judging) = self.judging else { return };
        if judging.update.target != revision || self.front.has_passed() {
            return;
        }
        let is_outage = status >= 500 && judging.steady_since.is_none();
        let is_failure = is_awaited && FrontPage::is_lost(status) && !is_outage;
        self.front.new = Some(status);
        self.front.failures = if is_failure { self.front.failures.saturating_add(1) } else { 0 };
    }

    /// Call it when the service gets another route, to which the known statuses do not apply.
    pub fn forget_front(&mut self) {
        self.histories.iter_mut().for_each(|history| history.front = None);
    }

    pub fn front(&self) -> FrontPage {
        let old = self.judging.and_then(|judging| self.history(judging.prior)?.front);
        FrontPage { old, ..self.front }
    }

    pub const fn judging(&self) -> Option<Judging> {
        self.judging
    }

    /// `None` unless an update is judged.
    pub fn figures(&self, samples: &[Sample], open_for: Millis) -> Option<Figures> {
        let judging = self.judging?;
        let target = judging.update.target;
        let total = |of| self.history(of).map(|history| history.total).unwrap_or_default();
        Some(Figures {
            judging,
            has_new_nodes: self.serving.contains(&target),
            has_old_nodes: self.serving.iter().any(|revision| *revision != target),
            front: self.front(),
            samples: samples.to_vec(),
            findings: self.findings.values().cloned().collect(),
            totals: Period { new: total(target), old: total(judging.prior) },
            kept_pages: self.kept,
            open_for,
        })
    }
}
