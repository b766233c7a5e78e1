//! Packs the binaries with their man pages, completions and systemd unit.

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result};

use super::{
    assets::{self, Platform, VERSION},
    hosts::{self, Binaries},
};
use crate::{
    cross::Arch,
    shell::{Cmd, Shell},
};

const DESCRIPTION: &str = "keeps a fleet of nodes at the shape declared in one TOML file";
const SET_MODES: &str = "chmod -R u=rwX,go=rX,ug-s .";

pub(super) struct Packer<'a> {
    pub(super) shell: &'a Shell,
    pub(super) linux: &'a Binaries,
    /// The binary that runs on this machine. It prints the man pages of every package.
    pub(super) native: &'a Path,
    pub(super) out: &'a Path,
    /// Compress as fast as possible.
    pub(super) is_quick: bool,
}

impl Packer<'_> {
    /// The tarball holds one folder, whose contents belong in `/usr/local` or another prefix.
    pub(super) fn tarball(&self, platform: Platform) -> Result<PathBuf> {
        let dir = tempfile::tempdir_in(self.out)?;
        let folder = platform.folder();
        self.fill(platform, &dir.path().join(&folder), "/usr/local", "site-functions")?;
        let stage = Shell::at(dir.path());
        stage.run(&Cmd::new(SET_MODES))?;
        let is_gnu = stage.succeeds(&Cmd::new("tar --sort=name --version"));
        let tar = if is_gnu {
            Cmd::new("tar --owner=0 --group=0 --sort=name")
        } else {
            // The variable keeps the `._` files of macOS out.
            Cmd::new("tar --uid 0 --gid 0").env("COPYFILE_DISABLE", 1)
        };
        stage.run(&tar.args(["--numeric-owner", "--format=ustar", "-cf", "files.tar", &folder]))?;
        let level = if self.is_quick { "-1" } else { "-6" };
        stage.run(&Cmd::new("gzip -n").args([level, "files.tar"]))?;
        let path = self.out.join(platform.tarball());
        fs::rename(dir.path().join("files.tar.gz"), &path)?;
        Ok(path)
    }

    pub(super) fn deb(&self, arch: Arch) -> Result<PathBuf> {
        let dir = tempfile::tempdir_in(self.out)?;
        self.fill(Platform::Linux(arch), &dir.path().join("usr"), "/usr", "vendor-completions")?;
        let control = format!(
            "Package: levelhead\nVersion: {VERSION}\nArchitecture: {}\nSection: admin\n\
             Priority: optional\nMaintainer: Levelhead maintainers\nDescription: {DESCRIPTION}\n",
            arch.debian_name()
        );
        write(&dir.path().join("DEBIAN/control"), control)?;
        let path = self.out.join(assets::deb(arch));
        let stage = Shell::at(dir.path());
        stage.run(&Cmd::new(SET_MODES))?;
        // Ubuntu's default is zstd, which Debian 11 cannot read.
        let compression = if self.is_quick { "-Znone" } else { "-Zxz" };
        let build = Cmd::new("dpkg-deb --root-owner-group").args([compression, "--build", "."]);
        stage.run(&build.args([path.display()]))?;
        Ok(path)
    }

    /// Fills `dir` with the files that are to be installed under `prefix`.
    fn fill(&self, platform: Platform, dir: &Path, prefix: &str, zsh_dir: &str) -> Result<()> {
        let root = self.shell.root();
        let mut others = self.linux.clone();
        let command = match platform {
            Platform::Linux(arch) => others.remove(&arch).context("a binary was not built")?,
            Platform::Mac => self.native.to_owned(),
        };
        fs::create_dir_all(dir.join("bin"))?;
        hosts::copy_program(&command, &dir.join(hosts::COMMAND))?;
        hosts::place(dir, &others)?;

        let levelhead = || Cmd::new("").args([self.native.display()]);
        let man = dir.join("share/man/man1");
        self.shell.run(&levelhead().args(["man", "--dir"]).args([man.display()]))?;
        self.shell.run(&Cmd::new("gzip -9nr").args([man.display()]))?;
        for (name, path) in [
            ("bash", "share/bash-completion/completions/levelhead"),
            ("fish", "share/fish/vendor_completions.d/levelhead.fish"),
            ("zsh", &format!("share/zsh/{zsh_dir}/_levelhead")),
        ] {
            write(&dir.join(path), self.shell.read(&levelhead().args(["completions", name]))?)?;
        }
        if platform != Platform::Mac {
            let unit = fs::read_to_string(root.join("docs/levelhead@.service"))?;
            let unit = unit.replace("/usr/local/bin/", &format!("{prefix}/bin/"));
            write(&dir.join("lib/systemd/user/levelhead@.service"), unit)?;
        }
        for name in ["README.md", "CHANGELOG.md", "LICENSE-APACHE", "LICENSE-MIT"] {
            write(&dir.join("share/doc/levelhead").join(name), fs::read(root.join(name))?)?;
        }
        Ok(())
    }
}

pub(super) fn write(path: &Path, contents: impl AsRef<[u8]>) -> Result<()> {
    path.parent().map(fs::create_dir_all).transpose()?;
    fs::write(path, contents).with_context(|| format!("could not write {}", path.display()))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::{Arch, Cmd, Packer, Platform, Shell, hosts};

    #[test]
    fn each_tarball_has_its_own_command_and_both_linux_binaries() {
        const MAC: &str = "#!/bin/sh\n[ $1 != man ] || mkdir -p \"$3\"\n";
        let dir = tempfile::tempdir().unwrap();
        let out = dir.path();
        let here = Shell::at(out);
        let create =
            "printf %s \"$0\" >mac; chmod +x mac; printf x86_64 >x86_64; printf aarch64 >aarch64";
        here.run(&Cmd::new("sh -ec").args([create, MAC])).unwrap();
        let linux = &Arch::ALL.map(|arch| (arch, out.join(arch.name()))).into();
        let shell = &Shell::at_root().unwrap();
        let packer = Packer { shell, linux, native: &out.join("mac"), out, is_quick: true };
        for (platform, command) in Platform::ALL.into_iter().zip(["x86_64", "aarch64", MAC]) {
            let tarball = packer.tarball(platform).unwrap();
            here.run(&Cmd::new("tar -xzf").args([tarball.display()])).unwrap();
            let prefix = out.join(platform.folder());
            assert_eq!(fs::read_to_string(prefix.join(hosts::COMMAND)).unwrap(), command);
            for arch in Arch::ALL {
                assert_eq!(fs::read_to_string(hosts::path(&prefix, arch)).unwrap(), arch.name());
            }
            assert_eq!(prefix.join("lib/systemd").exists(), platform != Platform::Mac);
        }
    }
}
