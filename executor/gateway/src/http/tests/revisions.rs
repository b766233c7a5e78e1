//! A service during an update.

use std::sync::atomic::Ordering;

use reconciler_model::{
    observed::{
        answers::{Period, Tally, Update},
        pages::{Figures, Judging},
    },
    time::Timestamp,
};

use tokio::{
    io::AsyncWriteExt as _,
    time::{Duration, sleep, timeout},
};

use super::support::{DEADLINE, Node, Site, entry, get, revision, until};
use crate::protocol::{Entry, FrontRequest, Lineup, Options, SentFigures};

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
async fn answers_of_the_overlap_are_counted_by_revision_for_an_earlier_driver() {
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
    let period = Period { new: tally(failed, to_new), old: tally(0, 80 - to_new) };
    assert_eq!(answers.periods, [period]);
}

fn figures(site: &Site) -> Figures {
    site.share.figures()["web"].figures.clone()
}

fn has_finding(site: &Site, path: &str) -> bool {
    figures(site).findings.iter().any(|finding| finding.path == path)
}

fn judged(serving: &[&Node]) -> Entry {
    let mut entry = updating(serving, &[]);
    let lineup = entry.lineups.get_mut("web").unwrap();
    lineup.judging = Some(Judging {
        update: lineup.update.unwrap(),
        prior: revision(1),
        steady_since: Some(Timestamp::ZERO),
        rechecks: false,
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
    until("the old node is asked", || figures(&site).front.old == Some(200)).await;
    site.apply(&judged(&[&old, &new]));
    for _ in 0..30 {
        assert_eq!(site.ask(get("a.test/")).await.status, 200);
    }
    until("the check is repeated", || figures(&site).front.failures >= 2).await;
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
    until("it is noted", || has_finding(&site, "/hang")).await;
    let errors =
        || site.share.counts()["web"].recent.iter().map(|period| period.errors).sum::<u64>();
    until("the traffic has it too", || errors() == 1).await;
}

#[tokio::test]
async fn error_behind_the_redirect_of_a_front_page_counts() {
    let mut entry = judged(&[&Node::start(1).await, &Node::start(2).await]);
    entry.lineups.get_mut("web").unwrap().front_page.as_mut().unwrap().path = "/moved".into();
    let site = Site::start(&entry).await;
    until("the new node fails", || figures(&site).front.failures > 0).await;
}

#[tokio::test]
async fn body_that_breaks_off_is_an_error() {
    let new = Node::answering("HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nhalf").await;
    let site = Site::start(&judged(&[&new])).await;
    let mut visitor = site.connect().await;
    visitor.write_all(b"GET /cut HTTP/1.1\r\nHost: a.test\r\n\r\n").await.unwrap();
    until("it is an error", || has_finding(&site, "/cut")).await;
}

#[tokio::test]
async fn visitor_who_picks_a_node_is_no_evidence() {
    let (old, new) = (Node::start(1).await, Node::start(2).await);
    let mut entry = judged(&[&old, &new]);
    entry.ingress.as_mut().unwrap().options.entry("web".to_owned()).or_default().sticky = true;
    let site = Site::start(&entry).await;
    until("the front page has passed", || figures(&site).front.has_passed()).await;

    let cookie = format!("levelhead-web={}", new.route.attempt);
    for _ in 0..20 {
        let pinned = get("a.test/fails-on/web-2").header("cookie", &cookie);
        assert_eq!(site.ask(pinned).await.status, 500);
    }
    assert_eq!(figures(&site).samples, []);

    site.ask(get("a.test/")).await;
    assert_eq!(figures(&site).samples.len(), 1);
}

#[tokio::test]
async fn url_that_used_to_work_is_rechecked_and_its_query_is_not_reported() {
    let (old, new) = (Node::start(1).await, Node::start(2).await);
    let mut site = Site::start(&updating(&[&old], &[])).await;
    let request = || get("a.test/fails-on/web-2?token=made-up");
    for _ in 0..2 {
        assert_eq!(site.ask(request()).await.status, 200);
    }

    let mut entry = judged(&[&new]);
    entry.lineups.get_mut("web").unwrap().judging.as_mut().unwrap().rechecks = true;
    site.apply(&entry);
    assert_eq!(site.ask(request()).await.status, 500);
    let is_repeated = || figures(&site).findings.iter().any(|page| page.failed_rechecks >= 2);
    until("the gateway repeats it", is_repeated).await;
    assert!(!serde_json::to_string(&site.share.figures()).unwrap().contains("made-up"));
}

#[tokio::test]
async fn figures_are_exchanged_with_release_0_1_4() {
    let (old, new) = (Node::start(1).await, Node::start(2).await);
    let site = Site::start(&judged(&[&old, &new])).await;
    until("the front page has passed", || figures(&site).front.has_passed()).await;
    site.ask(get("a.test/")).await;

    let mut sent = serde_json::to_value(&site.share.figures()["web"]).unwrap();
    let read = |sent| serde_json::from_value::<SentFigures>(sent).unwrap().figures;
    assert_eq!(read(sent.clone()), figures(&site));
    assert_eq!(sent["spans"][0]["requests"], 1);
    assert!(sent["spans"][0]["pages"]["0"]["free"]["new"].is_object(), "{sent}");

    // That release requires these fields, and sends no others.
    let released =
        "judging spans has_new_nodes has_overlapped old old_pages was_failing front paths";
    let fields = sent.as_object_mut().unwrap();
    fields.retain(|name, _| released.split(' ').any(|known| known == name));
    assert_eq!(fields.len(), 9);
    let from_old_gateway = read(sent);
    assert!(from_old_gateway.front.has_passed() && from_old_gateway.samples.is_empty());
}
