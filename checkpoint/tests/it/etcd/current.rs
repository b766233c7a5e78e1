//! A current etcd, which keeps some calls for its root role, and a user with the documented role.

use checkpoint::etcd::{EtcdError, Login, Settings};

use super::machine::Machine;
use crate::support::{
    builders::{first_commit, persist},
    etcd::{Etcd, eventually},
};

fn settings(etcd: &Etcd, user: &str, password: &'static str) -> Settings {
    let mut settings = Settings::new(etcd.endpoints(), "/test");
    settings.login = Some(Login::new(user.to_owned(), move || Ok(password.to_owned())));
    settings
}

#[test]
fn denied_calls_are_reported_and_the_space_is_known_without_them() {
    let etcd = Etcd::current_with_logins("/test", &["--quota-backend-bytes=1000000"]);
    let denials = |settings| {
        let machine = Machine::with(settings);
        eventually("the denials", || machine.cluster.denials().ok())
    };
    let mut driver = settings(&etcd, "driver", "sesame");
    let found = denials(driver.clone());
    assert!(found.compaction && !found.metrics, "{found:?}");
    driver.compact = false;
    assert!(!denials(driver.clone()).compaction);
    etcd.ctl(&["put", "history", "old"]);
    etcd.ctl(&["put", "history", "new"]);
    assert!(denials(settings(&etcd, "root", "top")).is_empty());
    assert!(etcd.ctl(&["get", "--rev=2", "history"]).contains("old"), "the check compacts nothing");

    let machine = Machine::with(driver);
    let space = || eventually("the space", || machine.cluster.space().ok());
    assert!(space().used > 0 && !space().is_low());
    let filler = "x".repeat(100_000);
    let full = eventually("a full etcd", || {
        etcd.try_ctl(&["put", "filler", &filler]);
        Some(space()).filter(|space| space.is_full)
    });
    assert!(full.used > 800_000 && full.quota == 1_000_000, "{full:?}");
}

#[test]
fn restore_is_noticed_with_a_token_from_before_and_without_a_newer_copy() {
    let mut etcd = Etcd::current_with_logins("/test", &[]);
    let machine = Machine::with(settings(&etcd, "driver", "sesame"));
    let (mut journal, _) = machine.lead();
    persist(&mut journal, first_commit()).unwrap();
    drop(journal);
    let outcome = || {
        eventually("an answer", || match machine.cluster.current_files() {
            Err(error) if error.is_transient() => None,
            result => Some(result),
        })
    };
    for revision in 0..40 {
        eventually("a write", || machine.cluster.swap_file(&revision.to_string(), 0, b"x").ok());
    }
    etcd.restart(0);
    etcd.await_quorum();
    assert!(outcome().is_ok(), "a restart is not a restore");

    etcd.save();
    etcd.restore();
    let found = outcome();
    assert!(matches!(found, Err(EtcdError::Restored(_))), "{found:?}");
}
