//! One run with local processes, SSH hosts and pods.

use std::process::{self, Command};

use super::support::{POD, fetch, in_cluster, until_shown, world, write};
use crate::{ssh::support::Rig, support::world::until_true};

/// Connects the cluster's network, where the calling test runs, to the bridge of the hosts.
pub(super) fn join_networks(rig: &Rig) {
    // The link of an earlier test may still be there.
    Command::new("ip").args(["link", "del", "hosts"]).output().unwrap();
    let peer = format!(
        "ip link add out type veth peer name hosts netns {}; ip link set out master br0 up",
        process::id()
    );
    assert!(rig.in_hub("sh").args(["-ec", &peer]).status().unwrap().success());
    let own = "ip addr add 10.77.0.2/24 dev hosts; ip link set hosts up";
    assert!(Command::new("sh").args(["-ec", own]).status().unwrap().success());
}

/// A web server whose page has the group's name.
fn server(name: &str, count: u32, place: &str) -> String {
    format!(
        r#"[service.{name}]
[group.{name}]
{place}
count = {count}
boot.command = ["/bin/busybox", "sh", "-c", "cd $(mktemp -d); echo {name} | tee index.html; exec /bin/busybox httpd -f -p {{port}}"]
boot.ports = ["http"]
policy.probes.readiness = {{ http = "/", interval = "1s" }}
"#
    )
}

#[test]
fn one_run_spans_processes_hosts_and_pods() {
    in_cluster(|cluster| {
        let Some(rig) = Rig::start(2) else { return };
        join_networks(&rig);
        let scratch = format!("boot.env.TMPDIR = \"{}\"", rig.dir().display());
        let groups = [
            server("near", 1, &scratch),
            server("far", 2, &format!("provider = \"own\"\n{scratch}")),
            server("pod", 1, POD),
        ];
        let mut world = world(&(rig.provider("own") + &groups.concat()));
        world.drive();
        assert_eq!(world.until_state("converged")["ready"], 4);
        for name in ["near", "far", "pod"] {
            let address = world.expect(0, &["port", name]).out;
            until_true(name, || fetch(address.trim()).as_deref() == Some(name));
            until_shown(&world, &["logs"], &format!("| {name}\n"));
            world.expect(7, &["exec", name, "--", "sh", "-c", "exit 7"]);
        }
        let pids = world.alive();
        let host = |slot: &str| rig.host_of(pids[slot][0]);
        assert_eq!(["near-0", "far-0", "far-1"].map(host), [None, Some(1), Some(2)]);
        assert_eq!(cluster.objects("pods").len(), 1);
        world.expect(0, &["down", "--yes"]);
        cluster.until_empty();
        assert!(world.alive().is_empty());
    });
}

#[test]
fn a_pod_keeps_its_service_when_that_or_the_driver_moves() {
    in_cluster(|cluster| {
        let scratch = tempfile::tempdir().unwrap();
        let here = format!("boot.env.TMPDIR = \"{}\"", scratch.path().display());
        let file = |top: &str, place: &str| {
            let api =
                server("api", 1, place).replace("[group.", "listen = '0.0.0.0:18431'\n[group.");
            format!(
                "lock_images = false\ncopy_image = 'localhost/bb:1'\n{top}\n{api}\
                 [group.caller]\n{POD}\nboot.command = 'sleep 6000'\nboot.env.API = '{{service:api}}'\n\
                 boot.stop_grace = '1s'\n"
            )
        };
        let outside = "driver_address = '10.78.0.1'";
        let world = world(&file(outside, POD));
        let script = "for try in 1 2 3 4 5 6 7 8; do timeout 3 wget -qO- $API && exit; sleep 1; done; echo $API";
        let call = |step: &str| {
            let called = world.run(&["exec", "caller", "--", "sh", "-c", script]);
            assert_eq!(called.out, "api\n", "{step}: {called:?}");
        };
        world.expect(0, &["up", "-d", "--yes"]);
        call("in the cluster");
        write(&world, &file(outside, &here));
        let left = world.expect(0, &["up", "-d", "--yes"]);
        assert!(left.err.contains("`api` leaves the cluster"), "{left:?}");
        until_true("its Service is gone", || !cluster.kubectl("get services").contains("it-api"));
        call("after leaving");
        write(&world, &file(outside, POD));
        world.expect(0, &["up", "-d", "--yes"]);
        call("after returning");

        let inside = file("[driver]\nhost = 'k8s'", POD);
        write(&world, &inside);
        cluster.add_disk("levelhead-it");
        let refused = world.expect(71, &["up", "--yes"]);
        assert!(refused.err.contains("`levelhead restart --rolling caller"), "{refused:?}");
        write(&world, &file(outside, POD));
        world.expect(0, &["restart", "--rolling", "caller", "--yes"]);
        write(&world, &inside);
        world.expect(0, &["up", "--yes"]);
        call("after the driver has moved");
        world.expect(0, &["down", "--yes"]);
    });
}
