//! Transfers between two folders of this machine.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::{self, BufRead, BufReader, Read as _, Write},
    os::unix::fs::symlink,
    path::{Path, PathBuf},
    thread,
    time::{Duration, SystemTime},
};

use reconciler_model::time::Timestamp;
use tempfile::{TempDir, tempdir};

use crate::{
    FetchOptions, Home, Moment, Rank, Received, Resume, Run, put_back, restore,
    scan::Scan,
    send_all,
    wire::{self, Item, Kind, Listing},
};

pub(super) const RUNNING: FetchOptions =
    FetchOptions { moment: Moment::Running, mirror: false, keep: 3, round: Timestamp::ZERO };
pub(super) const MIRROR: FetchOptions = FetchOptions { mirror: true, ..RUNNING };
pub(super) const INTERRUPTED: FetchOptions =
    FetchOptions { moment: Moment::Interrupted, ..RUNNING };

/// Connects both ends. The receiver gets at most `limit` bytes.
pub(super) fn connect<T>(
    limit: u64,
    send: impl FnOnce(&mut dyn BufRead, &mut dyn Write) -> io::Result<()> + Send,
    receive: impl FnOnce(&mut dyn BufRead, &mut dyn Write) -> T,
) -> T {
    let (data, mut sender) = io::pipe().unwrap();
    let (requests, mut receiver) = io::pipe().unwrap();
    thread::scope(move |scope| {
        scope.spawn(move || drop(send(&mut BufReader::new(requests), &mut sender)));
        receive(&mut BufReader::new(data.take(limit)), &mut receiver)
    })
}

pub(super) fn run(id: &str) -> Run {
    Run { id: id.to_owned(), code: id.to_owned(), attempt: "1".to_owned(), resumes: true }
}

/// The node of the slot `a-0` has its outputs in `a-0/out`, and the driver in `to/a-0`.
pub(super) struct Ends(TempDir);

impl Ends {
    pub(super) fn new() -> Self {
        Self(tempdir().unwrap())
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    pub(super) fn write(&self, name: &str, text: &str) {
        fs::create_dir_all(self.path(name).parent().unwrap()).unwrap();
        fs::write(self.path(name), text).unwrap();
    }

    /// Writes files into the outputs of `slot`.
    pub(super) fn save(&self, slot: &str, names: &str) {
        for name in names.split(' ') {
            self.write(&format!("{slot}/out/{name}"), slot);
        }
    }

    pub(super) fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap_or_else(|_| "missing".to_owned())
    }

    pub(super) fn list(&self, folder: &str) -> String {
        let found = Scan::of(&self.path(folder)).unwrap().found;
        found.iter().map(|one| one.item.path().to_str().unwrap()).collect::<Vec<_>>().join(" ")
    }

    pub(super) fn try_fetch(
        &self,
        slot: &str,
        job: &str,
        options: FetchOptions,
        limit: u64,
    ) -> io::Result<Received> {
        let settle = (options.moment == Moment::Running).then_some(Duration::ZERO);
        connect(
            limit,
            |from, to| send_all(&self.path(slot).join("out"), settle, from, to),
            |from, to| Home::open(&self.path("to"), slot, run(job))?.fetch(options, from, to),
        )
    }

    pub(super) fn fetch(&self, options: FetchOptions) -> Received {
        self.try_fetch("a-0", "one", options, u64::MAX).unwrap()
    }

    /// Restores `slot` on the machine `data`, and lists its outputs.
    pub(super) fn restore_as(
        &self,
        (slot, run): (&str, &Run),
        ranks: &[(String, Run)],
        data: &str,
    ) -> String {
        let own = &Rank { slot: slot.to_owned(), run: run.clone() };
        let ranks: Vec<_> = ranks.iter().cloned().map(|(slot, run)| Rank { slot, run }).collect();
        let resume = Resume { own, ranks: &ranks, revision: &run.code, has_failed: true };
        connect(
            u64::MAX,
            |from, to| put_back(&self.path("to"), &resume, from, to).map(drop),
            |from, to| restore(&self.path(data), Path::new("out"), from, to),
        )
        .unwrap();
        self.list(&format!("{data}/out"))
    }

