//! The driver as a user unit of a real systemd, and its upgrade by a newer client.

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
};

use super::support::{Checkout, WEB, assert_has, home, lines};
use crate::{
    skip,
    ssh::support::Rig,
    support::world::{kill, until, until_true},
};

const SYSTEMD: &str = "/lib/systemd/systemd";
/// The host has no system manager, but says so only for a user's units.
const SYSTEMCTL: &str = "[ \"$1\" = --user ] || exec echo LoadState=not-found\n\
                         XDG_RUNTIME_DIR=~/run exec /usr/bin/systemctl \"$@\"";

/// The service manager of the user on host 1, in a cgroup of its own.
struct Manager {
    cgroup: PathBuf,
    process: Option<Child>,
}

impl Manager {
    /// Returns `None` without systemd, or without the right to create cgroups.
    fn new(name: &str) -> Option<Self> {
        let mounts =
            fs::read_to_string("/proc/mounts").ok().filter(|_| Path::new(SYSTEMD).exists())?;
        let root = mounts.lines().find(|line| line.contains(" cgroup2 "))?.split(' ').nth(1)?;
        let cgroup = Path::new(root).join(format!("levelhead-test-{name}"));
        fs::create_dir_all("/run/systemd").and_then(|()| fs::create_dir(&cgroup)).ok()?;
        Some(Self { cgroup, process: None })
    }

    /// Starts it, as lingering does at boot.
    fn start(&mut self, rig: &Rig) {
        drop(self.process.take().map(|mut earlier| earlier.wait()));
        let prepare = format!(
            "c=$(mktemp -d {}/XXXXXX); chown -R 4711 $c; echo $$ >$c/cgroup.procs
             mount -t cgroup2 none /sys/fs/cgroup; mount -t tmpfs none /run/systemd
             mkdir /run/systemd/system",
            self.cgroup.display()
        );
        let run =
            format!("rm -rf run; mkdir -m 700 run; XDG_RUNTIME_DIR=~/run exec {SYSTEMD} --user");
        let mut command = rig.as_login(1, &prepare);
        command.args(["sh", "-c", &run]).stdout(Stdio::null());
        self.process = Some(command.spawn().unwrap());
    }
}

impl Drop for Manager {
    fn drop(&mut self) {
        drop(fs::write(self.cgroup.join("cgroup.kill"), "1"));
        drop(self.process.take().map(|mut process| process.kill().and_then(|()| process.wait())));
        let mut remove = Command::new("find");
        remove.arg(&self.cgroup).args(["-depth", "-type", "d", "-delete"]);
        until_true("the cgroup is removed", || remove.output().unwrap().status.success());
    }
}

#[test]
fn a_user_who_may_linger_gets_a_unit_and_another_is_told_how() {
    let Some(mut rig) = Rig::start(1) else { return };
    let ada = Checkout::new(&rig, "ada");
    let Some(mut manager) = Manager::new(&ada.uuid) else {
        return skip::because("needs systemd, and the privilege to create cgroups");
    };
    rig.add_user(1);
    rig.set_program("systemctl", SYSTEMCTL);
    rig.set_program("loginctl", "echo Access denied >&2; exit 1");
    let provider = rig.provider("own").replace("root@", "deploy@");
    ada.write_file(&format!("driver.host = \"{}\"\n{provider}{WEB}", Rig::address(1)));
    let up = ada.expect(0, "levelhead up --yes").err;
    assert_has(&up, &["Access denied", "sudo loginctl enable-linger deploy", "in the background"]);

    rig.set_program("loginctl", "exit 0");
    manager.start(&rig);
    let nodes = ada.nodes();
    assert_has(&ada.expect(0, "levelhead up --yes").err, &["as the user unit levelhead-shop-"]);
    assert!(lines(&rig, 1, "crontab").is_empty() && ada.nodes() == nodes);
    let unit = || ada.json("levelhead systemd status")["pid"].as_i64();
    assert_eq!(unit(), ada.driver_pid().map(i64::from));

    // A plan that was made before the unit exists stays valid.
    ada.expect(0, "levelhead down --yes");
    assert_has(&ada.expect(69, "levelhead systemd status").err, &["no systemd unit"]);
    let plan = ada.expect(0, "levelhead up --dry-run").out;
    let up = ada.expect(0, plan.lines().find_map(|line| line.strip_prefix("next: ")).unwrap()).err;
    assert!(
        up.find("as the user unit") < up.find("converged:") && up.contains("user unit"),
        "{up}"
    );

    rig.reboot(1);
    until_true("the nodes are gone", || ada.nodes().is_empty());
    manager.start(&rig);
    until_true("the nodes are back", || ada.nodes().len() == 2);
    assert_eq!(unit(), ada.driver_pid().map(i64::from));
}

