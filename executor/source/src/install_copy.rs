//! Gives a release the results of `boot.install`, without copying them for each release.
//!
//! Releases share those files through links. A setup may write there, as `prisma generate` does, and a
//! link would let it change every other release. So it borrows a spare copy, which no release uses:
//!
//! 1. The spare is moved into the release. Only the files that it lacks are copied, so all of them the
//!    first time.
//! 2. The setup runs.
//! 3. The spare is moved out. The release gets links to the install, and the files that the setup has
//!    changed.
//! 4. The rest is the spare of the next setup.
//!
//! A setup that fails or is interrupted never reaches step 4, so its copy is deleted with its release.

use std::{
    collections::HashMap,
    fs::{self, File, Metadata},
    io,
    os::unix::fs::{MetadataExt as _, symlink},
    path::{Path, PathBuf},
};

use executor_volume::error::if_found;

use crate::{
    Trees,
    files::{remove_tree, short_hash, sync_all},
};

/// A larger file among the programs is no script.
const SCRIPT_BYTES_MAX: u64 = 256 << 10;
/// Python checks these files against their sources, so they are neither copied nor compared.
const BYTECODE: &str = "__pycache__";
/// The entry of a spare's folder that has the files. It may be a single file.
const COPY: &str = "copy";

/// One path of `install.creates`, in the directory of a release.
pub struct InstallCopy {
    trees: Trees,
    key: String,
    install: PathBuf,
    release: PathBuf,
    path: PathBuf,
    /// The entries of the spare before the setup, by their full paths.
    lent: HashMap<PathBuf, Stamp>,
    has_new_files: bool,
    /// True if a link or a path file leads from these files to the code beside them.
    leads_to_code: bool,
}

/// Differs after any change of a file, since no program can set the time of its last status change.
#[derive(PartialEq)]
struct Stamp {
    inode: u64,
    mode: u32,
    /// The size, the number of names, and the times of the last write and status change. A folder has none.
    content: Option<(u64, u64, [i64; 4])>,
}

impl Stamp {
    fn of(file: &Metadata) -> Self {
        let times = [file.mtime(), file.mtime_nsec(), file.ctime(), file.ctime_nsec()];
        let content = (!file.is_dir()).then_some((file.len(), file.nlink(), times));
        Self { inode: file.ino(), mode: file.mode(), content }
    }
}

#[derive(Clone, Copy, PartialEq)]
enum Files {
    Copied,
    Linked,
}

impl Trees {
    /// Makes room for `path` of the directory `install` in the directory `key`.
    pub fn install_copy(&self, key: &str, install: &Path, path: &Path) -> io::Result<InstallCopy> {
        self.clear(key, path)?;
        Ok(InstallCopy {
            trees: self.clone(),
            key: key.to_owned(),
            install: std::path::absolute(install)?,
            release: std::path::absolute(self.path(key))?,
            path: path.to_owned(),
            lent: HashMap::new(),
            has_new_files: false,
            leads_to_code: false,
        })
    }

    /// Deletes the spares. Each takes as much room as its install, so a new install ends the old ones.
    pub fn discard_spares(&self) -> io::Result<()> {
        self.move_to_trash(&self.dir.join("spares"))
    }
}

impl InstallCopy {
    /// Shares the files with a release that has no setup.
    pub fn link(mut self) -> io::Result<()> {
        // Node resolves packages by their real paths.
        if self.path.ends_with("node_modules") {
            return self.fill(Files::Linked);
        }
        symlink(self.install.join(&self.path), self.release.join(&self.path))
    }

    /// Gives the release files that its setup may change. Call [`Self::take_back`] after that.
    pub fn lend(mut self) -> io::Result<Self> {
        let aside = self.aside();
        remove_tree(&aside)?;

        // The first setup finds no spare, and neither does one that runs beside another.
        if if_found(fs::rename(self.spare(), &aside))?.is_some() {
            // A power loss must not bring back a spare that the setup has written to.
            File::open(&self.trees.dir)?.sync_all()?;
            fs::rename(aside.join(COPY), self.release.join(&self.path))?;
        }
        self.fill(Files::Copied)?;
        Ok(self)
    }

