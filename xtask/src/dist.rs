//! Builds the static binary and packages it with its man pages, completions and systemd unit.

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result};

use crate::shell::{Cmd, Shell};

/// Links glibc statically. Always pass `--target` with it, or it also applies to proc macros.
pub(crate) const STATIC_FLAGS: &str = "-C target-feature=+crt-static";
const VERSION: &str = env!("CARGO_PKG_VERSION");
const DESCRIPTION: &str = "keeps a fleet of nodes at the shape declared in one TOML file";

pub(crate) fn run(shell: &Shell, profile: &str) -> Result<()> {
    let host = shell.host()?;
    let build = Cmd::new("cargo build --locked --target-dir target --profile").args([profile]);
    shell.run(&build.args(["--target", &host]).env("RUSTFLAGS", STATIC_FLAGS))?;
    let target = shell.root().join("target");
    let profile_dir = if profile == "dev" { "debug" } else { profile };
    let binary = target.join(&host).join(profile_dir).join("levelhead");
    let out = target.join("packages");
    fs::create_dir_all(&out)?;

    let tarball = tarball(shell, &binary, &out)?;
    try_tarball(&tarball)?;
    let deb = deb(shell, &binary, &out)?;
    try_deb(&deb)?;
    [tarball, deb].iter().try_for_each(|path| Shell::print(&path.display().to_string()))
}

/// The tarball holds one folder, whose contents belong in `/usr/local`.
fn tarball(shell: &Shell, binary: &Path, out: &Path) -> Result<PathBuf> {
    let name = format!("levelhead-{VERSION}-{}-linux", std::env::consts::ARCH);
    let stage = tempfile::tempdir()?;
    install(shell, binary, &stage.path().join(&name), "/usr/local", "site-functions")?;
    let path = out.join(format!("{name}.tar.gz"));
    let tar = Cmd::new("tar --owner=0 --group=0 --mode=u=rwX,go=rX --sort=name -czf");
    Shell::at(stage.path()).run(&tar.args([path.display()]).args([name]))?;
    Ok(path)
}

fn deb(shell: &Shell, binary: &Path, out: &Path) -> Result<PathBuf> {
    let arch = shell.read(&Cmd::new("dpkg --print-architecture"));
    let arch = arch.context("the Debian package needs dpkg")?;
    let arch = arch.trim();
    let stage = tempfile::tempdir()?;
    install(shell, binary, &stage.path().join("usr"), "/usr", "vendor-completions")?;
    let control = format!(
        "Package: levelhead\nVersion: {VERSION}\nArchitecture: {arch}\nSection: admin\n\
         Priority: optional\nMaintainer: Levelhead maintainers\nDescription: {DESCRIPTION}\n"
    );
    write(&stage.path().join("DEBIAN/control"), control)?;
    let path = out.join(format!("levelhead_{VERSION}_{arch}.deb"));
    let stage = Shell::at(stage.path());
    stage.run(&Cmd::new("chmod -R u=rwX,go=rX ."))?;
    stage.run(&Cmd::new("dpkg-deb --root-owner-group --build .").args([path.display()]))?;
    Ok(path)
}

/// Fills `dir` with the files that are to be installed under `prefix`.
fn install(shell: &Shell, binary: &Path, dir: &Path, prefix: &str, zsh_dir: &str) -> Result<()> {
    fs::create_dir_all(dir.join("bin"))?;
    fs::copy(binary, dir.join("bin/levelhead"))?;
    let levelhead = || Cmd::new("").args([binary.display()]);
    let man = dir.join("share/man/man1");
    shell.run(&levelhead().args(["man", "--dir"]).args([man.display()]))?;
    shell.run(&Cmd::new("gzip -9nr").args([man.display()]))?;
    for (name, path) in [
        ("bash", "share/bash-completion/completions/levelhead"),
        ("fish", "share/fish/vendor_completions.d/levelhead.fish"),
        ("zsh", &format!("share/zsh/{zsh_dir}/_levelhead")),
    ] {
        write(&dir.join(path), shell.read(&levelhead().args(["completions", name]))?)?;
    }
    let unit = fs::read_to_string(shell.root().join("docs/levelhead@.service"))?;
    let unit = unit.replace("/usr/local/bin/", &format!("{prefix}/bin/"));
    write(&dir.join("lib/systemd/user/levelhead@.service"), unit)?;
    for name in ["README.md", "CHANGELOG.md", "LICENSE-APACHE", "LICENSE-MIT"] {
        write(&dir.join("share/doc/levelhead").join(name), fs::read(shell.root().join(name))?)?;
    }
    Ok(())
}

fn write(path: &Path, contents: impl AsRef<[u8]>) -> Result<()> {
    path.parent().map(fs::create_dir_all).transpose()?;
    fs::write(path, contents).with_context(|| format!("could not write {}", path.display()))
}

fn try_tarball(path: &Path) -> Result<()> {
    smoke_test(&Cmd::new("tar --strip-components=1 -xzf").args([path.display()]), "bin/levelhead")
}

fn try_deb(path: &Path) -> Result<()> {
    smoke_test(&Cmd::new("dpkg-deb -x").args([path.display()]).args(["."]), "usr/bin/levelhead")
}

/// Unpacks a package in a temporary directory, and runs `init`, `up` and `down` with it.
fn smoke_test(unpack: &Cmd, binary: &str) -> Result<()> {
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