    /// The outputs that a replacement on a new machine finds.
    pub(super) fn replacement(&self) -> String {
        drop(fs::remove_dir_all(self.path("new")));
        self.restore_as(("a-0", &run("one")), &[], "new")
    }
}

#[test]
fn broken_transfer_resumes_and_leaves_the_old_file_until_then() {
    let ends = Ends::new();
    let large = "0123456789".repeat(10_000);
    let fetch = |limit| ends.try_fetch("a-0", "one", RUNNING, limit);
    ends.write("a-0/out/sub/a \n b", "old");
    ends.fetch(RUNNING);
    ends.write("a-0/out/sub/a \n b", &large);
    assert!(fetch(60_000).is_err());
    assert_eq!(ends.read("to/a-0/sub/a \n b"), "old");
    assert_eq!(fetch(60_000).unwrap().bytes, 100_000);
    assert_eq!(ends.read("to/a-0/sub/a \n b"), large);
    assert_eq!(ends.read("to/.levelhead/a-0/previous/sub/a \n b"), "old");
    assert!(fetch(500).is_ok(), "an unchanged file is not sent again");
}

#[test]
fn damaged_part_is_noticed_and_fetched_again() {
    let ends = Ends::new();
    ends.write("a-0/out/model", &"x".repeat(9_000));
    assert!(ends.try_fetch("a-0", "one", RUNNING, 5_000).is_err());
    let part = fs::read_dir(ends.path("to/.levelhead/a-0/partial")).unwrap().next().unwrap();
    fs::write(part.unwrap().path(), "y").unwrap();
    ends.fetch(RUNNING);
    assert_eq!(ends.read("to/a-0/model"), "x".repeat(9_000));
}

#[test]
fn a_save_is_not_named_after_a_large_file_that_stays_the_same() {
    let ends = Ends::new();
    ends.write("a-0/out/distances", &"x".repeat(1_000));
    ends.write("a-0/out/state", "first");
    ends.fetch(RUNNING);

    ends.write("a-0/out/state", "other one");
    assert_eq!(ends.fetch(RUNNING).save.unwrap(), Path::new("state"));
}

#[test]
fn save_in_place_replaces_no_file_of_the_last_whole_one() {
    let ends = Ends::new();
    ends.save("a-0", "model optimizer");
    ends.fetch(RUNNING);
    ends.write("a-0/out/model", "newer");
    let mut open = File::create(ends.path("a-0/out/optimizer")).unwrap();
    open.write_all(b"ha").unwrap();
    assert_eq!(ends.fetch(RUNNING).obstacle, None);
    assert_eq!(ends.fetch(RUNNING).obstacle, None);
    assert_eq!(ends.fetch(RUNNING).obstacle.unwrap(), Path::new("optimizer"));
    ends.replacement();
    assert_eq!([ends.read("new/out/model"), ends.read("new/out/optimizer")], ["a-0", "a-0"]);
    // A file that is always open is no save.
    for minutes in [0, 5, 10] {
        let round = Timestamp::from_millis(minutes * 60_000);
        assert_eq!(ends.fetch(FetchOptions { round, ..RUNNING }).obstacle, None);
    }
    assert_eq!(ends.read("to/a-0/model"), "newer");
}

#[test]
fn replacement_gets_no_half_checkpoint_and_nothing_that_was_deleted() {
    let ends = Ends::new();
    ends.save("a-0", "checkpoint-9/config checkpoint-9/weights checkpoint-10/config");
    let first = "checkpoint-9/config checkpoint-9/weights";
    let open = File::create(ends.path("a-0/out/checkpoint-10/weights")).unwrap();
    assert_eq!((ends.fetch(RUNNING).files, ends.replacement().as_str()), (2, first));
    ends.save("a-0", "checkpoint-10/weights");
    drop(open);

    fs::remove_dir_all(ends.path("a-0/out/checkpoint-9")).unwrap();
    ends.write("a-0/out/checkpoint-11/config", "");
    assert_eq!(ends.fetch(INTERRUPTED).files, 3, "the last fetch takes every file");
    assert_eq!(ends.replacement(), "checkpoint-10/config checkpoint-10/weights");
    assert_eq!(ends.read("to/a-0/checkpoint-9/config"), "a-0");
}

