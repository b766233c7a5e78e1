//! Unpacks a package in a temporary directory and runs `init`, `up` and `down` with its binary.

use std::path::Path;

use anyhow::Result;

use crate::shell::{Cmd, Shell};

pub(super) fn tarball(path: &Path) -> Result<()> {
    run(&Cmd::new("tar --strip-components=1 -xzf").args([path.display()]), "bin/levelhead")
}

pub(super) fn deb(path: &Path) -> Result<()> {
    run(&Cmd::new("dpkg-deb -x").args([path.display()]).args(["."]), "usr/bin/levelhead")
}

fn run(unpack: &Cmd, binary: &str) -> Result<()> {
    let dir = tempfile::tempdir()?;
    let shell = Shell::at(dir.path());
    shell.run(unpack)?;
    let levelhead = |args: &str| {
        let cmd = Cmd::new("").args([dir.path().join(binary).display()]).args(args.split(' '));
        shell.run(&cmd.env("LEVELHEAD_STATE_DIR", dir.path().join("state").display()))
    };
    levelhead("init")?;
    // Run `down` even if `up` fails, so that no node is left behind.
    let up = levelhead("up --yes");
    up.and(levelhead("down --yes"))
}
