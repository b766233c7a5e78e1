//! Generates ways of saving, and preempts each at any moment.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    os::unix::fs::FileExt as _,
    time::{Duration, UNIX_EPOCH},
};

use proptest::{
    collection::{btree_set, vec},
    prelude::*,
    sample::select,
};

use super::transfers::{Ends, RUNNING, run};
use crate::{FetchOptions, Moment};

const SAVES: usize = 4;
/// The bytes of half a file.
const HALF: usize = 5_000;
/// The default of `restart.attempts`, without the preemption.
const STARTS: usize = 4;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Way {
    InPlace,
    Rename,
    DeleteFirst,
    DeleteAfter,
    KeepAll,
    HeldOpen,
}

#[derive(Debug)]
struct Trainer {
    way: Way,
    /// The start of the paths of each save. One that ends with a slash is a folder.
    prefixes: Vec<String>,
    files: Vec<String>,
}

enum Action {
    Create(String),
    Write { path: String, half: usize, save: usize },
    Close(String),
    Rename(String, String),
    Delete(String),
}

impl Trainer {
    fn paths(&self, save: usize) -> Vec<String> {
        let keeps_names = matches!(self.way, Way::InPlace | Way::Rename | Way::HeldOpen);
        let prefix = &self.prefixes[if keeps_names { 0 } else { save }];
        self.files.iter().map(|file| format!("a-0/out/{prefix}{file}")).collect()
    }

    fn actions(&self, save: usize) -> Vec<Action> {
        let deletes = |way| {
            let paths = if self.way == way && save > 0 { self.paths(save - 1) } else { Vec::new() };
            paths.into_iter().map(Action::Delete)
        };
        let mut actions: Vec<_> = deletes(Way::DeleteFirst).collect();
        for target in self.paths(save) {
            let path = if self.way == Way::Rename { format!("{target}~") } else { target.clone() };
            actions.extend(
                (self.way != Way::HeldOpen || save == 0).then(|| Action::Create(path.clone())),
            );
            actions.extend((0..2).map(|half| Action::Write { path: path.clone(), half, save }));
            actions.extend((self.way != Way::HeldOpen).then(|| Action::Close(path.clone())));
            actions.extend((self.way == Way::Rename).then_some(Action::Rename(path, target)));
        }
        actions.extend(deletes(Way::DeleteAfter));
        actions
    }

    /// Loads the newest save of which it finds a file, and fails unless all of that is there.
    fn load(&self, ends: &Ends) -> Result<Option<usize>, ()> {
        let mut saves = (0..SAVES).rev().map(|save| self.paths(save));
        let Some(paths) = saves.find(|paths| paths.iter().any(|path| ends.path(path).exists()))
        else {
            return Ok(None);
        };
        let is_whole = |save: &usize| {
            paths.iter().all(|path| ends.read(path) == save.to_string().repeat(2 * HALF))
        };
        (0..SAVES).find(is_whole).map(Some).ok_or(())
    }
}

fn perform(ends: &Ends, open: &mut BTreeMap<String, File>, action: Action, tick: u64) {
    match action {
        Action::Create(path) => {
            ends.write(&path, "");
            open.insert(path.clone(), File::create(ends.path(&path)).unwrap());
        }
        Action::Write { path, half, save } => {
            open[&path]
                .write_all_at(save.to_string().repeat(HALF).as_bytes(), (half * HALF) as u64)
                .unwrap();
            open[&path].set_modified(UNIX_EPOCH + Duration::from_secs(tick)).unwrap();
        }
        Action::Close(path) => drop(open.remove(&path)),
        Action::Rename(from, to) => fs::rename(ends.path(&from), ends.path(&to)).unwrap(),
        Action::Delete(path) => fs::remove_file(ends.path(&path)).unwrap(),
    }
}

fn trainers() -> impl Strategy<Value = Trainer> {
    let ways = select(&[
        Way::InPlace,
        Way::Rename,
        Way::DeleteFirst,
        Way::DeleteAfter,
        Way::KeepAll,
        Way::HeldOpen,
    ]);
    let numbered = "([a-z]{3}_|checkpoint-|)"
        .prop_map(|word| (1..=SAVES).map(|save| format!("{word}{save}00")).collect());
    let prefixes = prop_oneof![numbered, btree_set("[a-z]{6}", SAVES)];
    let files = btree_set("[a-z]{3,6}(|[.](pt|txt|csv|[a-z]{2}))", 1..4);
    (ways, prefixes, "[/_]", files).prop_map(|(way, prefixes, end, files)| Trainer {
        way,
        prefixes: prefixes.into_iter().map(|prefix| prefix + &end).collect(),
        files: files.into_iter().collect(),
    })
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn job_goes_on_from_a_state_that_loads(
        trainer in trainers(),
        fetched_after in vec(any::<bool>(), SAVES),
        fetched_during in btree_set(0..60_u64, 0..3),
        end in 0..60_u64,
        has_last_fetch: bool,
        mirror: bool,
    ) {
        let ends = Ends::new();
        let fetch = |moment| ends.fetch(FetchOptions { moment, mirror, ..RUNNING });
        let mut open = BTreeMap::new();
        let mut safe = None;
        let mut tick = 0;
        'run: for (save, is_fetched) in fetched_after.into_iter().enumerate() {
            for action in trainer.actions(save) {
                if tick == end {
                    break 'run;
                }
                tick += 1;
                perform(&ends, &mut open, action, tick);
                if fetched_during.contains(&tick) {
                    fetch(Moment::Running);
                }
            }
            if is_fetched {
                fetch(Moment::Running);
                safe = Some(save);
            }
        }
        drop(open);
        if has_last_fetch {
            fetch(Moment::Interrupted);
        }
        drop(fs::remove_dir_all(ends.path("a-0")));
        let loaded = (0..STARTS).find_map(|_| {
            ends.restore_as(("a-0", &run("one")), &[], "a-0");
            trainer.load(&ends).map_err(|()| fetch(Moment::FailedEarly)).ok()
        });
        prop_assert!(loaded.flatten() >= safe, "loaded {:?} of {:?}", loaded, safe);
    }
}
