//! Finds this build's Linux binaries for other architectures.
//!
//! A package has them in `PREFIX/libexec/levelhead/`. A copy of the program, on a driver's server or
//! under a service manager, has them beside it in `hosts/SOURCE/`, so several builds can share a folder.
//!
//! `SOURCE` is a digest of the source code. Each binary contains it after `MARK`, where it can be
//! read without running the binary.

use std::{
    collections::BTreeMap,
    env::consts,
    fs::{self, File},
    io::{self, Read},
    os::unix::fs::{FileExt as _, MetadataExt as _},
    path::{Path, PathBuf},
    sync::{Mutex, OnceLock},
    time::SystemTime,
};

use executor_util::{atomic_file, mutex::locked};

/// The architectures that a package has, as `uname -m` prints them.
pub const PACKAGED: [&str; 2] = ["x86_64", "aarch64"];
/// The machine numbers of ELF, with their names in `uname -m`.
const MACHINES: [(u16, &str); 7] = [
    (3, "i686"),
    (21, "ppc64le"),
    (22, "s390x"),
    (40, "armv7l"),
    (62, "x86_64"),
    (183, "aarch64"),
    (243, "riscv64"),
];
/// `tui/build.rs` writes this, the digits and a semicolon.
const MARK: &str = "levelhead-source:";
const DIGITS: usize = 16;
const CHUNK: usize = 1 << 18;
const PACKAGE_DIR: &str = "libexec/levelhead";
const COPIES_DIR: &str = "hosts";

static OWN: OnceLock<Installation> = OnceLock::new();

/// The reason that a packaged binary cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum Unusable {
    #[error("{0} is missing")]
    Missing(PathBuf),
    #[error("{0} was built from other source code than this program")]
    OtherBuild(PathBuf),
    #[error("{path} is for {machine}")]
    OtherMachine { path: PathBuf, machine: &'static str },
    #[error("cannot use {path}: {source}")]
    Unreadable { path: PathBuf, source: io::Error },
}

/// A Levelhead program, and the binaries that came with it.
#[derive(Debug)]
pub struct Installation {
    /// The program's folder, with all links resolved.
    dir: PathBuf,
    source: String,
}

impl Installation {
    /// Records the text that the build has put into this program.
    pub fn set_own(stamp: &'static str) {
        // The optimizer must leave the text in one piece.
        let source = source_in(std::hint::black_box(stamp).as_bytes());
        let Ok(program) = crate::executable::path() else { return };
        if let Some(source) = source {
            OWN.get_or_init(|| Self { dir: folder_of(program), source });
        }
    }

