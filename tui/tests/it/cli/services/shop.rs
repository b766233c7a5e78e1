//! Runs the guide to the shop example, with processes and with containers.

use std::{fs, path::Path, process::Command};

use super::support::{GET, Load};
use crate::{
    cli::guides::{follow, shell},
    support::world::World,
};

const GUIDE: &str = include_str!("../../../../../docs/concepts/services.md");

/// Copies the example to `world`, on a free port. Returns false if its programs are not installed.
pub(crate) fn install(world: &World) -> bool {
    let is_missing = |tool: &&str| Command::new(tool).arg("--version").output().is_err();
    if let Some(tool) = ["curl", "/usr/bin/python3", "redis-server"].into_iter().find(is_missing) {
        crate::skip::missing(tool);
        return false;
    }
    let examples = Path::new(env!("CARGO_MANIFEST_DIR")).join("../examples");
    fs::create_dir(world.dir().join("shop")).unwrap();
    for file in ["shop.toml", "shop/app.py", "shop/containers.toml"] {
        let text = fs::read_to_string(examples.join(file)).unwrap().replace(":-8080", ":-0");
        let text = text.replace("\nrun = ", &format!("\nuuid = \"{}\"\nrun = ", world.uuid()));
        fs::write(world.dir().join(file), text).unwrap();
    }
    fs::copy(world.dir().join("shop.toml"), world.file()).unwrap();
    true
}

/// Follows the guide with `flags` on every command, and keeps the shop under load during its updates.
pub(crate) fn follow_guide(world: &World, flags: &str) {
    let probe = GET.replace("GET / ", "GET /healthz ").leak();
    let (mut load, mut pages) = (None, Vec::new());
    follow(world, &GUIDE.replace(" shop.toml", &format!(" shop.toml {flags}")), |line, text| {
        if !line.starts_with("curl") {
            return;
        }
        let page: serde_json::Value = serde_json::from_str(text).unwrap();
        pages.push(format!("{} {}", page["visits"], page["greeting"]).replace('"', ""));
        if pages.len() == 1 {
            let port =
                shell(world, &format!("levelhead port web --file shop.toml {flags}")).output();
            let address = String::from_utf8(port.unwrap().stdout).unwrap().trim().parse().unwrap();
            load = Some(Load::start(address, &[(probe, false)]));
        } else if let Some(load) = load.take() {
            load.expect("the updates", &[r#"{"apples": "100"}"#]);
        }
    });
    assert_eq!(pages, ["1 Welcome", "2 Hello", "3 Welcome"]);
}

#[test]
fn the_shop_runs_as_processes() {
    let world = World::new("");
    if install(&world) {
        follow_guide(&world, "");
        assert!(world.alive().is_empty());
    }
}