#[test]
fn a_new_client_upgrades_the_driver_once_and_a_failed_upgrade_is_undone() {
    let Some(rig) = Rig::start(1) else { return };
    let ada = Checkout::new(&rig, "ada");
    ada.declare(&rig, Some(1), WEB);
    ada.expect(0, "levelhead up --yes");
    let (nodes, bob) = (ada.nodes(), ada.copy_for("bob"));
    let (newer, bin) = (bob.bin().join("levelhead"), rig.home(1).join(".levelhead/bin"));
    // The host gets the other build directly, which saves its upload.
    bob.expect(0, &format!(
        "n={}; mkdir ${{n%/*}}; cp {} $n; echo newer >>$n; d={}/$(sha256sum <$n | cut -c-16); mkdir $d; ln $n $d",
        newer.display(), env!("CARGO_BIN_EXE_levelhead"), bin.display()
    ));
    let size = |path: &Path| fs::metadata(path).unwrap().len();
    let is_newer =
        || size(Path::new(&format!("/proc/{}/exe", ada.driver_pid().unwrap()))) == size(&newer);

    bob.write("app/version", "unconfirmed");
    bob.expect(71, "levelhead up < /dev/null");
    assert!(!is_newer());
    fs::copy(ada.path("app/version"), bob.path("app/version")).unwrap();

    // The backup fails, so the switch does.
    let backups = home(&rig, 1).join("state/backups");
    fs::write(&backups, "").unwrap();
    assert_has(&bob.expect(72, "levelhead up --yes").err, &["the upgrade failed and was undone"]);
    assert!(!is_newer());
    fs::remove_file(backups).unwrap();

    assert_has(
        &bob.expect(0, "levelhead up --yes").err,
        &["backed up the journal", "upgrade is done"],
    );
    ada.expect(0, "levelhead up --yes");
    assert!(is_newer());
    ada.expect(0, "levelhead systemd rollback");
    assert!(!is_newer() && ada.nodes() == nodes);

    // Without systemd, a command brings back a driver that has crashed.
    kill(ada.driver_pid().unwrap());
    until("the driver is gone", || ada.driver_pid().is_none().then_some(()));
    ada.expect(0, "levelhead driver -d");
    assert_eq!(ada.driver_host(&rig), Some(1));
}

#[test]
fn an_older_client_leaves_a_newer_driver_alone_and_starts_it_after_a_crash() {
    let Some(rig) = Rig::start(1) else { return };
    let ada = Checkout::new(&rig, "ada");
    ada.declare(&rig, Some(1), WEB);
    ada.expect(0, "levelhead up --yes");
    let driver = ada.driver_pid().unwrap();

    // The installed binary now claims a later version, and the server has never had Ada's build.
    let installed = home(&rig, 1).join("state/systemd/levelhead");
    let newer = installed.with_extension("newer");
    fs::rename(&installed, &newer).unwrap();
    let script = r#"[ "$1" = version ] && exec echo '{"version":"9.0.0"}'; exec "$0.newer" "$@""#;
    fs::write(&installed, format!("#!/bin/sh\n{script}\n")).unwrap();
    fs::set_permissions(&installed, fs::metadata(&newer).unwrap().permissions()).unwrap();
    fs::remove_file(home(&rig, 1).join("builds.json")).unwrap();

    assert_has(&ada.expect(0, "levelhead up --yes").err, &["the driver stays at 9.0.0"]);
    assert_eq!(ada.driver_pid(), Some(driver));

    kill(driver);
    until_true("the driver is gone", || ada.driver_pid().is_none());
    ada.expect(0, "levelhead up -d --yes");
    let program = fs::read_link(format!("/proc/{}/exe", ada.driver_pid().unwrap())).unwrap();
    assert_eq!(program.file_name(), newer.file_name());
}

/// Only the marker of `SELinux` is there, and a script stands for `systemctl`.
#[test]
fn under_selinux_the_binary_of_a_system_unit_is_not_in_a_home() {
    let Some(rig) = Rig::start(1) else { return };
    let ada = Checkout::new(&rig, "ada");
    rig.set_program("systemctl", "case \"$*\" in *show*) echo LoadState=not-found; esac");
    ada.write_file("[group.web]\nboot.command = 'sleep 600'\n");
    ada.write(
        "install.sh",
        &format!(
            "for dir in /sys/fs /usr/local /etc/systemd/system; do mount -t tmpfs none $dir; done
         mkdir /sys/fs/selinux; echo 1 > /sys/fs/selinux/enforce
         PATH={}/bin:$PATH levelhead systemd install --system || true
         program=$(grep -ho '^ExecStart=[^ ]*' /etc/systemd/system/*.service | grep -o '/[^\"]*')
         echo $program; $program version",
            rig.dir().display()
        ),
    );
    ada.expect(0, "levelhead up --yes");
    let shown = ada.expect(0, "unshare --mount sh -e install.sh").out;
    ada.expect(0, "levelhead down --yes");
    let version = concat!("levelhead ", env!("CARGO_PKG_VERSION"));
    assert_has(&shown, &["/usr/local/libexec/levelhead-shop-", version]);
}
