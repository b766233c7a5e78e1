//! A driver starts without a valid file, and keeps nothing of the command that started it.

use std::{fs, path::Path};

use rustix::process::Signal;

use crate::support::world::{World, kill, servers, until, until_true};

const WITH_PROVIDER: &str = r#"
env_file = ".env"
[provider.local]
kind = "process"
[group.app]
provider = "local"
boot.command = ["sh", "-c", "echo $$API_TOKEN > seen; exec sleep 600"]
boot.env.API_TOKEN = "${API_TOKEN}"
boot.settle = "50ms"
"#;

/// Damages the file `name` with `content`, or removes it, and then acts like a reboot.
fn comes_back_without(name: &str, content: Option<&str>) {
    let mut world = World::new("");
    let text = format!("run = \"it\"\nuuid = \"{}\"{WITH_PROVIDER}", world.uuid());
    let (path, seen) = (world.dir().join(name), world.dir().join("seen"));
    fs::write(world.dir().join(".env"), "API_TOKEN=from-the-env-file\n").unwrap();
    world.write_raw(&text);
    world.expect(0, &["up", "--yes"]);
    let (valid, old) = (fs::read_to_string(&path).unwrap(), world.alive()["app-0"].clone());
    match content {
        Some(content) => fs::write(&path, content.replace("VALID", &valid)).unwrap(),
        None => fs::remove_file(&path).unwrap(),
    }
    until_true("the node has written", || fs::remove_file(&seen).is_ok());
    old.into_iter().for_each(kill);

    world.drive();
    until_true("the node is back with its secret", || {
        fs::read_to_string(&seen).is_ok_and(|text| text == "from-the-env-file\n")
    });
    until_true("the error is shown", || world.status()["file"]["problem"].is_string());
    fs::write(&path, valid).unwrap();
    world.write_raw(&format!("{text}count = 2\n"));
    until_true("the file is applied again", || world.status()["ready"] == 2);
    assert!(world.status()["file"]["problem"].is_null());
    assert_eq!(world.end_driver(Signal::TERM), 143);
    assert!(!fs::read_to_string(world.state().join("startup.json")).unwrap().contains("from-the"));
}

#[test]
fn run_comes_back_with_a_typo_in_its_file() {
    comes_back_without("cluster.toml", Some("VALIDcuont = 2\n"));
}

#[test]
fn run_comes_back_with_a_file_that_is_not_toml() {
    comes_back_without("cluster.toml", Some("<<<<<<< HEAD\n[[["));
}

#[test]
fn run_comes_back_without_its_file() {
    comes_back_without("cluster.toml", None);
}

#[test]
fn run_comes_back_with_a_typo_in_its_env_file() {
    comes_back_without(".env", Some("OTHER=\"not closed\nVALID"));
}

#[test]
fn background_driver_keeps_no_descriptor_or_directory_of_its_caller() {
    let mut world = World::new(&servers("web", 1));
    let lock = world.dir().join("deploy.lock");
    let script = format!("exec \"$@\" 7> '{}'", lock.display());
    world.run_under(["sh", "-c", &script, "sh"].map(String::from).into());
    world.expect(0, &["up", "-d", "--yes"]);
    let driver = until("the driver answers", || world.status()["driver"]["pid"].as_u64());
    let proc = Path::new("/proc").join(driver.to_string());
    let open = fs::read_dir(proc.join("fd")).unwrap().flatten();
    let open: Vec<_> = open.filter_map(|fd| fs::read_link(fd.path()).ok()).collect();
    assert!(!open.is_empty() && !open.contains(&lock), "{open:?}");
    assert_eq!(fs::read_link(proc.join("cwd")).unwrap(), Path::new("/"));
}
