//! Deploys that fail, overlap or are cancelled, and the files of their releases, with local processes.

use std::{
    fs,
    path::Path,
    process::{Child, Command},
};

use super::releases::put;
use crate::{
    console::tmux::Terminal,
    support::world::{World, code, ended, kill, until_true},
};

/// Notes each start. It fails while `fail-ROLE-VERSION` exists, and waits while `wait-ROLE-VERSION` does.
const APP: &str = r#"
v=$(cat version); echo "$1 $v $API_TOKEN" >> $DIR/log; echo $$ > $DIR/pid-$1
while [ -e $DIR/wait-$1-$v ]; do sleep 0.05; done
[ ! -e $DIR/fail-$1-$v ] || { echo "$1 of $v fails"; exit 3; }
case $1 in
web) exec busybox httpd -f -p 127.0.0.1:$PORT ;;
worker) exec sleep 600 ;;
*) echo "$1 $v done" >> $DIR/log ;;
esac
"#;

struct Project(World);

impl Project {
    /// Deploys version 1, with further top-level keys and further keys of all groups.
    fn deployed(top: &str, shared: &str) -> Self {
        let project = Self(World::new(""));
        project.declare("web", top, shared);
        project.put("app/app.sh", APP);
        project.put("app/needs", "a");
        project.put(".env", "API_TOKEN=first-value");
        project.up(0, 1);
        project
    }

    fn declare(&self, web: &str, top: &str, shared: &str) {
        self.0.write_raw(&format!(
            "run = 'it'\nuuid = '{}'\nconfirm = 'manual'\n{top}
             [template.app]
             boot.source = 'app'
             boot.setup = 'sh app.sh setup'
             boot.setup_env = ['DIR', 'API_TOKEN']
             boot.env.DIR = '{}'
             boot.env_file = '.env'
             boot.settle = '50ms'
             policy.restart.initial = '10ms'
             {shared}
             [group.migrate]
             extends = 'app'
             kind = 'job'
             boot.command = 'sh app.sh migrate'
             policy.restart.attempts = 1
             [group.{web}]
             extends = 'app'
             after.migrate = 'completed'
             boot.command = 'sh app.sh web'
             boot.ports = ['http']
             policy.probes.readiness = {{ http = '/version', interval = '1s', timeout = '1s', failures = 30 }}
             policy.update.observation = '0s'
             [service.site]
             group = '{web}'
             [group.worker]
             extends = 'app'
             boot.command = 'sh app.sh worker'
             policy.update.observation = '0s'
             [group.report]
             extends = 'app'
             kind = 'job'
             schedule = 'manual'
             after.migrate = 'completed'
             boot.command = 'sh app.sh report'",
            self.0.uuid(),
            self.0.dir().display()
        ));
    }

    fn put(&self, name: &str, text: &str) {
        put(&self.0, name, text);
    }

    fn remove(&self, name: &str) {
        fs::remove_file(self.0.dir().join(name)).unwrap();
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.0.dir().join(name)).unwrap_or_default()
    }

    fn up(&self, exit: i32, version: u32) -> String {
        self.put("app/version", &version.to_string());
        self.0.expect(exit, &["up", "-d", "--yes"]).err
    }

    /// Starts a deploy, whose messages go to the file `up-VERSION`.
    fn spawn_up(&self, version: u32) -> Child {
        self.put("app/version", &version.to_string());
        let errors = fs::File::create(self.0.dir().join(format!("up-{version}"))).unwrap();
        self.0.command(&["up", "-d", "--yes"]).stderr(errors).spawn().unwrap()
    }

    fn until_has(&self, file: &str, text: &str) {
        until_true(text, || self.read(file).contains(text));
    }

    fn results(&self) -> Vec<String> {
        let history = self.0.json(&["history"]);
        let releases = history["releases"].as_array().unwrap().iter();
        releases.map(|release| release["result"].as_str().unwrap().to_owned()).collect()
    }

    fn sh(&self, group: &str, script: &str) -> String {
        self.0.expect(0, &["exec", group, "--", "sh", "-c", script]).out
    }

    fn served(&self) -> String {
        let url = format!("http://{}/version", self.0.expect(0, &["port", "site"]).out.trim());
        let output = Command::new("curl").args(["-s", "-m", "30", "--noproxy", "*", &url]).output();
        String::from_utf8(output.unwrap().stdout).unwrap()
    }

    fn down(&self) -> String {
        self.0.expect(0, &["down", "--yes", "--volumes"]).err
    }
}

