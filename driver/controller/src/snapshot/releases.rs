//! Lists a run's releases with their results.

use driver_protocol::history::{Deploying, GroupChange, HistoryEntry, Preparation};
use executor_plugin::{MissingFiles, Written};
use reconciler_core::{
    observed::gateways::Machine,
    release::{Kind, Outcome, Release, busy, outcome, pointers},
};

use super::published::Snapshot;

impl Snapshot {
    /// The releases, oldest first.
    #[doc(hidden)]
    pub fn releases(&self) -> Vec<HistoryEntry> {
        let listed = self.shape.origin().releases.list.iter().map(|release| self.entry(release));
        let mut all: Vec<_> = listed.chain(self.unapplied()).collect();
        all.sort_by_key(|entry| entry.number);

        let serving = pointers(&self.cluster, &self.shape).serving;
        for entry in &mut all {
            entry.serving = serving == Some(entry.number);
        }
        all
    }

    /// The release that the next deploy waits for.
    #[doc(hidden)]
    pub fn deploying(&self) -> Option<Deploying> {
        self.driver.as_ref()?;
        busy(&self.cluster, &self.shape).map(Deploying::from)
    }

    #[doc(hidden)]
    pub fn after_success(&self) -> Vec<String> {
        self.shape.origin().releases.pending.iter().flat_map(|pending| pending.tables()).collect()
    }

    #[doc(hidden)]
    pub fn undone_migrations(&self) -> Vec<String> {
        let jobs = reconciler_core::release::undone_migrations(&self.cluster, &self.shape);
        jobs.iter().map(ToString::to_string).collect()
    }

    /// The latest release, if it ended during its preparation.
    #[doc(hidden)]
    pub fn abandoned_release(&self) -> Option<HistoryEntry> {
        let latest = self.shape.origin().releases.last_number();
        self.unapplied().find(|entry| entry.number == latest && entry.result == Outcome::Failed)
    }

    /// The hosts whose gateways still serve, but with an old table.
    #[doc(hidden)]
    pub fn outdated_gateways(&self) -> Vec<String> {
        let mut hosts = Vec::new();
        for (machine, gateway) in self.cluster.gateways().all() {
            if let Machine::Host(_, host) = machine
                && gateway.is_stranded
                && gateway.is_ingress
                && gateway.delivered < gateway.wanted
            {
                hosts.push(host.clone());
            }
        }
        hosts
    }

    /// The size of the files that nodes wrote into releases which no node runs any more.
    #[doc(hidden)]
    pub fn left_behind_bytes(&self) -> Option<u64> {
        let sizes = self.warnings.values().flatten().filter_map(|warning| match warning.written {
            Some(Written::LeftBehind { bytes }) => Some(bytes),
            Some(
                Written::InUse(_)
                | Written::InContainer(_)
                | Written::InPod(_)
                | Written::Databases(_)
                | Written::Unknown
                | Written::Missing(_),
            )
            | None => None,
        });
        sizes.reduce(u64::saturating_add)
    }

    /// The files of removed containers that were deleted, or that their volume lacks.
    #[doc(hidden)]
    pub fn missing_files(&self) -> Vec<MissingFiles> {
        let mut all = Vec::new();
        for warning in self.warnings.values().flatten() {
            if let Some(Written::Missing(files)) = &warning.written {
                all.push(files.clone());
            }
        }
        all
    }

    /// The releases that have changed no group.
    fn unapplied(&self) -> impl Iterator<Item = HistoryEntry> {
        let releases = &self.shape.origin().releases;
        let ended = releases.abandoned.iter().map(|ended| match &ended.failure {
            Some(error) => (&ended.release, Preparation::Failed { error: error.to_string() }),
            None => (&ended.release, Preparation::Cancelled),
        });
        // A preparation ends with its driver, and the next driver journals that.
        let state =
            if self.driver.is_some() { Preparation::Running } else { Preparation::Cancelled };
        let preparing = releases.preparing.as_ref().map(|release| (release, state));
        ended.chain(preparing).map(|(release, state)| {
            let mut entry = self.entry(release);
            for group in &mut entry.groups {
                group.current = false;
            }
            let result =
                if state == Preparation::Running { Outcome::InProgress } else { Outcome::Failed };
            HistoryEntry { result, preparation: Some(state), ..entry }
        })
    }

    fn entry(&self, release: &Release) -> HistoryEntry {
        let releases = &self.shape.origin().releases;
        let groups = release.groups.iter().map(|(name, step)| {
            let is_rollback = release.kind != Kind::Deploy;
            let brought_by = (is_rollback && step.brought_by > 0).then_some(step.brought_by);
            let is_last =
                releases.last_of(name).is_some_and(|(last, _)| last.number == release.number);

            GroupChange {
                group: name.clone(),
                from: step.from.map(|revision| revision.short()),
                to: step.to.short(),
                keys: step.keys.clone(),
                files: step.files,
                restores: release.restores.or(brought_by),
                current: is_last
                    && self.shape.group(name).is_some()
                    && !releases.cut_short.contains(name),
            }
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
            preparation: None,
            restores: release.restores,
            serving: false,
        }
    }
}
