//! A standby takes over from a leader that stops, dies or hangs, and drivers outlast etcd's faults.

use std::fs;

use rustix::process::Signal;
use tempfile::TempDir;

use super::{
    cluster::Etcd,
    rig::{Machine, PREFIX, Rig},
};
use crate::support::world::{servers, until_true};

/// Creates instances like `cloud.sh`, but does not answer while the file `gate` exists.
const GATED: &str = r#"read -r ask
printf '%s\n' "$ask" | sh "$1/cloud.sh" "$1" || exit
case $ask in *'"call":"create-lease"'*) while [ -e "$1/gate" ]; do sleep 0.1; done ;; esac
"#;

/// A fake cloud that every machine can reach.
struct Cloud(TempDir);

impl Cloud {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir(dir.path().join("instances")).unwrap();
        fs::write(dir.path().join("cloud.sh"), include_str!("../support/cloud.sh")).unwrap();
        fs::write(dir.path().join("gated.sh"), GATED).unwrap();
        Self(dir)
    }

    fn body(&self) -> String {
        let dir = self.0.path().display();
        format!(
            "[provider.cloud]\nkind = \"exec\"\nprogram = [\"/bin/sh\", \"{dir}/gated.sh\", \"{dir}\"]\n\
             visibility_ms = 100\nrate_per_second = 1000\nrate_burst = 1000\n\
             [group.vm]\ncount = 1\nprovider = \"cloud\"\npolicy.stable = \"30m\"\n\
             boot = {{ command = [\"serve\"], settle = \"50ms\" }}\n"
        )
    }

    fn calls(&self, call: &str) -> usize {
        let calls = fs::read_to_string(self.0.path().join("calls")).unwrap();
        calls.lines().filter(|line| line.starts_with(call)).count()
    }

    fn instances(&self) -> usize {
        let all = fs::read_dir(self.0.path().join("instances")).unwrap();
        all.filter(|it| it.as_ref().unwrap().path().extension().is_none()).count()
    }

    /// Scales up by one, and runs `fault` while the new instance exists and the leader does not know.
    fn interrupt(&self, leader: &Machine, fault: impl FnOnce()) {
        let (count, gate) = (self.instances() + 1, self.0.path().join("gate"));
        fs::write(&gate, "").unwrap();
        leader.expect(0, &["scale", &format!("vm={count}"), "--yes", "--detach"]);
        until_true("the instance exists", || self.instances() == count);
        fault();
        fs::remove_file(gate).unwrap();
    }

    /// Waits until `leader` has finished the operation, without a duplicate or a replacement.
    fn expect_resumed(&self, rig: &Rig, leader: &Machine, count: usize) {
        rig.until_leader(leader);
        assert_eq!(leader.until_state("converged")["ready"], count);
        let calls = (self.calls("create-lease"), self.calls("destroy-lease"));
        assert_eq!((self.instances(), calls), (count, (count, 0)));
    }
}

#[test]
fn a_standby_finishes_the_operation_of_a_leader_that_hangs_stops_or_dies() {
    let (rig, cloud) = (Rig::new(3), Cloud::new());
    let (mut a, mut b) = (rig.machine(&cloud.body()), rig.machine(&cloud.body()));
    a.start(&[]);
    cloud.expect_resumed(&rig, &a, 1);
    b.start(&[]);
    rig.until_standby(&b);

    cloud.interrupt(&a, || a.signal(Signal::STOP));
    cloud.expect_resumed(&rig, &b, 2);
    a.signal(Signal::CONT);
    rig.until_standby(&a);
    assert!(a.log().contains("no longer the leader"), "{}", a.log());
    assert_eq!(cloud.calls("start-bootstrap"), 2);

    cloud.interrupt(&b, || b.signal(Signal::TERM));
    assert_eq!(b.exited(), 143);
    // The lease was revoked, and has not merely run out.
    assert!(rig.drivers().leader.is_none_or(|leader| leader.pid == a.pid()));
    cloud.expect_resumed(&rig, &a, 3);

    b.start(&[]);
    rig.until_standby(&b);
    cloud.interrupt(&a, || a.signal(Signal::KILL));
    cloud.expect_resumed(&rig, &b, 4);
}