#[test]
fn a_release_that_ends_in_its_setup_is_on_record_and_keeps_its_secret_to_itself() {
    let project = Project::deployed("", "");
    let world = &project.0;
    project.put(".env", "API_TOKEN=second-value");
    project.declare("front", "", "");
    project.put("fail-setup-2", "");
    let up = project.up(71, 2);
    assert!(up.contains("it: release 2 failed in its setup\nserving: release 1 on "), "{up}");
    assert!(world.expect(0, &["logs", "front"]).out.contains("setup of 2"));
    project.declare("web", "", "");
    assert!(project.read("log").contains("setup 2 second-value"));
    assert!(world.expect(0, &["status"]).out.contains("release 2 failed before any node"));
    until_true("the event is stored", || {
        world.expect(0, &["events"]).out.contains("failed: cannot deploy")
    });
    let file = project.read("cluster.toml").replace("confirm = 'manual'", "confirm = 'auto'");
    project.put("cluster.toml", &(file + "\n[restart_budget]\nattempts = 99\nwindow = '1m'"));
    until_true("the edit is applied", || {
        world.expect(0, &["status"]).out.contains("of 99 restarts")
    });
    project.put("log", "");
    kill(world.pids()["worker-0"]);
    project.until_has("log", "worker 1 first-value");
    project.declare("web", "", "");

    project.put(".env", "API_TOKEN=");
    let refused = world.expect(71, &["up", "--yes"]);
    assert!(
        refused.err.contains("API_TOKEN") && refused.next().contains("empty-secret"),
        "{refused:?}"
    );
    project.put(".env", "API_TOKEN=first-value");
    project.put("wait-setup-3", "");
    project.remove("pid-setup");
    let mut up = project.spawn_up(3);
    project.until_has("pid-setup", "\n");
    assert!(world.expect(0, &["history"]).out.contains("preparing"));
    world.expect(0, &["down", "--yes"]);
    assert_eq!(code(ended(&mut up)), 71, "{}", project.read("up-3"));
    let setup = format!("/proc/{}/cwd", project.read("pid-setup").trim());
    until_true("the setup has ended", || !Path::new(&setup).exists());
    assert_eq!(project.results(), ["deployed", "failed", "failed"]);
    assert!(world.expect(0, &["history"]).out.contains("cancelled"));
}

#[test]
fn a_migration_that_begins_during_the_next_setup_is_not_ended() {
    let project = Project::deployed("", "");
    let gate = "[group.db]\nboot.command = 'sleep 600'\n\
                policy.probes.readiness = { exec = 'test -e db-ready', interval = '100ms' }\n\
                [group.migrate]\nafter.db = 'ready'";
    project.put("cluster.toml", &project.read("cluster.toml").replace("[group.migrate]", gate));
    project.put("wait-migrate-2", "");
    project.put("wait-setup-3", "");
    project.put("app/version", "2");
    project.0.expect(0, &["up", "-d", "--yes", "--detach"]);
    let mut next = project.spawn_up(3);
    project.until_has("log", "setup 3");
    project.put("db-ready", "");
    project.until_has("log", "migrate 2");
    project.remove("wait-setup-3");
    project.until_has("log", "setup 3 done");
    // A repair takes the driver longer than the commit of a prepared release would.
    project.put("log", "");
    kill(project.0.pids()["worker-0"]);
    project.until_has("log", "worker ");
    project.remove("wait-migrate-2");
    assert_eq!(code(ended(&mut next)), 0, "{}", project.read("up-3"));
    assert!(project.read("log").contains("migrate 2 done"));
    project.down();
}

#[test]
fn a_deploy_waits_for_the_setup_and_the_migration_of_another_that_no_repair_voids() {
    let project = Project::deployed("", "");
    project.put("wait-setup-2", "");
    project.put("wait-migrate-2", "");
    project.put("app/version", "2");
    let hash = project.0.json(&["plan"])["hash"].as_str().unwrap().to_owned();
    let mut first = project.0.spawn("first", &["up", "--confirm", &hash, "--detach"]);
    project.until_has("log", "setup 2");
    project.put("log", "");
    kill(project.0.pids()["worker-0"]);
    project.until_has("log", "worker 1");
    let mut second = project.spawn_up(3);
    project.until_has("up-3", "is preparing");
    // The second command must not get between the first one's commit and the start of its job.
    project.remove("wait-setup-2");
    assert_eq!(code(ended(&mut first)), 0);
    project.until_has("up-3", "is running the job `migrate`");
    project.remove("wait-migrate-2");
    assert_eq!(code(ended(&mut second)), 0, "{}", project.read("up-3"));
    assert!(project.read("log").contains("migrate 2 done"));
    assert_eq!(project.served(), "3");
    project.down();
}

