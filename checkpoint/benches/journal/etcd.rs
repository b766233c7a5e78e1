//! Compares a durable step on three etcd members with a bare transaction through the same gateway.

use std::{
    path::Path,
    time::{Duration, Instant},
};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use checkpoint::{
    etcd::{Cluster, Member, Settings},
    sqlite::Journal,
    store::Commit,
};
use serde_json::{Value, json};
use ureq::Agent;

use super::{
    ROUNDS, STEPS, WIDTH, median,
    members::Etcd,
    wave_commit,
    world::{RUN, claim, opened, persist},
};

pub(super) fn compare(dir: &Path) {
    let etcd = Etcd::start(3, &[]);
    println!("| Case | Per step | Bare transaction | Ratio |\n|---|---|---|---|");
    // One member may be etcd's leader, which answers sooner, so both sides use only the first.
    let endpoint = etcd.endpoints().remove(0);
    let agent: Agent = Agent::config_builder().proxy(None).build().into();
    for (case, width) in [("One step at a time", 1), ("64 steps in parallel", WIDTH)] {
        let settings = Settings::new(vec![endpoint.clone()], &format!("/bench-{width}"));
        let cluster = Cluster::new(settings, RUN, &dir.join(width.to_string())).unwrap();
        let leadership = cluster.join(Member::default()).unwrap().campaign().unwrap().unwrap();
        let (mut journal, _) = leadership.open_journal(&claim(), Box::new(|| {})).unwrap();
        // The two take turns, so that both see the same load.
        let round = |round| (step(&mut journal, round, width), bare(&agent, &endpoint));
        let (ours, theirs) = (0..ROUNDS).map(round).unzip();
        let (ours, theirs) = (median(ours), median(theirs));
        let ratio = ours.as_secs_f64() / theirs.as_secs_f64();
        println!("| {case} | {ours:.2?} | {theirs:.2?} | {ratio:.2} |");
    }
}

/// The time per step of one operation with `width` chains, including the commit that closes it.
fn step(journal: &mut Journal, round: u64, width: u64) -> Duration {
    let operation = round + 1;
    persist(journal, Commit { operations: vec![opened(operation)], ..Commit::default() }).unwrap();
    let start = Instant::now();
    for wave in 0..=STEPS {
        let commit = wave_commit(journal, operation, wave, width, round * STEPS * width);
        persist(journal, commit).unwrap();
    }
    start.elapsed() / u32::try_from(STEPS * width).unwrap()
}

/// The time of one transaction with one comparison and one put of 256 bytes.
fn bare(agent: &Agent, endpoint: &str) -> Duration {
    let put = json!({"key": STANDARD.encode("/bare"), "value": STANDARD.encode([0x5a; 256])});
    let absent =
        json!({"key": STANDARD.encode("/absent"), "target": "CREATE", "create_revision": 0});
    let body = json!({"compare": [absent], "success": [{"request_put": put}]}).to_string();
    let start = Instant::now();
    for _ in 0..STEPS {
        let mut response = agent.post(format!("{endpoint}/v3/kv/txn")).send(&body).unwrap();
        let bytes = response.body_mut().read_to_vec().unwrap();
        assert_eq!(serde_json::from_slice::<Value>(&bytes).unwrap()["succeeded"], true);
    }
    start.elapsed() / u32::try_from(STEPS).unwrap()
}
