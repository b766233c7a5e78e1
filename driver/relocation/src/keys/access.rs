//! The run's SSH key, and the record of the hosts that accept it.
//!
//! The record is a file beside the key. A first plan needs it before there is a journal, and it must
//! stay with the key when the journal moves. Change it only under the lock of the run's directory.

use std::{
    fs, io,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use executor_remote::link::{Route, Target};
use executor_util::atomic_file::{if_found, write_private};
use executor_volume::create_private_dir;
use reconciler_core::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::steps::revocation::{self, Actor, Pending, Step};

/// The folder of the key, in the run's directory on its server.
pub const DIR: &str = "ssh";
/// The files in [`DIR`].
pub const KEY: &str = "id_ed25519";
pub const CONFIG: &str = "config";
pub const KNOWN_HOSTS: &str = "known_hosts";
const RECORD: &str = "hosts.json";
/// The driver uses no key, agent or host key of the server's own.
const COMMON: &str = "# Written by `levelhead up`.\nIdentityAgent none\n\
                      GlobalKnownHostsFile /dev/null\nUpdateHostKeys no\nCheckHostIP no\n";

/// A host that may accept the key. It is recorded before the key is added, and until it is removed.
#[derive(Serialize, Deserialize)]
struct Entry {
    route: Route,
    /// True once the keys of the run's earlier servers have been removed there.
    is_swept: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    revocation: Option<Pending>,
}

impl Entry {
    fn host_keys(&self) -> impl Iterator<Item = &str> {
        // A line with a marker has the key of an authority, which many hosts share.
        let own = self.route.host_keys.iter().filter(|line| !line.starts_with('@'));
        own.filter_map(|line| line.split_whitespace().next_back())
    }
}

/// The changes that are due in the hosts' `authorized_keys`.
#[derive(Default, Serialize, Deserialize)]
pub struct KeyChanges {
    /// The hosts that must no longer accept the server's key.
    pub revoke: Vec<Target>,
    /// The hosts that must accept no other key of the run.
    pub sweep: Vec<Target>,
}

pub struct Access {
    dir: PathBuf,
    entries: Vec<Entry>,
}

impl Access {
    pub fn read(dir: PathBuf) -> io::Result<Self> {
        let entries = match if_found(fs::read(dir.join(RECORD)))? {
            Some(bytes) => serde_json::from_slice(&bytes)?,
            None => Vec::new(),
        };
        Ok(Self { dir, entries })
    }

    pub(super) fn has_key(&self) -> bool {
        self.dir.join(KEY).exists()
    }

    /// Creates the key if there is none.
    pub fn ensure_key(&self) -> io::Result<()> {
        if self.has_key() { Ok(()) } else { create_key(&self.dir) }
    }

    /// The type and the data of the public key. Empty if there is none yet.
    pub fn public_key(&self) -> String {
        let text = fs::read_to_string(self.dir.join(KEY).with_extension("pub")).unwrap_or_default();
        text.split_whitespace().take(2).collect::<Vec<_>>().join(" ")
    }

    /// Records `routes`, and cancels their revocations. A known host keeps its address and its host
    /// keys, unless `replaces`. Returns true if those have changed.
    pub fn pin(&mut self, routes: Vec<Route>, replaces: bool) -> io::Result<bool> {
        let mut has_changed = false;
        for route in routes {
            match self.entries.iter_mut().find(|entry| entry.route.target == route.target) {
                Some(known) if known.revocation.is_some() => {
                    *known = Entry { route, is_swept: false, revocation: None };
                }
                Some(known) if replaces && known.route != route => {
                    known.route = route;
                    has_changed = true;
                }
                Some(_) => {}
                None => self.entries.push(Entry { route, is_swept: false, revocation: None }),
            }
        }
        self.save()?;
        Ok(has_changed)
    }

    /// Those of the `wanted` hosts that may still accept the key of an earlier server.
    pub fn unswept(&self, wanted: &[Target]) -> Vec<Target> {
        let unswept = self.entries.iter().filter(|entry| !entry.is_swept);
        let targets = unswept.map(|entry| &entry.route.target);
        targets.filter(|target| wanted.contains(target)).cloned().collect()
    }

    /// The hosts other than `wanted` for which `actor` is to take `step`.
    pub fn due(&self, step: Step, actor: Actor, wanted: &[Target], now: Timestamp) -> Vec<Target> {
        let (in_use, others): (Vec<&Entry>, Vec<&Entry>) =
            self.entries.iter().partition(|entry| wanted.contains(&entry.route.target));
        let keys_in_use: Vec<&str> = in_use.into_iter().flat_map(Entry::host_keys).collect();
        let mut due = Vec::new();
        for entry in others {
            let may_be_in_use = entry.host_keys().any(|key| keys_in_use.contains(&key));
            let observed =
                revocation::Observed { actor, pending: entry.revocation, may_be_in_use, now };
            if revocation::next_step(observed) == step {
                due.push(entry.route.target.clone());
            }
        }
        due
    }

    pub(super) fn pending(&self, host: &Target) -> Option<Pending> {
        self.entries.iter().find(|entry| entry.route.target == *host)?.revocation
    }

    /// Records that a command is about to revoke the key on `hosts`.
    pub fn begin_revoking(&mut self, hosts: &[Target], now: Timestamp) -> io::Result<()> {
        for entry in self.entries.iter_mut().filter(|entry| hosts.contains(&entry.route.target)) {
            let since = entry.revocation.map_or(now, |pending| pending.since);
            entry.revocation = Some(Pending { since, tried_at: now });
        }
        self.save()
    }

    /// Records the changes that have succeeded.
    pub fn note(&mut self, done: &KeyChanges) -> io::Result<()> {
        for entry in &mut self.entries {
            entry.is_swept |= done.sweep.contains(&entry.route.target);
        }
        self.forget(&done.revoke)
    }

    pub fn forget(&mut self, hosts: &[Target]) -> io::Result<()> {
        self.entries.retain(|entry| !hosts.contains(&entry.route.target));
        self.save()
    }

    /// Deletes the key once no host needs it, in case one could not be reached to remove it.
    pub fn drop_unneeded_key(&mut self) -> io::Result<()> {
        let is_needed = self.entries.iter().any(|entry| entry.revocation.is_none());
        if is_needed { Ok(()) } else { self.drop_key() }
    }

    /// Deletes the key, which a lost server has too. The next one replaces it on every host.
    pub fn drop_key(&mut self) -> io::Result<()> {
        for entry in &mut self.entries {
            entry.is_swept = false;
        }
        self.save()?;
        if_found(fs::remove_file(self.dir.join(KEY))).map(drop)
    }

    /// Leaves unchanged files alone, so that commands work on a full disk.
    fn save(&self) -> io::Result<()> {
        let mut config = COMMON.to_owned();
        let mut keys = String::new();
        for Route { target, settings, host_keys } in self.entries.iter().map(|entry| &entry.route) {
            config.extend(["Host ", target.host(), "\n"]);
            config.extend(settings.iter().flat_map(|line| ["  ", line, "\n"]));
            keys.extend(host_keys.iter().flat_map(|line| [line, "\n"]));
        }
        let record = serde_json::to_string(&self.entries)?;
        for (name, text) in [(CONFIG, config), (KNOWN_HOSTS, keys), (RECORD, record)] {
            let path = self.dir.join(name);
            if fs::read_to_string(&path).ok().as_ref() != Some(&text) {
                write_private(&path, text.as_bytes())?;
            }
        }
        Ok(())
    }
}

/// The private key gets its name last, so it never lacks its public key.
fn create_key(dir: &Path) -> io::Result<()> {
    create_private_dir(dir)?;
    let scratch = tempfile::tempdir_in(dir)?;
    let new = scratch.path().join(KEY);
    let key = dir.join(KEY);
    let mut generate = Command::new("ssh-keygen");
    generate.args(["-q", "-t", "ed25519", "-N", "", "-C", "", "-f"]).arg(&new);
    let done = generate.stdin(Stdio::null()).output()?;
    if !done.status.success() {
        return Err(io::Error::other(String::from_utf8_lossy(&done.stderr).trim().to_owned()));
    }
    write_private(&key.with_extension("pub"), &fs::read(new.with_extension("pub"))?)?;
    write_private(&key, &fs::read(new)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn day(number: u64) -> Timestamp {
        Timestamp::from_millis(number * 24 * 3_600_000)
    }

    /// A key that the hosts `a` and `b` accept, after one failed try to revoke it on `b`.
    fn after_a_failure(dir: &Path, key_of_b: &str) -> (Access, [Target; 1], [Target; 1]) {
        fs::write(dir.join(KEY), "").unwrap();
        let wanted = ["a".parse().unwrap()];
        let former = ["b".parse().unwrap()];
        let mut access = Access::read(dir.to_owned()).unwrap();
        access.pin(vec![route("a", "a ed A"), route("b", key_of_b)], false).unwrap();
        assert_eq!(access.due(Step::Revoke, Actor::Driver, &wanted, day(1)), []);
        assert_eq!(access.due(Step::Revoke, Actor::OtherCommand, &wanted, day(1)), former);
        access.begin_revoking(&former, day(1)).unwrap();
        access.note(&KeyChanges::default()).unwrap();
        (Access::read(dir.to_owned()).unwrap(), wanted, former)
    }

    fn route(target: &str, key: &str) -> Route {
        let settings = vec!["hostname \"10.0.0.1\"".to_owned()];
        Route { target: target.parse().unwrap(), settings, host_keys: vec![key.to_owned()] }
    }

    #[test]
    fn a_pin_stays_unless_it_is_replaced() {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join(KEY), "").unwrap();
        let read = |name| fs::read_to_string(dir.path().join(name)).unwrap();
        let mut access = Access::read(dir.path().to_owned()).unwrap();
        access.pin(vec![route("a", "a1")], false).unwrap();
        access.pin(vec![route("a", "a2"), route("me@b", "b1")], false).unwrap();
        assert_eq!(read(KNOWN_HOSTS), "a1\nb1\n");
        access.pin(vec![route("a", "a2")], true).unwrap();
        assert_eq!(read(KNOWN_HOSTS), "a2\nb1\n");
        assert!(read(CONFIG).ends_with("Host b\n  hostname \"10.0.0.1\"\n"));
    }

    #[test]
    fn a_failed_revocation_stays_due_without_delaying_every_command() {
        let dir = tempfile::tempdir().unwrap();
        let (access, wanted, former) = after_a_failure(dir.path(), "b ed B");
        for (actor, number, step) in [
            (Actor::CommandWithoutDriver, 1, Step::Revoke),
            (Actor::Deploy, 1, Step::Wait),
            (Actor::Deploy, 2, Step::Revoke),
            (Actor::Driver, 2, Step::Revoke),
            (Actor::OtherCommand, 2, Step::Wait),
            (Actor::Deploy, 31, Step::GiveUp),
        ] {
            assert_eq!(access.due(step, actor, &wanted, day(number)), former, "{actor:?} {number}");
        }
    }

    #[test]
    fn a_host_is_recorded_until_its_key_is_removed_and_the_key_goes_with_its_last_use() {
        let dir = tempfile::tempdir().unwrap();
        let (mut access, wanted, former) = after_a_failure(dir.path(), "b ed B");
        assert_eq!(access.unswept(&wanted), wanted);
        access.note(&KeyChanges { revoke: former.into(), sweep: wanted.to_vec() }).unwrap();
        assert_eq!(access.unswept(&wanted), []);
        assert_eq!(fs::read_to_string(dir.path().join(KNOWN_HOSTS)).unwrap(), "a ed A\n");
        access.drop_unneeded_key().unwrap();
        assert!(access.has_key());
        access.begin_revoking(&wanted, day(2)).unwrap();
        access.drop_unneeded_key().unwrap();
        assert!(!access.has_key() && access.pending(&wanted[0]).is_some());
    }

    #[test]
    fn the_driver_spares_a_host_that_is_pinned_again_or_has_only_changed_its_address() {
        let dir = tempfile::tempdir().unwrap();
        let (mut access, wanted, _) = after_a_failure(dir.path(), "b ed A");
        assert_eq!(access.due(Step::Revoke, Actor::Driver, &wanted, day(2)), []);
        access.pin(vec![route("b", "b ed B")], false).unwrap();
        assert_eq!(access.due(Step::Revoke, Actor::Driver, &wanted, day(2)), []);
    }
}
