//! The copy of the cluster file that the console opens in an editor.
//!
//! A driver applies its file whenever that changes, so the file itself is written only after the
//! plan was confirmed. Until then the copy stays in the state directory, beside the text that it
//! started from.

use std::{
    fs::{self, File},
    io::{self, ErrorKind, Write as _},
    os::unix::fs::OpenOptionsExt as _,
    path::{Path, PathBuf},
};

use driver_config::Source;
use rustix::fs::{Access, access};
use tui_inspect::export;

pub(crate) struct FileCopy {
    file: PathBuf,
    path: PathBuf,
    base: PathBuf,
}

impl FileCopy {
    pub(super) fn new(file: &Path, state_dir: &Path) -> Self {
        let (path, base) = (state_dir.join("edit.toml"), state_dir.join("edit.base"));
        Self { file: file.to_owned(), path, base }
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// Makes the copy, unless there is one of the file as it is now and `fresh` is not set. An
    /// earlier edit is moved aside, and its new path returned.
    pub(super) fn prepare(&self, fresh: bool) -> io::Result<Option<PathBuf>> {
        let text = fs::read(&self.file)?;
        let (copy, base) = (read_if_present(&self.path)?, read_if_present(&self.base)?);
        if copy.is_some() && base.as_ref() == Some(&text) && !fresh {
            return Ok(None);
        }
        let has_edit = copy.as_ref().is_some_and(|copy| *copy != text) && copy != base;
        let mut names = (1..u32::MAX).map(|nth| self.path.with_extension(format!("{nth}.toml")));
        let aside = names.find(|path| !path.exists()).filter(|_| has_edit);
        if let Some(aside) = &aside {
            fs::rename(&self.path, aside)?;
        }
        write_private(&self.path, &text)?;
        write_private(&self.base, &text)?;
        Ok(aside)
    }

    /// The text before and after the edit.
    pub(super) fn texts(&self) -> io::Result<(String, String)> {
        Ok((fs::read_to_string(&self.base)?, fs::read_to_string(&self.path)?))
    }

    /// Records that `text` is planned as `digest`, which also covers overlays and variables.
    pub(super) fn note_planned(&self, digest: &str, text: &str) -> io::Result<()> {
        write_private(&self.planned(), fingerprint(digest, text).as_bytes())
    }

    fn planned(&self) -> PathBuf {
        self.path.with_extension("planned")
    }

    /// Returns the copy's text if it was planned as `digest` and can replace the file without
    /// undoing another change. Otherwise returns the reason.
    pub(crate) fn to_save(&self, digest: &str) -> Result<String, String> {
        let (file, copy) = (self.file.display(), self.path.display());
        let (base, text) = self.texts().map_err(|error| format!("cannot read {copy}: {error}"))?;
        if !fs::read_to_string(self.planned()).is_ok_and(|it| it == fingerprint(digest, &text)) {
            return Err(format!("{copy} has changed since the plan was made"));
        }
        let now = fs::read(&self.file).map_err(|error| format!("cannot read {file}: {error}"))?;
        if now != base.as_bytes() {
            return Err(format!("{file} has changed since you began to edit it"));
        }
        let writable = fs::canonicalize(&self.file).and_then(|real| {
            access(&real, Access::WRITE_OK)?;
            Ok(access(real.parent().unwrap_or(&real), Access::WRITE_OK)?)
        });
        writable.map_err(|error| format!("cannot write {file}: {error}"))?;
        Ok(text)
    }

    /// Writes `text` to the file and removes the copy.
    pub(crate) fn save(&self, text: &str) -> Result<(), String> {
        export::replace(&self.file, text).map_err(|error| {
            let (file, copy) = (self.file.display(), self.path.display());
            format!("applied, but cannot write {file}: {error}; copy {copy} over it")
        })?;
        self.remove_if(text);
        Ok(())
    }

    /// Removes the copy if it holds exactly `text`.
    pub(super) fn remove_if(&self, text: &str) {
        if !fs::read(&self.path).is_ok_and(|copy| copy == text.as_bytes()) {
            return;
        }
        for path in [&self.path, &self.base, &self.planned()].into_iter().filter(|it| it.exists()) {
            if let Err(error) = fs::remove_file(path) {
                tracing::warn!(%error, "cannot remove {}", path.display());
            }
        }
    }

    /// Says where the edit is.
    pub(crate) fn kept(&self) -> String {
        format!("your edit is kept in {}", self.path.display())
    }
}

fn read_if_present(path: &Path) -> io::Result<Option<Vec<u8>>> {
    match fs::read(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        read => read.map(Some),
    }
}

fn fingerprint(digest: &str, text: &str) -> String {
    format!("{digest} {}\n", Source::new("", text).digest)
}

fn write_private(path: &Path, bytes: &[u8]) -> io::Result<()> {
    File::options().write(true).create(true).truncate(true).mode(0o600).open(path)?.write_all(bytes)
}
