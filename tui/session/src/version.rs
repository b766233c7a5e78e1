//! Names a build of Levelhead, and tells which of two is older.

use std::{fmt, sync::OnceLock};

use reconciler_core::{leadership::is_older, time::Timestamp};
use serde::{Deserialize, Serialize};

/// The number of digits of a commit in text for people.
const COMMIT_DIGITS: usize = 8;

static OWN: OnceLock<Build> = OnceLock::new();

/// The output of `levelhead version --json`. The commit is unknown up to 0.1.2, and in a build from
/// files that did not come from git.
#[derive(Debug, Serialize, Deserialize)]
pub struct Build {
    pub version: String,
    pub commit: Option<String>,
    pub committed_at: Option<Timestamp>,
}

impl Build {
    /// Records the commit of this program: its id and its time in seconds, or nothing.
    pub fn set_own_commit(commit: &str) {
        OWN.get_or_init(|| Self::new(env!("CARGO_PKG_VERSION"), commit));
    }

    pub fn own() -> &'static Self {
        OWN.get_or_init(|| Self::new(env!("CARGO_PKG_VERSION"), ""))
    }

    fn new(version: &str, commit: &str) -> Self {
        let mut words = commit.split_whitespace();
        let commit = words.next().map(str::to_owned);
        let seconds = words.next().and_then(|word| word.parse::<u64>().ok());
        let committed_at =
            seconds.map(|seconds| Timestamp::from_millis(seconds.saturating_mul(1000)));
        Self { version: version.to_owned(), commit, committed_at }
    }

    /// Compares the versions and, within one version, the times of the commits if both are known.
    pub fn is_older_than(&self, other: &Self) -> bool {
        match (self.committed_at, other.committed_at) {
            (Some(own), Some(theirs)) if self.version == other.version => own < theirs,
            _ => is_older(&self.version, &other.version),
        }
    }
}

impl fmt::Display for Build {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Version 0.1.2 reads the number from the start of this text.
        match &self.commit {
            Some(commit) => write!(f, "{} ({commit:.COMMIT_DIGITS$})", self.version),
            None => f.write_str(&self.version),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Build;

    #[test]
    fn builds_are_ordered_by_version_and_then_by_commit() {
        let ordered = [
            serde_json::from_str(r#"{"version":"0.1.0"}"#).unwrap(),
            Build::new("0.1.3", "b 20"),
            Build::new("0.1.3", "a 100"),
            Build::new("0.1.10", "c 10"),
        ];
        for (position, build) in ordered.iter().enumerate() {
            for (other_position, other) in ordered.iter().enumerate() {
                assert_eq!(
                    build.is_older_than(other),
                    position < other_position,
                    "{build}, {other}"
                );
            }
        }
        let unknown = Build::new("0.1.3", "");
        assert!(!unknown.is_older_than(&ordered[1]) && !ordered[1].is_older_than(&unknown));
    }

    #[test]
    fn the_text_has_the_commit_if_it_is_known() {
        assert_eq!(Build::new("0.1.3", "0123456789abcdef 5").to_string(), "0.1.3 (01234567)");
        assert_eq!(Build::new("0.1.3", "").to_string(), "0.1.3");
    }
}