#[test]
fn a_driver_outlasts_an_unreachable_etcd_and_keeps_its_nodes() {
    let mut rig = Rig::new(1);
    let (mut a, fresh) = (rig.machine(&servers("web", 1)), rig.machine(&servers("web", 1)));
    rig.etcd.kill(0);
    a.start(&[]);
    until_true("the driver waits", || a.log().contains("standing by; cannot reach etcd"));
    assert!(fresh.expect(69, &["status"]).err.contains("cannot reach etcd"));
    rig.etcd.restart(0);
    rig.until_leader(&a);
    a.until_state("converged");
    let pids = || crate::support::processes::workload_pids(&rig.uuid);
    let before = pids();
    assert_eq!(before.len(), 1);

    rig.etcd.signal(0, "STOP");
    until_true("the driver steps down", || a.log().contains("no longer the leader"));
    assert!(a.expect(0, &["status"]).err.contains("may be out of date"));
    a.expect(69, &["scale", "web=2", "--yes"]);
    rig.etcd.signal(0, "CONT");
    rig.until_leader(&a);
    a.until_state("converged");
    assert_eq!(pids(), before);
}

#[test]
fn a_full_etcd_is_reported_and_refuses_changes() {
    let (rig, cloud) = (Rig::on(Etcd::start(1, &["--quota-backend-bytes=1048576"])), Cloud::new());
    let mut a = rig.machine(&cloud.body());
    a.start(&[]);
    cloud.expect_resumed(&rig, &a, 1);
    let filler = "x".repeat(100_000);
    until_true("etcd is full", || rig.etcd.try_ctl(&["put", "filler", &filler]).is_none());
    let refused = a.expect(69, &["scale", "vm=2", "--yes"]);
    assert!(refused.err.contains("out of space"), "{refused:?}");
    assert!(a.expect(0, &["status"]).out.contains("etcd is out of space"));
    // The driver keeps a change that it has submitted, and must not deny that.
    let is_kept = a.status()["want"] == 2;
    assert_eq!(refused.err.contains("nothing was changed"), !is_kept, "{refused:?}");
    assert_eq!(cloud.instances(), 1);
}

#[test]
fn verbs_lead_for_their_duration_or_name_the_leader() {
    let (rig, cloud) = (Rig::new(1), Cloud::new());
    let [a, b, c] = [(); 3].map(|()| rig.machine(&cloud.body()));
    a.expect(0, &["up", "--yes"]);
    assert_eq!(rig.drivers().leader, None);
    assert_eq!(b.status()["want"], 1);
    b.expect(0, &["scale", "vm=2", "--yes"]);
    assert_eq!((&a.status()["want"], cloud.instances()), (&2.into(), 2));

    a.expect(0, &["up", "-d", "--yes"]);
    let leader = format!("leader is process {}", rig.drivers().leader.unwrap().pid);
    for words in [&["scale", "vm=3", "--yes"][..], &["down", "--yes"], &["wait"]] {
        assert!(c.expect(71, words).err.contains(&leader), "{words:?}");
    }
    assert!(b.expect(0, &["up", "-d", "--yes"]).err.contains(&leader));
    assert_eq!(rig.drivers().standbys.len(), 1);
    c.expect(0, &["driver", "-d"]);
    c.expect(0, &["driver", "--stop"]);
    a.expect(0, &["driver", "--stop"]);
    until_true("the standby leads", || b.state().join("control.sock").exists());
    b.expect(0, &["down", "--yes"]);
    assert_eq!((cloud.instances(), rig.drivers().leader), (0, None));
}

