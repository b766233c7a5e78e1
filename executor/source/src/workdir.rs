//! Gives each run of a job its own copy of a release, so that it finds no file of another run or trial.
//!
//! The copy is `{data}/.levelhead/work`. That of the run before is `previous-work`, and older ones are deleted.

use std::{
    collections::HashSet,
    fs::{self, File},
    io,
    os::unix::fs::symlink,
    path::{Path, PathBuf},
};

use executor_util::atomic_file::{if_found, write_private};
use serde::{Deserialize, Serialize};

use crate::{
    Trees,
    files::{remove_tree, sync_all},
};

/// Names a folder for downloads, which lasts as long as the machine.
pub const CACHE_VAR: &str = "LEVELHEAD_CACHE";
const WORK: &str = ".levelhead/work";
const PREVIOUS: &str = ".levelhead/previous-work";
/// Written last.
const MARKER: &str = ".levelhead/work.json";
/// A larger file that a setup has made is taken for a download, and is not copied.
const COPY_MAX: u64 = 64 << 20;

#[derive(PartialEq, Serialize, Deserialize)]
struct Marker {
    key: String,
    run: String,
}

fn marker(data: &Path) -> Option<Marker> {
    serde_json::from_slice(&fs::read(data.join(MARKER)).ok()?).ok()
}

/// Makes `link`, in the copy that `data` has, lead to `target`.
pub fn link_input(data: &Path, link: &Path, target: &Path) -> io::Result<()> {
    let path = data.join(WORK).join(link);
    fs::create_dir_all(path.with_file_name(""))?;
    if path.is_symlink() {
        fs::remove_file(&path)?;
    } else if path.exists() {
        // The job has made it before the file listed this input.
        fs::rename(&path, path.with_extension("replaced"))?;
    }
    symlink(target, path)
}

struct Copy<'a> {
    from: PathBuf,
    to: PathBuf,
    /// The files that the release had when it was made. Others were written by nodes.
    listed: Option<HashSet<&'a str>>,
    is_code: &'a dyn Fn(&Path) -> bool,
}

impl Copy<'_> {
    fn add(&self, path: &Path) -> io::Result<()> {
        let from = self.from.join(path);
        let to = self.to.join(path);
        let found = from.symlink_metadata()?;
        let name = path.to_string_lossy();
        if found.is_symlink() {
            symlink(fs::read_link(from)?, to)?;
        } else if found.is_dir() && path.parent().is_some() && from.join("pyvenv.cfg").exists() {
            // It is large, and its programs have its path in them.
            symlink(from, to)?;
        } else if found.is_dir() {
            fs::create_dir_all(to)?;
            for entry in fs::read_dir(from)? {
                self.add(&path.join(entry?.file_name()))?;
            }
        } else if found.is_file()
            && (name.contains('\n') || self.listed.as_ref().is_none_or(|all| all.contains(&*name)))
        {
            let is_download = found.len() > COPY_MAX && !(self.is_code)(path);
            if !is_download || fs::hard_link(&from, &to).is_err() {
                fs::copy(from, &to)?;
                File::open(to)?.set_modified(found.modified()?)?;
            }
        }
        Ok(())
    }
}

impl Trees {
    pub fn cache(&self) -> PathBuf {
        self.dir.join("cache")
    }

    /// The copy of the release `key` that `data` has, if any.
    pub fn workdir(key: &str, data: &Path) -> Option<PathBuf> {
        (marker(data)?.key == key).then(|| data.join(WORK))
    }

    /// Makes the copy for `run`, unless `data` has it.
    pub fn ensure_workdir(
        &self,
        key: &str,
        data: &Path,
        run: &str,
        is_code: &dyn Fn(&Path) -> bool,
    ) -> io::Result<()> {
        fs::create_dir_all(self.cache())?;
        let wanted = Marker { key: key.to_owned(), run: run.to_owned() };
        let to = data.join(WORK);
        match marker(data) {
            Some(found) if to.exists() && found == wanted => return Ok(()),
            Some(_) if to.exists() => {
                remove_tree(&data.join(PREVIOUS))?;
                fs::rename(&to, data.join(PREVIOUS))?;
            }
            Some(_) | None => remove_tree(&to)?,
        }
        if_found(fs::remove_file(data.join(MARKER)))?;
        let text = if_found(fs::read_to_string(self.beside(key, "files")))?;
        // Each line ends with a size and two parts of a time.
        let listed = text
            .as_ref()
            .map(|text| text.lines().filter_map(|line| line.rsplitn(4, ' ').last()).collect());
        Copy { from: std::path::absolute(self.path(key))?, to, listed, is_code }
            .add(Path::new(""))?;
        sync_all(data)?;
        write_private(&data.join(MARKER), &serde_json::to_vec(&wanted)?)
    }
}
