//! Containers that call a group by its name, while that group is updated.

use std::fs;

use super::support::{down, shell, sleeper, write};
use crate::{
    docker::support::fleet::Fleet,
    support::world::{ended, until_true},
};

const UP: &[&str] = &["up", "FILE", "--yes"];

/// A server that runs at once, but listens only when the file `go/VERSION` exists.
fn api(version: u32) -> String {
    format!(
        "[group.api]\nshape.image = 'IMAGE'\nboot.init = true\nboot.mounts = ['./go:/go:ro']\n\
         boot.command = ['sh', '-c', 'until [ -e /go/{version} ]; do sleep 0.1; done; \
         echo {version} > /tmp/index.html; exec httpd -f -p 8000 -h /tmp']\n\
         policy.probes.readiness = {{ exec = 'wget -qO- 127.0.0.1:8000', interval = '10s', timeout = '10s' }}\n\
         policy.update.max_surge = 1\n"
    )
}

#[test]
fn a_name_gives_only_ready_nodes_and_a_caller_that_resolved_it_once_restarts() {
    let Some(fleet) = Fleet::new("") else { return };
    let (world, go) = (&fleet.world, fleet.world.dir().join("go"));
    fs::create_dir(&go).unwrap();
    fs::write(go.join("1"), "").unwrap();
    let front = sleeper("front", "after = { api = 'ready' }").replace(
        "'sleep 3600'",
        r#"['sh', '-c', 'wget -O /dev/null api:8000 2>&1 | grep -o "[0-9.]*:8000)" | tr -d ")" > /tmp/api; exec sleep 3600']"#,
    );
    write(world, &(api(1) + &front));
    world.expect(0, UP);
    let by_address = "wget -qO- $(cat /tmp/api)";
    until_true("the caller has the address", || shell(&fleet, "front-0", by_address) == "1\n");

    write(world, &(api(2) + &front));
    let plan = world.run(&["plan", "FILE"]).out;
    assert!(plan.contains("It restarts after api, whose address changes."), "{plan}");
    let mut up = world.spawn("up", UP);
    until_true("the candidate runs", || {
        fleet.nodes()["api-0"].iter().filter(|one| one.runs).count() == 2
    });
    let by_name = "for n in $(seq 20); do wget -qO- api:8000 || echo failed; done";
    assert_eq!(shell(&fleet, "front-0", by_name), "1\n".repeat(20));

    fs::write(go.join("2"), "").unwrap();
    assert!(ended(&mut up).success());
    until_true("the caller has the new address", || shell(&fleet, "front-0", by_address) == "2\n");
    assert_eq!(shell(&fleet, "front-0", "grep -c '# levelhead' /etc/hosts"), "0\n");
    down(&fleet);
}