#[test]
fn a_failed_migration_leaves_the_old_release_whole_and_up_retries_it() {
    let top = "deploy.atomic = false";
    let project = Project::deployed(top, "");
    project.put("fail-migrate-2", "");
    project.declare("front", top, "");
    project.up(72, 2);
    project.0.expect(0, &["run", "report", "--yes"]);
    assert!(project.read("log").contains("report 1 done"));
    project.put("log", "");
    kill(project.0.pids()["web-0"]);
    project.until_has("log", "web 1");
    until_true("the old code serves", || project.served() == "1");
    until_true("the old node counts", || {
        project.0.expect(0, &["status"]).out.contains("1 of 1 nodes of front")
    });

    project.remove("fail-migrate-2");
    assert!(project.up(0, 2).contains("This retries 1 node"));
    assert_eq!(project.served(), "2");
    assert!(!project.0.pids().contains_key("web-0"));
    project.0.expect(0, &["run", "report", "--yes"]);
    assert!(project.read("log").contains("report 2 done"));
    let plan = project.0.expect(0, &["rollback", "--dry-run"]).out;
    assert!(plan.contains("+ group web") && plan.contains("destroy front-0"), "{plan}");

    project.put("fail-migrate-3", "");
    project.up(72, 3);
    project.0.expect(0, &["down", "--yes"]);
    project.up(0, 4);
    assert_eq!(project.results(), ["deployed", "deployed", "failed", "deployed"]);
    let plan = project.0.expect(0, &["rollback", "--yes"]).err;
    assert!(plan.contains("keep their current values"), "{plan}");
    assert_eq!(project.served(), "2");
    let again = project.0.expect(0, &["restart", "migrate", "--yes"]).err;
    assert!(again.contains("this runs the code of release 4"), "{again}");
    project.down();
}

#[test]
fn an_open_console_shows_a_preparing_release_and_an_edit_that_waits_for_it_does_not_undo_down() {
    let project = Project::deployed("", "");
    let Some(terminal) = Terminal::open(&project.0, 160, 40) else { return };
    terminal.console(&project.0, "");
    terminal.shows(&["CONVERGED"]);
    project.put("wait-setup-2", "");
    let mut up = project.spawn_up(2);
    terminal.shows(&["preparing"]);
    let file = project.read("cluster.toml").replace("confirm = 'manual'", "confirm = 'auto'");
    project.put("cluster.toml", &(file + "\ncount = 2"));
    until_true("the edit waits", || {
        project.0.expect(0, &["events"]).out.contains("was not applied")
    });
    project.down();
    assert_eq!(code(ended(&mut up)), 71);
}

#[test]
fn a_backup_that_stops_a_node_does_not_wait_for_a_deploy() {
    let db = "[volume.data]\n[group.db]\nboot = { command = 'sleep 600', volumes = ['data'] }";
    let project = Project::deployed(db, "");
    project.put("wait-migrate-2", "");
    project.put("app/version", "2");
    project.0.expect(0, &["up", "-d", "--yes", "--detach"]);
    project.until_has("log", "migrate 2");
    project.0.expect(0, &["volume", "backup", "data", "data.tar", "--stop"]);
    assert!(project.0.pids().contains_key("db-0"));
    project.down();
}

#[test]
fn run_does_not_wait_for_a_migration_on_hold() {
    let project = Project::deployed("", "");
    project.put("fail-migrate-1", "");
    project.0.expect(72, &["run", "migrate", "--yes"]);
    assert!(project.0.expect(71, &["run", "report", "--yes"]).err.contains("which is on hold"));
    project.down();
}

