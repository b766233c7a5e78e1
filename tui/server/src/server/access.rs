//! The run's SSH key, and the record of the hosts that accept it.

use std::{
    fs, io,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use executor_plugin::{
    ProviderEnv, atomic_file::write_private, secret::Secrets, volume::create_private_dir,
};
use executor_remote::link::{Link, Route, SshOptions, Target};
use serde::{Deserialize, Serialize};

use crate::{
    error::{Outcome, ServerError, cannot},
    hosts::{CONFIG, Host, KEY, KNOWN_HOSTS},
    journal::{read_json, remove, write_json},
    messages::KeyChanges,
};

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
}

pub(super) struct Access {
    dir: PathBuf,
    entries: Vec<Entry>,
}

impl Access {
    pub(super) fn read(dir: PathBuf) -> Outcome<Self> {
        Ok(Self { entries: read_json(&dir.join(RECORD))?.unwrap_or_default(), dir })
    }

    /// The type and the data of the public key. Empty if there is none yet.
    pub(super) fn public_key(&self) -> String {
        let text = fs::read_to_string(self.dir.join(KEY).with_extension("pub")).unwrap_or_default();
        text.split_whitespace().take(2).collect::<Vec<_>>().join(" ")
    }

    /// Records `routes`, and creates the key if there is none. A known host keeps its address and
    /// its host keys, unless `replaces`. Returns true if those have changed.
    pub(super) fn pin(&mut self, routes: Vec<Route>, replaces: bool) -> Outcome<bool> {
        if !self.dir.join(KEY).exists() {
            create_key(&self.dir).map_err(ServerError::CreateKey)?;
        }
        let mut has_changed = false;
        for route in routes {
            match self.entries.iter_mut().find(|entry| entry.route.target == route.target) {
                Some(known) if replaces && known.route != route => {
                    known.route = route;
                    has_changed = true;
                }
                Some(_) => {}
                None => self.entries.push(Entry { route, is_swept: false }),
            }
        }
        self.save()?;
        Ok(has_changed)
    }

    /// The changes that leave the key on just the `wanted` hosts. With `sweeps`, it is the only key
    /// of the run there.
    pub(super) fn changes(&self, wanted: &[Target], sweeps: bool) -> KeyChanges {
        let mut changes = KeyChanges::default();
        for Entry { route: Route { target, .. }, is_swept } in &self.entries {
            if !wanted.contains(target) {
                changes.revoke.push(target.clone());
            } else if sweeps && !is_swept {
                changes.sweep.push(target.clone());
            }
        }
        changes
    }

    /// The key is deleted with its last host, in case one could not be reached to remove it.
    pub(super) fn note(&mut self, done: &KeyChanges) -> Outcome {
        self.entries.retain(|entry| !done.revoke.contains(&entry.route.target));
        for entry in &mut self.entries {
            entry.is_swept |= done.sweep.contains(&entry.route.target);
        }
        if self.entries.is_empty() {
            remove(&self.dir.join(KEY))?;
        }
        self.save()
    }

    /// Deletes the key, which a lost server has too. The next one replaces it on every host.
    pub(super) fn drop_key(&mut self) -> Outcome {
        for entry in &mut self.entries {
            entry.is_swept = false;
        }
        self.save()?;
        remove(&self.dir.join(KEY))
    }

    fn save(&self) -> Outcome {
        let mut config = COMMON.to_owned();
        let mut keys = String::new();
        for Route { target, settings, host_keys } in self.entries.iter().map(|entry| &entry.route) {
            config.extend(["Host ", target.host(), "\n"]);
            config.extend(settings.iter().flat_map(|line| ["  ", line, "\n"]));
            keys.extend(host_keys.iter().flat_map(|line| [line, "\n"]));
        }
        for (name, text) in [(CONFIG, config), (KNOWN_HOSTS, keys)] {
            let path = self.dir.join(name);
            if fs::read_to_string(&path).ok().as_ref() != Some(&text) {
                let failed = cannot(format!("write {}", path.display()));
                write_private(&path, text.as_bytes()).map_err(failed)?;
            }
        }
        write_json(&self.dir.join(RECORD), &self.entries)
    }

    /// Logs in to `hosts` as the driver will. `scratch` is a directory for the connections.
    pub(super) async fn check(hosts: Vec<Host>, scratch: &Path) -> Outcome {
        let state_dir = scratch.to_owned();
        let base_dir = scratch.to_owned();
        let env = ProviderEnv { state_dir, base_dir, secrets: Secrets::default() };
        let mut logins = tokio::task::JoinSet::new();
        for Host { target, options, .. } in hosts {
            let link = Link::new(target.clone(), &SshOptions::of(&options), &env);
            logins.spawn(async move {
                let result = link.script("exit 0", &[]).await;
                link.discard().await;
                result.map(drop).map_err(|error| login_error(target, error).into())
            });
        }
        logins.join_all().await.into_iter().collect()
    }
}

fn login_error(host: Target, error: io::Error) -> ServerError {
    if error.kind() == io::ErrorKind::PermissionDenied {
        ServerError::KeyRefused { host }
    } else {
        ServerError::HostUnreachable(error)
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

    fn route(target: &str, key: &str) -> Route {
        let settings = vec!["hostname \"10.0.0.1\"".to_owned()];
        Route { target: target.parse().unwrap(), settings, host_keys: vec![key.to_owned()] }
    }

    #[test]
    fn a_pin_stays_unless_it_is_replaced_and_a_host_is_recorded_until_its_key_is_removed() {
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

        let wanted = ["a".parse().unwrap()];
        assert!(access.changes(&wanted, false).sweep.is_empty());
        let due = access.changes(&wanted, true);
        assert_eq!((&due.sweep[..], due.revoke[0].host()), (&wanted[..], "b"));
        access.note(&due).unwrap();
        let due = Access::read(dir.path().to_owned()).unwrap().changes(&wanted, true);
        assert!(due.revoke.is_empty() && due.sweep.is_empty());
        assert_eq!(read(KNOWN_HOSTS), "a2\n");
        assert!(dir.path().join(KEY).exists());
        access.note(&access.changes(&[], false)).unwrap();
        assert!(!dir.path().join(KEY).exists());
    }
}
