//! Secrets that a command prints.

use std::fs;

use crate::support::world::{World, until_true};

const FILE: &str = r#"
[group.web]
count = 20
boot.command = ["sh", "-c", "echo \"has $TOKEN\"; exec sleep 86389"]
boot.secret_env = { TOKEN = "cmd:sh -c 'echo >> runs; cat db-password'" }
boot.settle = "50ms"
"#;

#[test]
fn a_group_shares_the_runs_of_a_command_whose_value_is_never_shown() {
    let world = World::new(FILE);
    let refused = world.expect(71, &["up", "--yes"]);
    assert!(refused.err.contains("cat: db-password: No such file"), "{refused:?}");
    assert!(world.alive().is_empty());

    fs::write(world.dir().join("db-password"), "first-canary\n").unwrap();
    world.expect(0, &["up", "--yes"]);
    let runs = fs::read_to_string(world.dir().join("runs")).unwrap().len();
    assert!(runs < 10, "the command ran {runs} times");
    let token = || world.expect(0, &["exec", "web-0", "--", "printenv", "TOKEN"]).out;
    assert_eq!(token(), "first-canary\n");
    until_true("the output is redacted", || {
        world.expect(0, &["logs", "web-0"]).out == "has [redacted]\n"
    });
    assert!(!world.expect(0, &["journal", "export"]).out.contains("canary"));

    fs::write(world.dir().join("db-password"), "second-canary\n").unwrap();
    world.expect(0, &["restart", "web-0", "--yes"]);
    let environ = fs::read(format!("/proc/{}/environ", world.pids()["web-0"])).unwrap();
    assert!(String::from_utf8_lossy(&environ).contains("TOKEN=second-canary\0"));
}
