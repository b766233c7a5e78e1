//! Keeps files, folders and crates small enough to read.

use std::collections::BTreeMap;

use syn::Item;

use super::{
    files::File,
    size::{lines_of_code, product_crate},
};

/// Lines of code in a file.
const LINES_MAX: usize = 700;
const FILES_PER_FOLDER_MAX: usize = 24;
/// Lines of code in a crate. At the limit, cut the crate by subject.
const CRATE_LINES_MAX: usize = 8_000;

pub(super) fn check(files: &[File]) -> Vec<String> {
    let mut findings = Vec::new();
    let mut folders: BTreeMap<&str, usize> = BTreeMap::new();
    for File { path, text, syntax } in files {
        let Some(syntax) = syntax else { continue };
        let (folder, name) = path.rsplit_once('/').unwrap_or((".", path));
        *folders.entry(folder).or_default() += 1;
        let lines = lines_of_code(text);
        if lines > LINES_MAX {
            findings.push(format!(
                "{path}: {lines} lines of code, limit {LINES_MAX}; split it by subject"
            ));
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
    findings.extend(wrappers(files));
    findings.extend(large_crates(files));
    findings.extend(unbuilt_tests(files));
    findings
}

/// Finds folders that hold nothing but `mod.rs` and one other Rust file.
fn wrappers(files: &[File]) -> impl Iterator<Item = String> {
    let folders = files.iter().filter(|file| !file.is_test());
    let folders = folders.filter_map(|file| file.path.strip_suffix("mod.rs"));
    let holds_one =
        |folder: &&str| files.iter().filter(|file| file.path.starts_with(*folder)).count() == 2;
    folders.filter(holds_one).map(|folder| format!("{folder}: wraps one file; make it that file"))
}

fn large_crates(files: &[File]) -> impl Iterator<Item = String> {
    let mut lines: BTreeMap<&str, usize> = BTreeMap::new();
    for file in files {
        if let Some(name) = product_crate(&file.path) {
            *lines.entry(name).or_default() += lines_of_code(&file.text);
        }
    }
    lines.retain(|_, count| *count > CRATE_LINES_MAX);
    lines.into_iter().map(|(name, count)| {
        format!("{name}: {count} lines of code, limit {CRATE_LINES_MAX}; split the crate")
    })
}

/// A crate without unit tests sets `test = false`, so that CI does not compile it twice. Finds the tests
/// that this would silently leave out.
fn unbuilt_tests(files: &[File]) -> Vec<String> {
    // tidy: reads Cargo manifests and Rust source
    let mut findings = Vec::new();
    for manifest in files.iter().filter(|file| file.text.contains("\ntest = false\n")) {
        let Some(folder) = manifest.path.strip_suffix("Cargo.toml") else { continue };
        let source = format!("{folder}src/");
        for file in files.iter().filter(|file| file.path.starts_with(&source)) {
            if file.text.contains("#[cfg(test)]") {
                findings
                    .push(format!("{}: remove `test = false` from {}", file.path, manifest.path));
            }
        }
    }
    findings
}

fn is_declaration(item: &Item) -> bool {
    matches!(item, Item::Use(_) | Item::Mod(syn::ItemMod { content: None, .. }))
}

#[cfg(test)]
mod tests {
    use super::{CRATE_LINES_MAX, FILES_PER_FOLDER_MAX, File, LINES_MAX, check};

    fn count(path: &str, text: &str) -> usize {
        check(&[File::new(path, text).unwrap()]).len()
    }

    /// A file with this many lines of code, and twice as many others.
    fn code(lines: usize) -> String {
        format!("//! A.\n{}", "\n// B.\nuse a;\n".repeat(lines))
    }

    #[test]
    fn files_are_checked() {
        assert_eq!(count("a/b.rs", &code(LINES_MAX)), 0);
        assert_eq!(count("a/b.rs", &code(LINES_MAX + 1)), 1);
        assert_eq!(count("a/b.rs", "fn f() {}"), 1);
        assert_eq!(count("a/mod.rs", "//! A.\n#[cfg(test)] mod b; pub use b::*;"), 0);
        assert_eq!(count("a/mod.rs", "//! A.\nmod b { fn f() {} }"), 1);
    }

    #[test]
    fn folder_with_one_file_is_found() {
        let files = ["a/mod.rs", "a/b.rs", "a/c.rs"].map(|path| File::new(path, "//! A.").unwrap());
        assert_eq!(check(&files).len(), 0);
        assert_eq!(check(&files[..2]).len(), 1);
    }

    #[test]
    fn unit_tests_that_would_not_be_built_are_found() {
        for (setting, expected) in [("test = false", 1), ("doctest = false", 0)] {
            let manifest = File::new("a/Cargo.toml", &format!("[lib]\n{setting}\n")).unwrap();
            let source = File::new("a/src/lib.rs", "//! A.\n#[cfg(test)] mod tests {}").unwrap();
            assert_eq!(check(&[manifest, source]).len(), expected, "{setting}");
        }
    }

    #[test]
    fn large_crate_is_found() {
        let text = code(LINES_MAX);
        let file = |n| File::new(&format!("driver/api/src/{n}/a.rs"), &text).unwrap();
        let files: Vec<File> = (0..=CRATE_LINES_MAX / LINES_MAX).map(file).collect();
        assert_eq!(check(&files).len(), 1);
        assert_eq!(check(&files[1..]).len(), 0);
    }

    #[test]
    fn crowded_folder_is_found() {
        let file = |n| File::new(&format!("a/{n}.rs"), "//! A.").unwrap();
        let files: Vec<File> = (0..=FILES_PER_FOLDER_MAX).map(file).collect();
        assert_eq!(check(&files).len(), 1);
        assert_eq!(check(&files[1..]).len(), 0);
    }
}
