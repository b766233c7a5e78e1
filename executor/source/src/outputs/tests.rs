//! Transfers between two folders of this machine.

use std::{
    fs::{self, File},
    io::{self, BufRead, BufReader, Read as _, Write},
    os::unix::fs::symlink,
    path::Path,
    thread,
};

use tempfile::{TempDir, tempdir};

use super::{Home, Received, receive_missing, send_all, wire};

/// Connects both ends. The receiver gets at most `limit` bytes.
fn connect<T>(
    limit: u64,
    send: impl FnOnce(&mut dyn BufRead, &mut dyn Write) -> io::Result<()> + Send,
    receive: impl FnOnce(&mut dyn BufRead, &mut dyn Write) -> T,
) -> T {
    let ((data, mut sender), (requests, mut receiver)) = (io::pipe().unwrap(), io::pipe().unwrap());
    thread::scope(move |scope| {
        scope.spawn(move || drop(send(&mut BufReader::new(requests), &mut sender)));
        receive(&mut BufReader::new(data.take(limit)), &mut receiver)
    })
}

struct Ends(TempDir);

impl Ends {
    fn new() -> Self {
        Self(tempdir().unwrap())
    }

    fn path(&self, name: &str) -> std::path::PathBuf {
        self.0.path().join(name)
    }

    fn write(&self, name: &str, text: &str) {
        fs::create_dir_all(self.path(name).parent().unwrap()).unwrap();
        fs::write(self.path(name), text).unwrap();
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap_or_else(|_| "missing".to_owned())
    }

    fn home(&self, job: &str) -> Home {
        Home::open(&self.path("to"), "a-0", job.to_owned()).unwrap()
    }

    fn fetch(&self, job: &str, limit: u64) -> io::Result<Received> {
        let send = |from: &mut dyn BufRead, to: &mut dyn Write| {
            send_all(&self.path("node"), true, from, to)
        };
        connect(limit, send, |from, to| self.home(job).fetch(from, to))
    }
}

#[test]
fn broken_transfer_resumes_and_leaves_the_old_file_until_then() {
    let (ends, large) = (Ends::new(), "0123456789".repeat(10_000));
    ends.write("node/sub/a \n b", "old");
    ends.fetch("one", u64::MAX).unwrap();
    ends.write("node/sub/a \n b", &large);
    assert!(ends.fetch("one", 60_000).is_err());
    assert_eq!(ends.read("to/a-0/sub/a \n b"), "old");
    assert_eq!(ends.fetch("one", 60_000).unwrap().bytes, 100_000);
    assert_eq!(ends.read("to/a-0/sub/a \n b"), large);
    assert_eq!(ends.read("to/.levelhead/a-0/previous/sub/a \n b"), "old");
    assert!(ends.fetch("one", 500).is_ok(), "an unchanged file is not sent again");
}

#[test]
fn damaged_part_is_noticed_and_fetched_again() {
    let ends = Ends::new();
    ends.write("node/model", &"x".repeat(9_000));
    assert!(ends.fetch("one", 5_000).is_err());
    let part = fs::read_dir(ends.path("to/.levelhead/a-0/partial")).unwrap().next().unwrap();
    fs::write(part.unwrap().path(), "y").unwrap();
    assert_eq!(ends.fetch("one", u64::MAX).unwrap().left_out, [Path::new("model")]);
    assert_eq!(ends.read("to/a-0/model"), "missing");
    ends.fetch("one", u64::MAX).unwrap();
    assert_eq!(ends.read("to/a-0/model"), "x".repeat(9_000));
}

#[test]
fn file_that_is_being_written_does_not_replace_the_last_whole_one() {
    let ends = Ends::new();
    ends.write("node/step", "whole");
    ends.fetch("one", u64::MAX).unwrap();
    let mut open = File::create(ends.path("node/step")).unwrap();
    open.write_all(b"ha").unwrap();
    assert_eq!(ends.fetch("one", u64::MAX).unwrap().left_out, [Path::new("step")]);
    assert_eq!(ends.read("to/a-0/step"), "whole");
}

#[test]
fn another_run_neither_overwrites_the_results_nor_gets_them() {
    let ends = Ends::new();
    ends.write("node/old", "1");
    ends.fetch("one", u64::MAX).unwrap();
    fs::rename(ends.path("node/old"), ends.path("node/new")).unwrap();
    ends.fetch("one", u64::MAX).unwrap();
    for job in ["one", "two"] {
        let send =
            |from: &mut dyn BufRead, to: &mut dyn Write| ends.home(job).put_back(true, from, to);
        connect(u64::MAX, send, |from, to| receive_missing(&ends.path(job), from, to)).unwrap();
    }
    assert_eq!(
        ["one/new", "one/old", "two/new"].map(|it| ends.read(it)),
        ["1", "missing", "missing"]
    );
    ends.write("node/new", "22");
    ends.fetch("two", u64::MAX).unwrap();
    assert_eq!(
        ["to/a-0.1/old", "to/a-0.1/new", "to/a-0/new"].map(|it| ends.read(it)),
        ["1", "1", "22"]
    );
}

#[test]
fn nothing_is_written_outside_the_folder() {
    let ends = Ends::new();
    ends.write("node/first", "1");
    let version = wire::Version::of(&ends.path("node/first").metadata().unwrap());
    for path in ["../x", "a/../../x", ends.path("x").to_str().unwrap(), "", "."] {
        let mut list = Vec::new();
        wire::write(&mut list, &[(std::ffi::OsString::from(path), version)]).unwrap();
        let error = ends.home("one").fetch(&mut &list[..], &mut io::sink()).unwrap_err();
        assert!(error.to_string().contains("not a path within"), "{path}: {error}");
    }
    ends.fetch("one", u64::MAX).unwrap();
    ends.write("outside/x", "kept");
    symlink(ends.path("outside"), ends.path("to/a-0/link")).unwrap();
    ends.write("node/link/x", "new");
    ends.fetch("one", u64::MAX).unwrap();
    assert_eq!(["outside/x", "to/a-0/link/x"].map(|it| ends.read(it)), ["kept", "new"]);
}
