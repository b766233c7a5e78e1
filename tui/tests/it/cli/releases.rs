//! Snapshots of source, `boot.setup`, `history` and `rollback`, with local processes.

use std::{fs, process::Command};

use rustix::process::Signal;

use crate::support::world::{World, ended, kill, send, until, until_true};

/// Notes each start with its version, the result of the setup, and a variable.
const NODE: &str = "echo \"$LEVELHEAD_SLOT $(cat version made 2>/dev/null | xargs) $E\" >> $LOG\n\
                    [ $LEVELHEAD_SLOT = migrate-0 ] || exec sleep 600\n";

pub(crate) fn put(world: &World, name: &str, text: &str) {
    let path = world.dir().join(name);
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, text).unwrap();
}

fn read(world: &World, name: &str) -> String {
    fs::read_to_string(world.dir().join(name)).unwrap_or_default()
}

/// A job and a service that share the folder `app` and its setup.
fn write(world: &World, count: u32, variable: &str) {
    let dir = world.dir().display();
    let boot = format!(
        "boot.source = 'app'\nboot.command = 'sh node.sh'\nboot.settle = '50ms'\n\
         boot.setup = ['sh', 'setup.sh', '{dir}']\nboot.env = {{ LOG = '{dir}/starts', E = '{variable}' }}\n"
    );
    world.write_raw(&format!(
        "run = 'it'\nuuid = '{}'\n[group.migrate]\nkind = 'job'\n{boot}\
         [group.web]\ncount = {count}\nafter = {{ migrate = 'completed' }}\n\
         policy.update.observation = '0s'\npolicy.restart.initial = '10ms'\n{boot}",
        world.uuid()
    ));
}

fn project() -> World {
    let world = World::new("");
    write(&world, 1, "a");
    put(&world, "app/node.sh", NODE);
    put(
        &world,
        "app/setup.sh",
        "echo setting up $(cat version) | tee -a $1/setups; echo made > made",
    );
    put(&world, "app/version", "1");
    world
}

/// Waits until the last start is `line`.
fn until_started(world: &World, line: &str) {
    until_true(line, || read(world, "starts").lines().last() == Some(line));
}

fn differs(world: &World) -> bool {
    world.expect(0, &["status"]).out.contains("the working copy differs")
}

#[test]
fn only_up_ships_code_and_rollback_undoes_it() {
    let mut world = project();
    let first = world.expect(0, &["up", "--yes", "-m", "First \u{1b}[31mone"]);
    assert!(first.err.contains("Its source `app` has 3 files."), "{first:?}");
    until_started(&world, "web-0 1made a");
    assert!(world.expect(0, &["logs"]).out.contains("web-0 (setup) | setting up 1"));
    assert!(!differs(&world));
    assert!(world.expect(0, &["up", "--yes"]).err.contains("No changes"));

    // A repair, a reload and a scale-up all use the release.
    world.drive();
    put(&world, "app/version", "2");
    put(&world, "app/new", "");
    assert!(world.expect(0, &["status"]).out.contains("migrate, web: the working copy differs"));
    let (first, starts) = (world.pids()["web-0"], read(&world, "starts").lines().count());
    kill(first);
    until_true("it starts again", || read(&world, "starts").lines().count() > starts);
    until_started(&world, "web-0 1made a");
    write(&world, 2, "a");
    until_started(&world, "web-1 1made a");

    write(&world, 2, "b");
    let plan = world.expect(0, &["plan"]);
    assert!(plan.out.contains("(1 file changed, 1 added)"), "{plan:?}");
    world.expect(0, &["up", "--yes"]);
    until_started(&world, "web-1 2made b");
    assert!(!differs(&world));

    let back = world.expect(0, &["rollback", "--yes"]);
    assert!(back.err.contains("This job does not run again"), "{back:?}");
    until_started(&world, "web-1 1made a");
    assert!(differs(&world));
    // Neither a new driver nor a new count brings back what the file still declares.
    world.end_driver(Signal::TERM);
    world.drive();
    write(&world, 3, "b");
    until_started(&world, "web-2 1made a");
    assert_eq!(read(&world, "starts").matches("migrate-0").count(), 2);
    assert_eq!(read(&world, "setups"), "setting up 1\nsetting up 2\n");

    let history = world.json(&["history"]);
    let results: Vec<_> =
        history["releases"].as_array().unwrap().iter().map(|it| &it["result"]).collect();
    assert_eq!(results[..2], ["deployed", "rolled-back"], "{history}");
    let text = world.expect(0, &["history"]).out;
    for part in ["\"First ", "1 file changed, 1 added", "web: back to release 1"] {
        assert!(text.contains(part) && !text.contains('\u{1b}'), "{part}: {text}");
    }
    assert!(world.expect(65, &["rollback", "--yes"]).err.contains("no earlier release"));
    world.expect(0, &["rollback", "web", "--to", "2", "--yes"]);
    until_started(&world, "web-2 2made b");
    world.expect(0, &["down", "--yes"]);
    assert!(world.expect(65, &["rollback", "--yes"]).err.contains("the run is down"));
}

