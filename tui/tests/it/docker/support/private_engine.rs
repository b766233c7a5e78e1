//! A private Docker Engine with its own socket and data. Requires root and `dockerd`.

use std::{
    fs::{self, File},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
};

use bollard::{
    Docker,
    query_parameters::{ListContainersOptions, RemoveContainerOptions},
};
use rustix::process::Signal;
use tempfile::TempDir;
use tokio::runtime::Runtime;

use crate::{
    docker::engine::{IMAGE, load},
    support::world::{ended, send, until},
};

const DOCKERD: &str = "/usr/sbin/dockerd";

/// An engine that belongs to one test.
pub(crate) struct PrivateEngine {
    runtime: Runtime,
    daemon: Option<Child>,
    dir: TempDir,
}

impl PrivateEngine {
    /// Starts an engine with the test image. Returns `None` and records a skip if that is not
    /// possible.
    pub(crate) fn new() -> Option<Self> {
        if !Path::new(DOCKERD).exists() || !rustix::process::geteuid().is_root() {
            crate::skip::because(&format!("needs root and {DOCKERD}"));
            return None;
        }
        let dir = tempfile::tempdir().unwrap();
        let mut own = Self { runtime: Runtime::new().unwrap(), daemon: None, dir };
        if !own.start() {
            let log = fs::read_to_string(own.dir.path().join("log")).unwrap_or_default();
            let last = log.lines().last().unwrap_or_default();
            crate::skip::because(&format!("a second dockerd does not start: {last}"));
            return None;
        }
        own.runtime.block_on(load(&own.client(), IMAGE)).unwrap();
        Some(own)
    }

    pub(crate) fn socket(&self) -> PathBuf {
        self.dir.path().join("d.sock")
    }

    fn client(&self) -> Docker {
        let version = bollard::ClientVersion { major_version: 1, minor_version: 41 };
        Docker::connect_with_unix(self.socket().to_str().unwrap(), 60, &version).unwrap()
    }

    /// Starts the daemon. Returns false if it exits before responding.
    pub(crate) fn start(&mut self) -> bool {
        let at = |name: &str| self.dir.path().join(name).display().to_string();
        let log = File::options().create(true).append(true).open(at("log")).unwrap();
        // Ignore the host's daemon settings.
        fs::write(at("daemon.json"), "{}").unwrap();
        // Use a separate network namespace, because an engine without a bridge deletes the host
        // engine's bridge.
        let mut command = Command::new("unshare");
        command.args(["--net", DOCKERD]);
        command.args(["--config-file", &at("daemon.json")]);
        command.args(["-H", &format!("unix://{}", self.socket().display())]);
        command.args(["--data-root", &at("data"), "--exec-root", &at("exec"), "-p", &at("pid")]);
        command.args(["--bridge=none", "--iptables=false", "--ip-masq=false"]);
        command.args(["--ip-forward=false", "--storage-driver=vfs"]);
        command.env_remove("DOCKER_HOST").stdin(Stdio::null());
        let mut daemon = command.stdout(log.try_clone().unwrap()).stderr(log).spawn().unwrap();
        let answers = until("the engine answers or ends", || {
            if daemon.try_wait().unwrap().is_some() {
                return Some(false);
            }
            let ping = self.socket().exists()
                && self.runtime.block_on(async { self.client().ping().await.is_ok() });
            ping.then_some(true)
        });
        self.daemon = Some(daemon);
        answers
    }

    /// Stops the daemon and its containers.
    pub(crate) fn stop(&mut self) {
        if let Some(mut daemon) = self.daemon.take()
            && daemon.try_wait().unwrap().is_none()
        {
            send(&daemon, Signal::TERM);
            ended(&mut daemon);
        }
    }

    /// The number of running containers.
    pub(crate) fn running(&self) -> usize {
        let list = async { self.client().list_containers(None::<ListContainersOptions>).await };
        self.runtime.block_on(list).unwrap().len()
    }
}

impl Drop for PrivateEngine {
    fn drop(&mut self) {
        if self.daemon.as_mut().is_some_and(|daemon| daemon.try_wait().unwrap().is_none()) {
            let client = self.client();
            self.runtime.block_on(async {
                let all = ListContainersOptions { all: true, ..Default::default() };
                for one in client.list_containers(Some(all)).await.unwrap_or_default() {
                    let options = RemoveContainerOptions { force: true, v: true, link: false };
                    // Containers that cannot be removed stop with the daemon.
                    drop(client.remove_container(&one.id.unwrap(), Some(options)).await);
                }
            });
        }
        self.stop();
    }
}
