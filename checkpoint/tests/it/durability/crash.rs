//! After a crash at any point, acknowledged commits are present and no commit is partial.

use std::{
    env, fs,
    io::{BufRead as _, BufReader, Write as _},
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use checkpoint::{
    memory::MemoryStore,
    model::{
        event::Subject,
        operation::{OperationWrite, Outcome},
        record::RecordWrite,
        recovered::Recovered,
        step::StepWrite,
    },
    sqlite::reader::Reader,
    store::{Commit, Store},
};
use reconciler_core::{
    checkpoint::StepMark,
    id::{Fence, OperationId, StepId},
    time::Timestamp,
};

use crate::support::builders::{
    event, facts, first_commit, gone, home, open, opened, persist, put, record, slot, step_commit,
};

const CHILD_DIR: &str = "LEVELHEAD_TEST_CHILD_DIR";

/// A few commits that insert, update and delete every kind of row.
fn commits_of_every_kind(fence: Fence) -> Vec<Commit> {
    let mut all = vec![first_commit()];
    for n in 1..=4 {
        all.push(step_commit(n, 1, u32::try_from(n).unwrap() - 1, fence));
        all.push(Commit {
            at: Timestamp::from_millis(100 + n),
            steps: vec![StepWrite {
                step: StepId::new(n),
                mark: StepMark::Verified,
                failure: None,
                result: "ok".into(),
                finished_at: Some(Timestamp::from_millis(100 + n)),
            }],
            events: vec![event(Subject::Slot(slot(0)), "sent", 100 + n)],
            ..Commit::default()
        });
    }
    let close = OperationWrite::Close {
        id: OperationId::new(1),
        outcome: Outcome::Succeeded,
        superseded_by: None,
    };
    all.push(Commit { operations: vec![close, opened(2)], ..Commit::default() });
    all.push(Commit { records: vec![gone(3, 8_000)], ..Commit::default() });
    let reaped = RecordWrite::Remove(slot(3));
    all.push(Commit { records: vec![reaped, put(0, 9_000)], ..Commit::default() });
    all
}

/// The state of the in-memory store after each commit.
fn prefixes(fence: Fence) -> Vec<Recovered> {
    let mut model = MemoryStore::new();
    let mut states = vec![facts(model.recovered())];
    assert_eq!(model.fence(), fence);
    for commit in commits_of_every_kind(fence) {
        model.submit(commit);
        model.poll().unwrap().result.unwrap();
        states.push(facts(model.recovered()));
    }
    states
}

fn file(dir: &Path, end: &str) -> PathBuf {
    dir.join(format!("journal.db{end}"))
}

fn read(dir: &Path) -> Recovered {
    facts(Reader::open(dir).unwrap().recovered().unwrap())
}

/// Writes a database and its WAL to a directory, as a power cut would leave them.
fn write_files(dir: &Path, db: &[u8], log: &[u8]) {
    fs::create_dir_all(dir).unwrap();
    for end in ["", "-wal", "-shm"] {
        let path = file(dir, end);
        if path.exists() {
            fs::remove_file(path).unwrap();
        }
    }
    fs::write(file(dir, ""), db).unwrap();
    fs::write(file(dir, "-wal"), log).unwrap();
}

#[test]
fn acknowledged_commit_is_already_on_disk() {
    let home = home();
    let (dir, copy) = (home.path().join("run"), home.path().join("copy"));
    let (mut journal, recovered) = open(&dir);
    let states = prefixes(recovered.fence);
    for (commit, state) in commits_of_every_kind(recovered.fence).into_iter().zip(&states[1..]) {
        let n_intents = commit.intents.len();
        let sealed = persist(&mut journal, commit).unwrap();
        assert_eq!(sealed.len(), n_intents);
        let (db, log) = (fs::read(file(&dir, "")).unwrap(), fs::read(file(&dir, "-wal")).unwrap());
        write_files(&copy, &db, &log);
        let found = read(&copy);
        assert_eq!(&found, state);
        for durable in sealed {
            let operation = &found.open_operations[0];
            assert!(operation.steps.iter().any(|step| step.step == durable.step()));
        }
    }
}

/// The WAL is cut at every 512-byte boundary, with and without garbage after the cut.
#[test]
fn torn_wal_gives_a_prefix_of_the_commits() {
    let home = home();
    let (dir, copy) = (home.path().join("run"), home.path().join("copy"));
    let (mut journal, recovered) = open(&dir);
    let states = prefixes(recovered.fence);
    // The database file predates the first commit, so all commits below are in the WAL.
    let mut ends = vec![fs::metadata(file(&dir, "-wal")).unwrap().len()];
    for commit in commits_of_every_kind(recovered.fence) {
        persist(&mut journal, commit).unwrap();
        ends.push(fs::metadata(file(&dir, "-wal")).unwrap().len());
    }
    let (db, log) = (fs::read(file(&dir, "")).unwrap(), fs::read(file(&dir, "-wal")).unwrap());
    let first = usize::try_from(ends[0]).unwrap();
    for cut in (first..=log.len()).step_by(512) {
        let whole = ends.iter().filter(|end| usize::try_from(**end).unwrap() <= cut).count() - 1;
        write_files(&copy, &db, &log[..cut]);
        assert_eq!(read(&copy), states[whole], "cut at {cut}");
        let mut torn = log[..cut].to_vec();
        torn.resize((cut + 2_048).min(log.len()), 0xa5);
        write_files(&copy, &db, &torn);
        assert_eq!(read(&copy), states[whole], "garbage from {cut}");
    }
}

#[test]
fn driver_continues_after_a_torn_wal() {
    let home = home();
    let (dir, copy) = (home.path().join("run"), home.path().join("copy"));
    let (mut journal, recovered) = open(&dir);
    for commit in commits_of_every_kind(recovered.fence) {
        persist(&mut journal, commit).unwrap();
    }
    let (db, log) = (fs::read(file(&dir, "")).unwrap(), fs::read(file(&dir, "-wal")).unwrap());
    let states = prefixes(recovered.fence);
    write_files(&copy, &db, &log[..log.len() - 512]);
    let (mut journal, recovered) = open(&copy);
    assert_eq!(facts(recovered.clone()), states[states.len() - 2]);
    assert_eq!(recovered.fence, Fence::new(2));
    persist(&mut journal, step_commit(9, 2, 1, recovered.fence)).unwrap();
}

/// The child process of the next test. It commits and prints each acknowledgement until it is
/// killed.
#[test]
fn child_that_commits_until_it_is_killed() {
    let Some(dir) = env::var_os(CHILD_DIR) else { return };
    let (mut journal, recovered) = open(Path::new(&dir));
    persist(&mut journal, first_commit()).unwrap();
    let mut out = std::io::stdout();
    for step in 1.. {
        let index = u32::try_from(step % 50).unwrap();
        persist(&mut journal, step_commit(step, 1, index, recovered.fence)).unwrap();
        writeln!(out, "kept {step}").unwrap();
        out.flush().unwrap();
    }
}

#[test]
fn killed_driver_loses_no_acknowledged_commit() {
    let home = home();
    let dir = home.path().join("run");
    let mut child = Command::new(env::current_exe().unwrap())
        .args([
            "--exact",
            "durability::crash::child_that_commits_until_it_is_killed",
            "--nocapture",
        ])
        .env(CHILD_DIR, &dir)
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let lines = BufReader::new(child.stdout.take().unwrap()).lines();
    let kept = |line: String| line.strip_prefix("kept ")?.parse::<u64>().ok();
    let last = lines.map_while(Result::ok).filter_map(kept).find(|step| *step >= 40).unwrap();
    child.kill().unwrap();
    child.wait().unwrap();
    let (_journal, recovered) = open(&dir);
    assert_eq!(recovered.fence, Fence::new(2));
    let steps = &recovered.open_operations[0].steps;
    assert!(steps.len() as u64 >= last);
    assert!(steps.iter().zip(1..).all(|(step, n)| step.step == StepId::new(n)));
    assert_eq!(recovered.last_pass.get(), steps.len() as u64);
    let newest = recovered.records.iter().map(|record| record.since).max().unwrap();
    assert_eq!(newest, record(0, recovered.last_pass.get()).since);
}