#[test]
fn checkpoint_that_keeps_changing_is_left_out() {
    let ends = Ends::new();
    ends.save("a-0", "step-1/a");
    ends.fetch(RUNNING);
    let is_done = std::sync::atomic::AtomicBool::new(false);
    thread::scope(|scope| {
        ends.save("a-0", "step-2/a");
        scope.spawn(|| {
            while !is_done.load(std::sync::atomic::Ordering::Relaxed) {
                ends.save("a-0", "step-2/a");
            }
        });
        let fetched = connect(
            u64::MAX,
            |from, to| send_all(&ends.path("a-0/out"), Some(Duration::from_millis(500)), from, to),
            |from, to| Home::open(&ends.path("to"), "a-0", run("one"))?.fetch(RUNNING, from, to),
        );
        is_done.store(true, std::sync::atomic::Ordering::Relaxed);
        fetched.unwrap();
    });
    assert_eq!(ends.replacement(), "step-1/a");
}

#[test]
fn mirror_deletes_only_once_a_newer_checkpoint_is_here() {
    let ends = Ends::new();
    ends.save("a-0", "step-1/weights notes");
    ends.fetch(MIRROR);
    ends.write("to/a-0/mine", "kept");
    fs::remove_dir_all(ends.path("a-0/out/step-1")).unwrap();
    assert_eq!(ends.fetch(MIRROR).surplus, 3);
    assert_eq!(ends.replacement(), "notes step-1/weights");
    ends.save("a-0", "step-2/weights");
    assert_eq!(ends.fetch(MIRROR).surplus, 0);
    assert_eq!(ends.list("to/a-0"), "mine notes step-2/weights");
}

#[test]
fn small_save_stays_while_a_much_larger_successor_is_open() {
    let ends = Ends::new();
    ends.save("a-0", "config.yaml model_100.pt");
    ends.fetch(MIRROR);

    fs::remove_file(ends.path("a-0/out/model_100.pt")).unwrap();
    let open = File::create(ends.path("a-0/out/model_200.pt")).unwrap();
    open.set_len(2_000_000).unwrap();
    ends.fetch(MIRROR);
    assert_eq!(ends.replacement(), "config.yaml model_100.pt");
}

#[test]
fn open_log_comes_home_as_it_grows() {
    for name in ["metrics.csv", "events.out.tfevents.17.host", "output"] {
        let ends = Ends::new();
        ends.save("a-0", "model");
        let lines = "1,0.5\n".repeat(2_000);
        let mut log = File::create(ends.path("a-0/out").join(name)).unwrap();
        log.write_all(lines.as_bytes()).unwrap();
        ends.fetch(RUNNING);
        log.write_all(b"2,0.4\n").unwrap();
        ends.try_fetch("a-0", "one", RUNNING, 2_000).unwrap();
        assert_eq!(ends.read(&format!("to/a-0/{name}")), lines + "2,0.4\n");
    }
}

#[test]
fn links_to_folders_and_empty_folders_return() {
    let ends = Ends::new();
    ends.save("a-0", "step-5/weights");
    ends.write("data/x", "outside");
    fs::create_dir_all(ends.path("a-0/out/links/empty")).unwrap();
    symlink(ends.path("a-0/out/step-5"), ends.path("a-0/out/links/last")).unwrap();
    symlink(ends.path("data"), ends.path("a-0/out/data")).unwrap();
    ends.fetch(RUNNING);
    assert_eq!(ends.list("to/a-0"), "links/empty links/last step-5/weights");
    assert_eq!(ends.replacement(), "data links/empty links/last step-5/weights");
    assert_eq!(fs::read_link(ends.path("new/out/links/last")).unwrap(), Path::new("../step-5"));
    assert_eq!(ends.read("new/out/data/x"), "outside");
}

#[test]
fn another_run_neither_overwrites_the_results_nor_finds_them() {
    let ends = Ends::new();
    ends.restore_as(("a-0", &run("one")), &[], "a-0");
    ends.save("a-0", "model");
    ends.fetch(RUNNING);
    assert_eq!(ends.restore_as(("a-0", &run("two")), &[], "a-0"), "");
    assert_eq!(ends.read("a-0/.levelhead/earlier/1/model"), "a-0");
    ends.write("a-0/out/model", "second");
    ends.try_fetch("a-0", "two", RUNNING, u64::MAX).unwrap();
    assert_eq!([ends.read("to/a-0.1/model"), ends.read("to/a-0/model")], ["a-0", "second"]);
}

