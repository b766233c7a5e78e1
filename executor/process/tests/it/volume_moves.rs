//! A directory that arrives from another host.

use std::{fs, path::PathBuf};

use executor_plugin::{ProviderEnv, ProviderFactory as _, ProviderOptions};
use executor_process::ProcessFactory;
use executor_secret::Secrets;
use executor_volume::{Volume, VolumeError, VolumeStore};
use reconciler_core::{
    desired::{VolumeAccess, VolumeSpec},
    id::{LogicalNodeId, Uuid},
};
use tempfile::TempDir;

struct Host {
    store: VolumeStore,
    dir: TempDir,
}

impl Host {
    fn new() -> Self {
        let dir = TempDir::new().unwrap();
        let env = ProviderEnv {
            state_dir: dir.path().to_owned(),
            base_dir: dir.path().to_owned(),
            secrets: Secrets::default(),
        };
        let store = ProcessFactory.volume_store(&ProviderOptions::new(), &env).unwrap().unwrap();
        Self { store, dir }
    }

    fn path(&self, file: &str) -> PathBuf {
        self.dir.path().join("volumes/data").join(file)
    }
}

fn volume(access: VolumeAccess) -> Volume {
    let mut spec = VolumeSpec::new("process".parse().unwrap());
    spec.access = access;
    Volume::new(Uuid::from_bytes([7; 16]), "data".parse().unwrap(), spec)
}

/// The bytes that a host sends for a volume with one file.
fn sent(volume: &Volume, slot: Option<&LogicalNodeId>, content: &str) -> Vec<u8> {
    let source = Host::new();
    let part = slot.map_or_else(|| volume.whole(), |slot| volume.part(slot));
    source.store.ensure(part).unwrap();
    fs::write(PathBuf::from(source.store.backend.location(part)).join("rows"), content).unwrap();
    let mut bytes = Vec::new();
    let header = source.store.stream(volume, slot, &mut bytes).unwrap().header;
    [bytes, header].concat()
}

#[test]
fn a_copy_is_replaced_by_the_next_until_it_is_put_to_use() {
    let volume = volume(VolumeAccess::Single);
    let target = Host::new();
    let receive = |text| target.store.receive(&volume, None, &mut &*sent(&volume, None, text));
    receive("first").unwrap();
    receive("second").unwrap();
    target.store.ensure(volume.whole()).unwrap();
    assert!(matches!(receive("late"), Err(VolumeError::Invalid(_))));
    assert_eq!(fs::read_to_string(target.path("rows")).unwrap(), "second");
    assert!(!target.store.report(&volume).unwrap().incomplete);
}

/// Files are written in parts of 16 MiB.
#[test]
fn files_of_no_part_one_part_and_more_arrive_whole() {
    let volume = volume(VolumeAccess::Single);
    let target = Host::new();
    let rows = "a row. ".repeat(3 << 20);
    for size in [0, 16 << 20, rows.len()] {
        let content = &rows[..size];
        target.store.receive(&volume, None, &mut &*sent(&volume, None, content)).unwrap();
        assert!(fs::read_to_string(target.path("rows")).unwrap() == content, "{size} bytes");
    }
}

#[test]
fn a_stream_that_is_cut_off_or_damaged_leaves_nothing() {
    let volume = volume(VolumeAccess::Single);
    let target = Host::new();
    let whole = sent(&volume, None, &"row ".repeat(2_000));
    let mut damaged = whole.clone();
    damaged[whole.len() / 2] ^= 1;
    let cut = (0..whole.len()).step_by(512).map(|length| &whole[..length]);
    for mut bytes in cut.chain([damaged.as_slice()]) {
        let length = bytes.len();
        assert!(target.store.receive(&volume, None, &mut bytes).is_err(), "{length} bytes");
        assert!(!target.path("").exists(), "{length} bytes");
    }
}

#[test]
fn a_per_slot_volume_arrives_slot_by_slot() {
    let volume = volume(VolumeAccess::PerSlot);
    let target = Host::new();
    target.store.receive(&volume, None, &mut std::io::empty()).unwrap();
    let slots: [LogicalNodeId; 2] = ["db-0", "db-1"].map(|slot| slot.parse().unwrap());
    for slot in &slots {
        let bytes = sent(&volume, Some(slot), &slot.to_string());
        target.store.receive(&volume, Some(slot), &mut bytes.as_slice()).unwrap();
    }
    assert_eq!(target.store.report(&volume).unwrap().slots, slots);
    assert_eq!(fs::read_to_string(target.path("db-1/rows")).unwrap(), "db-1");
}