#[test]
fn a_failing_setup_or_an_unreadable_folder_changes_nothing() {
    let world = project();
    world.expect(0, &["up", "--yes"]);
    let before = (world.pids(), world.status()["generation"].clone());
    put(&world, "app/setup.sh", "echo no such package >&2; exit 3");
    let failed = world.expect(71, &["up", "--yes"]);
    assert!(failed.err.contains("`boot.setup` exited with 3: no such package"), "{failed:?}");
    assert!(world.expect(0, &["logs", "web"]).out.contains("no such package"));
    fs::rename(world.dir().join("app"), world.dir().join("moved")).unwrap();
    assert!(world.expect(65, &["up", "--yes"]).err.contains("cannot take a snapshot of `app`"));
    assert_eq!((world.pids(), world.status()["generation"].clone()), before);
    world.expect(0, &["down", "--yes"]);
}

#[test]
fn the_setup_of_a_killed_driver_is_ended_and_starts_over() {
    let world = project();
    let setup = "test ! -e part || exit 1; touch part\n\
                 test -e $1/pid || { echo $$ > $1/pid; exec sleep 600; }";
    put(&world, "app/setup.sh", setup);
    let mut up = world.spawn("first", &["up", "--yes"]);
    let pid: u32 = until("the setup runs", || read(&world, "pid").trim().parse().ok());
    up.kill().unwrap();
    ended(&mut up);
    until_true("the setup ends with its driver", || {
        fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default().is_empty()
    });
    world.expect(0, &["up", "--yes"]);
}

#[test]
fn a_setup_ends_when_its_client_is_gone() {
    let world = project();
    world.expect(0, &["up", "-d", "--yes"]);
    put(&world, "app/setup.sh", "echo $$ > $1/pid; exec sleep 600");
    for (signal, code) in
        [(Signal::KILL, None), (Signal::INT, Some(130)), (Signal::TERM, Some(143))]
    {
        put(&world, "pid", "");
        let mut up = world.spawn("second", &["up", "--yes"]);
        let pid: u32 = until("the setup runs", || read(&world, "pid").trim().parse().ok());
        send(&up, signal);
        assert_eq!(ended(&mut up).code(), code);
        until_true("the setup is killed", || !fs::exists(format!("/proc/{pid}")).unwrap());
    }
    until_true("all three are on record", || {
        world.expect(0, &["history"]).out.matches("cancelled").count() == 3
    });
    world.expect(0, &["driver", "--stop"]);
}

#[test]
fn a_snapshot_of_the_project_has_no_secret_state_or_cluster_file() {
    let world = World::new("");
    let write = |count: u32| {
        world.write_raw(&format!(
            "run = 'it'\nuuid = '{}'\nenv_file = 'vars'\n[group.web]\ncount = {count}\n\
             boot = {{ source = '.', command = 'sleep 600', settle = '50ms', secret_env.K = 'file:conf/k' }}",
            world.uuid()
        ));
    };
    write(1);
    put(&world, ".gitignore", "*.out\n*.err\n");
    for name in ["app.py", "conf/k", "conf/site", "vars"] {
        put(&world, name, "A=1234567890");
    }
    let script = "chmod 600 conf/k && git init -q && git add .gitignore app.py && \
                  git -c user.name=t -c user.email=t@example.com commit -qm x && git rev-parse HEAD";
    let head = Command::new("sh").args(["-c", script]).current_dir(world.dir()).output().unwrap();
    world.expect(0, &["up", "--yes"]);
    let found = world.expect(0, &["exec", "web", "--", "sh", "-c", "find . -type f | sort"]).out;
    assert_eq!(found, "./.gitignore\n./app.py\n./conf/site\n");
    let commit = format!("{:.8}-dirty", String::from_utf8_lossy(&head.stdout));
    assert_eq!(world.json(&["history"])["releases"][0]["commit"], commit.as_str());
    write(2);
    assert!(!differs(&world));
}

#[test]
fn a_driver_waits_for_up_to_ship_new_code() {
    let mut world = project();
    world.drive();
    until_true("it says so", || {
        world.status()["file"]["problem"].as_str().is_some_and(|it| it.contains("levelhead up"))
    });
    world.expect(0, &["up", "--yes"]);
    until_started(&world, "web-0 1made a");
    assert!(world.status()["file"]["problem"].is_null());
}