#[test]
fn all_groups_of_an_atomic_release_go_back() {
    let project = Project::deployed("", "");
    for (version, role) in [(2, "web"), (3, "migrate")] {
        project.put(&format!("fail-{role}-{version}"), "");
        project.up(72, version);
        assert_eq!([project.served(), project.sh("worker", "cat version")], ["1", "1"]);
    }
    project.remove("fail-migrate-3");
    project.up(0, 3);
    assert_eq!([project.served(), project.sh("worker", "cat version")], ["3", "3"]);
    project.down();
}

#[test]
fn groups_go_back_with_a_failed_release_and_with_a_rollback() {
    let project = Project::deployed("", "");
    let world = &project.0;
    let file = project.read("cluster.toml").replace("[group.worker]", "[group.mailer]");
    project.put("cluster.toml", &file);
    let worker = project.read("pid-worker");
    project.put("fail-worker-2", "");
    project.up(72, 2);
    assert_eq!([project.served(), project.sh("worker", "cat version")], ["1", "1"]);
    assert!(Path::new("/proc").join(worker.trim()).exists(), "the old worker was replaced");
    assert!(world.expect(0, &["logs", "mailer"]).out.contains("worker of 2 fails"));

    project.up(0, 3);
    assert!(!world.expect(0, &["status"]).out.contains("worker-0"));
    assert_eq!(project.sh("mailer", "echo $LEVELHEAD_RUN_NAME $LEVELHEAD_RELEASE"), "it 4\n");
    world.expect(0, &["restart", "--rolling", "web", "--yes"]);
    world.expect(0, &["rollback", "--yes"]);
    assert_eq!([project.served(), project.sh("worker", "cat version")], ["1", "1"]);
    assert!(!world.expect(0, &["status"]).out.contains("mailer-0"));
    project.down();
}

#[test]
fn rejecting_the_canary_of_one_group_undoes_an_atomic_release() {
    let project = Project::deployed("", "");
    let keys = "[group.web]\ncount = 2\npolicy.update.canary = 1";
    project.put("cluster.toml", &project.read("cluster.toml").replace("[group.web]", keys));
    project.up(0, 1);
    project.up(72, 2);
    project.0.expect(0, &["rollback", "web", "--yes"]);
    assert_eq!([project.served(), project.sh("worker", "cat version")], ["1", "1"]);
    project.down();
}

#[test]
fn a_waiting_rollback_keeps_the_target_that_it_showed() {
    let project = Project::deployed("", "");
    project.up(0, 2);
    project.put("wait-setup-3", "");
    let fix = project.spawn_up(3);
    project.until_has("log", "setup 3");
    let errors = fs::File::create(project.0.dir().join("rollback")).unwrap();
    let rollback = project.0.command(&["rollback", "--yes"]).stderr(errors).spawn().unwrap();
    project.until_has("rollback", "back to release 1");
    project.remove("wait-setup-3");
    for mut command in [fix, rollback] {
        ended(&mut command);
    }
    assert_eq!(project.served(), "1", "{}", project.read("rollback"));
    project.down();
}

#[test]
fn a_project_that_installs_itself_runs_from_its_release_and_its_build_gets_all_variables() {
    let keys = "boot.install = { inputs = '.', creates = 'deps', command = ['sh', '-c', \
                'mkdir deps; ln -s $PWD/built deps/own; printenv COLOUR >built'] }\n\
                boot.env.COLOUR = 'red'\nboot.env.SLOT = '{slot}'";
    let project = Project::deployed("", "");
    project.declare("web", "", keys);
    project
        .put("cluster.toml", &project.read("cluster.toml").replace("['DIR', 'API_TOKEN']", "'*'"));
    project.up(0, 2);
    assert_eq!(project.sh("web", "cat deps/own built"), "red\nred\n");
    project.down();
}

#[test]
fn a_restart_repeats_the_setup_only_for_another_value() {
    let project = Project::deployed("", "");
    let setups_after_restart = || {
        project.0.expect(0, &["restart", "--rolling", "worker", "--yes"]);
        let log = project.read("log");
        log.lines().filter_map(|line| line.strip_prefix("setup 1 ")).collect::<Vec<_>>().join(" ")
    };
    assert_eq!(setups_after_restart(), "first-value done");

    // The next command has a driver of its own, which never saw the first value.
    project.0.expect(0, &["driver", "--stop"]);
    project.put(".env", "API_TOKEN=second-value");
    assert_eq!(setups_after_restart(), "first-value done second-value done");
    assert_eq!(setups_after_restart(), "first-value done second-value done");
    project.down();
}

