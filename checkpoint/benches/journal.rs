//! Measures the cost of durability: syncs and time per step, and recovery time.
//!
//! Times are also given in multiples of a raw sync (an append and `fdatasync`), which is measured
//! before and after. Run `cargo bench -p checkpoint --bench journal`, with `TMPDIR` on the disk to
//! measure. With the argument `etcd`, it measures a step on etcd instead.
#![expect(clippy::print_stdout, reason = "a bench reports on standard output")]
#![expect(clippy::unwrap_used, reason = "a benchmark may panic")]

#[expect(dead_code, reason = "the benchmark uses only some of the test fixtures")]
#[path = "../tests/it/support/builders.rs"]
mod world;

#[expect(dead_code, reason = "the benchmark causes no faults")]
#[path = "../tests/it/support/etcd.rs"]
mod members;

#[path = "journal/etcd.rs"]
mod etcd;
#[path = "journal/scale.rs"]
mod scale;

use std::{
    fs::File,
    io::Write as _,
    path::Path,
    time::{Duration, Instant},
};

use checkpoint::{
    model::{
        event::Subject,
        operation::{OperationWrite, Outcome},
        step::StepWrite,
    },
    sqlite::{
        Journal,
        maintenance::{finding::Integrity, verify},
    },
    store::{Commit, Store},
};
use reconciler_core::{
    checkpoint::StepMark,
    effect::{Action, Intent, NodeManagerCommand, idempotency_key},
    id::{OperationId, SessionId, StepId},
    observed::{Endpoint, LeaseFacts, LeaseId, ProviderMetadata},
    time::{Millis, Timestamp},
};
use rustix::time::{ClockId, clock_gettime};
use world::{asked, event, first_commit, home, intent, open, opened, pass, persist, put};

const STEPS: u64 = 10;
const WIDTH: u64 = 64;
const ROUNDS: u64 = 100;
const RECORDS: u32 = 10_000;

fn main() {
    let home = home();
    if std::env::args().any(|argument| argument == "etcd") {
        return etcd::compare(home.path());
    }
    let before = raw_sync(home.path());
    let chain = chain(&home.path().join("chain"));
    let wave = wave(&home.path().join("wave"));
    let queue = queue(&home.path().join("queue"));
    let after = raw_sync(home.path());
    let raw_sync = before.midpoint_with(after);
    let empty = chain.time / u32::try_from(chain.steps).unwrap();
    println!("raw sync: append 256 B + fdatasync   {before:>9.1?} before, {after:>9.1?} after");
    println!();
    println!(
        "{:<42}{:>10}{:>12}{:>14}{:>10}",
        "case", "steps", "syncs/step", "time/step", "raw syncs"
    );
    for (case, measured) in [
        ("one chain of 10 dependent steps", &chain),
        ("64 parallel chains, one pass per wave", &wave),
        ("64 single commits submitted at once", &queue),
    ] {
        let Measured { steps, syncs, time } = *measured;
        let each = time / u32::try_from(steps).unwrap();
        let raw_syncs = each.as_secs_f64() / raw_sync.as_secs_f64();
        let per_step = ratio(syncs, steps);
        println!("{case:<42}{steps:>10}{per_step:>12.3}{each:>14.1?}{raw_syncs:>10.2}");
    }
    println!();
    print_targets(&chain, &wave, raw_sync);
    println!();
    scale::after_many(&home.path().join("many"), raw_sync, empty);
    scale::bytes_per_step(&home.path().join("bytes"));
    recovery(&home.path().join("large"));
    println!(
        "raw sync: append 256 B + fdatasync   {:>9.1?} at the end",
        self::raw_sync(home.path())
    );
}

/// Prints the results next to their targets.
fn print_targets(chain: &Measured, wave: &Measured, raw_sync: Duration) {
    let each = |measured: &Measured| measured.time / u32::try_from(measured.steps).unwrap();
    let raw_syncs = each(chain).as_secs_f64() / raw_sync.as_secs_f64();
    println!("one chain: {:.2} syncs per step; target 1.3", ratio(chain.syncs, chain.steps));
    println!("one chain: {raw_syncs:.2} raw syncs of time per step; target 1.8");
    println!("64 chains: {:.3} syncs per step; target 0.05", ratio(wave.syncs, wave.steps));
    let rate = 1.0 / each(wave).as_secs_f64();
    println!("64 chains: {rate:.0} steps per second");
}

