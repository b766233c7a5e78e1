//! A migration runs again when its data has gone back, and not when its host is lost.

use std::fs;

use super::support::{Checkout, assert_has};
use crate::{ssh::support::Rig, support::world::until_true};

#[test]
fn a_restore_repeats_a_migration_and_the_loss_of_its_host_does_not() {
    let Some(mut rig) = Rig::start(2) else { return };
    let ada = Checkout::new(&rig, "ada");
    let log = rig.dir().join("migrated");
    let deploy = |schema: u32, hosts: &str| {
        let body = format!(
            "[volume.data]
             host = '10.77.0.11'
             [group.migrate]
             provider = 'own'
             kind = 'job'
             placement.require.host = [{hosts}]
             boot.command = ['sh', '-c', 'printf {schema} >>{}']
             [group.web]
             provider = 'own'
             after.migrate = 'completed'
             boot.volumes = ['data']
             boot.command = ['sh', '-c', 'touch {{volume:data}}/rows; exec sleep 600']",
            log.display()
        );
        ada.declare(&rig, Some(1), &body);
        ada.expect(0, "levelhead up -d --yes").err
    };
    deploy(1, "'10.77.0.12'");
    ada.expect(0, "levelhead volume backup data old.tar --stop");
    deploy(2, "'10.77.0.12'");
    let restore = ada.expect(0, "levelhead volume restore data old.tar --stop").err;
    assert_has(&restore, &["release 1", "undoes the migration `migrate`"]);
    assert_has(&ada.expect(0, "levelhead status").out, &["a restore has undone"]);
    assert_has(&deploy(2, "'10.77.0.12'"), &["so it runs again"]);
    deploy(2, "'10.77.0.12', '10.77.0.11'");
    assert_eq!(fs::read_to_string(&log).unwrap(), "122");

    rig.power_off(2);
    until_true("the host is forgotten", || {
        ada.shell("levelhead host forget 10.77.0.12 --yes").output().unwrap().status.success()
    });
    ada.expect(0, "levelhead restart web --yes");
    assert_eq!(fs::read_to_string(&log).unwrap(), "122");
}
