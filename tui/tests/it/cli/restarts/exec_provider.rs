//! Retries on an `exec` provider, where each attempt may rent a machine.

use std::fs;

use serde_json::Value;

use crate::support::world::{World, node, until_true};

/// Answers the call named in the file `fail` with the error in it, and passes other calls to the test cloud.
const FAILING: &str = r#"read -r ask
read -r call error < "$0.fail"
case $ask in *"\"call\":\"$call\""*) echo "$error"; exit 0 ;; esac
printf '%s\n' "$ask" | sh cloud.sh cloud
"#;

fn cloud(provider: &str, restart: &str) -> World {
    let world = World::new(&format!(
        "[provider.cloud]\nkind = \"exec\"\nprogram = [\"/bin/sh\", \"failing\"]\nvisibility_ms = 100\n\
         rate_per_second = 1000\n{provider}\n\
         [group.vm]\ncount = 1\nprovider = \"cloud\"\nboot = {{ command = [\"serve\"], settle = \"50ms\" }}\n\
         [group.vm.policy.restart]\ninitial = \"10ms\"\ncap = \"200ms\"\n{restart}\n"
    ));
    fs::create_dir_all(world.dir().join("cloud/instances")).unwrap();
    fs::write(world.dir().join("cloud.sh"), include_str!("../../support/cloud.sh")).unwrap();
    fs::write(world.dir().join("failing"), FAILING).unwrap();
    world
}

fn fail(world: &World, call: &str, class: &str) {
    let error = format!(r#"{{"error":{{"class":"{class}","definite":true,"message":"no"}}}}"#);
    let new = world.dir().join("failing.new");
    fs::write(&new, format!("{call} {error}\n")).unwrap();
    fs::rename(new, world.dir().join("failing.fail")).unwrap();
}

#[test]
fn outages_are_retried_past_the_limit_and_do_not_use_it_up() {
    let mut world = cloud("", "attempts = 2");
    fail(&world, "create-lease", "capacity");
    world.expect(72, &["up", "--yes", "FILE"]);
    world.drive();
    until_true("it is retried", || node(&world.status(), "vm-0")["attempt"].as_u64() > Some(3));

    // This error comes after a machine was rented, so it counts.
    fail(&world, "start-bootstrap", "unavailable");
    let rented = || {
        let calls = fs::read_to_string(world.dir().join("cloud/calls")).unwrap();
        calls.matches("create-lease").count()
    };
    until_true("retries stop", || {
        let view = world.status();
        let vm = node(&view, "vm-0");
        let stopped = vm["reason"].as_str().unwrap().starts_with("held") && vm["due"].is_null();
        stopped && rented() > 0
    });
    assert_eq!(rented(), 2);
}

#[test]
fn retry_that_rents_a_machine_needs_the_opt_in() {
    let limited = cloud("", "");
    fail(&limited, "start-bootstrap", "workload");
    limited.expect(72, &["up", "--yes", "FILE"]);
    let view = limited.status();
    assert_eq!(node(&view, "vm-0")["attempt"], 5);
    assert_eq!(node(&view, "vm-0")["due"], Value::Null);
    assert!(node(&view, "vm-0")["reason"].as_str().unwrap().starts_with("held"), "{view}");

    let mut unlimited = cloud("retry_forever = true", "");
    fail(&unlimited, "start-bootstrap", "workload");
    unlimited.drive();
    unlimited.until_state("held");
    fail(&unlimited, "nothing", "workload");
    unlimited.until_state("converged");
}
