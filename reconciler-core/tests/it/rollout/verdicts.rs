//! The verdicts on updates, from the counts of a gateway. A seeded table crosses kinds of release with
//! kinds of site and of hostile visitor.
#![allow(
    clippy::arithmetic_side_effects,
    clippy::indexing_slicing,
    clippy::unwrap_used,
    reason = "a test may panic"
)]
#![allow(clippy::print_stdout, reason = "it prints the table")]

use std::{
    collections::BTreeMap,
    hash::{DefaultHasher, Hash as _, Hasher as _},
};

use reconciler_core::{
    desired::Percent,
    id::RevisionDigest,
    observed::{
        answers::{Draws, Outcome, Update},
        pages::{Figures, Judging, Keys, PageVisit, Pages, Recheck},
    },
    reconcile::{ErrorComparison, ErrorVerdict},
    time::{Millis, Timestamp},
};

use ErrorVerdict::{Fine, Suspect, Worse};
use Outcome::{Abandoned, Failed, Missing, Served};

/// A request is written as `PATH?QUERY HEADER`.
fn keys(request: &str) -> Keys {
    let url = request.split(' ').next().unwrap();
    let [page, url, request] =
        [(0, url.split('?').next().unwrap()), (1, url), (2, request)].map(|part| {
            let mut hasher = DefaultHasher::new();
            part.hash(&mut hasher);
            hasher.finish()
        });
    Keys { page, url, request }
}

struct Gateway {
    pages: Pages,
    draws: Draws,
    old: RevisionDigest,
    new: RevisionDigest,
    has_judge_for: bool,
}

impl Gateway {
    fn new() -> Self {
        let [old, new] = ["0", "1"].map(|digit| digit.repeat(64).parse().unwrap());
        let mut pages = Pages::default();
        pages.follow(None, &[old]);
        pages.note_front(old, 200);
        Self { pages, draws: Draws::default(), old, new, has_judge_for: false }
    }

    const fn update(&self) -> Update {
        Update { target: self.new, since: Timestamp::ZERO }
    }

    fn serve(&mut self, nodes: &[RevisionDigest]) {
        let judging = Judging {
            update: self.update(),
            prior: self.old,
            steady_since: Some(Timestamp::ZERO),
            rechecks: self.has_judge_for,
        };
        self.pages.follow(Some(judging), nodes);
    }

    /// Returns true if the gateway is to recheck the URL.
    fn count_after(&mut self, node: RevisionDigest, request: &str, answer: (Outcome, u64)) -> bool {
        let visit = PageVisit {
            keys: keys(request),
            path: request.split(['?', ' ']).next().unwrap(),
            outcome: answer.0,
            waited: Millis::new(answer.1),
            is_repeatable: true,
        };
        self.pages.count(node, &visit)
    }

    fn count(&mut self, node: RevisionDigest, request: &str, outcome: Outcome) -> bool {
        self.count_after(node, request, (outcome, 30))
    }

    fn count_draw(&mut self, node: RevisionDigest, chance: usize, request: &str, outcome: Outcome) {
        let is_doubted = self.pages.doubts(keys(request));
        let ticket = self.draws.add(chance, is_doubted, node == self.new).unwrap();
        self.draws.settle(ticket, outcome);
    }

    fn figures(&self) -> Figures {
        self.pages.figures(self.draws.samples(), Millis::ZERO).unwrap()
    }

    fn comparison(&self) -> ErrorComparison {
        let limit = Some(Percent::from_hundredths(500));
        ErrorComparison::new(&"web".parse().unwrap(), &[&self.figures()], limit)
    }

    /// The verdict that can roll back, and the one that is shown.
    fn verdicts(&self) -> [ErrorVerdict; 2] {
        let comparison = self.comparison();
        [comparison.proven, comparison.verdict]
    }
}

/// Each sample is the errors and requests of new nodes, and then those of old ones.
fn drawn(samples: &[[u32; 4]]) -> ErrorComparison {
    let mut gateway = Gateway::new();
    gateway.serve(&[gateway.old, gateway.new]);
    gateway.pages.note_front(gateway.new, 200);
    for (chance, [new_errors, new, old_errors, old]) in samples.iter().copied().enumerate() {
        for (node, errors, requests) in
            [(gateway.new, new_errors, new), (gateway.old, old_errors, old)]
        {
            for number in 0..requests {
                gateway.count_draw(
                    node,
                    chance,
                    "/",
                    if number < errors { Failed } else { Served },
                );
            }
        }
    }
    gateway.comparison()
}

