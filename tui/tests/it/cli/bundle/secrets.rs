//! Secrets are planted wherever a user can put one, and none may reach a bundle.

use std::{
    fs,
    io::Write as _,
    os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _},
};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use rustix::process::Signal;

use super::archive::Unpacked;
use crate::support::world::{World, until_true};

/// Every planted value contains this.
const PLANTED: &str = "Planted";
const FILE: &str = r#"
env_file = "top.env"

[provider.unused]
kind = "exec"
program = ["sh", "-c", "exit 1", "--api-key", "Planted-option"]

[group.web]
count = 1
[group.web.boot]
command = ["sh", "web.sh", "--password", "Planted-flag", "--auth", "Planted-auth", "db://ada:Planted-url@db/x"]
env_file = "node.env"
env = { DB_PASSWORD = "Planted-literal", COLOUR = "Planted-plain", FILLED = "${FROM_TOP}" }
secret_env = { FROM_FILE = "file:key", FROM_ENV = "env:TOP_SECRET" }
settle = "50ms"

[group.crash]
count = 1
[group.crash.boot]
command = ["sh", "crash.sh"]
env = { COLOUR = "Planted-crash" }
"#;
const WEB: &str = "echo \"ordinary output $*\"; env; printf %s \"$FROM_FILE\" | base64\n\
                   echo token=Planted-printed; echo all done; exec sleep 86380\n";
const CRASH: &str = "echo \"ordinary output $COLOUR\"; exit 3\n";
/// The values that a log line may have with nothing to mark them.
const BARE: &str = "Planted-option Planted-flag Planted-auth Planted-url Planted-literal \
    Planted-plain Planted-top Planted-env Planted-node Planted-file Planted-store Planted-unused";

fn write(world: &World, name: &str, text: &str) {
    let path = world.dir().join(name);
    fs::write(&path, text).unwrap();
    fs::set_permissions(path, fs::Permissions::from_mode(0o600)).unwrap();
}

/// Writes the file in version 2, which has variables and accepts literal credentials.
fn declare(world: &World, more: &str) {
    let uuid = world.uuid();
    world.write_raw(&format!("version = 2\nrun = \"it\"\nuuid = \"{uuid}\"\n{FILE}{more}"));
}

fn log(world: &World, text: &str) {
    let path = world.state().join("logs/background.stderr");
    let file = fs::OpenOptions::new().create(true).append(true).mode(0o600).open(path);
    writeln!(file.unwrap(), "{text}").unwrap();
}

fn plant(world: &World) {
    let top = "FROM_TOP=Planted-top\nTOP_SECRET=Planted-env\nUNUSED='Planted-unused'\n";
    write(world, "top.env", top);
    write(world, "node.env", "OF_NODE=Planted-node\n");
    write(world, "key", "Planted-file\n");
    write(world, "store.key", "Planted-store\n");
    write(world, "web.sh", WEB);
    write(world, "crash.sh", CRASH);
}

#[test]
fn no_planted_secret_reaches_a_bundle() {
    let mut world = World::new("");
    plant(&world);
    declare(&world, "");
    world.drive();
    until_true("a failure quotes the node's output", || {
        world.run(&["events"]).out.contains("last output: ordinary output")
            && world.run(&["logs", "web-0"]).out.contains("all done")
    });
    let token = world.expect(0, &["token", "add", "ada"]).out.trim().to_owned();
    let agent_key = "c2VjcmV0IGtleSBvZiB0aGUgYWdlbnRzLCBsb25nIGVub3VnaA";
    let encoded = STANDARD.encode("Planted-file");
    log(&world, &format!("first {} {token} {encoded}", BARE.replace("Planted-store", "")));
    log(&world, "GET https://ada:Planted-logged@host/ with Authorization: Bearer Planted-bearer");
    let check = |bundle: &Unpacked| {
        for secret in [PLANTED, &token, &encoded, agent_key] {
            assert_eq!(bundle.lines_with(secret), [""; 0]);
        }
        assert!(bundle.0["logs/background.stderr"].starts_with("first [redacted]"));
    };

    let bundle = Unpacked::create(&world, &[]);
    check(&bundle);
    assert_eq!(bundle.lines_with("ordinary output"), [""; 0]);
    assert!(bundle.0["journal/events.jsonl"].contains("status 3; last output: [node output left"));
    assert!(bundle.0["cluster.toml"].contains("COLOUR = \"[redacted]\""));
    assert!(bundle.0["metrics.prom"].contains("levelhead_build_info"));

    assert_eq!(world.end_driver(Signal::TERM), 143);
    let bundle = Unpacked::create(&world, &["--node-output"]);
    check(&bundle);
    assert!(bundle.0["output/current.log"].contains("web-0 stdout | ordinary output"));

    // An invalid file still says where its secrets are, even after a syntax error.
    write(&world, "state/agents.json", &format!("{{\"key\": \"{agent_key}\"}}"));
    log(&world, &format!("Planted-store Planted-pasted {agent_key}"));
    let store = "[store]\npassword = \"file:store.key\"\nencryption_key = \"Planted-pasted\"\n";
    for mistake in ["", "[group.new.boot.env]\nNEW = \"Planted-open\n"] {
        declare(&world, &format!("{store}{mistake}"));
        let bundle = Unpacked::create(&world, &["--node-output"]);
        check(&bundle);
        assert!(bundle.leaves_out("cluster.toml"));
    }
    fs::remove_file(world.state().join("agents.json")).unwrap();
    declare(&world, "");
}
