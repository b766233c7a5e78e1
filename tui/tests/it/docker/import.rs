//! Starts one Compose file with `docker-compose` and, imported, with Levelhead, and compares the
//! containers.

use std::{
    collections::BTreeMap,
    fs::{self, Permissions},
    os::unix::fs::PermissionsExt as _,
    process::Command,
};

use serde_json::{Value, json};

use super::support::fleet::{Fleet, IMAGE};
use crate::{
    cli::import::support::{import, write_files},
    support::world::free_port,
};

/// The fields of `docker inspect` that must be equal.
const CONFIG: &str =
    "Entrypoint Cmd User WorkingDir StopSignal StopTimeout OpenStdin Tty Healthcheck";
const HOST_CONFIG: &str = "Init ReadonlyRootfs Memory NanoCpus ShmSize CapAdd CapDrop Devices \
    Sysctls Ulimits ExtraHosts Dns SecurityOpt GroupAdd Tmpfs";

/// Prints what a container sees of its secret and its peer.
const LOOK_AROUND: &str = "cat /run/secrets/key; for name in my.db sql linked $0_database; do \
    wget -qO- http://$name:8000/; done";

/// A Compose project in the run's directory, which is removed on drop.
pub(super) struct Compose<'a> {
    pub(super) fleet: &'a Fleet,
    pub(super) name: String,
}

impl Compose<'_> {
    pub(super) fn command(&self, words: &[&str]) -> Command {
        let mut command = Command::new("docker-compose");
        command.current_dir(self.fleet.world.dir()).args(["-p", &self.name]).args(words);
        command
    }
}

impl Drop for Compose<'_> {
    fn drop(&mut self) {
        drop(self.command(&["down", "--volumes", "--timeout", "0"]).output());
    }
}

/// Takes the run down on drop, with its networks and volumes.
pub(super) struct Imported<'a>(pub(super) &'a Fleet);

impl Drop for Imported<'_> {
    fn drop(&mut self) {
        self.0.world.run(&["down", "--yes", "--volumes"]);
    }
}