trait Midpoint {
    fn midpoint_with(self, other: Self) -> Self;
}

impl Midpoint for Duration {
    fn midpoint_with(self, other: Self) -> Self {
        (self + other) / 2
    }
}

struct Measured {
    steps: u64,
    syncs: u64,
    time: Duration,
}

fn ratio(a: u64, b: u64) -> f64 {
    f64::from(u32::try_from(a).unwrap()) / f64::from(u32::try_from(b).unwrap())
}

fn median(mut all: Vec<Duration>) -> Duration {
    all.sort_unstable();
    all[all.len() / 2]
}

/// The median time of one append and sync.
fn raw_sync(dir: &Path) -> Duration {
    let mut file = File::create(dir.join("floor")).unwrap();
    let block = [0x5a; 256];
    let mut once = || {
        let start = Instant::now();
        file.write_all(&block).unwrap();
        file.sync_data().unwrap();
        start.elapsed()
    };
    median((0..100).map(|_| once()).collect())
}

fn verified(step: u64) -> StepWrite {
    StepWrite {
        step: StepId::new(step),
        mark: StepMark::Verified,
        failure: None,
        result: "ok".into(),
        finished_at: Some(Timestamp::from_millis(step)),
    }
}

/// One step of a chain. The first creates a lease, and later ones alternately start and stop its
/// workload.
fn chain_step(journal: &Journal, step: u64, operation: u64, lane: u32, wave: u64) -> Intent {
    let first = intent(step, operation, lane, journal.fence());
    let Action::Command(NodeManagerCommand::CreateLease(request)) = &first.action else {
        return first;
    };
    if wave == 0 {
        return first;
    }
    let handle = ProviderMetadata::default;
    let lease = LeaseFacts { id: LeaseId::new("lease"), fence: first.fence, handle: handle() };
    let session = SessionId::new(wave);
    let command = if wave.is_multiple_of(2) {
        let grace = Millis::from_secs(5);
        NodeManagerCommand::CancelBootstrap { lease, session, workload: handle(), grace }
    } else {
        let (request, endpoint) = (request.clone(), Endpoint::default());
        let timeout = Millis::from_secs(5);
        NodeManagerCommand::StartBootstrap {
            request: Box::new(request),
            lease,
            endpoint,
            session,
            timeout,
        }
    };
    let key = idempotency_key(first.attempt.uuid, command.kind(), &wave.to_string());
    Intent { action: command.into(), key, ..first }
}

/// One pass over `width` chains: the previous wave's results and the next wave's intents, as the
/// driver writes them.
fn wave_commit(journal: &Journal, operation: u64, wave: u64, width: u64, base: u64) -> Commit {
    let number = |wave: u64, lane: u64| base + wave * width + lane + 1;
    let lanes = 0..width;
    let slot = |lane: u64| u32::try_from(lane).unwrap();
    let mut commit = Commit {
        at: Timestamp::from_millis(wave),
        pass: Some(pass(base + wave + 1)),
        records: lanes.clone().map(|lane| asked(slot(lane), wave)).collect(),
        events: vec![event(Subject::Run, "a wave", base + wave)],
        ..Commit::default()
    };
    if wave > 0 {
        commit.steps = lanes.clone().map(|lane| verified(number(wave - 1, lane))).collect();
    }
    if wave < STEPS {
        let next = |lane| chain_step(journal, number(wave, lane), operation, slot(lane), wave);
        commit.intents = lanes.map(next).collect();
    } else {
        commit.operations = vec![OperationWrite::Close {
            id: OperationId::new(operation),
            outcome: Outcome::Succeeded,
            superseded_by: None,
        }];
    }
    commit
}

/// Runs rounds of `width` chains, waiting for each commit.
fn chains(dir: &Path, width: u64) -> Measured {
    let (mut journal, _) = open(dir);
    let mut times = Vec::new();
    let mut syncs = 0;
    for round in 0..ROUNDS {
        let operation = round + 1;
        let base = round * STEPS * width;
        let open = Commit { operations: vec![opened(operation)], ..Commit::default() };
        persist(&mut journal, open).unwrap();
        let (start, before) = (Instant::now(), journal.stats().syncs);
        for wave in 0..=STEPS {
            let commit = wave_commit(&journal, operation, wave, width, base);
            persist(&mut journal, commit).unwrap();
        }
        times.push(start.elapsed());
        syncs += journal.stats().syncs - before;
    }
    Measured { steps: STEPS * width, syncs: syncs / ROUNDS, time: median(times) }
}

