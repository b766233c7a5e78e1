//! Deploys to a server, and works with the run from another checkout.

use std::{fs, os::unix::fs::PermissionsExt as _, process::Stdio};

use rustix::process::Signal;

use super::support::{Checkout, WEB, accepted, assert_has, home, lines};
use crate::{
    ssh::support::Rig,
    support::world::{code, ended, kill, send, until_true},
};

const COMMIT: &str = "git add -A && git -c user.name=a -c user.email=a@a.invalid commit -qm change";
const NOWHERE: [[usize; 0]; 2] = [[], []];

#[test]
fn a_run_outlives_its_checkout_and_its_servers_reboot_and_obeys_another_checkout() {
    let Some(mut rig) = Rig::start(2) else { return };
    let ada = Checkout::new(&rig, "ada");
    ada.declare(&rig, Some(1), WEB);
    ada.expect(0, &format!("git init -q && {COMMIT}"));
    assert_has(
        &ada.expect(0, "levelhead plan").out,
        &["the driver runs on root@10.77.0.11", "Plan:"],
    );
    assert_eq!(accepted(&rig, 2), NOWHERE);

    let up = ada.expect(0, "levelhead up --yes").err;
    let (before, after) = up.split_once("converged:").unwrap();
    assert_has(before, &["does not run systemd", "@reboot"]);
    assert!(!after.contains("systemd"), "{up}");
    assert_eq!((ada.driver_host(&rig), accepted(&rig, 2)), (Some(1), vec![vec![1]; 2]));
    let bob = ada.copy_for("bob");
    ada.write("app/version", "2");
    ada.expect(0, &format!("{COMMIT} && levelhead up --yes -m 'it'\"'\"'s $HOME'"));
    ada.remove();

    let before = bob.nodes();
    kill(before["web-1"][0]);
    until_true("the node is back", || {
        bob.nodes().get("web-1").is_some_and(|it| *it != before["web-1"])
    });
    rig.reboot(1);
    until_true("both nodes run", || bob.nodes().len() == 2);
    bob.expect(0, "levelhead wait");
    assert_has(&bob.expect(0, "levelhead logs web-0").out, &["version 2"]);
    assert_has(&bob.expect(0, "levelhead status").out, &["the working copy differs"]);
    let plan = bob.expect(0, "levelhead plan").out;
    assert_has(&plan, &["this checkout is behind", "release 2, which ada@hub deployed", "1 file"]);

    bob.expect(0, "levelhead rollback --yes");
    assert!(!bob.expect(0, "levelhead plan").out.contains("is behind"));
    assert_eq!(
        bob.expect(7, "echo in | levelhead exec web-1 -- sh -c 'cat - version; exit 7'").out,
        "in\n1"
    );
    let history = bob.expect(0, "levelhead history").out;
    assert_has(&history, &["ada@hub", "it's $HOME", "bob@hub", "back to release 1"]);
    bob.expect(0, "levelhead scale web=1 --yes && levelhead export --write");
    assert_has(&fs::read_to_string(bob.path("cluster.toml")).unwrap(), &["count = 1"]);

    bob.expect(0, "levelhead down --yes");
    assert!(bob.nodes().is_empty() && lines(&rig, 1, "crontab").is_empty());
    assert_eq!(bob.driver_pid(), None);
    assert_eq!(accepted(&rig, 2), NOWHERE);
    // The hosts accept the key again for as long as a command needs it.
    bob.expect(0, "levelhead down --volumes --yes");
    assert_eq!(accepted(&rig, 2), NOWHERE);
}