#[test]
fn another_store_or_prefix_needs_a_move() {
    let (mut rig, cloud) = (Rig::new(1), Cloud::new());
    let mut a = rig.machine(&cloud.body());
    a.start(&[]);
    cloud.expect_resumed(&rig, &a, 1);
    let declared = rig.store.clone();
    rig.store = format!("{declared}prefix = \"/other\"\n");
    rig.write(&a, &cloud.body());
    until_true("the reload is refused", || a.log().contains("journal move --to sqlite"));
    a.expect(71, &["up", "--yes"]);
    a.signal(Signal::TERM);
    a.exited();
    for store in [rig.store.clone(), String::new()] {
        rig.store = store;
        rig.write(&a, &cloud.body());
        let status = a.expect(0, &["status"]).out;
        assert!(status.contains("journal move") && !status.contains("not supervised"), "{status}");
        for words in [&["driver"][..], &["up", "--yes"], &["scale", "vm=2", "--yes"]] {
            assert!(a.expect(71, words).next().contains("journal move"), "{words:?}");
        }
    }
    let local = rig.machine(&servers("web", 0));
    local.expect(0, &["up", "--yes"]);
    rig.store = declared;
    rig.write(&local, &servers("web", 0));
    assert!(local.expect(71, &["driver"]).next().contains("journal move --to etcd"));
}

#[test]
fn status_and_doctor_say_what_a_current_etcd_denies() {
    let mut rig = Rig::on(Etcd::current_with_logins(PREFIX, &[]));
    rig.store.push_str("user = \"driver\"\npassword = \"file:password\"\n");
    rig.store = rig.store.replace("4s", "15s");
    let machine = rig.machine(&servers("web", 0));
    super::shared::write_secret(&machine.dir().join("password"), "sesame");
    machine.expect(0, &["up", "--yes"]);
    let remedy = "--auto-compaction-retention";
    until_true("status warns", || machine.run(&["status"]).out.contains(remedy));
    until_true("doctor warns", || machine.run(&["doctor"]).err.contains(remedy));
}

#[test]
fn mistakes_in_the_store_table_are_reported() {
    let world = crate::support::world::World::new("");
    let etcd = "kind = \"etcd\"\nendpoints = [\"http://127.0.0.1:1\"]";
    for (table, words) in [
        ("kind = \"consul\"".to_owned(), "unknown store kind"),
        ("kind = \"etcd\"".to_owned(), "`endpoints` is missing"),
        (etcd.replace("http://", ""), "http[s]://HOST:PORT"),
        (etcd.replace("//", "//root:hunter2@"), "must not contain credentials"),
        (format!("{etcd}\nlease = \"1s\""), "from 2s to 10m"),
        (format!("{etcd}\nprefix = \"/\""), "prefix is not valid"),
        (format!("{etcd}\nca = \"ca.pem\""), "does not use TLS"),
        (format!("{etcd}\nuser = \"me\""), "`password` is missing"),
        (format!("{etcd}\nuser = \"me\"\npassword = \"hunter2\""), "expected a secret reference"),
    ] {
        world.write(&format!("[store]\n{table}\n{}", servers("web", 1)));
        let err = world.expect(65, &["validate"]).err;
        assert!(err.contains(words) && !err.contains("hunter2"), "{err}");
    }
    world.write_raw(&format!("run = \"it\"\n[store]\n{etcd}\n{}", servers("web", 1)));
    assert!(world.expect(65, &["validate"]).err.contains("needs a `uuid`"));
}

#[test]
fn a_successor_delivers_the_notifications_of_a_dead_leader() {
    let rig = Rig::new(1);
    let body = "[notify]\ncommand = ['sh', '-c', 'test -e open && cat >> got']\n\
                [group.idle]\ncount = 1\nprovider = 'cloud'\nboot.command = ['serve']\n\
                ttl = '1s'\n";
    let cloud = Cloud::new();
    let provider = cloud.body().split("[group.vm]").next().unwrap().to_owned();
    let body = provider + body;
    let (mut a, mut b) = (rig.machine(&body), rig.machine(&body));
    a.start(&[]);
    rig.until_leader(&a);
    until_true("a delivery fails", || !a.events_of("notify", "run").is_empty());
    fs::write(b.dir().join("open"), "").unwrap();
    b.start(&[]);
    rig.until_standby(&b);
    a.signal(Signal::KILL);
    let got = || fs::read_to_string(b.dir().join("got")).unwrap_or_default();
    until_true("the successor delivers it", || got().contains("idle expired"));
}
