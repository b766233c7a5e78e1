//! What commands print about the work on several hosts.

use super::support::Checkout;
use crate::ssh::support::Rig;

#[test]
fn the_first_setup_is_shown_while_it_runs_and_only_once() {
    let Some(rig) = Rig::start(2) else { return };
    let ada = Checkout::new(&rig, "ada");
    let seen = ada.path("seen").display().to_string();
    let setup = format!("echo began; until [ -e {seen} ]; do sleep 0.1; done; echo broke; exit 1");
    ada.write("app/setup.sh", &setup);
    let web = "[group.web]\nprovider = 'own'\ncount = 2\nboot.source = 'app'\n\
        boot.setup = 'sh setup.sh'\nboot.command = 'sleep 600'";
    ada.declare(&rig, None, web);
    let up = "levelhead up --yes 2>&1 | while read -r line; do echo \"$line\"; \
        case $line in *'setup | began') touch seen ;; esac; done";
    let said = ada.expect(0, up).out;
    assert_eq!(said.matches("began").count(), 1, "{said}");
    assert!(said.contains("web setup | broke\nshop: release 1 failed in its setup\n"), "{said}");
}

#[test]
fn a_host_with_only_a_completed_job_is_drained() {
    let Some(rig) = Rig::start(2) else { return };
    let ada = Checkout::new(&rig, "ada");
    ada.declare(&rig, None, "[group.once]\nprovider = 'own'\nkind = 'job'\nboot.command = 'true'");
    ada.expect(0, "levelhead up --yes");
    ada.expect(0, &format!("levelhead host drain {} --yes", Rig::address(1)));
    let host = &ada.json("levelhead status")["hosts"][0];
    assert_eq!((&host["placement"], &host["nodes"][0]), (&"drained".into(), &"once-0".into()));
}