    /// `None` in a program that embeds the driver without the command line.
    pub fn own() -> Option<&'static Self> {
        OWN.get()
    }

    /// `None` if `program` came alone, or is of version 0.1.2 or older.
    pub fn of(program: &Path) -> io::Result<Option<Self>> {
        let dir = folder_of(program);
        if !dir.join(COPIES_DIR).is_dir() && !dir.join("..").join(PACKAGE_DIR).is_dir() {
            return Ok(None);
        }
        Ok(source_of(program)?.map(|source| Self { dir, source }))
    }

    pub fn source(&self) -> &str {
        &self.source
    }

    /// The argument of `cargo xtask dist --hosts`.
    pub fn prefix(&self) -> &Path {
        self.dir.parent().unwrap_or(&self.dir)
    }

    /// The place of the binary for `machine`, relative to the folder of a copy of the program.
    pub fn copy_path(&self, machine: &str) -> String {
        format!("{COPIES_DIR}/{}/linux-{machine}", self.source)
    }

    /// The binary of the same build for `machine`. This blocks.
    pub fn find(&self, machine: &str) -> Result<PathBuf, Unusable> {
        // A copy was checked when it was made. A power loss may have left it empty.
        let copy = self.dir.join(self.copy_path(machine));
        if has_content(&copy) {
            return Ok(copy);
        }
        let path = self.prefix().join(PACKAGE_DIR).join(format!("linux-{machine}"));
        match File::open(&path).and_then(|file| machine_of(&file)) {
            Ok(found) if found == machine => {}
            Ok(machine) => return Err(Unusable::OtherMachine { path, machine }),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                return Err(Unusable::Missing(path));
            }
            Err(source) => return Err(Unusable::Unreadable { path, source }),
        }
        match source_of(&path) {
            Ok(Some(source)) if source == self.source => Ok(path),
            Ok(_) => Err(Unusable::OtherBuild(path)),
            Err(source) => Err(Unusable::Unreadable { path, source }),
        }
    }

    /// Gives a copy of the program in `dir` the binaries that this installation has, and removes
    /// those of the builds that have left `dir`.
    pub fn copy_to(&self, dir: &Path) -> io::Result<()> {
        for machine in PACKAGED.into_iter().filter(|machine| !runs_on(machine)) {
            let copy = dir.join(self.copy_path(machine));
            if !has_content(&copy)
                && let Ok(original) = self.find(machine)
            {
                fs::create_dir_all(dir.join(COPIES_DIR).join(&self.source))?;
                self.remove_other_copies(dir)?;
                atomic_file::replace(&copy, File::open(original)?, 0o755)?;
            }
        }
        Ok(())
    }

    fn remove_other_copies(&self, dir: &Path) -> io::Result<()> {
        let mut unused = fs::read_dir(dir.join(COPIES_DIR))?.collect::<io::Result<Vec<_>>>()?;
        unused.retain(|folder| folder.file_name() != *self.source);
        for entry in fs::read_dir(dir)? {
            let program = entry?.path();
            if !unused.is_empty()
                && program.is_file()
                && let Some(source) = source_of(&program)?
            {
                unused.retain(|folder| folder.file_name() != *source);
            }
        }
        unused.iter().try_for_each(|folder| fs::remove_dir_all(folder.path()))
    }
}

/// True if this program itself runs on Linux on `machine`, which is one of [`PACKAGED`].
pub fn runs_on(machine: &str) -> bool {
    consts::OS == "linux" && consts::ARCH == machine
}

/// The architecture of a Linux executable, as `uname -m` prints it.
pub fn machine_of(file: &File) -> io::Result<&'static str> {
    let mut header = [0; 20];
    let is_elf = file.read_exact_at(&mut header, 0).is_ok() && header.starts_with(b"\x7fELF");
    if !is_elf {
        return Err(io::Error::other("it is not a Linux executable"));
    }
    let [.., low, high] = header;
    let known = MACHINES.iter().find(|(number, _)| *number == u16::from_le_bytes([low, high]));
    Ok(known.map_or("an unknown architecture", |(_, name)| name))
}

fn has_content(path: &Path) -> bool {
    path.metadata().is_ok_and(|file| file.len() > 0)
}

fn folder_of(program: &Path) -> PathBuf {
    let mut path = program.canonicalize().unwrap_or_else(|_removed| program.to_owned());
    path.pop();
    path
}

/// The digest in the binary at `path`. Every connection asks, so a file is read only once.
fn source_of(path: &Path) -> io::Result<Option<String>> {
    /// A file's inode, length and time of modification.
    type Version = (u64, u64, SystemTime);
    static KNOWN: Mutex<BTreeMap<PathBuf, (Version, Option<String>)>> = Mutex::new(BTreeMap::new());
    let file = File::open(path)?;
    let facts = file.metadata()?;
    let version = (facts.ino(), facts.len(), facts.modified()?);
    let mut known = locked(&KNOWN);
    if let Some((_, source)) = known.get(path).filter(|(read, _)| *read == version) {
        return Ok(source.clone());
    }
    let source = search(file)?;
    known.insert(path.to_owned(), (version, source.clone()));
    Ok(source)
}

fn search(mut binary: impl Read) -> io::Result<Option<String>> {
    let mut window = Vec::new();
    while binary.by_ref().take(CHUNK as u64).read_to_end(&mut window)? > 0 {
        if let Some(source) = source_in(&window) {
            return Ok(Some(source));
        }
        window.drain(..window.len().saturating_sub(MARK.len() + DIGITS));
    }
    Ok(None)
}

