//! The static Linux binaries that an installation sends to its hosts.

use std::{
    collections::BTreeMap,
    fs::{self, File, Permissions},
    io::{BufRead as _, BufReader},
    os::unix::fs::{FileExt as _, PermissionsExt as _, symlink},
    path::{Path, PathBuf},
};

use anyhow::{Context, Result, bail, ensure};

use crate::{
    cross::{self, Arch},
    shell::Shell,
};

/// The command, below a prefix.
pub(super) const COMMAND: &str = "bin/levelhead";
const FOLDER: &str = "libexec/levelhead";

pub(super) type Binaries = BTreeMap<Arch, PathBuf>;

pub(super) enum Source<'a> {
    Build { profile: &'a str },
    Prebuilt(PathBuf),
}

impl Source<'_> {
    pub(super) fn binaries(&self, shell: &Shell, arches: &[Arch]) -> Result<Binaries> {
        // A build takes many minutes, so report a missing tool before the first one.
        if let Self::Build { .. } = self {
            arches.iter().try_for_each(|arch| cross::require_linux_tools(shell, *arch))?;
        }
        let mut binaries = Binaries::new();
        for &arch in arches {
            let binary = match self {
                Self::Build { profile } => cross::linux_binary(shell, arch, profile)?,
                Self::Prebuilt(folder) => folder.join(file_name(arch)),
            };
            check(&binary, arch)?;
            binaries.insert(arch, binary);
        }
        Ok(binaries)
    }
}

fn file_name(arch: Arch) -> String {
    format!("linux-{}", arch.name())
}

pub(super) fn path(prefix: &Path, arch: Arch) -> PathBuf {
    prefix.join(FOLDER).join(file_name(arch))
}

/// Completes the installation in `prefix`. A static command also serves its own architecture.
pub(super) fn install(shell: &Shell, source: &Source, prefix: &Path) -> Result<Vec<PathBuf>> {
    let command = prefix.join(COMMAND);
    if !command.exists() {
        let command = command.display();
        Shell::log(&format!("warning: these binaries are for {command}, which does not exist"))?;
    }
    // Fail before the build if the prefix belongs to another user.
    drop(scratch(prefix)?);
    let mut missing = Arch::ALL.to_vec();
    missing.retain(|arch| check(&command, *arch).is_err());
    let binaries = source.binaries(shell, &missing)?;
    if command.exists() {
        check_same_source(&command, &binaries)?;
    }
    place(prefix, &binaries)?;
    Ok(Arch::ALL.map(|arch| path(prefix, arch)).to_vec())
}

/// Copies `binaries` into `prefix`. An architecture that they lack becomes a link to the command.
pub(super) fn place(prefix: &Path, binaries: &Binaries) -> Result<()> {
    let scratch = scratch(prefix)?;
    for arch in Arch::ALL {
        // A driver may be reading the old file, or that may be a link, so never write into it.
        let new = scratch.path().join(file_name(arch));
        match binaries.get(&arch) {
            Some(binary) => copy_program(binary, &new)?,
            None => symlink(Path::new("../..").join(COMMAND), &new)?,
        }
        let path = path(prefix, arch);
        fs::rename(new, &path).with_context(|| format!("could not replace {}", path.display()))?;
    }
    Ok(())
}

fn scratch(prefix: &Path) -> Result<tempfile::TempDir> {
    let folder = prefix.join(FOLDER);
    let scratch = fs::create_dir_all(&folder).and_then(|()| tempfile::tempdir_in(&folder));
    scratch.with_context(|| format!("could not write to {}", folder.display()))
}

pub(super) fn copy_program(from: &Path, to: &Path) -> Result<()> {
    fs::copy(from, to)
        .and_then(|_size| fs::set_permissions(to, Permissions::from_mode(0o755)))
        .with_context(|| format!("could not copy {} to {}", from.display(), to.display()))
}

/// Fails if `command` would refuse to send one of `binaries` to a host.
pub(super) fn check_same_source(command: &Path, binaries: &Binaries) -> Result<()> {
    let expected = source_digest(command)?;
    for binary in binaries.values() {
        ensure!(
            source_digest(binary)? == expected,
            "{} and {} were built from different source code; build both from one commit",
            command.display(),
            binary.display()
        );
    }
    Ok(())
}

/// Finds the text that `tui/build.rs` puts into each binary: a mark, a digest and a semicolon.
fn source_digest(binary: &Path) -> Result<[u8; 16]> {
    const MARK: &[u8] = b"levelhead-source:";
    let file =
        File::open(binary).with_context(|| format!("could not read {}", binary.display()))?;
    for part in BufReader::new(file).split(b';') {
        if let Some((before, digest)) = part?.split_last_chunk()
            && before.ends_with(MARK)
            && digest.iter().all(u8::is_ascii_hexdigit)
        {
            return Ok(*digest);
        }
    }
    bail!("{} has no digest of its source code; build it from this checkout", binary.display())
}

