//! The parts of `status --json` and `history --json` that the walk compares with reality.

use std::collections::BTreeMap;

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
    groups: Vec<Change>,
}

/// A group's move between two revisions.
#[derive(Deserialize)]
struct Change {
    group: String,
    from: Option<String>,
    to: Option<String>,
    current: bool,
}

impl History {
    /// The version that `group` is said to run.
    ///
    /// A deploy has its version as its message. A rollback returns to a known revision, and any
    /// other release keeps the code of the revision before it.
    pub(super) fn version_of(&self, group: &str) -> Option<Version> {
        let mut releases: Vec<&Release> = self.releases.iter().collect();
        releases.sort_by_key(|release| release.number);
        let mut by_revision = BTreeMap::new();
        let mut current = None;
        for release in releases {
            let deployed = release.message.as_ref().and_then(|message| message.parse().ok());
            for change in release.groups.iter().filter(|change| change.group == group) {
                let before = by_revision.get(&change.from).copied();
                if let Some(version) = deployed.or(before) {
                    by_revision.entry(&change.to).or_insert(version);
                }
                if change.current {
                    current = by_revision.get(&change.to).copied();
                }
            }
        }
        current
    }
}
