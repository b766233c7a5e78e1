//! Chooses the binary for an architecture: one that `binary` names, this program, or a packaged one.

use std::{
    env::consts,
    fs::File,
    io,
    path::{Path, PathBuf},
};

use executor_kit::host_binaries::{Installation, PACKAGED, Unusable, machine_of};

use super::options::{SshOptions, resolve};

/// The reason that there is no binary for an architecture.
#[derive(Debug, thiserror::Error)]
pub enum NoBinary {
    #[error("cannot upload {path}: {source}")]
    Unreadable { path: PathBuf, source: io::Error },
    /// No package has that architecture, or this program only embeds Levelhead.
    #[error("the Levelhead binary is for {} on {}", consts::ARCH, consts::OS)]
    NotPackaged,
    #[error("{}, and {reason}", Self::NotPackaged)]
    Packaged { prefix: &'static Path, reason: Unusable },
}

impl SshOptions {
    /// The binary for Linux on `machine`. This blocks.
    pub fn binary_for(&self, machine: &str, base_dir: &Path) -> Result<PathBuf, NoBinary> {
        let named = self.binaries.iter().map(|path| resolve(path, base_dir));
        let own = (consts::OS == "linux").then(|| executor_os::executable::running().to_owned());
        for path in named.chain(own) {
            match File::open(&path).and_then(|file| machine_of(&file)) {
                Ok(found) if found == machine => return Ok(path),
                Ok(_other) => {}
                Err(source) => return Err(NoBinary::Unreadable { path, source }),
            }
        }
        match Installation::own() {
            Some(own) if PACKAGED.contains(&machine) => own
                .find(machine)
                .map_err(|reason| NoBinary::Packaged { prefix: own.prefix(), reason }),
            Some(_) | None => Err(NoBinary::NotPackaged),
        }
    }
}