/// The time per step of a chain in a journal that already has data. Step ids start after `first`.
fn chains_after(dir: &Path, first: u64) -> Duration {
    let (mut journal, recovered) = open(dir);
    let mut times = Vec::new();
    for round in 0..ROUNDS {
        let operation = recovered.next_operation.get() + round;
        let open = Commit { operations: vec![opened(operation)], ..Commit::default() };
        persist(&mut journal, open).unwrap();
        let start = Instant::now();
        for wave in 0..=STEPS {
            let commit = wave_commit(&journal, operation, wave, 1, first + round * STEPS);
            persist(&mut journal, commit).unwrap();
        }
        times.push(start.elapsed());
    }
    median(times) / u32::try_from(STEPS).unwrap()
}

fn chain(dir: &Path) -> Measured {
    chains(dir, 1)
}

fn wave(dir: &Path) -> Measured {
    chains(dir, WIDTH)
}

/// Submits one-intent commits without waiting, so that the writer batches them.
fn queue(dir: &Path) -> Measured {
    let (mut journal, recovered) = open(dir);
    persist(&mut journal, first_commit()).unwrap();
    let mut times = Vec::new();
    let before = journal.stats().syncs;
    for round in 0..ROUNDS {
        let start = Instant::now();
        for lane in 0..WIDTH {
            let step = round * WIDTH + lane + 1;
            let one = intent(step, 1, u32::try_from(lane).unwrap(), recovered.fence);
            journal.submit(Commit { intents: vec![one], ..Commit::default() });
        }
        while let Some(answer) = journal.wait() {
            assert_eq!(answer.result.unwrap().len(), 1);
        }
        times.push(start.elapsed());
    }
    let syncs = (journal.stats().syncs - before) / ROUNDS;
    Measured { steps: WIDTH, syncs, time: median(times) }
}

/// Measures opening a journal with many records, and one with a large open operation.
fn recovery(dir: &Path) {
    let (mut journal, recovered) = open(dir);
    persist(&mut journal, first_commit()).unwrap();
    let records = (0..RECORDS).map(|index| put(index, 1)).collect();
    persist(&mut journal, Commit { records, ..Commit::default() }).unwrap();
    drop(journal);
    let size = std::fs::metadata(dir.join("journal.db")).unwrap().len() / 1_024;
    let (took, busy) = reopen(dir);
    println!("open with {RECORDS} records ({size} KiB)    {took:>9.1?}, {busy:.1?} of CPU time");
    let (mut journal, _) = open(dir);
    for part in 0..4_u64 {
        let step = |index: u32| u64::from(RECORDS) * part + u64::from(index) + 1;
        let next = |index| intent(step(index), 1, index, journal.fence());
        let commit = Commit { intents: (0..RECORDS).map(next).collect(), ..Commit::default() };
        let start = Instant::now();
        persist(&mut journal, commit).unwrap();
        println!("one pass with {RECORDS} intents               {:>9.1?}", start.elapsed());
    }
    drop(journal);
    assert!(recovered.records.is_empty());
    let (took, busy) = reopen(dir);
    println!("open with 40000 steps of an open operation   {took:>9.1?}, {busy:.1?} of CPU time");
    let start = Instant::now();
    let report = verify::journal(dir).unwrap();
    println!("verify of the same file (not on open)        {:>9.1?}", start.elapsed());
    assert_ne!(report.integrity, Integrity::Unrecoverable);
}

/// The median wall time and CPU time of opening the journal.
fn reopen(dir: &Path) -> (Duration, Duration) {
    let busy = || {
        let spent = clock_gettime(ClockId::ThreadCPUTime);
        Duration::new(spent.tv_sec.cast_unsigned(), u32::try_from(spent.tv_nsec).unwrap())
    };
    let once = || {
        let (start, spent) = (Instant::now(), busy());
        let (journal, recovered) = open(dir);
        let took = (start.elapsed(), busy().saturating_sub(spent));
        assert_eq!(recovered.records.len(), usize::try_from(RECORDS).unwrap());
        drop(journal);
        took
    };
    let (took, busy) = (0..5).map(|_| once()).unzip();
    (median(took), median(busy))
}