pub(super) fn output(command: &mut Command) -> String {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

pub(super) fn inspect(id: &str) -> Value {
    serde_json::from_str::<Value>(&output(Command::new("docker").args(["inspect", id]))).unwrap()[0]
        .take()
}

/// Sorts a list, and treats every way to say "nothing" alike.
fn normal(value: &Value) -> Value {
    let mut value = value.clone();
    if let Some(items) = value.as_array_mut() {
        items.sort_by_key(Value::to_string);
    }
    if [json!([]), json!({}), json!(""), json!(false), json!(0)].contains(&value) {
        Value::Null
    } else {
        value
    }
}

fn entries(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flatten()
}

/// The settings of a container, without the names and labels that each tool chooses itself.
fn settings(id: &str) -> BTreeMap<String, Value> {
    let found = inspect(id);
    let (config, host) = (&found["Config"], &found["HostConfig"]);
    let mut all = BTreeMap::new();
    let mut set = |key: &str, value: Value| all.insert(key.to_owned(), normal(&value));
    for (section, keys) in [(config, CONFIG), (host, HOST_CONFIG)] {
        for key in keys.split(' ') {
            set(key, section[key].clone());
        }
    }
    set("process", json!(format!("{} {}", found["Path"], found["Args"])));
    set("image", found["Image"].clone());
    let is_default =
        |name: &&str| id.starts_with(name) || config["Labels"]["levelhead.slot"] == *name;
    set("Hostname", json!(config["Hostname"].as_str().filter(|name| !is_default(name))));
    // Compose lists a variable that it does not pass by its name alone.
    let env = config["Env"].as_array().into_iter().flatten().filter_map(Value::as_str);
    let is_ours = |entry: &str| entry.starts_with("LEVELHEAD_") || entry == "PYTHONUNBUFFERED=1";
    set("Env", env.filter(|entry| entry.contains('=') && !is_ours(entry)).collect());
    let is_ours = |name: &str| name.starts_with("levelhead.") || name.starts_with("com.docker.");
    set(
        "Labels",
        entries(&config["Labels"]).filter(|(name, _)| !is_ours(name)).map(|it| json!(it)).collect(),
    );
    // Secrets are mounted in different ways, so their content is compared instead.
    let mounts = found["Mounts"]
        .as_array()
        .unwrap()
        .iter()
        .filter(|it| !it["Destination"].as_str().unwrap().starts_with("/run/secrets"));
    let mount = |it: &Value| {
        json!([
            it["Type"],
            it["Destination"],
            it["RW"],
            (it["Type"] == "bind").then_some(&it["Source"])
        ])
    };
    set("Mounts", mounts.map(mount).collect());
    let port = |(port, bound): (&String, &Value)| {
        let fixed = (!port.starts_with("900")).then_some(&bound[0]["HostPort"]);
        json!([port, fixed])
    };
    set("Ports", entries(&found["NetworkSettings"]["Ports"]).map(port).collect());
    let network = |(_, attached): (&String, &Value)| {
        let network = inspect(attached["NetworkID"].as_str().unwrap());
        let pools = (network["Internal"] == true).then_some(&network["IPAM"]["Config"]);
        json!([network["Driver"], pools, attached["IPAMConfig"]["IPv4Address"]])
    };
    set("Networks", entries(&found["NetworkSettings"]["Networks"]).map(network).collect());
    all
}

#[test]
fn imported_containers_match_those_of_docker_compose() {
    let Some(fleet) = Fleet::new("") else { return };
    for tool in ["docker", "docker-compose"] {
        if Command::new(tool).arg("--version").output().is_err() {
            return crate::skip::missing(tool);
        }
    }
    let (world, name) = (&fleet.world, format!("lh{}", &fleet.world.uuid()[..8]));
    let port = free_port();
    let env = format!(
        "IMAGE={IMAGE}\nPROJECT={name}\nPORT={port}\nNET=10.213.{}\nPASSED=yes\nPASSWORD=hunter-two\n",
        port % 256
    );
    write_files(
        world,
        &[
            ("docker-compose.yml", include_str!("import.yaml")),
            (".env", &env),
            ("web.env", "FROM_FILE={port} x\nOVERRIDDEN=file\n"),
            ("key.txt", "the key\n"),
            ("html/index.html", ""),
        ],
    );
    fs::set_permissions(world.dir().join("key.txt"), Permissions::from_mode(0o644)).unwrap();
    let look_around = |id: &str| {
        output(Command::new("docker").args(["exec", id, "sh", "-c", LOOK_AROUND, &name]))
    };
    let services = [("web", "web-0"), ("my.db", "my-db-0"), ("migrate", "migrate-0")];

    let compose = Compose { fleet: &fleet, name: name.clone() };
    output(&mut compose.command(&["up", "--detach"]));
    let ids = services.map(|(service, _)| {
        let labels = [format!("project={name}"), format!("service={service}")];
        let filters = labels.map(|label| format!("--filter=label=com.docker.compose.{label}"));
        output(Command::new("docker").args(["ps", "-aq", "--no-trunc"]).args(filters))
            .trim()
            .to_owned()
    });
    let expected = ids.each_ref().map(|id| settings(id));
    let seen = look_around(&ids[0]);
    assert_eq!(seen, format!("the key\n{}", "migrated\n".repeat(4)));
    drop(compose);

    let _run = Imported(&fleet);
    let notes = import(world, &[]).err;
    assert!(!notes.contains("not imported"), "{notes}");
    assert!(notes.contains("it is mounted as in Compose"), "{notes}");
    world.expect(0, &["up", "--yes"]);
    let mut differences = Vec::new();
    for ((_, slot), expected) in services.iter().zip(expected) {
        for (key, ours) in settings(&fleet.node(slot).id) {
            // With an empty `entrypoint`, the same process is split between these two in another way.
            let is_split = *slot == "migrate-0" && matches!(key.as_str(), "Entrypoint" | "Cmd");
            if ours != expected[&key] && !is_split {
                differences.push(format!(
                    "{slot} {key}:\n  Compose   {}\n  Levelhead {ours}",
                    expected[&key]
                ));
            }
        }
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));

    // Unlike Compose, an import publishes its ports only on this machine.
    let published = output(Command::new("docker").args(["port", &fleet.node("web-0").id]));
    assert!(published.contains("127.0.0.1:") && !published.contains("0.0.0.0"), "{published}");
    assert_eq!(look_around(&fleet.node("web-0").id), seen);
}
