//! Recovers from the loss of the driver's server.

use std::{collections::BTreeSet, fs, os::unix::fs::PermissionsExt as _, path::PathBuf};

use super::support::{Checkout, WEB, accepted, assert_has, home};
use crate::{ssh::support::Rig, support::world::until_true};

/// Two nodes behind a service, whose address the nodes of `web` print.
const API: &str = r#"boot.env.API = "{service:api}"
[group.api]
provider = "own"
count = 2
boot.command = ["{levelhead}", "node", "--port", "{port}"]
boot.ports = ["http"]
boot.settle = "50ms"
[service.api]
"#;

fn copy_dir(rig: &Rig, checkout: &Checkout, host: usize) -> PathBuf {
    rig.home(host).join(".levelhead/runs").join(&checkout.uuid).join("journal-copy")
}

/// A file with the driver on `driver`, and with nodes only on the second of two hosts.
fn on_second_host(rig: &Rig, driver: usize) -> String {
    let provider = rig.provider("own").replace(&format!("\"{}\", ", Rig::target(1)), "");
    format!("driver.host = \"{}\"\n{provider}{WEB}", Rig::target(driver))
}

#[test]
fn up_recovers_from_the_copy_on_a_host_and_retires_the_old_server_when_it_returns() {
    let Some(mut rig) = Rig::start(2) else { return };
    let ada = Checkout::new(&rig, "ada");
    let web = format!("{WEB}boot.ports = ['http']\n");
    ada.declare(&rig, Some(1), &web);
    ada.expect(0, "levelhead up --yes");
    ada.write("app/version", "2");
    ada.expect(0, "levelhead up --yes");
    let mode = fs::metadata(copy_dir(&rig, &ada, 2)).unwrap().permissions().mode();
    assert_eq!(mode & 0o077, 0);
    let kept = ada.nodes()["web-1"].clone();
    rig.power_off(1);

    // This checkout has never seen the first server.
    let bob = ada.copy_for("bob");
    bob.declare(&rig, Some(2), &web);
    let plan = bob.expect(0, "levelhead plan");
    assert_has(&(plan.err + &plan.out), &["from the copy of its journal on", "next: levelhead up"]);
    bob.expect(71, "levelhead up");
    bob.expect(72, "levelhead up --yes");
    assert_eq!((bob.driver_host(&rig), &bob.nodes()["web-1"]), (Some(2), &kept));
    // A tunnel that the plan had left open would take the node's port.
    let restart = bob.expect(0, "levelhead restart web-1 --yes || test $? = 72");
    assert!(!restart.err.contains("cannot listen"), "{restart:?}");
    assert_eq!(bob.expect(0, "levelhead exec web-1 -- cat version").out, "2");

    rig.reboot(1);
    assert_has(&bob.expect(0, "levelhead up --yes").err, &["has returned"]);
    assert_eq!((ada.driver_host(&rig), accepted(&rig, 2)), (Some(2), vec![vec![2]; 2]));
    bob.expect(0, "levelhead rollback --yes");
    assert_eq!(bob.expect(0, "levelhead exec web-0 -- cat version").out, "1");
    bob.expect(0, "levelhead down --yes");
    assert!(!copy_dir(&rig, &ada, 1).exists() && !copy_dir(&rig, &ada, 2).exists());
}

#[test]
fn an_old_server_that_has_left_the_file_is_retired_with_its_nodes_when_it_returns() {
    return_after_a_recovery(false);
}

#[test]
fn an_old_server_that_is_forgotten_is_retired_with_its_nodes_when_it_returns() {
    return_after_a_recovery(true);
}

