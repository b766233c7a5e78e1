//! The names of a release's files, which `xtask/install.sh` relies on, and their checksums.

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result};

use crate::{
    cross::Arch,
    shell::{Cmd, Shell},
};

pub(super) const VERSION: &str = env!("CARGO_PKG_VERSION");
pub(super) const SCRIPT: &str = "install.sh";
pub(super) const CHECKSUMS: &str = "SHA256SUMS";

/// The kind of machine that a package is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Platform {
    Linux(Arch),
    /// Apple silicon.
    Mac,
}

impl Platform {
    pub(super) const ALL: [Self; 3] =
        [Self::Linux(Arch::X86_64), Self::Linux(Arch::Aarch64), Self::Mac];

    pub(super) fn own() -> Result<Self> {
        let is_own = |platform: &Self| match platform {
            Self::Linux(arch) => arch.is_this_linux(),
            Self::Mac => cfg!(all(target_os = "macos", target_arch = "aarch64")),
        };
        let own = Self::ALL.into_iter().find(is_own);
        own.context("packages are made only on x86-64 Linux, ARM Linux and Apple silicon")
    }

    /// The only folder in the tarball.
    pub(super) fn folder(self) -> String {
        match self {
            Self::Linux(arch) => format!("levelhead-{VERSION}-{}-linux", arch.name()),
            Self::Mac => format!("levelhead-{VERSION}-aarch64-macos"),
        }
    }

    pub(super) fn tarball(self) -> String {
        format!("{}.tar.gz", self.folder())
    }
}

pub(super) fn deb(arch: Arch) -> String {
    format!("levelhead_{VERSION}_{}.deb", arch.debian_name())
}

/// Writes the checksums of this version's files in `folder`. Returns those files and the new one.
pub(super) fn write_checksums(folder: &Path) -> Result<Vec<PathBuf>> {
    let mut names = vec![SCRIPT.to_owned()];
    names.extend(Platform::ALL.map(Platform::tarball));
    names.extend(Arch::ALL.map(deb));
    names.retain(|name| folder.join(name).exists());
    let program = if cfg!(target_os = "macos") { "shasum -a 256" } else { "sha256sum" };
    let sums = Shell::at(folder).read(&Cmd::new(program).args(&names))?;
    let path = folder.join(CHECKSUMS);
    fs::write(&path, sums).with_context(|| format!("could not write {}", path.display()))?;
    Ok(names.iter().map(|name| folder.join(name)).chain([path]).collect())
}