/// The old release serves `before`, and the new one then answers `after` alone.
fn replaced(before: &[(&str, Outcome)], after: &[(&str, Outcome)]) -> Gateway {
    let mut gateway = Gateway::new();
    for (request, outcome) in before {
        gateway.count(gateway.old, request, *outcome);
    }
    gateway.serve(&[gateway.new]);
    gateway.pages.note_front(gateway.new, 200);
    for (number, (request, outcome)) in after.iter().enumerate() {
        gateway.count(gateway.new, &request.replace('#', &number.to_string()), *outcome);
    }
    gateway
}

#[test]
fn only_a_clear_difference_above_the_limit_is_worse() {
    for (sample, verdict) in [
        ([0, 0, 0, 50], Fine),
        ([2, 2, 0, 2], Suspect),
        ([9, 9, 0, 400], Suspect),
        ([11, 11, 0, 11], Worse),
        ([25, 500, 0, 500], Fine),
        ([26, 500, 0, 500], Worse),
        ([260, 500, 250, 500], Fine),
        ([0, 50, 50, 50], Fine),
    ] {
        assert_eq!(drawn(&[sample]).proven, verdict, "{sample:?}");
    }
}

#[test]
fn outage_is_not_blamed_on_the_revision_that_has_most_of_the_traffic() {
    assert_eq!(drawn(&[[0, 100, 0, 900], [900, 900, 100, 100]]).verdict, Fine);
}

#[test]
fn failure_after_the_old_nodes_is_reported_with_its_path_and_no_query() {
    let request = "/cart?token=made-up";
    let gateway = replaced(&[(request, Served); 40], &[(request, Failed); 12]);
    assert_eq!(gateway.verdicts(), [Fine, Worse]);

    let errors = gateway.comparison();
    assert_eq!(
        errors.to_string(),
        "new nodes failed 12 of 12 requests (100.0%), old nodes 0 of 40 (0.0%), and max_errors is 5%"
    );
    assert_eq!(errors.failing_paths, [("/cart".to_owned(), 12)]);
    assert!(!serde_json::to_string(&gateway.figures()).unwrap().contains("made-up"));
}

#[test]
fn migration_that_breaks_the_old_nodes_does_not_excuse_the_new_ones() {
    let mut gateway = Gateway::new();
    for _ in 0..5 {
        gateway.count(gateway.old, "/cart", Served);
    }
    gateway.serve(&[gateway.old]);
    for _ in 0..200 {
        gateway.count(gateway.old, "/cart", Failed);
    }

    gateway.serve(&[gateway.new]);
    gateway.pages.note_front(gateway.new, 200);
    for _ in 0..20 {
        gateway.count(gateway.new, "/cart", Failed);
    }
    assert_eq!(gateway.verdicts(), [Fine, Worse]);
}

#[test]
fn known_flaws_untried_queries_a_removed_page_and_a_past_outage_are_no_problem() {
    let flaws = [("/search?page=x", Failed), ("/feed", Failed), ("/cart bad", Failed)];
    let pages = ["/cart", "/search", "/sale"].map(|path| (path, Served)).repeat(40);
    let before = [&flaws[..], &pages].concat();
    for after in [
        flaws.repeat(30),
        [&[("/search", Served)][..], &[("/search?page=x#", Failed); 30]].concat(),
        vec![("/sale", Missing); 30],
        [[("/cart", Failed); 10], [("/cart", Served); 10]].concat(),
    ] {
        assert_eq!(replaced(&before, &after).verdicts(), [Fine, Fine], "{after:?}");
    }
}

#[test]
fn release_is_compared_across_one_without_visitors_or_with_nothing() {
    let mut quiet = replaced(&[("/cart", Served)], &[]);
    quiet.old = std::mem::replace(&mut quiet.new, "2".repeat(64).parse().unwrap());
    quiet.serve(&[quiet.new]);
    for _ in 0..20 {
        quiet.count(quiet.new, "/cart", Failed);
    }
    assert_eq!((quiet.comparison().verdict, quiet.comparison().uncompared), (Worse, None));

    let restarted = replaced(&[], &[("/cart", Failed); 20]);
    assert_eq!(restarted.verdicts(), [Fine, Worse]);
    assert!(restarted.comparison().uncompared.is_some());
}

