//! Image locks, with a real registry.

use std::process::Command;

use super::support::{in_cluster, world, write};
use crate::support::{
    registry,
    world::{free_port, kill},
};

struct Server(i32);

impl Drop for Server {
    fn drop(&mut self) {
        kill(self.0);
    }
}

#[test]
fn the_pods_of_a_revision_run_one_digest_although_the_tag_moves_and_the_machine_is_lost() {
    if !registry::is_installed() {
        return;
    }
    in_cluster(|cluster| {
        let world = world("");
        let port = free_port();
        let run = |words: String| registry::run(Command::new("sh"), &words);
        let pid = run(format!("serve {} {port}", world.dir().display()));
        let _server = Server(pid.parse().unwrap());
        let group = format!(
            "[group.web]\nprovider = \"k8s\"\nshape.image = \"127.0.0.1:{port}/app:1\"\n\
             boot = {{ command = [\"/busybox\", \"sleep\", \"999\"], init = true, settle = \"50ms\" }}\n"
        );
        write(&world, &group);
        let plan = world.expect(0, &["plan"]).out;
        assert!(plan.contains("is not locked") && plan.contains("no such tag"), "{plan}");

        let first = run(format!("push {port} one"));
        assert!(world.expect(0, &["up", "--yes"]).err.contains(&first));
        let second = run(format!("push {port} two"));
        let pod = cluster.pod("web-0")["metadata"]["uid"].clone();
        world.restore_on_empty_machine();
        world.expect(0, &["scale", "web=2", "--yes"]);
        assert_eq!(cluster.pod("web-0")["metadata"]["uid"], pod);
        assert_eq!(
            world.expect(0, &["exec", "web-1", "--", "/busybox", "cat", "/index.html"]).out,
            "one"
        );
        let image = format!("127.0.0.1:{port}/app@{first}");
        assert_eq!(cluster.pod("web-1")["spec"]["containers"][0]["image"], image);
        let listed = &world.json(&["image", "list"])["images"][0];
        assert!(listed["kept"] == "backend" && listed["bytes"].is_null(), "{listed}");

        let plan = world.expect(0, &["plan"]).out;
        assert!(plan.contains(&second) && plan.contains("2 to replace"), "{plan}");
        world.expect(0, &["down", "--yes"]);
        cluster.until_empty();
    });
}

#[cfg(feature = "docker")]
#[test]
fn a_built_image_is_pushed_and_can_be_rolled_back() {
    use crate::docker::builds::{Builder, write_project};

    if !registry::is_installed() {
        return;
    }
    in_cluster(|cluster| {
        let mut world = world("");
        let Some(_builder) = Builder::start(&mut world) else { return };
        let port = free_port();
        let serve = format!("serve {} {port}", world.dir().display());
        let _server = Server(registry::run(Command::new("sh"), &serve).parse().unwrap());
        let group = "[group.web]\nprovider = 'k8s'\nboot = { init = true, settle = '50ms' }\n\
                     policy.update.observation = '0s'\nshape.build.context = 'app'\n";
        let version = || world.expect(0, &["exec", "web", "--", "/busybox", "cat", "/version"]).out;
        write_project(&world, "1");
        write(&world, group);
        assert!(world.expect(65, &["plan"]).err.contains("push"));

        write(&world, &format!("{group}shape.build.push = '127.0.0.1:{port}/app'"));
        world.expect(0, &["up", "--yes"]);
        write_project(&world, "2");
        world.expect(0, &["up", "--yes"]);
        assert_eq!(version(), "2");
        world.expect(0, &["rollback", "--yes"]);
        assert_eq!(version(), "1");
        world.expect(0, &["down", "--yes"]);
        cluster.until_empty();
    });
}
