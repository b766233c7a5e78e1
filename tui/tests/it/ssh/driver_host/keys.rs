//! Revokes the server's key although the command that should do so cannot.

use std::fs;

use super::support::{Checkout, WEB, accepted, assert_has, home};
use crate::{
    ssh::support::Rig,
    support::world::{ended, until_true},
};

#[test]
fn the_key_is_revoked_after_a_killed_plan_and_on_a_host_that_was_down() {
    let Some(rig) = Rig::start(2) else { return };
    let ada = Checkout::new(&rig, "ada");
    let web = WEB.replace("count = 2", "count = 1");
    ada.declare(&rig, Some(1), &web);
    // The server's first login comes after the key has been added, and waits here.
    let wait = rig.dir().join("wait");
    fs::write(&wait, "").unwrap();
    let script =
        format!("while [ -e {} ]; do sleep 0.1; done; exec /usr/bin/ssh \"$@\"", wait.display());
    rig.set_program("ssh", &script);
    let mut plan = ada.shell("exec levelhead plan").spawn().unwrap();
    until_true("the hosts accept the key", || accepted(&rig, 2) == [[1], [1]]);
    plan.kill().unwrap();
    ended(&mut plan);
    fs::remove_file(wait).unwrap();
    until_true("the key is deleted", || !home(&rig, 1).join("ssh/id_ed25519").exists());
    assert_eq!(accepted(&rig, 2).concat(), [0; 0]);

    ada.expect(0, "levelhead up --yes");
    rig.stop_sshd(2);
    let provider = rig.provider("own").replace(&format!(", \"{}\"", Rig::target(2)), "");
    ada.write_file(&format!("driver.host = \"{}\"\n{provider}{web}", Rig::target(1)));
    assert_has(&ada.expect(0, "levelhead up --yes").err, &["may stay in a host's authorized_keys"]);
    rig.start_sshd(2);
    until_true("the driver revokes it", || accepted(&rig, 2) == [vec![1], vec![]]);
    until_true("that is journaled", || {
        ada.expect(0, "levelhead events").out.contains("no longer accepts")
    });
    assert!(!rig.home(2).join(".levelhead/runs").join(&ada.uuid).join("journal-copy").exists());
}
