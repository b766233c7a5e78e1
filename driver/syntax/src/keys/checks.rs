//! Fails for a key whose declaration is incomplete or contradicts itself.

use std::collections::BTreeSet;

use reconciler_core::leadership::is_older;

use super::{
    GROUP, INGRESS, KINDS, Key, NETWORK, Reach, Rollback, SERVICE, Type, VOLUME, all,
    lookup::within, support::PROVIDERS,
};

/// The last release whose keys did not all declare a sample, and the number of its keys.
const WITHOUT_SAMPLES: (&str, usize) = ("0.1.4", 486);

fn is_command(key: &'static Key) -> bool {
    key.value.parts().iter().any(|part| matches!(part, Type::Command))
}

#[test]
fn keys_that_a_node_or_a_visitor_observes_are_restored() {
    for (table, key) in all() {
        if ["BOOT", "SHAPE", "SERVICE"].contains(&table.id) {
            assert_eq!(key.rollback, Rollback::Restored, "{}.{}", table.id, key.name);
        }
    }
}

#[test]
fn no_command_is_declared_harmless() {
    for (table, key) in all().into_iter().filter(|(_, key)| is_command(key)) {
        let is_harmless = matches!(key.reach, Reach::Plain | Reach::Selects);
        assert!(!is_harmless, "{}.{} holds a command", table.id, key.name);
    }
}

#[test]
fn every_command_is_known_to_redaction() {
    // Neither the command of a build or of `sync` nor its output is stored.
    let known = "AUTOSCALE.command BACKUP.after BACKUP.before BOOT.command BOOT.entrypoint BOOT.setup EXEC.program \
                 BUILD.command HEALTHCHECK.command HOOK.command INSTALL.command NOTIFY.command PROBE.exec \
                 SYNC.command VERIFY.command";
    let commands = all().into_iter().filter(|(_, key)| is_command(key));
    let commands: BTreeSet<_> =
        commands.map(|(table, key)| format!("{}.{}", table.id, key.name)).collect();
    assert_eq!(
        commands,
        known.split(' ').map(str::to_owned).collect(),
        "add a new command to `written.rs` of executor-secret and to the end-to-end test of \
         that name, and then to this list"
    );
}

#[test]
fn every_provider_declares_every_key() {
    assert_eq!(KINDS.iter().map(|(kind, _)| *kind).collect::<BTreeSet<_>>(), PROVIDERS.into());
    for (table, key) in within(vec![&GROUP, &SERVICE, &VOLUME, &NETWORK, &INGRESS]) {
        assert!(key.support.is_some(), "give {}.{} a rule of `support.rs`", table.id, key.name);
    }
}

#[test]
fn new_keys_name_their_own_release() {
    let (release, count) = WITHOUT_SAMPLES;
    let mut released = 0;
    for (table, key) in all() {
        let is_future = is_older(env!("CARGO_PKG_VERSION"), key.since);
        assert!(!is_future, "this build's driver would be refused {}.{}", table.id, key.name);
        released += usize::from(!is_older(release, key.since));
    }
    assert_eq!(released, count, "a new key cannot be from release {release} or earlier");
}

/// The tests of `driver-config` follow each sample to the schema, a plan and an older driver.
#[test]
fn new_keys_that_reach_the_driver_have_a_sample() {
    for (table, key) in all() {
        let is_new = is_older(WITHOUT_SAMPLES.0, key.since);
        let is_in_shape = !matches!(key.reach, Reach::Client | Reach::Startup);
        let is_table = matches!(key.value, Type::Table(_));
        if is_new && is_in_shape && !is_table {
            assert!(key.sample.is_some(), "give {}.{} a sample", table.id, key.name);
        }
    }
}
