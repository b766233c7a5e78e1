//! An unreliable exec provider must not cause duplicate creations or unconfirmed deletions.

use std::{collections::BTreeSet, fs, path::PathBuf};

use serde_json::Value;

use crate::support::world::{World, node, until, until_true};

const NODES: u32 = 9;

/// A run with its own fake cloud.
struct Cloud {
    world: World,
    dir: PathBuf,
}

impl Cloud {
    /// Creates a healthy cloud and a config file that declares `count` instances.
    fn new(count: u32) -> Self {
        let world = World::new("");
        let dir = world.dir().join("cloud");
        fs::create_dir_all(dir.join("instances")).unwrap();
        fs::write(dir.join("calls"), "").unwrap();
        fs::write(world.dir().join("cloud.sh"), include_str!("../../support/cloud.sh")).unwrap();
        let cloud = Self { world, dir };
        cloud.fault("none");
        cloud.want(count);
        cloud
    }

    fn want(&self, count: u32) {
        self.world.write(&format!(
            "[provider.cloud]\nkind = \"exec\"\nprogram = [\"/bin/sh\", \"cloud.sh\", \"cloud\"]\n\
             timeout_ms = 3000\nvisibility_ms = 100\nlisting_period_ms = 200\n\
             rate_per_second = 1000\nrate_burst = 1000\n\
             [group.vm]\ncount = {count}\nprovider = \"cloud\"\n\
             [group.vm.boot]\ncommand = [\"serve\"]\nports = [\"http\"]\nsettle = \"50ms\"\n\
             [group.vm.policy]\nstable = \"30m\"\n\
             [group.vm.policy.restart]\ninitial = \"100ms\"\ncap = \"1s\"\n"
        ));
    }

    /// Sets the fault mode for all later calls.
    fn fault(&self, fault: &str) {
        let new = self.dir.join("fault.new");
        fs::write(&new, fault).unwrap();
        fs::rename(new, self.dir.join("fault")).unwrap();
    }

    /// The calls of one kind so far, as `slot attempt`.
    fn calls(&self, call: &str) -> Vec<String> {
        let calls = fs::read_to_string(self.dir.join("calls")).unwrap();
        let of = |line: &str| Some(line.strip_prefix(call)?.strip_prefix(' ')?.to_owned());
        calls.lines().filter_map(of).collect()
    }

    /// The instances that actually exist.
    fn instances(&self) -> BTreeSet<String> {
        let entries = fs::read_dir(self.dir.join("instances")).unwrap();
        let names = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap());
        names.filter(|name| !name.contains('.')).collect()
    }

    /// Adds an instance that the journal has no record of.
    fn plant(&self, slot: &str, attempt: &str) {
        let at = self.dir.join("instances").join(attempt);
        fs::create_dir(&at).unwrap();
        fs::write(at.join("slot"), slot).unwrap();
        fs::write(at.join("fence"), "1").unwrap();
    }

    /// Waits until at least `n` more listings have started.
    fn until_listed(&self, n: usize) {
        let before = self.calls("list-owned").len();
        until_true("it is listed again", || self.calls("list-owned").len() > before + n);
    }

    fn provider(&self) -> Value {
        let view = self.world.status();
        let providers = view["providers"].as_array().unwrap();
        providers.iter().find(|p| p["name"] == "cloud").unwrap().clone()
    }
}

/// A converged run with a driver.
fn driven() -> Cloud {
    let mut cloud = Cloud::new(NODES);
    cloud.world.drive();
    cloud.world.until_state("converged");
    assert_eq!(cloud.instances().len(), NODES as usize);
    assert_eq!(cloud.calls("create-lease").len(), NODES as usize);
    cloud
}

/// Asserts that nothing was created, destroyed, started or stopped since the run converged.
fn untouched(cloud: &Cloud, instances: &BTreeSet<String>) {
    assert_eq!(cloud.instances(), *instances);
    assert_eq!(cloud.calls("create-lease").len(), NODES as usize);
    assert_eq!(cloud.calls("start-bootstrap").len(), NODES as usize);
    assert_eq!(cloud.calls("cancel-bootstrap"), [""; 0]);
    assert_eq!(cloud.calls("destroy-lease"), [""; 0]);
}

/// The last known state is kept, and the provider error is reported.
#[test]
fn malformed_listing_changes_nothing() {
    let cloud = driven();
    let instances = cloud.instances();
    for fault in ["bare-list", "html", "half", "exit", "hang"] {
        cloud.fault(fault);
        until_true(fault, || cloud.provider()["trouble"].is_string());
        if fault != "hang" {
            cloud.until_listed(2);
        }
        let view = cloud.world.status();
        assert_eq!((&view["ready"], &view["holds"]), (&NODES.into(), &Value::Array(Vec::new())));
        untouched(&cloud, &instances);
        cloud.fault("none");
        until_true("it is seen again", || cloud.provider()["trouble"].is_null());
    }
    untouched(&cloud, &instances);
}

/// Too many nodes are missing and inspection by id fails. Nothing is created or destroyed, and the
/// hold clears once the listing is complete.
#[test]
fn listing_with_too_many_missing_nodes_holds_the_group() {
    let cloud = driven();
    let instances = cloud.instances();
    for fault in ["nothing", "blind-third"] {
        cloud.fault(fault);
        let hold = until(fault, || {
            let view = cloud.world.status();
            view["holds"].as_array().unwrap().first().cloned()
        });
        assert_eq!(
            (&hold["subject"], &hold["code"]),
            (&"vm".into(), &"observation.implausible".into())
        );
        cloud.until_listed(3);
        untouched(&cloud, &instances);
        cloud.fault("none");
        let view = cloud.world.until_state("converged");
        assert_eq!(view["holds"], Value::Array(Vec::new()));
    }
    // Repeat, with inspection by id reporting that each node exists.
    cloud.fault("third");
    cloud.until_listed(4);
    untouched(&cloud, &instances);
    cloud.fault("none");
    cloud.world.until_state("converged");
    untouched(&cloud, &instances);
    let holds = cloud.world.events_of("hold", "vm");
    assert!(holds.iter().all(|hold| hold["count"] == 1), "each is reported once: {holds:?}");
}