#[test]
fn secrets_and_named_files_reach_the_server_only_with_a_confirmed_plan() {
    let Some(rig) = Rig::start(1) else { return };
    let ada = Checkout::new(&rig, "ada");
    // The built-in provider means the server.
    let body = r#"
        [notify]
        command = ["sh", "./tell.sh"]
        [group.job]
        boot.command = ["sh", "run.sh"]
        boot.files = ["run.sh"]
        boot.secret_env = { A = "file:key", B = "env:WORD", C = "cmd:cat other" }
        boot.settle = "50ms""#;
    ada.declare(&rig, Some(1), body);
    ada.write("run.sh", "echo $A $B $C >seen; exec sleep 600");
    ada.write("tell.sh", "true");
    ada.write("key", "first-7f3a\n");
    ada.write("other", "third-5c1d");
    let refused = ada.expect(71, "levelhead up --yes").err;
    assert_has(&refused, &["env:WORD", "the variable is not set"]);
    let up = ada.expect(0, "WORD=second-9b2e levelhead up --yes").err;
    assert_has(&up, &["3 secret(s)", "mode 0600, outside the journal", "copies of tell.sh"]);
    let project = home(&rig, 1).join("project");
    let read = |name: &str| fs::read_to_string(project.join(name)).unwrap();
    assert_eq!(read("seen"), "first-7f3a second-9b2e third-5c1d\n");
    assert_eq!(rig.host_of(ada.nodes()["job-0"][0]), Some(1));
    let holders = rig.on_host(1, &format!("grep -rl second-9b2e {}", rig.home(1).display()));
    let holders: Vec<_> = holders.lines().filter(|it| !it.ends_with("/seen")).collect();
    assert_eq!(
        holders.len(),
        3,
        "the release's set, the current values and those of nodes: {holders:?}"
    );
    for holder in holders {
        assert!(holder.contains("/.levelhead-secret") || holder.ends_with("/node-secrets.json"));
        assert_eq!(fs::metadata(holder).unwrap().permissions().mode() & 0o777, 0o600);
    }

    ada.write("key", "fourth-1e8f");
    ada.write("tell.sh", "false");
    let plan = ada.expect(0, "levelhead plan").out;
    assert_has(&plan, &["get other values: file:key", "keeps its values: env:WORD"]);
    ada.expect(0, "levelhead restart job --yes");
    assert_eq!([read("seen"), read("tell.sh")], ["first-7f3a second-9b2e third-5c1d\n", "true"]);
    ada.expect(0, "levelhead up --yes && levelhead restart job --yes");
    assert_eq!([read("seen"), read("tell.sh")], ["fourth-1e8f second-9b2e third-5c1d\n", "false"]);
}

#[test]
fn a_checkout_without_the_env_file_cannot_take_its_variables_from_the_nodes() {
    let Some(rig) = Rig::start(1) else { return };
    let ada = Checkout::new(&rig, "ada");
    let body = format!("{WEB}boot.env_file = {{ path = '.env', required = false }}\n");
    ada.write_file(&format!("driver.host = '10.77.0.12'\n{}{body}", rig.provider("own")));
    assert_has(&ada.expect(69, "levelhead plan").err, &["did you mean `host = \"10.77.0.11\"`"]);
    ada.declare(&rig, Some(1), &body);
    ada.write(".env", "API_TOKEN=first-7f3a\nMODE=live\n");
    ada.expect(0, "levelhead up --yes");

    let (bob, before) = (ada.copy_for("bob"), ada.nodes());
    let up = bob.expect(0, "rm .env; levelhead up --yes").err;
    assert_has(&up, &["No changes"]);
    assert_eq!(bob.nodes(), before);
    assert_has(&bob.expect(0, "touch .env; levelhead plan").out, &["No changes"]);
}

#[test]
fn prompts_the_console_signals_and_files_work_as_they_do_locally() {
    let Some(rig) = Rig::start(1) else { return };
    let ada = Checkout::new(&rig, "ada");
    ada.declare(&rig, Some(1), WEB);
    fs::write(rig.home(1).join(".bashrc"), "echo Welcome").unwrap();
    assert_has(
        &ada.expect(71, "levelhead scale web=1 --yes || levelhead driver").err,
        &["levelhead up"],
    );
    let typing = |keys: &str, after: &str, line: &str| {
        let typist =
            format!("until grep -qs '{after}' screen; do sleep 0.1; done; printf '{keys}'");
        let script =
            format!("timeout 90 sh -c \"{typist}\" | TERM=xterm script -qefc '{line}' screen");
        ada.expect(0, &format!("rm -f screen; {script}")).out
    };
    assert_has(&typing("y\\n", "Continue", "levelhead up"), &["converged:"]);
    let interrupted = typing("\\003", "Continue", "trap : INT; levelhead down; echo exit $?");
    assert_has(&interrupted, &["exit 130"]);
    typing("q", "web-1", "stty cols 120 rows 40; levelhead console");

    ada.expect(0, "levelhead scale web=1 --yes && levelhead plan --reset --json >plan.json");
    ada.expect(0, "levelhead apply --reset --plan plan.json");
    assert_eq!(ada.nodes().len(), 2);
    let saved =
        ada.expect(0, "levelhead journal backup 'a b.db' && levelhead journal verify 'a b.db'");
    assert_has(&saved.err, &[&format!("restore '{}'", ada.path("a b.db").display())]);
    ada.expect(65, "levelhead journal backup 'a b.db'");
    let bundled = ada.expect(0, "levelhead support create b.tgz >/dev/null && tar -xzOf b.tgz").out;
    assert_has(&bundled, &["[driver]"]);

    let mut logs =
        ada.shell("exec levelhead logs -f >followed").stderr(Stdio::null()).spawn().unwrap();
    let followed = || fs::read_to_string(ada.path("followed")).unwrap_or_default();
    until_true("it has printed", || followed().contains("version 1"));
    send(&logs, Signal::INT);
    assert_eq!(code(ended(&mut logs)), 130);
    assert_eq!(home(&rig, 1).join("visits").read_dir().unwrap().count(), 0);
    assert!(!followed().contains("Welcome"));
}

