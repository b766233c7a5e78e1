//! The files that a group's `watch` names.

use std::path::{Component, Path, PathBuf};

use ignore::gitignore::{Gitignore, GitignoreBuilder};

/// Folders that tools fill. They hold no edits, even in a project without a `.gitignore`.
const SCRATCH_FOLDERS: [&str; 12] = [
    ".git",
    ".hg",
    ".idea",
    ".jj",
    ".mypy_cache",
    ".pytest_cache",
    ".ruff_cache",
    ".svn",
    ".tox",
    ".venv",
    "__pycache__",
    "node_modules",
];
const SCRATCH_STARTS: [&str; 5] = ["#", ".#", ".DS_Store", ".goutputstream-", ".~lock."];
const SCRATCH_ENDS: [&str; 6] = ["~", "-journal", "-shm", "-wal", "___jb_old___", "___jb_tmp___"];
const SCRATCH_EXTENSIONS: [&str; 19] = [
    "aof", "bak", "bck", "crswap", "db", "err", "kate-swp", "log", "out", "pid", "pyc", "rdb",
    "sqlite", "sqlite3", "swn", "swo", "swp", "swx", "tmp",
];

/// True for a file or folder that an editor or a running program writes beside the code.
pub fn is_scratch(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    // A rotated log ends in a number or a date.
    let unrotated = name.trim_end_matches(|c: char| c.is_ascii_digit() || ".-_".contains(c));
    let extension =
        |name: &str| name.rsplit_once('.').map_or("", |(_, last)| last).to_ascii_lowercase();
    let is_among_logs =
        path.parent().is_some_and(|dir| dir.ends_with("log") || dir.ends_with("logs"));
    let has_scratch_name = SCRATCH_STARTS.iter().any(|start| name.starts_with(start))
        || SCRATCH_ENDS.iter().any(|end| name.ends_with(end))
        || SCRATCH_EXTENSIONS.contains(&extension(&name).as_str())
        || matches!(extension(unrotated).as_str(), "log" | "tmp")
        || (is_among_logs && matches!(extension(unrotated).as_str(), "" | "json" | "jsonl" | "txt"))
        // Vim tests a folder with this file.
        || name == "4913";
    SCRATCH_FOLDERS.contains(&&*name) || (has_scratch_name && !path.is_dir())
}

/// Patterns as in `.gitignore`, which may also start with `./` or `../`.
#[derive(Clone, Debug)]
pub struct Patterns(Vec<Pattern>);

#[derive(Clone, Debug)]
struct Pattern {
    /// The folder that its `..` lead to.
    top: PathBuf,
    /// Every match is this path, or lies below it.
    start: PathBuf,
    glob: Gitignore,
    excludes: bool,
}

impl Pattern {
    fn new(base: &Path, text: &str) -> Result<Self, ignore::Error> {
        let path = text.strip_prefix('!').unwrap_or(text);
        let mut is_anchored = path.trim_end_matches('/').contains('/');
        let mut top = base.to_owned();
        let mut below = PathBuf::new();
        for part in Path::new(path).components() {
            match part {
                Component::Normal(name) => below.push(name),
                Component::ParentDir => {
                    if !below.pop() {
                        top.pop();
                    }
                }
                Component::CurDir | Component::RootDir | Component::Prefix(_) => {}
            }
        }
        if below.as_os_str().is_empty() {
            below.push("*");
            is_anchored = false;
        }
        let mut start = top.clone();
        if is_anchored {
            let is_literal = |name: &&std::ffi::OsStr| {
                !name.to_string_lossy().contains(['*', '?', '[', '{', '\\'])
            };
            start.extend(below.iter().take_while(is_literal));
        }
        let line = format!("{}/{}", if is_anchored { "" } else { "**" }, below.display());
        let glob = GitignoreBuilder::new("").add_line(None, &line)?.build()?;
        Ok(Self { top, start, glob, excludes: text.starts_with('!') })
    }

    fn matches(&self, path: &Path) -> bool {
        let below = path.strip_prefix(&self.top);
        below.is_ok_and(|below| self.glob.matched_path_or_any_parents(below, false).is_ignore())
    }
}

impl Patterns {
    /// `base` is the absolute path of the folder in which they start.
    pub fn new(base: &Path, patterns: &[String]) -> Result<Self, ignore::Error> {
        patterns.iter().map(|text| Pattern::new(base, text)).collect::<Result<_, _>>().map(Self)
    }

    /// The last pattern that matches the file, or a folder above it, decides.
    pub fn matches(&self, path: &Path) -> bool {
        self.0
            .iter()
            .rfind(|pattern| pattern.matches(path))
            .is_some_and(|pattern| !pattern.excludes)
    }

    /// False if no match can be in or below `folder`.
    pub fn may_match_in(&self, folder: &Path) -> bool {
        for pattern in self.0.iter().rev() {
            if pattern.excludes && pattern.matches(folder) {
                return false;
            }
            if !pattern.excludes
                && (folder.starts_with(&pattern.start) || pattern.start.starts_with(folder))
            {
                return true;
            }
        }
        false
    }

    /// The highest folder that a pattern starts in.
    pub fn top(&self) -> Option<&Path> {
        self.0.iter().map(|pattern| pattern.top.as_path()).min()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_name_files_as_people_write_them() {
        for (patterns, matched, other) in [
            ("**/*.py", "app/a.py", "b.py"),
            ("*.{py,html}", "app/x/a.html", "app/a.css"),
            (".", "app/x/a", "a"),
            ("./src", "app/src/x/a", "app/x/src/a"),
            ("/src/", "app/src/a", "app/srcs/a"),
            ("src", "app/x/src/a", "app/a"),
            ("../lib/**/*.rs", "lib/x/a.rs", "app/lib/a.rs"),
            ("*.py !tests", "app/a.py", "app/tests/a.py"),
            (". !docs docs/conf.py", "app/docs/conf.py", "app/docs/a.py"),
        ] {
            let texts: Vec<_> = patterns.split(' ').map(str::to_owned).collect();
            let parsed = Patterns::new(Path::new("/home/app"), &texts).unwrap();
            let matched = Path::new("/home").join(matched);
            assert!(parsed.matches(&matched), "{patterns}");
            assert!(matched.ancestors().skip(1).all(|dir| parsed.may_match_in(dir)), "{patterns}");
            assert!(!parsed.matches(&Path::new("/home").join(other)), "{patterns}");
        }
    }

    #[test]
    fn scratch_files_are_told_from_code() {
        let scratch = ".a.py.swp a.py~ .#a.py 4913 a.py.tmp.81.2 a.log a.log.2026-01-31 logs/web.txt \
                       db.sqlite3 db.sqlite3-journal node_modules";
        for name in scratch.split(' ') {
            assert!(is_scratch(Path::new(name)), "{name}");
        }
        for name in ["log.py", "logs/views.py", "db", "db.py", "404.html", "a.log.ts"] {
            assert!(!is_scratch(Path::new(name)), "{name}");
        }
    }
}
