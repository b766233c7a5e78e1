//! Recovery from the files that a power loss leaves.

use std::{fs, path::Path, time::Duration};

use executor_output::Archive;
use executor_plugin::Provider;
use reconciler_core::effect::{ExitStatus, HookSight, Inspection, Listing, WorkloadState};

use crate::sandbox::{Sandbox, script, sleeper};

#[derive(Clone, Copy, Debug)]
enum Tear {
    Empty,
    Short,
    Zeros,
    Missing,
}

impl Tear {
    fn apply(self, path: &Path) {
        let bytes = fs::read(path).unwrap();
        match self {
            Self::Empty => fs::write(path, ""),
            Self::Short => fs::write(path, bytes.split_at(5).0),
            Self::Zeros => fs::write(path, vec![0; bytes.len()]),
            Self::Missing => fs::remove_file(path),
        }
        .unwrap();
    }
}

#[tokio::test]
async fn lease_with_a_torn_owner_is_replaced_and_keeps_its_data_and_output() {
    for tear in [Tear::Empty, Tear::Short, Tear::Zeros, Tear::Missing] {
        let mut sandbox = Sandbox::new();
        let node = sandbox.node(0, script("echo kept > file; echo logged"));
        let (leased, _) = sandbox.up(&node).await;
        sandbox.exited(&node).await;
        let dir = sandbox.dir(&node);
        for name in ["owner.json", "process.json", "../fence"] {
            tear.apply(&dir.join(name));
        }
        sandbox.restart();
        assert_eq!(sandbox.inspect(&node, Some(&leased)).await, Inspection::Absent, "{tear:?}");
        assert_eq!(sandbox.provider.list_owned(sandbox.run).await, Listing::Complete(Vec::new()));
        let logs = Archive::new(dir.parent().unwrap(), &node.slot).paths();
        assert!(logs.iter().any(|log| fs::read(log).unwrap() == b"logged\n"), "{tear:?}");

        let next = sandbox.attempt(0, 2, script("grep -q kept file"));
        sandbox.up(&next).await;
        assert_eq!(sandbox.exited(&next).await.0, ExitStatus::Code(0), "{tear:?}");
    }
}

#[tokio::test]
async fn torn_records_give_an_unknown_outcome_and_block_nothing() {
    for tear in [Tear::Empty, Tear::Short, Tear::Zeros] {
        let mut sandbox = Sandbox::new();
        let node = sandbox.node(0, sleeper());
        let (leased, workload) = sandbox.up(&node).await;
        sandbox.cancel(&node, &leased, &workload, Duration::ZERO).await.unwrap();
        sandbox.exited(&node).await;
        let dir = sandbox.dir(&node);
        tear.apply(&dir.join("process.json"));
        fs::copy(dir.join("process.json"), dir.join("hook.json")).unwrap();
        sandbox.restart();
        assert_eq!(sandbox.exited(&node).await.0, ExitStatus::Unknown, "{tear:?}");
        let seen = sandbox.inspect(&node, Some(&leased)).await;
        assert!(matches!(seen, Inspection::Present { hook: HookSight::Untold, .. }), "{seen:?}");
        sandbox.start(&node, &leased, 2).await.unwrap();
        assert!(matches!(sandbox.workload(&node).await, WorkloadState::Running { .. }));
        sandbox.destroy(&node, &leased).await.unwrap();
    }
}

#[tokio::test]
async fn lease_with_a_running_process_is_not_taken_for_torn() {
    let mut sandbox = Sandbox::new();
    let node = sandbox.node(0, sleeper());
    let (leased, _) = sandbox.up(&node).await;
    let path = sandbox.dir(&node).join("owner.json");
    let owner = fs::read(&path).unwrap();
    for name in ["owner.json", "process.json"] {
        Tear::Empty.apply(&path.with_file_name(name));
        sandbox.restart();
        assert!(matches!(sandbox.inspect(&node, None).await, Inspection::Unknown { .. }), "{name}");
    }
    fs::write(&path, owner).unwrap();
    sandbox.destroy(&node, &leased).await.unwrap();
}

#[tokio::test]
async fn files_of_a_workload_in_a_torn_lease_are_set_aside() {
    let mut sandbox = Sandbox::new();
    let node = sandbox.node(0, sleeper());
    sandbox.create(&node).await.unwrap();
    let dir = sandbox.dir(&node);
    fs::write(dir.join("table"), "rows").unwrap();
    Tear::Empty.apply(&dir.join("owner.json"));
    sandbox.restart();
    assert_eq!(sandbox.provider.list_owned(sandbox.run).await, Listing::Complete(Vec::new()));
    let mut entries = fs::read_dir(dir.parent().unwrap()).unwrap();
    assert!(entries.any(|entry| entry.unwrap().path().join("table").exists()));
}
