//! Recovery from a driver crash, a modified record or a removed directory.

use std::{
    fs,
    os::unix::process::CommandExt,
    process::{Command, Stdio},
    time::Duration,
};

use executor_plugin::Provider;
use reconciler_core::{
    effect::{Certainty, ExitStatus, FailureClass, Inspection, Listing, WorkloadState},
    observed::ProviderMetadata,
};
use rustix::process::{Pid, Signal, kill_process};

use crate::sandbox::{
    Node, Sandbox, TIMEOUT, is_alive, pid_of, sleeper, start_of, tamper, until, verifying,
};

#[tokio::test]
async fn node_is_adopted_after_a_restart() {
    let mut sandbox = Sandbox::new();
    let node = sandbox.node(0, sleeper());
    let (leased, workload) = sandbox.up(&node).await;
    sandbox.restart();
    assert_eq!(
        sandbox.workload(&node).await,
        WorkloadState::Running { workload: workload.clone() }
    );
    assert_eq!(sandbox.create(&node).await.unwrap(), leased);
    assert_eq!(sandbox.start(&node, &leased, 1).await.unwrap(), workload);
    assert_eq!(sandbox.start(&node, &leased, 2).await.unwrap(), workload);
    let watch = tokio::spawn(sandbox.provider.watch(&leased.lease, &workload).unwrap());
    sandbox.cancel(&node, &leased, &workload, TIMEOUT).await.unwrap();
    let exit = tokio::time::timeout(TIMEOUT, watch).await.unwrap().unwrap();
    assert_eq!(exit.status, ExitStatus::Signal(15));
}

/// Starts `sleep` as a child of init, with the attempt UUID of `node` in its environment.
async fn orphan(node: &Node) -> i32 {
    let out = Command::new("setsid")
        .args(["-f", "sh", "-c", "echo $$; exec sleep 120 > /dev/null 2>&1"])
        .env("LEVELHEAD_ATTEMPT", node.attempt.uuid.to_string())
        .stderr(Stdio::null())
        .process_group(0)
        .output()
        .unwrap();
    let pid: i32 = String::from_utf8(out.stdout).unwrap().trim().parse().unwrap();
    // The output closes before the `exec`, during which the process has no readable environment.
    let read = |name: &str| fs::read(format!("/proc/{pid}/{name}")).unwrap_or_default();
    until("it sleeps", || read("cmdline").starts_with(b"sleep") && !read("environ").is_empty())
        .await;
    pid
}

/// The process is not a child of the provider, so its exit status cannot be read.
#[tokio::test]
async fn exit_of_an_adopted_node_is_noticed_without_a_status() {
    let sandbox = Sandbox::new();
    let node = sandbox.node(0, sleeper());
    let (leased, first) = sandbox.up(&node).await;
    sandbox.cancel(&node, &leased, &first, Duration::ZERO).await.unwrap();
    let pid = orphan(&node).await;
    tamper(&sandbox.dir(&node).join("process.json"), |json| {
        json["process"]["pid"] = pid.into();
        json["process"]["start"] = start_of(pid).unwrap().into();
    });
    let WorkloadState::Running { workload } = sandbox.workload(&node).await else {
        panic!("the adopted node should run");
    };
    let watch = tokio::spawn(sandbox.provider.watch(&leased.lease, &workload).unwrap());
    sandbox.cancel(&node, &leased, &workload, TIMEOUT).await.unwrap();
    let exit = tokio::time::timeout(TIMEOUT, watch).await.unwrap().unwrap();
    assert_eq!(exit.status, ExitStatus::Unknown);
    assert!(!is_alive(pid));
}

#[tokio::test]
async fn reused_pid_is_not_mistaken_for_the_node() {
    let sandbox = Sandbox::new();
    let node = sandbox.node(0, sleeper());
    let (leased, workload) = sandbox.up(&node).await;
    sandbox.cancel(&node, &leased, &workload, Duration::ZERO).await.unwrap();
    let bystander = Bystander(orphan(&sandbox.node(1, sleeper())).await);
    let record = sandbox.dir(&node).join("process.json");
    let text = fs::read_to_string(&record).unwrap();
    // First the start time differs, then the boot ID, and finally only the environment.
    for (start_off, boot) in [(1, None), (0, Some("another")), (0, None)] {
        fs::write(&record, &text).unwrap();
        tamper(&record, |json| {
            json["process"]["pid"] = bystander.0.into();
            json["process"]["start"] = (start_of(bystander.0).unwrap() + start_off).into();
            if let Some(boot) = boot {
                json["process"]["boot"] = boot.into();
            }
        });
        let seen = sandbox.workload(&node).await;
        let gone = matches!(seen, WorkloadState::Exited { status: ExitStatus::Unknown, .. });
        assert!(gone, "{seen:?}");
        sandbox.cancel(&node, &leased, &workload, Duration::ZERO).await.unwrap();
        assert!(is_alive(bystander.0));
    }
    sandbox.destroy(&node, &leased).await.unwrap();
    assert!(is_alive(bystander.0));
}

