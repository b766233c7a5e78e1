//! Lists a run's releases with their results.

use driver_protocol::history::{GroupChange, HistoryEntry};
use reconciler_core::release::{Kind, Release, outcome};

use super::published::Snapshot;

impl Snapshot {
    /// The releases, oldest first.
    #[doc(hidden)]
    pub fn releases(&self) -> Vec<HistoryEntry> {
        self.shape.origin().releases.list.iter().map(|release| self.entry(release)).collect()
    }

    fn entry(&self, release: &Release) -> HistoryEntry {
        let (releases, goes_back) = (&self.shape.origin().releases, release.kind != Kind::Deploy);
        let groups = release.groups.iter().map(|(name, step)| GroupChange {
            group: name.clone(),
            from: step.from.map(|revision| revision.short()),
            to: step.to.short(),
            keys: step.keys.clone(),
            files: step.files,
            restores: releases.number_of(name, step.to, release.number).filter(|_| goes_back),
            current: step.end.is_none() && self.shape.group(name).is_some(),
        });
        HistoryEntry {
            number: release.number,
            at: release.at,
            author: release.author.to_string(),
            commit: release.commit.as_ref().map(ToString::to_string),
            message: release.message.as_ref().map(ToString::to_string),
            kind: release.kind,
            result: outcome(release, &self.cluster, &self.shape),
            groups: groups.collect(),
        }
    }
}
