//! Measures how costs grow with a journal's size: time per step, restart time and bytes per step.
//!
//! `LEVELHEAD_BENCH_STEPS` sets the number of earlier steps. The targets are for one million.

use std::{
    fs,
    io::Write as _,
    path::Path,
    time::{Duration, Instant},
};

use checkpoint::{
    model::operation::{OperationWrite, Outcome},
    sqlite::Journal,
    store::{Commit, Store},
};
use reconciler_core::{id::OperationId, time::Timestamp};

use super::{
    chain, median, verified, wave_commit,
    world::{intent, open, opened, persist, put},
};

/// The default number of earlier steps: enough to show a trend, and quick to run.
const STEPS_DEFAULT: u64 = 50_000;
const NODES: u64 = 64;

fn steps() -> u64 {
    let asked = std::env::var("LEVELHEAD_BENCH_STEPS").ok();
    asked.and_then(|text| text.parse().ok()).unwrap_or(STEPS_DEFAULT)
}

/// Fills a journal with finished operations, up to the configured number of steps.
fn fill(journal: &mut Journal) -> u64 {
    let (mut done, mut operation) = (0, 0);
    while done < steps() {
        operation += 1;
        let base = 1_000_000 + done;
        let lanes = 0..NODES;
        let index = |lane: u64| u32::try_from(lane).unwrap();
        let fence = journal.fence();
        let begun = Commit {
            at: Timestamp::from_millis(done),
            operations: vec![opened(operation)],
            intents: lanes.clone().map(|n| intent(base + n, operation, index(n), fence)).collect(),
            records: lanes.clone().map(|n| put(index(n), done)).collect(),
            ..Commit::default()
        };
        let close = OperationWrite::Close {
            id: OperationId::new(operation),
            outcome: Outcome::Succeeded,
            superseded_by: None,
        };
        let ended = Commit {
            at: Timestamp::from_millis(done),
            steps: lanes.map(|n| verified(base + n)).collect(),
            operations: vec![close],
            ..Commit::default()
        };
        for commit in [begun, ended] {
            persist(journal, commit).unwrap();
        }
        done += NODES;
    }
    done
}

/// Measures a restart and further steps after many finished steps.
pub(crate) fn after_many(dir: &Path, raw_sync: Duration, empty: Duration) {
    let (mut journal, _) = open(dir);
    let done = fill(&mut journal);
    drop(journal);
    let read = read_back(&dir.join("plain"), done);
    let restart = || {
        let start = Instant::now();
        drop(open(dir));
        start.elapsed()
    };
    let restart = median((0..5).map(|_| restart()).collect());
    let times = |a: Duration, b: Duration| a.as_secs_f64() / b.as_secs_f64();
    println!(
        "restart after {done} finished steps        {restart:>9.1?}, {:.1} x reading as many \
         records back ({read:.1?}); target 10",
        times(restart, read)
    );
    // The step ids must not collide with those of the earlier steps.
    let measured = chain(&dir.with_extension("again"));
    let grown = super::chains_after(dir, done + 2_000_000);
    println!(
        "a chain after those steps                        {grown:>9.1?} per step, {:.2} x on an \
         empty journal ({empty:.1?}, again {:.1?}); target 1.1",
        times(grown, empty),
        measured.time / u32::try_from(measured.steps).unwrap()
    );
    let (waits, syncs) = stalls(dir, done + 4_000_000);
    println!(
        "longest latency of {} more steps      {:>9.1?}, {:.1} raw syncs; {:.1} for plain \
         appends; target 5",
        waits.len(),
        longest(&waits),
        times(longest(&waits), raw_sync),
        times(longest(&syncs), raw_sync)
    );
    let rare = |all: &[Duration]| times(all[all.len() - all.len() / 1_000 - 1], raw_sync);
    println!(
        "    99.9th percentile:            {:.1} raw syncs; {:.1} for plain appends",
        rare(&waits),
        rare(&syncs)
    );
}

/// The baseline for a restart: reading and checksumming `records` of 256 bytes from a plain file.
fn read_back(file: &Path, records: u64) -> Duration {
    const LEN: usize = 256;
    fs::write(file, vec![0x5a; LEN * usize::try_from(records).unwrap()]).unwrap();
    let once = || {
        let start = Instant::now();
        let bytes = fs::read(file).unwrap();
        let sum = |record: &[u8]| {
            let words =
                record.chunks_exact(8).map(|word| u64::from_le_bytes(word.try_into().unwrap()));
            words.fold(0_u64, |sum, word| sum.rotate_left(5) ^ word)
        };
        std::hint::black_box(bytes.chunks_exact(LEN).map(sum).fold(0, u64::wrapping_add));
        start.elapsed()
    };
    let taken = median((0..5).map(|_| once()).collect());
    fs::remove_file(file).unwrap();
    taken
}

fn longest(all: &[Duration]) -> Duration {
    all.last().copied().unwrap_or_default()
}

/// The sorted latencies of single commits while pruning is active, and of as many raw syncs on the
/// same disk.
fn stalls(dir: &Path, first: u64) -> (Vec<Duration>, Vec<Duration>) {
    const CHAINS: u64 = 500;
    let (mut journal, recovered) = open(dir);
    let mut file = fs::File::create(dir.join("raw")).unwrap();
    let (mut waits, mut syncs) = (Vec::new(), Vec::new());
    for round in 0..CHAINS {
        let operation = recovered.next_operation.get() + round;
        let open = Commit { operations: vec![opened(operation)], ..Commit::default() };
        persist(&mut journal, open).unwrap();
        for wave in 0..=super::STEPS {
            let commit = wave_commit(&journal, operation, wave, 1, first + round * super::STEPS);
            let start = Instant::now();
            persist(&mut journal, commit).unwrap();
            waits.push(start.elapsed());
        }
        for _ in 0..=super::STEPS {
            let start = Instant::now();
            file.write_all(&[0x5a; 256]).unwrap();
            file.sync_data().unwrap();
            syncs.push(start.elapsed());
        }
    }
    waits.sort_unstable();
    syncs.sort_unstable();
    (waits, syncs)
}

/// Measures the file space per step before compaction, and how much of it is the command's payload.
pub(crate) fn bytes_per_step(dir: &Path) {
    const STEPS: u64 = 20_000;
    let size = |dir: &Path| fs::metadata(dir.join("journal.db")).unwrap().len();
    let (mut journal, _) = open(dir);
    persist(&mut journal, Commit { operations: vec![opened(1)], ..Commit::default() }).unwrap();
    let fence = journal.fence();
    drop(journal);
    let before = size(dir);
    let (mut journal, recovered) = open(dir);
    assert!(recovered.fence > fence);
    let mut payload = 0;
    for part in 0..STEPS / NODES {
        let number = |lane: u64| part * NODES + lane + 1;
        let one = |lane| intent(number(lane), 1, u32::try_from(lane).unwrap(), recovered.fence);
        let intents: Vec<_> = (0..NODES).map(one).collect();
        payload +=
            intents.iter().map(|i| serde_json::to_vec(&i.action).unwrap().len()).sum::<usize>();
        journal.submit(Commit { intents, ..Commit::default() });
    }
    while let Some(answer) = journal.wait() {
        answer.result.unwrap();
    }
    drop(journal);
    let written = STEPS / NODES * NODES;
    let each = (size(dir) - before) / written;
    let payload = u64::try_from(payload).unwrap() / written;
    println!(
        "a step takes {each} bytes in the file, of which {payload} are payload; target 256 + \
         payload"
    );
}
