//! `dev` with containers, and a volume that two checkouts adopt.

use std::fs;

use rustix::process::Signal;

use super::{builds::Builds, support::fleet::Fleet};
use crate::{cli::dev::support::Laptop, support::world::until_true};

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
    laptop.write("../feature/dev.toml", &file.replace(&format!("uuid = '{uuid}'"), ""));
    assert!(
        laptop.expect(71, "cd ../feature; levelhead dev -f dev.toml").contains("has the data of")
    );
    laptop.expect(0, "cd ../feature; levelhead up --once --yes");
    assert!(laptop.expect(71, "cd ../feature; levelhead down -vy").contains("/main uses"));
    laptop.expect(0, &format!("docker volume inspect test-{uuid}"));
}

#[test]
fn sync_copies_saves_and_a_new_container_gets_them_from_a_new_image() {
    let Some(fleet) = Fleet::new("") else { return };
    let Some(_builds) = Builds::of(&fleet.world) else { return };
    let laptop = Laptop::new("");
    let script = "echo starts with $(cat /app/conf /app/src/a); until [ -e /app/crash ]; do sleep 0.1; done; exit 1";
    laptop.write(
        "cluster.toml",
        &format!(
            "run = 'shop'\nuuid = '{}'\n[group.web]\nshape.build = '.'\nboot.stop_grace = '1s'\n\
             boot.command = ['sh', '-c', '{script}']\n\
             sync = [{{ from = 'src', to = '/app/src' }}, {{ from = 'conf', to = '/app/conf', restart = true }}]",
            fleet.world.uuid()
        ),
    );
    fs::copy("/bin/busybox", laptop.path("busybox")).unwrap();
    laptop.write(
        "Dockerfile",
        "FROM scratch\nCOPY busybox /bin/\nRUN [\"/bin/busybox\", \"--install\", \"/bin\"]\nCOPY conf /app/\nCOPY src /app/src\n",
    );
    laptop.expect(
        0,
        "mkdir src; echo a1 >src/a; echo b >src/b; echo c1 >conf; echo said >.dockerignore",
    );
    let dev = laptop.dev("");
    dev.says("web-0 is running");
    laptop.expect(0, "echo a2 >src/a; rm src/b");
    until_true("both have arrived", || {
        laptop.expect(0, "levelhead exec web -- sh -c 'cat /app/src/*'") == "a2\n"
    });
    laptop.write("conf", "c2");
    let output = dev.says("starts with c2a2");
    assert!(!output.contains("building it again"), "{output}");

    laptop.expect(0, "echo a3 >src/a");
    until_true("it has arrived", || {
        laptop.expect(0, "levelhead exec web -- cat /app/src/a || true") == "a3\n"
    });
    laptop.expect(0, "levelhead exec web -- touch /app/crash || true");
    dev.says("starts with c2a3");
    dev.interrupt();
}

#[test]
fn procfile_gets_its_database_from_compose_and_a_clone_gets_its_own_volume() {
    let Some(fleet) = Fleet::new("") else { return };
    let Some(_builds) = Builds::of(&fleet.world) else { return };
    let name = format!("test-{}", fleet.world.uuid());
    let laptop = Laptop::new("");
    laptop.write(
        "compose.yaml",
        &format!(
            "name: {name}\nservices:\n  db:\n    build: .\n    network_mode: none\n    stop_grace_period: 1s\n    volumes: ['data:/data']\nvolumes:\n  data:\n"
        ),
    );
    laptop.write("Procfile", "worker: sleep 600\n");
    laptop.write(
        "Dockerfile",
        "FROM scratch\nCOPY busybox /\nCMD [\"/busybox\", \"sleep\", \"600\"]\n",
    );
    fs::copy("/bin/busybox", laptop.path("busybox")).unwrap();
    let labels =
        format!("--label com.docker.compose.project={name} --label com.docker.compose.volume=data");
    laptop.expect(0, "rm cluster.toml; for to in clone early late; do cp -r . ../$to; done");
    let in_db = |folder: &str, code, words: &str| {
        let command =
            format!("levelhead exec worker -- true && levelhead exec db -- /busybox {words}");
        laptop.expect(code, &format!("cd ../{folder}; levelhead dev --exec '{command}'"));
    };
    in_db("early", 0, "touch /data/early");
    laptop.expect(0, &format!("docker volume create {labels} {name}_data"));
    in_db("early", 0, "test -e /data/early");
    let delete = format!("levelhead down --volumes --yes --typed {name}");
    in_db("late", 0, "touch /data/late");
    laptop.expect(0, &format!("cd ../late; {delete}; docker volume inspect {name}_data"));
    laptop.expect(0, &format!("cd ../early; {delete}; cd ..; rm -r early late"));
    in_db("main", 0, "touch /data/main");
    in_db("clone", 1, "test -e /data/main");
    in_db("main", 0, "test -e /data/main");
    for folder in ["clone", "main"] {
        laptop.expect(0, &format!("cd ../{folder}; {delete}"));
    }
    laptop.expect(1, &format!("docker volume inspect {name}_data"));
}