/// Fails unless `path` is a static Linux binary for `arch`.
pub(super) fn check(path: &Path, arch: Arch) -> Result<()> {
    check_elf(path, arch).with_context(|| {
        format!("{} is not a static Linux binary for {}", path.display(), arch.name())
    })
}

fn check_elf(path: &Path, arch: Arch) -> Result<()> {
    const PT_INTERP: u64 = 3;
    let file = File::open(path)?;
    let field = |offset: u64, size: usize| {
        let mut bytes = [0; 8];
        file.read_exact_at(&mut bytes[..size], offset).context("it is too short")?;
        anyhow::Ok(u64::from_le_bytes(bytes))
    };
    ensure!(field(0, 4)? == u64::from(u32::from_le_bytes(*b"\x7fELF")), "it is not an ELF file");
    ensure!(field(18, 2)? == u64::from(elf_machine(arch)), "it is for another architecture");
    let segments = field(32, 8)?;
    let entry_size = field(54, 2)?;
    for index in 0..field(56, 2)? {
        let kind = field(segments.saturating_add(index * entry_size), 4)?;
        ensure!(kind != PT_INTERP, "it is linked dynamically");
    }
    // The table of sections is at the end, so a partial copy lacks it.
    field(field(40, 8)?, 8).map(drop)
}

fn elf_machine(arch: Arch) -> u8 {
    match arch {
        Arch::X86_64 => 62,
        Arch::Aarch64 => 183,
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::{Arch, COMMAND, Shell, Source, check, elf_machine, file_name, install, path};

    const LOAD: u8 = 1;
    const INTERPRETER: u8 = 3;

    /// An ELF file with one segment.
    fn elf(arch: Arch, segment: u8) -> Vec<u8> {
        let mut bytes = b"\x7fELF".to_vec();
        bytes.resize(184, 0);
        let fields =
            [(18, elf_machine(arch)), (32, 64), (40, 120), (54, 56), (56, 1), (64, segment)];
        for (offset, value) in fields {
            bytes[offset] = value;
        }
        bytes.extend(b"levelhead-source:0123456789abcdef;");
        bytes
    }

    /// A prefix that is also a folder of prebuilt binaries.
    fn prebuilt() -> tempfile::TempDir {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir(dir.path().join("bin")).unwrap();
        for arch in Arch::ALL {
            fs::write(dir.path().join(file_name(arch)), elf(arch, LOAD)).unwrap();
        }
        dir
    }

    #[test]
    fn binaries_of_another_commit_are_not_installed() {
        let dir = prebuilt();
        let prefix = dir.path();
        fs::write(prefix.join(COMMAND), "levelhead-source:ffffffffffffffff;").unwrap();
        let result = install(&Shell::at(prefix), &Source::Prebuilt(prefix.to_owned()), prefix);
        assert!(result.unwrap_err().to_string().contains("different source code"));
        assert!(!path(prefix, Arch::Aarch64).exists());
    }

    #[test]
    fn only_a_whole_static_binary_of_the_architecture_is_accepted() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let problem = |bytes: &[u8]| {
            fs::write(&file, bytes).unwrap();
            format!("{:#}", check(file.path(), Arch::Aarch64).unwrap_err())
        };
        assert!(problem(&elf(Arch::X86_64, LOAD)).contains("another architecture"));
        assert!(problem(&elf(Arch::Aarch64, INTERPRETER)).contains("dynamically"));
        assert!(problem(&elf(Arch::Aarch64, LOAD)[..100]).contains("too short"));
        assert!(problem(b"#!/bin/sh\n").contains("not an ELF file"));
    }

    #[test]
    fn command_serves_its_architecture_only_while_it_is_static() {
        let dir = prebuilt();
        let prefix = dir.path();
        for segment in [LOAD, INTERPRETER] {
            let command = elf(Arch::X86_64, segment);
            fs::write(prefix.join(COMMAND), &command).unwrap();
            install(&Shell::at(prefix), &Source::Prebuilt(prefix.to_owned()), prefix).unwrap();
            assert_eq!(path(prefix, Arch::X86_64).is_symlink(), segment == LOAD);
            assert_eq!(fs::read(prefix.join(COMMAND)).unwrap(), command);
            for arch in Arch::ALL {
                assert_eq!(fs::read(path(prefix, arch)).unwrap(), elf(arch, LOAD));
            }
        }
    }
}
