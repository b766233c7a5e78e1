//! Image leases and pruning, with a real registry.

use bollard::{
    models::ContainerCreateBody,
    query_parameters::{CreateContainerOptions, RemoveImageOptions, TagImageOptions},
};
use serde_json::{Value, json};

use super::support::{sleeper, write};
use crate::{
    docker::{engine::remove, support::fleet::Fleet},
    support::{
        registry,
        world::{free_port, kill},
    },
};

const PAGE: &str = include_str!("../../../../../docs/concepts/images.md");
const UP: [&str; 2] = ["up", "--yes"];
const PRUNE: [&str; 3] = ["image", "prune", "--yes"];

struct Rig {
    fleet: Fleet,
    port: u16,
    server: i32,
    /// The names that the engine may have.
    names: Vec<String>,
}

impl Rig {
    fn new() -> Option<Self> {
        if std::env::var_os("DOCKER_HOST").is_some() {
            crate::skip::because(
                "DOCKER_HOST is set, so the engine may not reach a local registry",
            );
            return None;
        }
        let fleet = Fleet::new("").filter(|_| registry::is_installed())?;
        let port = free_port();
        let serve = format!("serve {} {port}", fleet.world.dir().display());
        let server = registry::run(fleet.world.program("sh"), &serve).parse().unwrap();
        Some(Self { fleet, port, server, names: vec![format!("127.0.0.1:{port}/app:1")] })
    }

    /// Moves the tag to an image that no other test has, and returns the name with its digest.
    fn push(&mut self) -> String {
        let words = format!("push {} {}-{}", self.port, self.fleet.world.uuid(), self.names.len());
        let digest = registry::run(self.fleet.world.program("sh"), &words);
        self.names.push(format!("127.0.0.1:{}/app@{digest}", self.port));
        self.names.last().unwrap().clone()
    }

    fn declare(&self, image: &str, command: &str, more: &str) {
        let web =
            sleeper("web", &format!("boot.networks = ['none']\nboot.settle = '300ms'\n{more}"));
        write(&self.fleet.world, &web.replace("IMAGE", image).replace("sleep 3600", command));
    }

    fn listed(&self, name: &str) -> Value {
        let view = self.fleet.world.json(&["image", "list"]);
        let mut all = view["images"].as_array().unwrap().iter();
        all.find(|it| it["names"][0] == name).unwrap_or_else(|| panic!("{name}: {view}")).clone()
    }

    fn has(&self, name: &str) -> bool {
        self.fleet.ask(self.fleet.docker.inspect_image(name)).is_ok()
    }
}

impl Drop for Rig {
    fn drop(&mut self) {
        drop(self.fleet.world.run(&["down", "--yes"]));
        kill(self.server);
        for name in &self.names {
            let removal = self.fleet.docker.remove_image(name, None::<RemoveImageOptions>, None);
            drop(self.fleet.ask(removal));
        }
    }
}

const SLEEP: &str = "/busybox sleep 3600";