#[test]
fn the_driver_trusts_only_the_host_keys_that_the_operator_has_seen() {
    let Some(rig) = Rig::start(2) else { return };
    let ada = Checkout::new(&rig, "ada");
    // Only the laptop's SSH config knows this name.
    let config = fs::read_to_string(rig.dir().join("ssh_config")).unwrap();
    ada.write(
        "ssh_config",
        &format!("{config}Host far\nHostName {}\nUser root\n", Rig::address(2)),
    );
    let provider =
        "provider.own = { kind = \"ssh\", hosts = [\"far\"], ssh_config = \"ssh_config\" }";
    ada.write_file(&format!("driver.host = \"{}\"\n{provider}\n{WEB}", Rig::target(1)));
    ada.expect(0, "levelhead up --yes");
    assert_eq!(accepted(&rig, 2), [vec![], vec![1]]);

    rig.change_key(2);
    rig.trust_keys();
    let status = || ada.shell("levelhead status; levelhead host list").output().unwrap().stdout;
    until_true("the driver refuses the host", || {
        String::from_utf8_lossy(&status()).contains("has changed")
    });
    ada.expect(0, "levelhead up --yes");
    ada.expect(0, "levelhead scale web=3 --yes");
}

#[cfg(feature = "docker")]
#[test]
fn a_built_image_reaches_the_engine_of_the_server() {
    use crate::docker::builds::{Builds, write_project};
    let Some(rig) = Rig::start(1) else { return };
    let (world, mut ada) = (rig.world(""), Checkout::new(&rig, "ada"));
    let Some(_builds) = Builds::of(&world) else { return };
    world.uuid().clone_into(&mut ada.uuid);
    let engine = crate::ssh::containers::start_engine(&rig, "");
    let docker = ada.expect(0, "command -v docker").out;
    let group = "[group.web]\nprovider = 'own'\nshape.build = 'app'\nboot.settle = '50ms'\n\
                 boot.stop_grace = '100ms'\npolicy.update.observation = '0s'\n";
    ada.declare(&rig, Some(1), &format!("docker.host = '{engine}'\n{group}"));
    let up = |version, exit| {
        write_project(&world, version);
        ada.expect(exit, &format!("cp -a {}/app . && levelhead up --yes", world.dir().display()))
    };
    rig.set_program("docker", "echo no engine >&2; exit 1");
    assert_has(&up("1", 69).err, &["no engine", "shape.build.push"]);
    rig.set_program("docker", &format!("exec {} -H {engine} \"$@\"", docker.trim()));
    up("1", 0);
    up("2", 0);
    assert_eq!(ada.expect(0, "levelhead exec web -- /busybox cat /version").out, "2");
    let images = || ada.expect(0, &format!("docker -H {engine} images")).out;
    assert_has(&images(), &[reconciler_core::release::BUILT_REGISTRY]);
    assert_has(&ada.expect(0, "levelhead down --volumes --yes").err, &["server: image"]);
    assert!(!images().contains(reconciler_core::release::BUILT_REGISTRY), "{}", images());
}

#[test]
fn a_server_with_a_full_disk_reports_that_and_still_answers() {
    let Some(rig) = Rig::start(1) else { return };
    let disk = rig.small_disk(1, ".levelhead/drivers", "1g");
    let ada = Checkout::new(&rig, "ada");
    let body = "[group.web]\nprovider = 'own'\nboot.command = ['sh', '-c', 'echo hello; exec sleep 600']\n\
                [notify]\ncommand = ['sh', '-c', 'echo $LEVELHEAD_NOTIFICATION >> ~/told']\n";
    ada.declare(&rig, Some(1), body);
    ada.expect(0, "levelhead up --yes");
    assert_eq!(ada.json("levelhead plan --without 10.77.0.11")["loses_driver"], true);
    let junk = disk.join("junk").display().to_string();
    let fill = format!(
        "fallocate -l $(df -B1 --output=avail {} | tail -1) {junk}; cat /dev/zero >> {junk}; true",
        disk.display()
    );
    rig.in_mounts_of_sshd(1, &fill);
    let until_told =
        |text: &str| until_true(text, || lines(&rig, 1, "told").concat().contains(text));
    kill(ada.nodes()["web-0"][0]);
    until_told("the journal cannot be written");
    assert_has(&ada.expect(0, "levelhead status").out, &["problem: the journal cannot be written"]);
    assert_has(&ada.expect(0, "levelhead logs web").out, &["hello"]);
    rig.in_mounts_of_sshd(1, &format!("rm {junk}"));
    until_told("resolved: the journal");
    ada.expect(0, "levelhead down --yes");
}
