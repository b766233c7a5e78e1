//! `dev` with containers, and a volume that two checkouts adopt.

use std::fs;

use rustix::process::Signal;

use super::{builds::Builds, support::fleet::Fleet};
use crate::cli::dev::support::Laptop;

fn dockerfile(word: &str) -> String {
    let script =
        format!("trap 'echo staying' TERM; echo {word}; while :; do /busybox sleep 0.2; done");
    format!("FROM scratch\nCOPY busybox /\nCMD [\"/busybox\", \"sh\", \"-c\", \"{script}\"]\n")
}

#[test]
fn save_builds_again_a_second_interrupt_kills_and_an_adopted_volume_is_guarded() {
    let Some(fleet) = Fleet::new("") else { return };
    let Some(_builds) = Builds::of(&fleet.world) else { return };
    let uuid = fleet.world.uuid();
    let volume = format!(
        "compose_project = 'test-{uuid}'\n[volume.data]\nprovider = 'docker'\nname = 'test-{uuid}'\n"
    );
    let file = format!(
        "run = 'shop'\nuuid = '{uuid}'\n{volume}[group.web]\nshape.build = '.'\nwatch = 'Dockerfile'\n\
         boot.volumes = ['data:/data']\nboot.stop_grace = '10m'\npolicy.timeouts.cancel = '11m'"
    );
    let laptop = Laptop::new("");
    laptop.expect(0, &format!("docker volume create test-{uuid}; mkdir ../feature"));
    fs::copy("/bin/busybox", laptop.path("busybox")).unwrap();
    laptop.write("cluster.toml", &file);
    laptop.write("Dockerfile", &dockerfile("first").replace("echo staying", "exit"));
    let dev = laptop.dev("");
    dev.says("| first");
    laptop.write("Dockerfile", &dockerfile("second"));
    dev.says("| second");
    dev.send(Signal::INT);
    dev.says("| staying");
    dev.interrupt();
    assert!(laptop.expect(0, "levelhead logs").contains("| second"));

    laptop.write(
        "../feature/cluster.toml",
        &format!("run = 'shop'\n{volume}[group.idle]\ncount = 0\nboot.command = 'true'"),
    );
    laptop.expect(0, "cd ../feature; levelhead up --yes");
    assert!(laptop.expect(71, "cd ../feature; levelhead down -vy").contains("/main uses"));
    laptop.expect(0, &format!("docker volume inspect test-{uuid}"));
}
