//! `shape.build`, with the `docker` command and a real engine.

use std::{
    fs,
    path::Path,
    process::{Child, Command},
};

use serde_json::json;

use super::support::fleet::Fleet;
use crate::{
    cli::releases::put,
    support::world::{World, until_true},
};

/// Removes the images that a run has built when it is dropped.
pub(crate) struct Builds(String);

fn sh(script: &str) -> Option<String> {
    let output = Command::new("sh").args(["-c", script]).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

impl Builds {
    pub(crate) fn of(world: &World) -> Option<Self> {
        if sh("docker version && test -x /bin/busybox").is_none() {
            crate::skip::missing("the docker command and a static busybox");
            return None;
        }
        Some(Self(format!("levelhead.invalid/{}", world.uuid())))
    }

    /// Loads a tiny image for `linux/s390x`, and returns its id.
    pub(crate) fn foreign_base(world: &World) -> String {
        put(world, "base/file", "");
        let pack = format!(
            "cd {}/base; tar -cf layer.tar file; sha256sum layer.tar",
            world.dir().display()
        );
        let layer = format!("sha256:{:.64}", sh(&pack).unwrap());
        let rootfs = json!({"type": "layers", "diff_ids": [layer]});
        let config = json!({"architecture": "s390x", "os": "linux", "author": world.uuid(), "rootfs": rootfs});
        put(world, "base/config.json", &config.to_string());
        put(world, "base/manifest.json", r#"[{"Config": "config.json", "Layers": ["layer.tar"]}]"#);
        let loaded = sh(&format!("tar -C {}/base -c . | docker load", world.dir().display()));
        loaded.unwrap().rsplit(' ').next().unwrap().to_owned()
    }

    /// A name for another image that is removed with them.
    pub(crate) fn name(&self, tag: &str) -> String {
        format!("{}-test:{tag}", self.0)
    }

    fn list(&self) -> String {
        format!("docker images --format '{{{{.Repository}}}}:{{{{.Tag}}}}' '{}*'", self.0)
    }
}

impl Drop for Builds {
    fn drop(&mut self) {
        drop(sh(&format!("{} | xargs -r docker rmi", self.list())));
    }
}

/// An engine that only builds and pushes. It ends with its images when it is dropped.
pub(crate) struct Builder(Child);

impl Builder {
    /// Starts it in the private network of `world`, whose commands then use it.
    pub(crate) fn start(world: &mut World) -> Option<Self> {
        if !Path::new("/usr/sbin/dockerd").exists() {
            crate::skip::missing("dockerd");
            return None;
        }
        let dir = world.dir().display().to_string();
        let script = format!(
            "cd {dir}; echo '{{}}' >daemon.json; mount -t tmpfs none /run
             exec /usr/sbin/dockerd --config-file daemon.json --data-root /run/data \
               -H unix://{dir}/d.sock --storage-driver vfs --iptables=false --bridge=none \
               --ip-forward=false >dockerd.log 2>&1"
        );
        let mut unshare = world.program("unshare");
        unshare.args(["--mount", "--pid", "--kill-child", "--mount-proc", "sh", "-ec", &script]);
        let builder = Self(unshare.spawn().unwrap());
        let log = || fs::read_to_string(format!("{dir}/dockerd.log")).unwrap_or_default();
        until_true("the engine listens", || log().contains("API listen on"));
        let mut env = world.program("env");
        env.arg(format!("DOCKER_HOST=unix://{dir}/d.sock"));
        let words = [env.get_program()].into_iter().chain(env.get_args());
        world.run_under(words.map(|word| word.to_str().unwrap().to_owned()).collect());
        Some(builder)
    }
}

impl Drop for Builder {
    fn drop(&mut self) {
        drop(self.0.kill().and_then(|()| self.0.wait()));
    }
}

/// Writes the folder `app`, whose image has `version` in its last layer.
pub(crate) fn write_project(world: &World, version: &str) {
    // The label keeps the layers apart from those of other tests.
    let dockerfile = format!(
        "FROM scratch\nLABEL run={}\nCOPY busybox large* /\nCMD [\"/busybox\", \"sleep\", \"600\"]\n\
         COPY version /\n",
        world.uuid()
    );
    put(world, "app/Dockerfile", &dockerfile);
    put(world, "app/.dockerignore", "notes\n");
    put(world, "app/version", version);
    fs::copy("/bin/busybox", world.dir().join("app/busybox")).unwrap();
}

#[test]
fn a_file_that_the_dockerfile_ignores_is_no_change() {
    let Some(mut fleet) = Fleet::new("") else { return };
    let world = &mut fleet.world;
    let Some(_builds) = Builds::of(world) else { return };
    // The engine of the tests may lack BuildKit, which the rules need.
    let docker = sh("command -v docker").unwrap();
    put(world, "bin/docker", &format!("#!/bin/sh\n[ $1 = buildx ] || exec {docker} \"$@\"\n"));
    let bin = world.dir().join("bin").display().to_string();
    sh(&format!("chmod +x {bin}/docker")).unwrap();
    world.run_under(vec!["env".to_owned(), format!("PATH={bin}:/usr/bin:/bin")]);
    world.write_raw(&format!(
        "run = 'it'\nuuid = '{}'\n[group.web]\nshape.build = 'app'\nboot.settle = '50ms'\n\
         boot.stop_grace = '100ms'",
        world.uuid()
    ));
    write_project(world, "1");
    put(world, "app/Dockerfile.dockerignore", "scratch\n");
    world.expect(0, &["up", "--yes"]);
    put(world, "app/scratch", "");
    assert!(world.status()["undeployed"].is_null());
    // Only `.dockerignore` names this one.
    put(world, "app/notes", "");
    assert!(!world.status()["undeployed"].is_null());
    world.expect(0, &["down", "--yes"]);
}

#[test]
fn up_builds_and_rollback_returns_to_the_earlier_image() {
    let Some(fleet) = Fleet::new("") else { return };
    let world = &fleet.world;
    let Some(builds) = Builds::of(world) else { return };
    world.write_raw(&format!(
        "run = 'it'\nuuid = '{}'\n[group.web]\nshape.build = 'app'\nboot.settle = '50ms'\n\
         boot.stop_grace = '100ms'\npolicy.update.observation = '0s'",
        world.uuid()
    ));
    let version = || world.expect(0, &["exec", "web", "--", "/busybox", "cat", "/version"]).out;
    let differs = || !world.status()["undeployed"].is_null();
    write_project(world, "1");
    world.expect(0, &["up", "--yes"]);
    put(world, "app/notes", "ignored");
    assert!(!differs());
    // Only a build shows that the image does not use this file.
    put(world, "app/unused", "");
    assert!(differs());
    assert!(world.expect(0, &["up", "--yes"]).err.contains("No changes"));
    assert!(!differs());

    write_project(world, "2");
    let hash = world.json(&["plan"])["hash"].as_str().unwrap().to_owned();
    write_project(world, "3");
    world.expect(70, &["apply", "--confirm", &hash]);
    let update = world.expect(0, &["up", "--yes"]);
    assert!(update.err.contains("image id"), "{update:?}");
    assert_eq!((version().as_str(), sh(&builds.list()).unwrap().lines().count()), ("3", 2));

    put(world, "app/Dockerfile", "FROM scratch\nCOPY missing /\n");
    assert!(world.expect(65, &["up", "--yes"]).err.contains("cannot build the image of `web`"));
    world.expect(0, &["rollback", "--yes"]);
    assert_eq!(version(), "1");
    world.expect(0, &["down", "--yes"]);
}

#[test]
fn up_does_not_follow_a_tag_to_the_image_that_was_rolled_back() {
    let Some(fleet) = Fleet::new("") else { return };
    let world = &fleet.world;
    let Some(_builds) = Builds::of(world) else { return };
    let tag = format!("levelhead-test-{}:latest", world.uuid());
    world.write_raw(&format!(
        "run = 'it'\nuuid = '{}'\n[group.web]\nshape.image = '{tag}'\nboot.settle = '50ms'\n\
         boot.stop_grace = '100ms'\npolicy.update.observation = '0s'",
        world.uuid()
    ));
    let version = || world.expect(0, &["exec", "web", "--", "/busybox", "cat", "/version"]).out;
    let deploy = |version| {
        write_project(world, version);
        sh(&format!("docker build -t {tag} {}/app", world.dir().display())).unwrap();
        world.expect(0, &["up", "--yes"]);
    };
    deploy("1");
    deploy("2");
    world.expect(0, &["rollback", "--yes"]);
    world.expect(0, &["up", "--yes"]);
    assert_eq!(version(), "1");
    deploy("3");
    assert_eq!(version(), "3");
    world.expect(0, &["down", "--yes"]);
    sh(&format!("docker rmi {tag}")).unwrap();
}

#[test]
fn a_base_is_built_first_and_an_idle_group_when_it_gets_a_node() {
    let Some(fleet) = Fleet::new("") else { return };
    let world = &fleet.world;
    let Some(builds) = Builds::of(world) else { return };
    let tag = builds.name("base");
    world.write_raw(&format!(
        "run = 'it'\nuuid = '{}'\n[template.quick]\nboot.settle = '50ms'\n\
         boot.stop_grace = '100ms'\npolicy.update.observation = '0s'\n\
         [group.api]\nextends = 'quick'\nshape.build = 'api'\n\
         [group.base]\ncount = 0\nshape.build = {{ context = 'app', tag = '{tag}' }}\n\
         [group.tool]\nextends = 'quick'\ncount = 0\nshape.build = 'tool'",
        world.uuid()
    ));
    let version =
        |verb, group| world.expect(0, &[verb, group, "--", "/busybox", "cat", "/version"]).out;
    put(world, "api/Dockerfile", &format!("FROM {tag}\nLABEL is=api"));
    write_project(world, "1");
    world.expect(0, &["up", "--yes"]);
    assert!(world.expect(65, &["scale", "tool=1", "--yes"]).err.contains("cannot build"));
    put(world, "tool/Dockerfile", &format!("FROM {tag}\nCOPY --from={tag} /busybox /bin/sh"));
    assert_eq!(version("run", "tool"), "1");

    write_project(world, "2");
    world.expect(0, &["scale", "tool=1", "--yes"]);
    assert_eq!([version("exec", "tool"), version("exec", "api")], ["2", "1"]);
    write_project(world, "3");
    world.expect(0, &["up", "--yes"]);
    assert_eq!([version("exec", "tool"), version("exec", "api")], ["3", "3"]);
    world.expect(0, &["down", "--yes"]);
}

#[test]
fn another_builder_makes_the_image() {
    if sh("command -v buildah").is_none() {
        return crate::skip::missing("buildah");
    }
    let Some(fleet) = Fleet::new("") else { return };
    let world = &fleet.world;
    let Some(_builds) = Builds::of(world) else { return };
    let declare = |command: &str| {
        world.write_raw(&format!(
            "run = 'it'\nuuid = '{}'\n[group.web]\nboot.stop_grace = '100ms'\n\
             shape.build = {{ context = 'app', command = '{command}' }}",
            world.uuid()
        ));
    };
    write_project(world, "7");
    declare("true {image}");
    assert!(world.expect(65, &["up", "--yes"]).err.contains("has left no image"));
    declare(
        "buildah --root ../store --runroot ../run --storage-driver vfs build --timestamp 0 --tag docker-daemon:{image} .",
    );
    world.expect(0, &["up", "--yes"]);
    assert_eq!(world.expect(0, &["exec", "web", "--", "/busybox", "cat", "/version"]).out, "7");
    assert!(world.expect(0, &["plan"]).out.contains("No changes"));
    world.expect(0, &["down", "--yes"]);
}

/// `front` stands for an nginx that serves the files of `app`, and is its only check.
#[test]
fn a_shared_volume_and_a_caller_follow_the_release() {
    let Some(fleet) = Fleet::new("") else { return };
    let world = &fleet.world;
    let Some(_builds) = Builds::of(world) else { return };
    world.write_raw(&format!(
        "run = 'it'
        uuid = '{}'
        network.inner = {{}}
        volume.static = {{ access = 'shared', files_from = 'app' }}
        [template.both]
        boot = {{ volumes = ['static:/static'], networks = ['inner'], init = true }}
        policy.update = {{ observation = '0s', max_surge = 1 }}
        [group.app]
        extends = 'both'
        shape.build = 'app'
        boot.command = ['/busybox', 'sh', '-c', '/busybox grep crash /version || exec /busybox sleep 600']
        policy.probes.readiness = {{ exec = '/busybox true', interval = '1s' }}
        [group.front]
        extends = 'both'
        after.app = 'started'
        shape.image = '{}'
        boot.command = 'sleep 600'
        policy.probes.startup = {{ exec = 'grep -v bad /static/style', interval = '1s', failures = 3 }}",
        world.uuid(),
        super::support::fleet::IMAGE,
    ));
    let deploy = |version: &str| {
        write_project(world, version);
        let base = fs::read_to_string(world.dir().join("app/Dockerfile")).unwrap();
        put(
            world,
            "app/Dockerfile",
            &format!(
                "{base}COPY version /static/style\nCOPY version /static/logo\nCOPY version /static/{version}.php\n"
            ),
        );
        world.run(&["up", "--yes"])
    };
    let in_front = |script| world.expect(0, &["exec", "front", "--", "sh", "-c", script]).out;
    let first = deploy("1");
    assert_eq!(first.code, 0, "{first:?}");
    in_front("echo -n uploaded > /static/logo");
    for (version, live) in [("2", "2"), ("crash", "2"), ("bad", "2"), ("3", "3")] {
        let result = deploy(version);
        assert_eq!(result.code == 0, version == live, "{result:?}");
        assert_eq!(
            in_front("cat /static/style /static/logo /static/*.php"),
            format!("{live}uploaded{live}"),
            "{result:?}"
        );
    }
    world.expect(0, &["down", "--volumes", "--yes"]);
}
