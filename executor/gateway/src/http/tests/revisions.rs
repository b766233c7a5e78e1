//! A service during an update.

use std::sync::atomic::Ordering;

use reconciler_model::{
    observed::{
        answers::{Period, Tally, Update},
        pages::Judging,
    },
    time::Timestamp,
};

use tokio::{
    io::AsyncWriteExt as _,
    time::{Duration, sleep, timeout},
};

use super::support::{DEADLINE, Node, Site, entry, get, revision, until};
use crate::protocol::{Entry, FrontRequest, Lineup, Options};

/// An update to the revision of node 2. Each node has the revision of its number.
fn updating(serving: &[&Node], stopping: &[&Node]) -> Entry {
    let mut entry = entry(serving, Options::default());
    let attempts = serving.iter().chain(stopping).map(|node| node.route.attempt);
    let lineup = Lineup {
        update: Some(Update { target: revision(2), since: Timestamp::ZERO }),
        revisions: attempts.map(|attempt| (attempt, revision(attempt.as_bytes()[0]))).collect(),
        stopping: stopping.iter().map(|node| node.route.attempt).collect(),
        ..Lineup::default()
    };
    entry.lineups.insert("web".to_owned(), lineup);
    entry
}

#[tokio::test]
async fn asset_is_found_on_the_other_revision_until_its_last_node_has_stopped() {
    let (old, new) = (Node::start(1).await, Node::start(2).await);
    let mut site = Site::start(&updating(&[&old, &new], &[])).await;
    for name in ["web-1", "web-2"].repeat(20) {
        assert_eq!(site.ask(get(&format!("a.test/{name}.css"))).await.status, 200);
    }
    for _ in 0..20 {
        let script = get("a.test/web-1.js").header("sec-fetch-dest", "script");
        assert_eq!(site.ask(script).await.header("x-node"), "web-1");
    }
    site.logs(" web-2 unused").await;
    let missing = site.ask(get("a.test/none.css")).await;
    assert_eq!((missing.status.as_u16(), missing.header("cache-control")), (404, "no-store"));
    // A request that may change something is not repeated.
    let post = || get("a.test/web-1.css").method("POST");
    timeout(DEADLINE, async { while site.ask(post()).await.status != 404 {} }).await.unwrap();

    site.apply(&updating(&[&new], &[&old]));
    let needed_until =
        |site: &Site| site.share.services["web"].revisions.needed_until(old.route.attempt, None);
    assert!(needed_until(&site).is_some());
    assert_eq!(site.ask(get("a.test/web-1.css")).await.status, 200);
    assert_eq!(site.ask(get("a.test/")).await.header("x-node"), "web-2");

    site.apply(&updating(&[&new], &[]));
    assert_eq!(needed_until(&site), None);
    assert_eq!(site.ask(get("a.test/web-1.css")).await.status, 404);
}

#[tokio::test]
async fn a_rejected_revision_serves_no_page_whose_assets_may_be_gone() {
    let old = Node::start(1).await;
    let new = Node::start(2).await;
    let mut entry = updating(&[&old, &new], &[]);
    let lineup = entry.lineups.get_mut("web").unwrap();
    (lineup.update, lineup.only_with_assets) = (None, Some(revision(1)));
    let site = Site::start(&entry).await;
    for _ in 0..20 {
        assert_eq!(site.ask(get("a.test/")).await.header("x-node"), "web-1");
    }
}

#[tokio::test]
async fn only_node_still_gives_assets_but_no_pages_while_it_is_replaced() {
    let old = Node::start(1).await;
    let mut site = Site::start(&updating(&[&old], &[])).await;
    site.apply(&updating(&[], &[&old]));
    assert_eq!(site.ask(get("a.test/web-1.css")).await.status, 200);
    assert_eq!(site.ask(get("a.test/")).await.status, 503);
}