#[test]
fn mistakes_in_source_and_build_are_explained() {
    let world = World::new("");
    for (keys, expected) in [
        ("boot.setup = 'make'", "`setup` needs `source`"),
        ("boot.source = ''", "must be a folder"),
        ("boot.source = '.'\nboot.volumes = ['a:media', 'a:app.db']\n[volume.a]", "two paths"),
        (
            "boot.source = '.'\nboot.volumes = ['a:media']\n[volume.a]\naccess = 'per-slot'",
            "per-slot",
        ),
        ("boot.source = '.'\nboot.files = []", "`source` or `files`"),
        ("boot.source = '.'\nboot.setup = 'make {port}'", "no placeholders"),
        ("boot.source = '.'\nshape.image = 'app'", "use `shape.build`"),
        ("shape = { build = '.', image = 'app' }", "`image` or `build`"),
        ("shape.build = 'https://example.com/app.git'", "invalid build context"),
        ("shape.build.push = 'example.com/app:1'", "without a tag"),
        ("shape.build.secrets.token = 'abc'", "secret reference"),
        ("shape.build.contxt = '.'", "context"),
        ("shape.build = '.'\nprovider = 'k'\n[provider.k]\nkind = 'kubernetes'", "from a registry"),
    ] {
        let head = format!("run = 'it'\nuuid = '{}'", world.uuid());
        world.write_raw(&format!("{head}\n[group.web]\nboot.command = 'true'\n{keys}"));
        let done = world.expect(65, &["validate"]);
        assert!(done.err.contains(expected), "{keys}: {done:?}");
    }
}

#[test]
fn a_rollback_after_a_failed_migration_frees_the_groups_that_wait_for_it() {
    let mut world = project();
    world.write_raw(&(read(&world, "cluster.toml") + "\n[deploy]\natomic = false"));
    world.expect(0, &["up", "--yes"]);
    world.drive();
    put(&world, "app/node.sh", &format!("[ $LEVELHEAD_SLOT != migrate-0 ] || exit 3\n{NODE}"));
    put(&world, "app/version", "2");
    world.expect(72, &["up", "--yes"]);
    let command = world.expect(0, &["run", "web", "--", "cat", "version"]);
    assert!(
        command.out == "2" && command.err.contains("which 0 of its 1 nodes run"),
        "{command:?}"
    );

    let back = world.expect(0, &["rollback", "--yes"]);
    assert!(back.err.contains("a rollback runs no job: migrate-0"), "{back:?}");
    world.expect(0, &["scale", "web=2", "--yes", "--detach"]);
    until_started(&world, "web-1 1made a");
    assert_eq!(read(&world, "starts").matches("migrate-0").count(), 1);
}

#[test]
fn a_rollback_of_the_rest_of_a_failed_release_converges() {
    let world = project();
    let worker = "\n[group.worker]\nboot = { source = 'app', command = 'sleep 600', settle = '50ms' }\n\
                  policy.update.observation = '0s'\n[deploy]\natomic = false";
    world.write_raw(&(read(&world, "cluster.toml") + worker));
    world.expect(0, &["up", "--yes"]);
    put(&world, "app/node.sh", "[ $LEVELHEAD_SLOT = migrate-0 ]");
    let failed = world.expect(72, &["up", "--yes"]);
    assert!(failed.err.contains("`levelhead rollback"), "{failed:?}");
    let back = world.expect(0, &["rollback", "--yes"]);
    assert!(back.err.contains("converged: 3 of 3"), "{back:?}");
}

#[test]
fn a_repeated_up_names_the_release_that_waits_for_stopped_nodes() {
    let world = project();
    world.expect(0, &["up", "--yes"]);
    world.expect(0, &["stop", "web", "--yes"]);
    put(&world, "app/version", "2");

    for _ in 0..2 {
        let said = world.expect(0, &["up", "--yes"]).err;
        assert!(said.contains("release 2 stays in progress"), "{said}");
    }
}

#[test]
fn a_changed_secret_repeats_the_setup_that_gets_it() {
    let world = World::new("");
    let built = world.dir().join("built");
    world.write_raw(&format!(
        "run = 'it'\nuuid = '{}'\n[group.web.boot]\nsource = 'app'\ncommand = 'sleep 600'\n\
         env_file = 'vars'\nsetup_env = '*'\nsetup = ['sh', '-c', 'printenv SECRET_KEY >> {}']\n",
        world.uuid(),
        built.display()
    ));
    put(&world, "app/version", "1");

    for value in ["first-7f3a", "second-9b2e", "second-9b2e"] {
        put(&world, "vars", &format!("SECRET_KEY={value}"));
        world.expect(0, &["up", "--yes"]);
    }
    assert_eq!(read(&world, "built"), "first-7f3a\nsecond-9b2e\n");
}
