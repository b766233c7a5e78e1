//! Builds for other architectures and systems.
//!
//! From Linux to Linux, the C compiler is gcc and the C library is glibc. Between Linux and macOS,
//! the compiler is zig, and Linux binaries use musl, because zig cannot link glibc statically.

use std::{
    env,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result, ensure};
use cargo_metadata::MetadataCommand;

use crate::shell::{Cmd, Shell};

/// Links the C library statically. Always pass `--target` with it, or it also applies to proc macros.
pub(crate) const STATIC_FLAGS: &str = "-C target-feature=+crt-static";
const ON_LINUX: bool = cfg!(target_os = "linux");

/// An architecture that Levelhead is built for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Arch {
    X86_64,
    Aarch64,
}

impl Arch {
    pub(crate) const ALL: [Self; 2] = [Self::X86_64, Self::Aarch64];

    /// The name that Rust uses, and `uname -m` on Linux.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::X86_64 => "x86_64",
            Self::Aarch64 => "aarch64",
        }
    }

    pub(crate) fn debian_name(self) -> &'static str {
        match self {
            Self::X86_64 => "amd64",
            Self::Aarch64 => "arm64",
        }
    }

    /// Whether this machine runs Linux on this architecture.
    pub(crate) fn is_this_linux(self) -> bool {
        ON_LINUX && self.name() == env::consts::ARCH
    }

    fn linux_target(self) -> String {
        format!("{}-unknown-linux-{}", self.name(), if ON_LINUX { "gnu" } else { "musl" })
    }
}

/// Builds the static Linux binary for `arch`, and returns its path.
pub(crate) fn linux_binary(shell: &Shell, arch: Arch, profile: &str) -> Result<PathBuf> {
    binary(shell, &arch.linux_target(), profile)
}

/// Fails with installation advice if [`linux_binary`] would lack a tool.
pub(crate) fn require_linux_tools(shell: &Shell, arch: Arch) -> Result<()> {
    cargo(shell, "build", &arch.linux_target()).map(drop)
}

/// Builds `levelhead` for `target`, and returns its path. A Linux binary is static.
pub(crate) fn binary(shell: &Shell, target: &str, profile: &str) -> Result<PathBuf> {
    let mut build = cargo(shell, "build --locked -p tui", target)?.args(["--profile", profile]);
    if target == "aarch64-unknown-linux-gnu" {
        // The static glibc reaches only 4,096 entries of the global offset table, which our
        // position-independent code would exceed. This target links at a fixed address anyway.
        build = build.env("RUSTFLAGS", format!("{STATIC_FLAGS} -C relocation-model=static"));
    } else if is_linux(target) {
        build = build.env("RUSTFLAGS", STATIC_FLAGS);
    }
    let mut dir =
        MetadataCommand::new().current_dir(shell.root()).no_deps().exec()?.target_directory;
    if !has_std(shell, target)? {
        // `RUSTC_BOOTSTRAP` changes the proc macros. In a shared folder, this build and the native
        // one would therefore outdate each other.
        dir.push("build-std");
    }
    shell.run(&build.args(["--target-dir", dir.as_str()]))?;
    let folder = if profile == "dev" { "debug" } else { profile };
    Ok(dir.join(target).join(folder).join("levelhead").into())
}

/// `cargo SUBCOMMAND --target TARGET`, with a C compiler and a standard library for the target.
/// `subcommand` is `build`, `check`, `clippy` or `rustc`, with any options but without `--`.
///
/// If the target's standard library is not installed, it is compiled with the toolchain of
/// `xtask/tools.sh cross`.
pub(crate) fn cargo(shell: &Shell, subcommand: &str, target: &str) -> Result<Cmd> {
    let needs_zig = is_linux(target) != ON_LINUX;
    let program = if needs_zig { "cargo-zigbuild" } else { "cargo" };
    let mut cmd = Cmd::new(&format!("{program} {subcommand} --target {target}"));
    for arch in Arch::ALL {
        if ON_LINUX && target == arch.linux_target() && !arch.is_this_linux() {
            let key = format!("CARGO_TARGET_{}_LINKER", target.to_uppercase().replace('-', "_"));
            cmd = cmd.env(&key, cross_gcc(shell, arch)?);
        }
    }
    if has_std(shell, target)? {
        if needs_zig {
            require_zig(shell)?;
        }
        return Ok(cmd);
    }
    let advice =
        format!("the Rust target {target} is not installed; run `rustup target add {target}`");
    ensure!(ON_LINUX && shell.succeeds(&Cmd::new("micromamba --version")), advice);
    let toolchain = shell.read(&Cmd::new("xtask/tools.sh cross")).context(advice)?;
    let path = env::var("PATH").context("could not read PATH")?;
    Ok(cmd
        .env("PATH", format!("{}:{path}", toolchain.trim()))
        // cargo-zigbuild would otherwise run the cargo that started xtask.
        .env("CARGO", "cargo")
        // rustup puts its compiler library there, and rustc takes that library's folder for its own.
        .env("LD_LIBRARY_PATH", "")
        .env("RUSTC_BOOTSTRAP", 1)
        .args(["-Zbuild-std=std,panic_abort,panic_unwind"]))
}

fn is_linux(target: &str) -> bool {
    target.contains("-linux-")
}

fn has_std(shell: &Shell, target: &str) -> Result<bool> {
    let folder = shell.read(&Cmd::new("rustc --print target-libdir --target").args([target]))?;
    Ok(Path::new(folder.trim()).is_dir())
}

fn cross_gcc(shell: &Shell, arch: Arch) -> Result<String> {
    let gcc = format!("{}-linux-gnu-gcc", arch.name());
    ensure!(
        shell.succeeds(&Cmd::new(&format!("{gcc} -E -include stdio.h -x c /dev/null"))),
        "{gcc} or its C library is not installed; on Debian and Ubuntu, run \
         `sudo apt-get install gcc-{}-linux-gnu libc6-dev-{}-cross`",
        arch.name().replace('_', "-"),
        arch.debian_name()
    );
    Ok(gcc)
}

fn require_zig(shell: &Shell) -> Result<()> {
    ensure!(
        shell.succeeds(&Cmd::new("cargo-zigbuild --version")),
        "cargo-zigbuild is not installed; run `cargo install --locked cargo-zigbuild`"
    );
    ensure!(
        shell.succeeds(&Cmd::new("cargo-zigbuild zig cc -- --version")),
        "cargo-zigbuild cannot run zig; run `brew install zig` or `pip install ziglang`"
    );
    Ok(())
}