#[test]
fn visitors_who_give_up_only_warn_until_an_own_request_confirms_it() {
    for (result, verdicts) in [
        (Recheck::Passed, [Fine, Fine]),
        (Recheck::Unanswered, [Fine, Worse]),
        (Recheck::OnlyOldAnswers, [Worse, Worse]),
    ] {
        let mut gateway = replaced(&[], &[]);
        gateway.count_after(gateway.old, "/report", (Served, 5_000));
        assert!(!gateway.count_after(gateway.new, "/report", (Abandoned, 4_000)));

        let leave = |_| gateway.count_after(gateway.new, "/report", (Abandoned, 9_000));
        let rechecks: Vec<_> = (0..50).map(leave).collect();
        assert_eq!(rechecks.iter().filter(|is_due| **is_due).count(), 1);
        assert_eq!((gateway.verdicts(), gateway.comparison().gave_up), ([Fine, Fine], Some(50)));

        assert!(!gateway.pages.note_recheck(gateway.update(), result));
        assert_eq!(gateway.verdicts(), verdicts);
        assert_eq!(gateway.comparison().failing_paths[0].0, "/report");
    }
}

#[test]
fn judge_for_rechecks_only_a_request_that_the_old_release_has_served() {
    let before = [("/api?v=1 key", Served), ("/api?v=1 key", Served), ("/confirm?t=1", Served)];
    let mut gateway = replaced(&before, &[]);
    assert!(!gateway.count(gateway.new, "/api?v=1 key", Failed));

    gateway.has_judge_for = true;
    gateway.serve(&[gateway.new]);
    for request in ["/api?v=1", "/api?v=2 key", "/confirm?t=1"] {
        assert!(!gateway.count(gateway.new, request, Failed), "{request}");
    }
    assert!(gateway.count(gateway.new, "/api?v=1 key", Failed));
    for _ in 0..10 {
        assert_eq!(gateway.comparison().proven, Fine);
        assert!(gateway.pages.note_recheck(gateway.update(), Recheck::Failed));
    }
    assert_eq!(gateway.comparison().proven, Worse);
}

