//! The files of a project.

use std::{
    fs,
    path::{Path, PathBuf},
};

use driver_config::absolute_path;
use executor_source::scan;

use super::meaning::has_word;

/// A larger file counts as empty.
const FILE_BYTES_MAX: u64 = 4 << 20;
/// Folders with these words are not part of the running application.
const ASIDE: &str = "test tests spec e2e cypress example examples docs doc vendor modules github devcontainer fixtures";

#[derive(Clone)]
pub struct Folder {
    pub dir: PathBuf,
    /// Its path from the cluster file.
    pub within: String,
    /// The files that git tracks, from the cluster file.
    tracked: Vec<PathBuf>,
    /// The files that are not ignored, those nearest to the top first.
    files: Vec<String>,
}

impl Folder {
    pub fn open(dir: &Path, tracked: &[PathBuf]) -> Self {
        let all = scan::not_ignored(&absolute_path(dir), tracked);
        let files = all.iter().filter(|path| dir.join(path).is_file());
        let mut files: Vec<_> = files.filter_map(|path| path.to_str().map(str::to_owned)).collect();
        files.sort_by_key(|path| path.matches('/').count());
        Self { dir: dir.to_owned(), within: ".".to_owned(), tracked: tracked.to_vec(), files }
    }

    /// The part of the project in the subfolder `path`.
    #[must_use]
    pub fn inside(&self, path: &str) -> Self {
        if path == "." {
            return self.clone();
        }
        let prefix = format!("{path}/");
        let files = self.files.iter().filter_map(|file| file.strip_prefix(&prefix));
        let files = files.map(str::to_owned).collect();
        Self { dir: self.dir.join(path), within: path.to_owned(), files, ..self.clone() }
    }

    pub fn has(&self, path: &str) -> bool {
        self.dir.join(path).exists()
    }

    /// The first of the space-separated `paths` that is a file.
    pub fn first<'p>(&self, paths: &'p str) -> Option<&'p str> {
        paths.split(' ').find(|path| self.dir.join(path).is_file())
    }

    pub fn is_tracked(&self, path: &str) -> bool {
        self.tracked.contains(&scan::normalized(&Path::new(&self.within).join(path)))
    }

    /// The shipped files at or below `path`.
    pub fn below(&self, path: &str) -> impl Iterator<Item = &str> + use<'_> {
        let path = scan::normalized(Path::new(path));
        self.files.iter().map(String::as_str).filter(move |file| Path::new(file).starts_with(&path))
    }

    pub fn has_files(&self, path: &str) -> bool {
        self.below(path).next().is_some()
    }

    /// The files outside tests, examples and documentation.
    pub fn own_files(&self) -> impl Iterator<Item = &str> {
        self.below("").filter(|path| !has_word(Self::parent(path), ASIDE))
    }

    pub fn named(&self, name: &str) -> impl Iterator<Item = &str> {
        self.own_files().filter(move |path| Path::new(path).ends_with(name))
    }

    /// The folder of `path`, which is `.` at the top.
    pub fn parent(path: &str) -> &str {
        path.rsplit_once('/').map_or(".", |(parent, _)| parent)
    }

    /// Empty for a file that is missing or cannot be read.
    pub fn text(&self, file: &str) -> String {
        let path = self.dir.join(file);
        let is_readable =
            path.metadata().is_ok_and(|file| file.is_file() && file.len() <= FILE_BYTES_MAX);
        let bytes = if is_readable { fs::read(path).unwrap_or_default() } else { Vec::new() };

        // `pip freeze > requirements.txt` writes UTF-16 in PowerShell.
        let unit = match bytes[..] {
            [0xff, 0xfe, ..] => u16::from_le_bytes,
            [0xfe, 0xff, ..] => u16::from_be_bytes,
            _ => return String::from_utf8_lossy(&bytes).trim_start_matches('\u{feff}').to_owned(),
        };
        let units: Vec<_> = bytes.as_chunks().0.iter().skip(1).map(|pair| unit(*pair)).collect();
        String::from_utf16_lossy(&units)
    }

    /// The text without the lines that are comments.
    pub fn statements(&self, file: &str) -> String {
        let is_comment = |line: &str| line.starts_with('#') || line.starts_with("//");
        let text = self.text(file);
        text.lines().filter(|line| !is_comment(line.trim_start())).collect::<Vec<_>>().join("\n")
    }

    pub fn mentions(&self, file: &str, parts: &[&str]) -> bool {
        let text = self.statements(file);
        parts.iter().any(|part| text.contains(part))
    }
}
