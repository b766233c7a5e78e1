//! The failures of the service, of its machines and of the driver, judged by the mock's records.

use serde_json::{Value, json};

use super::support::{KEY, SLEEPS, Vast, machines, set_key, shows};
use crate::support::{
    driver_kills::{Found, sweep},
    world::{World, kill, until, until_true},
};

const UP: [&str; 3] = ["up", "--yes", "FILE"];
const DOWN: [&str; 3] = ["down", "--yes", "FILE"];

fn events(world: &World) -> String {
    Value::from(world.events()).to_string()
}

#[test]
fn unclear_and_refused_requests_neither_duplicate_nor_leak() {
    let Some(vast) = Vast::start() else { return };
    let world = vast.world();
    vast.write(&world, "", &format!("count = 3\n{SLEEPS}"));
    let create = [
        "taken_404",
        "429_text",
        "taken_410",
        "lost",
        "429_detail",
        "late_503",
        "503",
        "no_credit",
    ];
    vast.order(&json!({
        "page_size": 2, "listing_lag": 0.5, "gaps": {"create": 0.1, "list": 0.05},
        "faults": {"create": create, "attach": ["lost", "429_retry_after"]},
        "machines": {"501": "closed_port", "502": "proxy_only", "504": "odd_state"},
    }));
    world.expect(0, &UP);
    assert!(vast.has_played_faults());
    assert_eq!((vast.instances().len(), world.pids().len()), (3, 3));
    assert_eq!(vast.records()["calls"]["search"], 1);
    let shown = events(&world) + &world.status().to_string();
    assert!(!shown.contains("never-show") && !shown.contains(KEY), "{shown}");

    // None of these responses means that an instance is gone.
    vast.order(&json!({"faults": {"destroy": ["bare_404", "failed_200", "lost", "429_text"]}}));
    world.expect(0, &DOWN);
    assert!(vast.has_played_faults() && vast.live().is_empty());
}

#[test]
fn failed_listings_and_wrong_keys_never_mean_that_machines_are_gone() {
    let Some(vast) = Vast::start() else { return };
    let mut world = vast.world();
    vast.write(&world, "", &format!("count = 2\nboot.files = ['input']\n{SLEEPS}"));
    std::fs::write(world.dir().join("input"), "shipped").unwrap();
    vast.order(&json!({"page_size": 1}));
    shows(&world, 0, "up --yes", "slot data goes with the lease");
    shows(&world, 0, "exec gpu-0 -- cat input", "shipped");
    let pids = world.pids();
    world.drive();
    vast.order(&json!({"faults": {"list": ["retired", null, "503", "empty_200", "bad_key"]}}));
    until_true("the listings have failed", || vast.has_played_faults());
    for (key, expected) in
        [("wrong-key-0000", "refused the API key"), ("other-key-5678", "now points to")]
    {
        set_key(&world, key);
        until_true(expected, || world.status().to_string().contains(expected));
    }
    assert_ne!(world.run(&["down", "--yes", "--timeout", "2s", "FILE"]).code, 0);
    assert_eq!((vast.instances().len(), world.pids()), (2, pids));
    set_key(&world, KEY);
    world.stop_drivers();
    world.expect(0, &DOWN);
    assert!(vast.live().is_empty());
}

#[test]
fn machines_that_fail_to_boot_are_destroyed_and_avoided() {
    let Some(vast) = Vast::start() else { return };
    let world = vast.world();
    let group =
        format!("count = 3\npolicy.restart.attempts = 9\nvast.interruptible = true\n{SLEEPS}");
    vast.write(&world, "boot_timeout = \"8s\"", &group);
    vast.order(&json!({"offers": 40, "machines": {
        "500": "stuck", "501": "no_sshd", "502": "oci", "504": "exited", "505": "offline",
        "506": "outbidden",
    }}));
    world.expect(0, &UP);
    let bad = [500, 501, 502, 504, 505, 506];
    let live = machines(&vast.live());
    assert!(live.len() == 3 && !live.iter().any(|it| bad.contains(it)), "{live:?}");
    let shown = events(&world);
    for cause in ["is not running after", "accepts no SSH login", "OCI runtime", "bid too low"] {
        assert!(shown.contains(cause), "{cause}: {shown}");
    }
    let offers = world.json(&["offers", "gpu", "--file", "FILE"])["offers"].clone();
    assert!((0..bad.len()).all(|at| offers[at]["avoided"].is_string()), "{offers}");

    // Another driver remembers them too.
    world.expect(0, &["scale", "gpu=4", "--yes", "--file", "FILE"]);
    assert_eq!(machines(&vast.instances()).iter().filter(|it| bad.contains(it)).count(), bad.len());

    vast.order(&json!({"searches_left": 0}));
    let searches = vast.records()["calls"]["search"].as_u64().unwrap();
    let mut scale = world.spawn("scale", &["scale", "gpu=6", "--yes", "--file", "FILE"]);
    let shown = || std::fs::read_to_string(world.dir().join("scale.err")).unwrap();
    until_true("scale ends or fails", || {
        scale.try_wait().unwrap().is_some() || shown().contains("failed")
    });
    assert!(shown().contains("search quota"), "{}", shown());
    scale.kill().unwrap();
    scale.wait().unwrap();
    assert_eq!(vast.records()["calls"]["search"], searches + 1);
    world.expect(0, &DOWN);
    assert!(vast.live().is_empty());
}

