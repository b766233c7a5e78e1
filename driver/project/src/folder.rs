//! The files of a project.

use std::{
    cell::OnceCell,
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
};

use driver_config::absolute_path;
use executor_source::scan;
use reconciler_core::tree::CollectTree as _;

use super::meaning::{has_word, is_one_of};

/// A larger file counts as empty.
const FILE_BYTES_MAX: u64 = 4 << 20;
/// The search of the code ends after this much. It starts at the top folder.
const CODE_BYTES_MAX: usize = 16 << 20;
const CODE_ENDINGS: &str =
    "cjs conf cs erb ex exs go ini java js kt mjs php properties py rb rs toml ts yaml yml";
/// Paths with these words are not part of the running application.
const ASIDE: &str = "test tests spec e2e cypress example examples docs doc vendor modules github devcontainer fixtures";

pub struct Folder<'a> {
    pub dir: &'a Path,
    tracked: &'a [PathBuf],
    /// The files that are not ignored, those nearest to the top first.
    files: Vec<String>,
    code: OnceCell<Vec<(String, String)>>,
}

impl<'a> Folder<'a> {
    pub fn open(dir: &'a Path, tracked: &'a [PathBuf]) -> Self {
        let all = scan::not_ignored(&absolute_path(dir), tracked);
        let files = all.iter().filter(|path| dir.join(path).is_file());
        let mut files: Vec<_> = files.filter_map(|path| path.to_str().map(str::to_owned)).collect();
        files.sort_by_key(|path| path.matches('/').count());
        Self { dir, tracked, files, code: OnceCell::new() }
    }

    pub fn has(&self, path: &str) -> bool {
        self.dir.join(path).exists()
    }

    /// The first of the space-separated `paths` that is a file.
    pub fn first<'p>(&self, paths: &'p str) -> Option<&'p str> {
        paths.split(' ').find(|path| self.dir.join(path).is_file())
    }

    pub fn is_tracked(&self, path: &str) -> bool {
        self.tracked.iter().any(|known| known == Path::new(path.trim_start_matches("./")))
    }

    /// The shipped files at or below `path`.
    pub fn below(&self, path: &str) -> impl Iterator<Item = &str> {
        let path = PathBuf::from(path.trim_start_matches("./").trim_end_matches('.'));
        self.files.iter().map(String::as_str).filter(move |file| Path::new(file).starts_with(&path))
    }

    /// The files without tests, examples and documentation.
    pub fn own_files(&self) -> impl Iterator<Item = &str> {
        self.below("").filter(|path| !has_word(path, ASIDE))
    }

    pub fn named(&self, name: &str) -> impl Iterator<Item = &str> {
        let name = name.to_owned();
        self.own_files().filter(move |path| Path::new(path).ends_with(&name))
    }

    /// Empty for a file that is missing or cannot be read.
    pub fn text(&self, file: impl AsRef<Path>) -> String {
        let path = self.dir.join(file);
        let is_readable =
            path.metadata().is_ok_and(|file| file.is_file() && file.len() <= FILE_BYTES_MAX);
        let bytes = if is_readable { fs::read(path).unwrap_or_default() } else { Vec::new() };
        String::from_utf8_lossy(&bytes).trim_start_matches('\u{feff}').to_owned()
    }

    /// The text without the lines that are comments.
    pub fn statements(&self, file: impl AsRef<Path>) -> String {
        let text = self.text(file);
        let lines = text
            .lines()
            .filter(|line| !["#", "//"].iter().any(|mark| line.trim_start().starts_with(mark)));
        lines.collect::<Vec<_>>().join("\n")
    }

    pub fn mentions(&self, file: impl AsRef<Path>, parts: &[&str]) -> bool {
        let text = self.statements(file);
        parts.iter().any(|part| text.contains(part))
    }

    /// The path and the statements of each file with code or settings.
    pub fn code(&self) -> &[(String, String)] {
        self.code.get_or_init(|| {
            let mut all = Vec::new();
            let mut bytes = 0;
            for path in self.own_files().filter(|path| !has_word(path, "compose lock min cluster"))
            {
                if bytes < CODE_BYTES_MAX
                    && is_one_of(path.rsplit('.').next().unwrap_or_default(), CODE_ENDINGS)
                {
                    let text = self.statements(path);
                    bytes += text.len();
                    all.push((path.to_owned(), text));
                }
            }
            all
        })
    }

    /// The variables that the code seems to read.
    pub fn variables(&self) -> BTreeSet<String> {
        // A formatter may put the name on the line after the call.
        let texts: Vec<_> = self.code().iter().map(|(_, text)| text.replace("(\n", "(")).collect();
        let lines = texts.iter().flat_map(|text| text.lines());
        lines.flat_map(variables_in).map(str::to_owned).collect_tree()
    }
}

fn variables_in(line: &str) -> Vec<&str> {
    let is_name = |c: char| c.is_ascii_uppercase() || c.is_ascii_digit() || c == '_';
    let reads = ["env", "Env", "ENV", "config(", "${"].iter().any(|call| line.contains(call));
    // A table of options has one in each line.
    if !reads && !line.trim_start().starts_with('"') {
        return Vec::new();
    }
    let parts = line.split(['"', '\'', '.', '{']).skip(1);
    let names = parts.filter_map(|part| part.trim_start().split(|c| !is_name(c)).next());
    names.filter(|name| name.len() > 3 && name.starts_with(char::is_alphabetic)).collect()
}
