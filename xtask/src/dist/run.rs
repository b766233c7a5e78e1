//! The options and the steps of `cargo xtask dist`.

use std::{
    fs::{self, File},
    path::{self, Path, PathBuf},
};

use anyhow::{Context, Result, ensure};

use super::{
    assets::{self, Platform, VERSION},
    hosts::{self, Source},
    package::Packer,
    trial,
};
use crate::{
    cross::{self, Arch},
    shell::{Cmd, Shell},
};

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Cargo profile of the binaries; `dev` also compresses less [default: dist, or release with --hosts]
    #[arg(long)]
    profile: Option<String>,
    /// Make no packages; add the binaries for Linux hosts to the installation in PREFIX, such as ~/.cargo
    #[arg(long, value_name = "PREFIX")]
    hosts: Option<PathBuf>,
    /// Take the Linux binaries from DIR, such as a package's libexec/levelhead, instead of building them
    #[arg(long, value_name = "DIR")]
    prebuilt: Option<PathBuf>,
    /// Fail unless this git tag names the version in Cargo.toml, and the changelog has that release
    #[arg(long, conflicts_with = "hosts")]
    tag: Option<String>,
}

pub(crate) fn run(shell: &Shell, args: &Args) -> Result<()> {
    if let Some(tag) = &args.tag {
        check_tag(tag, &fs::read_to_string(shell.root().join("CHANGELOG.md"))?)?;
    }
    let default_profile = if args.hosts.is_some() { "release" } else { "dist" };
    let profile = args.profile.as_deref().unwrap_or(default_profile);
    let source = match &args.prebuilt {
        Some(folder) => Source::Prebuilt(path::absolute(folder)?),
        None => Source::Build { profile },
    };
    let paths = match &args.hosts {
        Some(prefix) => hosts::install(shell, &source, &path::absolute(prefix)?)?,
        None => release(shell, &source, profile)?,
    };
    paths.iter().try_for_each(|path| Shell::print(&path.display().to_string()))
}

fn check_tag(tag: &str, changelog: &str) -> Result<()> {
    ensure!(
        tag == format!("v{VERSION}"),
        "the tag is {tag}, but Cargo.toml has the version {VERSION}; change that, or tag v{VERSION}"
    );
    let heading = format!("## {VERSION}");
    ensure!(
        changelog.lines().any(|line| line == heading),
        "CHANGELOG.md has no line `{heading}`; give the release that heading, and tag it again"
    );
    Ok(())
}

/// Makes the packages of this operating system. They reach `target/packages` only after their trial.
fn release(shell: &Shell, source: &Source, profile: &str) -> Result<Vec<PathBuf>> {
    let own = Platform::own()?;
    shell.require("curl")?;
    if own != Platform::Mac {
        shell.require("dpkg")?;
    }
    let target = shell.root().join("target");
    let out = target.join("packages");
    fs::create_dir_all(&out).with_context(|| format!("could not create {}", out.display()))?;
    let lock = File::create(target.join("packages.lock"))?;
    lock.try_lock().context("another `cargo xtask dist` is running; wait for it to end")?;

    let linux = source.binaries(shell, &Arch::ALL)?;
    let (native, platforms) = match own {
        Platform::Linux(arch) => (linux[&arch].clone(), Arch::ALL.map(Platform::Linux).to_vec()),
        Platform::Mac => (cross::binary(shell, &shell.host()?, profile)?, vec![own]),
    };
    hosts::check_same_source(&native, &linux)?;
    let untried = target.join("packages.untried");
    shell.run(&Cmd::new("rm -rf").args([untried.display()]))?;
    fs::create_dir(&untried)?;
    let packer =
        Packer { shell, linux: &linux, native: &native, out: &untried, is_quick: profile == "dev" };
    for platform in platforms {
        trial::tarball(&packer.tarball(platform)?, platform)?;
        if let Platform::Linux(arch) = platform {
            trial::deb(&packer.deb(arch)?, platform)?;
        }
    }
    fs::copy(shell.root().join("xtask").join(assets::SCRIPT), untried.join(assets::SCRIPT))?;
    assets::write_checksums(&untried)?;
    trial::script(&untried, own)?;
    move_files(&untried, &out)?;
    // The packages of the other operating system may be there too.
    assets::write_checksums(&out)
}

fn move_files(from: &Path, to: &Path) -> Result<()> {
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        fs::rename(entry.path(), to.join(entry.file_name()))
            .with_context(|| format!("could not move the packages to {}", to.display()))?;
    }
    Ok(fs::remove_dir(from)?)
}

#[cfg(test)]
mod tests {
    use super::{VERSION, check_tag};

    #[test]
    fn tag_must_match_the_version_and_the_changelog() {
        let tag = format!("v{VERSION}");
        let changelog = format!("# Changelog\n\n## {VERSION}\n");
        check_tag(&tag, &changelog).unwrap();
        assert!(check_tag("v0.0.1", &changelog).is_err());
        assert!(check_tag(&tag, &format!("## {VERSION} (unreleased)\n")).is_err());
    }
}
