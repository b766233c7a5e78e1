//! The parts of `status --json` and `history --json` that the walk compares with reality.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;

use super::project::Version;

#[derive(Deserialize)]
pub(super) struct Status {
    pub(super) state: String,
    pub(super) driver: Option<Driver>,
    pub(super) nodes: Vec<Node>,
    #[serde(default)]
    pub(super) resources: serde_json::Value,
}

#[derive(Deserialize)]
pub(super) struct Driver {
    pub(super) pid: i32,
}

#[derive(Deserialize)]
pub(super) struct Node {
    pub(super) slot: String,
    pub(super) off: bool,
}

#[derive(Deserialize)]
pub(super) struct History {
    releases: Vec<Release>,
}

#[derive(Deserialize)]
struct Release {
    number: u64,
    message: Option<String>,
    author: String,
    result: String,
    #[serde(default)]
    serving: bool,
    preparation: Option<serde_json::Value>,
    groups: Vec<Change>,
}

/// A group's move between two revisions.
#[derive(Deserialize)]
struct Change {
    group: String,
    from: Option<String>,
    to: Option<String>,
    /// For a rollback, a release that had the code.
    restores: Option<u64>,
    current: bool,
}

impl History {
    pub(super) fn newest(&self) -> u64 {
        self.releases.iter().map(|release| release.number).max().unwrap_or(0)
    }

    /// True if a release has not ended yet.
    pub(super) fn is_open(&self) -> bool {
        let open = ["in-progress", "paused", "held"];
        self.releases.iter().any(|release| open.contains(&release.result.as_str()))
    }

    pub(super) fn result_of(&self, number: u64) -> Option<&str> {
        let release = self.releases.iter().find(|release| release.number == number)?;
        Some(&release.result)
    }

    /// The release that is said to serve.
    pub(super) fn serving(&self) -> Option<u64> {
        self.releases.iter().find(|release| release.serving).map(|release| release.number)
    }

    pub(super) fn is_preparing(&self) -> bool {
        self.releases
            .iter()
            .any(|release| release.preparation.is_some() && release.result != "failed")
    }

    pub(super) fn failed(&self) -> BTreeSet<u64> {
        let failed = self.releases.iter().filter(|release| release.result == "failed");
        failed.map(|release| release.number).collect()
    }

    /// True if the driver has made a release of a saved edit.
    pub(super) fn has_reloaded(&self) -> bool {
        self.releases.iter().any(|release| release.author == "the config file")
    }

    /// True if `version` has releases, and all of them have failed or were cancelled.
    pub(super) fn has_only_failed(&self, version: Version) -> bool {
        let message = Some(version.to_string());
        let mut own = self.releases.iter().filter(|release| release.message == message).peekable();
        own.peek().is_some() && own.all(|release| release.result == "failed")
    }

    /// The version that `group` is said to run.
    ///
    /// A deploy has its version as its message. A rollback names the release that it returns to, and any
    /// other release keeps the code of the revision before it.
    pub(super) fn version_of(&self, group: &str) -> Option<Version> {
        let mut releases: Vec<&Release> = self.releases.iter().collect();
        releases.sort_by_key(|release| release.number);
        let mut by_revision = BTreeMap::new();
        let mut by_number = BTreeMap::new();
        let mut latest = None;
        let mut current = None;
        for release in releases {
            let deployed = release.message.as_ref().and_then(|message| message.parse().ok());
            for change in release.groups.iter().filter(|change| change.group == group) {
                let before = by_revision.get(&change.from).copied();
                let restored =
                    change.restores.and_then(|number| by_number.get(&number).copied()?);
                if let Some(version) = deployed.or(restored).or(before) {
                    by_revision.entry(&change.to).or_insert(version);
                }
                if release.preparation.is_none() {
                    latest = by_revision.get(&change.to).copied();
                }
                if change.current {
                    current = latest;
                }
            }
            by_number.insert(release.number, latest);
        }
        current
    }
}
