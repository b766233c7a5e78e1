//! Asks the Docker Engine which volumes an import could adopt.

use std::{
    cell::OnceCell,
    io,
    path::Path,
    process::{Command, Stdio},
    sync::mpsc,
    thread,
    time::Duration,
};

const TIMEOUT: Duration = Duration::from_secs(10);

/// The names of the volumes, listed on first use.
#[derive(Default)]
pub(crate) struct EngineVolumes(OnceCell<io::Result<String>>);

impl EngineVolumes {
    /// An engine that cannot be asked may have any volume, and its data must not be left behind.
    pub(crate) fn may_have(&self, volume: &str) -> bool {
        let names = self.0.get_or_init(|| docker(&["volume", "ls", "--quiet"])).as_ref();
        names.map_or(true, |names| names.lines().any(|name| name == volume))
    }
}

pub(crate) fn has_docker() -> bool {
    let path = std::env::var_os("PATH").unwrap_or_default();
    std::env::split_paths(&path).any(|dir| dir.join("docker").is_file())
}

/// True if Compose has a container with `volume` for a project in another folder than `dir`.
pub(crate) fn is_of_other_project(volume: &str, dir: &Path) -> bool {
    let format = "{{.Label \"com.docker.compose.project.working_dir\"}}";
    let filter = format!("volume={volume}");
    // An engine that cannot be asked starts no container either.
    let folders =
        docker(&["ps", "--all", "--filter", &filter, "--format", format]).unwrap_or_default();
    let own = dir.join(".").canonicalize().unwrap_or_default();
    let mut existing = folders.lines().filter_map(|folder| Path::new(folder).canonicalize().ok());
    existing.any(|folder| folder != own)
}

fn docker(arguments: &[&str]) -> io::Result<String> {
    let mut docker = Command::new("docker");
    docker.args(arguments).stdin(Stdio::null()).stderr(Stdio::null());
    let mut child = docker.stdout(Stdio::piped()).spawn()?;
    let output = child.stdout.take().ok_or(io::ErrorKind::BrokenPipe)?;
    let (sender, receiver) = mpsc::channel();
    thread::spawn(move || sender.send(io::read_to_string(output)));
    let names = receiver.recv_timeout(TIMEOUT);
    if names.is_err() {
        child.kill()?;
    }
    let status = child.wait()?;
    if !status.success() {
        return Err(io::Error::other(format!("`docker` failed ({status})")));
    }
    names.map_err(io::Error::other)?
}