    /// Replaces the files that the setup has left alone by those of the install.
    pub fn take_back(mut self) -> io::Result<()> {
        let own = self.release.join(&self.path);
        let aside = self.aside();
        let copy = aside.join(COPY);
        fs::create_dir_all(&aside)?;

        let mut changed = Vec::new();
        let moved = self.trees.place_of(&self.key, &self.path).and_then(|_| {
            self.compare(own.clone(), &own.symlink_metadata()?, &mut changed)?;
            if changed.contains(&own) {
                return Err(io::Error::other("the setup has replaced it"));
            }
            fs::rename(&own, &copy)
        });
        if let Err(error) = moved {
            tracing::debug!(%error, "{} stays a copy", own.display());
            return remove_tree(&aside);
        }

        // The setup has replaced or deleted the entries that `compare` has left.
        let gone = std::mem::take(&mut self.lent);
        let is_untouched = gone.is_empty() && changed.is_empty();
        // Other folders must stay real ones. PHP, for example, finds the code by the real path of `vendor`.
        if is_untouched && !self.leads_to_code && copy.join("pyvenv.cfg").exists() {
            symlink(self.install.join(&self.path), &own)?;
        } else {
            self.fill(Files::Linked)?;
        }
        gone.keys().try_for_each(|path| remove(path))?;
        for path in changed {
            fs::rename(copy.join(path.strip_prefix(&own).map_err(io::Error::other)?), &path)?;
        }

        if self.has_new_files {
            sync_all(&aside)?;
        }
        fs::create_dir_all(self.trees.dir.join("spares"))?;
        fs::rename(&aside, self.spare()).or_else(|_another_is_back| remove_tree(&aside))
    }

    fn spare(&self) -> PathBuf {
        let source = self.install.join(&self.path);
        self.trees.dir.join("spares").join(short_hash(source.as_os_str().as_encoded_bytes()))
    }

    fn aside(&self) -> PathBuf {
        self.trees.beside(&self.key, "spare")
    }

    /// Adds the topmost entries that are new or have changed to `changed`, and takes all unchanged ones
    /// out of `self.lent`.
    fn compare(
        &mut self,
        path: PathBuf,
        found: &Metadata,
        changed: &mut Vec<PathBuf>,
    ) -> io::Result<()> {
        if self.lent.get(&path) != Some(&Stamp::of(found)) {
            if found.is_dir() && found.mode() & 0o200 == 0 {
                return Err(io::Error::other("a read-only folder cannot be moved"));
            }
            changed.push(path);
            return Ok(());
        }

        self.lent.remove(&path);
        if found.is_dir() {
            for entry in fs::read_dir(path)? {
                let entry = entry?;
                if entry.file_name() != BYTECODE {
                    self.compare(entry.path(), &entry.metadata()?, changed)?;
                }
            }
        }
        Ok(())
    }

    fn fill(&mut self, files: Files) -> io::Result<()> {
        let from = self.install.join(&self.path);
        self.add(&from, self.release.join(&self.path), &from.symlink_metadata()?, files)
    }

    /// Makes `to` like the entry `from` of the install, whose metadata is `source`.
    fn add(&mut self, from: &Path, to: PathBuf, source: &Metadata, files: Files) -> io::Result<()> {
        let present = match files {
            Files::Copied => if_found(to.symlink_metadata())?,
            Files::Linked => None,
        };

        if source.is_dir() {
            if present.is_none() {
                fs::create_dir(&to)?;
            }
            for entry in fs::read_dir(from)? {
                let entry = entry?;
                let name = entry.file_name();
                if files == Files::Copied && name == BYTECODE {
                    continue;
                }

                // The spare has only files that the last setup has left alone.
                let (from, to) = (entry.path(), to.join(name));
                let is_plain = entry.file_type()?.is_file() && !may_name_install(&from);
                if files == Files::Copied
                    && is_plain
                    && let Some(spare) = if_found(to.symlink_metadata())?
                {
                    self.lent.insert(to, Stamp::of(&spare));
                } else {
                    self.add(&from, to, &entry.metadata()?, files)?;
                }
            }
        } else if source.is_symlink() {
            let target = fs::read_link(from)?;
            let moved = target.strip_prefix(&self.install).map(|rest| self.release.join(rest));
            let is_in_install = |real: PathBuf| {
                self.install.canonicalize().is_ok_and(|root| {
                    real.starts_with(&root) && !real.starts_with(root.join(&self.path))
                })
            };
            self.leads_to_code |= from.canonicalize().map_or(true, is_in_install);
            remove(&to)?;
            symlink(moved.as_ref().unwrap_or(&target), &to)?;
        } else if !source.is_file() {
            return Ok(());
        } else if let Some(script) = self.relocated(from, source)? {
            self.leads_to_code |= is_path_file(from);
            remove(&to)?;
            fs::write(&to, script)?;
            fs::set_permissions(&to, source.permissions())?;
        } else if let Some(same) = present.filter(|present| is_copy_of(present, source)) {
            self.lent.insert(to, Stamp::of(&same));
            return Ok(());
        } else if files == Files::Copied || fs::hard_link(from, &to).is_err() {
            remove(&to)?;
            fs::copy(from, &to)?;
            // Python compiles a module again if its time has changed.
            File::open(&to)?.set_modified(source.modified()?)?;
            self.has_new_files = true;
        }

        if files == Files::Copied {
            let stamp = Stamp::of(&to.symlink_metadata()?);
            self.lent.insert(to, stamp);
        }
        Ok(())
    }

