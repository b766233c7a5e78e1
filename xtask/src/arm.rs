//! `cargo xtask arm`: deploys a site to an emulated ARM server beside an x86-64 one.

use std::{
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Result, ensure};

use crate::{
    cross::{self, Arch},
    rig,
    shell::{Cmd, Shell},
};

/// Keeps qemu and the guest's packages from one run to the next.
const CACHE: &str = "target/arm";

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// A static levelhead binary for x86-64 [default: a new build]
    #[arg(long, value_name = "PATH")]
    binary: Option<PathBuf>,
    /// A static levelhead binary for ARM, of the same source [default: a new build]
    #[arg(long, value_name = "PATH")]
    arm_binary: Option<PathBuf>,
}

pub(crate) fn run(shell: &Shell, args: &Args) -> Result<()> {
    ensure!(rig::is_root() && Arch::X86_64.is_this_linux(), "this needs root on x86-64 Linux");
    let binary = |given: Option<&Path>, arch| match given {
        Some(_) => shell.levelhead(given, "dev"),
        // The emulated guest takes many minutes to receive a debug build.
        None => cross::linux_binary(shell, arch, "release").map(|built| shell.root().join(built)),
    };
    let x86 = binary(args.binary.as_deref(), Arch::X86_64)?;
    let arm = binary(args.arm_binary.as_deref(), Arch::Aarch64)?;
    if rig::is_isolated() {
        return deploy(shell, &x86, &arm);
    }
    shell.run(&Cmd::new("xtask/arm/image.sh").args([CACHE]))?;
    let mut inside = rig::isolated()?;
    inside.args(["arm", "--binary"]).arg(x86).arg("--arm-binary").arg(arm);
    ensure!(inside.status()?.success(), "the mixed fleet failed its checks");
    Ok(())
}

fn deploy(shell: &Shell, x86: &Path, arm: &Path) -> Result<()> {
    let dir = tempfile::tempdir()?;
    let script = [
        "mount -t tmpfs none /run",
        rig::KEYS,
        rig::NETWORK,
        rig::START_HOSTS,
        include_str!("../arm/guest.sh"),
        include_str!("../arm/site.sh"),
    ];
    let mut bash = Command::new("bash");
    bash.args(["-ec", &script.join("\n")]).current_dir(dir.path());
    bash.env("HOSTS", "10.77.0.11").env("GUEST", "10.77.0.12");
    bash.env("CACHE", shell.root().join(CACHE)).env("X86_BINARY", x86).env("ARM_BINARY", arm);
    ensure!(bash.status()?.success(), "the last step above failed");
    Ok(())
}