#[test]
fn crashed_workloads_restart_in_place_and_lost_machines_are_replaced() {
    let Some(vast) = Vast::start() else { return };
    let mut world = vast.world();
    let group = format!(
        "vast.interruptible = true\nvast.bid = 0.25\npolicy.stable = \"1h\"\n\
                         policy.restart.attempts = 7\n{SLEEPS}"
    );
    vast.write(&world, "lost_after = \"1s\"", &group);
    world.drive();
    world.until_state("converged");
    assert_eq!(vast.live()[0]["order"]["price"], 0.25);
    let successor = |old: i32| {
        let new = until("another workload runs", || {
            world.alive().get("gpu-0")?.first().copied().filter(|pid| *pid != old)
        });
        world.until_state("converged");
        new
    };
    let mut pid = world.pids()["gpu-0"];
    for rented in [1, 1, 1, 2] {
        kill(pid);
        pid = successor(pid);
        assert_eq!((vast.instances().len(), vast.live().len()), (rented, 1));
    }
    for (event, cause) in [("outbid", "was outbid"), ("offline", "is lost")] {
        vast.order(&json!({"act": [vast.live()[0]["id"], event]}));
        pid = successor(pid);
        assert!(events(&world).contains(cause));
        // The old instance could have resumed by itself.
        let [.., old, new] = &vast.instances()[..] else { panic!("nothing was rented") };
        assert!(old["destroyed_at"].as_f64().unwrap() <= new["created_at"].as_f64().unwrap());
    }
    // The last allowed failure leaves no machine to pay for.
    kill(pid);
    until_true("the machine is given back", || vast.live().is_empty());
    assert!(events(&world).contains("restart.crash-loop"));
    assert_eq!(vast.instances().len(), 4);
}

#[test]
fn driver_kills_leave_no_instance_duplicated_lost_or_leaked() {
    let Some(vast) = Vast::start() else { return };
    let world = vast.world();
    vast.order(&json!({"boot": [0, 0.3], "page_size": 1, "listing_lag": 0.2}));
    let write = |version: u32| {
        vast.write(&world, "", &format!("count = 2\nvast.image = \"v{version}\"\n{SLEEPS}"));
    };
    let found = |instance: &Value| Found {
        slot: instance["order"]["label"].as_str().unwrap().split('/').nth(2).unwrap().to_owned(),
        id: instance["id"].to_string(),
        version: instance["order"]["image"].as_str().unwrap()[1..].parse().unwrap(),
    };
    sweep(&world, 2, write, || {
        assert!(world.alive().values().all(|pids| pids.len() == 1), "a workload is duplicated");
        vast.live().iter().map(found).collect()
    });
}

#[test]
fn an_image_that_gets_no_sshd_is_explained_and_held_after_two_machines() {
    let Some(vast) = Vast::start() else { return };
    let world = vast.world();
    vast.write(&world, "boot_timeout = \"1s\"", &format!("vast.image = \"python:3.12\"\n{SLEEPS}"));
    shows(&world, 72, "up --yes FILE", "E: Unable to locate package software-properties-common");
    assert_eq!(vast.instances().len(), 2);
    assert!(vast.live().is_empty());
}

#[test]
fn an_old_driver_is_passed_over_and_a_refused_key_file_is_repaired() {
    let Some(vast) = Vast::start() else { return };
    let world = vast.world();
    vast.write(&world, "", &format!("vast.cuda = 14\n{SLEEPS}"));
    shows(&world, 0, "plan FILE", "no offer matches group `gpu`");

    vast.write(&world, "", SLEEPS);
    vast.order(&json!({
        "offer_fields": {"0": {"cuda_max_good": 11.4}}, "machines": {"501": "key_modes"},
    }));
    world.expect(0, &UP);
    assert_eq!(machines(&vast.instances()), [501]);
    world.expect(0, &DOWN);
}
