//! Installs each package outside the checkout, and runs the README's first commands with it.

use std::{fs, path::Path};

use anyhow::Result;

use super::{
    assets::{Platform, SCRIPT},
    hosts, server,
};
use crate::{
    cross::Arch,
    shell::{Cmd, Shell},
};

pub(super) fn tarball(path: &Path, platform: Platform) -> Result<()> {
    run(Cmd::new("tar -xzf").args([path.display()]), &platform.folder(), platform)
}

pub(super) fn deb(path: &Path, platform: Platform) -> Result<()> {
    run(Cmd::new("dpkg-deb -x").args([path.display()]).args(["."]), "usr", platform)
}

/// Installs from a local server that has the files of `release`.
pub(super) fn script(release: &Path, platform: Platform) -> Result<()> {
    let url = server::start(release, server::send_whole)?;
    let line = format!("curl -fsSL {url}/{SCRIPT} | sh -s {url}");
    run(Cmd::new("sh -c").args([line]).env("no_proxy", "127.0.0.1"), ".local", platform)
}

/// Runs `install` in an empty home directory, where it must create `prefix`.
fn run(install: Cmd, prefix: &str, platform: Platform) -> Result<()> {
    let dir = tempfile::tempdir()?;
    let home = dir.path();
    Shell::at(home).run(&install.env("HOME", home.display()))?;
    let prefix = home.join(prefix);
    for arch in Arch::ALL {
        hosts::check(&hosts::path(&prefix, arch), arch)?;
    }
    if platform != Platform::own()? {
        return Shell::log(&format!("Unpacked {}, which cannot run here.", platform.folder()));
    }
    let project = home.join("demo");
    fs::create_dir(&project)?;
    let levelhead = |args: &str| {
        // A variable of the user's could point these commands at a real run.
        let cmd = Cmd::new("env -i PATH=/usr/bin:/bin").args([format!("HOME={}", home.display())]);
        let cmd = cmd.args([prefix.join(hosts::COMMAND).display()]).args(args.split(' '));
        Shell::at(&project).run(&cmd)
    };
    levelhead("init")?;
    let result = ["up --yes", "status", "logs web-0"].into_iter().try_for_each(levelhead);
    // Run `down` even after a failure, so that no node is left behind.
    result.and(levelhead("down --yes"))
}
