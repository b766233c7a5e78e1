//! `cargo xtask mac`: checks on Linux that the workspace builds for Apple silicon. Nothing is run.

use std::{collections::BTreeSet, fs, path::Path};

use anyhow::{Context, Result, ensure};
use cargo_metadata::{Metadata, MetadataCommand};

use crate::{
    cross,
    shell::{Cmd, Shell},
};

const TARGET: &str = "aarch64-apple-darwin";
/// Apart from other builds, because building the standard library makes their macros stale.
const BUILD_DIR: &str = "target/mac";
/// The start of a 64-bit Mach-O file for ARM.
const HEADER: [u8; 8] = [0xcf, 0xfa, 0xed, 0xfe, 0x0c, 0, 0, 1];

/// zig has the C library of macOS but no frameworks. Each is listed with the crates that declare its names.
const FRAMEWORKS: [(&str, &[&str]); 3] = [
    ("CoreFoundation", &["core-foundation-sys", "objc2-core-foundation"]),
    ("CoreServices", &["objc2-core-services"]),
    ("Security", &["security-framework-sys"]),
];

fn cargo(shell: &Shell, subcommand: &str) -> Result<Cmd> {
    Ok(cross::cargo(shell, subcommand, TARGET)?.args(["--target-dir", BUILD_DIR]))
}

/// The part that `ci` runs: it compiles the binary without generating code.
pub(crate) fn check(shell: &Shell) -> Result<()> {
    shell.run(&cargo(shell, "check --quiet -p tui")?.with_low_priority())
}

/// Runs clippy on all but the benchmarks, whose baselines use Linux calls.
/// Also checks the kernel's structs against Apple's headers.
pub(crate) fn lint(shell: &Shell) -> Result<()> {
    let clippy = cargo(shell, "clippy --workspace --lib --bins --tests --examples --all-features")?;
    let out = tempfile::tempdir()?;
    let layout =
        clippy.with_line("cargo-zigbuild zig cc -- -target aarch64-macos -c xtask/mac/layout.c -o");
    shell.run(&layout.args([out.path().join("layout.o").display()]))?;
    shell.run(&clippy.args(["--", "-D", "warnings"]))
}

/// Links the binary. The stubs do not prove that macOS has their names, so the result is only a check.
pub(crate) fn link(shell: &Shell) -> Result<()> {
    let metadata = MetadataCommand::new().current_dir(shell.root()).exec()?;
    let dir = metadata.workspace_root.join(BUILD_DIR).join(TARGET);
    let stubs = dir.join("frameworks");
    for (framework, crates) in FRAMEWORKS {
        write_stub(stubs.as_std_path(), framework, &declared_names(shell, &metadata, crates)?)?;
    }
    let build = cargo(shell, "rustc --locked -p tui --bin levelhead")?;
    shell.run(&build.args(["--", "-L", &format!("framework={stubs}")]))?;
    let binary = dir.join("debug/levelhead");
    ensure!(fs::read(&binary)?.starts_with(&HEADER), "{binary} is not a program for {TARGET}");
    Shell::print(binary.as_str())
}

/// The symbols of the functions and constants in `crates` that are spelled as Apple's are.
fn declared_names(shell: &Shell, metadata: &Metadata, crates: &[&str]) -> Result<BTreeSet<String>> {
    let mut search = Cmd::new("grep -rhoP").args([r"\b(fn|static( mut)?) \K_*(k?[A-Z])\w+"]);
    for package in
        metadata.packages.iter().filter(|package| crates.contains(&package.name.as_str()))
    {
        let folder = package.manifest_path.parent().context("a manifest has no folder")?;
        search = search.args([folder.join("src")]);
    }
    Ok(shell.read(&search)?.lines().map(|name| format!("_{name}")).collect())
}

fn write_stub(stubs: &Path, framework: &str, symbols: &BTreeSet<String>) -> Result<()> {
    let symbols: Vec<_> = symbols.iter().map(String::as_str).collect();
    let lines = [
        "--- !tapi-tbd",
        "tbd-version: 4",
        "targets: [ arm64-macos ]",
        &format!(
            "install-name: /System/Library/Frameworks/{framework}.framework/Versions/A/{framework}"
        ),
        "exports:",
        "  - targets: [ arm64-macos ]",
        &format!("    symbols: [ {} ]", symbols.join(", ")),
        "...\n",
    ];
    let dir = stubs.join(format!("{framework}.framework"));
    fs::create_dir_all(&dir)?;
    Ok(fs::write(dir.join(format!("{framework}.tbd")), lines.join("\n"))?)
}