fn return_after_a_recovery(stays_listed: bool) {
    let Some(mut rig) = Rig::start(2) else { return };
    let ada = Checkout::new(&rig, "ada");
    ada.declare(&rig, Some(1), WEB);
    ada.expect(0, "levelhead up --yes");
    let bob = ada.copy_for("bob");
    rig.power_off(1);
    bob.declare(&rig, Some(2), WEB);
    bob.expect(72, "levelhead up --yes");
    bob.expect(0, &format!("levelhead host forget {} --yes", Rig::address(1)));
    if !stays_listed {
        bob.write_file(&on_second_host(&rig, 2));
        bob.expect(0, "levelhead up --yes");
    }

    // Without the list, as under a successor of an earlier release, only `up` ends the old driver.
    rig.set_program("cat", "case $* in *expelled.json) exit 0; esac; exec /bin/cat \"$@\"");
    rig.reboot(1);
    ada.expect(0, "levelhead driver -d");
    let hosts = || {
        let pids = bob.nodes().into_values().flatten();
        pids.filter_map(|pid| rig.host_of(pid)).collect::<BTreeSet<_>>()
    };
    until_true("the old driver runs a node", || hosts().contains(&1));
    // The old server cannot log in to itself, so it must keep the journal that knows the node.
    let deny = format!("case $PWD in {}/*) exit 255; esac", home(&rig, 1).display());
    rig.set_program("ssh", &format!("{deny}; exec /usr/bin/ssh \"$@\""));
    assert_has(&bob.expect(0, "levelhead up --yes").err, &["not retired yet", "may still run"]);
    assert!(home(&rig, 1).join("state/journal.db").exists());
    // That `up` has given the new driver a login on a listed host.
    until_true("the node runs only on an unlisted host", || hosts().contains(&1) != stays_listed);
    fs::remove_file(rig.dir().join("bin/ssh")).unwrap();
    assert_has(&bob.expect(0, "levelhead up --yes").err, &["has returned"]);
    let keys = vec![if stays_listed { vec![2] } else { vec![] }, vec![2]];
    assert_eq!((hosts(), accepted(&rig, 2)), ([2].into(), keys));
    assert_eq!(ada.driver_host(&rig), Some(2));
    assert!(!bob.expect(0, "levelhead up --yes").err.contains("has returned"));
}

#[test]
fn a_backup_brings_the_run_of_a_lost_server_to_another() {
    let Some(mut rig) = Rig::start(2) else { return };
    let ada = Checkout::new(&rig, "ada");
    ada.write_file(&on_second_host(&rig, 1));
    ada.expect(0, "levelhead up --yes && levelhead journal backup shop.db");
    // Each start raises the fence of the host above that of the backup.
    let again = "levelhead driver --stop && levelhead driver -d";
    ada.write("app/version", "2");
    ada.expect(0, &format!("{again} && {again} && levelhead up --yes"));
    let nodes = ada.nodes();
    rig.power_off(1);
    fs::remove_dir_all(copy_dir(&rig, &ada, 2)).unwrap();

    ada.write_file(&on_second_host(&rig, 2));
    assert_has(&ada.expect(71, "levelhead up").err, &["no host has a copy", "journal restore"]);
    let preview = ada.expect(0, "levelhead journal restore shop.db").out;
    ada.expect(0, preview.lines().find_map(|line| line.strip_prefix("next: ")).unwrap());
    ada.expect(0, "levelhead up --yes");
    assert_eq!((ada.driver_host(&rig), accepted(&rig, 2)), (Some(2), vec![vec![], vec![2]]));
    assert_eq!(ada.nodes(), nodes);
}

#[test]
fn nodes_that_are_newer_than_the_backup_are_adopted_with_their_services() {
    let Some(mut rig) = Rig::start(2) else { return };
    let ada = Checkout::new(&rig, "ada");
    let body = format!("{WEB}{API}").replace("cat version", "echo $API");
    ada.declare(&rig, Some(1), &body);
    ada.expect(0, "levelhead up --yes && levelhead journal backup shop.db");
    ada.write("app/version", "2");
    let logs = ada.expect(0, "levelhead up --yes && levelhead logs web-1").out;
    let address = logs.split_whitespace().next_back().unwrap();
    let kept = ada.nodes()["web-1"].clone();
    rig.power_off(1);

    ada.declare(&rig, Some(2), &body);
    let preview = ada.expect(0, "levelhead journal restore shop.db").out;
    ada.expect(0, preview.lines().find_map(|line| line.strip_prefix("next: ")).unwrap());
    ada.expect(72, "levelhead up --yes");
    until_true("the old address serves", || rig.get(Some(2), address).contains("api-1"));
    ada.expect(0, &format!("levelhead host forget {} --yes", Rig::address(1)));
    let provider = rig.provider("own").replace(&format!("\"{}\", ", Rig::target(1)), "");
    ada.write_file(&format!("driver.host = \"{}\"\n{provider}{body}", Rig::target(2)));
    ada.expect(0, "levelhead up --yes");
    assert!(rig.get(Some(2), address).contains("api-"));
    assert_eq!(ada.nodes()["web-1"], kept);
}
