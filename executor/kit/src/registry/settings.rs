//! Finds the configuration of this machine's Docker and Podman, and the certificates in it.
//!
//! A file that cannot be read is skipped, because the engine reports that itself.

use std::{env, fs, path::PathBuf};

use super::reference::DOCKER_HUB;

/// The folders that hold the settings of Docker and of Podman, the user's first.
pub struct Settings {
    pub(super) docker: Vec<PathBuf>,
    pub(super) podman: Vec<PathBuf>,
}

/// The user's folder for configuration.
pub(super) fn config_home() -> Option<PathBuf> {
    let given = env::var_os("XDG_CONFIG_HOME").filter(|dir| !dir.is_empty());
    given.map(PathBuf::from).or_else(|| Some(env::home_dir()?.join(".config")))
}

impl Settings {
    pub fn of_user() -> Self {
        let client = env::var_os("DOCKER_CONFIG").map(PathBuf::from);
        let client = client.or_else(|| Some(env::home_dir()?.join(".docker")));
        let roots = || config_home().into_iter().chain([PathBuf::from("/etc")]);
        Self {
            docker: client.into_iter().chain(roots().map(|root| root.join("docker"))).collect(),
            podman: roots().map(|root| root.join("containers")).collect(),
        }
    }

    /// The certificates of the private authorities of `host`, which includes its port.
    pub fn authorities(&self, host: &str) -> Vec<PathBuf> {
        self.certificates(host, "crt")
    }

    pub(super) fn certificates(&self, host: &str, extension: &str) -> Vec<PathBuf> {
        let host = if host == DOCKER_HUB { "docker.io" } else { host };
        let dirs = self.docker.iter().chain(&self.podman).map(|dir| dir.join("certs.d").join(host));
        dirs.flat_map(|dir| files(&dir, extension)).collect()
    }
}

pub(super) fn files(dir: &std::path::Path, extension: &str) -> Vec<PathBuf> {
    let all = fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path());
    let mut found: Vec<_> =
        all.filter(|path| path.extension().is_some_and(|own| own == extension)).collect();
    found.sort();
    found
}
