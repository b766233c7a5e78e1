//! The conformance suite, and killed drivers.

use serde_json::Value;

use super::support::{POD, in_cluster, world, write};
use crate::{
    cli::exec::checks,
    support::{
        driver_kills::{Found, sweep},
        world::{until, until_true},
    },
};

#[test]
fn passes_the_conformance_suite() {
    in_cluster(|cluster| {
        let world = world(&format!("[group.web]\n{POD}\n"));
        let done = world.expect(0, &["doctor", "--provider", "k8s"]);
        assert!(done.out.contains("passed   a_hook_completes_once"), "{done:?}");
        cluster.until_empty();
    });
}

#[test]
fn driver_kills_leave_no_pod_duplicated_or_leaked() {
    in_cluster(|cluster| {
        let world = world("");
        let file = |version| {
            let update = "policy.update.max_unavailable = 2";
            write(
                &world,
                &format!("[group.web]\n{POD}\ncount = 2\n{update}\nboot.env.VERSION = {version}\n"),
            );
        };
        let found = |pod: &Value| {
            let env = pod["spec"]["containers"][0]["env"].as_array().unwrap();
            let version = env.iter().find(|it| it["name"] == "VERSION").unwrap();
            Found {
                slot: pod["metadata"]["labels"]["levelhead/slot"].as_str().unwrap().to_owned(),
                id: pod["metadata"]["uid"].to_string(),
                version: version["value"].as_str().unwrap().parse().unwrap(),
            }
        };
        sweep(&world, 2, file, || cluster.objects("pods").iter().map(found).collect());
        cluster.until_empty();
    });
}

#[test]
fn pods_start_together_and_take_copies() {
    in_cluster(|cluster| {
        let job = checks::greeting_job("cat");
        let mut world = world(&format!("[group.web]\n{POD}\n[group.job]\n{POD}\n{job}"));
        world.drive();
        // The test cluster has no DNS server, so rank 1 gets the entry that the kubelet made for rank 0.
        let entry = until("rank 0 runs", || {
            Some(world.run(&["exec", "job-0", "--", "grep", "job-0", "/etc/hosts"]))
                .filter(|it| it.code == 0)
        });
        let add = ["exec", "job-1", "--", "sh", "-c", "echo \"$0\" >>/etc/hosts", &entry.out];
        until_true("rank 1 runs", || world.run(&["exec", "job-1", "true"]).code == 0);
        world.run(&add);
        world.until_state("converged");
        assert!(world.expect(0, &["logs", "job-0"]).out.contains("1 of 2"));
        checks::copies(&world, "/there");
        world.expect(0, &["down", "--yes"]);
        cluster.until_empty();
    });
}

#[test]
fn plan_names_the_files_that_a_pod_would_lose() {
    in_cluster(|cluster| {
        let world = world(&format!("[group.web]\n{POD}\n"));
        world.expect(0, &["up", "--yes"]);
        write(&world, &format!("[group.web]\n{POD}\nboot.env.VERSION = 2\n"));
        assert!(!world.run(&["plan"]).out.contains("wrote files"));
        let upload = "mkdir -p /srv/uploads && echo photo >/srv/uploads/1.png";
        until_true("the plan names the upload", || {
            world.expect(0, &["exec", "web-0", "--", "sh", "-c", upload]);
            world.run(&["plan"]).err.contains("/srv/uploads")
        });

        let edited = "boot.env.VERSION = 2\nboot.scratch = '/srv/uploads'";
        write(&world, &format!("[group.web]\n{POD}\n{edited}\n"));
        world.expect(0, &["plan"]);
        let database = r"printf 'SQLite format 3\000 and its pages' >/srv/rows";
        world.expect(0, &["exec", "web-0", "--", "sh", "-c", database]);
        let refused = world.expect(71, &["up", "--yes"]).err;
        assert!(refused.contains("a database outside volumes: /srv/rows"), "{refused}");
        world.expect(0, &["down", "--yes"]);
        cluster.until_empty();
    });
}
