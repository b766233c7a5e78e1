//! Finds text that should not be committed: unfinished-work markers and one machine's paths.

use super::files::File;

/// Written in halves, so that this file does not match.
const MARKERS: [&str; 2] = [concat!("FIX", "ME"), concat!("TO", "DO")];
const MACHINE_PATHS: [&str; 2] = [concat!("/wo", "rk/"), concat!("/ro", "ot/")];

pub(super) fn check(files: &[File]) -> Vec<String> {
    let mut findings = Vec::new();
    for file in files.iter().filter(|file| file.path != "Cargo.lock") {
        for (line, number) in file.text.lines().zip(1..) {
            let words = line.split(|c: char| !c.is_alphanumeric() && !"/_.~-}>".contains(c));
            let is_banned = |word: &&str| {
                MARKERS.contains(word) || MACHINE_PATHS.iter().any(|path| word.starts_with(path))
            };
            let banned = words.filter(is_banned);
            findings.extend(banned.map(|word| format!("{}:{number}: remove `{word}`", file.path)));
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::{File, MACHINE_PATHS, MARKERS, check};

    #[test]
    fn only_whole_words_and_path_starts_match() {
        let count = |text: String| check(&[File::new("a.md", &text).unwrap()]).len();
        assert_eq!(count(format!("{}: later", MARKERS[0])), 1);
        assert_eq!(count(format!("MAS{}N", MARKERS[1])), 0);
        assert_eq!(count(format!("cd \"{}x\"", MACHINE_PATHS[0])), 1);
        assert_eq!(count(format!("{{dir}}{}x", MACHINE_PATHS[0])), 0);
    }
}