/// A binary also has the mark alone, as the constant above.
fn source_in(bytes: &[u8]) -> Option<String> {
    memchr::memmem::find_iter(bytes, MARK).find_map(|start| {
        let (digits, rest) = bytes.get(start + MARK.len()..)?.split_at_checked(DIGITS)?;
        let is_digest = digits.iter().all(u8::is_ascii_hexdigit) && rest.first() == Some(&b';');
        is_digest.then(|| String::from_utf8_lossy(digits).into_owned())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn foreign() -> &'static str {
        PACKAGED.into_iter().find(|machine| !runs_on(machine)).unwrap()
    }

    fn write_binary(path: &Path, machine: &str, source: u64) {
        let (number, _) = MACHINES.iter().find(|(_, name)| *name == machine).unwrap();
        let text = format!("{MARK} {MARK}{source:016x};");
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        let bytes = [b"\x7fELF".as_slice(), &[0; 14], &number.to_le_bytes(), text.as_bytes()];
        atomic_file::replace_unsynced(path, &bytes.concat()).unwrap();
    }

    /// Returns the path of the program.
    fn write_package(prefix: &Path, source: u64) -> PathBuf {
        let other = prefix.join(format!("libexec/levelhead/linux-{}", foreign()));
        write_binary(&other, foreign(), source);
        write_binary(&prefix.join("bin/levelhead"), "s390x", source);
        prefix.join("bin/levelhead")
    }

    fn find(program: &Path) -> Result<PathBuf, Unusable> {
        Installation::of(program).unwrap().unwrap().find(foreign())
    }

    #[test]
    fn the_digest_is_found_across_two_reads() {
        for before in CHUNK - 40..=CHUNK {
            let bytes = "-".repeat(before) + MARK + "0123456789abcdef;";
            assert_eq!(search(bytes.as_bytes()).unwrap().unwrap(), "0123456789abcdef");
        }
        assert_eq!(search(MARK.as_bytes()).unwrap(), None);
    }

    #[test]
    fn a_link_leads_to_the_package_whose_binary_must_be_the_same_build_for_linux() {
        let dir = tempfile::tempdir().unwrap();
        let link = dir.path().join("levelhead");
        std::os::unix::fs::symlink(write_package(&dir.path().join("opt"), 1), &link).unwrap();
        let binary = find(&link).unwrap();
        write_binary(&binary, foreign(), 2);
        assert!(matches!(find(&link), Err(Unusable::OtherBuild(_))));
        write_binary(&binary, "riscv64", 1);
        assert!(matches!(find(&link), Err(Unusable::OtherMachine { machine: "riscv64", .. })));
        let mach_o = [0xcf, 0xfa, 0xed, 0xfe].repeat(8);
        fs::write(&binary, mach_o).unwrap();
        assert!(matches!(find(&link), Err(Unusable::Unreadable { .. })));
        fs::remove_file(&binary).unwrap();
        assert!(matches!(find(&link), Err(Unusable::Missing(path)) if path == binary));
    }

    #[test]
    fn each_copy_in_a_folder_keeps_its_own_binaries_until_it_is_replaced() {
        let dir = tempfile::tempdir().unwrap();
        let service = dir.path().join("service");
        for (name, source) in [("previous", 1), ("current", 2), ("current", 3)] {
            let package = tempfile::tempdir().unwrap();
            let program = write_package(package.path(), source);
            write_binary(&service.join(name), "s390x", source);
            Installation::of(&program).unwrap().unwrap().copy_to(&service).unwrap();
        }
        for program in ["previous", "current"].map(|name| service.join(name)) {
            assert_eq!(source_of(&find(&program).unwrap()).unwrap(), source_of(&program).unwrap());
        }
        assert_eq!(service.join(COPIES_DIR).read_dir().unwrap().count(), 2);
    }
}