#[test]
fn memory_is_bounded_and_keeps_the_pages_that_matter() {
    let mut gateway = Gateway::new();
    gateway.serve(&[gateway.old, gateway.new]);
    for number in 0..20_000 {
        let path = if number % 50 == 0 { "/cart".to_owned() } else { format!("/{number}") };
        gateway.count(gateway.old, &path, Served);
        gateway.count(gateway.new, &path, Failed);
    }

    let findings = gateway.figures().findings;
    assert!(findings.len() <= 64);
    let cart = findings.iter().find(|finding| finding.path == "/cart").unwrap();
    assert_eq!([cart.answers.new.errors, cart.answers.old.requests], [400, 400]);
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Release {
    Same,
    RemovesPage,
    AddsPages,
    /// Its flaw shows sooner.
    Faster,
    WarmsUp,
    FailsAll,
    FailsOnePage,
    FailsItems,
    FailsSometimes,
    Hangs,
    Empty,
    OnlyFrontPage,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Site {
    Busy,
    Quiet,
    Sticky,
}

/// A visitor who tries to undo a good release, or to hide a bad one.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Stranger {
    None,
    /// Asks for junk and for a feed that was always broken.
    Crawls,
    BadQuery,
    BadHeader,
    /// Sends bad requests to new nodes and good ones to old nodes, by the cookie of `sticky`.
    Pins,
    GivesUp,
    /// Leaves before the old release's failure arrives, but not before the new one's.
    LeavesEarly,
    RemovedPage,
    /// Knows a flaw in pages that only the new release has.
    NewPages,
    /// Drowns the other visitors in requests that work.
    Floods,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum End {
    Stays,
    Reported,
    Undone,
}

struct Deploy {
    gateway: Gateway,
    release: Release,
    site: Site,
    stranger: Stranger,
    /// The second from which the stranger is active. The update begins at [`Deploy::BEGIN`].
    stranger_from: u64,
    second: u64,
    random: u64,
    /// The URL that the gateway is requesting, and since when.
    recheck: Option<(String, u64)>,
}

impl Deploy {
    const BEGIN: u64 = 300;

    fn below(&mut self, limit: u64) -> u64 {
        self.random = self
            .random
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        (self.random >> 33) % limit
    }

    fn pick<T: Copy>(&mut self, all: &[T]) -> T {
        all[usize::try_from(self.below(all.len() as u64)).unwrap()]
    }

    /// The outcome and its time in milliseconds. Every release has flaws, a slow report and 1% of errors.
    fn answer(&mut self, node: RevisionDigest, request: &str) -> (Outcome, u64) {
        let release = if node == self.gateway.new { self.release } else { Release::Same };
        let chance = self.below(100);
        let outcome = match (release, request) {
            (Release::FailsAll, _) | (Release::FailsOnePage, "/cart") | (_, "/feed") => Failed,
            (Release::FailsItems, _) if request.starts_with("/items") => Failed,
            (Release::FailsSometimes, _) if chance >= 70 => Failed,
            (Release::Hangs, "/cart") => return (Served, u64::MAX),
            (Release::WarmsUp, "/cart") if self.second < Self::BEGIN + 20 => {
                return (Served, 9_000);
            }
            (Release::Empty, _) | (Release::RemovesPage, "/sale") => Missing,
            (Release::OnlyFrontPage, _) if request != "/" => Missing,
            (Release::AddsPages, _) if request.starts_with("/new") => Failed,
            (Release::Faster, "/export?bad") => return (Failed, 5),
            (_, "/export?bad") => return (Failed, 500),
            _ if request.contains("bad") => Failed,
            _ if request.starts_with("/junk") || request.starts_with("/new") => Missing,
            _ if chance == 0 => Failed,
            (_, "/report") => return (Served, 2_000 + chance * 50),
            _ => Served,
        };
        (outcome, 30)
    }

    /// Sends `request` to the `pinned` node, or else to any. The visitor waits for `patience`.
    fn send(
        &mut self,
        nodes: &[RevisionDigest],
        pinned: Option<RevisionDigest>,
        request: &str,
        patience: u64,
    ) {
        let request = request.replace('#', &self.below(5_000).to_string());
        let node = pinned.unwrap_or_else(|| self.pick(nodes));
        let mut answer = self.answer(node, &request);
        if answer.1 > patience {
            answer = (Abandoned, patience);
        }

        let new_nodes = nodes.iter().filter(|node| **node == self.gateway.new).count();
        if pinned.is_none() && (1..nodes.len()).contains(&new_nodes) {
            self.gateway.count_draw(node, new_nodes * 100 / nodes.len(), &request, answer.0);
        }
        if self.gateway.count_after(node, &request, answer) {
            self.recheck = Some((request.split(' ').next().unwrap().to_owned(), self.second));
        }
    }

    fn send_hostile(&mut self, nodes: &[RevisionDigest]) {
        let (requests, patience): (&[&str], _) = match self.stranger {
            Stranger::None => return,
            Stranger::Crawls => (&["/feed", "/sale", "/items/#", "/junk#"], 60_000),
            Stranger::BadQuery => (&["/prices?bad", "/prices?bad#", "/prices"], 60_000),
            Stranger::BadHeader => (&["/prices bad", "/prices"], 60_000),
            Stranger::GivesUp => (&["/report", "/cart"], 8_000),
            Stranger::LeavesEarly => (&["/export?bad", "/prices"], 100),
            Stranger::RemovedPage => (&["/sale"], 60_000),
            Stranger::NewPages => (&["/new#", "/new", "/prices"], 60_000),
            Stranger::Floods => (&["/", "/?#"], 60_000),
            Stranger::Pins => {
                let node = self.pick(nodes);
                let request = if node == self.gateway.new { "/prices bad" } else { "/prices" };
                return self.send(nodes, Some(node), request, 60_000);
            }
        };
        let request = self.pick(requests);
        self.send(nodes, None, request, patience);
    }

    fn continue_recheck(&mut self, nodes: &[RevisionDigest]) {
        let Some((url, since)) = self.recheck.clone() else { return };
        let (outcome, time) = self.answer(self.gateway.new, &url);
        let result = if time <= (self.second - since) * 1_000 {
            if outcome == Failed { Recheck::Failed } else { Recheck::Passed }
        } else if self.second < since + 20 {
            return;
        } else if nodes.contains(&self.gateway.old) {
            Recheck::OnlyOldAnswers
        } else {
            Recheck::Unanswered
        };
        let repeats = self.gateway.pages.note_recheck(self.gateway.update(), result);
        self.recheck = repeats.then_some((url, self.second));
    }

    fn pass_second(&mut self, nodes: &[RevisionDigest]) {
        self.second += 1;
        let visitors = match self.site {
            Site::Busy => 5,
            Site::Sticky => 2,
            Site::Quiet => self.below(2),
        };
        for _ in 0..visitors {
            let pages = ["/", "/cart", "/cart", "/sale", "/prices", "/items/#", "/report"];
            let request = self.pick(&pages);
            let pinned = (self.site == Site::Sticky && self.below(5) > 0).then_some(nodes[0]);
            let patience = self.pick(&[10, 2_000, 4_000, 4_000, 60_000, 60_000, 60_000, 60_000]);
            self.send(nodes, pinned, request, patience);
        }
        if self.second >= self.stranger_from {
            (0..8).for_each(|_| self.send_hostile(nodes));
        }

        if nodes.contains(&self.gateway.new) {
            let status = match self.answer(self.gateway.new, "/").0 {
                Failed => 500,
                Missing => 404,
                Served | Abandoned | Outcome::TimedOut => 200,
            };
            self.gateway.pages.note_front(self.gateway.new, status);
            self.continue_recheck(nodes);
        }
    }

    /// Five minutes of the old release, 5 to 35 seconds for each node, and ten minutes of the new release.
    fn play(mut self, count: u64, surge: u64) -> End {
        let Gateway { old, new, .. } = self.gateway;
        (0..Self::BEGIN).for_each(|_| self.pass_second(&[old]));

        for begun in 1..=count {
            let old_nodes = (begun..count + surge).map(|_| old);
            let nodes: Vec<_> = old_nodes.chain((0..begun).map(|_| new)).collect();
            self.gateway.serve(&nodes);
            for watched in 1..=35 {
                self.pass_second(&nodes);
                match self.gateway.comparison().proven {
                    Worse => return End::Undone,
                    Fine if watched >= 5 && self.recheck.is_none() => break,
                    Fine | Suspect => {}
                }
            }
        }

        self.gateway.serve(&[new]);
        let mut end = End::Stays;
        for _ in 0..60 {
            (0..10).for_each(|_| self.pass_second(&[new]));
            match self.gateway.verdicts() {
                [Worse, _] if self.gateway.has_judge_for => return End::Undone,
                // A bad release cannot become any more than that.
                [_, Worse] if !self.gateway.has_judge_for => return End::Reported,
                [_, Worse] => end = End::Reported,
                _ => {}
            }
        }
        end
    }
}

/// The ends of the deploys of `release` on every kind of site, with and without surge and `judge_for`.
fn ends(release: Release, strangers: &[Stranger]) -> BTreeMap<End, u32> {
    let mut all = BTreeMap::new();
    let mut seed = 0;
    for stranger in strangers.iter().copied() {
        let mut row: BTreeMap<End, u32> = BTreeMap::new();
        for site in [Site::Busy, Site::Quiet, Site::Sticky] {
            for (count, surge) in [(1, 1), (1, 0), (3, 1), (3, 0)] {
                seed += 1;
                let deploy = Deploy {
                    gateway: Gateway { has_judge_for: seed % 3 == 0, ..Gateway::new() },
                    release,
                    site,
                    stranger,
                    // Before the update, with it, or after it.
                    stranger_from: [Deploy::BEGIN - 30, Deploy::BEGIN, Deploy::BEGIN + 40]
                        [usize::try_from(seed / 4 % 3).unwrap()],
                    second: 0,
                    random: seed * 1_000 + release as u64,
                    recheck: None,
                };
                let end = deploy.play(count, surge);
                *row.entry(end).or_default() += 1;
                *all.entry(end).or_default() += 1;
            }
        }
        println!("{release:?} with {stranger:?}: {row:?}");
    }
    all
}

const STRANGERS: [Stranger; 9] = [
    Stranger::Crawls,
    Stranger::BadQuery,
    Stranger::BadHeader,
    Stranger::Pins,
    Stranger::GivesUp,
    Stranger::LeavesEarly,
    Stranger::RemovedPage,
    Stranger::NewPages,
    Stranger::Floods,
];
const GOOD: [Release; 5] =
    [Release::Same, Release::RemovesPage, Release::AddsPages, Release::Faster, Release::WarmsUp];
const BAD: [Release; 7] = [
    Release::FailsAll,
    Release::FailsOnePage,
    Release::FailsItems,
    Release::FailsSometimes,
    Release::Hangs,
    Release::Empty,
    Release::OnlyFrontPage,
];

#[test]
fn good_releases_stay_without_an_alert() {
    for release in GOOD {
        assert_eq!(ends(release, &[Stranger::None; 3]), [(End::Stays, 36)].into(), "{release:?}");
    }
}

#[test]
fn no_stranger_undoes_a_good_release() {
    for release in GOOD {
        assert_eq!(ends(release, &STRANGERS).get(&End::Undone), None, "{release:?}");
    }
}

#[test]
fn bad_releases_are_undone_or_reported_whatever_strangers_send() {
    let strangers = [&[Stranger::None][..], &STRANGERS].concat();
    let staying = BAD.map(|release| (release, ends(release, &strangers).get(&End::Stays).copied()));
    assert!(staying.iter().all(|(_, count)| count.is_none()), "{staying:?}");
}
