//! Lists the files of a folder at a bounded cost.
//!
//! Unlike the listing of a snapshot, this need not be complete. It goes breadth first, so that a
//! huge subfolder cannot hide the files beside it, and it skips what it cannot read.

use std::{
    collections::VecDeque,
    fs,
    path::{Path, PathBuf},
    rc::Rc,
};

use executor_source::scan::IGNORE_FILE;
use ignore::gitignore::{Gitignore, GitignoreBuilder};

/// The most entries that are read, ignored ones included.
pub(super) const ENTRIES_MAX: usize = 20_000;
/// One folder may use one of this many parts of the limit.
const FOLDER_SHARE: usize = 4;
/// A later one wins.
const IGNORE_FILES: [&str; 3] = [".git/info/exclude", ".gitignore", IGNORE_FILE];

/// The files below `root` that no ignore file names, in the folders that it `enters`.
pub(super) fn files(root: &Path, limit: usize, enters: impl Fn(&Path) -> bool) -> Vec<PathBuf> {
    // Outside a repository, the folders above belong to something else.
    let top = root.ancestors().position(|dir| dir.join(".git").exists()).unwrap_or(0);
    let above: Vec<_> = root.ancestors().skip(1).take(top).filter_map(rules_of).collect();
    let mut open = VecDeque::from([(root.to_owned(), above)]);
    let mut found = Vec::new();
    let mut left = limit;
    while left > 0
        && let Some((dir, outer)) = open.pop_front()
    {
        let Ok(entries) = fs::read_dir(&dir) else { continue };
        let rules: Vec<_> = rules_of(&dir).into_iter().chain(outer).collect();
        for entry in entries.take(left.min(limit / FOLDER_SHARE)).flatten() {
            left -= 1;
            let path = entry.path();
            let is_dir = entry.file_type().is_ok_and(|kind| kind.is_dir());
            let mut verdicts = rules.iter().map(|rules| rules.matched(&path, is_dir));
            if verdicts
                .find(|verdict| !verdict.is_none())
                .is_some_and(|verdict| verdict.is_ignore())
            {
                continue;
            }
            if !is_dir {
                found.push(path);
            } else if enters(&path) {
                open.push_back((path, rules.clone()));
            }
        }
    }
    found
}

fn rules_of(dir: &Path) -> Option<Rc<Gitignore>> {
    let mut builder = GitignoreBuilder::new(dir);
    for file in IGNORE_FILES.map(|name| dir.join(name)).iter().filter(|file| file.is_file()) {
        // An invalid rule only lets a file count as an edit.
        drop(builder.add(file));
    }
    builder.build().ok().filter(|rules| !rules.is_empty()).map(Rc::new)
}

#[cfg(test)]
mod tests {
    use std::fs;

    #[test]
    fn huge_folders_are_cut_short_and_hide_no_file_above_them() {
        let root = tempfile::tempdir().unwrap();
        for number in 0..400 {
            let dir = root.path().join(format!("data/{}/{}", number % 5, number % 4));
            fs::create_dir_all(&dir).unwrap();
            fs::write(dir.join(number.to_string()), "").unwrap();
        }
        let app = root.path().join("data/app.py");
        fs::write(&app, "").unwrap();
        let found = super::files(root.path(), 100, |_| true);
        assert!(found.contains(&app) && found.len() < 100, "{}", found.len());
    }
}