#[tokio::test]
async fn node_is_destroyed_even_if_its_record_names_another_process() {
    let mut sandbox = Sandbox::new();
    let node = sandbox.node(0, sleeper());
    let (leased, workload) = sandbox.up(&node).await;
    let bystander = Bystander(orphan(&sandbox.node(1, sleeper())).await);
    tamper(&sandbox.dir(&node).join("process.json"), |json| {
        json["process"]["pid"] = bystander.0.into();
        json["process"]["start"] = start_of(bystander.0).unwrap().into();
    });
    sandbox.restart();
    sandbox.destroy(&node, &leased).await.unwrap();
    assert!(!is_alive(pid_of(&workload)));
    assert!(is_alive(bystander.0));
}

/// An unrelated process that the provider must not touch.
struct Bystander(i32);

impl Drop for Bystander {
    fn drop(&mut self) {
        let _ended = Pid::from_raw(self.0).map(|pid| kill_process(pid, Signal::KILL));
    }
}

/// The driver crashed between the spawn and the record. The UUID in the environment identifies the
/// process.
#[tokio::test]
async fn unrecorded_workload_is_found_and_adopted() {
    let mut sandbox = Sandbox::new();
    let node = sandbox.node(0, sleeper());
    let (leased, workload) = sandbox.up(&node).await;
    let dir = sandbox.dir(&node);
    fs::rename(dir.join("process.json"), dir.join("starting")).unwrap();
    fs::write(dir.join("starting"), "").unwrap();
    sandbox.restart();
    let WorkloadState::Running { workload: found } = sandbox.workload(&node).await else {
        panic!("the unrecorded workload should be found");
    };
    assert_eq!(found.get("pid"), workload.get("pid"));
    assert_eq!(sandbox.start(&node, &leased, 1).await.unwrap(), workload);
    assert!(!dir.join("starting").exists());
    sandbox.destroy(&node, &leased).await.unwrap();
    assert!(!is_alive(pid_of(&workload)));
}

#[tokio::test]
async fn workload_with_a_lost_record_is_found_and_destroyed() {
    let mut sandbox = Sandbox::new();
    let node = sandbox.node(0, sleeper());
    let (leased, workload) = sandbox.up(&node).await;
    fs::remove_file(sandbox.dir(&node).join("process.json")).unwrap();
    sandbox.restart();
    let WorkloadState::Running { workload: found } = sandbox.workload(&node).await else {
        panic!("the workload should be found");
    };
    assert_eq!(found.get("pid"), workload.get("pid"));
    sandbox.destroy(&node, &leased).await.unwrap();
    assert!(!is_alive(pid_of(&workload)));
}

/// Both directories have the same run, and so the same attempt UUIDs.
#[tokio::test]
async fn workload_of_another_state_directory_is_ignored() {
    let here = Sandbox::new();
    let mut there = Sandbox::new();
    there.run = here.run;
    let node = here.node(0, sleeper());
    let (_, workload) = there.up(&node).await;
    let leased = here.create(&node).await.unwrap();
    fs::write(here.dir(&node).join("starting"), "").unwrap();
    assert_eq!(here.workload(&node).await, WorkloadState::Absent);
    here.destroy(&node, &leased).await.unwrap();
    assert!(is_alive(pid_of(&workload)));
}

#[tokio::test]
async fn session_of_an_unrecorded_workload_can_be_completed() {
    let mut sandbox = Sandbox::new();
    let node = sandbox.node(0, sleeper());
    let (leased, workload) = sandbox.up(&node).await;
    let dir = sandbox.dir(&node);
    fs::rename(dir.join("process.json"), dir.join("starting")).unwrap();
    fs::write(dir.join("starting"), "").unwrap();
    sandbox.restart();
    sandbox.complete(&node, &leased, &workload).await.unwrap();
    sandbox.destroy(&node, &leased).await.unwrap();
    assert!(!is_alive(pid_of(&workload)));
    let failure = sandbox.complete(&node, &leased, &workload).await;
    assert!(failure.is_ok(), "of something absent: {failure:?}");
}