#[test]
fn own_machine_keeps_its_files_only_if_they_are_newer_than_the_state() {
    let ends = Ends::new();
    let restore = || ends.restore_as(("a-0", &run("one")), &[], "a-0");
    restore();
    ends.save("a-0", "step-1/a step-1/b");
    ends.fetch(RUNNING);
    ends.write("a-0/out/step-2/a", "");
    assert_eq!(restore(), "step-1/a step-1/b step-2/a");
    ends.fetch(INTERRUPTED);
    assert_eq!(restore(), "step-1/a step-1/b");
    assert_eq!(ends.list("a-0/.levelhead/displaced"), "step-2/a");
}

#[test]
fn ranks_get_the_newest_checkpoint_that_has_all_their_parts() {
    let ends = Ends::new();
    let ranks = ["a-0", "a-1"].map(|slot| (slot.to_owned(), run("one")));
    let restart = || {
        for (slot, _) in &ranks {
            ends.try_fetch(slot, "one", INTERRUPTED, u64::MAX).unwrap();
        }
        ranks.each_ref().map(|(slot, run)| ends.restore_as((slot, run), &ranks, slot))
    };
    for (slot, run) in &ranks {
        ends.restore_as((slot, run), &ranks, slot);
    }
    // Rank 0 has deleted the first checkpoint, and rank 1 has not saved the last.
    ends.save("a-0", "step-2/model step-3/model");
    ends.save("a-1", "step-1/rng1 step-2/rng1");
    assert_eq!(restart(), ["step-2/model step-2/rng1"; 2]);

    fs::remove_dir_all(ends.path("a-0/out/step-2")).unwrap();
    ends.save("a-0", "step-3/model");
    ends.save("a-1", "step-3/rng1");
    assert_eq!(restart(), ["step-3/model step-3/rng1"; 2]);
    assert_eq!(ends.list("to/a-1"), "step-1/rng1 step-2/rng1 step-3/rng1");
}

#[test]
fn file_in_place_of_the_folder_is_fetched() {
    let ends = Ends::new();
    ends.write("a-0/out", "weights");
    ends.fetch(INTERRUPTED);
    assert_eq!(ends.read("to/a-0/out"), "weights");
}

#[test]
fn list_of_the_last_release_is_put_back() {
    let ends = Ends::new();
    ends.write("to/a-0/m", "1");
    let version = r#"{"size":1,"modified":{"secs_since_epoch":1,"nanos_since_epoch":0},"is_executable":false}"#;
    let list = format!(r#"{{"job":"one","files":[[{{"Unix":[109]}},{version}]]}}"#);
    ends.write("to/.levelhead/a-0/files.json", &list);
    assert_eq!(ends.replacement(), "m");
}

#[test]
fn nothing_is_written_outside_the_folder() {
    let ends = Ends::new();
    ends.save("a-0", "first");
    let file = Kind::File(wire::Version::of(&ends.path("a-0/out/first").metadata().unwrap()));
    let absolute = ends.path("x");
    let paths = ["../x", "a/../../x", absolute.to_str().unwrap(), "", ".", ".levelhead/run.json"];
    let links = ["..", "/etc"].map(|target| Item::new("link", Kind::Link(target.into())));
    for item in paths.map(|path| Item::new(path, file.clone())).into_iter().chain(links) {
        let mut sent = Vec::new();
        let items = vec![item];
        wire::write(
            &mut sent,
            &Listing { items, unsettled: BTreeMap::new(), now: SystemTime::now() },
        )
        .unwrap();
        let mut home = Home::open(&ends.path("to"), "a-0", run("one")).unwrap();
        let error = home.fetch(RUNNING, &mut &sent[..], &mut io::sink()).unwrap_err();
        assert!(error.to_string().contains("not a path within"), "{error}");
    }
    ends.fetch(RUNNING);
    ends.write("outside/x", "kept");
    symlink(ends.path("outside"), ends.path("to/a-0/link")).unwrap();
    ends.write("a-0/out/link/x", "new");
    ends.fetch(RUNNING);
    assert_eq!([ends.read("outside/x"), ends.read("to/a-0/link/x")], ["kept", "new"]);
}