#[test]
fn failed_creation_that_took_effect_is_adopted() {
    let mut cloud = Cloud::new(3);
    cloud.fault("made-anyway");
    cloud.world.drive();
    let view = cloud.world.until_state("converged");
    assert_eq!(cloud.calls("create-lease").len(), 3, "one each");
    assert_eq!(cloud.instances().len(), 3);
    for slot in ["vm-0", "vm-1", "vm-2"] {
        assert_eq!(node(&view, slot)["attempt"], 1);
    }
}

/// The creation is not repeated under the same identity while the instance may still appear.
#[test]
fn reported_creation_that_never_happened_is_replaced() {
    let mut cloud = Cloud::new(2);
    cloud.fault("made-nothing");
    cloud.world.drive();
    until_true("each was asked for", || cloud.calls("create-lease").len() >= 2);
    cloud.until_listed(1);
    assert_eq!(cloud.world.status()["ready"], 0);
    cloud.fault("none");
    let slot = |call: String| call.split(' ').next().unwrap().to_owned();
    cloud.world.until_state("converged");
    assert_eq!(cloud.instances().len(), 2);
    let made: BTreeSet<String> = cloud.calls("create-lease").into_iter().map(slot).collect();
    assert_eq!(made.into_iter().collect::<Vec<_>>(), ["vm-0", "vm-1"]);
}

#[test]
fn destroy_completes_only_when_absence_is_confirmed() {
    let mut cloud = Cloud::new(3);
    cloud.world.drive();
    cloud.world.until_state("converged");
    cloud.fault("kept");
    cloud.want(2);
    until_true("vm-2 was destroyed twice", || cloud.calls("destroy-lease").len() >= 2);
    let view = cloud.world.status();
    assert_eq!(node(&view, "vm-2")["deleting"], true, "{view}");
    assert_eq!(cloud.instances().len(), 3);
    assert!(cloud.calls("destroy-lease").iter().all(|call| call.starts_with("vm-2 ")));
    cloud.fault("none");
    cloud.world.until_state("converged");
    assert_eq!(cloud.instances().len(), 2);

    // A destroy that reported failure but took effect is not retried for ever.
    cloud.fault("gone-anyway");
    cloud.want(1);
    until_true("one is left", || {
        let view = cloud.world.status();
        view["want"] == 1 && view["state"] == "converged"
    });
    let of_vm_1 = cloud.calls("destroy-lease").iter().filter(|c| c.starts_with("vm-1 ")).count();
    assert_eq!((of_vm_1, cloud.instances().len()), (1, 1));
    assert_eq!(cloud.calls("create-lease").len(), 3);
}

#[test]
fn orphan_is_reported_and_not_destroyed() {
    let mut cloud = Cloud::new(2);
    cloud.world.drive();
    cloud.world.until_state("converged");
    let stray = "00000000-0000-4000-8000-000000000001";
    cloud.plant("vm-7", stray);
    let orphans = until("the orphan is reported", || {
        let orphans = cloud.world.status()["orphans"].clone();
        (orphans != Value::Array(Vec::new())).then_some(orphans)
    });
    assert_eq!(orphans[0]["slot"], "vm-7", "{orphans}");
    cloud.until_listed(3);
    assert!(cloud.calls("destroy-lease").is_empty());
    cloud.world.run(&["down", "--yes", "--timeout", "5s", "FILE"]);
    until_true("the nodes are gone", || cloud.instances().len() <= 1);
    let left: Vec<String> = cloud.instances().into_iter().collect();
    assert_eq!(left, [stray]);
    assert!(cloud.calls("destroy-lease").iter().all(|call| !call.contains(stray)));
    let reported = cloud.world.events().into_iter().filter(|e| e["kind"] == "orphan").count();
    assert_eq!(reported, 1);
}

/// If a listing omits workload states, each workload is inspected by id.
#[test]
fn exit_is_detected_when_listings_omit_workloads() {
    let cloud = driven();
    cloud.fault("silent");
    cloud.until_listed(1);
    let first = node(&cloud.world.status(), "vm-0")["attempt"].clone();
    let attempt = cloud
        .calls("create-lease")
        .iter()
        .find_map(|call| call.strip_prefix("vm-0 ").map(str::to_owned));
    fs::remove_file(cloud.dir.join("instances").join(attempt.unwrap()).join("running")).unwrap();
    until_true("it is replaced", || {
        let view = cloud.world.status();
        let node = node(&view, "vm-0");
        node["attempt"] != first && node["ready"] == true
    });
    assert_eq!(cloud.calls("create-lease").len(), NODES as usize + 1);
}

#[test]
fn start_without_a_workload_never_becomes_ready() {
    let mut cloud = Cloud::new(1);
    cloud.fault("started-nothing");
    cloud.world.drive();
    let view = cloud.world.until_state("held");
    assert_eq!(view["ready"], 0);
    assert_eq!(view["holds"][0]["code"], "restart.crash-loop");
    assert_eq!(cloud.calls("complete-bootstrap"), [""; 0]);
}