#[tokio::test]
async fn answers_are_counted_by_revision_and_by_table_for_an_earlier_driver() {
    let (old, new) = (Node::start(1).await, Node::start(2).await);
    let mut site = Site::start(&updating(&[&old, &new], &[])).await;
    let mut failed = 0;
    // In turn, the same node would get every request for the first path.
    for _ in 0..40 {
        failed += u32::from(site.ask(get("a.test/fails-on/web-2?token=1")).await.status == 500);
        site.ask(get("a.test/")).await;
    }
    assert!((1..40).contains(&failed), "{failed}");
    let to_new = new.begun.load(Ordering::SeqCst).try_into().unwrap();
    site.apply(&updating(&[&new], &[&old]));
    site.ask(get("a.test/")).await;
    let answers = &site.share.answers()["web"];
    let tally = |errors, requests| Tally { requests, errors };
    let periods = [
        Period { new: tally(failed, to_new), old: tally(0, 80 - to_new) },
        Period { new: tally(0, 1), old: tally(0, 0) },
    ];
    assert_eq!(answers.periods, periods);
    assert_eq!(answers.failing_paths, [("/fails-on/web-2".to_owned(), failed)].into());
}

fn judged(serving: &[&Node]) -> Entry {
    let mut entry = updating(serving, &[]);
    let lineup = entry.lineups.get_mut("web").unwrap();
    lineup.judging = Some(Judging {
        update: lineup.update.unwrap(),
        prior: revision(1),
        steady_since: Some(Timestamp::ZERO),
    });
    lineup.front_page =
        Some(FrontRequest { host: "a.test".into(), path: "/".into(), is_https: false });
    entry
}

const NOT_FOUND: &str = "HTTP/1.0 404 No\r\n\r\n";

#[tokio::test]
async fn no_page_and_no_refusal_is_tried_on_the_other_revision() {
    for (path, response) in [
        ("/removed", NOT_FOUND),
        ("/photo.png", "HTTP/1.0 403 No\r\nContent-Type: text/html\r\n\r\n"),
        ("/unsubscribe", "HTTP/1.0 200 OK\r\nContent-Type: text/html\r\n\r\n"),
    ] {
        let (old, new) = (Node::start(1).await, Node::answering(response).await);
        let mut site = Site::start(&updating(&[&old], &[])).await;
        site.apply(&updating(&[&new], &[&old]));
        site.ask(get(&format!("a.test{path}")).header("sec-fetch-dest", "image")).await;
        assert_eq!(old.begun.load(Ordering::SeqCst), 0, "{path}");
    }
}

#[tokio::test]
async fn node_without_a_front_page_gets_no_visitor() {
    let (old, new) = (Node::start(1).await, Node::answering(NOT_FOUND).await);
    let mut site = Site::start(&judged(&[&old])).await;
    until("the old node is asked", || site.share.figures()["web"].front.old == Some(200)).await;
    site.apply(&judged(&[&old, &new]));
    for _ in 0..30 {
        assert_eq!(site.ask(get("a.test/")).await.status, 200);
    }
    until("the check is repeated", || site.share.figures()["web"].front.failures >= 2).await;
}

#[tokio::test]
async fn visitor_who_gives_up_is_counted() {
    let new = Node::start(2).await;
    let site = Site::start(&judged(&[&new])).await;
    let mut visitor = site.connect().await;
    visitor.write_all(b"GET /hang HTTP/1.1\r\nHost: a.test\r\n\r\n").await.unwrap();
    until("it follows the front page", || new.begun.load(Ordering::SeqCst) == 2).await;
    sleep(Duration::from_secs(1)).await;
    drop(visitor);
    until("it is an error", || site.share.figures()["web"].paths.values().eq(["/hang"])).await;
    let errors =
        || site.share.counts()["web"].recent.iter().map(|period| period.errors).sum::<u64>();
    until("the traffic has it too", || errors() == 1).await;
}

#[tokio::test]
async fn error_behind_the_redirect_of_a_front_page_counts() {
    let mut entry = judged(&[&Node::start(1).await, &Node::start(2).await]);
    entry.lineups.get_mut("web").unwrap().front_page.as_mut().unwrap().path = "/moved".into();
    let site = Site::start(&entry).await;
    until("the new node fails", || site.share.figures()["web"].front.failures > 0).await;
}

#[tokio::test]
async fn body_that_breaks_off_is_an_error() {
    let new = Node::answering("HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nhalf").await;
    let site = Site::start(&judged(&[&new])).await;
    let mut visitor = site.connect().await;
    visitor.write_all(b"GET /cut HTTP/1.1\r\nHost: a.test\r\n\r\n").await.unwrap();
    until("it is an error", || site.share.figures()["web"].paths.values().eq(["/cut"])).await;
}
