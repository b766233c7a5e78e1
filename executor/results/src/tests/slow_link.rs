//! Generates trainers that go on saving and appending while a slow link carries their files.

use std::{
    fs::{self, File},
    io::{self, Write},
    os::unix::fs::MetadataExt as _,
    path::Path,
    time::{Duration, UNIX_EPOCH},
};

use proptest::{collection::vec, prelude::*, sample::select};

use super::transfers::{Ends, RUNNING, connect, run};
use crate::{Home, send_all};

/// More than a sender buffers, so that the link stalls within a file.
const WEIGHTS: usize = 100_000;

/// The way in which a trainer finds its newest save.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Loader {
    /// It overwrites one folder.
    OnlyOne,
    Name,
    Modified,
    Changed,
}

struct Trainer<'a> {
    ends: &'a Ends,
    loader: Loader,
    /// A binary file that stays open. Each save records its length.
    frames: Option<File>,
    step: u64,
}

impl Trainer<'_> {
    fn save(&mut self) {
        self.step += 1;
        let digit = u8::try_from(self.step % 10).unwrap();
        let mut length = 0;
        if let Some(frames) = &mut self.frames {
            frames.write_all(&vec![0xf0 + digit; WEIGHTS]).unwrap();
            length = frames.metadata().unwrap().len();
        }

        let folder = match self.loader {
            Loader::OnlyOne => "last".to_owned(),
            Loader::Name | Loader::Modified | Loader::Changed => format!("step_{}", self.step),
        };
        let files = [
            ("model", digit.to_string().repeat(WEIGHTS)),
            ("optimizer", digit.to_string().repeat(2 * WEIGHTS)),
            ("progress", format!("{} {length}", self.step)),
        ];
        for (name, content) in files {
            let path = format!("a-0/out/{folder}/{name}");
            self.ends.write(&path, &content);
            let at = UNIX_EPOCH + Duration::from_secs(self.step);
            File::open(self.ends.path(&path)).unwrap().set_modified(at).unwrap();
        }
    }

    /// Returns the step from which it goes on, and fails unless all files belong to that step.
    fn load(&self) -> u64 {
        let entries = fs::read_dir(self.ends.path("new/out")).unwrap();
        let folders = entries.map(|entry| entry.unwrap().path()).filter(|path| path.is_dir());
        let mut ranked: Vec<_> = folders.map(|folder| (self.rank(&folder), folder)).collect();
        ranked.sort();
        let (best, folder) = ranked.pop().unwrap();
        assert!(ranked.iter().all(|(rank, _)| *rank < best), "two saves look equally new");

        let read = |name: &str| fs::read_to_string(folder.join(name)).unwrap();
        let progress = read("progress");
        let (step, length) = progress.split_once(' ').unwrap();
        let digit = &step[step.len() - 1..];
        assert!(read("model") == digit.repeat(WEIGHTS), "the model is not of step {step}");
        assert!(read("optimizer") == digit.repeat(2 * WEIGHTS), "the optimizer is of another step");

        let frames = fs::metadata(self.ends.path("new/out/frames")).map_or(0, |file| file.len());
        assert!(frames >= length.parse().unwrap(), "{frames} of {length} bytes of frames");
        step.parse().unwrap()
    }

    fn rank(&self, folder: &Path) -> (i64, i64) {
        let facts = folder.metadata().unwrap();
        let name = folder.file_name().unwrap().to_str().unwrap();
        match self.loader {
            Loader::OnlyOne => (0, 0),
            Loader::Name => (name.trim_start_matches("step_").parse().unwrap(), 0),
            Loader::Modified => (facts.mtime(), facts.mtime_nsec()),
            Loader::Changed => (facts.ctime(), facts.ctime_nsec()),
        }
    }
}

/// A link that is so slow that the trainer saves again while the first file is on its way.
struct SlowLink<'a, 'b> {
    inner: &'a mut dyn Write,
    trainer: &'a mut Trainer<'b>,
    saves: u64,
    carried: usize,
}

impl Write for SlowLink<'_, '_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.inner.write(bytes)?;
        self.carried += written;
        while self.carried > WEIGHTS / 2 && self.saves > 0 {
            self.saves -= 1;
            self.trainer.save();
        }
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner.flush()
    }
}

/// Returns the number of bytes that the link has carried.
fn fetch(trainer: &mut Trainer<'_>, saves_meanwhile: u64) -> usize {
    let ends = trainer.ends;
    let mut carried = 0;
    let received = connect(
        u64::MAX,
        |from, to| {
            let mut link = SlowLink { inner: to, trainer, saves: saves_meanwhile, carried: 0 };
            send_all(&ends.path("a-0/out"), Some(Duration::ZERO), from, &mut link)?;
            carried = link.carried;
            Ok(())
        },
        |from, to| Home::open(&ends.path("to"), "a-0", run("one"))?.fetch(RUNNING, from, to),
    );
    received.unwrap();
    carried
}

fn trainer(ends: &Ends, loader: Loader, has_frames: bool) -> Trainer<'_> {
    ends.write("a-0/out/settings", "");
    let frames = has_frames.then(|| File::create(ends.path("a-0/out/frames")).unwrap());
    // By name, `step_9` comes after `step_10`.
    Trainer { ends, loader, frames, step: 7 }
}

#[test]
fn only_the_rest_of_a_growing_file_travels() {
    let ends = Ends::new();
    let mut trainer = trainer(&ends, Loader::OnlyOne, true);
    (0..10).for_each(|_| trainer.save());
    fetch(&mut trainer, 0);

    trainer.save();
    assert!(fetch(&mut trainer, 0) < 5 * WEIGHTS);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 40, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn resumed_trainer_loads_the_newest_save_that_has_arrived(
        loader in select(&[Loader::OnlyOne, Loader::Name, Loader::Modified, Loader::Changed]),
        has_frames: bool,
        fetches in vec((1..3_u64, 0..3_u64), 1..4),
    ) {
        let ends = Ends::new();
        let mut trainer = trainer(&ends, loader, has_frames);
        let mut arrived = 0;
        for (saves_before, saves_meanwhile) in fetches {
            (0..saves_before).for_each(|_| trainer.save());
            arrived = trainer.step;
            fetch(&mut trainer, saves_meanwhile);
        }

        ends.replacement();
        prop_assert_eq!(trainer.load(), arrived);
    }
}
