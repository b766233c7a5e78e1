//! The driver that can do the work leads, and an operator can choose another one.

use std::fs;

use super::{
    rig::{Machine, Rig},
    shared::{cloud, instances, write_secret},
};
use crate::{
    cli::journal::write_failure::Mount,
    support::world::{until, until_true},
};

fn until_shown(machine: &Machine, text: &str) {
    until_true(text, || machine.run(&["status", "FILE"]).out.contains(text));
}

#[test]
fn a_leader_that_cannot_reach_its_provider_hands_over_and_an_operator_hands_back() {
    let (mut rig, home) = (Rig::new(1), tempfile::tempdir().unwrap());
    rig.store = rig.store.replace("4s", "6s");
    // The program runs in the directory of each machine's file.
    let program = r#"["/bin/sh", "-c", "test ! -e cut-off && exec sh \"$0\" \"$1\"","#;
    let body = cloud(home.path(), 1, "").replace(r#"["/bin/sh","#, program);
    let (mut a, mut b) = (rig.machine(&body), rig.machine(&body));
    a.start(&[]);
    rig.until_leader(&a);
    a.until_state("converged");
    until_true("there is no successor", || {
        a.run(&["driver", "--hand-over", "FILE"]).err.contains("no standby")
    });
    b.start(&[]);
    until_shown(&a, "; can take over\n");

    fs::write(a.dir().join("cut-off"), "").unwrap();
    let lost = instances(home.path());
    fs::remove_dir_all(home.path().join("instances").join(&lost[0])).unwrap();
    rig.until_leader(&b);
    until_true("the machine is replaced", || instances(home.path()).len() == 1);
    until_shown(&b, "can take over in part: it cannot reach provider `cloud`");
    let refused = b.expect(71, &["driver", "--hand-over", "FILE"]).err;
    assert!(refused.contains("cannot reach provider `cloud`"), "{refused}");

    fs::remove_file(a.dir().join("cut-off")).unwrap();
    let host = until("a standby", || rig.drivers().standbys.pop()).host;
    a.expect(0, &["driver", "--hand-over", "--to", &format!("{host}:{}", a.pid()), "FILE"]);
    rig.until_leader(&a);
    rig.until_standby(&b);
}

#[test]
fn a_leader_with_a_full_disk_hands_over_and_stands_by() {
    let (rig, home, dir) =
        (Rig::new(1), tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (state, parent) = (home.path().join("disk"), home.path());
    let Some(disk) = Mount::new(&state, "8m") else {
        return crate::skip::because("needs permission to mount a file system");
    };
    let secret = "secret_env = { KEY = \"file:key\" }, command =";
    let body = cloud(parent, 1, "secrets = true\n").replace("command =", secret);
    let (mut a, mut b) = (rig.machine_at(dir, state, &body), rig.machine(&body));
    write_secret(&a.dir().join("key"), "made-up-key");
    a.start(&[]);
    rig.until_leader(&a);
    a.until_state("converged");
    b.start(&[]);
    until_shown(&b, "is not ready: it cannot read a secret of group `vm`");

    let filler = disk.fill();
    rig.until_leader(&b);
    // Closing the journal has freed some room.
    until_true("the old leader reports its disk", || {
        disk.fill();
        b.run(&["status", "FILE"]).out.contains("cannot take over: it cannot write to its disk")
    });
    fs::remove_file(filler).unwrap();
    until_shown(&b, "; can take over\n");
    assert_eq!(instances(parent).len(), 1);
}

#[test]
fn a_host_that_no_driver_reaches_is_reported_by_each_and_moves_nothing() {
    let rig = Rig::new(1);
    let body = "[provider.own]\nkind = \"ssh\"\nssh_config = \"ssh\"\n\
                hosts = [{ name = \"h1\", address = \"deploy@h1.invalid\" }]\n\
                [group.web]\ncount = 0\nprovider = \"own\"\nboot.command = [\"true\"]\n";
    let (mut a, mut b) = (rig.machine(body), rig.machine(body));
    for machine in [&a, &b] {
        fs::write(machine.dir().join("ssh"), "ProxyCommand false\n").unwrap();
    }
    a.start(&[]);
    until_true("the file is applied", || a.run(&["events", "FILE"]).out.contains("change 1 by"));
    b.start(&[]);
    until_shown(&b, "; it cannot reach host `own/h1`");
    until_shown(&b, "; can take over in part: it cannot reach host `own/h1`");
    assert!(!a.log().contains("handing over"), "{}", a.log());
}