#[test]
fn only_an_unused_image_that_the_run_pulled_is_pruned() {
    let Some(mut rig) = Rig::new() else { return };
    rig.push();
    let (tag, mine) = (rig.names[0].clone(), format!("127.0.0.1:{}/app:mine", rig.port));
    rig.names.push(mine.clone());
    let (fleet, world) = (&rig.fleet, &rig.fleet.world);
    rig.declare(&tag, SLEEP, "");
    world.expect(0, &UP);
    let listed = rig.listed(&tag);
    assert_eq!((&listed["kept"], &listed["origin"]), (&json!("leased"), &json!("pulled")));
    assert!(listed["bytes"].as_u64().unwrap() > 0);
    assert!(world.expect(0, &["image", "list"]).out.contains("web (wanted)"));
    assert!(world.expect(0, &PRUNE).err.contains("nothing to prune"));

    // This group's image was on the engine before.
    write(world, &sleeper("old", "boot.networks = ['none']\nboot.settle = '50ms'"));
    world.expect(0, &UP);
    world.expect(0, &["down", "--yes"]);
    assert_eq!(rig.listed(crate::docker::engine::IMAGE)["kept"], "not_pulled");
    let plan = world.json(&["image", "prune", "--dry-run"]);
    assert_eq!(plan["remove"].as_array().unwrap().len(), 1, "{plan}");
    let confirm = ["image", "prune", "--confirm", plan["hash"].as_str().unwrap()];
    world.expect(71, &["image", "prune"]);
    world.expect(70, &["image", "prune", "--confirm", "0123456789ab"]);

    let (repo, label) = mine.rsplit_once(':').unwrap();
    let options = TagImageOptions { repo: Some(repo.to_owned()), tag: Some(label.to_owned()) };
    fleet.ask(fleet.docker.tag_image(&tag, Some(options))).unwrap();
    assert_eq!(rig.listed(&tag)["references"], json!([format!("tag {mine}")]));
    assert_eq!(world.json(&confirm)["removed"], json!([]));
    fleet.untag(&mine);

    let (image, cmd) = (Some(tag.clone()), Some(vec!["/busybox".to_owned()]));
    let body = ContainerCreateBody { image, cmd, ..ContainerCreateBody::default() };
    let made = fleet.docker.create_container(None::<CreateContainerOptions>, body);
    let made = fleet.ask(made).unwrap().id;
    let (kept, pruned) = (rig.listed(&tag)["kept"].clone(), world.json(&confirm));
    fleet.ask(remove(&fleet.docker, &made));
    assert_eq!((kept, &pruned["removed"]), (json!("referenced"), &json!([])));
    assert!(rig.has(&tag));

    for line in PAGE.lines().filter_map(|line| line.strip_prefix("levelhead ")) {
        world.expect(0, &line.split(' ').collect::<Vec<_>>());
    }
    assert!(!rig.has(listed["id"].as_str().unwrap()) && rig.has(crate::docker::engine::IMAGE));
    let events = world.events();
    let texts: Vec<_> = events.iter().filter(|it| it["kind"] == "image").collect();
    assert!(texts.len() == 2 && json!(texts).to_string().contains("removed 127"), "{texts:?}");
}

#[test]
fn a_rollback_target_is_protected_and_a_pruned_image_is_pulled_again() {
    let Some(mut rig) = Rig::new() else { return };
    let (one, two) = (rig.push(), rig.push());
    let world = &rig.fleet.world;
    rig.declare(&one, SLEEP, "");
    world.expect(0, &["up", "-d", "--yes"]);
    // The old node is removed, and the new one never becomes ready.
    let never = "policy.update.mode = 'recreate'\n\
                 policy.probes.readiness = { exec = ['/busybox', 'false'], interval = '5s' }";
    rig.declare(&two, SLEEP, never);
    world.expect(0, &["apply", "--yes", "--detach"]);
    crate::support::world::until_true("only the new image has a container", || {
        !rig.listed(&one)["references"].to_string().contains("container")
    });
    assert_eq!(rig.listed(&one)["leases"][0]["reason"], "rollback");
    for words in [&["status"][..], &["explain", "web"]] {
        let shown = world.run(words).out;
        assert!(shown.contains("is kept for a rollback of web"), "{shown}");
    }
    assert_eq!(world.json(&PRUNE)["removed"], json!([]));

    world.expect(0, &["down", "--yes"]);
    rig.declare(&two, SLEEP, "");
    world.expect(0, &["up", "-d", "--yes"]);
    assert_eq!(rig.listed(&one)["leases"][0]["reason"], "release");
    assert_eq!(world.json(&PRUNE)["removed"], json!([]));
    world.expect(0, &["down", "--yes"]);
    world.expect(0, &PRUNE);
    assert!(!rig.has(&one) && !rig.has(&two));
    rig.declare(&one, SLEEP, "");
    world.expect(0, &UP);
    assert_eq!(rig.listed(&one)["origin"], "pulled");
}