#[tokio::test]
async fn start_interrupted_before_the_spawn_is_repeated() {
    let sandbox = Sandbox::new();
    let node = sandbox.node(0, verifying(&[(&["true"], 5_000)]));
    let leased = sandbox.create(&node).await.unwrap();
    fs::write(sandbox.dir(&node).join("starting"), "").unwrap();
    assert_eq!(sandbox.workload(&node).await, WorkloadState::Absent);
    let workload = sandbox.start(&node, &leased, 1).await.unwrap();
    assert!(is_alive(pid_of(&workload)));
}

#[tokio::test]
async fn unobserved_exit_is_unknown_and_not_rerun() {
    let sandbox = Sandbox::new();
    let node = sandbox.node(0, sleeper());
    let leased = sandbox.create(&node).await.unwrap();
    fs::write(sandbox.dir(&node).join("starting"), "").unwrap();
    fs::write(sandbox.dir(&node).join("stdout.log"), "half\n").unwrap();
    let (status, tail) = sandbox.exited(&node).await;
    assert_eq!((status, tail.as_str()), (ExitStatus::Unknown, "half"));
    let failure = sandbox.start(&node, &leased, 1).await.unwrap_err();
    assert_eq!(failure.class, FailureClass::Workload);
    sandbox.destroy(&node, &leased).await.unwrap();
}

#[tokio::test]
async fn removed_directory_does_not_hide_a_running_node() {
    let mut sandbox = Sandbox::new();
    let node = sandbox.node(0, sleeper());
    let (leased, workload) = sandbox.up(&node).await;
    fs::remove_dir_all(sandbox.dir(&node)).unwrap();
    sandbox.restart();
    assert!(matches!(sandbox.inspect(&node, Some(&leased)).await, Inspection::Unknown { .. }));
    sandbox.destroy(&node, &leased).await.unwrap();
    assert_eq!(sandbox.inspect(&node, Some(&leased)).await, Inspection::Absent);
    assert!(!is_alive(pid_of(&workload)));
}

#[tokio::test]
async fn removed_state_directory_gives_an_unknown_listing() {
    let sandbox = Sandbox::new();
    let node = sandbox.node(0, sleeper());
    let (leased, workload) = sandbox.up(&node).await;
    fs::remove_dir_all(&sandbox.provider_env.state_dir).unwrap();
    assert!(matches!(sandbox.provider.list_owned(sandbox.run).await, Listing::Unknown(_)));
    sandbox.cancel(&node, &leased, &workload, Duration::ZERO).await.unwrap();
    assert!(!is_alive(pid_of(&workload)));
}

#[tokio::test]
async fn leftovers_of_interrupted_effects_are_removed() {
    let mut sandbox = Sandbox::new();
    let node = sandbox.node(0, sleeper());
    sandbox.create(&node).await.unwrap();
    let provider_env = sandbox.provider_env.state_dir.clone();
    let (gone, half) = (provider_env.join(".gone.web-9.1"), provider_env.join(".new.web-8.1.5"));
    fs::create_dir_all(gone.join("work")).unwrap();
    fs::create_dir_all(half.join("work")).unwrap();
    sandbox.provider.list_owned(sandbox.run).await;
    until("the destroyed lease is removed", || !gone.exists()).await;
    assert!(half.exists(), "a create of this fence may be under way");
    sandbox.restart();
    sandbox.provider.list_owned(sandbox.run).await;
    assert!(half.exists(), "no effect has used a newer fence yet");
    let leased = sandbox.create(&node).await.unwrap();
    until("the first effect of the next driver clears it", || !half.exists()).await;
    fs::create_dir_all(half.join("work")).unwrap();
    sandbox.provider.list_owned(sandbox.run).await;
    until("a listing clears it too", || !half.exists()).await;
    sandbox.cancel(&node, &leased, &ProviderMetadata::default(), Duration::ZERO).await.unwrap();
}

#[tokio::test]
async fn malformed_owner_file_blocks_teardown_and_is_named() {
    let sandbox = Sandbox::new();
    let node = sandbox.node(0, sleeper());
    let (leased, workload) = sandbox.up(&node).await;
    let owner = sandbox.dir(&node).join("owner.json");
    let text = fs::read(&owner).unwrap();
    fs::write(&owner, "{").unwrap();
    let path = owner.display().to_string();
    for failure in [
        sandbox.cancel(&node, &leased, &workload, TIMEOUT).await.unwrap_err(),
        sandbox.destroy(&node, &leased).await.unwrap_err(),
    ] {
        assert_eq!(
            (failure.class, failure.certainty),
            (FailureClass::Invalid, Certainty::Definite)
        );
        assert!(failure.message.as_str().contains(&path), "{failure:?}");
    }
    assert!(is_alive(pid_of(&workload)), "a process of unproven ownership is left alone");
    fs::write(&owner, text).unwrap();
    sandbox.cancel(&node, &leased, &workload, Duration::ZERO).await.unwrap();
}
