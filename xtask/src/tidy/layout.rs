//! Keeps files and folders small enough to read.

use std::collections::BTreeMap;

use syn::Item;

use super::files::File;

const LINES_MAX: usize = 400;
const FILES_PER_FOLDER_MAX: usize = 16;

pub(super) fn check(files: &[File]) -> Vec<String> {
    let mut findings = Vec::new();
    let mut folders: BTreeMap<&str, usize> = BTreeMap::new();
    for File { path, text, syntax } in files {
        let Some(syntax) = syntax else { continue };
        let (folder, name) = path.rsplit_once('/').unwrap_or((".", path));
        *folders.entry(folder).or_default() += 1;
        let lines = text.lines().count();
        if lines > LINES_MAX {
            findings.push(format!("{path}: {lines} lines, limit {LINES_MAX}; split it by subject"));
        }
        if !text.starts_with("//! ") {
            findings.push(format!("{path}: start with a `//!` comment that says what it does"));
        }
        if name == "mod.rs" && !syntax.items.iter().all(is_declaration) {
            findings.push(format!("{path}: keep only `mod` and `use` declarations here"));
        }
    }
    for (folder, count) in folders.iter().filter(|(_, count)| **count > FILES_PER_FOLDER_MAX) {
        findings.push(format!("{folder}: {count} Rust files, limit {FILES_PER_FOLDER_MAX}"));
    }
    findings
}

fn is_declaration(item: &Item) -> bool {
    matches!(item, Item::Use(_) | Item::Mod(syn::ItemMod { content: None, .. }))
}

#[cfg(test)]
mod tests {
    use super::{FILES_PER_FOLDER_MAX, File, LINES_MAX, check};

    fn count(path: &str, text: &str) -> usize {
        check(&[File::new(path, text).unwrap()]).len()
    }

    #[test]
    fn files_are_checked() {
        assert_eq!(count("a/b.rs", &"//! A.\n".repeat(LINES_MAX)), 0);
        assert_eq!(count("a/b.rs", &"//! A.\n".repeat(LINES_MAX + 1)), 1);
        assert_eq!(count("a/b.rs", "fn f() {}"), 1);
        assert_eq!(count("a/mod.rs", "//! A.\n#[cfg(test)] mod b; pub use b::*;"), 0);
        assert_eq!(count("a/mod.rs", "//! A.\nmod b { fn f() {} }"), 1);
    }

    #[test]
    fn crowded_folder_is_found() {
        let file = |n| File::new(&format!("a/{n}.rs"), "//! A.").unwrap();
        let files: Vec<File> = (0..=FILES_PER_FOLDER_MAX).map(file).collect();
        assert_eq!(check(&files).len(), 1);
        assert_eq!(check(&files[1..]).len(), 0);
    }
}