#[test]
fn a_setup_that_writes_to_the_install_leaves_the_old_release_alone() {
    let install = "boot.install = { inputs = 'needs', creates = 'deps', command = ['sh', '-c', \
                   'mkdir deps; printf client >deps/client'] }";
    let project = Project::deployed("", install);
    project.put("app/app.sh", &format!("[ $1 != setup ] || cat version >>deps/client\n{APP}"));
    for version in [2, 3] {
        // An update stops the worker's only node, but nobody calls that.
        assert!(!project.up(0, version).contains("worker: This replaces"));
        assert_eq!(project.sh("web", "cat deps/client"), format!("client{version}"));
    }
    for client in ["client2", "client"] {
        assert!(!project.0.expect(0, &["rollback", "--yes"]).err.contains("downtime"));
        assert_eq!(project.sh("web", "cat deps/client"), client);
    }
    project.down();
}

#[test]
fn dependencies_are_installed_once_and_written_files_move_into_a_volume() {
    let install = "boot.install = { inputs = 'needs', creates = 'deps', command = ['sh', '-c', \
                   'ls >> $DIR/installs; mkdir -p deps/bin; ln -s /bin/cat deps/bin/show'] }";
    let project = Project::deployed("", install);
    project.sh("web", "mkdir media; printf photo > media/a; printf 1234 > other");
    project.put("app/version", "2");
    assert!(project.0.expect(71, &["plan"]).err.contains("media (5 B), other (4 B)"));
    project.declare(
        "web",
        "volume.files.access = 'shared'",
        &format!("{install}\nboot.volumes = ['files:media']\nboot.scratch = 'other'"),
    );
    assert!(!project.up(0, 2).contains("media (5 B)"));
    assert_eq!(project.sh("web", "show media/a version"), "photo2");
    assert_eq!(project.read("installs"), "needs\n");
    until_true("status has the size", || project.0.status()["left_behind_bytes"] == 4);

    let moved = project.read("cluster.toml").replace("files:media", "files:elsewhere");
    project.put("moved.toml", &moved);
    let plan = ["plan", "--overlay", "moved.toml"];
    assert!(project.0.expect(0, &plan).out.contains("media will no longer lead"));

    project.put("app/needs", "b");
    project.up(0, 3);
    assert_eq!(project.read("installs"), "needs\nneeds\n");
    assert_eq!(project.sh("web", "show media/a"), "photo");
    project.remove("app/needs");
    assert!(project.up(65, 4).contains("has the input `needs`"));
    assert!(project.0.expect(0, &["down", "--yes"]).err.contains("4 B of files that nodes wrote"));
    assert!(project.down().contains("all releases"));
    assert!(!project.0.state().join("providers/process/source").exists());
}

#[test]
fn a_deploy_fits_a_screen_and_the_one_step_after_a_failed_migration_works() {
    let project = Project::deployed("", "");
    let world = &project.0;
    let talks = APP.replace("\ncase $1", "\necho \"$1 of $v speaks\"\ncase $1");
    project.put("app/app.sh", &talks);
    project.up(0, 2);

    let deployed = project.up(0, 3);
    let lines: Vec<_> = deployed.lines().collect();
    // A slow machine adds lines of progress.
    let is_progress = |line: &&&str| line.contains(" ready") || line.starts_with("waiting for");
    assert!(lines.iter().filter(|line| !is_progress(line)).count() <= 18, "{deployed}");
    assert!(lines[0].starts_with("Run: it on "), "{deployed}");
    for once in ["1 file changed", "| setup of 3 speaks", "migrate-0 | migrate of 3 speaks"] {
        assert_eq!(deployed.matches(once).count(), 1, "{once}: {deployed}");
    }
    assert!(!deployed.contains("of 2 speaks") && !deployed.contains("| web of"), "{deployed}");
    let [.., release, url] = lines[..] else { panic!("{deployed}") };
    assert_eq!(release, "it: deployed release 3");
    assert!(url.starts_with("service site: 127.0.0.1:"), "{deployed}");

    project.put("fail-migrate-4", "");
    let failed = project.up(72, 4);
    for part in [
        "migrate-0 | migrate of 4 fails",
        "it: release 4 failed in the job migrate\nserving: release 3 on web-0, worker-0\n",
    ] {
        assert!(failed.contains(part), "{part}: {failed}");
    }
    assert_eq!(failed.matches("next: ").count(), 1, "{failed}");
    let next = failed.lines().last().unwrap().strip_prefix("next: ").unwrap();
    assert!(world.expect(0, &["status"]).out.contains("\nnext: levelhead up"));
    project.remove("fail-migrate-4");
    assert_eq!(world.paste(&format!("{next} --yes")).code, 0);
    assert_eq!(project.served(), "4");
    project.down();
}

