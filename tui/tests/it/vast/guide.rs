//! The guide, which includes the conformance suite, and the checks of the file.

use std::fs;

use serde_json::json;

use super::support::{Vast, machines};
use crate::{cli::guides::follow, support::world::until_true};

const GUIDE: &str = include_str!("../../../../docs/guides/vast.md");

fn block(language: &str) -> &'static str {
    GUIDE.split_once(&format!("```{language}\n")).unwrap().1.split_once("```").unwrap().0
}

#[test]
fn guide_works_and_the_provider_conforms() {
    let Some(vast) = Vast::start() else { return };
    let world = vast.world();
    let (head, rest) = block("toml").split_once("uuid = \"").unwrap();
    let file = format!("{head}uuid = \"{}\"{}", world.uuid(), rest.split_once('"').unwrap().1);
    let kind = "kind = \"vast\"\n";
    assert!(file.contains(kind));
    world.write_raw(&file.replace(kind, &format!("{kind}{}", vast.options())));
    fs::write(world.dir().join("train.sh"), block("sh")).unwrap();
    vast.order(&json!({"page_size": 1}));
    follow(&world, GUIDE, |line, text| match line {
        "levelhead offers train" => {
            let rows: Vec<_> = text.lines().map(|row| row.split(' ').next().unwrap()).collect();
            assert_eq!(rows, ["OFFER", "1000", "1006", "1010"], "{text}");
            assert!(text.contains("$0.308") && text.contains("1 x RTX 4090"), "{text}");
        }
        "levelhead doctor --provider vast" => {
            assert!(text.contains("passed the conformance") && !text.contains("skipped"), "{text}");
            assert!(vast.live().is_empty());
        }
        "levelhead plan" => assert!(text.contains("slot data goes with the lease"), "{text}"),
        "levelhead up --yes" => {
            assert!(text.contains("converged: 2 of 2"), "{text}");
            assert_eq!(machines(&vast.live()), [500, 506]);
            assert_eq!(vast.live()[0]["order"]["disk"], 40);
            until_true("the node has logged", || {
                world.run(&["logs", "train-0", "--file", "FILE"]).out.contains("step")
            });
        }
        "levelhead logs train-0" => assert!(text.contains("train-0: step 1"), "{text}"),
        "levelhead exec train-0 -- ls" => assert!(text.contains("train.sh"), "{text}"),
        "levelhead down --yes" => assert!(vast.live().is_empty(), "{text}"),
        _ => {}
    });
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
