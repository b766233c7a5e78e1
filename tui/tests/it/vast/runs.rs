//! Which attempts of a job go on from a checkpoint, and what comes home with the results.

use std::{fs, path::PathBuf};

use serde_json::{Value, json};

use super::support::{Vast, set_secret, shows};
use crate::support::world::{World, until, until_true};

fn read(world: &World, path: &str) -> String {
    fs::read_to_string(world.dir().join(path)).unwrap_or_default()
}

fn result(world: &World, name: &str) -> PathBuf {
    world.dir().join("results").join(name)
}

#[test]
fn another_machine_repeats_nothing_and_other_variables_start_over_unless_asked() {
    let Some(vast) = Vast::start() else { return };
    let world = vast.world();
    set_secret(&world, "token", "hush-hush");
    // The mock's machines have different homes.
    let script =
        "cd {data}/out; echo $RATE >>rates; pwd | sed s,^$HOME,, >>paths; seq 3000; echo $TOKEN";
    let up = |rate: u32, disk: u32, flags: &str, note: &str| {
        let group = format!(
            "kind = 'job'\nboot.command = ['sh', '-c', '{script}']\nboot.env.RATE = '{rate}'\n\
             boot.secret_env.TOKEN = 'file:token'\nshape.disk = '{disk}G'\n\
             outputs = {{ from = 'out', every = '1h' }}"
        );
        vast.write(&world, "", &group);
        shows(&world, 0, &format!("up --yes{flags}"), note);
        read(&world, "results/gpu-0/rates")
    };
    assert_eq!(up(1, 20, "", "is fetched to"), "1\n");
    assert_eq!(up(1, 30, "", "do not run again"), "1\n");
    assert_eq!(up(2, 30, " --resume", "resumes from its last checkpoint"), "1\n2\n");
    let paths = read(&world, "results/gpu-0/paths");
    assert!(paths.lines().all(|path| paths.starts_with(path)), "{paths}");

    let record: Value =
        serde_json::from_str(&read(&world, "results/gpu-0/.levelhead/run.json")).unwrap();
    let last = &record["attempts"][1];
    assert_eq!(last["variables"], json!({"RATE": "2", "TOKEN": "[redacted]"}), "{record}");
    assert!(last["cost"].as_f64().unwrap() > 0.0 && last["completed"] == true, "{record}");
    let output = read(&world, "results/gpu-0/.levelhead/attempt-2.stdout.log");
    assert!(output.starts_with("1\n2\n") && output.ends_with("3000\n[redacted]\n"), "{output}");
    assert!(world.expect(0, &["logs", "gpu-0", "--tail", "all"]).out.lines().count() > 3_000);

    assert_eq!(up(3, 30, "", "starts over, without its checkpoint"), "3\n");
    assert_eq!(read(&world, "results/gpu-0.1/rates"), "1\n2\n");
}

#[test]
fn ranks_restart_with_the_same_files_after_a_preemption() {
    let Some(vast) = Vast::start() else { return };
    let mut world = vast.world();
    let script = "cd {data}/out; r=$LEVELHEAD_RANK; if test -e step-1; then echo step-*/* >found-$r; exit; fi; \
                  mkdir step-1; touch step-1/$r; exec sleep 600";
    let group = format!(
        "kind = 'job'\ncount = 2\ntogether = true\nboot.command = ['sh', '-c', '{script}']\n\
         boot.stop_grace = '1s'\nvast.interruptible = true\n\
         outputs = {{ from = 'out', every = '1s', shared = true, mirror = true }}"
    );
    vast.write(&world, "", &group);
    world.drive();
    until_true("both have saved", || {
        ["gpu-0/step-1/0", "gpu-1/step-1/1"].iter().all(|part| result(&world, part).exists())
    });
    vast.order(&json!({"act": [9000, "outbid"]}));
    until_true("both have ended", || vast.instances().len() == 3 && vast.live().is_empty());
    for found in ["results/gpu-0/found-0", "results/gpu-1/found-1"] {
        assert_eq!(read(&world, found), "step-1/0 step-1/1\n");
    }
}

#[test]
fn a_port_is_forwarded_and_the_machine_stays_after_the_last_crash() {
    let Some(vast) = Vast::start() else { return };
    let mut world = vast.world();
    let dir = world.dir().display().to_string();
    let script = format!(
        "cd {dir}; busybox httpd -p 127.0.0.1:6006; until test -e gate; do sleep 0.1; done; python3 -c \"{{}}[7]\""
    );
    let group = format!(
        "kind = 'job'\nboot.command = ['sh', '-c', '{script}']\nrelease_after = '1h'\n\
         policy.restart.attempts = 1"
    );
    vast.write(&world, "", &group);
    let page = "a curve\n".repeat(50_000);
    fs::write(world.dir().join("page"), &page).unwrap();
    world.drive();
    until_true("it runs", || world.status()["ready"] == 1);
    let mut forward = world.spawn("port", &["port", "gpu-0", "6006", "--forward"]);
    let address =
        until("it listens", || read(&world, "port.out").strip_suffix('\n').map(str::to_owned));
    let url = format!("http://{address}/page");
    let got = vast.rig.in_hub("curl").args(["-s", "--noproxy", "*", &url, &url]).output().unwrap();
    assert!(got.stdout == page.repeat(2).as_bytes(), "{}", read(&world, "port.err"));
    forward.kill().unwrap();
    forward.wait().unwrap();

    fs::write(world.dir().join("gate"), "").unwrap();
    shows(&world, 72, "wait", "KeyError: 7");
    world.expect(0, &["exec", "gpu-0", "--", "true"]);
    assert_eq!((vast.instances().len(), vast.live().len()), (1, 1));
    world.expect(0, &["down", "--yes"]);
}

#[test]
fn a_stopped_machine_that_cannot_start_is_given_up_and_its_job_resumes() {
    let Some(vast) = Vast::start() else { return };
    let mut world = vast.world();
    let script = "cd {data}/out; test -e saved && exit; touch saved; exec sleep 600";
    let group = format!(
        "kind = 'job'\nboot.command = ['sh', '-c', '{script}']\noutputs = {{ from = 'out', every = '1s' }}"
    );
    vast.write(&world, "boot_timeout = '20s'", &group);
    world.drive();
    until_true("it has saved", || result(&world, "gpu-0/saved").exists());
    shows(&world, 65, "host forget gpu-0 --yes", "whose rented machine is stopped");
    vast.order(&json!({"act": [9000, "stopped"], "can_start": false}));
    until_true("a start has failed", || world.run(&["status"]).out.contains("host forget gpu-0"));
    shows(&world, 0, "host forget gpu-0 --yes", "destroys the stopped machine");
    until_true("the job has ended", || vast.instances().len() == 2 && vast.live().is_empty());
}