    /// The text of a launcher or a path file that names the install, with the release in its place.
    fn relocated(&self, file: &Path, found: &Metadata) -> io::Result<Option<String>> {
        if found.len() > SCRIPT_BYTES_MAX || !may_name_install(file) {
            return Ok(None);
        }
        let Ok(text) = String::from_utf8(fs::read(file)?) else { return Ok(None) };
        let mut moved = text.clone();
        for name in [&self.install.canonicalize()?, &self.install] {
            moved = moved.replace(&*name.to_string_lossy(), &self.release.to_string_lossy());
        }
        Ok((moved != text && !text.contains('\0')).then_some(moved))
    }
}

/// True for a launcher or a path file.
fn may_name_install(file: &Path) -> bool {
    let is_program =
        file.parent().is_some_and(|folder| folder.ends_with("bin") || folder.ends_with(".bin"));
    is_program || is_path_file(file)
}

/// True for a file that adds folders to Python's search path.
fn is_path_file(file: &Path) -> bool {
    file.extension().is_some_and(|end| end == "pth")
}

fn is_copy_of(copy: &Metadata, source: &Metadata) -> bool {
    let facts = |file: &Metadata| (file.len(), file.mode(), file.mtime(), file.mtime_nsec());
    facts(copy) == facts(source)
}

