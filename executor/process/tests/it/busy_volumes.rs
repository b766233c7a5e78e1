//! Copies of a volume that a node is writing to.

use std::{
    fs,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    process::Command,
    time::UNIX_EPOCH,
};

use executor_os::table::is_stopped;
use executor_plugin::{ProviderFactory as _, ProviderOptions};
use executor_process::ProcessFactory;
use executor_volume::{Manifest, Volume, VolumeError, VolumeStore};
use reconciler_core::{
    desired::{BootSpec, VolumeSpec},
    time::Millis,
};
use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;

use crate::sandbox::{Sandbox, argv, pid_of, until};

/// Counts in the first bytes of a mapped file, and then in its last bytes.
const MAPPED: &str = "
import mmap, time
file = open('counts', 'w+b'); file.write(bytes(8 << 20)); file.flush()
counts = memoryview(mmap.mmap(file.fileno(), 0)).cast('Q')
counts[0] = counts[-1] = 1
open('ready', 'w')
while True:
    counts[0] += 1; counts[-1] += 1; time.sleep(0.0002)
";

/// Appends to `a` and then to `z`, in a thread of a process that has left its session.
const DETACHED: &str = "
import threading, time
def append():
    a, z = open('a', 'ab', 0), open('z', 'ab', 0)
    open('ready', 'w')
    while os.getppid() == parent:
        a.write(b'.'); z.write(b'.'); time.sleep(0.0002)
    os._exit(0)
open('ballast', 'wb').write(bytes(8 << 20))
parent = os.getpid()
if os.fork() == 0:
    os.setsid(); threading.Thread(target=append).start()
time.sleep(120)
";

struct Busy {
    sandbox: Sandbox,
    store: VolumeStore,
    volume: Volume,
    dir: TempDir,
    pid: Pid,
}

impl Busy {
    /// Runs a Python program in a volume below `parent`. `None` without Python.
    async fn start(parent: &Path, program: &str) -> Option<Self> {
        if Command::new("python3").arg("--version").output().is_err() {
            executor_testing::skip::missing("python3");
            return None;
        }

        let sandbox = Sandbox::new();
        let dir = TempDir::new_in(parent).unwrap();
        let path = dir.path().to_str().unwrap();
        let mut spec = VolumeSpec::new("process".parse().unwrap());
        spec.name = Some(path.to_owned());
        spec.external = true;
        let mut volume = Volume::new(sandbox.run, "data".parse().unwrap(), spec);
        volume.pause_max = Some(Millis::from_secs(20));

        let program = format!("import os, sys; os.chdir(sys.argv[1])\n{program}");
        let command = argv(&["python3", "-c", &program, path]);
        let node = sandbox.node(0, BootSpec { command, ..BootSpec::default() });
        let (_, workload) = sandbox.up(&node).await;
        // A sandbox has no records of volumes from which the provider could write this.
        fs::write(sandbox.dir(&node).join("volumes.json"), r#"{"data":true}"#).unwrap();
        until("the node writes", || dir.path().join("ready").exists()).await;

        let store = ProcessFactory.volume_store(&ProviderOptions::new(), &sandbox.provider_env);
        let store = store.unwrap().unwrap();
        let pid = Pid::from_raw(pid_of(&workload)).unwrap();
        Some(Self { sandbox, store, volume, dir, pid })
    }

    fn archive(&self) -> PathBuf {
        self.sandbox.provider_env.base_dir.join("data.tar")
    }

    fn save(&self) -> Result<Manifest, VolumeError> {
        let saved = self.store.save(&self.volume, None, &self.archive());
        assert!(!self.sandbox.provider_env.state_dir.join("volume-state/data/copy").exists());
        saved.map(|saved| saved.manifest.unwrap())
    }

    fn archived(&self, file: &str) -> Vec<u8> {
        let mut tar = Command::new("tar");
        tar.arg("-xOf").arg(self.archive()).arg(format!("data/{file}")).output().unwrap().stdout
    }
}

/// The second directory is on a disk, where the first may be in memory.
#[tokio::test]
async fn python_writes_through_a_memory_map_are_copied_at_one_moment() {
    let temporary = Busy::start(&std::env::temp_dir(), MAPPED).await;
    let on_disk = Busy::start(Path::new(env!("CARGO_TARGET_TMPDIR")), MAPPED).await;

    for busy in temporary.into_iter().chain(on_disk) {
        let file = busy.dir.path().join("counts");
        until("the file looks unchanged", || {
            let now = UNIX_EPOCH.elapsed().unwrap().as_secs().cast_signed();
            now - file.metadata().unwrap().ctime() >= 2
        })
        .await;

        assert!(busy.save().unwrap().is_consistent());
        let bytes = busy.archived("counts");
        let first = u64::from_ne_bytes(*bytes.first_chunk().unwrap());
        let last = u64::from_ne_bytes(*bytes.last_chunk().unwrap());
        assert!(first == last || first == last + 1, "{first} and {last}");
        assert!(!is_stopped(busy.pid));
    }
}

#[tokio::test]
async fn python_thread_of_a_detached_child_is_paused_too() {
    let Some(busy) = Busy::start(&std::env::temp_dir(), DETACHED).await else { return };
    assert!(busy.save().unwrap().is_consistent());

    let (first, last) = (busy.archived("a").len(), busy.archived("z").len());
    assert!(first == last || first == last + 1, "{first} and {last}");
    let length = || busy.dir.path().join("a").metadata().unwrap().len();
    until("it writes again", || length() > first as u64 + 1).await;
}

#[tokio::test]
async fn python_process_that_a_person_has_stopped_stays_stopped() {
    let Some(busy) = Busy::start(&std::env::temp_dir(), DETACHED).await else { return };
    kill_process(busy.pid, Signal::STOP).unwrap();
    until("it has stopped", || is_stopped(busy.pid)).await;

    assert!(busy.save().unwrap().is_consistent());
    assert!(is_stopped(busy.pid));
}

#[tokio::test]
async fn python_writer_is_resumed_by_the_next_copy_if_its_watchdog_was_killed_too() {
    let Some(busy) = Busy::start(&std::env::temp_dir(), MAPPED).await else { return };
    let start = crate::sandbox::start_of(busy.pid.as_raw_pid()).unwrap();
    let state = busy.sandbox.provider_env.state_dir.join("volume-state/data");
    fs::create_dir_all(state.join("copy")).unwrap();
    fs::write(state.join("paused"), format!("{} {start}\n", busy.pid.as_raw_pid())).unwrap();
    kill_process(busy.pid, Signal::STOP).unwrap();
    until("it has stopped", || is_stopped(busy.pid)).await;

    busy.save().unwrap();
    assert!(!is_stopped(busy.pid));
}

#[tokio::test]
async fn python_writer_that_cannot_be_paused_in_time_gets_no_archive() {
    let Some(mut busy) = Busy::start(&std::env::temp_dir(), DETACHED).await else { return };
    busy.volume.pause_max = Some(Millis::new(1));

    let error = busy.save().unwrap_err();
    assert!(matches!(error, VolumeError::Changed(_)), "{error}");
    assert!(!busy.archive().exists() && !is_stopped(busy.pid));
}