const ADD_ROW: &str = "python3 -c \"import sqlite3; db = sqlite3.connect('rows'); \
    db.execute('create table if not exists t (n)'); db.execute('insert into t values (1)'); \
    db.commit(); print(db.execute('select count(*) from t').fetchone()[0])\"";

#[test]
fn a_database_stops_a_deploy_until_it_has_the_volume_that_the_message_gives() {
    let project = Project::deployed("", "");
    let world = &project.0;
    project.up(0, 2);

    // The node makes its database only while the next release is set up.
    project.put("wait-setup-3", "");
    let mut up = project.spawn_up(3);
    project.until_has("log", "setup 3");
    assert_eq!(project.sh("web", ADD_ROW), "1\n");
    project.remove("wait-setup-3");
    assert_eq!(code(ended(&mut up)), 71, "{}", project.read("up-3"));
    assert_eq!(project.served(), "2");

    world.expect(0, &["restart", "--rolling", "web", "--yes"]);
    let refused = project.up(71, 4);
    assert!(!project.read("log").contains("setup 4"));
    let list = "boot.volumes = [\"rows:rows\"]";
    for part in [
        "a database outside volumes: rows (8.0 KiB)",
        "[group.report]",
        list,
        "--allow database-left-behind",
    ] {
        assert!(refused.contains(part), "{part}: {refused}");
    }

    project.declare("web", "volume.rows.access = 'shared'", list);
    project.up(0, 4);
    assert_eq!(project.sh("web", ADD_ROW), "2\n");

    project.sh("web", "cp -L rows copy");
    project.up(71, 5);
    world.expect(0, &["up", "-d", "--yes", "--force"]);
    project.sh("web", "cp -L rows copy");
    world.expect(0, &["rollback", "--yes"]);
    assert_eq!(project.sh("web", ADD_ROW), "3\n");
    project.down();
}

#[test]
fn any_written_file_stops_a_deploy_until_it_is_scratch() {
    let project = Project::deployed("", "");
    let world = &project.0;
    let write = "mkdir -p var/sessions; touch var/sessions/a report-17.csv app.log";
    project.sh("web", write);

    let refused = project.up(71, 2);
    let parts = ["boot.scratch = [\"report-17.csv\", \"var\"]", "--allow files-left-behind"];
    assert!(parts.iter().all(|part| refused.contains(part)), "{refused}");
    let done = world.expect(71, &["up", "--yes", "--force", "--json"]);
    assert!(format!("{}{}", done.out, done.err).contains("files-left-behind"), "{done:?}");
    assert_eq!(project.served(), "1");

    project.declare("web", "", "boot.scratch = ['./var/sessions/', 'report-*.csv']");
    project.up(0, 2);

    project.sh("web", &format!("{write} var/photo.jpg"));
    project.up(71, 3);
    world.expect(0, &["up", "--yes", "--allow", "files-left-behind"]);
    assert_eq!(project.served(), "3");
    project.down();
}

#[test]
fn a_node_that_is_not_ready_is_reported_with_its_addresses() {
    let world = World::new("");
    let script = "import socket, time; s = socket.create_server(('127.0.0.1', 0)); \
                  open('port', 'w').write(str(s.getsockname()[1])); time.sleep(600)";
    world.write_raw(&format!(
        "run = 'it'\nuuid = '{}'\n[group.web]\nboot.command = ['python3', '-c', \"{script}\"]
         boot.ports = ['http']\npolicy.probes.readiness = {{ http = '/', interval = '300ms' }}",
        world.uuid()
    ));
    world.expect(0, &["up", "-d", "--yes", "--detach"]);

    until_true("status has the address", || {
        let port = fs::read_to_string(world.dir().join("port")).unwrap_or_default();
        let said = format!("it listens on 127.0.0.1:{port}; its port is the one in $PORT");
        world.run(&["status"]).out.contains(&said)
    });
    world.expect(0, &["down", "--yes"]);
}