/// Removes a file, a link or a folder, if it exists.
fn remove(path: &Path) -> io::Result<()> {
    match if_found(path.symlink_metadata())? {
        Some(found) if found.is_dir() => remove_tree(path),
        Some(_) => fs::remove_file(path),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use std::{process::Command, time::Instant};

    use super::*;

    const INSTALL: &str = r#"
        mkdir -p deps/bin deps/package deps/docs
        echo "$PWD/deps/bin/python" >deps/bin/pip
        for name in client library tool package/a docs/index; do echo installed >deps/$name; done"#;

    struct Machine {
        _dir: tempfile::TempDir,
        trees: Trees,
        install: PathBuf,
    }

    fn sh(dir: &Path, script: &str) -> io::Result<String> {
        let output = Command::new("sh").args(["-ec", script]).current_dir(dir).output()?;
        if !output.status.success() {
            return Err(io::Error::other(String::from_utf8_lossy(&output.stderr)));
        }
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    }

    impl Machine {
        fn installed(further: &str) -> Self {
            let dir = tempfile::tempdir().unwrap();
            let trees = Trees::of_sources(&dir.path().canonicalize().unwrap());
            let install = trees.installs().path("one");
            fs::create_dir_all(&install).unwrap();
            sh(&install, &format!("{INSTALL}\n{further}")).unwrap();
            Self { _dir: dir, trees, install }
        }

        fn deploy(&self, key: &str, setup: &str) -> io::Result<()> {
            let fill = |dir: &Path, _: &File| {
                fs::create_dir(dir)?;
                let copy =
                    self.trees.install_copy(key, &self.install, Path::new("deps"))?.lend()?;
                sh(dir, setup)?;
                copy.take_back()
            };
            self.trees.ensure(key, Instant::now(), |_| (), fill)
        }

        fn sh(&self, key: &str, script: &str) -> String {
            sh(&self.trees.path(key), script).unwrap()
        }

        /// The names, modes and content of `deps`, apart from the launcher that names its release.
        fn content(&self, key: &str) -> String {
            self.sh(key, CONTENT)
        }
    }

    const CONTENT: &str = "cd deps; find . | sort; find . -perm -100 | sort
        find . -type f ! -name pip | sort | xargs cat";

    #[test]
    fn a_setup_changes_only_its_own_release() {
        let setups = [
            "echo other >deps/client",
            "echo more >>deps/client",
            "chmod +x deps/tool",
            "touch -r deps/client time; echo INSTALLED >deps/client; touch -r time deps/client",
            "rm deps/client; mkdir deps/client; echo new >deps/client/index",
            "rm -r deps/package; echo new >deps/package",
            "mv deps/package deps/renamed; rm deps/tool",
            "mv deps/package swap; mv deps/docs deps/package; mv swap deps/docs",
            "mkdir -p deps/new/deep; echo new >deps/new/deep/file",
            "chmod 700 deps/package",
            "chmod -R a-w deps",
            "rm -r deps; mkdir deps; echo new >deps/only",
        ];
        // The old release of a virtual environment has one link in place of many.
        for (further, count) in [("", setups.len()), ("touch deps/pyvenv.cfg", 2)] {
            for setup in &setups[..count] {
                let machine = Machine::installed(further);
                machine.deploy("old", "true").unwrap();
                let installed = machine.content("old");

                machine.deploy("new", &format!("{setup}\n({CONTENT}) >expected")).unwrap();
                assert_eq!(machine.content("new"), machine.sh("new", "cat expected"), "{setup}");
                assert_eq!(machine.content("old"), installed, "{setup}");

                machine.deploy("next", &format!("({CONTENT}) >seen")).unwrap();
                assert_eq!(machine.sh("next", "cat seen"), installed, "{setup}");
                assert_eq!(machine.content("next"), installed, "{setup}");
                machine.trees.delete_all().unwrap();
            }
        }
    }

    #[test]
    fn only_the_first_setup_gets_a_new_copy_and_releases_share_the_unchanged_files() {
        let machine = Machine::installed("ln -s ../built deps/workspace");
        let setup = "echo $PWD >built; echo new >deps/client; ls -i deps/library >inode";
        machine.deploy("old", setup).unwrap();
        // An open file keeps its number from being used again.
        let spares = machine.trees.root().join("spares");
        let spare = fs::read_dir(spares).unwrap().next().unwrap().unwrap().path();
        let _open = File::open(spare.join(COPY).join("library")).unwrap();
        machine.deploy("new", setup).unwrap();

        assert_eq!(machine.sh("new", "cat inode"), machine.sh("old", "cat inode"));
        assert_eq!(machine.install.join("deps/library").metadata().unwrap().nlink(), 3);
        let own = machine.trees.path("new");
        assert_eq!(
            machine.sh("new", "cat deps/workspace deps/bin/pip"),
            format!("{0}\n{0}/deps/bin/python\n", own.display())
        );
    }

    #[test]
    fn a_file_that_a_setup_has_linked_to_is_out_of_reach_of_the_next_one() {
        let machine = Machine::installed("");
        machine.deploy("old", "ln deps/client asset").unwrap();
        machine.deploy("new", "echo more >>deps/client").unwrap();
        assert_eq!(machine.sh("old", "cat asset deps/client"), "installed\ninstalled\n");
    }

    #[test]
    fn a_setup_that_fails_or_is_interrupted_leaves_nothing_to_the_next_one() {
        let machine = Machine::installed("");
        machine.deploy("old", "true").unwrap();
        let installed = machine.content("old");
        let spoil = "echo new >deps/extra; echo more >>deps/client";

        machine.deploy("new", &format!("{spoil}; false")).unwrap_err();
        machine.deploy("new", &format!("({CONTENT}) >seen")).unwrap();
        assert_eq!(machine.sh("new", "cat seen"), installed);

        fs::create_dir(machine.trees.path("cut")).unwrap();
        let copy = machine.trees.install_copy("cut", &machine.install, Path::new("deps")).unwrap();
        drop(copy.lend().unwrap());
        machine.sh("cut", spoil);
        machine.deploy("cut", &format!("({CONTENT}) >seen")).unwrap();
        assert_eq!(machine.sh("cut", "cat seen"), installed);
    }

    #[test]
    fn an_untouched_virtual_environment_is_one_link_unless_it_leads_to_the_code() {
        for (further, is_link) in [
            ("ln -s /bin/sh deps/bin/python; ln -s package deps/lib64", true),
            ("echo $PWD/src >deps/editable.pth", false),
            ("mkdir src; ln -s ../src deps/own", false),
        ] {
            let machine = Machine::installed(&format!("touch deps/pyvenv.cfg; {further}"));
            machine.deploy("new", "mkdir deps/package/__pycache__").unwrap();
            assert_eq!(machine.trees.path("new").join("deps").is_symlink(), is_link, "{further}");
        }
    }
}
