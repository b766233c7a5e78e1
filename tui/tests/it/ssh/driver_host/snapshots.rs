//! Servers that return from their provider's snapshot.

use std::fs;

use super::support::{Checkout, WEB, assert_has};
use crate::{ssh::support::Rig, support::world::until_true};

/// A volume on the host `number`, with one backup at a time on the host `backups`.
fn database(number: usize, backups: usize) -> String {
    format!(
        "[volume.data]\nhost = '{}'\nbackup = {{ schedule = '0 3 1 1 *', host = '{}', keep = 1 }}
         [group.db]\nprovider = 'own'\nboot.command = 'sleep 600'\nboot.volumes = ['data']",
        Rig::address(number),
        Rig::address(backups)
    )
}

/// The text of `status`. There may be no driver while it restarts.
fn status(checkout: &Checkout) -> String {
    checkout.expect(0, "levelhead status 2>&1 || true").out
}

/// Returns the archive. Its name has the second, so this waits for a new one.
fn back_up(checkout: &Checkout) -> String {
    let result = checkout.json("sleep 1; levelhead volume backup data");
    result["path"].as_str().unwrap().split_once(':').unwrap().1.to_owned()
}

#[test]
fn a_driver_recovers_each_time_and_spares_the_newer_backup_until_the_user_decides() {
    let Some(mut rig) = Rig::start(2) else { return };
    let ada = Checkout::new(&rig, "ada");
    ada.declare(&rig, Some(1), &format!("{WEB}{}", database(1, 2)));
    ada.expect(0, "levelhead up --yes");
    rig.snapshot(1);
    ada.write("app/version", "2");
    ada.expect(0, "levelhead up --yes");
    let newer = back_up(&ada);
    // A change ends only once the other host has a copy of the journal.
    ada.expect(0, "levelhead restart db --yes");

    // The second time, the hosts also know of a recovery, and have a far higher fence.
    for _ in 0..2 {
        rig.rewind(1);
        until_true("the volume is reported", || {
            let status = status(&ada);
            status.contains("volume data has gone back") && status.contains("converged")
        });
        assert_has(&status(&ada), &[&newer]);
        for node in ["web-0", "web-1"] {
            assert_eq!(ada.expect(0, &format!("levelhead exec {node} -- cat version")).out, "2");
        }
        ada.expect(0, "levelhead up --yes");
    }
    assert_has(
        &ada.expect(0, "levelhead events").out,
        &["returned from a snapshot, and recovered"],
    );

    back_up(&ada);
    assert!(fs::exists(&newer).unwrap());
    ada.expect(0, "levelhead volume restore data --keep-current");
    until_true("the problem has ended", || !status(&ada).contains("has gone back"));
    back_up(&ada);
    assert!(!fs::exists(&newer).unwrap());
}

#[test]
fn a_copy_that_is_reached_late_is_kept_and_a_rotated_secret_is_not_revived() {
    let Some(mut rig) = Rig::start(2) else { return };
    let ada = Checkout::new(&rig, "ada");
    let worker = format!(
        "[group.worker]\nprovider = 'own'\nboot.env_file = '.env'\nplacement.require.host = '{}'
         boot.command = ['sh', '-c', 'echo $KEY >>{}; exec sleep 600']",
        Rig::address(1),
        rig.dir().join("keys").display()
    );
    ada.write(".env", "KEY=revoked-key\n");
    ada.declare(&rig, Some(1), &worker);
    ada.expect(0, "levelhead up --yes");
    rig.snapshot(1);
    ada.expect(0, "echo current-key | levelhead env set KEY --yes");
    ada.expect(0, "levelhead env export ../export.env");

    rig.stop_sshd(2);
    rig.rewind(1);
    let keys = || fs::read_to_string(rig.dir().join("keys")).unwrap();
    until_true("it runs what its disk has", || keys().lines().count() == 3);
    rig.start_sshd(2);
    until_true("it has recovered", || {
        ada.expect(0, "levelhead events || true").out.contains("lacks secrets or variables")
    });

    // The release is not at fault, so nothing advises a rollback.
    until_true("the worker cannot start", || status(&ada).contains("effect.refused"));
    let advice = status(&ada);
    assert_has(&advice, &["driver -d --env-file FILE"]);
    assert!(!advice.contains("rollback"), "{advice}");

    ada.expect(0, "levelhead driver -d --env-file ../export.env");
    ada.expect(0, "levelhead release worker --yes");
    until_true("it has the current key", || keys().lines().last() == Some("current-key"));
}

#[test]
fn a_duplicate_of_a_running_server_starts_no_driver() {
    let Some(mut rig) = Rig::start(3) else { return };
    rig.use_same_home_path();
    let ada = Checkout::new(&rig, "ada");
    let provider = rig.provider("own").replace(&format!(", {:?}", Rig::target(3)), "");
    ada.write_file(&format!("driver.host = '{}'\n{provider}{WEB}", Rig::address(1)));
    ada.expect(0, "levelhead up --yes");
    let driver = ada.driver_pid();
    let nodes = ada.nodes();

    rig.snapshot(1);
    rig.restore_snapshot(3, 1);
    let at_boot =
        "sed -n 's/^@reboot //p' crontab | sh; grep -rh duplicate .levelhead/drivers/*/state/logs";
    let output = rig.as_login(3, "true").args(["sh", "-c", at_boot]).output().unwrap();
    assert_has(&String::from_utf8_lossy(&output.stdout), &["which still runs"]);
    assert_eq!((ada.driver_pid(), ada.nodes()), (driver, nodes));
    ada.expect(0, "levelhead scale web=3 --yes");
}

#[test]
fn the_volume_of_another_host_is_reported_too() {
    let Some(mut rig) = Rig::start(2) else { return };
    let ada = Checkout::new(&rig, "ada");
    ada.declare(&rig, Some(1), &database(2, 1));
    ada.expect(0, "levelhead up --yes");
    rig.snapshot(2);
    let newer = back_up(&ada);
    ada.expect(0, "levelhead restart db --yes");

    rig.rewind(2);
    until_true("the volume is reported", || status(&ada).contains("volume data has gone back"));
    assert_has(&status(&ada), &[&newer]);
}
