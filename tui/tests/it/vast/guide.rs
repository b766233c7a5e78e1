//! The training tutorial, which includes the conformance suite, and the checks of the file.

use std::fs;

use serde_json::json;

use super::support::{Vast, machines, shows};
use crate::{
    cli::guides::{blocks, follow},
    support::{
        page::Page,
        world::{World, until_true},
    },
};

const GUIDE: &str = include_str!("../../../../docs/guides/training.md");

/// Writes the tutorial's files for the mock. The script waits for the file `gate`.
fn write_project(vast: &Vast, world: &World) {
    let kind = "kind = \"vast\"\n";
    let mut file = blocks(GUIDE, "toml")[0].to_owned();
    for (old, new) in [
        ("YOUR-UUID", world.uuid()),
        (kind, &format!("{kind}{}", vast.options())),
        // The mock's machines share this machine's Python.
        ("pip install -r requirements.txt", "cp requirements.txt installed"),
    ] {
        assert!(file.contains(old), "{old}");
        file = file.replace(old, new);
    }
    world.write_raw(&file);
    let wait =
        format!("while not Path('{}/gate').exists(): time.sleep(0.1)", world.dir().display());
    let script = blocks(GUIDE, "python")[0].replace("time.sleep(5)", &wait);
    fs::write(world.dir().join("train.py"), script).unwrap();
}

#[test]
fn guide_works_and_the_provider_conforms() {
    let Some(vast) = Vast::start() else { return };
    let world = vast.world();
    write_project(&vast, &world);
    vast.order(&json!({"page_size": 1}));
    let mut page = Page::open("training");
    page.alias(world.state().to_str().unwrap(), "/home/me/.local/state/levelhead/training");
    page.alias(world.dir().to_str().unwrap(), "/home/me/project");
    page.alias("cp requirements.txt installed", "pip install -r requirements.txt");
    follow(&world, &GUIDE.replace("--timeout 12h", "--timeout 1m"), |line, text| {
        page.check(&line.replace("--timeout 1m", "--timeout 12h"), text);
        check_step(&vast, &world, line, text);
    });
    page.finish();
}

/// Checks the effects of the tutorial's command `line`, and waits for what the next one needs.
fn check_step(vast: &Vast, world: &World, line: &str, text: &str) {
    match line {
        "levelhead doctor --provider vast" => {
            assert!(text.contains("passed the conformance") && !text.contains("skipped"), "{text}");
            assert!(vast.live().is_empty());
        }
        "levelhead up --yes --detach" => {
            until_true("the node runs and has logged", || {
                world.run(&["logs"]).out.contains("step 1")
                    && world.run(&["status"]).out.contains("Running")
            });
            assert_eq!(machines(&vast.live()), [500]);
            assert_eq!(vast.live()[0]["order"]["disk"], 40);
        }
        "levelhead exec train-0 -- ls" => {
            assert!(text.contains("installed") && !text.contains("vast.key"), "{text}");
            shows(world, 0, "exec train-0 -- printenv HF_TOKEN", "replace-with-your-own");
            fs::write(world.dir().join("gate"), "").unwrap();
            until_true("nothing is rented", || vast.live().is_empty());
        }
        "levelhead down --yes" => assert!(vast.live().is_empty(), "{text}"),
        _ => {}
    }
}

#[test]
fn bad_settings_are_reported_at_their_place() {
    let Some(vast) = Vast::start() else { return };
    let world = vast.world();
    let command = "boot.command = \"true\"";
    for (options, group, expected) in [
        ("boot_timeout = \"soon\"", command, "soon"),
        ("registries.hub.username = \"me\"", command, "`registries.hub`: must be a host"),
        ("registries.\"a.io\".username = \"me\"", command, "a.io`: needs a `password`"),
        ("", "", "needs a command"),
        ("", "vast.region = \"Europe\"", "`vast.region` must be a two-letter country code"),
        ("", "vast.reliability = 98", "`vast.reliability` must be a number from 0 to 1"),
        ("", "vast.bid = 0.1", "`vast.bid` needs `interruptible`"),
        ("", "vast.gpus = 2", "unknown key `vast.gpus`"),
        ("", "shape.disk = \"4G\"", "the disk is too small"),
    ] {
        vast.write(&world, options, group);
        let done = world.expect(65, &["validate", "FILE"]);
        assert!(done.err.contains(expected), "{expected}: {done:?}");
    }
    vast.write(&world, "", command);
    let file = fs::read_to_string(world.file()).unwrap();
    for (old, new, expected) in [
        ("vast.max_price = 1\n", "", "`vast.max_price` is missing"),
        ("file:vast.key", "0123456789abcdef0123", "must be a secret reference"),
    ] {
        world.write_raw(&file.replace(old, new));
        let done = world.expect(65, &["validate", "FILE"]);
        assert!(done.err.contains(expected) && !done.err.contains("0123456789abcdef"), "{done:?}");
    }
    assert_eq!(vast.records()["calls"], json!({}));
}
